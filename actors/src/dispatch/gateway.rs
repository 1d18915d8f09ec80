//! Calls that the gateway makes on behalf of workers.

use std::collections::{BTreeMap, BTreeSet};

use tokio::sync::watch;
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::{Queue, UncertainReason};

use super::delivery::{poll_transport, stream_transport};
use super::in_flight::Unlisted;
use super::request::{Registration, parse_tokens};
use super::session::SessionState;
use super::{Connection, Dispatcher, Poll};
use crate::api::{Alive, Delivery, Register, Registered, WorkerSummary};
use crate::error::{Code, Error, Result};

/// The sender of a poll.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Worker,
    Peer,
}

impl Dispatcher {
    /// Registers a worker or resumes its session. Tasks of the session that the request does not list are requeued.
    pub(crate) fn register(
        &self,
        request: Register,
        now: Instant,
        new_session_id: impl FnOnce() -> String,
    ) -> Result<Registered> {
        let request = Registration::try_from(request)?;
        self.with(|state| {
            let (no, registered, _) = state.register(request, now, new_session_id)?;
            state.record_contact(no, now);
            Ok(registered)
        })
    }

    /// Records a heartbeat, optionally with all of the session's tokens. After a restart, the token list resumes a
    /// session that is known only from a shard's rows. Such a session must still register before it can poll.
    pub(crate) fn heartbeat(&self, session: &str, tokens: Option<&[String]>, now: Instant) -> Result<Alive> {
        let tokens = tokens.map(parse_tokens).transpose()?;
        self.with(|state| {
            state.reject_built_in(session)?;
            let alive = state.heartbeat(session, tokens, Unlisted::InTransit, now)?;
            if let Some(no) = state.sessions.find(session) {
                state.record_contact(no, now);
            }
            Ok(alive)
        })
    }

    /// Records activity of a session other than a heartbeat.
    pub(crate) fn touch(&self, session: &str, now: Instant) {
        self.with(|state| state.touch(session, now));
    }

    /// Records a worker's call about a task. The call proves that the worker received the task and is alive.
    pub(crate) fn touch_task(&self, token: &Token, now: Instant) {
        self.with(|state| {
            let Some(holder) = state.in_flight.get(token).map(|dispatch| dispatch.holder) else { return };
            state.confirm(token);
            if let Some(name) = state.sessions.get(holder).map(|session| session.name.clone()) {
                state.touch(&name, now);
            }
        });
    }

    /// The id of the worker to which this node sent a task. Another worker that merely lists the token is never
    /// returned.
    pub(crate) fn recipient_of(&self, token: &Token) -> Option<String> {
        let state = self.lock();
        let dispatch = state.in_flight.get(token).filter(|dispatch| dispatch.sent_here)?;
        Some(state.sessions.get(dispatch.holder)?.worker_id.to_string())
    }

    /// Ends a session. Unknown sessions are ignored.
    pub(crate) fn unregister(&self, session: &str) {
        self.with(|state| {
            if let Some(no) = state.sessions.find(session).filter(|_| state.reject_built_in(session).is_ok()) {
                state.end_session(no, UncertainReason::Unregistered);
            }
        });
    }

    /// Opens a poll for up to `max_tasks`. If a task result offers free slots, open the poll before processing the
    /// result, so that the next dispatch shares the result's commit.
    pub(crate) fn open_poll(&self, session: &str, max_tasks: u32, now: Instant) -> Result<Poll> {
        let poll = self.poll(session, max_tasks, Origin::Worker, now)?;
        self.touch(session, now);
        Ok(poll)
    }

    /// Opens a poll for slots that are idle on another node.
    pub(crate) fn open_remote_poll(&self, session: &str, max_tasks: u32, now: Instant) -> Result<Poll> {
        self.poll(session, max_tasks, Origin::Peer, now)
    }

    fn poll(&self, session: &str, max_tasks: u32, origin: Origin, now: Instant) -> Result<Poll> {
        let wanted = usize::try_from(max_tasks).unwrap_or(usize::MAX);
        let (channel, wake) = self.with(|state| {
            state.reject_built_in(session)?;
            let no = state.touch_registered(session, now)?;
            if state.draining {
                return Err(Error::new(Code::Overloaded, "this node is shutting down; try another node"));
            }
            if state.cut_off.is_some() {
                return Err(Error::new(Code::NoLeader, "this node cannot reach a quorum; try another node"));
            }
            let (transport, wake) = poll_transport();
            let channel = state.open_channel(no, transport);
            if let Some(channel) = state.channels.get_mut(&channel) {
                channel.lent = origin == Origin::Peer;
            }
            let slots = state.slots_allowed(channel, wanted);
            if slots == 0 && wanted > 0 {
                state.close_channel(channel);
                return Err(Error::new(Code::Overloaded, "this session has too many tasks or polls open"));
            }
            state.offer_slots(channel, slots);
            Ok((channel, wake))
        })?;
        Ok(Poll::new(self.clone(), channel, wake))
    }

    /// Registers or resumes a session and binds a stream to it, replacing any earlier stream. Listed tokens whose
    /// dispatch has ended are not cancelled here but returned in [`Connection::dead`].
    pub(crate) fn open_stream(
        &self,
        request: Register,
        now: Instant,
        new_session_id: impl FnOnce() -> String,
    ) -> Result<Connection> {
        self.stream(Registration::try_from(request)?, now, new_session_id)
    }

    /// Opens the node's own stream for built-in tasks. Tasks of the session that are not in `tokens` are requeued.
    pub(crate) fn open_built_in(&self, session: String, tokens: &[String], now: Instant) -> Result<Connection> {
        // No session id is generated: the node keeps its id across restarts.
        let mut connection = self.stream(Registration::built_in(session, tokens)?, now, String::new)?;
        // Cancel the dead tokens at once, without confirming leadership: only this dispatcher serves the built-in
        // worker.
        for token in std::mem::take(&mut connection.dead) {
            connection.stop(&token);
        }
        Ok(connection)
    }

    fn stream(
        &self,
        request: Registration,
        now: Instant,
        new_session_id: impl FnOnce() -> String,
    ) -> Result<Connection> {
        let (transport, deliveries) = stream_transport();
        let (channel, registered, dead) = self.with(|state| {
            let (no, registered, dead) = state.register(request, now, new_session_id)?;
            state.record_contact(no, now);
            if let Some(before) = state.sessions.get(no).and_then(|session| session.stream) {
                state.close_channel(before);
            }
            let id = state.open_channel(no, transport);
            if let Some(session) = state.sessions.get_mut(no) {
                session.stream = Some(id);
            }
            if let Some(channel) = state.channels.get(&id).filter(|_| state.draining) {
                channel.notify(Delivery::Drain);
            }
            Ok((id, registered, dead))
        })?;
        Ok(Connection::new(self.clone(), channel, (registered, dead), deliveries))
    }

    /// Fires due timers and returns the time of the next tick.
    pub(crate) fn tick(&self, now: Instant) -> Instant {
        self.with(|state| state.tick(now))
    }

    /// All known workers, by id. `now_ms` is `now` in Unix milliseconds.
    pub(crate) fn workers(&self, now: Instant, now_ms: u64) -> Vec<WorkerSummary> {
        self.lock().workers(now, now_ms)
    }

    /// For each worker, the slots that its sessions have declared. A node that has started since does not know them.
    pub(crate) fn declared_slots(&self) -> BTreeMap<String, u64> {
        let mut all = BTreeMap::new();
        let state = self.lock();
        for (session, slots) in state.sessions.all().filter_map(|it| Some((it, it.declared_slots?))) {
            *all.entry(session.worker_id.to_string()).or_default() += u64::from(slots);
        }
        all
    }

    /// True for a session that has listed its tokens since a restart, but has not registered again.
    pub(crate) fn lacks_contracts(&self, name: &str) -> bool {
        let state = self.lock();
        let session = state.sessions.find(name).and_then(|no| state.sessions.get(no));
        session.is_some_and(|session| session.state == SessionState::Resumed)
    }

    /// Restores the stored registration of a session that lacks its contracts. The session's tasks are unchanged.
    pub(crate) fn restore_contracts(&self, name: &str, stored: Register, now: Instant) -> Result<()> {
        let request = Registration::try_from(stored)?;
        self.with(|state| {
            let session = state.sessions.find(name).and_then(|no| state.sessions.get(no));
            if session
                .is_some_and(|known| known.state == SessionState::Resumed && *known.worker_id == *request.worker_id)
            {
                state.register_only(request, now, || name.to_owned())?;
            }
            Ok(())
        })
    }

    /// The worker id, runtime and contracts of a session.
    pub(crate) fn session_identity(&self, session: &str) -> Option<Register> {
        self.with(|state| {
            let session = state.sessions.get(state.sessions.find(session)?)?;
            let (runtime, contracts) = (session.runtime.clone(), session.contracts.clone());
            Some(Register { worker_id: session.worker_id.to_string(), runtime, contracts, ..Register::default() })
        })
    }

    /// For each task name, the number of sessions that recently contacted this node, and their idle slots.
    pub(crate) fn capacity(&self, now: Instant) -> BTreeMap<String, (u64, u64)> {
        self.with(|state| {
            let is_recent = |at: Instant| now - at < state.settings.heartbeat_interval * 2;
            let mut capacity = BTreeMap::<_, (u64, u64)>::new();
            for session in state.sessions.all().filter(|session| !session.queues.is_empty()) {
                if session.stream.is_none() && !session.contacted.is_some_and(is_recent) {
                    continue;
                }
                for versions in session.contracts.chunk_by(|a, b| a.task_name == b.task_name) {
                    let (sessions, slots) = capacity.entry(versions[0].task_name.clone()).or_default();
                    *sessions += 1;
                    *slots += session.idle as u64;
                }
            }
            capacity
        })
    }

    /// The number of live worker sessions.
    pub(crate) fn sessions(&self) -> u64 {
        self.lock().sessions.all().filter(|session| session.is_online() && !session.is_built_in()).count() as u64
    }

    /// Begins shutdown: notifies streams, ends polls and refuses new slots. Tasks in flight are unaffected.
    pub(crate) fn drain(&self) {
        self.with(super::state::State::drain);
    }

    /// Sets whether this node is cut off and cannot serve workers. Call this about once a second: it repeatedly tells
    /// workers to move to another node, because new workers may connect meanwhile.
    pub(crate) fn set_cut_off(&self, cut_off: bool, now: Instant) {
        self.with(|state| state.set_cut_off(cut_off, now));
    }

    /// True if any session serves this task version.
    pub(crate) fn is_served(&self, task: &str, version: &str) -> bool {
        self.has_worker(&Queue { task: task.to_owned(), version: Some(version.to_owned()), language: None })
    }

    /// True if any session of the cluster serves this queue. Built-in tasks always have a worker.
    pub(crate) fn has_worker(&self, queue: &Queue) -> bool {
        let state = self.lock();
        let known = state.queues.find(queue).and_then(|id| state.queues.get(id));
        queue.version.is_none() || known.is_some_and(|task_queue| task_queue.sessions > 0)
    }

    /// A receiver that is notified when a queue loses its last worker.
    pub(crate) fn watch_unserved(&self) -> watch::Receiver<()> {
        self.lock().unserved.subscribe()
    }

    /// Replaces the ids of the workers that get no new tasks.
    pub(crate) fn set_drained_workers(&self, ids: BTreeSet<String>) {
        if self.lock().drained_workers != ids {
            self.with(|state| state.set_drained_workers(ids));
        }
    }

    pub(crate) fn drained_workers(&self) -> BTreeSet<String> {
        self.lock().drained_workers.clone()
    }
}

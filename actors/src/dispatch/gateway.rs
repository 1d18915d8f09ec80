//! What the gateway says for workers.

use std::collections::BTreeMap;

use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::{Queue, UncertainReason};

use super::delivery::{poll_way, stream_way};
use super::request::{Valid, listed};
use super::session::Standing;
use super::{Connection, Dispatcher, Poll};
use crate::api::{Alive, Delivery, Register, Registered, WorkerSummary};
use crate::error::{Code, Error, Result};

impl Dispatcher {
    /// Makes a worker known, or resumes its session. It lists all that it holds: what else went to the session is
    /// taken back.
    pub(crate) fn register(
        &self,
        request: Register,
        now: Instant,
        new_session_id: impl FnOnce() -> String,
    ) -> Result<Registered> {
        let request = Valid::try_from(request)?;
        self.with(|state| {
            let (no, registered, _) = state.register(request, now, new_session_id)?;
            state.contact(no, now);
            Ok(registered)
        })
    }

    /// A sign of life, and perhaps all that the session holds. After a restart the tokens make a session known that
    /// rows name; before it polls it must register all the same.
    pub(crate) fn heartbeat(&self, session: &str, tokens: Option<&[String]>, now: Instant) -> Result<Alive> {
        let tokens = tokens.map(listed).transpose()?;
        self.with(|state| {
            state.is_of_workers(session)?;
            let alive = state.heartbeat(session, tokens, now)?;
            if let Some(no) = state.sessions.find(session) {
                state.contact(no, now);
            }
            Ok(alive)
        })
    }

    /// Anything else that was heard of a session.
    pub(crate) fn seen(&self, session: &str, now: Instant) {
        self.with(|state| state.seen(session, now));
    }

    /// A call about a task came from its worker: it has it, and it lives.
    pub(crate) fn heard_about(&self, token: &Token, now: Instant) {
        self.with(|state| {
            let Some(holder) = state.held.get(token).map(|hand_over| hand_over.holder) else { return };
            state.confirm(token);
            if let Some(name) = state.sessions.get(holder).map(|session| session.name.clone()) {
                state.seen(&name, now);
            }
        });
    }

    /// Ends a session; one that nobody knows is over as well.
    pub(crate) fn unregister(&self, session: &str) {
        self.with(|state| {
            if let Some(no) = state.sessions.find(session).filter(|_| state.is_of_workers(session).is_ok()) {
                state.end(no, UncertainReason::Unregistered);
            }
        });
    }

    /// Opens a poll for up to `max_tasks`. For a result with free slots: open it before the result is decided, so that
    /// the next task can ride on the same commit.
    pub(crate) fn open_poll(&self, session: &str, max_tasks: u32, now: Instant) -> Result<Poll> {
        let poll = self.open_poll_elsewhere(session, max_tasks, now)?;
        self.seen(session, now);
        Ok(poll)
    }

    /// The same for slots that are idle at another node.
    pub(crate) fn open_poll_elsewhere(&self, session: &str, max_tasks: u32, now: Instant) -> Result<Poll> {
        let wanted = usize::try_from(max_tasks).unwrap_or(usize::MAX);
        let (outlet, wake) = self.with(|state| {
            state.is_of_workers(session)?;
            let no = state.server(session, now)?;
            if state.draining {
                return Err(Error::new(Code::Overloaded, "this node is shutting down; try another node"));
            }
            if state.cut_off.is_some() {
                return Err(Error::new(Code::NoLeader, "this node cannot reach a quorum; try another node"));
            }
            let (way, wake) = poll_way();
            let outlet = state.open_outlet(no, way);
            let slots = state.slots_allowed(outlet, wanted);
            if slots == 0 && wanted > 0 {
                state.close_outlet(outlet);
                return Err(Error::new(Code::Overloaded, "this session has too many tasks or polls open"));
            }
            state.offer_slots(outlet, slots);
            Ok((outlet, wake))
        })?;
        Ok(Poll::new(self.clone(), outlet, wake))
    }

    /// Registers or resumes a session and binds a stream to it, in the place of one that it may have had. What it lists
    /// and is not live is not said here but left in [`Connection::dead`].
    pub(crate) fn open_stream(
        &self,
        request: Register,
        now: Instant,
        new_session_id: impl FnOnce() -> String,
    ) -> Result<Connection> {
        self.stream(Valid::try_from(request)?, now, new_session_id)
    }

    /// The node itself as a worker: takes the tasks that are built in. Whatever its session held before and is not
    /// among `tokens` is taken back.
    pub(crate) fn open_built_in(&self, session: String, tokens: &[String], now: Instant) -> Result<Connection> {
        // The name is not made up: it is the node's, whichever process carries it.
        let mut connection = self.stream(Valid::built_in(session, tokens)?, now, String::new)?;
        // Nobody but this dispatcher hands anything to the node itself: what it does not know is over.
        for token in std::mem::take(&mut connection.dead) {
            connection.stop(&token);
        }
        Ok(connection)
    }

    fn stream(&self, request: Valid, now: Instant, new_session_id: impl FnOnce() -> String) -> Result<Connection> {
        let (way, deliveries) = stream_way();
        let (outlet, registered, dead) = self.with(|state| {
            let (no, registered, dead) = state.register(request, now, new_session_id)?;
            state.contact(no, now);
            if let Some(before) = state.sessions.get(no).and_then(|session| session.stream) {
                state.close_outlet(before);
            }
            let id = state.open_outlet(no, way);
            if let Some(session) = state.sessions.get_mut(no) {
                session.stream = Some(id);
            }
            if let Some(outlet) = state.outlets.get(&id).filter(|_| state.draining) {
                outlet.notice(Delivery::Drain);
            }
            Ok((id, registered, dead))
        })?;
        Ok(Connection::new(self.clone(), outlet, (registered, dead), deliveries))
    }

    /// Does what is due; to be called again at the time that is answered.
    pub(crate) fn tick(&self, now: Instant) -> Instant {
        self.with(|state| state.tick(now))
    }

    /// All workers that are known, by id. `now_ms`: the same moment, ms since 1970.
    pub(crate) fn workers(&self, now: Instant, now_ms: u64) -> Vec<WorkerSummary> {
        self.lock().workers(now, now_ms)
    }

    /// True for a session that has listed its tokens since a restart, but has not registered again.
    pub(crate) fn lacks_contracts(&self, name: &str) -> bool {
        let state = self.lock();
        let session = state.sessions.find(name).and_then(|no| state.sessions.get(no));
        session.is_some_and(|session| session.standing == Standing::Resumed)
    }

    /// Gives such a session its stored registration, and leaves its tasks as they are.
    pub(crate) fn restore_contracts(&self, name: &str, stored: Register, now: Instant) -> Result<()> {
        let request = Valid::try_from(stored)?;
        self.with(|state| {
            let session = state.sessions.find(name).and_then(|no| state.sessions.get(no));
            if session
                .is_some_and(|known| known.standing == Standing::Resumed && *known.worker_id == *request.worker_id)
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

    /// Sessions that recently contacted this node and their idle slots, by task name.
    pub(crate) fn capacity(&self, now: Instant) -> BTreeMap<String, (u64, u64)> {
        self.with(|state| {
            let is_recent = |at: Instant| now - at < state.settings.heartbeat_interval * 2;
            let mut capacity = BTreeMap::<_, (u64, u64)>::new();
            for session in state.sessions.all() {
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

    /// How many sessions are known to live.
    pub(crate) fn sessions(&self) -> u64 {
        self.lock().sessions.all().filter(|session| session.is_heard() && !session.is_built_in()).count() as u64
    }

    /// The node goes away: streams are told, polls end, no slot is taken any more. What is held stays held.
    pub(crate) fn drain(&self) {
        self.with(super::state::State::drain);
    }

    /// Whether this node can do nothing for anybody now. Its workers are told to go to another one, again and again,
    /// for some come while it is like this. To be called every second or so.
    pub(crate) fn set_cut_off(&self, cut_off: bool, now: Instant) {
        self.with(|state| state.set_cut_off(cut_off, now));
    }

    /// Whether any session carries out this task.
    pub(crate) fn is_served(&self, task: &str, version: &str) -> bool {
        let queue = Queue { task: task.to_owned(), version: Some(version.to_owned()), language: None };
        let state = self.lock();
        state.lines.find(&queue).and_then(|id| state.lines.get(id)).is_some_and(|line| line.servers > 0)
    }
}

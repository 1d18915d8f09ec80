//! Session lifecycle: registration, heartbeats and expiry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::{Queue, UncertainReason};
use workflow::internal::CollectTree;

use super::in_flight::{Phase, Unlisted};
use super::matcher::queue_key;
use super::queue::QueueId;
use super::request::Registration;
use super::session::{Session, SessionNo, SessionState};
use super::state::{State, Timer};
use super::window::Window;
use super::{ListedToken, SESSIONS_MAX};
use crate::api::{Alive, Registered, TaskVersion, WorkerSummary};
use crate::error::{Code, Error, Result};
use crate::settings::millis;

/// Maximum time between ticks. It bounds the delay of timers scheduled after a tick.
const TICK_MAX: Duration = Duration::from_secs(1);

fn unknown_session() -> Error {
    Error::new(Code::UnknownSession, "unknown session; register again with the tokens that the worker holds")
}

impl State {
    /// Creates or resumes a session. Also returns the listed tokens to cancel.
    pub(super) fn register(
        &mut self,
        request: Registration,
        now: Instant,
        new_session_id: impl FnOnce() -> String,
    ) -> Result<(SessionNo, Registered, Vec<String>)> {
        self.register_with(request, Unlisted::Lost, now, new_session_id)
    }

    /// Like [`Self::register`], but `unlisted` says how to treat the session's tasks that the request does not list.
    pub(super) fn register_with(
        &mut self,
        request: Registration,
        unlisted: Unlisted,
        now: Instant,
        new_session_id: impl FnOnce() -> String,
    ) -> Result<(SessionNo, Registered, Vec<String>)> {
        let Registration { worker_id, runtime, sdk, slots, contracts, tokens, session } = request;
        // A session that belongs to another worker is neither resumed nor changed.
        let earlier = session.as_deref().and_then(|name| self.sessions.find(name));
        let own = |no: &SessionNo| self.sessions.get(*no).is_some_and(|session| *session.worker_id == *worker_id);
        let no = match earlier.filter(own) {
            Some(no) => no,
            None if self.sessions.len() >= SESSIONS_MAX => {
                return Err(Error::new(Code::Overloaded, "too many worker sessions on this node; try another node"));
            }
            None => {
                let name = session.filter(|_| earlier.is_none()).unwrap_or_else(new_session_id);
                let session = Session::new(Arc::from(name), Arc::from(worker_id), SessionState::Registered, now);
                self.sessions.add(session)
            }
        };
        self.mark_alive(no, SessionState::Registered, now);
        if let Some(session) = self.sessions.get_mut(no) {
            session.runtime = runtime;
            session.sdk = sdk;
            session.declared_slots = slots;
        }
        self.serve_contracts(no, contracts);
        let cancel = match unlisted {
            Unlisted::Unknown => Vec::new(),
            _ => self.reconcile(no, tokens, unlisted, now),
        };
        let name = self.sessions.get(no).map(|session| session.name.to_string()).unwrap_or_default();
        let registered = Registered {
            accepted: true,
            worker_session_id: name,
            heartbeat_interval_ms: millis(self.settings.heartbeat_interval),
            session_timeout_ms: millis(self.settings.session_timeout),
            warnings: Vec::new(),
        };
        Ok((no, registered, cancel))
    }

    /// Records activity of a session and starts its expiry timer.
    fn mark_alive(&mut self, no: SessionNo, state: SessionState, now: Instant) {
        let Some(session) = self.sessions.get_mut(no) else { return };
        session.state = state;
        session.stale = false;
        session.last_seen = session.last_seen.max(now);
        if !std::mem::replace(&mut session.has_timer, true) {
            self.schedule(now + self.settings.session_timeout, Timer::Session(no));
        }
    }

    /// Replaces the set of drained workers.
    pub(super) fn set_drained_workers(&mut self, ids: BTreeSet<String>) {
        let changed = &self.drained_workers ^ &ids;
        self.drained_workers = ids;
        for no in self.sessions.numbers(|session| changed.contains(&*session.worker_id)) {
            let contracts = self.sessions.get(no).map(|session| session.contracts.clone());
            self.serve_contracts(no, contracts.unwrap_or_default());
        }
    }

    fn serve_contracts(&mut self, no: SessionNo, contracts: Vec<TaskVersion>) {
        let Some(session) = self.sessions.get_mut(no) else { return };
        let runtime = session.runtime.clone();
        let before = std::mem::take(&mut session.queues);
        session.busy_queues.clear();
        // A worker serves tasks that require no particular language, and tasks that require its language.
        let is_drained = self.drained_workers.contains(&*session.worker_id);
        let queues: BTreeSet<Queue> = contracts
            .iter()
            .filter(|_| !is_drained)
            .flat_map(|contract| {
                [None, Some(runtime.clone())].map(|language| Queue {
                    task: contract.task_name.clone(),
                    version: Some(contract.contract_version.clone()).filter(|version| !version.is_empty()),
                    language,
                })
            })
            .collect_tree();
        session.contracts = contracts;
        session.queue_keys = queues.iter().map(queue_key).collect_tree::<BTreeSet<_>>().into_iter().collect();
        let mut task_queues = Vec::with_capacity(queues.len());
        for queue in &queues {
            let id = self.queues.open(queue);
            if let Some(task_queue) = self.queues.get_mut(id) {
                task_queue.sessions += 1;
                task_queue.mark_idle(no);
            }
            task_queues.push(id);
        }
        if let Some(session) = self.sessions.get_mut(no) {
            session.queues = task_queues.clone();
        }
        self.stop_serving(no, &before, &task_queues);
        self.serve_session(no);
    }

    fn stop_serving(&mut self, no: SessionNo, queues: &[QueueId], kept: &[QueueId]) {
        let kept: BTreeSet<_> = kept.iter().collect_tree();
        for id in queues {
            if let Some(queue) = self.queues.get_mut(*id) {
                queue.sessions -= 1;
                if !kept.contains(id) {
                    queue.mark_busy(no);
                    queue.failing.remove(no);
                }
                if queue.sessions == 0 {
                    self.unserved.send_replace(());
                } else if queue.is_selective() {
                    self.serve_queue(*id);
                }
            }
            self.queues.remove_if_unused(*id);
        }
    }

    /// Records a heartbeat. `tokens` lists all tasks that the session holds.
    pub(super) fn heartbeat(
        &mut self,
        name: &str,
        tokens: Option<Vec<ListedToken>>,
        unlisted: Unlisted,
        now: Instant,
    ) -> Result<Alive> {
        let no = self.sessions.find(name).ok_or_else(unknown_session)?;
        let state = self.sessions.get(no).map_or(SessionState::Expected, |session| session.state);
        let state = match (state, &tokens) {
            (SessionState::Expected, None) => return Err(unknown_session()),
            (SessionState::Expected, Some(_)) => SessionState::Resumed,
            (known, _) => known,
        };
        self.mark_alive(no, state, now);
        let cancel = tokens.map_or_else(Vec::new, |tokens| self.reconcile(no, tokens, unlisted, now));
        Ok(Alive { accepted: true, cancel })
    }

    /// Refuses worker calls for the node's own session, whose id is visible in histories.
    pub(super) fn reject_built_in(&self, name: &str) -> Result<()> {
        let session = self.sessions.find(name).and_then(|no| self.sessions.get(no));
        if session.is_some_and(Session::is_built_in) { Err(unknown_session()) } else { Ok(()) }
    }

    /// Counts any call of an online session as a heartbeat.
    pub(super) fn touch(&mut self, name: &str, now: Instant) {
        let no = self.sessions.find(name);
        if let Some(session) = no.and_then(|no| self.sessions.get_mut(no)).filter(|session| session.is_online()) {
            session.last_seen = session.last_seen.max(now);
            session.contacted = Some(now);
        }
    }

    /// Records that the worker contacted this node directly.
    pub(super) fn record_contact(&mut self, no: SessionNo, now: Instant) {
        if let Some(session) = self.sessions.get_mut(no) {
            session.contacted = Some(now);
        }
    }

    /// Finds a session that may take tasks, and records its activity.
    pub(super) fn touch_registered(&mut self, name: &str, now: Instant) -> Result<SessionNo> {
        let no = self.sessions.find(name).ok_or_else(unknown_session)?;
        let session = self.sessions.get_mut(no).filter(|session| session.state == SessionState::Registered);
        let session = session.ok_or_else(unknown_session)?;
        session.last_seen = session.last_seen.max(now);
        Ok(no)
    }

    /// Ends a session and requeues its tasks.
    pub(super) fn end_session(&mut self, no: SessionNo, reason: UncertainReason) {
        let Some(session) = self.sessions.get_mut(no) else { return };
        let channels: Vec<_> = std::mem::take(&mut session.channels).into_iter().collect();
        let held: Vec<_> = session.in_flight.iter().cloned().collect();
        // Close the slots first, so that nothing is dispatched to this session meanwhile.
        for id in &channels {
            self.close_slots(*id);
        }
        for token in held {
            self.requeue(&token, reason);
        }
        for id in channels {
            if let Some(channel) = self.channels.remove(&id) {
                channel.wake();
            }
        }
        self.offering.remove(&no);
        if let Some(session) = self.sessions.remove(no) {
            self.stop_serving(no, &session.queues, &[]);
        }
    }

    /// Fires due timers and returns the time of the next tick.
    pub(super) fn tick(&mut self, now: Instant) -> Instant {
        while let Some(entry) = self.timers.first_entry().filter(|entry| entry.key().0 <= now) {
            match entry.remove() {
                Timer::Session(no) => self.session_due(no, now),
                Timer::Token(token) => self.token_due(&token),
                Timer::Reread(window, queue) => {
                    self.queues.open(&queue);
                    self.window_of(&queue, window, Window::invalidate);
                    self.stale_windows.remove(&(window, queue));
                }
                Timer::Spread(queue) => self.spread_due(queue, now),
                Timer::RetryDelay(queue, no) => self.retry_delay_due(queue, no, now),
                Timer::RetryWait(queue) => self.retry_wait_due(queue, now),
            }
        }
        let next = self.timers.first_key_value().map(|((at, _), _)| *at);
        // Tick again within the shortest timeout, so that a timer scheduled after this tick still fires on time.
        let soonest = self.settings.receipt_timeout.min(self.settings.session_timeout).min(TICK_MAX);
        next.map_or(now + soonest, |next| next.min(now + soonest))
    }

    fn session_due(&mut self, no: SessionNo, now: Instant) {
        let Some(session) = self.sessions.get(no) else { return };
        let due = session.last_seen + self.settings.session_timeout;
        if due <= now {
            self.end_session(no, UncertainReason::WorkerLost);
        } else {
            self.schedule(due, Timer::Session(no));
        }
    }

    fn token_due(&mut self, token: &Token) {
        let Some(dispatch) = self.in_flight.get(token) else { return };
        let reason = match dispatch.phase {
            Phase::Expected => UncertainReason::WorkerLost,
            Phase::Sent(stream) => {
                self.suspend(stream);
                UncertainReason::NotReceived
            }
            _ => UncertainReason::NotReceived,
        };
        self.requeue(token, reason);
    }

    pub(super) fn workers(&self, now: Instant, now_ms: u64) -> Vec<WorkerSummary> {
        let mut all: BTreeMap<&str, WorkerSummary> = BTreeMap::new();
        for session in self.sessions.all().filter(|session| !session.is_built_in()) {
            let seen_ms = now_ms.saturating_sub(millis(now.saturating_duration_since(session.last_seen)));
            let worker = all.entry(&session.worker_id).or_insert_with(|| WorkerSummary {
                worker_id: session.worker_id.to_string(),
                runtime: String::new(),
                sdk: None,
                contracts: Vec::new(),
                online: false,
                sessions: 0,
                in_flight: 0,
                last_seen_ms: 0,
            });
            worker.in_flight += session.in_flight.len() as u64;
            if !session.is_online() {
                continue;
            }
            worker.online = true;
            worker.sessions += 1;
            if seen_ms >= worker.last_seen_ms && session.state == SessionState::Registered {
                worker.runtime.clone_from(&session.runtime);
                worker.sdk.clone_from(&session.sdk);
            }
            worker.last_seen_ms = worker.last_seen_ms.max(seen_ms);
            worker.contracts.extend(session.contracts.iter().cloned());
        }
        let mut all: Vec<_> = all.into_values().collect();
        for worker in &mut all {
            worker.contracts.sort();
            worker.contracts.dedup();
        }
        all
    }
}

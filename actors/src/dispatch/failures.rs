//! Counts the results of each session, and keeps retries away from a session that fails.
//!
//! A broken worker fails quickly, so it is always the one with an idle slot. After a failure, a session therefore gets
//! no retries of that queue until it has succeeded or a delay has passed. It still gets first attempts. If all sessions
//! of a queue fail, the cause lies elsewhere, and none is passed over. A node knows only the results of its own shards.
//!
//! A retry that waits holds its permits and its place. So retries wait only while other sessions keep taking tasks.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::Queue;

use super::Dispatcher;
use super::queue::{QueueId, TaskQueue};
use super::session::SessionNo;
use super::state::{State, Timer};

/// The delay after one failure. It doubles with each further failure in a row.
const DELAY_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(60);
/// Retries stop waiting for other sessions if none has taken a task for this long.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// Results are counted for at least this long, and at most twice as long.
const PERIOD: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TaskResult {
    Success,
    Failure,
}

/// The recent results of a worker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ResultCounts {
    pub results: u64,
    pub failures: u64,
}

impl std::ops::AddAssign for ResultCounts {
    fn add_assign(&mut self, other: Self) {
        self.results += other.results;
        self.failures += other.failures;
    }
}

/// The results of a session in the current period and in the one before.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecentResults {
    since: Instant,
    current: ResultCounts,
    previous: ResultCounts,
}

impl RecentResults {
    pub(super) fn new(now: Instant) -> Self {
        Self { since: now, current: ResultCounts::default(), previous: ResultCounts::default() }
    }

    fn at(self, now: Instant) -> Self {
        match now.saturating_duration_since(self.since) {
            age if age < PERIOD => self,
            age if age < 2 * PERIOD => Self { previous: self.current, ..Self::new(self.since + PERIOD) },
            _ => Self::new(now),
        }
    }
}

/// The sessions whose last result for one queue was a failure.
#[derive(Debug, Default)]
pub(super) struct FailingSessions {
    /// The number of failures in a row.
    streaks: HashMap<SessionNo, u32>,
    /// The sessions that get no retries, each with the end of its delay.
    delayed: HashMap<SessionNo, Instant>,
    /// The time until which retries wait for a slot of another session. `None` once it has passed.
    wait_until: Option<Instant>,
    /// Replaces `WAIT_MAX` in a queue whose retries have a short `queue_timeout`.
    wait_max: Option<Duration>,
}

impl FailingSessions {
    /// Returns true if the session was delayed.
    pub(super) fn remove(&mut self, session: SessionNo) -> bool {
        !self.streaks.is_empty() && self.streaks.remove(&session).and(self.delayed.remove(&session)).is_some()
    }

    /// Returns the end of the session's delay, if it was not delayed before.
    fn add(&mut self, session: SessionNo, now: Instant) -> Option<Instant> {
        let streak = self.streaks.entry(session).or_default();
        let until = now + DELAY_MIN.saturating_mul(2_u32.saturating_pow(*streak)).min(DELAY_MAX);
        *streak = streak.saturating_add(1);
        self.delayed.insert(session, until).is_none().then_some(until)
    }
}

impl TaskQueue {
    /// True if some session may have to pass over some task.
    pub(super) fn is_selective(&self) -> bool {
        !self.failing.delayed.is_empty() || self.spread.is_some()
    }

    /// True if this attempt should go to another session.
    pub(super) fn avoids(&self, session: SessionNo, attempt: u32) -> bool {
        let delayed = &self.failing.delayed;
        attempt > 1 && delayed.len() < self.sessions && delayed.contains_key(&session)
    }

    /// True if the session may take a task of this queue, for this attempt.
    pub(super) fn allows(&self, session: SessionNo, attempt: u32) -> bool {
        let is_passed_over = self.failing.wait_until.is_some() && self.avoids(session, attempt);
        !is_passed_over && self.spread.as_ref().is_none_or(|spread| spread.allows(session))
    }
}

impl Dispatcher {
    /// Counts the result of a dispatch that is still tracked.
    pub(crate) fn record_result(&self, token: &Token, result: TaskResult) {
        let now = Instant::now();
        self.with(|state| state.record_result(token, result, now));
    }

    /// Makes the retries of a queue stop waiting for other sessions before their `queue_timeout` fails them.
    pub(crate) fn note_queue_timeout(&self, queue: &Queue, timeout: Duration) {
        let now = Instant::now();
        self.with(|state| state.shorten_retry_wait(queue, timeout / 2, now));
    }

    /// The recent results of each worker that has any, on the shards of this node.
    pub(crate) fn recent_results(&self, now: Instant) -> BTreeMap<String, ResultCounts> {
        let mut all = BTreeMap::<_, ResultCounts>::new();
        for session in self.lock().sessions.all().filter(|session| !session.is_built_in()) {
            let RecentResults { mut current, previous, .. } = session.results.at(now);
            current += previous;
            if current.results > 0 {
                *all.entry(session.worker_id.to_string()).or_default() += current;
            }
        }
        all
    }
}

impl State {
    fn record_result(&mut self, token: &Token, result: TaskResult, now: Instant) -> Option<()> {
        let dispatch = self.in_flight.get_mut(token)?;
        // Taking the queue keeps a repeated result from extending the delay.
        let queue = dispatch.queue.take();
        let no = dispatch.holder;
        if let Some(queue) = queue.and_then(|id| self.queues.get_mut(id)) {
            queue.has_short_tasks = now < dispatch.sent_at + super::spread::LONG_TASK;
        }
        let session = self.sessions.get_mut(no)?;
        session.results = session.results.at(now);
        session.results.current += ResultCounts { results: 1, failures: (result == TaskResult::Failure).into() };
        // The id may belong to another queue, if the session has registered again.
        let id = queue.filter(|id| result == TaskResult::Success || session.queues.contains(id))?;
        let failing = &mut self.queues.get_mut(id)?.failing;
        match result {
            TaskResult::Success => failing.remove(no).then_some(())?,
            TaskResult::Failure => {
                let is_first = failing.streaks.is_empty();
                let until = failing.add(no, now)?;
                self.schedule(until, Timer::RetryDelay(id, no));
                if is_first {
                    self.extend_retry_wait(id, now);
                }
            }
        }
        self.serve_queue(id);
        Some(())
    }

    /// Notes that a session has taken a task of a queue.
    pub(super) fn note_progress(&mut self, id: QueueId, no: SessionNo) {
        let streaks = self.queues.get(id).map(|queue| &queue.failing.streaks);
        if streaks.is_some_and(|streaks| !streaks.is_empty() && !streaks.contains_key(&no)) {
            self.extend_retry_wait(id, Instant::now());
        }
    }

    fn extend_retry_wait(&mut self, id: QueueId, now: Instant) {
        let Some(TaskQueue { failing, .. }) = self.queues.get_mut(id) else { return };
        let until = now + failing.wait_max.unwrap_or(WAIT_MAX);
        if failing.wait_until.replace(until).is_none() {
            self.schedule(until, Timer::RetryWait(id));
        }
    }

    fn shorten_retry_wait(&mut self, queue: &Queue, wait_max: Duration, now: Instant) -> Option<()> {
        let id = self.queues.find(queue)?;
        let failing = &mut self.queues.get_mut(id)?.failing;
        if wait_max < failing.wait_max.unwrap_or(WAIT_MAX) {
            failing.wait_max = Some(wait_max);
            failing.wait_until.take()?;
            self.extend_retry_wait(id, now);
        }
        Some(())
    }

    pub(super) fn retry_wait_due(&mut self, id: QueueId, now: Instant) {
        let Some(TaskQueue { failing, .. }) = self.queues.get_mut(id) else { return };
        match failing.wait_until {
            Some(until) if until > now => _ = self.schedule(until, Timer::RetryWait(id)),
            _ => {
                failing.wait_until = None;
                self.serve_queue(id);
            }
        }
    }

    pub(super) fn retry_delay_due(&mut self, id: QueueId, no: SessionNo, now: Instant) {
        let Some(TaskQueue { failing, .. }) = self.queues.get_mut(id) else { return };
        match failing.delayed.get(&no).copied() {
            Some(until) if until > now => _ = self.schedule(until, Timer::RetryDelay(id, no)),
            _ => {
                failing.delayed.remove(&no);
                self.serve_queue(id);
            }
        }
    }
}

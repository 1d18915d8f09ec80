//! Spreads a burst of tasks, such as a fan-out, over the workers of all nodes.
//!
//! The idle slots of this node would take the whole burst before a peer has heard of it. So for a moment, each session
//! gets only its share, and peers can fetch the rest. A queue with a backlog has no idle slots, and needs no shares.
//!
//! Single tasks are spread in the same way if they take long, because they would pile up on the workers of this node.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;
use workflow::event::Queue;

use super::Dispatcher;
use super::queue::QueueId;
use super::session::{Session, SessionNo};
use super::state::{State, Timer};

/// Minimum size of a burst. Fetching a part of a smaller one would only add latency.
pub(crate) const BURST_MIN: usize = 3;
/// Time after which any slot may take the tasks that are left.
const DURATION: Duration = Duration::from_millis(100);

/// A task that runs for this long is worth a fetch by another node.
pub(super) const LONG_TASK: Duration = Duration::from_secs(1);
/// After no peer has fetched a long task, the next ones go to any slot for this long.
const UNFETCHED_PAUSE: Duration = Duration::from_secs(5);
/// With more sessions, long tasks are not spread, because each one examines all sessions.
const SESSIONS_MAX: usize = 256;

#[derive(Debug)]
pub(super) struct Spread {
    /// Tasks per session.
    share: usize,
    /// Tasks that have no slot yet.
    left: usize,
    taken: HashMap<SessionNo, usize>,
    until: Instant,
}

impl Spread {
    pub(super) fn allows(&self, session: SessionNo) -> bool {
        self.left == 0 || self.taken.get(&session).is_none_or(|taken| *taken < self.share)
    }

    pub(super) fn take(&mut self, session: SessionNo) {
        *self.taken.entry(session).or_default() += 1;
        self.left = self.left.saturating_sub(1);
    }
}

impl Dispatcher {
    /// Announces that `count` tasks of a queue are about to become ready together.
    pub(crate) fn expect_burst(&self, queue: &Queue, count: usize) {
        let until = Instant::now() + DURATION;
        self.with(|state| state.queues.find(queue).and_then(|id| state.begin_spread(id, count, until)));
    }
}

impl State {
    fn begin_spread(&mut self, id: QueueId, count: usize, until: Instant) -> Option<()> {
        let queue = self.queues.get_mut(id).filter(|queue| count >= BURST_MIN && queue.sessions > 1)?;
        let share = count.div_ceil(queue.sessions);
        if let Some(spread) = queue.spread.as_mut().filter(|spread| spread.left > 0) {
            (spread.share, spread.left) = (spread.share + share, spread.left + count);
            return Some(());
        }
        let is_remote = |session: &Session| session.home.is_some() && session.queues.contains(&id);
        if queue.is_empty() && self.peers.is_some() && self.sessions.all().any(is_remote) {
            queue.spread = Some(Spread { share, left: count, taken: HashMap::new(), until });
            self.schedule(until, Timer::Spread(id));
            self.earlier_timer.notify_one();
        }
        Some(())
    }

    /// Keeps the next task from the sessions that have more tasks of this node than the average.
    pub(super) fn spread_long_task(&mut self, id: QueueId) -> Option<()> {
        let queue = self.queues.get(id).filter(|queue| !queue.has_short_tasks && queue.sessions > 1)?;
        let now = Instant::now();
        let is_idle = queue.is_empty() && queue.spread.as_ref().is_none_or(|spread| spread.left == 0);
        let is_paused = queue.unfetched_at.is_some_and(|at| now < at + UNFETCHED_PAUSE);
        if !is_idle || is_paused || self.peers.is_none() || self.sessions.len() > SESSIONS_MAX {
            return None;
        }
        let serving = self.sessions.numbers(|session| session.queues.contains(&id));
        let serving = Vec::from_iter(serving.into_iter().filter_map(|no| Some((no, self.sessions.get(no)?))));
        serving.iter().find(|(_, session)| session.home.is_some() && session.channels.is_empty())?;
        let taken: HashMap<_, _> = serving.iter().map(|(no, session)| (*no, session.own_dispatches)).collect();
        let share = taken.values().sum::<usize>() / taken.len() + 1;
        taken.values().find(|count| **count >= share)?;
        let until = now + DURATION;
        self.queues.get_mut(id)?.spread = Some(Spread { share, left: 1, taken, until });
        self.schedule(until, Timer::Spread(id));
        self.earlier_timer.notify_one();
        Some(())
    }

    pub(super) fn spread_due(&mut self, id: QueueId, now: Instant) {
        let Some(queue) = self.queues.get_mut(id) else { return };
        if let Some(spread) = queue.spread.take_if(|spread| spread.until <= now) {
            queue.unfetched_at = (spread.left > 0).then_some(now);
            self.serve_queue(id);
        }
    }
}

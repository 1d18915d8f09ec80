//! Moves workers off a node that has more than its share of them, as after a rolling restart.
//!
//! A worker that gets a drain notice connects to its next address, and keeps its session and tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::Dispatcher;
use super::session::{Session, SessionNo};
use super::state::State;
use crate::api::Delivery;

/// Time between two checks. A surplus must last from one to the next, so that a node that restarts has settled.
const INTERVAL: Duration = Duration::from_secs(30);
/// Time before the same session is asked again. It may have no other address.
const REPEAT_AFTER: Duration = Duration::from_secs(3_600);

#[derive(Debug, Default)]
pub(super) struct Rebalancing {
    checked_at: Option<Instant>,
    had_surplus: bool,
}

impl Dispatcher {
    /// Call this about once a second, with the number of nodes that can serve workers.
    pub(crate) fn rebalance(&self, nodes: usize, now: Instant) {
        self.with(|state| state.rebalance(nodes, now));
    }
}

impl State {
    fn rebalance(&mut self, nodes: usize, now: Instant) {
        if self.rebalancing.checked_at.is_some_and(|at| now < at + INTERVAL) {
            return;
        }
        let surplus = self.surplus(nodes.max(1), now);
        let has_lasted = self.rebalancing.had_surplus;
        self.rebalancing = Rebalancing { checked_at: Some(now), had_surplus: !has_lasted && !surplus.is_empty() };
        for no in surplus.into_iter().filter(|_| has_lasted) {
            let Some(session) = self.sessions.get_mut(no) else { continue };
            session.asked_to_move_at = Some(now);
            if let Some(channel) = session.stream.and_then(|id| self.channels.get(&id)) {
                channel.notify(Delivery::Drain);
            }
        }
    }

    /// The streams beyond this node's share. Workers that serve the same queues are counted together.
    fn surplus(&self, nodes: usize, now: Instant) -> Vec<SessionNo> {
        let is_connected = |it: &Session| it.stream.is_some() || it.home.is_some() && !it.stale;
        let mut pools = BTreeMap::<_, Vec<_>>::new();
        for no in self.sessions.numbers(|it| is_connected(it) && !it.is_built_in() && !it.queues.is_empty()) {
            self.sessions.get(no).into_iter().for_each(|it| pools.entry(&it.queue_keys).or_default().push((no, it)));
        }
        let surplus = pools.into_values().flat_map(|mut pool| {
            let share = pool.len().div_ceil(nodes);
            pool.retain(|(_, it)| it.stream.is_some());
            let count = pool.len().saturating_sub(share);
            let may_move =
                pool.into_iter().filter(|(_, it)| it.asked_to_move_at.is_none_or(|at| at + REPEAT_AFTER <= now));
            may_move.take(count).map(|(no, _)| no)
        });
        surplus.collect()
    }
}

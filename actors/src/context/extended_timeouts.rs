//! Timeouts whose rows are due, and whose extension by an outage has not passed yet.
//!
//! They exist only in the leader's memory. A new leader fires their rows again, and so finds them again.

use std::collections::{BTreeMap, BTreeSet};

use crate::storage::table::Timer;

#[derive(Debug, Default)]
pub(super) struct ExtendedTimeouts {
    by_timer: BTreeMap<Timer, u64>,
    by_time: BTreeSet<(u64, Timer)>,
}

impl ExtendedTimeouts {
    pub(super) fn insert(&mut self, timer: &Timer, until_ms: u64) {
        self.remove(timer);
        self.by_timer.insert(timer.clone(), until_ms);
        self.by_time.insert((until_ms, timer.clone()));
    }

    pub(super) fn remove(&mut self, timer: &Timer) {
        if let Some((timer, until_ms)) = self.by_timer.remove_entry(timer) {
            self.by_time.remove(&(until_ms, timer));
        }
    }

    pub(super) fn until_ms(&self, timer: &Timer) -> Option<u64> {
        self.by_timer.get(timer).copied()
    }

    pub(super) fn next_ms(&self) -> Option<u64> {
        self.by_time.first().map(|(until_ms, _)| *until_ms)
    }

    pub(super) fn pop_due(&mut self, now_ms: u64) -> Option<Timer> {
        let (_, timer) = self.by_time.first().filter(|(until_ms, _)| *until_ms <= now_ms)?.clone();
        self.remove(&timer);
        Some(timer)
    }
}

//! Decides when a node resends its *demand* to its peers. Demand is a report of the tasks that wait for a worker slot.
//!
//! A peer keeps the last report and serves it as soon as it has a slot, so an unchanged backlog needs no reports. But
//! a peer also lowers or drops its copy when it fetches tasks or restarts. Reports therefore stay frequent for a while
//! after any activity, and are then repeated rarely, in case one was lost.

use std::time::Duration;

use tokio::time::Instant;

use crate::dispatch::Demand;

/// Time for which reports stay frequent after activity.
const ACTIVE_FOR: Duration = Duration::from_secs(1);
/// Interval between reports without activity.
const IDLE_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct DemandSchedule {
    reported: Vec<Demand>,
    reported_at: Option<Instant>,
    active_at: Option<Instant>,
}

impl DemandSchedule {
    /// Records that a peer's copy of the demand may have changed.
    pub(super) fn note_activity(&mut self, now: Instant) {
        self.active_at = Some(now);
    }

    /// Returns true if `demand` must be reported now, and in that case records it as reported.
    pub(super) fn is_due(&mut self, demand: &[Demand], now: Instant) -> bool {
        if self.reported != demand {
            self.reported = demand.to_vec();
            self.note_activity(now);
        }
        let within = |at: Option<Instant>, time| at.is_some_and(|at| now.saturating_duration_since(at) < time);
        let is_due = within(self.active_at, ACTIVE_FOR) || !within(self.reported_at, IDLE_INTERVAL);
        if is_due {
            self.reported_at = Some(now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use workflow::event::Queue;

    use super::*;
    use crate::storage::Order;

    const TICK: Duration = Duration::from_millis(50);

    /// Counts the reports that are due while the backlog stays at `count` tasks for `seconds`.
    fn reports(schedule: &mut DemandSchedule, now: &mut Instant, count: u32, seconds: usize) -> usize {
        let queue = Queue { task: "pay".to_owned(), version: None, language: None };
        let demand = [Demand { queue, count, oldest: Order { priority: 3, lane: 0, ready_at_ms: 1, seq: 1 } }];
        let tick = |_: &usize| {
            *now += TICK;
            schedule.is_due(&demand, *now)
        };
        (0..seconds * 20).filter(tick).count()
    }

    #[test]
    fn unchanged_backlog_is_reported_rarely_until_there_is_activity() {
        let (mut schedule, mut now) = (DemandSchedule::default(), Instant::now());
        assert_eq!(reports(&mut schedule, &mut now, 1, 1), 20);
        assert_eq!(reports(&mut schedule, &mut now, 1, 60), 30);
        assert_eq!(reports(&mut schedule, &mut now, 2, 1), 20, "after a change");
        assert_eq!(reports(&mut schedule, &mut now, 2, 60), 30);
        schedule.note_activity(now + TICK);
        assert_eq!(reports(&mut schedule, &mut now, 2, 1), 20, "after a fetch");
    }
}

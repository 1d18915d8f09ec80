//! The pause of a restored cluster. Only a restore pauses a cluster, so on a running node the phases only advance.
//!
//! ```text
//!   paused ── resume ─▶ delivering ── the waiting messages have arrived ─▶ running
//!   requests            also messages, batches and schedules               also tasks, timers and retention
//! ```

use orbit_wire::engine::RestoreRecord;
use tokio::sync::watch;

/// This node's copy of the restore record. Clones share the state.
#[derive(Clone, Debug)]
pub(crate) struct ClusterPause(watch::Sender<RestoreRecord>);

impl ClusterPause {
    pub(crate) fn new(record: RestoreRecord) -> Self {
        Self(watch::Sender::new(record))
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.0.borrow().paused
    }

    /// True if tasks, timers and retention may run.
    pub(crate) fn is_running(&self) -> bool {
        is_running(&self.0.borrow())
    }

    /// The time of the restore point, until timers run again.
    pub(crate) fn restore_point_ms(&self) -> Option<u64> {
        let record = self.0.borrow();
        (!is_running(&record)).then_some(record.time_ms)
    }

    /// Ends the pause if the stored record says so.
    pub(crate) fn update(&self, stored: RestoreRecord) {
        self.0.send_if_modified(|known| {
            let resumes = known.paused && !stored.paused;
            if resumes {
                // Set the flag here too, because cluster format 4 does not store it.
                *known = RestoreRecord { is_delivering: true, ..stored };
            }
            resumes
        });
    }

    pub(crate) fn end_delivery(&self) {
        self.0.send_modify(|known| known.is_delivering = false);
    }

    pub(crate) async fn ended(&self) {
        // The wait cannot fail, because `self` owns a sender.
        let _ = self.0.subscribe().wait_for(|known| !known.paused).await;
    }

    pub(crate) async fn until_running(&self) {
        let _ = self.0.subscribe().wait_for(is_running).await;
    }

    pub(crate) fn is_restored(&self) -> bool {
        !self.0.borrow().backup.is_empty()
    }

    /// True if an execution that was created at this time may also have existed in the lost cluster. Children,
    /// occurrences and repeated requests are created again after the resume.
    pub(crate) fn may_repeat_lost_work(&self, created_at_ms: u64) -> bool {
        const REPEATS_MS: u64 = 7 * 86_400_000;
        let record = self.0.borrow();
        let until_ms = record.resumed_at_ms.unwrap_or(record.time_ms) + REPEATS_MS;
        !record.backup.is_empty() && (record.paused || created_at_ms <= until_ms)
    }

    /// The time by which a timeout that began at `started_ms` is extended.
    pub(crate) fn extension_ms(&self, started_ms: u64) -> u64 {
        self.0.borrow().outages.iter().map(|outage| outage.to_ms.saturating_sub(outage.from_ms.max(started_ms))).sum()
    }
}

fn is_running(record: &RestoreRecord) -> bool {
    !record.paused && !record.is_delivering
}

#[cfg(test)]
mod tests {
    use orbit_wire::engine::OutagePeriod;

    use super::*;

    #[test]
    fn timeout_is_extended_by_the_outages_since_its_start() {
        let outages = vec![OutagePeriod { from_ms: 10, to_ms: 20 }, OutagePeriod { from_ms: 100, to_ms: 200 }];
        let pause = ClusterPause::new(RestoreRecord { outages, ..RestoreRecord::default() });
        assert_eq!([0, 15, 50, 170, 200].map(|started_ms| pause.extension_ms(started_ms)), [110, 105, 100, 30, 0]);
    }
}

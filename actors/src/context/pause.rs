//! The pause of a restored cluster. Only a restore pauses a cluster, so on a running node the phases only advance.
//!
//! ```text
//!   paused ── resume ─▶ delivering ── the waiting messages have arrived ─▶ running
//!   requests            also messages, batches and schedules               also tasks, timers and retention
//! ```

use orbit_wire::engine::RestoreRecord;
use tokio::sync::watch;
use workflow::state::Head;

/// The time after a resume or a recovery in which a signal may repeat a lost one.
const SIGNAL_REPEATS_MS: u64 = 86_400_000;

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

    /// The time from which a signal to this run counts, if the lost cluster may have had it too. Until timers run
    /// again, that is the restore point. Steps, relays and clients then go on to repeat signals for a while.
    pub(crate) fn repeat_time_ms(&self, head: &Head, has_key_seed: bool, now_ms: u64) -> Option<u64> {
        let record = self.0.borrow();
        if !is_running(&record) {
            return Some(record.time_ms);
        }
        let continued_at_ms = record.resumed_at_ms.max(record.recovered_at_ms)?;
        // Keys derive from the seed, or else from the creation time, which a run has from its first event on.
        let may_have_old_keys = has_key_seed || head.seq > 0 && head.first_created_at_ms <= continued_at_ms;
        (may_have_old_keys && now_ms <= continued_at_ms + SIGNAL_REPEATS_MS).then_some(now_ms)
    }

    /// True after a restore or a quorum recovery.
    pub(crate) fn has_lost_writes(&self) -> bool {
        self.is_restored() || self.0.borrow().recovered_at_ms.is_some()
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
    fn signal_may_be_a_repeat_for_a_day_unless_its_execution_has_new_keys() {
        let resumed = RestoreRecord { resumed_at_ms: Some(100), ..RestoreRecord::default() };
        let recovered =
            RestoreRecord { resumed_at_ms: Some(5), recovered_at_ms: Some(100), ..RestoreRecord::default() };
        let head = |seq, first_created_at_ms| Head { seq, first_created_at_ms, ..Head::default() };
        for pause in [resumed, recovered].map(ClusterPause::new) {
            let runs = [(head(1, 50), false), (head(1, 150), true), (head(1, 150), false), (head(0, 0), false)];
            let times = runs.map(|(head, has_key_seed)| pause.repeat_time_ms(&head, has_key_seed, 200));
            assert_eq!(times, [Some(200), Some(200), None, None]);
            assert_eq!(pause.repeat_time_ms(&head(1, 50), true, 101 + SIGNAL_REPEATS_MS), None);
        }
    }

    #[test]
    fn timeout_is_extended_by_the_outages_since_its_start() {
        let outages = vec![OutagePeriod { from_ms: 10, to_ms: 20 }, OutagePeriod { from_ms: 100, to_ms: 200 }];
        let pause = ClusterPause::new(RestoreRecord { outages, ..RestoreRecord::default() });
        assert_eq!([0, 15, 50, 170, 200].map(|started_ms| pause.extension_ms(started_ms)), [110, 105, 100, 30, 0]);
    }
}

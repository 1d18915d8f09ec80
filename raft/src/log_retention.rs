//! Log retention: triggers snapshots and purges, by entry count and by size.
//!
//! openraft limits the log only by entry count, and 100,000 entries may be gigabytes. A task per group therefore
//! watches the applied and snapshot indexes and triggers snapshots and purges itself. It never purges beyond the
//! durable state.
//!
//! A forced flush writes a small table file, which makes compactions more expensive. A snapshot therefore waits for
//! the memtable to fill, or for the flush of another group. It waits as long as it took to collect its entries, and at
//! most 30 s.
//!
//! A follower that receives a snapshot needs the entries after it. Those entries are pinned during the transfer and
//! briefly afterwards, whatever their size. openraft itself keeps entries that it is replicating.
//!
//! A group that has become quiet keeps only what a follower still lacks, because no new entries will push out the old.
//!
//! ```text
//!   purged … │ kept ………………… durable │ not durable yet … applied … last │
//!            └ by entries or bytes,  └ by entries or bytes, whichever comes
//!              whichever is less       first: then a snapshot is made
//! ```

use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use openraft::async_runtime::{Instant as _, WatchReceiver};

use crate::consensus::RaftLogId;
use crate::disk::Disk;
use crate::environment::Environment;
use crate::group::{Group, MembershipError};
use crate::log_store::{GroupLog, key};
use crate::network::SnapshotTransfers;
use crate::runtime::spawn_boxed;
use crate::settings::Settings;

/// Minimum pause between checks, so that the task does not wake for every entry.
const CHECK_PAUSE: Duration = Duration::from_millis(50);

/// The longest time that a snapshot waits for a flush.
const FLUSH_WAIT_MAX: Duration = Duration::from_secs(30);

/// Maximum size of the log entries that a group retains because the backup has not archived them yet. Above this size,
/// the log is purged as usual, which ends the archive.
const ARCHIVE_BYTES_MAX: u64 = 512 << 20;

/// A group is quiet if it has applied at most [`QUIET_BYTES`] in a period of this length.
const PERIOD: Duration = Duration::from_secs(60);
/// Also the size of the log that a quiet group keeps. Sizes are known in pieces of 1 MiB.
const QUIET_BYTES: u64 = 2 << 20;

type Instant<E> = <<E as Environment>::Runtime as AsyncRuntime>::Instant;

/// A callback that reads a group's rows and returns the first log index that the backup has not archived yet.
pub type ArchivePin = Arc<dyn Fn(&crate::state_store::read::Reader<'_>) -> Option<u64> + Send + Sync>;

/// Keeps the log of a group within the configured limits.
pub(crate) struct LogRetention<E: Environment> {
    log: GroupLog<E::LogDisk>,
    transfers: Arc<SnapshotTransfers>,
    archive_pin: Option<ArchivePin>,
    settings: Settings,
    /// Exclusive end of the last requested snapshot.
    snapshot_asked: u64,
    /// Exclusive end of the last requested purge.
    purge_asked: u64,
    /// The time at which the last snapshot was made durable, or the group started.
    flushed_at: Instant<E>,
    /// The time at which the oldest snapshot that is not durable stops waiting, and its exclusive end.
    pending_flush: Option<(Instant<E>, u64)>,
    /// The end of the current period, and the first index that was not applied when it began.
    period: (Instant<E>, u64),
    /// True if the group was quiet in the last period.
    is_quiet: bool,
    /// True if a quiet group has purged entries whose disk space is not reclaimed yet.
    has_shrunk: bool,
}

impl<E: Environment> LogRetention<E> {
    pub(crate) fn new(
        log: GroupLog<E::LogDisk>,
        transfers: Arc<SnapshotTransfers>,
        archive_pin: Option<ArchivePin>,
        settings: Settings,
    ) -> Self {
        let period = (Instant::<E>::now() + PERIOD, log.last().map_or(0, |last| last.index + 1));
        LogRetention {
            log,
            transfers,
            archive_pin,
            settings,
            snapshot_asked: 0,
            purge_asked: 0,
            flushed_at: Instant::<E>::now(),
            pending_flush: None,
            period,
            is_quiet: false,
            has_shrunk: false,
        }
    }

    /// Spawns the retention task, which ends when the group stops or is dropped.
    pub(crate) fn start(mut self, group: &Group<E>) {
        // Watch only the applied and snapshot indexes, because openraft's full metrics change even while the group is
        // idle.
        let (mut applied, mut snapshot) = (group.raft().watch_apply_progress(), group.raft().watch_snapshot_progress());
        let group = group.downgrade();
        spawn_boxed::<E::Runtime>(async move {
            loop {
                let behind = |last: Option<RaftLogId>| last.map_or(0, |last| last.index + 1);
                self.end_period_if_due(behind(applied.get()));
                let Some(group) = group.upgrade() else { return };
                let result = self.enforce(&group, behind(applied.get()), behind(snapshot.get())).await;
                drop(group);
                if result.is_err() {
                    return;
                }
                E::Runtime::sleep_until(Instant::<E>::now() + CHECK_PAUSE).await;
                let may_shrink = self.has_shrunk || self.is_large();
                let timers = [may_shrink.then_some(self.period.0), self.pending_flush.map(|(due, _)| due)];
                let wake_at = timers.into_iter().flatten().min();
                tokio::select! {
                    biased;
                    changed = applied.changed() => if changed.is_err() { return },
                    changed = snapshot.changed() => if changed.is_err() { return },
                    () = self.transfers.released() => {}
                    () = E::Runtime::sleep_until(wake_at.unwrap_or(self.period.0)), if wake_at.is_some() => {}
                }
            }
        });
    }

    fn first_index(&self) -> u64 {
        self.log.purged().map_or(0, |purged| purged.index + 1)
    }

    /// True if shrinking the log is worth a flush and a compaction.
    fn is_large(&self) -> bool {
        self.log.size_bytes(self.first_index(), u64::MAX) > 3 * QUIET_BYTES
    }

    fn end_period_if_due(&mut self, applied: u64) {
        let (end, first_applied) = self.period;
        if Instant::<E>::now() < end {
            return;
        }
        self.is_quiet = self.log.size_bytes(first_applied, applied) <= QUIET_BYTES;
        self.period = (Instant::<E>::now() + PERIOD, applied);
        if std::mem::take(&mut self.has_shrunk) {
            // Without further writes, RocksDB would not compact the range.
            let disk = self.log.disk().clone();
            let purged = key::entries(self.log.group(), 0, self.first_index());
            spawn_boxed::<E::Runtime>(async move { _ = E::spawn_blocking(move || disk.reclaim_range(&purged)).await });
        }
    }

    /// Makes a snapshot durable once its wait is over, or the entries of two snapshots have collected.
    async fn flush_if_due(&mut self, group: &Group<E>, applied: u64, snapshot: u64) -> Result<(), MembershipError> {
        loop {
            let (durable, now) = (group.durable_next(), Instant::<E>::now());
            if durable >= snapshot {
                self.pending_flush = None;
                return Ok(());
            }
            let wait = (now - self.flushed_at).min(FLUSH_WAIT_MAX);
            let (due, end) = *self.pending_flush.get_or_insert((now + wait, snapshot));
            let is_far_behind = applied.saturating_sub(durable) / 2 >= self.settings.snapshot_every
                || self.log.size_bytes(durable, applied) / 2 >= self.settings.snapshot_every_bytes;
            if now < due && !is_far_behind {
                return Ok(());
            }
            group.make_durable(end).await?;
            if group.durable_next() < end {
                // The replica's rows have been deleted.
                self.pending_flush = None;
                return Ok(());
            }
            (self.flushed_at, self.pending_flush) = (now, None);
        }
    }

    /// Triggers a snapshot or a purge if one is due. `applied` and `snapshot` are each one past the last included
    /// index.
    async fn enforce(&mut self, group: &Group<E>, applied: u64, snapshot: u64) -> Result<(), MembershipError> {
        self.flush_if_due(group, applied, snapshot).await?;
        let durable = snapshot.min(group.durable_next());
        let since = snapshot.max(self.snapshot_asked);
        let shrinks = self.is_quiet && self.is_large();
        let snapshot_bytes = if shrinks { QUIET_BYTES } else { self.settings.snapshot_every_bytes };
        if since < applied && self.log.size_bytes(since, applied) >= snapshot_bytes {
            self.snapshot_asked = applied;
            group.mark_snapshot().await?;
        }
        let first = self.first_index();
        let mut by_bytes = self.log.first_within(durable, self.settings.log_kept_bytes);
        if shrinks {
            by_bytes = by_bytes.max(self.log.first_within(durable, QUIET_BYTES).min(first_unreplicated(group)));
        }
        let mut end = purge_end(&self.settings, first, durable, by_bytes, self.transfers.first_needed());
        if end > first.max(self.purge_asked) {
            let pin = self.archive_pin.as_ref().and_then(|pin| group.read(|reader| pin(reader)));
            let is_kept =
                |pin: &u64| (first..end).contains(pin) && self.log.size_bytes(*pin, applied) <= ARCHIVE_BYTES_MAX;
            end = pin.filter(is_kept).unwrap_or(end);
        }
        if end > first.max(self.purge_asked) {
            self.purge_asked = end;
            self.has_shrunk |= shrinks;
            group.purge_log(end - 1).await?;
        }
        Ok(())
    }
}

/// The first index that some replica lacks. Only the leader knows it, and only its log is read for the others.
fn first_unreplicated<E: Environment>(group: &Group<E>) -> u64 {
    let metrics = group.raft().metrics();
    let metrics = metrics.borrow_watched();
    let matched = metrics.replication.iter().flatten().map(|(_, id)| id.as_ref().map_or(0, |id| id.index + 1));
    matched.min().unwrap_or(u64::MAX)
}

/// Returns the exclusive end of the range to purge from a log that starts at `first`. The result is at most `durable`.
fn purge_end(settings: &Settings, first: u64, durable: u64, by_bytes: u64, needed: Option<u64>) -> u64 {
    let by_entries = durable.saturating_sub(settings.log_kept);
    let by_entries = if by_entries >= first + settings.purge_batch { by_entries } else { first };
    by_entries.max(by_bytes).min(needed.unwrap_or(durable)).min(durable)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings() -> Settings {
        Settings { log_kept: 100, purge_batch: 10, ..Settings::default() }
    }

    #[test]
    fn purge_follows_the_stricter_of_the_entry_and_byte_limits() {
        let end = |durable, by_bytes| purge_end(&settings(), 50, durable, by_bytes, None);
        assert_eq!(end(200, 50), 100, "too many entries");
        assert_eq!(end(200, 180), 180, "too many bytes, and too many entries");
        assert_eq!(end(120, 60), 60, "too many bytes, however few entries that is");
        assert_eq!(end(159, 50), 50, "not enough entries to be worth it");
        assert_eq!(end(160, 50), 60);
    }

    #[test]
    fn purge_never_passes_the_durable_state() {
        let all = Settings { log_kept: 0, purge_batch: 1, ..settings() };
        assert_eq!(purge_end(&all, 0, 0, 0, None), 0);
        assert_eq!(purge_end(&all, 10, 30, 500, None), 30);
        assert_eq!(purge_end(&all, 10, 30, 500, Some(500)), 30);
    }

    #[test]
    fn snapshot_transfer_prevents_purging_the_entries_after_the_snapshot() {
        let all = Settings { log_kept: 0, purge_batch: 1, ..settings() };
        let transfers = Arc::<SnapshotTransfers>::default();
        let end = |transfers: &SnapshotTransfers| purge_end(&all, 10, 300, 300, transfers.first_needed());
        assert_eq!(end(&transfers), 300);
        let (sooner, later) = (transfers.begin(40), transfers.begin(200));
        assert_eq!(end(&transfers), 40);
        drop(sooner);
        assert_eq!(end(&transfers), 200);
        drop(later);
        assert_eq!(end(&transfers), 300);
    }
}

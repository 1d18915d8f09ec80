//! How much of the log stays: what followers that lag may need, and no more.
//!
//! ```text
//!   purged … │ kept ………………… durable │ not durable yet … applied … last │
//!            └ by entries or bytes,  └ by entries or bytes, whichever comes
//!              whichever is less       first: then a snapshot is made
//! ```
//!
//! The consensus library counts entries only, and a hundred thousand entries may be gigabytes. So a task of each group
//! looks at the marks whenever they change and asks for snapshots and purges itself. It asks for no purge beyond what
//! this node made durable.
//!
//! A member that gets a snapshot needs the log behind it. That stays while the snapshot is on its way, which has an end
//! of its own, and for a while after it, whatever that takes: or the member would need one snapshot after the other.
//! What is being sent to a member as entries the library does not purge.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::AsyncRuntime as _;
use tokio::sync::Notify;

use crate::consensus::{RaftLogId, Runtime};
use crate::group::{Group, MembershipError};
use crate::log_store::GroupLog;
use crate::node::Environment;
use crate::settings::Settings;

/// How long a member may take to begin with the log once it has installed a snapshot.
const CATCH_UP: Duration = Duration::from_secs(5);

/// The snapshots of a group on their way to members.
#[derive(Debug, Default)]
pub(crate) struct SnapshotTransfers {
    begun: Mutex<Pins>,
    /// One of them needs the log no more.
    ended: Notify,
}

#[derive(Debug, Default)]
struct Pins {
    count: u64,
    /// By the number of the transfer: the first entry that its receiver will lack.
    needs: BTreeMap<u64, u64>,
}

impl SnapshotTransfers {
    fn lock(&self) -> MutexGuard<'_, Pins> {
        // Every change below is complete before the guard goes.
        self.begun.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A snapshot is on its way until what this returns is dropped; `next` is the first entry that is not in it.
    pub(crate) fn begin(self: &Arc<Self>, next: u64) -> LogPin {
        let mut begun = self.lock();
        begun.count += 1;
        let number = begun.count;
        begun.needs.insert(number, next);
        LogPin { sending: Arc::clone(self), number }
    }

    /// The first entry that somebody will need.
    fn first_needed(&self) -> Option<u64> {
        self.lock().needs.values().min().copied()
    }
}

/// Keeps the log behind a snapshot.
#[derive(Debug)]
pub(crate) struct LogPin {
    sending: Arc<SnapshotTransfers>,
    number: u64,
}

impl LogPin {
    /// The snapshot is installed: the log stays until the member had time to begin with it.
    pub(crate) fn catch_up<RT: Runtime>(self) {
        drop(RT::spawn(async move {
            RT::sleep(CATCH_UP).await;
            drop(self);
        }));
    }
}

impl Drop for LogPin {
    fn drop(&mut self) {
        self.sending.lock().needs.remove(&self.number);
        self.sending.ended.notify_one();
    }
}

/// Keeps the log of a group as short as the settings want it.
pub(crate) struct LogRetention<E: Environment> {
    log: GroupLog<E::LogDisk>,
    sending: Arc<SnapshotTransfers>,
    settings: Settings,
    /// Up to where a snapshot was asked for, exclusive.
    snapshot_asked: u64,
    /// Up to where a purge was asked for, exclusive.
    purge_asked: u64,
}

impl<E: Environment> LogRetention<E> {
    pub(crate) fn new(log: GroupLog<E::LogDisk>, sending: Arc<SnapshotTransfers>, settings: Settings) -> Self {
        LogRetention { log, sending, settings, snapshot_asked: 0, purge_asked: 0 }
    }

    /// Looks after a group until it has stopped, or nobody has it any more.
    pub(crate) fn start(mut self, group: &Group<E>) {
        // Unlike the metrics, these do not change while the group does nothing.
        let (mut applied, mut snapshot) = (group.raft().watch_apply_progress(), group.raft().watch_snapshot_progress());
        let group = group.downgrade();
        drop(E::Runtime::spawn(async move {
            loop {
                let behind = |last: Option<RaftLogId>| last.map_or(0, |last| last.index + 1);
                let Some(group) = group.upgrade() else { return };
                let looked = self.enforce(&group, behind(applied.get()), behind(snapshot.get())).await;
                drop(group);
                if looked.is_err() {
                    return;
                }
                tokio::select! {
                    biased;
                    changed = applied.changed() => if changed.is_err() { return },
                    changed = snapshot.changed() => if changed.is_err() { return },
                    () = self.sending.ended.notified() => {}
                }
            }
        }));
    }

    /// `applied` is behind the last entry that is, `snapshot` behind the last one in what the library calls a snapshot.
    async fn enforce(&mut self, group: &Group<E>, applied: u64, snapshot: u64) -> Result<(), MembershipError> {
        let durable = snapshot.min(group.durable_next());
        let since = durable.max(self.snapshot_asked);
        if since < applied && self.log.size_bytes(since, applied) >= self.settings.snapshot_every_bytes {
            self.snapshot_asked = applied;
            group.take_snapshot().await?;
        }
        let first = self.log.purged().map_or(0, |purged| purged.index + 1);
        let by_bytes = self.log.first_within(durable, self.settings.log_kept_bytes);
        let end = purge_end(&self.settings, first, durable, by_bytes, self.sending.first_needed());
        if end > first.max(self.purge_asked) {
            self.purge_asked = end;
            group.purge_log(end - 1).await?;
        }
        Ok(())
    }
}

/// Up to where the log goes that begins at `first`, exclusive: never beyond what is durable.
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
    fn of_entries_and_bytes_what_keeps_less_decides() {
        let end = |durable, by_bytes| purge_end(&settings(), 50, durable, by_bytes, None);
        assert_eq!(end(200, 50), 100, "too many entries");
        assert_eq!(end(200, 180), 180, "too many bytes, and too many entries");
        assert_eq!(end(120, 60), 60, "too many bytes, however few entries that is");
        assert_eq!(end(159, 50), 50, "not enough entries to be worth it");
        assert_eq!(end(160, 50), 60);
    }

    #[test]
    fn nothing_goes_that_is_not_durable() {
        let all = Settings { log_kept: 0, purge_batch: 1, ..settings() };
        assert_eq!(purge_end(&all, 0, 0, 0, None), 0);
        assert_eq!(purge_end(&all, 10, 30, 500, None), 30);
        assert_eq!(purge_end(&all, 10, 30, 500, Some(500)), 30);
    }

    #[test]
    fn what_follows_on_a_snapshot_under_way_stays() {
        let all = Settings { log_kept: 0, purge_batch: 1, ..settings() };
        let sending = Arc::<SnapshotTransfers>::default();
        let end = |sending: &SnapshotTransfers| purge_end(&all, 10, 300, 300, sending.first_needed());
        assert_eq!(end(&sending), 300);
        let (sooner, later) = (sending.begin(40), sending.begin(200));
        assert_eq!(end(&sending), 40);
        drop(sooner);
        assert_eq!(end(&sending), 200);
        drop(later);
        assert_eq!(end(&sending), 300);
    }
}

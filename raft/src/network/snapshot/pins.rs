//! Keeps the log entries that the receivers of snapshots will need next.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

use crate::consensus::Runtime;
use crate::runtime::spawn_boxed;

/// Time for a follower to resume replication after installing a snapshot.
const CATCH_UP: Duration = Duration::from_secs(5);

/// The outgoing snapshot transfers of a group.
#[derive(Debug, Default)]
pub(crate) struct SnapshotTransfers {
    pins: Mutex<Pins>,
    /// Notified when a pin is released.
    ended: Notify,
}

#[derive(Debug, Default)]
struct Pins {
    count: u64,
    /// For each snapshot transfer, the first log index that its receiver needs after the snapshot.
    needs: BTreeMap<u64, u64>,
}

impl SnapshotTransfers {
    fn lock(&self) -> MutexGuard<'_, Pins> {
        // Ignore lock poisoning: every update completes while the guard is held, so the data is still consistent.
        self.pins.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Pins the log from `next`, the first index after the snapshot.
    pub(crate) fn begin(self: &Arc<Self>, next: u64) -> LogPin {
        let mut pins = self.lock();
        pins.count += 1;
        let number = pins.count;
        pins.needs.insert(number, next);
        LogPin { transfers: Arc::clone(self), number }
    }

    /// Waits until a pin is released.
    pub(crate) async fn released(&self) {
        self.ended.notified().await;
    }

    /// The lowest pinned index.
    pub(crate) fn first_needed(&self) -> Option<u64> {
        self.lock().needs.values().min().copied()
    }
}

/// Prevents the entries after a snapshot from being purged.
#[derive(Debug)]
pub(crate) struct LogPin {
    transfers: Arc<SnapshotTransfers>,
    number: u64,
}

impl LogPin {
    /// Releases the pin after [`CATCH_UP`].
    pub(crate) fn catch_up<RT: Runtime>(self) {
        spawn_boxed::<RT>(async move {
            RT::sleep(CATCH_UP).await;
            drop(self);
        });
    }
}

impl Drop for LogPin {
    fn drop(&mut self) {
        self.transfers.lock().needs.remove(&self.number);
        self.transfers.ended.notify_one();
    }
}

//! An in-memory disk whose operations take simulated time and can fail.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::future::BoxFuture;
use orbit_raft::disk::{Batch, Disk, Error, KeyRange, MemoryDisk, MemoryFrozen, MemoryHeld, StateDisk, View, Visit};
use tokio::time::sleep;

/// The faults and counters of a disk. Both disks of a node may share them.
#[derive(Default)]
pub struct Faults {
    /// All writes and syncs fail after this many more.
    pub operations_left: Option<u32>,
    pub next_sync_fails: bool,
    pub extra_sync_time: Duration,
    pub available_bytes: Option<u64>,
    pub install_time: Duration,
    pub installs_begun: usize,
    pub compactions: usize,
    pub scans: usize,
}

#[derive(Clone, Default)]
pub struct FaultyDisk {
    pub rows: MemoryDisk,
    pub faults: Arc<Mutex<Faults>>,
    /// Operations take no time, and never yield.
    pub is_instant: bool,
}

impl FaultyDisk {
    async fn take(&self, time: Duration) {
        if !self.is_instant {
            sleep(time).await;
        }
    }

    pub fn faults(&self) -> MutexGuard<'_, Faults> {
        self.faults.lock().unwrap()
    }

    fn operate(&self) -> Result<(), Error> {
        if let Some(left) = &mut self.faults().operations_left {
            *left = left.checked_sub(1).ok_or(Error::Closed)?;
        }
        Ok(())
    }
}

impl View for FaultyDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        self.rows.get(key)
    }
    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error> {
        self.faults().scans += 1;
        self.rows.scan(range, visit)
    }
}

impl Disk for FaultyDisk {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        self.operate()?;
        self.rows.write(batch)
    }
    async fn sync(&self) -> Result<(), Error> {
        let time = Duration::from_millis(2) + self.faults().extra_sync_time;
        self.take(time).await;
        if std::mem::take(&mut self.faults().next_sync_fails) {
            return Err(Error::failed("syncing the store", "injected"));
        }
        self.operate()?;
        self.rows.sync().await
    }
    fn reclaim_range(&self, _: &KeyRange) {
        if self.operate().is_ok() {
            self.faults().compactions += 1;
        }
    }
    fn last(&self, range: &KeyRange) -> Result<Option<(Vec<u8>, Bytes)>, Error> {
        self.rows.last(range)
    }
    fn closed(&self) -> BoxFuture<'static, ()> {
        self.rows.closed()
    }
}

impl StateDisk for FaultyDisk {
    type Held = MemoryHeld;
    type Frozen = MemoryFrozen;
    type Body = Bytes;
    type Incoming = BytesMut;

    const IMAGE_FORMAT: u32 = MemoryDisk::IMAGE_FORMAT;

    fn read<R>(&self, reader: impl FnOnce(&dyn View) -> R) -> R {
        self.rows.read(reader)
    }
    async fn make_durable(&self) -> Result<(), Error> {
        self.sync().await
    }
    fn get_durable(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        self.rows.get_durable(key)
    }

    async fn hold(&self) -> Result<MemoryHeld, Error> {
        self.rows.hold().await
    }
    async fn freeze(&self, range: KeyRange, head: Vec<u8>) -> Result<(Option<Bytes>, MemoryFrozen), Error> {
        self.rows.freeze(range, head).await
    }
    async fn available_bytes(&self) -> Option<u64> {
        self.faults().available_bytes
    }
    async fn receive(&self) -> Result<BytesMut, Error> {
        self.rows.receive().await
    }
    async fn install(&self, range: KeyRange, body: Bytes) -> Result<(), Error> {
        self.faults().installs_begun += 1;
        let time = self.faults().install_time;
        self.take(time).await;
        self.rows.install(range, body).await
    }
}

//! Counts the work on the state disks and the peer links of a test whose clock is paused.

use std::cell::Cell;

use bytes::Bytes;
use futures::future::BoxFuture;
use orbit_raft::disk::{Batch, Disk, Error, KeyRange, MemoryDisk, Op, StateDisk, View, Visit};

#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub gets: u64,
    pub scans: u64,
    pub puts: u64,
    pub deletes: u64,
    pub tasks: u64,
    pub allocations: usize,
    /// Requests to peers that contain log entries.
    pub appends: u64,
    /// Messages with requests to peers.
    pub messages: u64,
}

thread_local! {
    static COUNTS: Cell<Counts> = Cell::default();
}

pub(crate) fn add(counter: fn(&mut Counts) -> &mut u64) {
    let mut counts = COUNTS.get();
    *counter(&mut counts) += 1;
    COUNTS.set(counts);
}

/// Returns the counts of this thread, and resets them.
pub fn take() -> Counts {
    COUNTS.take()
}

struct CountingView<'a>(&'a dyn View);

impl View for CountingView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        add(|counts| &mut counts.gets);
        self.0.get(key)
    }

    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error> {
        add(|counts| &mut counts.scans);
        self.0.scan(range, visit)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct CountingDisk(MemoryDisk);

impl View for CountingDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        CountingView(&self.0).get(key)
    }

    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error> {
        CountingView(&self.0).scan(range, visit)
    }
}

impl Disk for CountingDisk {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        for op in batch.ops() {
            match op {
                Op::Put { .. } => add(|counts| &mut counts.puts),
                _ => add(|counts| &mut counts.deletes),
            }
        }
        self.0.write(batch)
    }

    async fn sync(&self) -> Result<(), Error> {
        self.0.sync().await
    }

    fn last(&self, range: &KeyRange) -> Result<Option<(Vec<u8>, Bytes)>, Error> {
        self.0.last(range)
    }

    fn closed(&self) -> BoxFuture<'static, ()> {
        self.0.closed()
    }
}

impl StateDisk for CountingDisk {
    type Held = <MemoryDisk as StateDisk>::Held;
    type Frozen = <MemoryDisk as StateDisk>::Frozen;
    type Body = Bytes;
    type Incoming = <MemoryDisk as StateDisk>::Incoming;

    const IMAGE_FORMAT: u32 = MemoryDisk::IMAGE_FORMAT;

    fn read<R>(&self, reader: impl FnOnce(&dyn View) -> R) -> R {
        self.0.read(|view| reader(&CountingView(view)))
    }

    async fn make_durable(&self) -> Result<(), Error> {
        self.0.make_durable().await
    }

    async fn hold(&self) -> Result<Self::Held, Error> {
        self.0.hold().await
    }

    async fn freeze(&self, range: KeyRange, head: Vec<u8>) -> Result<(Option<Bytes>, Self::Frozen), Error> {
        self.0.freeze(range, head).await
    }

    async fn receive(&self) -> Result<Self::Incoming, Error> {
        self.0.receive().await
    }

    async fn install(&self, range: KeyRange, body: Bytes) -> Result<(), Error> {
        self.0.install(range, body).await
    }
}

//! The environment of all tests that run in real time: that of production, with hooks in its disks and transport.
//!
//! Each environment compiles all of Raft again. Add a hook here instead of another environment.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use orbit_proto::peer::{FrameBatch, SnapshotChunk, SnapshotReply};
use orbit_raft::clock::SystemClock;
use orbit_raft::disk::{
    Batch, Disk, Error, ImageWriter, KeyRange, RocksDisk, RocksFrozen, RocksHeld, SstFile, SstWriter, StateDisk, View,
    Visit,
};
use orbit_raft::network::{self, GrpcTransport, Pipe, Transport};
use orbit_raft::{Environment, PeerAddress, Production};
use tokio::sync::{mpsc, watch};

#[derive(Debug)]
pub struct Real;

impl Environment for Real {
    type Runtime = <Production as Environment>::Runtime;
    type LogDisk = HookedDisk;
    type StateDisk = HookedDisk;
    type Transport = CountedTransport;
    type Clock = SystemClock;

    fn run_writer(writer: impl Future<Output = ()> + Send + 'static) -> std::io::Result<()> {
        Production::run_writer(writer)
    }
}

/// A point in the work of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Point {
    /// Before `sync`.
    Sync,
    /// Before `make_durable`.
    MakeDurable,
    /// After each chunk of a snapshot's rows has arrived.
    Receiving,
    /// After all chunks are on disk.
    Received,
    /// Before the rows are replaced.
    Installing,
    /// After the rows are replaced, but before the installation is reported as complete.
    Installed,
}

type Action = dyn Fn() -> BoxFuture<'static, Result<(), Error>> + Send + Sync;

#[derive(Clone, Default)]
struct Hook(Option<(Point, Arc<Action>)>);

impl Hook {
    async fn reached(&self, here: Point) -> Result<(), Error> {
        match &self.0 {
            Some((point, action)) if *point == here => action().await,
            _ => Ok(()),
        }
    }
}

/// RocksDB with an optional hook.
#[derive(Clone)]
pub struct HookedDisk {
    rows: RocksDisk,
    hook: Hook,
    /// Writes even replayable batches to the WAL, so that a killed process keeps all that it has applied.
    pub always_uses_wal: bool,
}

impl HookedDisk {
    pub fn new(rows: RocksDisk) -> Self {
        Self { rows, hook: Hook::default(), always_uses_wal: false }
    }

    /// Awaits `action` each time the disk reaches `point`. An error fails the operation.
    pub fn set_hook<F>(&mut self, point: Point, action: impl Fn() -> F + Send + Sync + 'static)
    where
        F: Future<Output = Result<(), Error>> + Send + 'static,
    {
        self.hook = Hook(Some((point, Arc::new(move || action().boxed()))));
    }
}

/// Waits until a gate is open.
pub async fn pass(mut gate: watch::Receiver<bool>) -> Result<(), Error> {
    gate.wait_for(|is_open| *is_open).await.map(drop).map_err(|_| Error::Closed)
}

impl View for HookedDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        self.rows.get(key)
    }
    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error> {
        self.rows.scan(range, visit)
    }
}

impl Disk for HookedDisk {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        self.rows.write(batch)
    }
    async fn sync(&self) -> Result<(), Error> {
        self.hook.reached(Point::Sync).await?;
        self.rows.sync().await
    }
    fn size_bytes(&self, range: &KeyRange) -> Result<u64, Error> {
        self.rows.size_bytes(range)
    }
    fn reclaim_space(&self) {
        self.rows.reclaim_space();
    }
    fn reclaim_range(&self, range: &KeyRange) {
        self.rows.reclaim_range(range);
    }
    fn erase_deleted(&self, available_bytes: u64, stop: &std::sync::mpsc::Receiver<()>) -> Result<(), String> {
        self.rows.erase_deleted(available_bytes, stop)
    }
    fn last(&self, range: &KeyRange) -> Result<Option<(Vec<u8>, Bytes)>, Error> {
        self.rows.last(range)
    }
    fn closed(&self) -> BoxFuture<'static, ()> {
        self.rows.closed()
    }
}

impl StateDisk for HookedDisk {
    type Held = RocksHeld;
    type Frozen = RocksFrozen;
    type Body = SstFile;
    type Incoming = HookedWriter;

    const IMAGE_FORMAT: u32 = RocksDisk::IMAGE_FORMAT;

    fn read<R>(&self, reader: impl FnOnce(&dyn View) -> R) -> R {
        self.rows.read(reader)
    }
    fn write_replayable(&self, batch: Batch) -> Result<(), Error> {
        if self.always_uses_wal { self.rows.write(batch) } else { self.rows.write_replayable(batch) }
    }
    async fn make_durable(&self) -> Result<(), Error> {
        self.hook.reached(Point::MakeDurable).await?;
        self.rows.make_durable().await
    }
    fn get_durable(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        self.rows.get_durable(key)
    }
    async fn hold(&self) -> Result<RocksHeld, Error> {
        self.rows.hold().await
    }
    async fn freeze(&self, range: KeyRange, head: Vec<u8>) -> Result<(Option<Bytes>, RocksFrozen), Error> {
        self.rows.freeze(range, head).await
    }
    async fn available_bytes(&self) -> Option<u64> {
        self.rows.available_bytes().await
    }
    async fn receive(&self) -> Result<HookedWriter, Error> {
        Ok(HookedWriter { file: self.rows.receive().await?, hook: self.hook.clone() })
    }
    async fn install(&self, range: KeyRange, body: SstFile) -> Result<(), Error> {
        self.hook.reached(Point::Installing).await?;
        self.rows.install(range, body).await?;
        self.hook.reached(Point::Installed).await
    }
}

/// A snapshot writer with the hook of its disk.
pub struct HookedWriter {
    file: SstWriter,
    hook: Hook,
}

impl ImageWriter for HookedWriter {
    type Body = SstFile;

    async fn append(mut self, piece: Bytes) -> Result<Self, Error> {
        // The first chunk carries only the header.
        let has_rows = !piece.is_empty();
        self.file = self.file.append(piece).await?;
        if has_rows {
            self.hook.reached(Point::Receiving).await?;
        }
        Ok(self)
    }

    async fn finish(self) -> Result<SstFile, Error> {
        let body = self.file.finish().await?;
        self.hook.reached(Point::Received).await?;
        Ok(body)
    }
}

/// Numbers of messages sent and of the frames in them.
#[derive(Debug, Clone, Copy, Default)]
pub struct Counts {
    pub messages: u64,
    pub frames: u64,
}

/// The gRPC transport with optional counters.
#[derive(Debug)]
pub struct CountedTransport(pub Option<watch::Sender<Counts>>);

impl CountedTransport {
    fn count(&self, pipe: Pipe) -> Pipe {
        let Some(counts) = self.0.clone() else { return pipe };
        let Pipe { outgoing: sink, incoming } = pipe;
        let (outgoing, mut messages) = mpsc::channel::<FrameBatch>(1);
        tokio::spawn(async move {
            while let Some(message) = messages.recv().await {
                counts.send_modify(|counts| {
                    counts.messages += 1;
                    counts.frames += message.frames.len() as u64;
                });
                if sink.send(message).await.is_err() {
                    return;
                }
            }
        });
        Pipe { outgoing, incoming }
    }
}

impl Transport for CountedTransport {
    async fn connect(&self, address: &PeerAddress) -> Result<Pipe, network::Error> {
        Ok(self.count(GrpcTransport.connect(address).await?))
    }

    async fn connect_with(&self, address: &PeerAddress, ping_timeout: Duration) -> Result<Pipe, network::Error> {
        Ok(self.count(GrpcTransport.connect_with(address, ping_timeout).await?))
    }

    async fn send_snapshot(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<SnapshotChunk>,
    ) -> Result<SnapshotReply, network::Error> {
        GrpcTransport.send_snapshot(address, chunks).await
    }

    async fn send_snapshot_with(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<SnapshotChunk>,
        ping_timeout: Duration,
    ) -> Result<SnapshotReply, network::Error> {
        GrpcTransport.send_snapshot_with(address, chunks, ping_timeout).await
    }

    async fn introduce(&self, address: &PeerAddress, question: Bytes) -> Result<Bytes, network::Error> {
        GrpcTransport.introduce(address, question).await
    }
}

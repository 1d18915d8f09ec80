//! The RocksDB implementation of the `Disk` trait.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{
    BottommostLevelCompaction, DB, ErrorKind, Options, Range, ReadOptions, ReadTier, WriteBatch, WriteOptions,
};
use tokio::sync::watch;

use super::blocking::{block_in_place, spawn_blocking};
use super::recovery::{self, SyncMarker};
use super::rocks_blobs::{AGE_SECONDS_MIN, BlobReclaimer};
use super::rocks_compaction::compact;
use super::rocks_erasure::Erasure;
use super::rocks_held::RocksHeld;
use super::rocks_image::{RocksFrozen, SstFile, SstWriter};
use super::rocks_options::StorageOptions;
use super::rocks_options::{options, size_thread_pools};
use super::rocks_read::{SnapshotView, bounded, get, read_error};
use super::rocks_unfinished::UnfinishedBlobs;
use super::{Batch, Disk, Error, KeyRange, Op, StateDisk, View, Visit};

/// The purpose of a database, which selects its tuning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RocksRole {
    /// Rows are written once, synced immediately, rarely read, and deleted by range.
    Log,
    /// Rows are read and overwritten in random order.
    State,
}

/// The action to take if a database does not exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfMissing {
    Create,
    Fail,
}

/// A handle to one database. Dropping the last handle closes it.
#[derive(Clone)]
pub struct RocksDisk {
    inner: Arc<Inner>,
}

struct Inner {
    db: DB,
    role: RocksRole,
    /// The file that records the last synced sequence number. Only the log database has one.
    marker: Option<SyncMarker>,
    /// Locked for writing while a snapshot is ingested. Ingestion blocks writes without RocksDB reporting a stall, so
    /// writers check this lock to find out whether they would block.
    ingestion: RwLock<()>,
    blobs: BlobReclaimer,
    /// Directory for incoming and outgoing images. Files left by a crash are never reused.
    scratch: PathBuf,
    /// Dropped after `db` (fields drop in order), which tells the receivers that the files are closed.
    closed: watch::Sender<()>,
}

impl fmt::Debug for RocksDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RocksDisk").field("path", &self.inner.db.path()).field("role", &self.inner.role).finish()
    }
}

impl RocksDisk {
    /// Creates a database, or opens one whose creation was interrupted.
    pub fn create(path: &Path, role: RocksRole) -> Result<Self, Error> {
        Self::open_with(path, role, IfMissing::Create, StorageOptions::default())
    }

    /// Opens an existing database. A missing database is reported as damage and never recreated.
    pub fn open(path: &Path, role: RocksRole) -> Result<Self, Error> {
        Self::open_with(path, role, IfMissing::Fail, StorageOptions::default())
    }

    pub(crate) fn open_with(
        path: &Path,
        role: RocksRole,
        if_missing: IfMissing,
        storage: StorageOptions,
    ) -> Result<Self, Error> {
        let create = if_missing == IfMissing::Create;
        let mut options = options(role, storage)?;
        options.create_if_missing(create);
        size_thread_pools()?;
        if create {
            std::fs::create_dir_all(path).map_err(|e| Error::failed("creating the store", e))?;
        }
        let marker = (role == RocksRole::Log && path.is_dir()).then(|| SyncMarker::lock(path)).transpose()?;
        let synced = marker.as_ref().map(SyncMarker::read).transpose()?.flatten();
        let unfinished = UnfinishedBlobs::find(path);
        let db = recovery::open(path, options, synced)?;
        unfinished.delete(&db).map_err(|e| Error::failed("deleting an unfinished blob file", e))?;
        let scratch = path.join("scratch");
        clear_scratch(&scratch).map_err(|e| Error::failed("clearing the scratch directory", e))?;
        Ok(RocksDisk {
            inner: Arc::new(Inner {
                db,
                role,
                marker,
                ingestion: RwLock::default(),
                blobs: BlobReclaimer::default(),
                scratch,
                closed: watch::Sender::new(()),
            }),
        })
    }

    /// Copies the database to a new directory. Table files are shared by hard links where possible.
    pub(crate) fn checkpoint(&self, path: &Path) -> Result<(), Error> {
        let copied = Checkpoint::new(self.db()).and_then(|checkpoint| checkpoint.create_checkpoint(path));
        copied.map_err(|error| Error::failed("copying the store", error))
    }

    pub(crate) fn db(&self) -> &DB {
        &self.inner.db
    }

    pub(super) fn role(&self) -> RocksRole {
        self.inner.role
    }

    pub(super) fn set_options(&self, options: &[(&str, &str)]) -> Result<(), rocksdb::Error> {
        // Take the ingestion lock, because changing options also blocks writes while RocksDB syncs a file.
        let _exclusive = self.inner.ingestion.write().unwrap_or_else(PoisonError::into_inner);
        self.db().set_options(options)
    }

    pub(super) fn is_last_handle(&self) -> bool {
        Arc::strong_count(&self.inner) == 1
    }

    pub(super) fn blobs(&self) -> &BlobReclaimer {
        &self.inner.blobs
    }

    pub(super) fn scratch(&self) -> &Path {
        &self.inner.scratch
    }

    /// The options for writing table files, which use no block cache.
    pub(super) fn options(&self) -> Result<Options, Error> {
        options(self.inner.role, StorageOptions::default())
    }

    fn sync_blocking(&self) -> Result<(), Error> {
        let Inner { db, role, marker, .. } = &*self.inner;
        let sequence = db.latest_sequence_number();
        let synced = match role {
            RocksRole::Log => db.flush_wal(true),
            // Flushing does not block writers, which continue in a new memtable.
            RocksRole::State => db.flush(),
        };
        synced.map_err(|e| Error::failed("syncing the store", e))?;
        marker.as_ref().map_or(Ok(()), |marker| marker.write(sequence))
    }

    /// Writes on the calling thread. During a write stall, it waits in `block_in_place`.
    fn write_with(&self, batch: &Batch, mut options: WriteOptions) -> Result<(), Error> {
        let failed = |e| Error::failed("writing to the store", e);
        options.set_no_slowdown(true);
        if let Ok(_no_ingestion) = self.inner.ingestion.try_read() {
            match self.inner.db.write_opt(write_batch(batch), &options) {
                Err(stalled) if stalled.kind() == ErrorKind::Incomplete => {}
                result => return result.map_err(failed),
            }
        }
        options.set_no_slowdown(false);
        block_in_place(|| self.inner.db.write_opt(write_batch(batch), &options).map_err(failed))
    }
}

fn write_batch(batch: &Batch) -> WriteBatch {
    let mut rows = WriteBatch::with_capacity_bytes(batch.size_bytes() + 32 * batch.ops().len());
    for op in batch.ops() {
        match op {
            Op::Put { key, value } => rows.put(key, value),
            Op::Delete { key } => rows.delete(key),
            Op::DeleteRange(range) => rows.delete_range(&range.from, &range.to),
        }
    }
    rows
}

/// Deletes the partial images left by a crash.
fn clear_scratch(scratch: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(scratch)?;
    for entry in std::fs::read_dir(scratch)? {
        let path = entry?.path();
        if path.extension().is_some_and(|kind| kind == "in" || kind == "out") {
            std::fs::remove_file(path)?;
        }
    }
    Ok(())
}

pub(super) fn open_error(path: &Path, error: &rocksdb::Error) -> Error {
    let text = error.to_string();
    if text.contains("LOCK") || text.contains("lock hold by current process") {
        return Error::InUse { path: path.display().to_string() };
    }
    // These errors come from the environment and do not indicate corruption.
    let environment_errors = ["Permission denied", "Read-only file system", "No space left", "Too many open files"];
    match environment_errors.iter().any(|reason| text.contains(reason)) {
        true => Error::failed("opening the store", text),
        false => Error::Damaged { what: text },
    }
}

impl View for RocksDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        get(|options| self.inner.db.get_pinned_opt(key, &options))
    }

    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error> {
        SnapshotView::of(self).scan(range, visit)
    }
}

impl Disk for RocksDisk {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        self.write_with(&batch, WriteOptions::default())
    }

    async fn sync(&self) -> Result<(), Error> {
        self.sync_blocking()
    }

    /// Estimates the size from table files only. Values in memtables and blob files are not counted.
    fn size_bytes(&self, range: &KeyRange) -> Result<u64, Error> {
        Ok(self.inner.db.get_approximate_sizes(&[Range::new(&range.from, &range.to)]).into_iter().sum())
    }

    fn reclaim_space(&self) {
        if let Err(error) = self.inner.blobs.run(self, AGE_SECONDS_MIN) {
            tracing::warn!(%error, "failed to reclaim the space of deleted values");
        }
    }

    fn reclaim_range(&self, range: &KeyRange) {
        // Compact the range. Dropping whole table files would be cheaper, but would remove rows from views that are
        // still being read.
        compact(self.db(), range, BottommostLevelCompaction::ForceOptimized, || self.is_last_handle());
        self.inner.blobs.begin_sweep(self);
    }

    fn erase_deleted(&self, available_bytes: u64, stop: &std::sync::mpsc::Receiver<()>) -> Result<(), String> {
        Erasure { disk: self, stop }.run(available_bytes).map_err(|error| error.to_string())
    }

    fn last(&self, range: &KeyRange) -> Result<Option<(Vec<u8>, Bytes)>, Error> {
        let mut rows = self.inner.db.raw_iterator_opt(bounded(&range.from, &range.to));
        block_in_place(|| rows.seek_to_last());
        let last = rows.item().map(|(key, value)| (key.to_vec(), Bytes::copy_from_slice(value)));
        rows.status().map_err(|e| read_error(&e))?;
        Ok(last)
    }

    fn closed(&self) -> BoxFuture<'static, ()> {
        let mut closed = self.inner.closed.subscribe();
        // Nothing is ever sent on this channel, so `changed` returns only when the database drops the sender.
        async move { closed.changed().await.unwrap_or_default() }.boxed()
    }
}

impl StateDisk for RocksDisk {
    type Held = RocksHeld;
    type Frozen = RocksFrozen;
    type Body = SstFile;
    type Incoming = SstWriter;

    const IMAGE_FORMAT: u32 = 1;

    fn read<R>(&self, reader: impl FnOnce(&dyn View) -> R) -> R {
        reader(&SnapshotView::of(self))
    }

    fn write_replayable(&self, batch: Batch) -> Result<(), Error> {
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        self.write_with(&batch, options)
    }

    async fn make_durable(&self) -> Result<(), Error> {
        let disk = self.clone();
        spawn_blocking("syncing the store", move || disk.sync_blocking()).await
    }

    fn get_durable(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        // Once a write has skipped the write-ahead log, this tier reads only table files.
        let mut options = ReadOptions::default();
        options.set_read_tier(ReadTier::Persisted);
        let value = block_in_place(|| self.inner.db.get_opt(key, &options));
        Ok(value.map_err(|error| read_error(&error))?.map(Bytes::from))
    }

    async fn hold(&self) -> Result<RocksHeld, Error> {
        RocksHeld::of(self.clone()).await
    }

    async fn freeze(&self, range: KeyRange, head: Vec<u8>) -> Result<(Option<Bytes>, RocksFrozen), Error> {
        RocksFrozen::of(self.clone(), range, head).await
    }

    async fn available_bytes(&self) -> Option<u64> {
        let scratch = self.scratch().to_owned();
        let space = tokio::task::spawn_blocking(move || rustix::fs::statvfs(&scratch)).await.ok()?.ok()?;
        Some(space.f_bavail.saturating_mul(space.f_frsize))
    }

    async fn receive(&self) -> Result<SstWriter, Error> {
        let disk = self.clone();
        spawn_blocking("receiving a snapshot", move || SstWriter::create(disk.scratch())).await
    }

    async fn install(&self, range: KeyRange, body: SstFile) -> Result<(), Error> {
        let disk = self.clone();
        let ingest = move || {
            let _exclusive = disk.inner.ingestion.write().unwrap_or_else(PoisonError::into_inner);
            body.ingest_into(disk.db(), &range)
        };
        spawn_blocking("installing a snapshot", ingest).await
    }
}

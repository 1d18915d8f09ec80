//! Hashes local replicas at a log barrier, for comparison across nodes.
//!
//! Only the hashes of a few barriers are kept. Each snapshot is released once it is hashed.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use orbit_raft::internal::{GroupHandle, PendingSnapshot, SnapshotHandle};
use orbit_raft::state_store::{Hashing, LogBarrier};
use orbit_wire::node::ReplicaAnswer;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::task::spawn_boxed;

/// Timeout for the barrier to be applied.
pub(super) const BARRIER_WAIT: Duration = Duration::from_secs(60);
/// Bytes of rows that are hashed without a pause.
const CHUNK_BYTES: usize = 256 << 10;
/// Pause between the chunks of a shard scan, to yield to other work.
pub(super) const PAUSE: Duration = Duration::from_millis(1);
const BARRIERS_MAX: usize = 64;

/// The replica hashes that peers have requested, keyed by log barrier.
#[derive(Debug, Default)]
pub(crate) struct Replicas(Mutex<BTreeMap<Bytes, Replica>>);

#[derive(Debug)]
struct Replica {
    hashed: watch::Receiver<HashProgress>,
    task: JoinHandle<()>,
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[derive(Debug, Default)]
struct HashProgress {
    index: Option<u64>,
    /// Row count and hash.
    hash: Option<(u64, u128)>,
}

impl Replicas {
    /// Starts a task that waits until the log barrier is applied and hashes the replica at that index.
    pub(crate) fn watch(&self, group: &GroupHandle, mark: &[u8]) -> Result<ReplicaAnswer> {
        let mark =
            LogBarrier::from_bytes(mark).ok_or_else(|| Error::new(Code::InvalidRequest, "invalid log barrier"))?;
        let overloaded = || Error::new(Code::Overloaded, "too many replica checks are running; retry later");
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= BARRIERS_MAX {
            known.retain(|_, replica| !replica.task.is_finished());
        }
        if known.len() >= BARRIERS_MAX {
            return Err(overloaded());
        }
        let watched = group.watch(&mark).map_err(|_| overloaded())?;
        let (sender, hashed) = watch::channel(HashProgress::default());
        let task = spawn_boxed(hold_and_hash(watched, sender));
        known.insert(mark.to_bytes(), Replica { hashed, task });
        Ok(ReplicaAnswer { applied: applied(group), ..ReplicaAnswer::default() })
    }

    /// Aborts all hashing at shutdown.
    pub(crate) fn clear(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    pub(crate) fn progress(&self, group: &GroupHandle, mark: &[u8]) -> Result<ReplicaAnswer> {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let unknown = || Error::new(Code::NotFound, "unknown replica check; the node may have restarted");
        let replica = known.get(mark).ok_or_else(unknown)?;
        let is_over = replica.task.is_finished();
        let hashed = replica.hashed.borrow();
        if is_over && hashed.hash.is_none() {
            return Err(of_storage("the replica was not hashed"));
        }
        Ok(ReplicaAnswer {
            applied: applied(group),
            index: hashed.index,
            hash: hashed.hash.map(|(_, hash)| Bytes::copy_from_slice(&hash.to_be_bytes())),
            rows: hashed.hash.map_or(0, |(rows, _)| rows),
        })
    }
}

fn applied(group: &GroupHandle) -> u64 {
    group.status().applied.map_or(0, |id| id.index)
}

async fn hold_and_hash(watched: PendingSnapshot, told: watch::Sender<HashProgress>) {
    let Ok(Some(moment)) = tokio::time::timeout(BARRIER_WAIT, watched).await else { return };
    told.send_modify(|hashed| hashed.index = Some(moment.at().index));
    match hash(&moment).await {
        Ok(hash) => told.send_modify(|hashed| hashed.hash = Some(hash)),
        Err(error) => tracing::warn!(%error, "failed to hash a replica"),
    }
}

/// The row count and hash of a snapshot, read in chunks.
pub(super) async fn hash(moment: &SnapshotHandle) -> Result<(u64, u128)> {
    let mut hashing = Hashing::default();
    loop {
        let piece = moment.read(move |reader| {
            let more = hashing.add(reader, CHUNK_BYTES);
            (hashing, more)
        });
        let (so_far, more) = piece.await.map_err(of_storage)?;
        hashing = so_far;
        if !more.map_err(of_storage)? {
            break;
        }
        tokio::time::sleep(PAUSE).await;
    }
    let rows = hashing.rows();
    let hash = moment.read(move |reader| hashing.finish(reader)).await.map_err(of_storage)?;
    Ok((rows, hash.map_err(of_storage)?.hash))
}

//! The receiving side of a snapshot transfer.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use openraft::{AsyncRuntime, Snapshot};
use orbit_proto::peer::{SnapshotChunk, SnapshotReply, snapshot_reply};
use orbit_proto::store;
use tokio::sync::oneshot;

use super::{OFFER_FORMAT, RESERVATION, TRANSFERS_MAX, deferred, is_deferred, refused};
use crate::consensus::{vote_in, vote_out};
use crate::disk::{ImageBody, ImageWriter, StateDisk};
use crate::environment::Environment;
use crate::network::{Error, PeerServer};
use crate::phase::{self, ReplicaStep};
use crate::state_store::{SnapshotData, machine_meta};
use crate::types::GroupId;

/// Time limit for the next chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(15);
/// After a snapshot is received, the free space must be at least the snapshot's size, clamped to these bounds. The
/// headroom is needed because a log write on a full disk is fatal.
const HEADROOM_BYTES_MIN: u64 = 4 << 20;
const HEADROOM_BYTES_MAX: u64 = 256 << 20;
/// The free space is checked again after this many bytes, because other transfers and groups use it too.
const SPACE_CHECK_BYTES: u64 = 1 << 20;

type Chunks = BoxStream<'static, Result<SnapshotChunk, Error>>;

/// The snapshots that a node is receiving or expecting, at most one per group.
#[derive(Debug, Default)]
pub(crate) struct ReceiveSlots(Mutex<BTreeMap<GroupId, Slot>>);

#[derive(Debug)]
enum Slot {
    /// Reserved until this reading of the monotonic clock.
    Reserved(Duration),
    /// In use until the transfer drops its end of the channel. Dropping this end cancels the transfer.
    Receiving(oneshot::Sender<()>),
}

impl ReceiveSlots {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<GroupId, Slot>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a free slot, or takes over the slot that the group already has, so that a new leader need not wait for a
    /// dead leader's transfer.
    fn take(&self, group: GroupId, slot: Slot, now: Duration) -> Result<(), Error> {
        let mut slots = self.lock();
        slots.retain(|_, slot| match slot {
            Slot::Reserved(until) => now < *until,
            Slot::Receiving(transfer) => !transfer.is_closed(),
        });
        match (slots.get(&group), &slot) {
            (None, _) if slots.len() >= TRANSFERS_MAX => return Err(deferred("the node is receiving other snapshots")),
            // Keep the running transfer: a repeated offer can arrive after its transfer has begun.
            (Some(Slot::Receiving(_)), Slot::Reserved(_)) => {}
            _ => drop(slots.insert(group, slot)),
        }
        Ok(())
    }

    /// Frees a group's slot and cancels its transfer.
    pub(crate) fn release(&self, group: GroupId) {
        self.lock().remove(&group);
    }
}

impl<E: Environment> PeerServer<E> {
    /// Receives a snapshot and installs it.
    pub async fn snapshot(&self, mut chunks: BoxStream<'static, Result<SnapshotChunk, Error>>) -> SnapshotReply {
        let outcome = match self.take_snapshot(&mut chunks).await {
            Ok(vote) => snapshot_reply::Outcome::Vote(vote),
            Err(error) => {
                if !is_deferred(&error) {
                    tracing::warn!(%error, "failed to install a snapshot");
                }
                snapshot_reply::Outcome::Refused(error.to_string())
            }
        };
        SnapshotReply { outcome: Some(outcome) }
    }

    async fn take_snapshot(&self, chunks: &mut Chunks) -> Result<store::Vote, Error> {
        let missing = || Error::Protocol("a snapshot must start with its header".into());
        let first = Self::next_chunk(chunks).await?.ok_or_else(missing)?;
        let opening = first.opening.ok_or_else(missing)?;
        self.admit(&opening.hello.ok_or_else(missing)?)?;
        let (header, vote) = opening.header.zip(opening.vote).ok_or_else(missing)?;
        let is_offer = header.format == OFFER_FORMAT;
        if is_offer {
            // Read to the end, because closing a connection with unread data can discard the reply.
            Self::next_chunk(chunks).await?;
        } else if header.format != E::StateDisk::IMAGE_FORMAT || header.cluster != self.hello.cluster {
            return Err(Error::Refused(format!("this node does not accept snapshots of format {}", header.format)));
        }
        let replica = self.replica(header.group).map_err(|_| deferred("the replica is not open"))?;
        let (group, bytes) = (replica.group, header.body_bytes);
        self.check_space(group, bytes, bytes).await?;
        let (now, (cancel, mut cancelled)) = (self.clocks.read().monotonic, oneshot::channel());
        let slots = if replica.is_metadata { &self.metadata_slot } else { &self.slots };
        if is_offer {
            return slots.take(group, Slot::Reserved(now + RESERVATION), now).map(|()| vote);
        }
        slots.take(group, Slot::Receiving(cancel), now)?;
        tracing::info!(group = group.get(), bytes, "receiving a snapshot");
        let body = tokio::select! {
            biased;
            _ = &mut cancelled => return Err(deferred("the replica was deleted, or is receiving a newer snapshot")),
            body = self.receive_image(group, &header, first.data, chunks) => body?,
        };
        let _step = phase::enter_step(ReplicaStep::Installing).await;
        let applied = header.applied.ok_or_else(missing)?;
        let meta = machine_meta(&applied).map_err(refused)?;
        let snapshot = Snapshot { meta, snapshot: SnapshotData::received(applied, body) };
        let response = replica.raft.install_full_snapshot(vote_in(vote), snapshot).await.map_err(refused)?;
        tracing::info!(group = group.get(), bytes, "installed a snapshot");
        Ok(vote_out(&response.vote))
    }

    async fn next_chunk(chunks: &mut Chunks) -> Result<Option<SnapshotChunk>, Error> {
        let next = E::Runtime::timeout(CHUNK_TIMEOUT, chunks.next()).await;
        next.map_err(|_| refused("the snapshot transfer has stalled"))?.transpose()
    }

    /// Stores and verifies the image. It keeps no handle of the database, which must close when the node stops.
    async fn receive_image(
        &self,
        group: GroupId,
        header: &store::SnapshotHeader,
        first: Bytes,
        chunks: &mut Chunks,
    ) -> Result<<E::StateDisk as StateDisk>::Body, Error> {
        let mut image = self.state()?.receive().await.map_err(refused)?;
        let _step = phase::enter_step(ReplicaStep::Receiving).await;
        let (mut left, mut left_at_check, mut next) = (header.body_bytes, header.body_bytes, Some(first));
        while let Some(data) = next {
            if left_at_check - left >= SPACE_CHECK_BYTES {
                self.check_space(group, header.body_bytes, left).await?;
                left_at_check = left;
            }
            left = left.checked_sub(data.len() as u64).ok_or_else(|| Error::Protocol("oversized snapshot".into()))?;
            image = image.append(data).await.map_err(refused)?;
            next = Self::next_chunk(chunks).await?.map(|chunk| chunk.data);
        }
        let body = image.finish().await.map_err(refused)?;
        if left != 0 || body.xxh3().to_be_bytes() != *header.body_xxh3 {
            return Err(refused("the snapshot has a wrong length or checksum"));
        }
        Ok(body)
    }

    /// Defers a snapshot, and frees its slot, unless the disk has room for the rest of it.
    async fn check_space(&self, group: GroupId, size_bytes: u64, left_bytes: u64) -> Result<(), Error> {
        let needed_bytes = left_bytes.saturating_add(size_bytes.clamp(HEADROOM_BYTES_MIN, HEADROOM_BYTES_MAX));
        let available = self.state()?.available_bytes().await;
        let Some(available_bytes) = available.filter(|bytes| *bytes < needed_bytes) else { return Ok(()) };
        self.slots.release(group);
        let reason = "not enough disk space for a snapshot";
        if self.log_throttle.allow(reason, self.clocks.read().monotonic) {
            tracing::warn!(%group, needed_bytes, available_bytes, "{reason}; free some space or enlarge the disk");
        }
        Err(deferred(reason))
    }
}

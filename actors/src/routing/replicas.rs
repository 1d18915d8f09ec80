//! The replicas on this node, and reads from one of them.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use orbit_raft::internal::{GroupHandle, block_in_place};
use orbit_raft::state_store::read::Reader;

use super::{Router, ShardClient};
use crate::error::Result;
use crate::failure::not_leader;
use crate::id::ShardId;
use crate::shard::Shard;

pub(super) type OpenReplicas = RwLock<BTreeMap<ShardId, Arc<Shard>>>;

impl Router {
    /// The replicas on this node, for its own health, metrics and leader duties. Requests use [`Self::shard`].
    pub(crate) fn local_shards(&self) -> Vec<Arc<Shard>> {
        self.replicas.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    pub(crate) fn local_shard(&self, shard: ShardId) -> Option<Arc<Shard>> {
        self.replicas.read().unwrap_or_else(PoisonError::into_inner).get(&shard).cloned()
    }

    /// This node's replica, even if it is still catching up. Without one, the error makes a peer try another node.
    pub(crate) fn local_replica(self: &Arc<Self>, shard: ShardId) -> Result<LocalReplica> {
        Ok(LocalReplica { local: self.local_shard(shard).ok_or_else(not_leader)?, router: Arc::clone(self) })
    }

    /// This node's replica, if requests may use it.
    pub(super) fn serving_replica(self: &Arc<Self>, shard: ShardId) -> Option<LocalReplica> {
        let local = self.local_shard(shard).filter(|local| local.is_serving())?;
        Some(LocalReplica { local, router: Arc::clone(self) })
    }

    pub(crate) fn add_replica(&self, replica: Arc<Shard>) {
        self.replicas.write().unwrap_or_else(PoisonError::into_inner).insert(replica.context.shard, replica);
    }

    /// Stops routing to a replica. Call this before deleting its rows, so that reads in progress are repeated.
    pub(crate) fn remove_replica(&self, shard: ShardId) {
        self.replicas.write().unwrap_or_else(PoisonError::into_inner).remove(&shard);
    }
}

/// A replica on this node, as reads and forwarded requests use it.
#[derive(Clone)]
pub(crate) struct LocalReplica {
    pub(crate) router: Arc<Router>,
    pub(crate) local: Arc<Shard>,
}

impl LocalReplica {
    pub(crate) fn id(&self) -> ShardId {
        self.local.context.shard
    }

    pub(crate) fn group(&self) -> &GroupHandle {
        &self.local.context.group
    }

    pub(crate) fn client(&self) -> ShardClient {
        self.router.shard_at(self.id())
    }

    /// The current time, which is never earlier than the last timestamp in the shard's log.
    pub(crate) fn now_ms(&self) -> u64 {
        self.group().now_ms()
    }

    /// True once the deletion of this replica has begun. Whatever was read from it may then be incomplete.
    pub(crate) fn is_removed(&self) -> bool {
        self.router.local_shard(self.id()).is_none_or(|current| !Arc::ptr_eq(&current, &self.local))
    }

    /// The replica's group, once it has applied every acknowledged write.
    pub(crate) async fn up_to_date(&self) -> Result<&GroupHandle> {
        self.router.peers.read_index(self.group(), None).await?;
        Ok(self.group())
    }

    /// Reads once the replica is up to date.
    pub(crate) async fn read<T>(&self, read: impl FnOnce(&GroupHandle) -> Result<T>) -> Result<T> {
        let group = self.up_to_date().await?;
        self.read_local(|| read(group)).await
    }

    /// Runs a client's read within the read budget, without waiting for the replica to catch up.
    pub(crate) async fn read_local<T>(&self, read: impl FnOnce() -> T) -> T {
        self.router.budgets.reads.for_client(read).await
    }

    /// Reads one snapshot once the replica is up to date.
    pub(crate) async fn read_current_rows<T>(&self, read: impl FnOnce(&Reader<'_>) -> Result<T>) -> Result<T> {
        self.up_to_date().await?;
        self.read_rows(read).await
    }

    /// Reads one snapshot, without waiting for the replica to catch up.
    pub(crate) async fn read_rows<T>(&self, read: impl FnOnce(&Reader<'_>) -> Result<T>) -> Result<T> {
        self.read_local(|| block_in_place(|| self.group().read(read))).await
    }
}

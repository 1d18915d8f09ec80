//! Lists and counts over all shards. Each node reads some shards, and the node that has the request merges the results.
//!
//! - `scan`: runs a query on the shards of each node; `query`: its encoding
//! - `page`: pages of executions; `counts`: counts and problems; `ids`: reads of given executions
//! - `batches`: batch operations; `activity`: counts over time; `replaced`: failures that were made up for

mod activity;
mod batches;
mod counts;
mod ids;
mod page;
mod query;
mod replaced;
mod scan;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::try_join_all;
use orbit_raft::state_store::read::Reader;

use crate::error::Result;
use crate::id::ShardId;
use crate::routing::{LocalReplica, ReadRegistry, Router};

pub(crate) use batches::TargetState;

pub(crate) fn register(reads: &mut ReadRegistry) {
    activity::register(reads);
    batches::register(reads);
    counts::register(reads);
    ids::register(reads);
    page::register(reads);
    replaced::register(reads);
}

impl Router {
    /// Waits until the local replicas have applied every acknowledged write.
    pub(crate) async fn catch_up(self: &Arc<Self>) -> Result<()> {
        let replicas = (0..self.shard_count()).filter_map(|shard| self.local_replica(shard).ok());
        let waits = replicas.map(|replica| async move {
            let outcome = replica.up_to_date().await.map(drop);
            if replica.is_removed() { Ok(()) } else { outcome }
        });
        try_join_all(waits).await.map(drop)
    }

    /// Groups items by the node that would now read their shard, and keeps their order. Each shard without a known
    /// leader forms a group of its own.
    pub(super) fn group_by_node<T>(
        self: &Arc<Self>,
        items: impl IntoIterator<Item = T>,
        shard_of: impl Fn(&T) -> ShardId,
    ) -> Vec<Vec<T>> {
        let mut groups = BTreeMap::<_, Vec<T>>::new();
        for item in items {
            let shard = self.shard_at(shard_of(&item));
            let node = if shard.local().is_some() { Some(self.peers.me) } else { shard.leader() };
            groups.entry(node.ok_or(shard.id())).or_default().push(item);
        }
        groups.into_values().collect()
    }
}

/// Brings replicas up to date concurrently.
pub(super) async fn catch_up(replicas: &[LocalReplica]) -> Result<()> {
    try_join_all(replicas.iter().map(|replica| replica.up_to_date())).await.map(drop)
}

/// Reads items from each replica once all are up to date, and keeps the first `limit` by `key`.
pub(super) async fn first_items<T, K: Ord>(
    replicas: &[LocalReplica],
    limit: usize,
    key: fn(&T) -> K,
    read: impl Fn(ShardId, &Reader<'_>) -> Result<Vec<T>>,
) -> Result<Vec<T>> {
    catch_up(replicas).await?;
    let mut items = Vec::new();
    for replica in replicas {
        let more = replica.read_rows(|reader| read(replica.id(), reader)).await?;
        items = merge_first([items, more], limit, key);
    }
    Ok(items)
}

/// The first `limit` items of several lists by `key`. Items with equal keys keep their order.
pub(super) fn merge_first<T, K: Ord>(
    lists: impl IntoIterator<Item = Vec<T>>,
    limit: usize,
    key: fn(&T) -> K,
) -> Vec<T> {
    let mut items: Vec<T> = lists.into_iter().flatten().collect();
    items.sort_by_cached_key(key);
    items.truncate(limit);
    items
}

//! Reads the use of limits from the shards that own their keys. The work does not grow with the keys or waiters.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use orbit_raft::Environment;
use orbit_raft::internal::block_in_place;
use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use orbit_wire::engine::LimitKey;
use tokio::time::timeout;

use super::{Router, ShardClient};
use crate::error::Result;
use crate::limit::{Limit, address};
use crate::storage::read::limits::{add_usage, key_usage, sample_keys};

/// Maximum wait for a shard, so that one without a leader does not hide the others.
const SHARD_TIMEOUT: Duration = Duration::from_secs(2);
/// Keys that are compared to find the busiest, over all shards.
const SAMPLE_KEYS: usize = 20_000;
const KEYS_MAX: usize = 50;
/// Holders, and waiters, that are listed per key.
const LISTED_MAX: u64 = 10;
const LISTED_OF_ONE_KEY_MAX: u64 = 100;
/// Maximum waits in one response that list their holders.
const WAITS_MAX: usize = 50;

impl<E: Environment> Router<E> {
    /// The use of each limit, in the same order.
    pub(crate) async fn limit_usage(self: &Arc<Self>, limits: &[&Limit]) -> Vec<pb::LimitUsage> {
        if limits.is_empty() {
            return Vec::new();
        }
        let (shards, mut sums) = (self.available_shards().await, vec![pb::LimitUsage::default(); limits.len()]);
        let mut partial = shards.len() < usize::from(self.shard_count());
        for shard in shards {
            let added = shard.read_rows(|reader| {
                limits.iter().zip(&mut sums).try_for_each(|(limit, sum)| add_usage(reader, limit, sum))
            });
            partial |= added.await.is_err();
        }
        sums.into_iter().map(|sum| pb::LimitUsage { partial, ..sum }).collect()
    }

    /// The busiest keys on the available shards, or `only` one. The flag is true if they come from a sample.
    pub(crate) async fn limit_keys(
        self: &Arc<Self>,
        limit: &Limit,
        only: Option<&str>,
    ) -> Result<(Vec<pb::LimitKey>, bool)> {
        if let Some(key) = only {
            return Ok((vec![self.limit_key(limit, key, LISTED_OF_ONE_KEY_MAX).await?], false));
        }
        let (limit_id, size) = (limit.record.id, SAMPLE_KEYS / usize::from(self.shard_count()));
        let (mut busiest, mut is_sampled) = (Vec::new(), false);
        for shard in self.available_shards().await {
            let sample = shard.read_rows(|reader| sample_keys(reader, limit_id, size)).await?;
            is_sampled |= !sample.is_complete;
            busiest.extend(sample.keys.into_iter().map(|(key, counts)| (Reverse(counts), key)));
            busiest.sort_unstable();
            busiest.truncate(KEYS_MAX);
        }
        let (listed, mut keys) = (if busiest.len() == 1 { LISTED_OF_ONE_KEY_MAX } else { LISTED_MAX }, Vec::new());
        for (_, key) in busiest {
            let key = LimitKey { limit_id, key };
            keys.push(self.shard(&address(&key)).read_rows(|reader| key_usage(reader, limit, &key, listed)).await?);
        }
        // The counts may have changed since the sample.
        keys.sort_by_key(|key| Reverse((key.waiting, key.held)));
        Ok((keys, is_sampled))
    }

    /// Adds the counts and holders of their keys to the first waits, as far as they can be read.
    pub(crate) async fn add_holders(self: &Arc<Self>, mut waits: Vec<&mut pb::LimitWait>) {
        waits.truncate(WAITS_MAX);
        let keys: BTreeSet<_> = waits.iter().map(|wait| (wait.name.clone(), wait.key.clone())).collect();
        let reads = keys.into_iter().map(|(name, key)| async move {
            let catalog = self.definitions.limits().ok()?;
            let limit = catalog.limits.iter().find(|limit| limit.name == name)?;
            let usage = timeout(SHARD_TIMEOUT, self.limit_key(limit, &key, LISTED_MAX)).await.ok()?.ok()?;
            Some(((name, key), pb::LimitKey { waiters: Vec::new(), ..usage }))
        });
        let found: BTreeMap<_, _> = join_all(reads).await.into_iter().flatten().collect();
        for wait in waits {
            wait.usage = found.get(&(wait.name.clone(), wait.key.clone())).cloned();
        }
    }

    async fn limit_key(self: &Arc<Self>, limit: &Limit, key: &str, listed: u64) -> Result<pb::LimitKey> {
        let key = LimitKey { limit_id: limit.record.id, key: key.to_owned() };
        self.shard(&address(&key)).read_current_rows(|reader| key_usage(reader, limit, &key, listed)).await
    }

    /// The shards whose local replica could be brought up to date in time.
    async fn available_shards(self: &Arc<Self>) -> Vec<ShardClient<E>> {
        let shards = (0..self.shard_count()).map(|number| async move {
            let shard = self.shard_at(number);
            timeout(SHARD_TIMEOUT, shard.up_to_date()).await.ok()?.ok()?;
            Some(shard)
        });
        join_all(shards).await.into_iter().flatten().collect()
    }
}

impl<E: Environment> ShardClient<E> {
    /// Reads one snapshot of the local replica, once it is up to date.
    pub(crate) async fn read_current_rows<T>(&self, read: impl FnOnce(&Reader<'_>) -> Result<T>) -> Result<T> {
        self.up_to_date().await?;
        self.read_rows(read).await
    }

    async fn read_rows<T>(&self, read: impl FnOnce(&Reader<'_>) -> Result<T>) -> Result<T> {
        self.read_local(|| block_in_place(|| self.group().read(read))).await
    }
}

//! Reads the usage of limits from the shards that own their keys. The cost of a read does not grow with the number of
//! keys or waiters. Also reads the requests that are on their way to those shards.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, try_join, try_join_all};
use orbit_wire::api as pb;
use orbit_wire::engine::LimitKey;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use workflow::internal::CollectTree;

use crate::error::{Code, Result};
use crate::id::ShardId;
use crate::limit::{Limit, address};
use crate::queries::list::merge_first;
use crate::routing::{LocalReplica, ReadRegistry, Router, ScatterRead, ShardClient, ShardRead};
use crate::storage::read::limits::{add_usage, key_usage, last_request, sample_keys, with_capacity};
use crate::storage::table::MessageNumber;
use crate::wire_format::{Proto, protobuf};

/// Maximum wait for a shard, so that one without a leader does not hide the others.
const SHARD_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum wait for another node, which may itself wait for a shard.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);
/// Keys that are compared to find the busiest, over all shards.
const SAMPLE_KEYS: usize = 20_000;
const KEYS_MAX: usize = 50;
/// Holders, and waiters, that are listed per key.
const LISTED_MAX: u64 = 10;
const LISTED_OF_ONE_KEY_MAX: u64 = 100;
/// Maximum waits in one response that list their holders.
const WAITS_MAX: usize = 50;

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadKey>();
    reads.add::<ReadLastRequests>();
    reads.add_scatter::<ReadUsage>();
}

impl Router {
    /// The usage of each limit, in the order of `limits`.
    pub(crate) async fn limit_usage(self: &Arc<Self>, limits: &[&Limit]) -> Result<Vec<pb::LimitUsage>> {
        if limits.is_empty() {
            return Ok(Vec::new());
        }
        let read = ReadUsage { limit_ids: limits.iter().map(|limit| limit.record.id).collect(), keys_of: None };
        let parts = self.available_usage(&read).await?;
        Ok((0..limits.len()).map(|index| self.total_usage(&parts, index)).collect())
    }

    /// Returns a limit's usage and its busiest keys on the available shards. If `only` is set, returns just that key.
    /// The flag is true if the keys come from a sample.
    pub(crate) async fn limit_details(
        self: &Arc<Self>,
        limit: &Limit,
        only: Option<&str>,
    ) -> Result<(pb::LimitUsage, Vec<pb::LimitKey>, bool)> {
        let read = ReadUsage { limit_ids: vec![limit.record.id], keys_of: only.is_none().then_some(limit.record.id) };
        if let Some(key) = only {
            let key = self.limit_key(limit, key, LISTED_OF_ONE_KEY_MAX);
            let (parts, key) = try_join(self.available_usage(&read), key).await?;
            return Ok((self.total_usage(&parts, 0), vec![key], false));
        }
        let parts = self.available_usage(&read).await?;
        let (usage, is_sampled) = (self.total_usage(&parts, 0), parts.iter().any(|part| part.is_sampled));
        let lists = parts.into_iter().map(|part| part.keys);
        let busiest = merge_first(lists, KEYS_MAX, |Proto(key)| (Reverse((key.waiting, key.held)), key.key.clone()));
        let listed = listed_per_key(busiest.len()) as usize;
        let keys = busiest.into_iter().map(|Proto(mut key)| {
            key.holders.truncate(listed);
            key.waiters.truncate(listed);
            with_capacity(key, limit)
        });
        Ok((usage, keys.collect(), is_sampled))
    }

    /// Adds the usage counts and the holders of the awaited key to each of the first waits. Keys that cannot be read
    /// are skipped.
    pub(crate) async fn add_holders(self: &Arc<Self>, mut waits: Vec<&mut pb::LimitWait>) {
        waits.truncate(WAITS_MAX);
        let keys: BTreeSet<_> = waits.iter().map(|wait| (wait.name.clone(), wait.key.clone())).collect_tree();
        let reads = keys.into_iter().map(|(name, key)| async move {
            let catalog = self.definitions.limits().ok()?;
            let limit = catalog.limits.iter().find(|limit| limit.name == name)?;
            let usage = timeout(SHARD_TIMEOUT, self.limit_key(limit, &key, LISTED_MAX)).await.ok()?.ok()?;
            Some(((name, key), pb::LimitKey { waiters: Vec::new(), ..usage }))
        });
        let found: BTreeMap<_, _> = join_all(reads).await.into_iter().flatten().collect_tree();
        for wait in waits {
            wait.usage = found.get(&(wait.name.clone(), wait.key.clone())).cloned();
        }
    }

    async fn limit_key(self: &Arc<Self>, limit: &Limit, key: &str, listed: u64) -> Result<pb::LimitKey> {
        let key = LimitKey { limit_id: limit.record.id, key: key.to_owned() };
        let Proto(usage) = self.shard(&address(&key)).read(ReadKey { key, listed }).await?;
        Ok(with_capacity(usage, limit))
    }

    /// Reads each node separately, so that one that does not respond hides only its own shards.
    async fn available_usage(self: &Arc<Self>, read: &ReadUsage) -> Result<Vec<NodeUsage>> {
        let read_node = |shards: Vec<ShardId>| async move {
            let is_local = shards.iter().all(|shard| self.shard_at(*shard).local().is_some());
            let parts = self.scatter_to(shards, read.clone());
            let parts = if is_local { parts.await } else { timeout(NODE_TIMEOUT, parts).await.unwrap_or(Ok(vec![])) };
            parts.or_else(|error| if error.code == Code::StorageError { Err(error) } else { Ok(Vec::new()) })
        };
        let nodes = self.group_by_node(0..self.shard_count(), |shard| *shard);
        Ok(try_join_all(nodes.into_iter().map(read_node)).await?.into_iter().flatten().collect())
    }

    /// Adds up the usage of the limit at `index` in the request.
    fn total_usage(&self, parts: &[NodeUsage], index: usize) -> pb::LimitUsage {
        let partial = parts.iter().map(|part| part.shards).sum::<usize>() < usize::from(self.shard_count());
        let mut sum = pb::LimitUsage { partial, ..pb::LimitUsage::default() };
        for Proto(usage) in parts.iter().filter_map(|part| part.limits.get(index)) {
            sum.held += usage.held;
            sum.waiting += usage.waiting;
            sum.keys += usage.keys;
            sum.key_error = sum.key_error.or_else(|| usage.key_error.clone());
        }
        sum
    }
}

impl ShardClient {
    /// For each address and its watermark, the number of the last later request for a permit in this shard's outbox.
    pub(crate) async fn last_permit_requests(
        &self,
        received: Vec<(String, Option<MessageNumber>)>,
    ) -> Result<Vec<Option<MessageNumber>>> {
        self.read(ReadLastRequests { received }).await
    }
}

#[derive(Serialize, Deserialize)]
struct ReadLastRequests {
    received: Vec<(String, Option<MessageNumber>)>,
}

impl ShardRead for ReadLastRequests {
    const NAME: &'static str = "limits.last_requests";
    type Output = Vec<Option<MessageNumber>>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let (group, received) = (replica.up_to_date().await?, self.received.iter());
        let read = || group.read(|reader| received.map(|(to, after)| last_request(reader, to, *after)).collect());
        replica.router.budgets.reads.for_execution(read).await
    }
}

fn listed_per_key(keys: usize) -> u64 {
    if keys == 1 { LISTED_OF_ONE_KEY_MAX } else { LISTED_MAX }
}

#[derive(Serialize, Deserialize)]
struct ReadKey {
    #[serde(with = "protobuf")]
    key: LimitKey,
    listed: u64,
}

impl ShardRead for ReadKey {
    const NAME: &'static str = "limits.key";
    type Output = Proto<pb::LimitKey>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        replica.read_current_rows(|reader| key_usage(reader, &self.key, self.listed)).await.map(Proto)
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct ReadUsage {
    limit_ids: Vec<u64>,
    /// The limit whose busiest keys are wanted.
    keys_of: Option<u64>,
}

/// The usage of limits on the available shards of one node.
#[derive(Default, Serialize, Deserialize)]
struct NodeUsage {
    /// Number of shards that were read completely.
    shards: usize,
    limits: Vec<Proto<pb::LimitUsage>>,
    keys: Vec<Proto<pb::LimitKey>>,
    is_sampled: bool,
}

impl ScatterRead for ReadUsage {
    const NAME: &'static str = "limits.usage";
    type Output = NodeUsage;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<NodeUsage> {
        let waits = join_all(replicas.iter().map(|replica| timeout(SHARD_TIMEOUT, replica.up_to_date()))).await;
        let available: Vec<_> =
            replicas.iter().zip(waits).filter_map(|(replica, wait)| wait.ok()?.ok().map(|_| replica)).collect();
        let mut usage = NodeUsage { limits: vec![Proto::default(); self.limit_ids.len()], ..NodeUsage::default() };
        for replica in &available {
            let mut sums = self.limit_ids.iter().zip(&mut usage.limits);
            let added = replica.read_rows(|reader| sums.try_for_each(|(id, sum)| add_usage(reader, *id, &mut sum.0)));
            usage.shards += usize::from(added.await.is_ok());
        }
        if let Some(limit_id) = self.keys_of {
            usage.add_busiest_keys(&available, limit_id).await?;
        }
        Ok(usage)
    }
}

impl NodeUsage {
    async fn add_busiest_keys(&mut self, replicas: &[&LocalReplica], limit_id: u64) -> Result<()> {
        let mut busiest = Vec::new();
        for (index, replica) in replicas.iter().enumerate() {
            let size = SAMPLE_KEYS / usize::from(replica.router.shard_count());
            let sample = replica.read_rows(|reader| sample_keys(reader, limit_id, size)).await?;
            self.is_sampled |= !sample.is_complete;
            busiest.extend(sample.keys.into_iter().map(|(key, counts)| (Reverse(counts), key, index)));
            busiest.sort_unstable();
            busiest.truncate(KEYS_MAX);
        }
        let listed = listed_per_key(busiest.len());
        for (_, key, index) in busiest {
            let key = LimitKey { limit_id, key };
            self.keys.push(Proto(replicas[index].read_rows(|reader| key_usage(reader, &key, listed)).await?));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::{assert_round_trip, assert_wire_form};

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<ReadKey>("limits.key", r#"{"key":"0x","listed":1}"#, r#""0x""#);
        let numbers = "[null,[0,0,0,0,0,0,0,1,0,0,0,2]]";
        assert_wire_form::<ReadLastRequests>("limits.last_requests", r#"{"received":[["a",null]]}"#, numbers);
        assert_eq!(ReadUsage::NAME, "limits.usage");
        assert_round_trip::<ReadUsage>(r#"{"limit_ids":[1],"keys_of":1}"#);
        assert_round_trip::<<ReadUsage as ScatterRead>::Output>(
            r#"{"shards":1,"limits":["0x"],"keys":["0x"],"is_sampled":true}"#,
        );
    }
}

//! Runs a query on the shards of each node, within that node's read budget.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::try_join_all;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use workflow::event::Queue;
use workflow::internal::CollectTree;

use super::query::EncodedQuery;
use crate::api::query::{ExecutionQuery, ProblemKind};
use crate::error::Result;
use crate::failure::of_storage;
use crate::id::shard_of;
use crate::peer::LeaderQuery;
use crate::routing::{LocalReplica, Router, ScatterRead};
use crate::storage::read::ShardSet;
use crate::storage::read::problems::ProblemContext;

/// The work of one node for a query.
pub(super) trait Scan: Clone + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// See [`ScatterRead::NAME`].
    const NAME: &'static str;
    /// True if the scan is quick whenever the indexes alone answer the query. It then runs on the calling task instead
    /// of the blocking pool.
    const IS_INDEXED: bool = false;
    type Output: Serialize + DeserializeOwned + Send + 'static;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<Self::Output>;
}

/// A query with the workers that it depends on, so that only one node has to gather them.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct PreparedQuery {
    #[serde(with = "EncodedQuery")]
    query: ExecutionQuery,
    /// The queues that have a worker.
    pub(super) served: Arc<BTreeSet<Queue>>,
    /// The failed children that a later attempt has replaced.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) replaced: Arc<BTreeSet<String>>,
    /// Nodes whose workers are missing from `served`.
    #[serde(skip)]
    pub(super) unreachable_nodes: Vec<u64>,
}

impl PreparedQuery {
    /// A query for a scan that derives no problems.
    pub(super) fn plain(query: ExecutionQuery) -> Arc<Self> {
        Arc::new(Self { query, ..Self::default() })
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ScanRequest<S> {
    pub(super) prepared: Arc<PreparedQuery>,
    pub(super) scan: S,
}

impl<S: Scan> ScatterRead for ScanRequest<S> {
    const NAME: &'static str = S::NAME;
    type Output = S::Output;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<S::Output> {
        let shards = current_shards(replicas, &self.prepared).await?;
        let (budget, query) = (&replicas[0].router.budgets.reads, &self.prepared.query);
        if S::IS_INDEXED && !query.explain && !query.oldest_first && query.conditions.is_empty() {
            return budget.for_client(|| self.scan.run(&shards, query)).await;
        }
        let Self { prepared, scan } = self.clone();
        let scanned = budget.for_scan(move || scan.run(&shards, &prepared.query)).await;
        scanned.ok_or_else(|| of_storage("scanning the executions failed"))?
    }
}

/// Catches up with the leaders, which also name the executions that are set aside or stalled.
async fn current_shards(replicas: &[LocalReplica], prepared: &PreparedQuery) -> Result<ShardSet> {
    let (served, replaced) = (Arc::clone(&prepared.served), Arc::clone(&prepared.replaced));
    let router = &replicas[0].router;
    let leaders = replicas.iter().map(|one| router.peers.read_index(one.group(), Some(LeaderQuery::SetAsideIds)));
    let mut leaders = try_join_all(leaders).await?;
    let stalls = leaders.iter_mut().flat_map(|leader| leader.stalls.drain(..));
    let stalls = stalls.chain(replicas.iter().flat_map(|one| one.local.context.stalls.all()));
    let stalls = stalls.map(|stall| (stall.execution_id.clone(), stall)).collect_tree();
    let remote = leaders.into_iter().flat_map(|leader| leader.set_aside_ids).map(Arc::from);
    let set_aside = remote.chain(replicas.iter().flat_map(|one| one.local.context.set_aside.ids())).collect_tree();
    let now_ms = replicas.iter().map(LocalReplica::now_ms).min().unwrap_or(0);
    Ok(ShardSet {
        groups: replicas.iter().map(|one| (one.id(), one.group().clone())).collect_tree(),
        context: ProblemContext {
            now_ms,
            shards: router.shard_count(),
            set_aside,
            stalls,
            served,
            replaced,
            definitions: Some(Arc::new(router.definitions.clone())),
        },
        // The limits only give names to stalls, so a list must not fail with them.
        limits: router.definitions.limits().unwrap_or_default(),
    })
}

impl Router {
    pub(super) async fn prepare(self: &Arc<Self>, query: ExecutionQuery) -> Result<Arc<PreparedQuery>> {
        self.prepare_for(query, None).await
    }

    /// With `ids`, the result serves only to test those executions.
    pub(super) async fn prepare_for(
        self: &Arc<Self>,
        query: ExecutionQuery,
        ids: Option<&[String]>,
    ) -> Result<Arc<PreparedQuery>> {
        let replaced = match query.problem_kinds() {
            [ProblemKind::Failed] => Box::pin(self.replaced_children(&query, ids)).await?,
            _ => BTreeSet::new(),
        };
        Ok(self.with_workers(query, replaced).await)
    }

    /// Asks the other nodes for their workers only if the query depends on them.
    pub(super) async fn with_workers(&self, query: ExecutionQuery, replaced: BTreeSet<String>) -> Arc<PreparedQuery> {
        let needs_workers = query.explain || query.problem_kinds().contains(&ProblemKind::NoWorker);
        let (served, unreachable_nodes) =
            if needs_workers { self.queues_with_workers().await } else { Default::default() };
        Arc::new(PreparedQuery { query, served: Arc::new(served), replaced: Arc::new(replaced), unreachable_nodes })
    }

    /// Scans all shards, and returns an output per node.
    pub(super) async fn scan<S: Scan>(
        self: &Arc<Self>,
        prepared: &Arc<PreparedQuery>,
        scan: S,
    ) -> Result<Vec<S::Output>> {
        self.scatter(ScanRequest { prepared: Arc::clone(prepared), scan }).await
    }

    /// Scans given executions, and returns the results by id. Each node gets only the ids of its shards, in order.
    pub(super) async fn scan_ids<T, S: Scan<Output = BTreeMap<String, T>>>(
        self: &Arc<Self>,
        prepared: &Arc<PreparedQuery>,
        ids: &[String],
        scan: fn(Vec<String>) -> S,
    ) -> Result<BTreeMap<String, T>> {
        let (shard, mut reads) = (|id: &String| shard_of(id, self.shard_count()), Vec::new());
        for ids in self.group_by_node(ids.iter().cloned(), shard) {
            let shards: BTreeSet<_> = ids.iter().map(shard).collect_tree();
            reads.push(self.scatter_to(shards, ScanRequest { prepared: Arc::clone(prepared), scan: scan(ids) }));
        }
        Ok(try_join_all(reads).await?.into_iter().flatten().flatten().collect_tree())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::routing::golden::assert_round_trip;

    const PREPARED: &str = r#"{"query":{
        "filter":{"status":"FAILED","workflow":"w","version":"1.0.0","since_ms":1,"until_ms":2,"attention":true,
            "attributes":{"a":"b"},"limit":3,"cursor":"c"},
        "statuses":["RUNNING"],"workflows":["w"],
        "conditions":{"problem":"stuck","error_code":"E","parent":"p","id_prefix":"i"},
        "oldest_first":true,"explain":true},"served":[]}"#;

    #[track_caller]
    pub(in crate::queries::list) fn assert_scan_form<S: Scan>(name: &str, scan: &str, output: &str) {
        assert_eq!(S::NAME, name);
        assert_round_trip::<ScanRequest<S>>(&format!(r#"{{"prepared":{PREPARED},"scan":{scan}}}"#));
        assert_round_trip::<S::Output>(output);
    }

    #[test]
    fn query_with_an_unknown_filter_is_refused() {
        assert!(serde_json::from_str::<PreparedQuery>(PREPARED).is_ok());
        for known in ["workflows", "id_prefix", "stuck"] {
            assert!(serde_json::from_str::<PreparedQuery>(&PREPARED.replace(known, "newer")).is_err(), "{known}");
        }
    }
}

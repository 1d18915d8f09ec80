//! Reads of batch operations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::BatchRecord;
use orbit_wire::node::{HistoryPosition, ServedQueue};
use serde::{Deserialize, Serialize};
use workflow::event::Queue;
use workflow::internal::CollectTree;

use super::scan::{Scan, ScanRequest};
use crate::api::query::ExecutionQuery;
use crate::error::Result;
use crate::execution::condition::history_position;
use crate::failure::of_storage;
use crate::routing::{LocalReplica, ReadRegistry, Router, ShardClient, ShardRead};
use crate::storage::batch::{self, BatchDetails};
use crate::storage::read::ShardSet;
use crate::storage::read::problems::recovery::RecoveryState;
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::table;
use crate::wire_format::Proto;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadBatch>();
    reads.add::<ReadRecoveryState>();
    reads.add::<ReadTargetState>();
    reads.add::<CountOpenBatches>();
    reads.add_scatter::<ScanRequest<ListBatches>>();
}

impl Router {
    /// The newest batches whose ids are below `before`. With a `scope`, only those that are limited to these workflows.
    pub(crate) async fn batches(
        self: &Arc<Self>,
        before: Option<String>,
        limit: usize,
        scope: Option<Vec<String>>,
    ) -> Result<Vec<BatchDetails>> {
        let prepared = self.prepare(ExecutionQuery { workflows: scope, ..ExecutionQuery::default() }).await?;
        let parts = self.scan(&prepared, ListBatches { before, limit }).await?;
        let newest = BTreeMap::from_iter(parts.into_iter().flatten()).into_iter().rev().take(limit);
        Ok(newest.map(|(id, Proto(record))| BatchDetails::new(&id, record)).collect())
    }

    /// The facts that a query needs about `ids`, and that their shards lack: the queues that have a worker, and those
    /// of the `ids` that a later attempt has replaced.
    pub(crate) async fn facts_for(
        self: &Arc<Self>,
        query: ExecutionQuery,
        ids: &[String],
    ) -> Result<(Vec<ServedQueue>, Arc<BTreeSet<String>>)> {
        let prepared = self.prepare_for(query, Some(ids)).await?;
        let encode = |Queue { task, version, language }| ServedQueue { task, version, language };
        Ok((prepared.served.iter().cloned().map(encode).collect(), Arc::clone(&prepared.replaced)))
    }
}

impl ShardClient {
    /// `signal` is a name and a `dedup_id`.
    pub(crate) async fn target_state(&self, id: &str, signal: Option<(String, String)>) -> Result<TargetState> {
        self.read(ReadTargetState { id: id.to_owned(), signal }).await
    }

    pub(crate) async fn recovery_state(&self, id: &str) -> Result<RecoveryState> {
        self.read(ReadRecoveryState { id: id.to_owned() }).await
    }

    /// A batch record, both as stored bytes for [`Self::write_batch`] and in decoded form.
    pub(crate) async fn batch(&self, id: &str) -> Result<(Bytes, BatchRecord)> {
        batch::decode(self.read(ReadBatch { id: id.to_owned() }).await?)
    }

    /// The number of unfinished batches, and the shard's time.
    pub(crate) async fn open_batches(&self) -> Result<(usize, u64)> {
        self.read(CountOpenBatches {}).await
    }
}

#[derive(Serialize, Deserialize)]
struct ReadBatch {
    id: String,
}

impl ShardRead for ReadBatch {
    const NAME: &'static str = "batches.get";
    type Output = Bytes;

    async fn run(&self, replica: &LocalReplica) -> Result<Bytes> {
        replica.read(|group| batch::row(group, &self.id)).await
    }
}

#[derive(Serialize, Deserialize)]
struct ReadRecoveryState {
    id: String,
}

impl ShardRead for ReadRecoveryState {
    const NAME: &'static str = "execution.recovery_state";
    type Output = RecoveryState;

    async fn run(&self, replica: &LocalReplica) -> Result<RecoveryState> {
        replica.read_current_rows(|reader| RecoveryState::read(reader, &self.id)).await
    }
}

/// The parts of an execution that the actions of batches change.
#[derive(Serialize, Deserialize)]
#[allow(clippy::struct_excessive_bools)] // independent facts
pub(crate) struct TargetState {
    pub(crate) position: Proto<HistoryPosition>,
    pub(crate) is_paused: bool,
    pub(crate) is_cancelled: bool,
    pub(crate) is_superseded: bool,
    pub(crate) has_signal: bool,
}

#[derive(Serialize, Deserialize)]
struct ReadTargetState {
    id: String,
    signal: Option<(String, String)>,
}

impl ShardRead for ReadTargetState {
    const NAME: &'static str = "batches.target";
    type Output = TargetState;

    async fn run(&self, replica: &LocalReplica) -> Result<TargetState> {
        let read = |reader: &Reader<'_>| {
            let run = RunSnapshot::open(reader, &self.id, None)?;
            let key = self.signal.as_ref().map(|(name, dedup_id)| table::signal(&self.id, name, dedup_id));
            let signal = key.map(|key| reader.get(&key)).transpose().map_err(of_storage)?;
            Ok(TargetState {
                position: Proto(history_position(&run)),
                is_paused: run.head().paused,
                is_cancelled: run.head().cancel.is_some(),
                is_superseded: run.record().successor.is_some(),
                has_signal: signal.flatten().is_some(),
            })
        };
        replica.read_current_rows(read).await
    }
}

#[derive(Serialize, Deserialize)]
struct CountOpenBatches {}

impl ShardRead for CountOpenBatches {
    const NAME: &'static str = "batches.open";
    type Output = (usize, u64);

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        Ok((replica.read(batch::count_open).await?, replica.now_ms()))
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct ListBatches {
    before: Option<String>,
    limit: usize,
}

impl Scan for ListBatches {
    const NAME: &'static str = "batches.list";
    type Output = BTreeMap<String, Proto<BatchRecord>>;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<Self::Output> {
        let (before, scope) = (self.before.as_deref(), query.workflows.as_deref());
        let newest = batch::newest(shards.groups.values(), before, self.limit, scope)?;
        Ok(newest.into_iter().map(|(id, record)| (id, Proto(record))).collect_tree())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queries::list::scan::tests::assert_scan_form;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<ReadBatch>("batches.get", r#"{"id":"a"}"#, r#""0x01""#);
        assert_wire_form::<ReadTargetState>(
            "batches.target",
            r#"{"id":"a","signal":["s","d"]}"#,
            r#"{"position":"0x","is_paused":true,"is_cancelled":true,"is_superseded":true,"has_signal":true}"#,
        );
        assert_wire_form::<CountOpenBatches>("batches.open", "{}", "[1,2]");
        assert_scan_form::<ListBatches>("batches.list", r#"{"before":"b","limit":1}"#, r#"{"a":"0x"}"#);
    }
}

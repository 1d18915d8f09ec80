//! Gathers the facts that explain a run: its rows, its definition and the state of the cluster.

use std::time::Duration;

use orbit_raft::internal::block_in_place;
use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::explain::{ClusterFacts, Inspector, ServedQueues};
use crate::queries::workflow_query::definition_missing;
use crate::routing::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::storage::run_snapshot::RunSnapshot;
use crate::wire_format::Proto;

/// Maximum wait for the workers of other nodes. After that, tasks are described only as queued.
const WORKERS_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<Explain>();
    reads.add::<SearchUnits>();
    reads.add::<GetUnit>();
}

impl ShardClient {
    pub(crate) async fn explain(&self, id: &str, run: Option<u32>) -> Result<pb::Explanation> {
        Ok(self.read(Explain { id: id.into(), run }).await?.0)
    }

    pub(crate) async fn search_units(&self, request: &pb::SearchUnitsRequest) -> Result<pb::SearchUnitsResponse> {
        Ok(self.read(SearchUnits { request: Proto(request.clone()) }).await?.0)
    }

    pub(crate) async fn unit(&self, request: &pb::GetUnitRequest) -> Result<pb::Unit> {
        Ok(self.read(GetUnit { request: Proto(request.clone()) }).await?.0)
    }
}

#[derive(Serialize, Deserialize)]
struct Explain {
    id: String,
    run: Option<u32>,
}

impl ShardRead for Explain {
    const NAME: &'static str = "execution.explain";
    type Output = Proto<pb::Explanation>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        replica.inspect(&self.id, self.run, |inspector| inspector.explain()).await.map(Proto)
    }
}

#[derive(Serialize, Deserialize)]
struct SearchUnits {
    request: Proto<pb::SearchUnitsRequest>,
}

impl ShardRead for SearchUnits {
    const NAME: &'static str = "execution.search_units";
    type Output = Proto<pb::SearchUnitsResponse>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let request = &self.request.0;
        replica.inspect(&request.execution_id, request.run, |inspector| inspector.search(request)).await.map(Proto)
    }
}

#[derive(Serialize, Deserialize)]
struct GetUnit {
    request: Proto<pb::GetUnitRequest>,
}

impl ShardRead for GetUnit {
    const NAME: &'static str = "execution.unit";
    type Output = Proto<pb::Unit>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let pb::GetUnitRequest { execution_id: id, run, key, only } = &self.request.0;
        replica.inspect(id, *run, |inspector| inspector.unit(key, only.as_deref())).await.map(Proto)
    }
}

impl LocalReplica {
    /// Answers a question about a run, by default the newest. Finding the workers takes a call to every node, so that
    /// is done, and the question asked again, only if the answer depends on them.
    async fn inspect<T>(
        &self,
        id: &str,
        run: Option<u32>,
        question: impl Fn(&Inspector<'_>) -> Result<T>,
    ) -> Result<T> {
        let (set_aside_reason, stall) = self.catch_up_with_stall(id).await?;
        let ask = |workers| {
            self.group().read(|reader| {
                let (now_ms, is_paused) = (self.group().now_ms(), self.router.pause.is_paused());
                let cluster = ClusterFacts {
                    now_ms,
                    is_paused,
                    set_aside_reason: set_aside_reason.clone(),
                    stall: stall.clone(),
                    workers,
                };
                let snapshot = RunSnapshot::open(reader, id, run)?;
                let summary = snapshot.summary()?;
                let definition = self.router.definitions.by_hash(&summary.definition_hash)?;
                let definition = definition.ok_or_else(|| definition_missing(&summary.workflow, &summary.version))?;
                let inspector = Inspector::new(snapshot, summary, definition, &cluster);
                question(&inspector).map(|answer| (answer, inspector.depends_on_workers()))
            })
        };
        let (answer, depends_on_workers) = self.read_local(|| block_in_place(|| ask(None))).await?;
        if depends_on_workers && let Some(workers) = self.served_queues().await {
            return Ok(self.read_local(|| block_in_place(|| ask(Some(workers)))).await?.0);
        }
        Ok(answer)
    }

    async fn served_queues(&self) -> Option<ServedQueues> {
        let sessions = tokio::time::timeout(WORKERS_TIMEOUT, self.router.remote_sessions.all()).await;
        sessions.ok().map(|(sessions, unreachable_nodes)| ServedQueues::new(&sessions, &unreachable_nodes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<Explain>("execution.explain", r#"{"id": "x", "run": 1}"#, r#""0x""#);
        assert_wire_form::<SearchUnits>("execution.search_units", r#"{"request": "0x0a0178"}"#, r#""0x""#);
        assert_wire_form::<GetUnit>("execution.unit", r#"{"request": "0x0a0178"}"#, r#""0x""#);
    }
}

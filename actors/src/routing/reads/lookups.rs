//! Looks up single facts about an execution: its workflow, start time and trace, and the owners of its tokens.

use std::sync::Arc;

use opentelemetry::TraceId;
use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::key;
use orbit_wire::engine::{ParentOf, StartRecord};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use workflow::command::Token;
use workflow::internal::working::{Event, RunState};

use crate::error::Result;
use crate::failure::of_storage;
use crate::routing::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::storage::completions::CompletionToken;
use crate::storage::payloads::event_outline;
use crate::storage::rows::RunRows;
use crate::storage::{read, table};
use crate::telemetry::trace::ids::RunIds;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add::<GetWorkflow>();
    reads.add::<GetWorker>();
    reads.add::<VerifyToken>();
    reads.add::<GetStartTime>();
    reads.add::<GetCancelReason>();
    reads.add::<GetTrace>();
}

impl ShardClient {
    pub(crate) async fn workflow_of(&self, id: &str) -> Result<String> {
        self.read(GetWorkflow { id: id.into() }).await
    }

    /// The worker that a token was issued to.
    pub(crate) async fn worker_of(&self, token: Token) -> Result<Option<String>> {
        // Try the local dispatcher first, to save a remote read for each task result. A result usually returns through
        // the node that delivered the task.
        if self.local().is_none()
            && let Some(worker) = self.router.dispatcher.recipient_of(&token)
        {
            return Ok(Some(worker));
        }
        self.read(GetWorker { token: token.to_string(), id: token.execution_id, run: token.run, seq: token.seq }).await
    }

    /// Checks a completion token. Only a token that the replica does not know causes a quorum read, at a bounded rate.
    pub(crate) async fn verify_completion_token(&self, token: &CompletionToken) -> Result<()> {
        let is_unreachable = || self.local().is_none() && self.leader().is_none();
        if is_unreachable() {
            // These callers have no credential, so only a limited number of them may wait for an election.
            let until = Instant::now() + self.router.peers.leader_timeout();
            let election = async {
                while is_unreachable() {
                    self.wait_for_leader(until).await?;
                }
                Ok(())
            };
            self.router.token_refreshes[usize::from(self.id())].run(election).await?;
        }
        self.read(VerifyToken { token: token.clone() }).await
    }

    /// The time until which the start of an execution is delayed. Call this after a linearizable read.
    pub(crate) async fn delayed_until(&self, id: &str) -> Result<Option<u64>> {
        self.read(GetStartTime { id: id.into() }).await
    }

    /// The reason for which a run was cancelled. Call this after a linearizable read.
    pub(crate) async fn cancel_reason(&self, id: &str, run: u32) -> Result<Option<String>> {
        self.read(GetCancelReason { id: id.into(), run }).await
    }

    /// The trace of a run, if it is exported.
    pub(crate) async fn find_sampled_trace(&self, id: &str, run: u32) -> Result<Option<TraceId>> {
        let Some(tracing) = &self.router.telemetry.tracing else { return Ok(None) };
        let trace = self.read(GetTrace { id: id.into(), run, created_at_ms: None }).await?;
        Ok(trace.map(TraceId::from_bytes).filter(|trace| tracing.samples(*trace)))
    }

    /// Like [`Self::find_sampled_trace`], but only from what a replica on this node has applied.
    pub(crate) fn sampled_trace(&self, id: &str, run: u32) -> Option<TraceId> {
        let tracing = self.router.telemetry.tracing.as_ref()?;
        let head = outline(&self.router.local_shard(self.id())?.context.group, id, run)?.base.head;
        Some(RunIds::of(id, &head).trace).filter(|trace| tracing.samples(*trace))
    }

    pub(crate) async fn trace_of_parent(&self, parent: &ParentOf) -> Option<TraceId> {
        let (id, created_at_ms) = (parent.execution_id.clone(), Some(parent.created_at_ms));
        self.read(GetTrace { id, run: parent.run, created_at_ms }).await.ok()?.map(TraceId::from_bytes)
    }
}

#[derive(Serialize, Deserialize)]
struct GetWorkflow {
    id: String,
}

impl ShardRead for GetWorkflow {
    const NAME: &'static str = "execution.workflow";
    type Output = String;

    async fn run(&self, replica: &LocalReplica) -> Result<String> {
        let key = table::start(&self.id);
        let row = replica.read(|group| group.read(|reader| reader.get(&key)).map_err(of_storage)).await?;
        let row = row.ok_or_else(|| read::not_found(&self.id, None))?;
        Ok(table::decode::<StartRecord>("starts", &row).map_err(of_storage)?.workflow)
    }
}

#[derive(Serialize, Deserialize)]
struct GetWorker {
    id: String,
    run: u32,
    seq: u64,
    token: String,
}

impl ShardRead for GetWorker {
    const NAME: &'static str = "execution.worker";
    type Output = Option<String>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let (group, key) = (replica.group(), key::event(self.id.as_bytes(), self.run, self.seq));
        let lookup = || {
            let Some(row) = group.read(|reader| reader.get(&key)).map_err(of_storage)? else { return Ok(None) };
            Ok(match event_outline(self.seq, &row)?.event {
                Event::StepDispatched(event) if event.token == self.token => Some(event.worker_id),
                _ => None,
            })
        };
        replica.read_immutable(lookup).await
    }
}

#[derive(Serialize, Deserialize)]
struct VerifyToken {
    token: CompletionToken,
}

impl ShardRead for VerifyToken {
    const NAME: &'static str = "execution.verify_token";
    type Output = ();

    async fn run(&self, replica: &LocalReplica) -> Result<()> {
        let record = || replica.group().read(|reader| self.token.attempt.record(reader));
        if self.token.verify(replica.read_local(record).await?).is_ok() {
            return Ok(());
        }
        let refresh = &replica.router.token_refreshes[usize::from(replica.id())];
        refresh.run(async { replica.up_to_date().await.map(drop) }).await?;
        self.token.verify(replica.read_local(record).await?).map(drop)
    }
}

#[derive(Serialize, Deserialize)]
struct GetStartTime {
    id: String,
}

impl ShardRead for GetStartTime {
    const NAME: &'static str = "execution.start_time";
    type Output = Option<u64>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let lookup = || Ok(outline(replica.group(), &self.id, 1).as_deref().map(workflow::internal::delayed_until));
        Ok(replica.read_immutable(lookup).await?.flatten())
    }
}

#[derive(Serialize, Deserialize)]
struct GetCancelReason {
    id: String,
    run: u32,
}

impl ShardRead for GetCancelReason {
    const NAME: &'static str = "execution.cancel_reason";
    type Output = Option<String>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let lookup = || Ok(outline(replica.group(), &self.id, self.run).and_then(|state| state.base.head.cancel));
        replica.read_immutable(lookup).await
    }
}

#[derive(Serialize, Deserialize)]
struct GetTrace {
    id: String,
    run: u32,
    /// Distinguishes the execution from others that have had its id.
    created_at_ms: Option<u64>,
}

impl ShardRead for GetTrace {
    const NAME: &'static str = "execution.trace";
    type Output = Option<[u8; 16]>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let lookup = || {
            let head = outline(replica.group(), &self.id, self.run).map(|state| state.base.head);
            let head = head.filter(|head| self.created_at_ms.is_none_or(|at_ms| at_ms == head.first_created_at_ms));
            Ok(head.map(|head| RunIds::of(&self.id, &head).trace.to_bytes()))
        };
        replica.read_immutable(lookup).await
    }
}

/// A run without its large payloads.
fn outline(group: &GroupHandle, id: &str, run: u32) -> Option<RunState> {
    RunState::asleep(&RunRows::outline(group.clone(), Arc::from(id), run)).ok()?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<GetWorkflow>("execution.workflow", r#"{"id": "x"}"#, r#""w""#);
        assert_wire_form::<GetWorker>("execution.worker", r#"{"id": "x", "run": 1, "seq": 2, "token": "t"}"#, r#""w""#);
        assert_wire_form::<VerifyToken>(
            "execution.verify_token",
            r#"{"token": {"attempt": {"execution_id": "x", "run": 1, "unit_seq": 2, "number": 3}, "secret": "0x01"}}"#,
            "null",
        );
        assert_wire_form::<GetStartTime>("execution.start_time", r#"{"id": "x"}"#, "1");
        assert_wire_form::<GetCancelReason>("execution.cancel_reason", r#"{"id": "x", "run": 1}"#, r#""why""#);
        let trace = format!("{:?}", [7; 16]);
        assert_wire_form::<GetTrace>("execution.trace", r#"{"id": "x", "run": 1, "created_at_ms": 2}"#, &trace);
    }
}

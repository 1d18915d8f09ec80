//! Reads the state of a run, its units and payloads, and the runs of an execution.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize};
use tokio::time::Instant;
use workflow::event::{Compensation, TaskError};
use workflow::value::Payload;

use crate::api::{ErrorSummary, ExecutionState, RunPage, Summary, UnitPage, UnitState};
use crate::error::{Code, Result};
use crate::routing::wait::{WaitCondition, WaitOutcome};
use crate::routing::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::storage::read::{self, Page};
use crate::wire_format::{Constant, constant};

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add::<GetState>();
    reads.add::<GetFinalState>();
    reads.add::<GetUnits>();
    reads.add::<GetPayload>();
    reads.add::<GetRuns>();
}

impl ShardClient {
    /// The state of a run, by default the newest.
    pub(crate) async fn state(&self, id: &str, run: Option<u32>) -> Result<ExecutionState> {
        Ok(self.read(GetState { id: id.into(), run }).await?.0)
    }

    /// The state of an execution once it has ended or `deadline` has passed. Before that, `None`.
    pub(crate) async fn final_state(&self, id: &str, deadline: Instant) -> Result<Option<ExecutionState>> {
        if Instant::now() >= deadline {
            return self.state(id, None).await.map(Some);
        }
        Ok(self.read(GetFinalState { id: id.into() }).await?.map(|state| state.0))
    }

    /// Waits for an execution to end, and returns its state if that needs no further call to the leader.
    pub(crate) async fn wait_for_end(&self, id: &Arc<str>, until: Instant) -> Result<Option<ExecutionState>> {
        let replica = match self.wait_for(id, WaitCondition::End, until).await? {
            Some(WaitOutcome::Ended(state)) => return Ok(Some(Arc::unwrap_or_clone(state))),
            Some(WaitOutcome::CaughtUp(replica)) => replica,
            None => return Ok(None),
        };
        let state = replica.read_local(|| state_if_over(&replica, id, replica.set_aside_reason(id))).await;
        if replica.is_removed() { Ok(None) } else { state }
    }

    pub(crate) async fn units(&self, id: &str, run: Option<u32>, page: Page<'_>) -> Result<UnitPage> {
        self.read(GetUnits { id: id.into(), run, prefix: page.prefix.into(), after: page.after.map(Into::into) }).await
    }

    pub(crate) async fn input(&self, id: &str, run: Option<u32>) -> Result<Payload> {
        self.read(GetPayload { id: id.into(), run, kind: PayloadKind::Input }).await
    }

    pub(crate) async fn output(&self, id: &str, run: Option<u32>) -> Result<Payload> {
        self.read(GetPayload { id: id.into(), run, kind: PayloadKind::Output }).await
    }

    pub(crate) async fn runs(&self, id: &str, from: u32, limit: usize) -> Result<RunPage> {
        self.read(GetRuns { id: id.into(), from, limit }).await
    }
}

#[derive(Serialize, Deserialize)]
struct GetState {
    id: String,
    run: Option<u32>,
}

impl ShardRead for GetState {
    const NAME: &'static str = "execution.state";
    type Output = WireState;

    async fn run(&self, replica: &LocalReplica) -> Result<WireState> {
        let set_aside_reason = replica.catch_up_on(&self.id).await?;
        replica.read_local(|| state(replica, &self.id, self.run, set_aside_reason)).await.map(WireState)
    }
}

#[derive(Serialize, Deserialize)]
struct GetFinalState {
    id: String,
}

impl ShardRead for GetFinalState {
    const NAME: &'static str = "execution.final_state";
    type Output = Option<WireState>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let set_aside_reason = replica.catch_up_on(&self.id).await?;
        Ok(replica.read_local(|| state_if_over(replica, &self.id, set_aside_reason)).await?.map(WireState))
    }
}

fn state_if_over(replica: &LocalReplica, id: &str, set_aside_reason: Option<String>) -> Result<Option<ExecutionState>> {
    read::is_over(replica.group(), id)?.then(|| state(replica, id, None, set_aside_reason)).transpose()
}

fn state(
    replica: &LocalReplica,
    id: &str,
    run: Option<u32>,
    set_aside_reason: Option<String>,
) -> Result<ExecutionState> {
    let mut stored = read::load_for_show(replica.group(), id, run)?;
    stored.definition = replica.router.definitions.by_hash(&stored.record.definition_hash)?;
    let mut state = read::show(id, &stored, || read::units_total(replica.group(), id, stored.run))?;
    let has_ended = if run.is_none() { read::has_ended(&stored.state) } else { stored.state.is_over() };
    if let Some(message) = set_aside_reason.filter(|_| !has_ended) {
        state.summary.attention = state.summary.attention.max(1);
        state.internal_error = Some(ErrorSummary { code: Code::Internal.as_str().to_owned(), message });
    }
    Ok(state)
}

/// An execution's state as sent between nodes. The public form cannot be decoded, because the flattened summary also
/// has an `error`.
#[derive(Serialize, Deserialize)]
pub(crate) struct WireState(#[serde(with = "StateFields")] pub(crate) ExecutionState);

#[derive(Serialize, Deserialize)]
#[serde(remote = "ExecutionState")]
struct StateFields {
    summary: Summary,
    input: Option<Payload>,
    output: Option<Payload>,
    error: Option<TaskError>,
    compensation: Option<Compensation>,
    units: BTreeMap<String, UnitState>,
    units_omitted: Option<u64>,
    waiting_for: Vec<String>,
    internal_error: Option<ErrorSummary>,
    last_seq: u64,
    #[serde(deserialize_with = "constants")]
    omitted: Vec<Constant>,
}

fn constants<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Constant>, D::Error> {
    #[derive(Deserialize)]
    struct Item(#[serde(deserialize_with = "constant")] Constant);
    Ok(Vec::<Item>::deserialize(deserializer)?.into_iter().map(|item| item.0).collect())
}

#[derive(Serialize, Deserialize)]
struct GetUnits {
    id: String,
    run: Option<u32>,
    prefix: String,
    after: Option<String>,
}

impl ShardRead for GetUnits {
    const NAME: &'static str = "execution.units";
    type Output = UnitPage;

    async fn run(&self, replica: &LocalReplica) -> Result<UnitPage> {
        let page = Page { prefix: &self.prefix, after: self.after.as_deref() };
        let mut stored = replica.read(|group| read::load(group, &self.id, self.run, Some(page))).await?;
        stored.definition = replica.router.definitions.by_hash(&stored.record.definition_hash)?;
        Ok(read::units(&stored))
    }
}

#[derive(Serialize, Deserialize)]
struct GetPayload {
    id: String,
    run: Option<u32>,
    kind: PayloadKind,
}

#[derive(Serialize, Deserialize)]
enum PayloadKind {
    Input,
    Output,
}

impl ShardRead for GetPayload {
    const NAME: &'static str = "execution.payload";
    type Output = Payload;

    async fn run(&self, replica: &LocalReplica) -> Result<Payload> {
        let select = |state: &workflow::internal::working::RunState| match self.kind {
            PayloadKind::Input => state.head.input.clone(),
            PayloadKind::Output => state.head.output.clone(),
        };
        replica.read(|group| read::payload_of(group, &self.id, self.run, select)).await
    }
}

#[derive(Serialize, Deserialize)]
struct GetRuns {
    id: String,
    from: u32,
    limit: usize,
}

impl ShardRead for GetRuns {
    const NAME: &'static str = "execution.runs";
    type Output = RunPage;

    async fn run(&self, replica: &LocalReplica) -> Result<RunPage> {
        replica.read(|group| read::runs(group, &self.id, self.from, self.limit)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::{assert_round_trip, assert_wire_form};

    const STATE: &str = r#"{
        "summary": {
            "execution_id": "x", "run": 1, "workflow": "w", "version": "1.0.0", "definition_hash": "h",
            "status": "FAILED", "attention": 0, "created_at_ms": 1, "updated_at_ms": 2, "finished_at_ms": 2,
            "attributes": {"a": "0.1"}, "schedule_id": "s",
            "parent": {"execution_id": "p", "created_at_ms": 1, "run": 1, "step": "a", "attempt": 1},
            "error": {"code": "E", "message": "m"}
        },
        "input": null, "output": "null", "error": {"code": "E", "message": "m", "retryable": false, "details": "null"},
        "compensation": "none", "units": {"a": {"status": "PENDING", "attempt": 0, "redelivery": false}},
        "units_omitted": 1, "waiting_for": ["a"], "internal_error": {"code": "INTERNAL", "message": "m"},
        "last_seq": 9, "omitted": ["input"]
    }"#;
    const UNITS: &str = r#"{
        "units": {"a": {
            "status": "FAILED", "attempt": 1, "output": "null",
            "error": {"code": "E", "message": "m", "retryable": true, "details": null},
            "redelivery": true, "worker_id": "w", "scheduled_at_ms": 1, "dispatched_at_ms": 2, "deadline_ms": 3,
            "wake_at_ms": 4, "finished_at_ms": 5, "idempotency_key": "k"
        }},
        "next_cursor": "a"
    }"#;

    #[test]
    fn output_of_a_unit_may_exceed_the_nesting_limit() {
        let output = format!(r#""{}{}""#, "[".repeat(129), "]".repeat(129));
        assert_round_trip::<UnitPage>(&UNITS.replace(r#""null""#, &output));
    }

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<GetState>("execution.state", r#"{"id": "x", "run": 1}"#, STATE);
        assert_wire_form::<GetFinalState>("execution.final_state", r#"{"id": "x"}"#, STATE);
        assert_wire_form::<GetUnits>("execution.units", r#"{"id": "x", "run": 1, "prefix": "", "after": "a"}"#, UNITS);
        for kind in ["Input", "Output"] {
            let request = format!(r#"{{"id": "x", "run": null, "kind": "{kind}"}}"#);
            assert_wire_form::<GetPayload>("execution.payload", &request, r#""[ 1.10 ]""#);
        }
        assert_wire_form::<GetRuns>(
            "execution.runs",
            r#"{"id": "x", "from": 1, "limit": 1}"#,
            r#"{"runs": [{"run": 1, "status": "CONTINUED", "created_at_ms": 1, "finished_at_ms": 2}], "next": 2}"#,
        );
    }
}

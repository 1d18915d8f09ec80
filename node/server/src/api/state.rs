//! The state of an execution as an HTTP response and as a gRPC message.

use axum::response::Response;
use orbit_actors::api::{ExecutionState, Summary};
use orbit_actors::internal::{RecoveryReport, parent_message};
use orbit_wire::api as pb;
use serde::Serialize;
use workflow::internal::working::replacement_in;

use super::Service;
use crate::auth::Right;
use crate::error::Result;
use crate::grpc;
use crate::http::{response, transcode};

/// Maximum length of the error message in an execution summary, in characters.
const MESSAGE_CHARS_MAX: usize = 1_000;

/// An execution's state with additional fields. The state is a released type, so it cannot gain fields.
#[derive(Serialize)]
pub(super) struct FullState {
    #[serde(flatten)]
    state: ExecutionState,
    #[serde(skip_serializing_if = "Option::is_none")]
    trace_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    start_at_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cancel_reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    replaced_by: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "transcode::serialize_list")]
    repeats: Vec<pb::RepeatedWork>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    also_redriven: Vec<String>,
}

impl FullState {
    pub(super) async fn new(service: &Service, state: ExecutionState, report: RecoveryReport) -> Result<Self> {
        let RecoveryReport { warnings, repeats, also_redriven, .. } = report;
        let (engine, Summary { execution_id, run, .. }) = (service.engine(), &state.summary);
        let may_read = service.access().allows(Right::Read);
        let trace_id = if may_read { engine.find_trace_id(execution_id, *run).await? } else { None };
        let start_at_ms = engine.delayed_until(&state).await?;
        let cancel_reason = if may_read { engine.cancel_reason(&state).await? } else { None };
        let replaced_by = cancel_reason.as_deref().and_then(replacement_in).map(str::to_owned);
        Ok(Self { state, trace_id, start_at_ms, cancel_reason, replaced_by, warnings, repeats, also_redriven })
    }
}

pub(super) async fn response(service: &Service, state: ExecutionState) -> Result<Response> {
    response::ok(&FullState::new(service, state, RecoveryReport::default()).await?)
}

pub(super) async fn message(service: &Service, state: ExecutionState) -> Result<pb::ExecutionState> {
    full_message(FullState::new(service, state, RecoveryReport::default()).await?)
}

pub(super) fn full_message(full: FullState) -> Result<pb::ExecutionState> {
    // The state's own summary omits the error, so build the summary's error from the full one, with a truncated
    // message.
    let error = full.state.error.as_ref().map(|error| pb::Error {
        code: error.code.clone(),
        message: error.message.chars().take(MESSAGE_CHARS_MAX).collect(),
    });
    Ok(pb::ExecutionState {
        summary: Some(pb::ExecutionSummary { error, ..summary(&full.state.summary)? }),
        state: grpc::json(&full)?,
        trace_id: full.trace_id,
    })
}

pub(super) fn summary(summary: &Summary) -> Result<pb::ExecutionSummary> {
    let error = summary.error.as_ref();
    Ok(pb::ExecutionSummary {
        execution_id: summary.execution_id.clone(),
        run: summary.run,
        workflow: summary.workflow.clone(),
        version: summary.version.clone(),
        definition_hash: summary.definition_hash.clone(),
        status: summary.status.to_owned(),
        attention: summary.attention,
        created_at_ms: summary.created_at_ms,
        updated_at_ms: summary.updated_at_ms,
        finished_at_ms: summary.finished_at_ms,
        attributes: grpc::json(&summary.attributes)?,
        error: error.map(|error| pb::Error { code: error.code.clone(), message: error.message.clone() }),
        problems: Vec::new(),
        schedule_id: summary.schedule_id.clone(),
        parent: summary.parent.as_ref().map(parent_message),
    })
}

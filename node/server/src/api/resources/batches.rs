//! Batches, which apply one action to all executions that match a filter, or to given ones.

mod fields;

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::api::{BatchAction, BatchFault, BatchStarted};
use orbit_actors::internal::{BATCH_IDS_MAX, BatchDetails, BatchRequest, Coverage, RecoveryAction};
use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};
use workflow::value::Payload;

pub use self::fields::Fields;
use self::fields::TargetFields;
use super::commands::{FORCE_CANCEL, check_redrive};
use super::executions::PAGE_SIZE;
use crate::access::audit::Change;
use crate::api::filter::{self, Filter};
use crate::api::registry::Body::{Optional, Required};
use crate::api::registry::Content::Json;
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::grpc;
use crate::http::json::{Input, present};
use crate::http::{Call, Empty, response, transcode};
use crate::operation::{Payloads, Permission, Spec};

const NOTE_BYTES_MAX: usize = 1_000;

/// Starting a batch needs the `list` right, because the response reveals the number of matching executions. [`start`]
/// also checks the right that the batch's action needs.
const START: Spec = Spec {
    id: "startBatch",
    summary: "Start a batch: one action on all executions that match a filter",
    http: "POST /v1/executions:batch",
    grpc: &["/orbit.api.v1.OrbitService/StartBatch"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::None,
    audit: Some("batch-start"),
    errors: &[Code::InvalidExecutionId, Code::WorkflowNotFound, Code::ClusterFormat],
};

const LIST: Spec = Spec {
    id: "listBatches",
    summary: "List batches, newest first",
    http: "GET /v1/batches",
    grpc: &["/orbit.api.v1.OrbitService/ListBatches"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[],
};

const GET: Spec = Spec {
    id: "batch",
    summary: "Get the progress of a batch",
    http: "GET /v1/batches/{id}",
    grpc: &["/orbit.api.v1.OrbitService/GetBatch"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

const STOP: Spec = Spec {
    id: "stopBatch",
    summary: "Stop a batch",
    http: "POST /v1/batches/{id}/stop",
    grpc: &["/orbit.api.v1.OrbitService/StopBatch"],
    permission: Permission::Needs(Right::Cancel),
    payloads: Payloads::Redacted,
    audit: Some("batch-stop"),
    errors: &[Code::NotFound],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&START, start_http)
        .body(Required("BatchBody"))
        .returns(&[200, 202], Json("BatchStarted"))
        .grpc(start_grpc);
    registry.add(&LIST, list);
    registry.add_http(&GET, get_http).parameters(&["batch_id"]).returns(&[200], Json("Batch")).grpc(get_grpc);
    registry
        .add_http(&STOP, stop_http)
        .parameters(&["batch_id"])
        .body(Optional("NoBody"))
        .returns(&[200], Json("Batch"))
        .grpc(stop_grpc);
}

/// The right that an action needs on each execution, and the action's name in the audit log.
fn right_and_name(action: &BatchAction) -> (Right, &'static str) {
    match action {
        BatchAction::Cancel { force: true, .. } => (Right::Cancel, FORCE_CANCEL),
        BatchAction::Cancel { .. } => (Right::Cancel, "cancel"),
        BatchAction::Pause => (Right::Pause, "pause"),
        BatchAction::Resume => (Right::Pause, "resume"),
        BatchAction::Redrive { .. } => (Right::Redrive, "redrive"),
        BatchAction::Signal { .. } => (Right::Signal, "signal"),
        BatchAction::Delete => (Right::Delete, "delete"),
    }
}

fn wrong_id_count<T>() -> Result<T> {
    validate::refused(format!("`execution_ids` must have 1 to {BATCH_IDS_MAX} ids"))
}

pub(super) fn validate_ids(ids: &[String]) -> Result<()> {
    if ids.len() > BATCH_IDS_MAX { wrong_id_count() } else { Ok(()) }
}

fn validate_options(request: &BatchRequest) -> Result<()> {
    request.execution_ids.as_deref().map_or(Ok(()), validate_ids)?;
    if request.list_ids && !request.dry_run {
        return validate::refused("`list_ids` applies only to a dry run; add `dry_run`, or remove it");
    }
    let is_predictable = matches!(request.recovery, Some(RecoveryAction::RetryNow | RecoveryAction::Rerun { .. }))
        || matches!(request.action, Some(BatchAction::Redrive { .. }));
    if request.predict && !(request.dry_run && is_predictable) {
        return validate::refused("`predict` applies only to a dry run of redrive, retry_now or rerun; remove it");
    }
    if request.note.as_ref().is_some_and(|note| note.len() > NOTE_BYTES_MAX) {
        return validate::refused(format!("`note` is longer than {NOTE_BYTES_MAX} bytes; shorten it"));
    }
    Ok(())
}

pub(crate) async fn start(service: &Service, mut request: BatchRequest) -> Result<pb::StartBatchResponse> {
    let mut version = request.migration.as_ref().map(|target| target.version.clone());
    let (right, name) = match &request.recovery {
        Some(RecoveryAction::Retain { .. }) => (Right::Retain, "retain"),
        Some(RecoveryAction::RetryNow) => (Right::Redrive, "retry-now"),
        Some(RecoveryAction::Rerun { version: target, .. }) => {
            service.access().require(Right::Read)?;
            version.clone_from(target);
            (Right::Start, "rerun")
        }
        None => request.action.as_ref().map_or((Right::Migrate, "migrate"), right_and_name),
    };
    service.access().require(right)?;
    validate_options(&request)?;
    let is_rerun = matches!(request.recovery, Some(RecoveryAction::Rerun { .. }));
    if (request.predict || is_rerun) && !service.access().sees_payloads() {
        return Err(service.access().forbidden("rerun executions or predict refusals, which needs payloads"));
    }
    let with_children = request.child_workflows.is_some();
    validate::own_fields(name, &[("with_children", "delete", with_children)])?;
    match &request.execution_ids {
        Some(ids) => request.workflows = service.check_batch_ids(ids).await?,
        None => service.check_batch_filter(&Vec::from_iter(request.query.named_workflows()))?,
    }
    validate::filter(&request.query.filter)?;
    if request.migration.is_some() {
        service.access().require(Right::Migrate)?;
    }
    if version.is_some() {
        request.query.filter.workflow.iter().try_for_each(|name| service.check_workflow(name))?;
    }
    match &request.action {
        Some(BatchAction::Cancel { reason, .. }) => validate::text("reason", reason)?,
        Some(BatchAction::Redrive { steps, output, .. }) => check_redrive(service, steps.as_deref(), output.as_ref())?,
        Some(BatchAction::Signal { name, payload }) => {
            validate::signal("signal", name)?;
            service.check_payload("payload", payload)?;
        }
        Some(BatchAction::Pause | BatchAction::Resume | BatchAction::Delete) | None => {}
    }
    let query = request.query.clone();
    let warnings = check_conditions(service, &request).await?;
    let workflow = query.filter.workflow.clone();
    let dry_run = request.dry_run;
    let mut started = service.engine().submit_batch(request).await;
    if let Ok(started) = &mut started {
        started.warnings = service.filter_warnings(&query, started.total).await;
        started.warnings.extend(warnings);
    }
    if dry_run {
        service.access().skip_audit();
        return Ok(started?);
    }
    let batch_id = Some(started.as_ref().ok().and_then(|started| started.batch_id.clone()).unwrap_or_default());
    let change = Change { batch_id, of_each: Some(name), with_children, workflow, version, ..Change::of(&START) };
    service.access().audit(&change, started)
}

/// Refuses the times of a filter that are probably in another unit. Returns the warnings about a deletion.
async fn check_conditions(service: &Service, request: &BatchRequest) -> Result<Vec<String>> {
    let query = service.scoped_query(request.query.clone()).await?;
    service.engine().misread_times(&query).await?.into_iter().try_for_each(validate::refused)?;
    match request.action {
        Some(BatchAction::Delete) => Ok(service.engine().mutable_conditions(&query).await?),
        _ => Ok(Vec::new()),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StartBody {
    filter: Option<Filter>,
    execution_ids: Option<Vec<String>>,
    list_ids: Option<bool>,
    with_children: Option<bool>,
    predict: Option<bool>,
    from_step: Option<String>,
    note: Option<String>,
    action: String,
    dry_run: Option<bool>,
    reason: Option<String>,
    force: Option<bool>,
    steps: Option<Vec<String>>,
    redrive_action: Option<String>,
    // An explicit null is read as an absent field. This is harmless, because the default output is also null.
    output: Option<Input>,
    signal: Option<String>,
    #[serde(default, deserialize_with = "present")]
    payload: Option<Payload>,
    version: Option<String>,
    at: Option<String>,
    drop_compensations: Option<bool>,
    update_queued_tasks: Option<bool>,
    on_repeat: Option<String>,
    for_ms: Option<crate::http::Number>,
}

#[derive(Serialize)]
struct StartedBody {
    #[serde(flatten)]
    started: BatchStarted,
    #[serde(skip_serializing_if = "Option::is_none")]
    execution_ids: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    prediction: Option<PredictionBody>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

#[derive(Serialize)]
struct PredictionBody {
    tested: u32,
    #[serde(serialize_with = "transcode::serialize_list")]
    refusals: Vec<pb::PredictedRefusal>,
    #[serde(serialize_with = "transcode::serialize_list")]
    needs_consent: Vec<pb::PredictedConsent>,
}

async fn start_http(service: Service, call: Call) -> Result<Response> {
    let Empty {} = call.query()?;
    let body: StartBody = call.json().await?;
    let StartBody { action, reason, force, steps, redrive_action, output, signal, payload, .. } = body;
    let StartBody {
        filter, execution_ids, note, from_step, version, at, drop_compensations, update_queued_tasks, ..
    } = body;
    let (dry_run, list_ids) = (body.dry_run.unwrap_or_default(), body.list_ids.unwrap_or_default());
    if filter.is_none() && execution_ids.is_none() {
        return Err(Error::invalid("`filter` is required, unless there are `execution_ids`"));
    }
    if execution_ids.as_ref().is_some_and(Vec::is_empty) {
        return wrong_id_count();
    }
    let filter = filter.unwrap_or_default();
    if filter.limit.is_some() || filter.cursor.is_some() {
        return Err(Error::invalid("a batch is not paginated; remove `limit` and `cursor` from `filter`"));
    }
    let query = filter.batch_query()?;
    if !query.statuses.is_empty() {
        return Err(Error::invalid("a batch takes one `status`, not `statuses`; start a batch for each"));
    }
    // Treat a null payload as absent, unless the action is a signal: only a signal has a payload.
    let payload = payload.filter(|payload| action == "signal" || payload.as_str() != "null");
    let output = output.map(|Input(output)| output);
    let fields = Fields { action, reason, force, steps, redrive_action, output, signal, payload };
    let on_repeat = body.on_repeat;
    let for_ms = body.for_ms.map(|ms| ms.0);
    let target = TargetFields { from_step, version, at, drop_compensations, update_queued_tasks, on_repeat, for_ms };
    let action = fields.into_request(target)?;
    let request = BatchRequest {
        child_workflows: (body.with_children == Some(true)).then(|| service.workflow_patterns()),
        query,
        dry_run,
        predict: body.predict.unwrap_or_default(),
        execution_ids,
        list_ids,
        note,
        ..action
    };
    let pb::StartBatchResponse { batch_id, total, at_least, execution_ids, prediction, warnings } =
        start(&service, request).await?;
    let prediction = prediction.map(|pb::BatchPrediction { tested, refusals, needs_consent }| PredictionBody {
        tested,
        refusals,
        needs_consent,
    });
    let status = if batch_id.is_some() { StatusCode::ACCEPTED } else { StatusCode::OK };
    let started = BatchStarted { batch_id, total, at_least };
    response::json(
        status,
        &StartedBody { started, execution_ids: list_ids.then_some(execution_ids), prediction, warnings },
    )
}

async fn start_grpc(service: Service, request: pb::StartBatchRequest) -> Result<pb::StartBatchResponse> {
    let convert = |request: pb::StartBatchRequest| {
        let query = filter::from_message(request.filter.unwrap_or_default(), &[])?;
        let fields = Fields {
            action: request.action,
            reason: request.reason,
            force: request.force,
            steps: grpc::list(request.steps, request.has_steps),
            redrive_action: request.redrive_action,
            output: request.output.as_ref().map(|output| grpc::payload("output", output, "null")).transpose()?,
            signal: request.signal,
            payload: request.payload.as_ref().map(|payload| grpc::payload("payload", payload, "{}")).transpose()?,
        };
        let pb::StartBatchRequest { from_step, version, at, drop_compensations, update_queued_tasks, .. } = request;
        let pb::StartBatchRequest { on_repeat, for_ms, .. } = request;
        let target =
            TargetFields { from_step, version, at, drop_compensations, update_queued_tasks, on_repeat, for_ms };
        let action = fields.into_request(target)?;
        Ok(BatchRequest {
            query,
            predict: request.predict,
            dry_run: request.dry_run,
            execution_ids: grpc::list(request.execution_ids, request.has_execution_ids),
            child_workflows: request.with_children.then(|| service.workflow_patterns()),
            list_ids: request.list_ids,
            note: request.note,
            ..action
        })
    };
    start(&service, grpc::within_budget(request, convert).await?).await
}

async fn list(service: Service, request: pb::ListBatchesRequest) -> Result<pb::ListBatchesResponse> {
    let limit = PAGE_SIZE.count("limit", request.limit.map(u64::from))? as usize;
    if request.cursor.as_ref().is_some_and(|cursor| uuid::Uuid::try_parse(cursor).is_err()) {
        return Err(Error::invalid("invalid cursor for this list; start again without one"));
    }
    let report = service.engine().batches(request.cursor, limit + 1, service.visible_workflows().await?);
    let (found, unavailable_shards) = service.engine().report(Coverage::of_flag(request.partial), report).await?;
    let has_more = found.len() > limit;
    let batches: Vec<_> = found.into_iter().take(limit).map(batch_message).collect();
    let next_cursor = batches.last().filter(|_| has_more).map(|last| last.batch_id.clone());
    Ok(pb::ListBatchesResponse { batches, next_cursor, unavailable_shards })
}

pub(crate) async fn get(service: &Service, id: &str) -> Result<BatchDetails> {
    validate::batch_id(id)?;
    let batch = service.engine().batch_details(id).await?;
    if !batch.is_within(|workflow| service.sees(workflow)) {
        service.check_batch_filter(&[])?;
    }
    Ok(batch)
}

async fn get_http(service: Service, call: Call) -> Result<Response> {
    let Empty {} = call.query()?;
    response::ok(&get(&service, call.path("id")).await?)
}

async fn get_grpc(service: Service, request: pb::GetBatchRequest) -> Result<pb::Batch> {
    get(&service, &request.batch_id).await.map(batch_message)
}

pub(crate) async fn stop(service: &Service, id: &str) -> Result<BatchDetails> {
    validate::batch_id(id)?;
    if !service.sees_all_workflows() {
        get(service, id).await?;
    }
    let change = Change { batch_id: Some(id.to_owned()), ..Change::of(&STOP) };
    service.access().audit(&change, service.engine().stop_batch(id).await)?;
    get(service, id).await
}

async fn stop_http(service: Service, call: Call) -> Result<Response> {
    let (Empty {}, Empty {}) = (call.query()?, call.json().await?);
    response::ok(&stop(&service, call.path("id")).await?)
}

async fn stop_grpc(service: Service, request: pb::StopBatchRequest) -> Result<pb::Batch> {
    stop(&service, &request.batch_id).await.map(batch_message)
}

fn batch_message(details: BatchDetails) -> pb::Batch {
    let BatchDetails { state: batch, note, version, warnings, warned, skipped, needed_consent, .. } = details;
    let fault = |BatchFault { execution_id, code, message }| pb::BatchFault { execution_id, code, message };
    pb::Batch {
        batch_id: batch.batch_id,
        action: batch.action.to_owned(),
        status: batch.status.to_owned(),
        stopped: batch.stopped,
        total: batch.total,
        at_least: batch.at_least,
        done: batch.done,
        failed: batch.failed,
        errors: batch.errors.into_iter().map(fault).collect(),
        created_at_ms: batch.created_at_ms,
        finished_at_ms: batch.finished_at_ms,
        note,
        version,
        warnings,
        warned: warned.unwrap_or_default(),
        skipped: skipped.unwrap_or_default(),
        needed_consent: needed_consent.unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests;

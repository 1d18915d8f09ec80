//! Starting and finding executions, and reading their state.

use std::collections::BTreeSet;

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::api::{ExecutionState, StartExecution, Started, Summary};
use orbit_actors::internal::{Coverage, ExecutionQuery, ExplainedPage, GroupBy, RecoveryReport, StartTime};
use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;
use workflow::internal::working::replacement_in;

use super::repeated_start;
use super::runs::RunQuery;
use crate::access::audit::Change;
use crate::api::filter::{self, Filter};
use crate::api::registry::Body::Required;
use crate::api::registry::Content::Json;
use crate::api::state::FullState;
use crate::api::validate::{self, Bounds};
use crate::api::{Registry, Service, state};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::http::json::Input;
use crate::http::{Call, Empty, Number, response, transcode};
use crate::operation::{Payloads, Permission, Spec};
use crate::{grpc, schema};

pub(super) const PAGE_SIZE: Bounds = Bounds { default: 50, max: 1_000 };
const WAIT_MS: Bounds = Bounds { default: 30_000, max: 300_000 };
const LOWEST_PRIORITY: u32 = 5;

const START: Spec = Spec {
    id: "start",
    summary: "Start an execution",
    http: "POST /v1/executions",
    grpc: &["/orbit.api.v1.OrbitService/StartExecution"],
    permission: Permission::Needs(Right::Start),
    payloads: Payloads::Redacted,
    audit: Some("start"),
    errors: &[
        Code::InvalidExecutionId,
        Code::InvalidInput,
        Code::NotFound,
        Code::WorkflowNotFound,
        Code::ExecutionExists,
        Code::ClusterFormat,
    ],
};

const LIST: Spec = Spec {
    id: "list",
    summary: "List executions, newest first",
    http: "GET /v1/executions",
    grpc: &["/orbit.api.v1.OrbitService/ListExecutions"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[],
};

const COUNT: Spec = Spec {
    id: "count",
    summary: "Count executions",
    http: "GET /v1/executions:count",
    grpc: &["/orbit.api.v1.OrbitService/CountExecutions"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const SHOW: Spec = Spec {
    id: "show",
    summary: "Get the state of an execution",
    http: "GET /v1/executions/{id}",
    grpc: &["/orbit.api.v1.OrbitService/GetExecution"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

const WAIT: Spec = Spec {
    id: "wait",
    summary: "Get the state once the execution finishes or the wait times out",
    http: "GET /v1/executions/{id}/wait",
    grpc: &["/orbit.api.v1.OrbitService/WaitExecution"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    // Add new parameters at the end, because generated clients pass parameters by position.
    let count = &[
        "status",
        "of_workflow",
        "of_version",
        "since",
        "until",
        "attention",
        "attributes",
        "statuses",
        "of_schedule",
        "problem",
        "error_code",
        "parent",
        "id_prefix",
        "group_by",
        "at_step",
        "finished_since",
        "compare",
        "partial",
        "finished_until",
        "of_workflows",
        "attr_in",
    ];
    let list = &[
        "status",
        "of_workflow",
        "of_version",
        "since",
        "until",
        "attention",
        "attributes",
        "limit",
        "cursor",
        "statuses",
        "of_schedule",
        "problem",
        "error_code",
        "parent",
        "id_prefix",
        "oldest_first",
        "explain",
        "at_step",
        "finished_since",
        "compare",
        "partial",
        "finished_until",
        "of_workflows",
        "attr_in",
    ];
    registry
        .add_http(&START, start_http)
        .parameters(&["traceparent", "retry_age", "start_key"])
        .body(Required("StartBody"))
        .returns(&[200, 201], Json("Started"))
        .grpc(start_grpc);
    registry.add_http(&LIST, list_http).parameters(list).returns(&[200], Json("Executions")).grpc(list_grpc);
    registry.add_http(&COUNT, count_http).parameters(count).returns(&[200], Json("Counted")).grpc(count_grpc);
    registry.add_http(&SHOW, show_http).parameters(&["id", "run"]).returns(&[200], Json("State")).grpc(show_grpc);
    registry
        .add_http(&WAIT, wait_http)
        .parameters(&["id", "timeout_ms", "follow"])
        .returns(&[200], Json("State"))
        .grpc(wait_grpc);
}

pub(crate) async fn start(service: &Service, request: StartExecution) -> Result<Started> {
    start_at(service, request, None, false).await
}

async fn start_at(service: &Service, request: StartExecution, time: Option<StartTime>, waits: bool) -> Result<Started> {
    let (workflow, requested_id) = (Some(request.workflow.clone()), request.execution_id.clone());
    let allowed = if waits { service.access().require(Right::Read) } else { Ok(()) };
    let started = match allowed.and_then(|()| check_start(service, &request)) {
        Ok(()) => find_or_create(service, request, time).await,
        Err(error) => Err(error),
    };
    let execution_id = started.as_ref().map_or(requested_id, |started| Some(started.execution_id.clone()));
    service.access().audit(&Change { execution_id, workflow, ..Change::of(&START) }, started)
}

async fn find_or_create(service: &Service, request: StartExecution, time: Option<StartTime>) -> Result<Started> {
    // Boxed, so that this rare path does not enlarge the future of every start.
    if let Some(age) = service.access().retry_age
        && let Some(found) = Box::pin(repeated_start::find(service, &request, age)).await?
    {
        return Ok(found);
    }
    Ok(service.engine().start_with(request, time, service.access().start_key.as_deref()).await?)
}

/// The state after the wait of a start. A failed wait yields `None`: an error would suggest that the start had failed.
async fn state_after(service: &Service, started: &Started, wait_ms: Option<u64>) -> Option<FullState> {
    let (wait_ms, access) = (wait_ms?, service.access());
    let state = Box::pin(async {
        let state = wait(service, &started.execution_id, Some(wait_ms)).await?;
        FullState::new(service, state, RecoveryReport::default()).await
    });
    tokio::select! {
        state = access.while_connected(state) => state.ok(),
        _ = access.revoked() => None,
    }
}

fn start_warning(service: &Service, request: &StartExecution) -> Option<String> {
    let keeps_keys = service.engine().seed_of_step(service.access().start_key.as_deref()).is_some();
    service.engine().start_warning(request.execution_id.as_ref().filter(|_| !keeps_keys)?)
}

pub(super) fn check_start(service: &Service, request: &StartExecution) -> Result<()> {
    validate::start(request)?;
    service.check_workflow(&request.workflow)?;
    request.execution_id.iter().try_for_each(|id| service.check_new_id(id))?;
    service.check_payload("input", &request.input)
}

fn start_time(at_ms: Option<u64>, after_ms: Option<u64>) -> Result<Option<StartTime>> {
    if at_ms.is_some() && after_ms.is_some() {
        return Err(Error::invalid("`start_at_ms` and `start_after_ms` cannot be combined; give one of them"));
    }
    const YEAR_S: u64 = 365 * 86_400;
    if let Some(ms) = after_ms.filter(|ms| (ms / 1_000).abs_diff(crate::util::unix_seconds()) < 2 * YEAR_S) {
        let message = format!("`start_after_ms` is {ms}, which looks like a time and not a delay; use `start_at_ms`");
        return Err(Error::invalid(message));
    }
    let at_ms = at_ms.map(|ms| validate::time("start_at_ms", ms)).transpose()?;
    Ok(at_ms.map(StartTime::At).or(after_ms.map(StartTime::After)))
}

pub(super) fn capped_priority(priority: u32) -> u8 {
    priority.min(LOWEST_PRIORITY) as u8
}

async fn start_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        workflow: String,
        version: Option<String>,
        #[serde(default)]
        input: Input,
        execution_id: Option<String>,
        fairness_key: Option<String>,
        priority: Option<Number>,
        start_at_ms: Option<Number>,
        start_after_ms: Option<Number>,
        wait_ms: Option<Number>,
    }
    #[derive(Serialize)]
    struct Reply {
        #[serde(flatten)]
        started: Started,
        #[serde(skip_serializing_if = "Option::is_none")]
        state: Option<FullState>,
        #[serde(skip_serializing_if = "Option::is_none")]
        warning: Option<String>,
    }
    let Empty {} = call.query()?;
    let body: Body = call.json().await?;
    let request = StartExecution {
        workflow: body.workflow,
        version: body.version,
        input: body.input.0,
        execution_id: body.execution_id,
        fairness_key: body.fairness_key,
        priority: body.priority.map(|priority| capped_priority(priority.small())),
        traceparent: service.access().traceparent.clone(),
    };
    let time = start_time(body.start_at_ms.map(|ms| ms.0), body.start_after_ms.map(|ms| ms.0))?;
    let warning = start_warning(&service, &request);
    let started = start_at(&service, request, time, body.wait_ms.is_some()).await?;
    let warning = warning.filter(|_| started.created);
    let state = state_after(&service, &started, body.wait_ms.map(|ms| ms.0)).await;
    response::json(
        if started.created { StatusCode::CREATED } else { StatusCode::OK },
        &Reply { started, state, warning },
    )
}

async fn start_grpc(service: Service, request: pb::StartExecutionRequest) -> Result<pb::StartExecutionResponse> {
    let (time, wait_ms) = (start_time(request.start_at_ms, request.start_after_ms)?, request.wait_ms);
    let request = StartExecution {
        workflow: request.workflow,
        version: request.version,
        input: grpc::within_budget(request.input, |input| grpc::payload("input", &input, "{}")).await?,
        execution_id: request.execution_id,
        fairness_key: request.fairness_key,
        priority: request.priority.map(capped_priority),
        traceparent: service.access().traceparent.clone(),
    };
    let warning = start_warning(&service, &request);
    let started = start_at(&service, request, time, wait_ms.is_some()).await?;
    let state = state_after(&service, &started, wait_ms).await.map(state::full_message).transpose()?;
    let Started { execution_id, run, created } = started;
    Ok(pb::StartExecutionResponse { execution_id, run, created, state, warning: warning.filter(|_| created) })
}

pub(crate) async fn list(service: &Service, mut query: ExecutionQuery, limit: Option<u64>) -> Result<ExplainedPage> {
    query.filter.limit = PAGE_SIZE.count("limit", limit)? as usize;
    query.explain |= query.conditions.problem.is_some();
    Ok(service.engine().search_explained(&service.scoped_query(query).await?).await?)
}

/// A page of executions over HTTP.
#[derive(Serialize)]
struct PageBody {
    executions: Vec<SummaryBody>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
    as_of_ms: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unavailable_shards: Vec<u32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

#[derive(Serialize)]
struct SummaryBody {
    #[serde(flatten)]
    summary: Summary,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    problems: Vec<Value>,
}

/// The HTTP form of messages that have no payloads.
fn to_json(messages: &[impl prost::Name]) -> Result<Vec<Value>> {
    let failed = |error| Error::new(Code::Internal, format!("the response cannot be encoded: {error}"));
    messages.iter().map(|one| serde_json::to_value(transcode::Json(&schema::reflect(one)?)).map_err(failed)).collect()
}

async fn list_http(service: Service, call: Call) -> Result<Response> {
    let mut filter: Filter = call.query()?;
    let limit = filter.limit.map(|limit| limit.0);
    let coverage = filter.take_coverage()?;
    let query = filter.list_query()?;
    let (page, unavailable_shards) = service.engine().report(coverage, list(&service, query.clone(), limit)).await?;
    let warnings = service.filter_warnings(&query, page.executions.len() as u64).await;
    let ExplainedPage { executions, next_cursor, as_of_ms } = page;
    let executions =
        executions.into_iter().map(|(summary, problems)| Ok(SummaryBody { summary, problems: to_json(&problems)? }));
    response::ok(&PageBody {
        executions: executions.collect::<Result<_>>()?,
        next_cursor,
        as_of_ms,
        unavailable_shards,
        warnings,
    })
}

async fn list_grpc(service: Service, request: pb::ListExecutionsRequest) -> Result<pb::ListExecutionsResponse> {
    let filter = pb::ExecutionFilter {
        status: request.status,
        workflow: request.workflow,
        version: request.version,
        since_ms: request.since_ms,
        until_ms: request.until_ms,
        attention: request.attention,
        without_attention: false,
        attributes: request.attributes,
        schedule: request.schedule,
        problem: request.problem,
        error_code: request.error_code,
        parent: request.parent,
        id_prefix: request.id_prefix,
    };
    let mut query = filter::from_message(filter, &request.statuses)?;
    (query.filter.cursor, query.oldest_first, query.explain) = (request.cursor, request.oldest_first, request.explain);
    let report = list(&service, query.clone(), request.limit.map(u64::from));
    let (page, unavailable_shards) = service.engine().report(Coverage::of_flag(request.partial), report).await?;
    let warnings = service.filter_warnings(&query, page.executions.len() as u64).await;
    let message = |(summary, problems)| Ok(pb::ExecutionSummary { problems, ..state::summary(&summary)? });
    let executions = page.executions.into_iter().map(message).collect::<Result<_>>()?;
    Ok(pb::ListExecutionsResponse {
        executions,
        next_cursor: page.next_cursor,
        as_of_ms: page.as_of_ms,
        unavailable_shards,
        warnings,
    })
}

pub(crate) async fn count(
    service: &Service,
    query: ExecutionQuery,
    by: GroupBy,
) -> Result<pb::CountExecutionsResponse> {
    let counted = service.engine().count_groups(&service.scoped_query(query.clone()).await?, by).await?;
    Ok(pb::CountExecutionsResponse { warnings: service.filter_warnings(&query, counted.count).await, ..counted })
}

async fn count_http(service: Service, call: Call) -> Result<Response> {
    let mut filter: Filter = call.query()?;
    let coverage = filter.take_coverage()?;
    if filter.limit.is_some() || filter.cursor.is_some() {
        return Err(Error::invalid("a count is not paginated; remove `limit` and `cursor`"));
    }
    let (query, by) = filter.count_query()?;
    let (counted, unavailable_shards) = service.engine().report(coverage, count(&service, query, by)).await?;
    let mut body = json!({"count": counted.count});
    if counted.at_least {
        body["at_least"] = true.into();
    }
    if !unavailable_shards.is_empty() {
        body["unavailable_shards"] = unavailable_shards.into();
    }
    if !counted.warnings.is_empty() {
        body["warnings"] = counted.warnings.into();
    }
    if !by.is_empty() {
        body["groups"] = to_json(&counted.groups)?.into();
    }
    response::ok(&body)
}

async fn count_grpc(service: Service, request: pb::CountExecutionsRequest) -> Result<pb::CountExecutionsResponse> {
    let query = filter::from_message(request.filter.unwrap_or_default(), &request.statuses)?;
    let report = count(&service, query, filter::group_by(request.group_by.iter().map(String::as_str))?);
    let (counted, unavailable_shards) = service.engine().report(Coverage::of_flag(request.partial), report).await?;
    Ok(pb::CountExecutionsResponse { unavailable_shards, ..counted })
}

pub(crate) async fn show(service: &Service, id: &str, run: Option<u32>) -> Result<ExecutionState> {
    service.check_execution(id).await?;
    Ok(service.engine().show(id, run).await?)
}

async fn show_http(service: Service, call: Call) -> Result<Response> {
    state::response(&service, show(&service, call.path("id"), RunQuery::read(&call)?).await?).await
}

async fn show_grpc(service: Service, request: pb::GetExecutionRequest) -> Result<pb::ExecutionState> {
    state::message(&service, show(&service, &request.execution_id, request.run).await?).await
}

pub(crate) async fn wait(service: &Service, id: &str, timeout_ms: Option<u64>) -> Result<ExecutionState> {
    service.check_execution(id).await?;
    Ok(tokio::select! {
        state = service.engine().wait(id, WAIT_MS.duration(timeout_ms)) => state?,
        () = service.closing() => service.engine().show(id, None).await?,
    })
}

/// Like [`wait`]. With `follows`, it goes on with the execution for which a limit has cancelled this one.
async fn wait_for_last(service: &Service, id: &str, timeout_ms: Option<u64>, follows: bool) -> Result<ExecutionState> {
    const CLOCK_SKEW_MS: u64 = 1_000;
    let until = Instant::now() + WAIT_MS.duration(timeout_ms);
    let mut state = wait(service, id, timeout_ms).await?;
    // Reused ids can form a cycle.
    let mut seen = BTreeSet::from([id.to_owned()]);
    while follows
        && let Some(reason) = service.engine().cancel_reason(&state).await?
        && let Some(next) = replacement_in(&reason).filter(|next| seen.insert((*next).to_owned()))
    {
        // The successor existed before the cancel, so a younger execution has only reused its id.
        let found = wait(service, next, Some(0)).await?.summary;
        if found.run == 1 && found.created_at_ms > state.summary.updated_at_ms + CLOCK_SKEW_MS {
            break;
        }
        let left_ms = until.saturating_duration_since(Instant::now()).as_millis() as u64;
        state = wait(service, next, Some(left_ms)).await?;
    }
    Ok(state)
}

async fn wait_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        timeout_ms: Option<Number>,
        #[serde(default)]
        follow: bool,
    }
    let Query { timeout_ms, follow } = call.query()?;
    let state = wait_for_last(&service, call.path("id"), timeout_ms.map(|time| time.0), follow).await?;
    state::response(&service, state).await
}

async fn wait_grpc(service: Service, request: pb::WaitExecutionRequest) -> Result<pb::ExecutionState> {
    let state = wait_for_last(&service, &request.execution_id, request.timeout_ms, request.follow).await?;
    state::message(&service, state).await
}

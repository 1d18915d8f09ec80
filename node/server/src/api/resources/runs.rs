//! The runs of an execution, and their units, payloads and histories.

use axum::http::StatusCode;
use axum::response::Response;
use bytes::Bytes;
use orbit_actors::api::{RunPage, RunSummary, UnitPage};
use orbit_actors::internal::working::HistoryPage;
use orbit_wire::api as pb;
use serde::ser::Error as _;
use serde::{Deserialize, Serialize, Serializer};
use workflow::internal::working::Recorded;
use workflow::value::Payload;

use super::inspection::unit_key;
use crate::api::registry::Content::Json;
use crate::api::validate::{self, Bounds};
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::grpc;
use crate::http::{Call, Number, response, transcode};
use crate::operation::{Payloads, Permission, Spec};

const EVENTS_PER_PAGE: Bounds = Bounds { default: 1_000, max: 10_000 };
const RUNS_PER_PAGE: Bounds = Bounds { default: RunPage::RUNS_MAX as u64, max: RunPage::RUNS_MAX as u64 };

const UNITS: Spec = Spec {
    id: "units",
    summary: "List the units of an execution",
    http: "GET /v1/executions/{id}/units",
    grpc: &["/orbit.api.v1.OrbitService/ListUnits"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

const INPUT: Spec = Spec {
    id: "input",
    summary: "Get the input of an execution",
    http: "GET /v1/executions/{id}/input",
    grpc: &["/orbit.api.v1.PayloadService/GetInput"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::NotFound],
};

const OUTPUT: Spec = Spec {
    id: "output",
    summary: "Get the output of an execution",
    http: "GET /v1/executions/{id}/output",
    grpc: &["/orbit.api.v1.PayloadService/GetOutput"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::NotFound],
};

const HISTORY: Spec = Spec {
    id: "history",
    summary: "Get the history of an execution",
    http: "GET /v1/executions/{id}/history",
    grpc: &["/orbit.api.v1.OrbitService/GetHistory"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

const RUNS: Spec = Spec {
    id: "runs",
    summary: "List the runs of an execution",
    http: "GET /v1/executions/{id}/runs",
    grpc: &["/orbit.api.v1.OrbitService/ListRuns"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::NotFound],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&UNITS, units_http)
        .parameters(&["id", "run", "prefix", "cursor"])
        .returns(&[200], Json("Units"))
        .grpc(units_grpc);
    registry.add_http(&INPUT, input_http).parameters(&["id", "run"]).returns(&[200], Json("Json")).grpc(input_grpc);
    registry.add_http(&OUTPUT, output_http).parameters(&["id", "run"]).returns(&[200], Json("Json")).grpc(output_grpc);
    registry
        .add_http(&HISTORY, history_http)
        .parameters(&["id", "run", "from", "events", "unit", "omit_payloads"])
        .returns(&[200], Json("History"))
        .grpc(history_grpc);
    registry
        .add_http(&RUNS, runs_http)
        .parameters(&["id", "from_run", "runs"])
        .returns(&[200], Json("Runs"))
        .grpc(runs_grpc);
}

/// A query string whose only allowed parameter is `run`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RunQuery {
    run: Option<Number>,
}

impl RunQuery {
    pub(super) fn read(call: &Call) -> Result<Option<u32>> {
        Ok(call.query::<Self>()?.run.map(Number::small))
    }
}

pub(crate) async fn units(
    service: &Service,
    id: &str,
    run: Option<u32>,
    prefix: &str,
    cursor: Option<&str>,
) -> Result<UnitPage> {
    service.check_execution(id).await?;
    validate::text("prefix", prefix)?;
    if let Some(cursor) = cursor {
        validate::opaque("cursor", cursor)?;
    }
    Ok(service.engine().units(id, run, prefix, cursor).await?)
}

async fn units_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        run: Option<Number>,
        #[serde(default)]
        prefix: String,
        cursor: Option<String>,
    }
    let Query { run, prefix, cursor } = call.query()?;
    response::ok(&units(&service, call.path("id"), run.map(Number::small), &prefix, cursor.as_deref()).await?)
}

async fn units_grpc(service: Service, request: pb::ListUnitsRequest) -> Result<pb::ListUnitsResponse> {
    let page = units(&service, &request.execution_id, request.run, &request.prefix, request.cursor.as_deref()).await?;
    Ok(pb::ListUnitsResponse { units: grpc::json(&page.units)?, next_cursor: page.next_cursor })
}

pub(crate) async fn input(service: &Service, id: &str, run: Option<u32>) -> Result<Payload> {
    service.check_execution(id).await?;
    Ok(service.engine().input(id, run).await?)
}

async fn input_http(service: Service, call: Call) -> Result<Response> {
    input(&service, call.path("id"), RunQuery::read(&call)?).await.map(payload_response)
}

async fn input_grpc(service: Service, request: pb::GetPayloadRequest) -> Result<pb::GetPayloadResponse> {
    input(&service, &request.execution_id, request.run).await.map(payload_message)
}

pub(crate) async fn output(service: &Service, id: &str, run: Option<u32>) -> Result<Payload> {
    service.check_execution(id).await?;
    Ok(service.engine().output(id, run).await?)
}

async fn output_http(service: Service, call: Call) -> Result<Response> {
    output(&service, call.path("id"), RunQuery::read(&call)?).await.map(payload_response)
}

async fn output_grpc(service: Service, request: pb::GetPayloadRequest) -> Result<pb::GetPayloadResponse> {
    output(&service, &request.execution_id, request.run).await.map(payload_message)
}

fn payload_response(payload: Payload) -> Response {
    response::raw(StatusCode::OK, "application/json", payload.as_str().to_owned())
}

fn payload_message(payload: Payload) -> pb::GetPayloadResponse {
    pb::GetPayloadResponse { payload: Bytes::copy_from_slice(payload.as_str().as_bytes()) }
}

pub(crate) async fn history(
    service: &Service,
    id: &str,
    run: Option<u32>,
    from: Option<u64>,
    limit: Option<u64>,
) -> Result<HistoryPage> {
    service.check_execution(id).await?;
    let limit = EVENTS_PER_PAGE.count("limit", limit)?;
    Ok(service.engine().history_page(id, run, from.unwrap_or(1).max(1), limit as usize).await?)
}

/// A page of a history, as both protocols return it.
#[derive(Serialize)]
struct EventPage {
    execution_id: String,
    run: u32,
    events: Vec<ShownEvent>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "transcode::serialize_list")]
    annotations: Vec<pb::Annotation>,
}

pub(super) struct ShownEvent {
    pub(super) recorded: Recorded,
    pub(super) omit_payloads: bool,
}

impl Serialize for ShownEvent {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        if !self.omit_payloads {
            return self.recorded.serialize(serializer);
        }
        // Remove the payload fields. Where an event requires a payload, the engine has left a placeholder.
        let mut event = serde_json::to_value(&self.recorded).map_err(S::Error::custom)?;
        if let Some(fields) = event.as_object_mut() {
            fields.retain(|name, _| !["input", "output", "items", "payload"].contains(&name.as_str()));
        }
        // The spec of a function's step has an excerpt and a digest of its input.
        if let Some(spec) = event.get_mut("spec").and_then(serde_json::Value::as_object_mut) {
            spec.retain(|name, _| !["excerpt", "digest"].contains(&name.as_str()));
        }
        event.serialize(serializer)
    }
}

async fn events(service: &Service, mut request: pb::GetHistoryRequest) -> Result<EventPage> {
    let (limit, omit_payloads) = (request.limit.map(u64::from), request.omit_payloads);
    let HistoryPage { execution_id, run, events, next } = if request.unit.is_none() && !omit_payloads {
        history(service, &request.execution_id, request.run, request.from, limit).await?
    } else {
        service.check_execution(&request.execution_id).await?;
        request.unit.iter().try_for_each(|key| unit_key("unit", key))?;
        request.limit = Some(EVENTS_PER_PAGE.count("limit", limit)? as u32);
        service.engine().filtered_history_page(&request).await?
    };
    let events = events.into_iter().map(|recorded| ShownEvent { recorded, omit_payloads }).collect();
    // Read the annotations last, so that they cover all events of the page.
    let annotations = service.engine().annotations(&execution_id, run).await?;
    Ok(EventPage { execution_id, run, events, next, annotations })
}

async fn history_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        run: Option<Number>,
        from: Option<Number>,
        limit: Option<Number>,
        unit: Option<String>,
        #[serde(default)]
        omit_payloads: bool,
    }
    let Query { run, from, limit, unit, omit_payloads } = call.query()?;
    let (run, from, limit) = (run.map(Number::small), from.map(|n| n.0), limit.map(Number::small));
    let request = pb::GetHistoryRequest { execution_id: call.path("id").into(), run, from, limit, unit, omit_payloads };
    response::ok(&events(&service, request).await?)
}

async fn history_grpc(service: Service, request: pb::GetHistoryRequest) -> Result<pb::GetHistoryResponse> {
    let EventPage { execution_id, run, events, next, annotations } = events(&service, request).await?;
    let events = events.iter().map(grpc::json).collect::<Result<_>>()?;
    Ok(pb::GetHistoryResponse { execution_id, run, events, next, annotations })
}

pub(crate) async fn runs(service: &Service, id: &str, from: Option<u32>, limit: Option<u64>) -> Result<RunPage> {
    service.check_execution(id).await?;
    let limit = RUNS_PER_PAGE.count("limit", limit)?;
    Ok(service.engine().runs_page(id, from.unwrap_or(1), limit as usize).await?)
}

async fn runs_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        from: Option<Number>,
        limit: Option<Number>,
    }
    let Query { from, limit } = call.query()?;
    response::ok(&runs(&service, call.path("id"), from.map(Number::small), limit.map(|n| n.0)).await?)
}

async fn runs_grpc(service: Service, request: pb::ListRunsRequest) -> Result<pb::ListRunsResponse> {
    let page = runs(&service, &request.execution_id, request.from, request.limit.map(u64::from)).await?;
    let message = |RunSummary { run, status, created_at_ms, finished_at_ms }| pb::RunSummary {
        run,
        status: status.to_owned(),
        created_at_ms,
        finished_at_ms,
    };
    Ok(pb::ListRunsResponse { runs: page.runs.into_iter().map(message).collect(), next: page.next })
}

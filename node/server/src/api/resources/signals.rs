//! Signals to an execution, and queries of its state.

use std::time::Duration;

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::api::{QueryAnswer, SendSignal, Signalled, StartExecution};
use orbit_actors::internal::QueryChange;
use orbit_wire::api as pb;
use serde::Deserialize;

use super::executions::{capped_priority, check_start};
use crate::access::audit::Change;
use crate::api::registry::Body::{Optional, Required};
use crate::api::registry::Content::Json;
use crate::api::validate::{self, Bounds};
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::grpc;
use crate::http::json::Input;
use crate::http::{Call, Empty, Number, response};
use crate::operation::{Payloads, Permission, Spec};

const QUERY_WAIT_MS: Bounds = Bounds { default: 0, max: 300_000 };

const SIGNAL: Spec = Spec {
    id: "signal",
    summary: "Send a signal; the body is the payload",
    http: "POST /v1/executions/{id}/signals/{name}",
    grpc: &["/orbit.api.v1.OrbitService/SignalExecution"],
    permission: Permission::Needs(Right::Signal),
    payloads: Payloads::Redacted,
    audit: Some("signal"),
    errors: &[Code::InvalidSignal, Code::NotFound, Code::UnknownSignal, Code::ExecutionFinished, Code::DedupConflict],
};

const SIGNAL_WITH_START: Spec = Spec {
    id: "signalWithStart",
    summary: "Send a signal, starting the execution if it does not exist",
    http: "POST /v1/executions/{id}/signals/{name}:start",
    grpc: &["/orbit.api.v1.OrbitService/SignalExecution"],
    permission: Permission::Needs(Right::Signal),
    payloads: Payloads::Redacted,
    audit: Some("signal"),
    errors: &[
        Code::InvalidExecutionId,
        Code::InvalidInput,
        Code::InvalidSignal,
        Code::WorkflowNotFound,
        Code::UnknownSignal,
        Code::ExecutionExists,
        Code::ExecutionFinished,
        Code::DedupConflict,
    ],
};

const QUERY: Spec = Spec {
    id: "query",
    summary: "Evaluate a query",
    http: "GET /v1/executions/{id}/queries/{name}",
    grpc: &["/orbit.api.v1.OrbitService/QueryExecution"],
    permission: Permission::Needs(Right::Query),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::NotFound, Code::UnknownQuery, Code::ExpressionError],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&SIGNAL, signal_http)
        .parameters(&["id", "signal", "dedup_id"])
        .body(Optional("Json"))
        .returns(&[200], Json("Signalled"))
        .grpc(signal_grpc);
    registry
        .add_http(&SIGNAL_WITH_START, signal_with_start_http)
        .parameters(&["new_id", "signal", "traceparent"])
        .body(Required("SignalWithStartBody"))
        .returns(&[200, 201], Json("Signalled"))
        .grpc(signal_grpc);
    registry
        .add_http(&QUERY, query_http)
        .parameters(&["id", "query", "wait_ms", "changed_from"])
        .returns(&[200], Json("QueryAnswer"))
        .grpc(query_grpc);
}

pub(crate) async fn signal(service: &Service, request: SendSignal) -> Result<Signalled> {
    let (signal, workflow) = (Some(request.signal.clone()), request.start.as_ref().map(|start| start.workflow.clone()));
    let change = Change { signal, workflow, ..Change::of_execution(&SIGNAL, &request.execution_id) };
    service.access().audit(&change, send(service, request).await)
}

async fn send(service: &Service, request: SendSignal) -> Result<Signalled> {
    if let Some(start) = &request.start {
        service.access().require(Right::Start)?;
        validate::new_id(&request.execution_id)?;
        check_start(service, start)?;
        service.check_new_id(&request.execution_id)?;
    }
    match service.check_execution(&request.execution_id).await {
        Err(Error { code: Code::NotFound, .. }) if request.start.is_some() => {}
        checked => checked?,
    }
    validate::signal("signal", &request.signal)?;
    if let Some(dedup_id) = &request.dedup_id {
        validate::signal("dedup_id", dedup_id)?;
    }
    service.check_payload("payload", &request.payload)?;
    Ok(service.engine().signal(request).await?)
}

/// Completes the start request of a signal-with-start.
fn start(service: &Service, id: &str, request: StartExecution) -> StartExecution {
    let (execution_id, traceparent) = (Some(id.to_owned()), service.access().traceparent.clone());
    StartExecution { execution_id, traceparent, ..request }
}

async fn signal_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        dedup_id: Option<String>,
    }
    let Query { dedup_id } = call.query()?;
    let (execution_id, name) = (call.path("id").to_owned(), call.path("name").to_owned());
    let request = SendSignal { execution_id, signal: name, payload: call.payload().await?, dedup_id, start: None };
    response::ok(&signal(&service, request).await?)
}

async fn signal_with_start_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        workflow: String,
        version: Option<String>,
        #[serde(default)]
        input: Input,
        #[serde(default)]
        payload: Input,
        dedup_id: Option<String>,
        fairness_key: Option<String>,
        priority: Option<Number>,
    }
    #[derive(serde::Serialize)]
    struct Reply {
        #[serde(flatten)]
        signalled: Signalled,
        #[serde(skip_serializing_if = "Option::is_none")]
        warning: Option<String>,
    }
    let Empty {} = call.query()?;
    let Body { workflow, version, input: Input(input), payload, dedup_id, fairness_key, priority } =
        call.json().await?;
    let priority = priority.map(|priority| capped_priority(priority.small()));
    let settings = StartExecution { workflow, version, input, fairness_key, priority, ..StartExecution::default() };
    let request = SendSignal {
        execution_id: call.path("id").to_owned(),
        signal: call.path("name").to_owned(),
        payload: payload.0,
        dedup_id,
        start: Some(start(&service, call.path("id"), settings)),
    };
    let signalled = signal(&service, request).await?;
    let status = if signalled.created == Some(true) { StatusCode::CREATED } else { StatusCode::OK };
    response::json(status, &Reply { warning: start_warning(&service, &signalled), signalled })
}

fn start_warning(service: &Service, signalled: &Signalled) -> Option<String> {
    service.engine().start_warning(&signalled.execution_id).filter(|_| signalled.created == Some(true))
}

async fn signal_grpc(service: Service, request: pb::SignalExecutionRequest) -> Result<pb::SignalExecutionResponse> {
    let convert = |request: pb::SignalExecutionRequest| {
        let start = request.start.map(|pb::SignalStart { workflow, version, input, fairness_key, priority }| {
            let priority = priority.map(capped_priority);
            let settings = StartExecution { workflow, version, fairness_key, priority, ..StartExecution::default() };
            let input = grpc::payload("input", &input, "{}");
            input.map(|input| start(&service, &request.execution_id, StartExecution { input, ..settings }))
        });
        Ok(SendSignal {
            start: start.transpose()?,
            signal: request.signal,
            payload: grpc::payload("payload", &request.payload, "{}")?,
            dedup_id: request.dedup_id,
            execution_id: request.execution_id,
        })
    };
    let request = grpc::within_budget(request, convert).await?;
    let signalled = signal(&service, request).await?;
    let warning = start_warning(&service, &signalled);
    let Signalled { execution_id, run, signal, accepted, seq, created } = signalled;
    Ok(pb::SignalExecutionResponse { execution_id, run, signal, accepted, seq, created, warning })
}

pub(crate) async fn query(service: &Service, id: &str, name: &str, wait_ms: Option<u64>) -> Result<QueryAnswer> {
    service.check_execution(id).await?;
    validate::signal("query", name)?;
    Ok(tokio::select! {
        answer = service.engine().query(id, name, QUERY_WAIT_MS.duration(wait_ms)) => answer?,
        () = service.closing() => service.engine().query(id, name, Duration::ZERO).await?,
    })
}

async fn query_change(
    service: &Service,
    id: &str,
    name: &str,
    from: &str,
    wait_ms: Option<u64>,
) -> Result<QueryChange> {
    service.check_execution(id).await?;
    validate::signal("query", name)?;
    Ok(tokio::select! {
        change = service.engine().query_change(id, name, from, QUERY_WAIT_MS.duration(wait_ms)) => change?,
        () = service.closing() => service.engine().query_change(id, name, from, Duration::ZERO).await?,
    })
}

async fn query_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        wait_ms: Option<Number>,
        changed_from: Option<String>,
    }
    let Query { wait_ms, changed_from } = call.query()?;
    let (id, name, wait_ms) = (call.path("id"), call.path("name"), wait_ms.map(|time| time.0));
    match changed_from {
        Some(from) => response::ok(&query_change(&service, id, name, &from, wait_ms).await?),
        None => response::ok(&query(&service, id, name, wait_ms).await?),
    }
}

async fn query_grpc(service: Service, request: pb::QueryExecutionRequest) -> Result<pb::QueryExecutionResponse> {
    let (id, name) = (&request.execution_id, &request.query);
    let QueryChange { answer, digest, finished } = if let Some(from) = &request.changed_from {
        query_change(&service, id, name, from, request.wait_ms).await?
    } else {
        let answer = query(&service, id, name, request.wait_ms).await?;
        QueryChange { answer, digest: String::new(), finished: false }
    };
    Ok(pb::QueryExecutionResponse {
        value: answer.value.as_ref().map(grpc::json).transpose()?.unwrap_or_default(),
        omitted: answer.omitted.into_iter().map(str::to_owned).collect(),
        execution_id: answer.execution_id,
        query: answer.query,
        digest,
        finished,
    })
}

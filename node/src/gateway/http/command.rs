//! Handlers of commands and queries on one execution.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::api::{Redrive, SendSignal, StartExecution};
use orbit_actors::error::Result;
use orbit_raft::Environment;
use serde::Deserialize;

use super::call::Call;
use super::json::Input;
use super::query::{Dedup, Nothing, QueryOptions};
use super::response::{empty, json};
use crate::gateway::Service;
use crate::gateway::caller::CALLER;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CancelBody {
    reason: Option<String>,
    force: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SignalWithStartBody {
    workflow: String,
    version: Option<String>,
    #[serde(default)]
    input: Input,
    #[serde(default)]
    payload: Input,
    dedup_id: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RedriveBody {
    steps: Option<Vec<String>>,
    action: Option<String>,
    // Null is also the default output.
    output: Option<Input>,
}

pub(super) async fn cancel<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let CancelBody { reason, force } = call.json().await?;
    let (reason, force) = (reason.unwrap_or_default(), force.unwrap_or_default());
    json(StatusCode::OK, &service.cancel(CALLER, call.path("id"), &reason, force).await?)
}

pub(super) async fn pause<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let Nothing {} = call.json().await?;
    json(StatusCode::OK, &service.pause(CALLER, call.path("id")).await?)
}

pub(super) async fn resume<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let Nothing {} = call.json().await?;
    json(StatusCode::OK, &service.resume(CALLER, call.path("id")).await?)
}

pub(super) async fn redrive<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let RedriveBody { steps, action, output } = call.json().await?;
    let output = output.map(|Input(output)| output);
    let request = Redrive { execution_id: call.path("id").to_owned(), steps, action, output };
    json(StatusCode::OK, &service.redrive(CALLER, request).await?)
}

pub(super) async fn delete<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    service.delete(CALLER, call.path("id")).await?;
    Ok(empty())
}

pub(super) async fn signal<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Dedup { dedup_id } = call.query()?;
    let request = SendSignal {
        execution_id: call.path("id").to_owned(),
        signal: call.path("name").to_owned(),
        payload: call.payload().await?,
        dedup_id,
        start: None,
    };
    json(StatusCode::OK, &service.signal(CALLER, request).await?)
}

pub(super) async fn signal_with_start<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let body: SignalWithStartBody = call.json().await?;
    let id = call.path("id").to_owned();
    let start = StartExecution {
        workflow: body.workflow,
        version: body.version,
        input: body.input.0,
        execution_id: Some(id.clone()),
        traceparent: call.traceparent(),
        ..StartExecution::default()
    };
    let request = SendSignal {
        execution_id: id,
        signal: call.path("name").to_owned(),
        payload: body.payload.0,
        dedup_id: body.dedup_id,
        start: Some(start),
    };
    let signalled = service.signal(CALLER, request).await?;
    let status = if signalled.created == Some(true) { StatusCode::CREATED } else { StatusCode::OK };
    json(status, &signalled)
}

pub(super) async fn query<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let QueryOptions { wait_ms } = call.query()?;
    let answer = service.query(CALLER, call.path("id"), call.path("name"), wait_ms.map(|time| time.0)).await?;
    json(StatusCode::OK, &answer)
}

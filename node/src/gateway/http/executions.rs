//! Handlers that start, list and read executions.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::api::{ExecutionState, StartExecution};
use orbit_actors::error::{Code, Error, Result};
use orbit_raft::Environment;
use serde::Deserialize;
use serde_json::json;
use workflow::value::Payload;

use super::call::Call;
use super::filter::Filter;
use super::json::Input;
use super::number::Number;
use super::query::{History, Nothing, Run, Runs, Units, Wait};
use super::response::{json, raw};
use crate::gateway::Service;
use crate::gateway::caller::CALLER;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StartBody {
    workflow: String,
    version: Option<String>,
    #[serde(default)]
    input: Input,
    execution_id: Option<String>,
    fairness_key: Option<String>,
    priority: Option<Number>,
}

pub(super) async fn start<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let body: StartBody = call.json().await?;
    let request = StartExecution {
        workflow: body.workflow,
        version: body.version,
        input: body.input.0,
        execution_id: body.execution_id,
        fairness_key: body.fairness_key,
        priority: body.priority.map(|priority| priority.0.min(5) as u8),
        traceparent: call.traceparent(),
    };
    let started = service.start(CALLER, request).await?;
    json(if started.created { StatusCode::CREATED } else { StatusCode::OK }, &started)
}

pub(super) async fn list<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let filter: Filter = call.query()?;
    let limit = filter.limit.map(|limit| limit.0);
    json(StatusCode::OK, &service.list(CALLER, filter.request()?, limit).await?)
}

pub(super) async fn count<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let filter: Filter = call.query()?;
    if filter.limit.is_some() || filter.cursor.is_some() {
        return Err(Error::new(Code::InvalidRequest, "a count is not paginated; remove `limit` and `cursor`"));
    }
    let (count, at_least) = service.count(CALLER, filter.request()?).await?;
    json(StatusCode::OK, &if at_least { json!({"count": count, "at_least": true}) } else { json!({"count": count}) })
}

#[derive(serde::Serialize)]
struct StateWithTrace {
    #[serde(flatten)]
    state: ExecutionState,
    #[serde(skip_serializing_if = "Option::is_none")]
    trace_id: Option<String>,
}

pub(super) async fn show<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let id = call.path("id");
    let run = call.query::<Run>()?.number();
    let state = service.show(CALLER, id, run).await?;
    json(StatusCode::OK, &StateWithTrace { trace_id: service.engine().trace_id(id, state.summary.run), state })
}

pub(super) async fn units<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Units { run, prefix, cursor } = call.query()?;
    let page = service.units(CALLER, call.path("id"), run.map(Number::small), &prefix, cursor.as_deref()).await?;
    json(StatusCode::OK, &page)
}

pub(super) async fn input<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let run = call.query::<Run>()?.number();
    Ok(payload(&service.input(CALLER, call.path("id"), run).await?))
}

pub(super) async fn output<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let run = call.query::<Run>()?.number();
    Ok(payload(&service.output(CALLER, call.path("id"), run).await?))
}

fn payload(payload: &Payload) -> Response {
    raw(StatusCode::OK, "application/json", payload.as_str().to_owned())
}

pub(super) async fn history<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let History { run, from, limit } = call.query()?;
    let (run, from, limit) = (run.map(Number::small), from.map(|n| n.0), limit.map(|n| n.0));
    json(StatusCode::OK, &service.history(CALLER, call.path("id"), run, from, limit).await?)
}

pub(super) async fn runs<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Runs { from, limit } = call.query()?;
    json(StatusCode::OK, &service.runs_page(call.path("id"), from.map(Number::small), limit.map(|n| n.0)).await?)
}

pub(super) async fn wait<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Wait { timeout_ms } = call.query()?;
    json(StatusCode::OK, &service.wait(CALLER, call.path("id"), timeout_ms.map(|time| time.0)).await?)
}

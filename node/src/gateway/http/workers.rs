//! Handlers of the worker protocol. Unknown fields are ignored, because workers may be newer than the node.

use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, Uri};
use axum::response::Response;
use orbit_actors::api::{Complete, Fail, Register, TaskVersion};
use orbit_actors::error::Result;
use orbit_raft::Environment;
use serde::Deserialize;
use serde_json::json;
use workflow::value::Payload;

use super::call::Call;
use super::number::Number;
use super::query::Nothing;
use super::response::{empty, error_response, json};
use crate::gateway::Service;
use crate::gateway::caller::CALLER;
use crate::gateway::workers::WARNING_HEADER;

fn with_warning<E: Environment>(service: &Service<E>, mut response: Response) -> Response {
    if let Some(warning) = service.worker_warning() {
        response.headers_mut().insert(WARNING_HEADER, HeaderValue::from_static(warning));
    }
    response
}

pub(super) async fn list<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    json(StatusCode::OK, &json!({"workers": service.workers(CALLER).await?}))
}

pub(super) async fn queues<E: Environment>(State(service): State<Service<E>>, uri: Uri) -> Response {
    let response = async {
        let Nothing {} = super::query::read(&uri)?;
        json(StatusCode::OK, &service.engine().queues().await?)
    };
    response.await.unwrap_or_else(|error| error_response(&error))
}

#[derive(Deserialize)]
struct Contract {
    task_name: String,
    contract_version: String,
}

#[derive(Deserialize)]
struct RegisterBody {
    worker_id: String,
    runtime: String,
    sdk: Option<String>,
    contracts: Option<Vec<Contract>>,
    slots: Option<Number>,
    tokens: Option<Vec<String>>,
    worker_session_id: Option<String>,
}

impl From<RegisterBody> for Register {
    fn from(body: RegisterBody) -> Self {
        let contract = |Contract { task_name, contract_version }| TaskVersion { task_name, contract_version };
        Self {
            worker_id: body.worker_id,
            runtime: body.runtime,
            sdk: body.sdk,
            contracts: body.contracts.into_iter().flatten().map(contract).collect(),
            slots: body.slots.map(Number::small),
            tokens: body.tokens.unwrap_or_default(),
            worker_session_id: body.worker_session_id,
        }
    }
}

pub(super) async fn register<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let body: RegisterBody = call.json().await?;
    json(StatusCode::OK, &service.register(CALLER, body.into()).await?)
}

#[derive(Deserialize)]
struct HeartbeatBody {
    worker_session_id: String,
    tokens: Option<Vec<String>>,
}

pub(super) async fn heartbeat<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let HeartbeatBody { worker_session_id, tokens } = call.json_now()?;
    let alive = service.heartbeat(CALLER, &worker_session_id, tokens.as_deref()).await?;
    Ok(with_warning(service, json(StatusCode::OK, &alive)?))
}

#[derive(Deserialize)]
struct PollBody {
    worker_session_id: String,
    wait_ms: Option<Number>,
    max_tasks: Option<Number>,
}

/// Tasks of a poll. Not `json!`, which would read their payloads and write them anew.
#[derive(serde::Serialize)]
struct Tasks<'a> {
    tasks: &'a [orbit_actors::api::Task],
}

pub(super) async fn poll<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let PollBody { worker_session_id, wait_ms, max_tasks } = call.json().await?;
    let (max, wait_ms) = (max_tasks.map(|count| count.0), wait_ms.map(|time| time.0));
    let tasks = service.poll(CALLER, &worker_session_id, max, wait_ms).await?;
    let response = match tasks.as_slice() {
        [] => empty(),
        [task] if max_tasks.is_none() => json(StatusCode::OK, task)?,
        tasks => json(StatusCode::OK, &Tasks { tasks })?,
    };
    Ok(with_warning(service, response))
}

#[derive(Deserialize)]
struct UnregisterBody {
    worker_session_id: String,
}

pub(super) async fn unregister<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let UnregisterBody { worker_session_id } = call.json().await?;
    service.unregister(CALLER, &worker_session_id).await?;
    json(StatusCode::OK, &json!({"accepted": true}))
}

#[derive(Deserialize)]
struct CompleteBody {
    token: String,
    #[serde(default)]
    output: Payload,
    worker_session_id: Option<String>,
    free_slots: Option<Number>,
}

pub(super) async fn complete<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let CompleteBody { token, output, worker_session_id, free_slots } = call.json().await?;
    let free_slots = free_slots.map_or(0, Number::small);
    let request = Complete { token, output, worker_session_id, free_slots };
    json(StatusCode::OK, &service.complete(CALLER, request).await?)
}

#[derive(Deserialize)]
struct FailBody {
    token: String,
    error_code: String,
    error_message: Option<String>,
    retryable: Option<bool>,
    unknown: Option<bool>,
    details: Option<Payload>,
    worker_session_id: Option<String>,
    free_slots: Option<Number>,
}

pub(super) async fn fail<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let body: FailBody = call.json().await?;
    let request = Fail {
        token: body.token,
        error_code: body.error_code,
        error_message: body.error_message.unwrap_or_default(),
        retryable: body.retryable.unwrap_or(true),
        unknown: body.unknown.unwrap_or(false),
        details: body.details,
        worker_session_id: body.worker_session_id,
        free_slots: body.free_slots.map_or(0, Number::small),
    };
    json(StatusCode::OK, &service.fail(CALLER, request).await?)
}

#[derive(Deserialize)]
struct TaskHeartbeatBody {
    token: String,
    details: Option<Payload>,
}

pub(super) async fn task_heartbeat<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let TaskHeartbeatBody { token, details } = call.json_now()?;
    json(StatusCode::OK, &service.task_heartbeat(CALLER, &token, details).await?)
}

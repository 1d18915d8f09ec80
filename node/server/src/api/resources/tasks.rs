//! Operations that poll for tasks and report task results and heartbeats. As in [`workers`], requests may have unknown
//! fields.

use axum::response::Response;
use orbit_actors::api::{Complete, Fail, ResultAnswer, Task, TaskAlive};
use orbit_actors::internal::encode_task;
use orbit_wire::worker as pb;
use serde::{Deserialize, Serialize};
use workflow::value::Payload;

use super::workers;
use crate::api::registry::Body::Required;
use crate::api::registry::Content::{self, Json};
use crate::api::validate::{self, Bounds};
use crate::api::{Registry, Service, task_failure, worker_stream};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::grpc;
use crate::http::{Call, Empty, Number, response};
use crate::operation::{Payloads, Permission, Spec};

const POLL_WAIT_MS: Bounds = Bounds { default: 20_000, max: 60_000 };
const TASKS_PER_RESPONSE: Bounds = Bounds { default: 1, max: 100 };

const POLL: Spec = Spec {
    id: "poll",
    summary: "Poll for tasks",
    http: "POST /v1/workers/poll",
    grpc: &["/orbit.worker.v1.WorkerService/Poll", "/orbit.worker.v1.WorkerService/Work"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::UnknownSession],
};

const COMPLETE: Spec = Spec {
    id: "complete",
    summary: "Report a success",
    http: "POST /v1/tasks/complete",
    grpc: &["/orbit.worker.v1.WorkerService/Complete"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::UnknownSession],
};

const FAIL: Spec = Spec {
    id: "fail",
    summary: "Report a failure",
    http: "POST /v1/tasks/fail",
    grpc: &["/orbit.worker.v1.WorkerService/Fail"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::UnknownSession],
};

const HEARTBEAT: Spec = Spec {
    id: "taskHeartbeat",
    summary: "Send a task heartbeat",
    http: "POST /v1/tasks/heartbeat",
    grpc: &["/orbit.worker.v1.WorkerService/TaskHeartbeat"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&POLL, poll_http)
        .body(Required("PollRequest"))
        .returns(&[200], Json("Tasks"))
        .returns(&[204], Content::None("No task became available before the timeout"))
        .grpc(poll_grpc)
        .grpc_stream(worker_stream::open);
    registry
        .add_http(&COMPLETE, complete_http)
        .body(Required("CompleteRequest"))
        .returns(&[200], Json("ResultResponse"))
        .grpc(complete_grpc);
    registry
        .add_http(&FAIL, fail_http)
        .body(Required("FailRequest"))
        .returns(&[200], Json("ResultResponse"))
        .grpc(fail_grpc);
    registry
        .add_http(&HEARTBEAT, heartbeat_http)
        .body(Required("TaskHeartbeatRequest"))
        .returns(&[200], Json("TaskHeartbeatResponse"))
        .grpc(heartbeat_grpc);
}

pub(crate) async fn poll(
    service: &Service,
    session: &str,
    max_tasks: Option<u64>,
    wait_ms: Option<u64>,
) -> Result<Vec<Task>> {
    validate::opaque("worker_session_id", session)?;
    let max_tasks = TASKS_PER_RESPONSE.count("max_tasks", max_tasks)?;
    service.check_session(session)?;
    Ok(service.engine().poll(session, max_tasks as u32, POLL_WAIT_MS.duration(wait_ms)).await?)
}

async fn poll_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    struct Body {
        worker_session_id: String,
        wait_ms: Option<Number>,
        max_tasks: Option<Number>,
    }
    /// The response to a poll. It is a struct because `json!` would parse the payloads and change their text.
    #[derive(Serialize)]
    struct Tasks<'a> {
        tasks: &'a [Task],
    }
    let (Empty {}, Body { worker_session_id, wait_ms, max_tasks }) = (call.query()?, call.json().await?);
    let tasks = poll(&service, &worker_session_id, max_tasks.map(|count| count.0), wait_ms.map(|time| time.0)).await?;
    let response = match tasks.as_slice() {
        [] => response::empty(),
        [task] if max_tasks.is_none() => response::ok(task)?,
        tasks => response::ok(&Tasks { tasks })?,
    };
    Ok(workers::with_warning(&service, response))
}

async fn poll_grpc(service: Service, request: pb::PollRequest) -> Result<pb::PollResponse> {
    let tasks = poll(&service, &request.worker_session_id, request.max_tasks.map(u64::from), request.wait_ms).await?;
    let warning = workers::warning(&service).map(str::to_owned);
    Ok(pb::PollResponse { tasks: tasks.iter().map(encode_task).collect(), warning })
}

pub(crate) async fn complete(service: &Service, request: Complete) -> Result<ResultAnswer> {
    service.check_task(&request.token).await?;
    let worker_session_id = service.session_for_result(request.worker_session_id)?;
    let free_slots = request.free_slots.min(TASKS_PER_RESPONSE.max as u32);
    // Do not check the output's size here. The engine checks it and fails the attempt (language rule L5). If the
    // request were refused instead, the task would be repeated forever.
    Ok(service.engine().complete(Complete { free_slots, worker_session_id, ..request }).await?)
}

async fn complete_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    struct Body {
        token: String,
        #[serde(default)]
        output: Payload,
        worker_session_id: Option<String>,
        free_slots: Option<Number>,
    }
    let (Empty {}, Body { token, output, worker_session_id, free_slots }) = (call.query()?, call.json().await?);
    let free_slots = free_slots.map_or(0, Number::small);
    response::ok(&complete(&service, Complete { token, output, worker_session_id, free_slots }).await?)
}

async fn complete_grpc(service: Service, request: pb::CompleteRequest) -> Result<pb::ResultResponse> {
    complete(&service, grpc::within_budget(request, decode_complete).await?).await.map(result_message)
}

pub(crate) fn decode_complete(request: pb::CompleteRequest) -> Result<Complete> {
    Ok(Complete {
        output: grpc::payload("output", &request.output, "null")?,
        token: request.token,
        worker_session_id: request.worker_session_id.filter(|session| !session.is_empty()),
        free_slots: request.free_slots.unwrap_or(0),
    })
}

pub(crate) async fn fail(service: &Service, request: Fail) -> Result<ResultAnswer> {
    fail_with_delay(service, request, 0).await
}

pub(crate) async fn fail_with_delay(service: &Service, request: Fail, retry_after_ms: u64) -> Result<ResultAnswer> {
    service.check_task(&request.token).await?;
    let worker_session_id = service.session_for_result(request.worker_session_id)?;
    if let Some(details) = &request.details {
        service.check_payload("details", details)?;
    }
    let free_slots = request.free_slots.min(TASKS_PER_RESPONSE.max as u32);
    let request = task_failure::normalize(Fail { free_slots, worker_session_id, ..request })?;
    Ok(service.engine().fail_with_delay(request, retry_after_ms).await?)
}

async fn fail_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    struct Body {
        token: String,
        error_code: String,
        error_message: Option<String>,
        retryable: Option<bool>,
        unknown: Option<bool>,
        retry_after_ms: Option<Number>,
        details: Option<Payload>,
        worker_session_id: Option<String>,
        free_slots: Option<Number>,
    }
    let Empty {} = call.query()?;
    let body: Body = call.json().await?;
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
    response::ok(&fail_with_delay(&service, request, body.retry_after_ms.map_or(0, |ms| ms.0)).await?)
}

async fn fail_grpc(service: Service, request: pb::FailRequest) -> Result<pb::ResultResponse> {
    let retry_after_ms = request.retry_after_ms();
    fail_with_delay(&service, grpc::within_budget(request, decode_fail).await?, retry_after_ms)
        .await
        .map(result_message)
}

pub(crate) fn decode_fail(request: pb::FailRequest) -> Result<Fail> {
    Ok(Fail {
        details: request.details.as_ref().map(|details| grpc::payload("details", details, "null")).transpose()?,
        token: request.token,
        error_code: request.error_code,
        error_message: request.error_message,
        retryable: request.retryable.unwrap_or(true),
        unknown: request.unknown.unwrap_or(false),
        worker_session_id: request.worker_session_id.filter(|session| !session.is_empty()),
        free_slots: request.free_slots.unwrap_or(0),
    })
}

pub(super) fn result_message(ResultAnswer { accepted, reason, tasks }: ResultAnswer) -> pb::ResultResponse {
    pb::ResultResponse { accepted, reason, tasks: tasks.iter().flatten().map(encode_task).collect() }
}

pub(crate) async fn heartbeat(service: &Service, token: &str, details: Option<Payload>) -> Result<TaskAlive> {
    service.check_task(token).await?;
    if let Some(details) = &details {
        service.check_payload("details", details)?;
    }
    Ok(service.engine().task_heartbeat(token, details).await?)
}

async fn heartbeat_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    struct Body {
        token: String,
        details: Option<Payload>,
    }
    let (Empty {}, Body { token, details }) = (call.query()?, call.json_now()?);
    response::ok(&heartbeat(&service, &token, details).await?)
}

async fn heartbeat_grpc(service: Service, request: pb::TaskHeartbeatRequest) -> Result<pb::TaskHeartbeatResponse> {
    let details = request.details.as_ref().map(|details| grpc::payload("details", details, "null")).transpose()?;
    let TaskAlive { accepted, cancel } = heartbeat(&service, &request.token, details).await?;
    Ok(pb::TaskHeartbeatResponse { accepted, cancel })
}

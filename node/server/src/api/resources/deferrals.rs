//! Operations with which a worker hands a task to an outside system. As in [`tasks`], requests may have unknown fields.

use axum::response::Response;
use orbit_actors::api::ResultAnswer;
use orbit_wire::worker as pb;
use serde::Deserialize;
use serde_json::json;

use super::tasks;
use crate::api::registry::Body::Required;
use crate::api::registry::Content::Json;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::http::{Call, Empty, response};
use crate::operation::{Payloads, Permission, Spec};

const CREATE_TOKEN: Spec = Spec {
    id: "createCompletionToken",
    summary: "Create the token with which an outside system completes a task",
    http: "POST /v1/tasks/completion-token",
    grpc: &["/orbit.worker.v1.WorkerService/CreateCompletionToken"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::NotFound, Code::ClusterFormat],
};

const DEFER: Spec = Spec {
    id: "defer",
    summary: "Report that a task was handed to an outside system",
    http: "POST /v1/tasks/defer",
    grpc: &["/orbit.worker.v1.WorkerService/Defer"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&CREATE_TOKEN, create_token_http)
        .body(Required("CreateCompletionTokenRequest"))
        .returns(&[200], Json("CreateCompletionTokenResponse"))
        .grpc(create_token);
    registry
        .add_http(&DEFER, defer_http)
        .body(Required("DeferRequest"))
        .returns(&[200], Json("ResultResponse"))
        .grpc(defer_grpc);
}

#[derive(Deserialize)]
struct Body {
    token: String,
}

async fn create_token(
    service: Service,
    request: pb::CreateCompletionTokenRequest,
) -> Result<pb::CreateCompletionTokenResponse> {
    service.check_task(&request.token).await?;
    Ok(pb::CreateCompletionTokenResponse { completion_token: service.engine().completion_token(&request.token).await? })
}

async fn create_token_http(service: Service, call: Call) -> Result<Response> {
    let (Empty {}, Body { token }) = (call.query()?, call.json().await?);
    let created = create_token(service, pb::CreateCompletionTokenRequest { token }).await?;
    response::ok(&json!({"completion_token": created.completion_token}))
}

pub(crate) async fn defer(service: &Service, token: &str) -> Result<ResultAnswer> {
    service.check_task(token).await?;
    Ok(service.engine().defer(token).await?)
}

async fn defer_http(service: Service, call: Call) -> Result<Response> {
    let (Empty {}, Body { token }) = (call.query()?, call.json().await?);
    response::ok(&defer(&service, &token).await?)
}

async fn defer_grpc(service: Service, request: pb::DeferRequest) -> Result<pb::ResultResponse> {
    defer(&service, &request.token).await.map(tasks::result_message)
}

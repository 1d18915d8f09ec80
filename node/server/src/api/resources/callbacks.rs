//! The results of deferred tasks, which outside systems report. The completion token is their only credential, so it
//! must never reach a log or an error message.

use orbit_actors::api::ResultAnswer;
use orbit_actors::internal::completion_token_execution;
use orbit_wire::api as pb;
use orbit_wire::worker::FailRequest;

use super::tasks;
use crate::access::audit::Change;
use crate::api::{Registry, Service, task_failure};
use crate::error::{Code, Error, Result};
use crate::grpc;
use crate::operation::{Payloads, Permission, Spec};

const COMPLETE: Spec = Spec {
    id: "completeDeferred",
    summary: "Complete a deferred task; the body is the output",
    http: "POST /v1/callbacks/{token}/complete",
    grpc: &["/orbit.api.v1.OrbitService/CompleteDeferred"],
    permission: Permission::CompletionToken,
    payloads: Payloads::None,
    audit: Some("task-complete"),
    errors: &[Code::NotFound],
};

const FAIL: Spec = Spec {
    id: "failDeferred",
    summary: "Fail a deferred task",
    http: "POST /v1/callbacks/{token}/fail",
    grpc: &["/orbit.api.v1.OrbitService/FailDeferred"],
    permission: Permission::CompletionToken,
    payloads: Payloads::None,
    audit: Some("task-fail"),
    errors: &[Code::NotFound],
};

pub(crate) fn register(registry: &mut Registry<Service>) {
    registry.add(&COMPLETE, complete).any_media_type();
    registry.add(&FAIL, fail).any_media_type();
}

async fn complete(service: Service, request: pb::CompleteDeferredRequest) -> Result<pb::DeferredResultResponse> {
    let change = change(&COMPLETE, &request.token)?;
    let output = grpc::within_budget(request.output, |output| grpc::payload("output", &output, "null")).await?;
    // Refuse an oversized output instead of failing the attempt. Unlike a worker, the caller can react to the refusal:
    // its token stays valid, so it can send a smaller output.
    service.check_payload("output", &output)?;
    respond(&service, &change, service.engine().complete_deferred(&request.token, output).await)
}

async fn fail(service: Service, request: pb::FailDeferredRequest) -> Result<pb::DeferredResultResponse> {
    let change = change(&FAIL, &request.token)?;
    let pb::FailDeferredRequest { token, error_code, error_message, retryable, unknown, details } = request;
    let request = FailRequest { token, error_code, error_message, retryable, unknown, details, ..Default::default() };
    let convert = |request| {
        let failure = tasks::decode_fail(request)?;
        failure.details.iter().try_for_each(|details| service.check_payload("details", details))?;
        task_failure::normalize(failure)
    };
    let failure = grpc::within_budget(request, convert).await?;
    respond(&service, &change, service.engine().fail_deferred(failure).await)
}

/// The audit record of a callback. Refuses a malformed token.
fn change(spec: &Spec, token: &str) -> Result<Change> {
    Ok(Change::of_execution(spec, &completion_token_execution(token).ok_or_else(unknown_token)?))
}

/// The error for every bad token, which does not reveal whether its execution exists.
fn unknown_token() -> Error {
    Error::new(Code::NotFound, "there is no such completion token; send the whole token that the task's handler got")
}

fn respond(
    service: &Service,
    change: &Change,
    result: orbit_actors::error::Result<ResultAnswer>,
) -> Result<pb::DeferredResultResponse> {
    let ResultAnswer { accepted, reason, .. } = match result.map_err(Error::from) {
        Err(error) if error.code == Code::NotFound => return Err(unknown_token()),
        result => result?,
    };
    if accepted {
        service.access().mark_authenticated();
        service.access().record(change, None);
    }
    Ok(pb::DeferredResultResponse { accepted, reason })
}

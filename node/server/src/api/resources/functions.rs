//! The operation with which a worker runs a durable function.

use orbit_actors::internal::FunctionUpdate;
use orbit_wire::worker as pb;

use super::tasks;
use crate::api::{Registry, Service, task_failure};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::grpc;
use crate::operation::{Payloads, Permission, Spec};

const UPDATE: Spec = Spec {
    id: "updateFunction",
    summary: "Add steps to a durable function, and read their results",
    http: "POST /v1/tasks/update-function",
    grpc: &["/orbit.worker.v1.WorkerService/UpdateFunction"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&UPDATE, update);
}

async fn update(service: Service, request: pb::UpdateFunctionRequest) -> Result<pb::UpdateFunctionResponse> {
    service.check_task(&request.token).await?;
    Ok(service.engine().update_function(grpc::within_budget(request, decode).await?).await?)
}

/// Like [`update`], but an error is part of the response.
pub(crate) async fn update_on_stream(
    service: Service,
    request: pb::UpdateFunctionRequest,
) -> pb::UpdateFunctionResponse {
    let request_id = request.request_id;
    update(service, request).await.unwrap_or_else(|error| pb::UpdateFunctionResponse {
        request_id,
        error_code: Some(error.code.as_str().to_owned()),
        error_message: Some(error.message),
        ..Default::default()
    })
}

/// The errors of scopes get the same corrections as those of tasks.
fn decode(mut request: pb::UpdateFunctionRequest) -> Result<FunctionUpdate> {
    for entry in request.entries.iter_mut().filter(|entry| entry.action == "fail" && entry.cause.is_empty()) {
        let pb::FunctionEntry { error_code, error_message, payload: details, .. } = entry.clone();
        let fail = tasks::decode_fail(pb::FailRequest { error_code, error_message, details, ..Default::default() })?;
        let fail = task_failure::normalize(fail)?;
        entry.payload = fail.details.map(|details| details.to_string().into());
        (entry.error_code, entry.error_message) = (fail.error_code, fail.error_message);
    }
    Ok(FunctionUpdate::decode(request)?)
}

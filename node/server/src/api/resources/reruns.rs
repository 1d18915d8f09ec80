//! Starts a new execution with the results of a finished one.

use orbit_wire::api as pb;

use super::commands::check_correction;
use crate::access::audit::Change;
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::grpc;
use crate::operation::{Payloads, Permission, Spec};

/// A rerun also needs the `read` right, because it copies the data of an execution.
const RERUN: Spec = Spec {
    id: "rerunExecution",
    summary: "Start a new execution that keeps the results of a finished one, up to a step",
    http: "POST /v1/executions/{id}/rerun",
    grpc: &["/orbit.api.v1.OrbitService/RerunExecution"],
    permission: Permission::Needs(Right::Start),
    payloads: Payloads::Needed,
    audit: Some("rerun"),
    errors: &[
        Code::InvalidExecutionId,
        Code::InvalidInput,
        Code::NotFound,
        Code::WorkflowNotFound,
        Code::ExecutionExists,
        Code::ExecutionRunning,
        Code::ClusterFormat,
    ],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add_creating(&RERUN, rerun, Some(|response| response.created));
}

async fn rerun(service: Service, mut request: pb::RerunExecutionRequest) -> Result<pb::RerunExecutionResponse> {
    // Generated clients send null for an unset field.
    request.input.take_if(|json| json.is_empty() || *json == "null");
    let result = start(&service, request.clone()).await;
    let (new_execution_id, version) = match &result {
        Ok(started) => (Some(started.execution_id.clone()), Some(started.version.clone())),
        Err(_) => (request.new_execution_id, request.version),
    };
    let change = Change { with_input: request.input.is_some(), ..Change::of_execution(&RERUN, &request.execution_id) };
    service.access().audit(&Change { new_execution_id, version, dry_run: request.dry_run, ..change }, result)
}

async fn start(service: &Service, request: pb::RerunExecutionRequest) -> Result<pb::RerunExecutionResponse> {
    service.access().require(Right::Read)?;
    service.check_execution(&request.execution_id).await?;
    validate::name("from_step", &request.from_step)?;
    request.version.iter().try_for_each(|version| validate::name("version", version))?;
    request.new_execution_id.iter().try_for_each(|id| validate::new_id(id).and_then(|()| service.check_new_id(id)))?;
    let check_input = |mut request: pb::RerunExecutionRequest| {
        if let Some(json) = &mut request.input {
            let input = grpc::payload("input", json, "{}")?;
            check_correction(service, &input)?;
            *json = input.as_str().to_owned().into();
        }
        Ok(request)
    };
    let request = grpc::within_budget(request, check_input).await?;
    Ok(service.engine().rerun_as(&request, &|workflow| service.sees(workflow)).await?)
}

//! Reports what a command would do to an execution.

use bytes::Bytes;
use orbit_wire::api as pb;

use super::commands::audited;
use super::migrations;
use crate::access::audit::Change;
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::grpc;
use crate::operation::{Payloads, Permission, Spec};

const PREVIEW: Spec = Spec {
    id: "previewCommand",
    summary: "Report what a cancel, redrive or signal would do",
    http: "POST /v1/executions/{id}/preview",
    grpc: &["/orbit.api.v1.OrbitService/PreviewCommand"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Needed,
    audit: Some("preview"),
    errors: &[
        Code::InvalidInput,
        Code::InvalidSignal,
        Code::NotFound,
        Code::WorkflowNotFound,
        Code::UnknownSignal,
        Code::ExecutionFinished,
        Code::NotRedrivable,
        Code::NotMigratable,
        Code::ClusterFormat,
    ],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&PREVIEW, preview);
}

async fn preview(service: Service, request: pb::PreviewCommandRequest) -> Result<pb::PreviewCommandResponse> {
    let (version, signal) = (request.version.clone(), request.signal.clone());
    let change = Change { version, signal, ..Change::of_execution(&PREVIEW, &request.execution_id) };
    let preview = async {
        let request = grpc::within_budget(request, |request| validated(&service, request)).await?;
        let may_read = |workflow: &str| service.sees(workflow);
        let outcome = service.access().while_connected(service.engine().preview_as(&request, &may_read)).await?;
        outcome.map_err(|refused| migrations::not_migratable(&refused))
    };
    audited(&service, change, preview).await
}

/// Applies the checks of the command itself, and converts its payloads to UTF-8.
fn validated(service: &Service, mut request: pb::PreviewCommandRequest) -> Result<pb::PreviewCommandRequest> {
    if !["cancel", "redrive", "signal"].contains(&request.action.as_str()) {
        return validate::refused("`action` must be one of cancel, redrive, signal");
    }
    // Treat null as absent, because generated clients send it for an unset field. The exception is the payload of a
    // signal, where null is a valid value.
    request.output.take_if(|json| *json == "null");
    request.input.take_if(|json| json.is_empty() || *json == "null");
    request.payload.take_if(|json| *json == "null" && request.action != "signal");
    let fields = [
        ("force", "cancel", request.force.is_some()),
        ("steps", "redrive", !request.steps.is_empty()),
        ("redrive_action", "redrive", request.redrive_action.is_some()),
        ("output", "redrive", request.output.is_some()),
        ("version", "redrive", request.version.is_some()),
        ("drop_compensations", "redrive", request.drop_compensations.is_some()),
        ("input", "redrive", request.input.is_some()),
        ("change_compensations", "redrive", request.change_compensations.is_some()),
        ("end_attempt", "redrive", request.end_attempt.is_some()),
        ("signal", "signal", request.signal.is_some()),
        ("payload", "signal", request.payload.is_some()),
    ];
    validate::own_fields(&request.action, &fields)?;
    migrations::redrive_target(request.version.as_deref(), request.drop_compensations())?;
    if !request.steps.is_empty() || (request.has_steps && request.action == "redrive") {
        validate::steps(&request.steps)?;
    }
    if request.action == "signal" {
        validate::signal("signal", request.signal())?;
    }
    let pb::PreviewCommandRequest { output, payload, input, .. } = &mut request;
    for (field, json, default) in [("output", output, "null"), ("payload", payload, "{}"), ("input", input, "{}")] {
        let Some(json) = json else { continue };
        let payload = grpc::payload(field, json, default)?;
        service.check_payload(field, &payload)?;
        *json = Bytes::from(payload.as_str().to_owned());
    }
    Ok(request)
}

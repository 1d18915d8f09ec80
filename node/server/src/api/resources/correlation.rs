//! Signals that are addressed by a correlation key.

use orbit_wire::api as pb;

use crate::access::audit::Change;
use crate::api::validate::{self, Bounds};
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::grpc;
use crate::operation::{Payloads, Permission, Spec};

const SIGNALS_PER_RESPONSE: Bounds = Bounds { default: 100, max: 1_000 };

const SIGNAL: Spec = Spec {
    id: "signalByKey",
    summary: "Send a signal to the wait that has its correlation key; the body is the payload",
    http: "POST /v1/signals/{workflow}/{signal}",
    grpc: &["/orbit.api.v1.OrbitService/SignalByKey"],
    permission: Permission::Needs(Right::Signal),
    payloads: Payloads::Redacted,
    audit: Some("signal-by-key"),
    errors: &[
        Code::InvalidSignal,
        Code::WorkflowNotFound,
        Code::UnknownSignal,
        Code::DedupConflict,
        Code::ClusterFormat,
    ],
};

const LIST: Spec = Spec {
    id: "listKeyedSignals",
    summary: "List undelivered keyed signals, or the signals and waits of one key",
    http: "GET /v1/signals/{workflow}",
    grpc: &["/orbit.api.v1.OrbitService/ListKeyedSignals"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::WorkflowNotFound],
};

const DELETE: Spec = Spec {
    id: "deleteKeyedSignals",
    summary: "Delete the payloads of a key's undelivered signals",
    http: "DELETE /v1/signals/{workflow}",
    grpc: &["/orbit.api.v1.OrbitService/DeleteKeyedSignals"],
    permission: Permission::Needs(Right::Delete),
    payloads: Payloads::None,
    audit: Some("delete-signals"),
    errors: &[Code::WorkflowNotFound, Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&SIGNAL, signal);
    registry.add(&LIST, list);
    registry.add(&DELETE, delete);
}

async fn signal(service: Service, request: pb::SignalByKeyRequest) -> Result<pb::SignalByKeyResponse> {
    // Leave the key out of the audit record. It comes from payloads, and may be personal data or a link's secret.
    let (workflow, signal) = (Some(request.workflow.clone()), Some(request.signal.clone()));
    service.access().audit(&Change { workflow, signal, ..Change::of(&SIGNAL) }, send(&service, request).await)
}

async fn send(service: &Service, request: pb::SignalByKeyRequest) -> Result<pb::SignalByKeyResponse> {
    validate::name("workflow", &request.workflow)?;
    service.check_workflow(&request.workflow)?;
    validate::signal("signal", &request.signal)?;
    if request.key.is_empty() {
        return validate::refused("`key` is required; send the correlation key of the wait");
    }
    if let Some(dedup_id) = &request.dedup_id {
        validate::signal("dedup_id", dedup_id)?;
    }
    let normalize = |request: pb::SignalByKeyRequest| {
        let payload = grpc::payload("payload", &request.payload, "{}")?;
        service.check_payload("payload", &payload)?;
        Ok(pb::SignalByKeyRequest { payload: payload.as_str().to_owned().into(), ..request })
    };
    let request = grpc::within_budget(request, normalize).await?;
    Ok(service.engine().signal_by_key(&request).await?)
}

async fn list(service: Service, mut request: pb::ListKeyedSignalsRequest) -> Result<pb::ListKeyedSignalsResponse> {
    validate::name("workflow", &request.workflow)?;
    service.check_workflow(&request.workflow)?;
    // As with execution ids, the `read` right is enough to look up a known key, but listing keys needs `list`.
    if request.key.is_none() {
        service.access().require(Right::List)?;
    }
    request.limit = Some(SIGNALS_PER_RESPONSE.count("limit", request.limit.map(u64::from))? as u32);
    Ok(service.engine().keyed_signals(&request).await?)
}

async fn delete(service: Service, request: pb::DeleteKeyedSignalsRequest) -> Result<pb::DeleteKeyedSignalsResponse> {
    validate::name("workflow", &request.workflow)?;
    service.check_workflow(&request.workflow)?;
    let deleted = service.engine().delete_keyed_signals(&request.workflow, &request.key).await;
    service.access().audit(&Change { workflow: Some(request.workflow), ..Change::of(&DELETE) }, deleted)
}

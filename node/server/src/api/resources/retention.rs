//! Keeping an execution past its retention.

use orbit_wire::api as pb;

use super::commands::audited;
use crate::access::audit::Change;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::operation::{Payloads, Permission, Spec};

const RETAIN: Spec = Spec {
    id: "retainExecution",
    summary: "Keep an execution past its retention, or release it",
    http: "POST /v1/executions/{id}/retain",
    grpc: &["/orbit.api.v1.OrbitService/RetainExecution"],
    permission: Permission::Needs(Right::Retain),
    payloads: Payloads::None,
    audit: Some("retain"),
    errors: &[Code::NotFound, Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&RETAIN, retain);
}

pub(super) fn required(for_ms: Option<u64>) -> Result<u64> {
    for_ms.ok_or_else(|| Error::invalid("`for_ms` is required; 0 releases an execution"))
}

async fn retain(service: Service, request: pb::RetainExecutionRequest) -> Result<pb::RetainExecutionResponse> {
    let execution_id = request.execution_id;
    let retain = async { Ok(service.engine().retain(&execution_id, required(request.for_ms)?).await?) };
    let retained_until_ms = audited(&service, Change::of_execution(&RETAIN, &execution_id), retain).await?;
    Ok(pb::RetainExecutionResponse { execution_id, retained_until_ms })
}

//! The share of the cluster that each workflow uses.

use orbit_wire::api as pb;

use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::Result;
use crate::operation::{Payloads, Permission, Spec};
use crate::telemetry::gauges::file_bytes;

const GET: Spec = Spec {
    id: "getUsage",
    summary: "Get the executions, queued tasks and stored bytes of each workflow",
    http: "GET /v1/usage",
    grpc: &["/orbit.api.v1.OrbitService/GetUsage"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&GET, get);
}

async fn get(service: Service, _: pb::GetUsageRequest) -> Result<pb::Usage> {
    let mut usage = service.engine().usage().await?;
    usage.workflows.retain(|one| service.sees(&one.workflow));
    if let Some(directory) = service.node().data_dir.as_ref().filter(|_| service.sees_all_workflows()) {
        usage.node_log_bytes = Some(file_bytes(&directory.join("log")));
        usage.node_state_bytes = Some(file_bytes(&directory.join("state")));
    }
    Ok(usage)
}

//! The removal of deleted data from the nodes' files.

use orbit_wire::api as pb;

use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::operation::{Payloads, Permission, Spec};

const START: Spec = Spec {
    id: "startErasure",
    summary: "Start removing deleted data from the files of all nodes",
    http: "POST /v1/admin/erasure",
    grpc: &["/orbit.api.v1.OrbitService/StartErasure"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("erase"),
    errors: &[Code::ClusterFormat],
};

const GET: Spec = Spec {
    id: "getErasure",
    summary: "Get the time up to which each node has erased deleted data",
    http: "GET /v1/admin/erasure",
    grpc: &["/orbit.api.v1.OrbitService/GetErasure"],
    permission: Permission::Needs(Right::Inspect),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&START, start);
    registry.add(&GET, get);
}

async fn start(service: Service, _: pb::StartErasureRequest) -> Result<pb::Erasure> {
    Ok(service.engine().start_erasure().await?)
}

async fn get(service: Service, _: pb::GetErasureRequest) -> Result<pb::Erasure> {
    Ok(service.engine().erasure().await?)
}

//! The placement of shard replicas on nodes.

use orbit_wire::api as pb;

use crate::access::audit::Change;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::operation::{Payloads, Permission, Spec};
use crate::replicas::{REPLICA_COUNTS, redundancy_loss};

const GET: Spec = Spec {
    id: "getPlacement",
    summary: "Get the nodes that store each shard",
    http: "GET /v1/cluster/placement",
    grpc: &["/orbit.api.v1.OrbitService/GetClusterPlacement"],
    permission: Permission::Needs(Right::Inspect),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const SET_REPLICAS: Spec = Spec {
    id: "setReplicas",
    summary: "Set the number of replicas per shard",
    http: "PUT /v1/cluster/replicas",
    grpc: &["/orbit.api.v1.OrbitService/SetClusterReplicas"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("replicas-set"),
    errors: &[Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&GET, get);
    registry.add(&SET_REPLICAS, set_replicas);
}

async fn get(service: Service, _: pb::GetClusterPlacementRequest) -> Result<pb::ClusterPlacement> {
    Ok(service.engine().placement().await?)
}

async fn set_replicas(service: Service, request: pb::SetClusterReplicasRequest) -> Result<pb::ClusterPlacement> {
    let result = check_and_set(&service, request).await;
    service.access().audit(&Change { replicas: Some(request.replicas), ..Change::of(&SET_REPLICAS) }, result)
}

async fn check_and_set(service: &Service, request: pb::SetClusterReplicasRequest) -> Result<pb::ClusterPlacement> {
    let pb::SetClusterReplicasRequest { replicas, allow_fewer } = request;
    if !REPLICA_COUNTS.contains(&replicas) {
        return Err(Error::invalid(format!("`replicas` must be 1, 3 or 5, not {replicas}")));
    }
    if !allow_fewer && let Some(loss) = redundancy_loss(service.engine().placement().await?.replicas, replicas) {
        return Err(Error::invalid(format!("{loss}; set `allow_fewer` to confirm")));
    }
    Ok(service.engine().set_replicas(replicas).await?)
}

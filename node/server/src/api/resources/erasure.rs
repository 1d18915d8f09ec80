//! The removal of deleted data from the nodes' files.

use std::time::Duration;

use orbit_actors::internal::spawn_boxed;
use orbit_wire::api as pb;

use crate::access::audit::Change;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::health;
use crate::operation::{Payloads, Permission, Spec};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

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
    let erasure = service.engine().start_erasure().await?;
    let requested_at_ms = erasure.requested_at_ms();
    service.access().record_outcome(&Change::of(&START), "STARTED");
    spawn_boxed(async move {
        let outcome = tokio::select! {
            outcome = await_outcome(&service, requested_at_ms) => outcome,
            () = health::closing(service.node().lifecycle.clone()) => Code::OutcomeUnknown.as_str(),
        };
        service.access().record_outcome(&Change::of(&START), outcome);
    });
    Ok(erasure)
}

/// Waits for the end of an erasure, and returns its outcome for the audit log.
async fn await_outcome(service: &Service, requested_at_ms: u64) -> &'static str {
    loop {
        match service.engine().erasure().await {
            Ok(erasure) if erasure.erased_before_ms() >= requested_at_ms => return "DONE",
            Ok(erasure) if !erasure.running => return "ERASURE_FAILED",
            _ => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

async fn get(service: Service, _: pb::GetErasureRequest) -> Result<pb::Erasure> {
    Ok(service.engine().erasure().await?)
}

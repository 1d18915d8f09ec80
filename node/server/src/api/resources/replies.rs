//! The reply to a signal.

use std::time::Duration;

use orbit_wire::api as pb;

use crate::api::validate::{self, Bounds};
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::operation::{Payloads, Permission, Spec};

const WAIT_MS: Bounds = Bounds { default: 30_000, max: 300_000 };

const WAIT_REPLY: Spec = Spec {
    id: "waitReply",
    summary: "Wait for the reply to a signal",
    http: "GET /v1/executions/{id}/reply",
    grpc: &["/orbit.api.v1.OrbitService/WaitReply"],
    permission: Permission::Needs(Right::Query),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::NotFound, Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&WAIT_REPLY, wait_reply);
}

async fn wait_reply(service: Service, request: pb::WaitReplyRequest) -> Result<pb::WaitReplyResponse> {
    service.check_execution(&request.execution_id).await?;
    if request.run == 0 || request.seq == 0 {
        return validate::refused("give the `run` and `seq` from the response to the signal");
    }
    request.dedup_id.iter().try_for_each(|id| validate::signal("dedup_id", id))?;
    let wait = async {
        tokio::select! {
            reply = service.engine().wait_reply(&request, WAIT_MS.duration(request.wait_ms)) => reply,
            () = service.closing() => service.engine().wait_reply(&request, Duration::ZERO).await,
        }
    };
    service.access().while_connected(wait).await
}

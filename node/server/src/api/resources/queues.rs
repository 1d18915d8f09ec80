//! Task queues.

use orbit_actors::api::QueueSummary;
use orbit_actors::internal::Coverage;
use orbit_wire::api as pb;

use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::Result;
use crate::operation::{Payloads, Permission, Spec};

const LIST: Spec = Spec {
    id: "listQueues",
    summary: "List the task queues that have tasks or a worker",
    http: "GET /v1/queues",
    grpc: &["/orbit.api.v1.OrbitService/ListQueues"],
    permission: Permission::Needs(Right::Inspect),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&LIST, list);
}

async fn list(service: Service, request: pb::ListQueuesRequest) -> Result<pb::ListQueuesResponse> {
    let report = service.engine().queues();
    let (found, unavailable_shards) = service.engine().report(Coverage::of_flag(request.partial), report).await?;
    let queues = found.queues.into_iter().map(queue_message).collect();
    Ok(pb::ListQueuesResponse { queues, unreachable_nodes: found.unreachable_nodes, unavailable_shards })
}

fn queue_message(queue: QueueSummary) -> pb::QueueSummary {
    pb::QueueSummary {
        task_name: queue.task_name,
        contract_version: queue.contract_version,
        language: queue.language,
        backlog: queue.backlog,
        at_least: queue.at_least,
        oldest_age_ms: queue.oldest_age_ms,
        workers: queue.workers,
        free_slots: queue.free_slots,
        running: queue.running,
        oldest_running_ms: queue.oldest_running_ms,
        limited: queue.limited,
        oldest_limited_ms: queue.oldest_limited_ms,
    }
}

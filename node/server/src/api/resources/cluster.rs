//! The cluster: its members, its leaders and its format.

use std::time::Duration;

use axum::response::Response;
use orbit_actors::api::{HeldLeadership, NodeCondition, NodeSummary, PlannedMove, Transferred};
use orbit_actors::engine::{FormatUpgrade, UpgradeMode};
use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};

use crate::access::audit::Change;
use crate::api::registry::Body::{Optional, Required};
use crate::api::registry::Content::Json;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::http::{Call, Empty, Number, response};
use crate::operation::{Payloads, Permission, Spec};

/// Default time for which leadership stays pinned to the target node after a transfer.
const HOLD: Duration = Duration::from_secs(3600);

const GET: Spec = Spec {
    id: "cluster",
    summary: "List the nodes of the cluster",
    http: "GET /v1/cluster",
    grpc: &["/orbit.api.v1.OrbitService/GetCluster"],
    permission: Permission::Needs(Right::Inspect),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const PLAN: Spec = Spec {
    id: "plan",
    summary: "List pending shard moves, optionally as if a node had left",
    http: "GET /v1/cluster/plan",
    grpc: &["/orbit.api.v1.OrbitService/GetClusterPlan"],
    permission: Permission::Needs(Right::Inspect),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::NotFound],
};

const TRANSFER: Spec = Spec {
    id: "transfer",
    summary: "Transfer the leadership of a shard to one of its voters",
    http: "POST /v1/cluster/transfer",
    grpc: &["/orbit.api.v1.OrbitService/TransferLeadership"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("transfer"),
    errors: &[Code::NotFound, Code::ClusterFormat],
};

const LEAVE: Spec = Spec {
    id: "leave",
    summary: "Permanently remove a node from the cluster",
    http: "POST /v1/cluster/leave",
    grpc: &["/orbit.api.v1.OrbitService/LeaveCluster"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("leave"),
    errors: &[Code::NotFound, Code::ClusterFormat],
};

const UPGRADE: Spec = Spec {
    id: "raise",
    summary: "Upgrade the cluster format to the newest this node supports",
    http: "POST /v1/cluster/raise",
    grpc: &["/orbit.api.v1.OrbitService/RaiseCluster"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("raise"),
    errors: &[Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add_http(&GET, get_http).returns(&[200], Json("Cluster")).grpc(get_grpc);
    registry
        .add_http(&PLAN, plan_http)
        .parameters(&["without", "lost"])
        .returns(&[200], Json("ClusterPlan"))
        .grpc(plan_grpc);
    registry
        .add_http(&TRANSFER, transfer_http)
        .body(Required("TransferBody"))
        .returns(&[200], Json("Transferred"))
        .grpc(transfer_grpc);
    registry.add_http(&LEAVE, leave_http).body(Required("LeaveBody")).returns(&[200], Json("Cluster")).grpc(leave_grpc);
    registry
        .add_http(&UPGRADE, upgrade_http)
        .body(Optional("RaiseBody"))
        .returns(&[200], Json("Raised"))
        .grpc(upgrade_grpc);
}

/// The nodes of a cluster.
#[derive(Clone, Debug, Serialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct ClusterState {
    pub cluster: uuid::Uuid,
    pub format: u32,
    pub nodes: Vec<NodeSummary>,
}

pub(crate) async fn get(service: &Service) -> Result<ClusterState> {
    let engine = service.engine();
    let nodes = engine.nodes().await?;
    Ok(ClusterState { cluster: engine.identity().cluster, format: engine.format()?, nodes })
}

async fn get_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Serialize)]
    struct Body {
        #[serde(flatten)]
        state: ClusterState,
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        paused: bool,
    }
    let Empty {} = call.query()?;
    response::ok(&Body { state: get(&service).await?, paused: service.engine().is_paused() })
}

async fn get_grpc(service: Service, _: pb::GetClusterRequest) -> Result<pb::Cluster> {
    let condition = |NodeCondition { disk, disk_used_ratio, clock_ahead_ms, clock_off }| pb::NodeCondition {
        disk: disk.to_owned(),
        disk_used_ratio,
        clock_ahead_ms,
        clock_off,
    };
    let node = |node: NodeSummary| pb::ClusterNode {
        id: node.id,
        name: node.name,
        address: node.address,
        is_this: node.is_this,
        leads: node.leads,
        answers: node.answers,
        joined_at_ms: node.joined_at_ms,
        leaving: node.leaving,
        condition: node.condition.map(condition),
        version: node.version,
        format: node.format,
    };
    let ClusterState { cluster, format, nodes } = get(&service).await?;
    let (nodes, paused) = (nodes.into_iter().map(node).collect(), service.engine().is_paused());
    Ok(pb::Cluster { cluster: cluster.to_string(), nodes, format, paused })
}

async fn plan_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        without: Option<Number>,
        #[serde(default)]
        lost: bool,
    }
    let Query { without, lost } = call.query()?;
    response::ok(&service.engine().plan(without.map(|node| node.0), lost).await?)
}

async fn plan_grpc(service: Service, request: pb::GetClusterPlanRequest) -> Result<pb::ClusterPlan> {
    let planned = |planned: PlannedMove| pb::PlannedMove {
        shard: planned.shard.map(u32::from),
        kind: planned.kind.to_owned(),
        nodes: planned.nodes,
        entries_missing: planned.entries_missing,
        percent: planned.percent,
        waits_for: planned.waits_for,
    };
    let held = |HeldLeadership { shard, node, remaining_ms }| pb::HeldLeadership {
        shard: shard.map(u32::from),
        node,
        remaining_ms,
    };
    let plan = service.engine().plan(request.without, request.lost).await?;
    Ok(pb::ClusterPlan {
        without: plan.without,
        refused: plan.refused,
        moves: plan.moves.into_iter().map(planned).collect(),
        held: plan.held.into_iter().map(held).collect(),
    })
}

pub(crate) async fn transfer(
    service: &Service,
    shard: Option<u32>,
    to: u64,
    hold_ms: Option<u64>,
) -> Result<Transferred> {
    let result = service.engine().transfer(shard, to, hold_ms.map_or(HOLD, Duration::from_millis)).await;
    // The audit log calls the metadata group "above the shards". Keep this text from earlier releases, because programs
    // parse the audit log.
    let group = shard.map_or_else(|| "above the shards".to_owned(), |shard| format!("shard {shard}"));
    service.access().audit(&Change { group: Some(group), ..Change::of_node(&TRANSFER, to) }, result)
}

async fn transfer_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        shard: Option<Number>,
        to: Number,
        hold_ms: Option<Number>,
    }
    let (Empty {}, Body { shard, to, hold_ms }) = (call.query()?, call.json().await?);
    response::ok(&transfer(&service, shard.map(Number::small), to.0, hold_ms.map(|time| time.0)).await?)
}

async fn transfer_grpc(
    service: Service,
    request: pb::TransferLeadershipRequest,
) -> Result<pb::TransferLeadershipResponse> {
    let Transferred { shard, from, to, hold_ms } =
        transfer(&service, request.shard, request.to, request.hold_ms).await?;
    Ok(pb::TransferLeadershipResponse { shard: shard.map(u32::from), from, to, hold_ms })
}

pub(crate) async fn leave(service: &Service, node: u64, lost: bool) -> Result<()> {
    service.access().audit(&Change::of_node(&LEAVE, node.to_string()), service.engine().leave(node, lost).await)
}

async fn leave_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        node_id: Number,
        lost: Option<bool>,
    }
    let (Empty {}, Body { node_id, lost }) = (call.query()?, call.json().await?);
    leave(&service, node_id.0, lost.unwrap_or_default()).await?;
    response::ok(&get(&service).await?)
}

async fn leave_grpc(service: Service, request: pb::LeaveClusterRequest) -> Result<pb::Cluster> {
    leave(&service, request.node_id, request.lost).await?;
    get_grpc(service, pb::GetClusterRequest {}).await
}

pub(crate) async fn upgrade(service: &Service, mode: UpgradeMode) -> Result<FormatUpgrade> {
    let result = service.engine().upgrade_format(mode).await;
    if mode == UpgradeMode::Try {
        service.access().skip_audit();
        return Ok(result?);
    }
    service.access().audit(&Change::of_node(&UPGRADE, service.node().name.as_str()), result)
}

async fn upgrade_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        dry_run: Option<bool>,
    }
    let (Empty {}, Body { dry_run }) = (call.query()?, call.json().await?);
    let request = pb::RaiseClusterRequest { dry_run: dry_run.unwrap_or_default() };
    let pb::RaiseClusterResponse { from, to, raised } = upgrade_grpc(service, request).await?;
    response::ok(&serde_json::json!({ "from": from, "to": to, "raised": raised }))
}

async fn upgrade_grpc(service: Service, request: pb::RaiseClusterRequest) -> Result<pb::RaiseClusterResponse> {
    let mode = if request.dry_run { UpgradeMode::Try } else { UpgradeMode::Do };
    upgrade(&service, mode).await.map(|FormatUpgrade { from, to, raised }| pb::RaiseClusterResponse {
        from,
        to,
        raised,
    })
}

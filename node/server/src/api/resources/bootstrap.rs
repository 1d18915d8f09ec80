//! Creating and joining a cluster. A node that has no data yet serves only these operations and the ones needed to
//! restore a backup.

use axum::response::Response;
use orbit_actors::internal::{BackupSettings, Selection};
use orbit_raft::Identity;
use orbit_wire::api as pb;
use serde_json::json;
use tokio::sync::{mpsc, oneshot, watch};

use crate::api::registry::Body::Optional;
use crate::api::registry::Content::Json;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::http::{Call, Empty, response};
use crate::operation::{Payloads, Permission, Spec};

const INIT: Spec = Spec {
    id: "init",
    summary: "Create a cluster on this node, unless it belongs to one",
    http: "POST /v1/cluster/init",
    grpc: &["/orbit.api.v1.OrbitService/InitCluster"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("init"),
    errors: &[Code::ClusterExists],
};

const JOIN: Spec = Spec {
    id: "joinCluster",
    summary: "Tell a node without data to join a cluster",
    http: "POST /v1/cluster/join",
    grpc: &["/orbit.api.v1.OrbitService/JoinCluster"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("join"),
    errors: &[Code::ClusterExists],
};

/// Registers `init` and `join` on a node that already belongs to a cluster. Such a node must answer these requests too,
/// because a caller cannot know in advance whether a node has data.
pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&INIT, init_member_http)
        .body(Optional("NoBody"))
        .returns(&[200], Json("Founded"))
        .grpc(init_member);
    registry.add(&JOIN, join_member).any_media_type();
}

/// All operations of a node without data.
pub(crate) fn without_data() -> Registry<EmptyNode> {
    let mut registry = Registry::new();
    registry
        .add_http(&INIT, |node, _| async { init_response(init(node, pb::InitClusterRequest {}).await?) })
        .grpc(init);
    registry.add(&JOIN, join).any_media_type();
    super::backups::register_without_data(&mut registry);
    super::restore::register_without_data(&mut registry);
    registry.refuse_others(super::all().specs(), no_cluster);
    registry
}

pub(crate) fn no_cluster() -> Error {
    let message = "this node belongs to no cluster yet; create one with `orbit init`, or set seeds to join one";
    Error::new(Code::NoLeader, message)
}

pub(crate) fn restoring() -> Error {
    Error::new(Code::ClusterExists, "this node is restoring a cluster; wait for it, or restart the node to abandon it")
}

/// An operator's request to a node without data.
pub(crate) enum Command {
    /// Create a cluster.
    Init(InitReply),
    /// Join through these seeds.
    Join(Vec<String>),
    /// Create a cluster from a backup.
    Restore(Box<RestoreRequest>),
}

pub(crate) struct RestoreRequest {
    pub(crate) target: String,
    pub(crate) selection: Selection,
    /// The channel that receives the restore's status once the restore has started.
    pub(crate) reply: oneshot::Sender<Result<pb::Restore>>,
}

/// The state that handlers use on a node that has no data yet.
#[derive(Clone)]
pub(crate) struct EmptyNode {
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) backup: BackupSettings,
    /// The progress of the last restore.
    pub(crate) restore: watch::Receiver<pb::Restore>,
}

/// The reply channel of an `init` request. It receives the node's identity and the seeds that were unreachable.
pub(crate) type InitReply = oneshot::Sender<Result<(Identity, Vec<String>)>>;

pub(super) fn unavailable<T>(_: T) -> Error {
    Error::new(Code::NoLeader, "this node is shutting down or joining a cluster; retry the request")
}

async fn init(node: EmptyNode, _: pb::InitClusterRequest) -> Result<pb::InitClusterResponse> {
    let (reply, result) = oneshot::channel();
    node.commands.send(Command::Init(reply)).await.map_err(unavailable)?;
    result.await.map_err(unavailable)?.map(|(identity, silent_seeds)| init_message(identity, silent_seeds))
}

async fn init_member(service: Service, _: pb::InitClusterRequest) -> Result<pb::InitClusterResponse> {
    Ok(init_message(service.engine().identity(), Vec::new()))
}

async fn init_member_http(service: Service, call: Call) -> Result<Response> {
    let (Empty {}, Empty {}) = (call.query()?, call.json().await?);
    init_response(init_member(service, pb::InitClusterRequest {}).await?)
}

fn init_message(identity: Identity, silent_seeds: Vec<String>) -> pb::InitClusterResponse {
    pb::InitClusterResponse { cluster: identity.cluster.to_string(), node_id: identity.node.0, silent_seeds }
}

fn init_response(message: pb::InitClusterResponse) -> Result<Response> {
    let mut body = json!({"cluster": message.cluster, "node_id": message.node_id});
    if !message.silent_seeds.is_empty() {
        body["silent_seeds"] = message.silent_seeds.into();
    }
    response::ok(&body)
}

async fn join(
    node: EmptyNode,
    pb::JoinClusterRequest { seeds }: pb::JoinClusterRequest,
) -> Result<pb::JoinClusterResponse> {
    if seeds.is_empty() {
        return Err(Error::invalid("`seeds` is empty; give the peer address of at least one node of the cluster"));
    }
    if node.restore.borrow().status == "RUNNING" {
        return Err(restoring());
    }
    node.commands.send(Command::Join(seeds.clone())).await.map_err(unavailable)?;
    Ok(pb::JoinClusterResponse { seeds })
}

async fn join_member(_: Service, _: pb::JoinClusterRequest) -> Result<pb::JoinClusterResponse> {
    Err(Error::new(Code::ClusterExists, "this node belongs to a cluster already; `orbit cluster` shows it"))
}

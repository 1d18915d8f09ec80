//! Cluster control: membership, placement of replicas and leaders, node health and the cluster format.
//!
//! - `bootstrap`: creates a cluster or opens its groups; `join`: the calls of a joining node
//! - `members`: the node list in the metadata group; `membership`, `leave` and `announce` change it
//! - `placer`: chooses the nodes of each group; `placement` stores its choice; `placement_report` shows it to operators
//! - `topology`: the cached node list and placement
//! - `planner`: computes the next move of a group; `rebalancer` performs it; `plan` shows it to operators
//! - `transfer`: manual leadership transfers
//! - `health_monitor`: disks, clocks and reachability; `availability`: the groups that have a quorum
//! - `connectivity`: broken links between running nodes
//! - `readiness`: the groups that a starting node waits for; `move_backoff`: delays moves to a disk that has filled
//! - `upgrade`: upgrades the cluster format

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use orbit_raft::internal::GroupHandle;
use orbit_raft::{Identity, NodeId, PeerClocks};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::error::Error;
use crate::format::Formats;
use crate::peer::PeerClient;
use crate::routing::Router;
use crate::settings::Settings;
use crate::task::spawn_boxed;
use crate::worker_directory::WorkerDirectory;
use availability::Availability;

mod announce;
pub(crate) mod availability;
pub(crate) mod bootstrap;
mod connectivity;
pub(crate) mod health_monitor;
pub(crate) mod join;
mod leave;
pub(crate) mod members;
mod membership;
mod move_backoff;
mod placement;
pub(crate) mod placement_report;
mod placer;
mod plan;
mod planner;
mod readiness;
mod rebalancer;
mod topology;
mod transfer;
pub(crate) mod upgrade;

pub use placement::PlacementOptions;

/// The cluster-control state of this node, shared by its control loops.
pub(crate) struct Cluster {
    router: Arc<Router>,
    workers: Arc<WorkerDirectory>,
    peers: PeerClient,
    settings: Settings,
    options: PlacementOptions,
    identity: Identity,
    started_at: Instant,
    move_backoff: watch::Sender<move_backoff::MoveBackoff>,
    connectivity: watch::Sender<connectivity::Connectivity>,
    topology: Mutex<Arc<topology::Topology>>,
    /// Nodes that a majority of the metadata voters has not reached for `replace_after`.
    dead_nodes: watch::Sender<BTreeSet<NodeId>>,
    /// Leaderships that an operator gave to this node.
    holds: transfer::Holds,
    pub(crate) formats: Formats,
    /// The reason why this node cannot serve requests, if any.
    pub(crate) cut_off: watch::Sender<Option<String>>,
    pub(crate) availability: watch::Sender<Availability>,
    /// Set once the cluster format is too new for this version.
    pub(crate) incompatible: watch::Sender<Option<Error>>,
}

impl Cluster {
    pub(crate) fn new(
        router: Arc<Router>,
        workers: Arc<WorkerDirectory>,
        settings: Settings,
        options: PlacementOptions,
        identity: Identity,
        formats: Formats,
    ) -> Arc<Self> {
        let (topology, dead_nodes, holds, cut_off, availability, incompatible) = Default::default();
        Arc::new(Self {
            peers: router.peers.clone(),
            router,
            workers,
            settings,
            options,
            identity,
            started_at: Instant::now(),
            move_backoff: watch::Sender::default(),
            connectivity: watch::Sender::default(),
            topology,
            dead_nodes,
            holds,
            formats,
            cut_off,
            availability,
            incompatible,
        })
    }

    /// Starts the control loops of the node and the metadata group, which run until they are aborted.
    pub(crate) fn spawn(self: &Arc<Self>, clocks: PeerClocks) -> Vec<JoinHandle<()>> {
        vec![
            spawn_boxed(announce::run(Arc::clone(self), self.meta().clone())),
            spawn_boxed(health_monitor::run(Arc::clone(self), self.settings.disk.clone(), clocks)),
            spawn_boxed(placement::run(Arc::clone(self))),
            self.spawn_for_replica(self.meta().clone()),
        ]
    }

    /// Starts the control loop of one replica, which runs until it is aborted.
    pub(crate) fn spawn_for_replica(self: &Arc<Self>, group: GroupHandle) -> JoinHandle<()> {
        spawn_boxed(rebalancer::run(Arc::clone(self), group))
    }

    /// The Raft groups on this node, the metadata group first.
    pub(crate) fn groups(&self) -> Vec<GroupHandle> {
        let shards = self.router.local_shards().into_iter().map(|shard| shard.context.group.clone());
        std::iter::once(self.meta().clone()).chain(shards).collect()
    }

    fn meta(&self) -> &GroupHandle {
        self.router.definitions.meta()
    }
}

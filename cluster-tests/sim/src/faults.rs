//! The faults of a plan. To add a fault, add a variant to [`Fault`], generate it in [`Fault::any`], and
//! implement it in [`World::begin`] and [`World::end`].

use std::collections::BTreeSet;

use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

use crate::placement::{Crash, MoveStep};
pub use crate::world::World;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::Trouble;

/// Host of all workers.
pub(crate) const WORKERS: &str = "workers";
/// Host of the clients and checkers.
pub(crate) const JUDGE: &str = "judge";
/// Host that sends administrative requests.
pub(crate) const OPERATOR: &str = "operator";

/// A fault with its start and duration. Time counts from when the cluster is ready.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledFault {
    /// The start time.
    pub at_ms: u64,
    /// The duration. Zero for an instantaneous fault.
    pub for_ms: u64,
    /// The fault.
    pub what: Fault,
}

/// An injected fault. Nodes are indexed from 0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    /// A partition between `side` and all other nodes.
    Apart {
        /// The nodes on one side of the partition.
        side: BTreeSet<usize>,
    },
    /// A partition between two nodes. All other nodes reach both.
    Bridge {
        /// The two nodes.
        between: (usize, usize),
    },
    /// A one-way partition.
    Deaf {
        /// The node whose messages are dropped.
        from: usize,
        /// The node that does not receive them.
        to: usize,
    },
    /// High latency between a node and its peers.
    Slow {
        /// The node.
        node: usize,
        /// The maximum latency.
        latency_ms: u64,
    },
    /// High latency between two nodes, so that a message through a third node can overtake theirs.
    SlowLink {
        /// The two nodes.
        between: (usize, usize),
        /// The maximum latency.
        latency_ms: u64,
    },
    /// Packet loss between a node and its peers, which stalls connections.
    Loss {
        /// The node.
        node: usize,
        /// The loss rate.
        per_mille: u32,
    },
    /// A partition between all workers and these nodes. It breaks their streams while tasks are running.
    WorkersApart {
        /// The nodes.
        from: BTreeSet<usize>,
    },
    /// The backup target fails the requests of these nodes.
    TargetDown {
        /// The nodes.
        from: BTreeSet<usize>,
    },
    /// The process is killed. Its writes to the log survive.
    Kill {
        /// The node.
        node: usize,
    },
    /// A power cut. Only a prefix of the unsynced writes survives.
    Power {
        /// The nodes.
        nodes: BTreeSet<usize>,
    },
    /// The disk is replaced by an empty one.
    Wipe {
        /// The node.
        node: usize,
    },
    /// A sync fails. The process must exit without acknowledging anything else.
    SyncFails {
        /// The node.
        node: usize,
    },
    /// Syncs are slow.
    SlowDisk {
        /// The node.
        node: usize,
        /// The duration of a sync.
        sync_us: u64,
    },
    /// The disks of all nodes are too full for any write.
    FullDisks,
    /// The wall clock is skewed.
    Clock {
        /// The node.
        node: usize,
        /// The offset. Negative if the clock is behind.
        ahead_ms: i64,
    },
    /// The wall clock runs fast or slow. It jumps back to the right time when the fault ends.
    Drift {
        /// The node.
        node: usize,
        /// The drift in parts per million. Negative for a slow clock.
        gains_ppm: i64,
    },
    /// A graceful restart.
    Restart {
        /// The node.
        node: usize,
    },
    /// All messages to and from the process are held, then delivered at once. Its own timers keep running.
    Pause {
        /// The node.
        node: usize,
    },
    /// An operator transfers the leadership of a shard to the node.
    Transfer {
        /// The node.
        node: usize,
        /// The shard, from 0.
        shard: u16,
    },
    /// An operator removes the node. It then rejoins as a new node with an empty disk.
    Leave {
        /// The node.
        node: usize,
    },
    /// A graceful restart as a future version, which supports one more cluster format.
    Upgrade {
        /// The node.
        node: usize,
    },
    /// An operator upgrades the cluster format to the newest that this node supports.
    Raise {
        /// The node.
        node: usize,
    },
    /// An operator starts a spare machine, which joins the cluster.
    Join {
        /// The machine.
        node: usize,
    },
    /// An operator removes the node and erases its disk. The machine becomes a spare.
    Remove {
        /// The node.
        node: usize,
    },
    /// An operator sets the number of replicas per shard.
    Replicas {
        /// The number.
        count: usize,
    },
    /// The operator waits until a replica is being moved.
    AwaitMove,
    /// The operator waits until no move is left, and checks the placement.
    Settle,
    /// The operator checks that all shards are available despite the current faults.
    Probe {
        /// The node that gets the requests.
        node: usize,
    },
    /// The next node that performs a step of a move crashes, and restarts shortly after. The fault waits for that step
    /// until the fault phase is over and the operator is done.
    CrashAt {
        /// The step.
        step: MoveStep,
        /// The kind of crash.
        crash: Crash,
    },
}

impl Fault {
    /// A random fault.
    pub(crate) fn any(nodes: usize, may_wipe: bool, rng: &mut SmallRng) -> Self {
        let node = rng.random_range(0..nodes);
        let other = (node + rng.random_range(1..nodes)) % nodes;
        match rng.random_range(0..27) {
            0..3 => {
                let size = rng.random_range(1..nodes);
                Self::Apart { side: (node..node + size).map(|node| node % nodes).collect() }
            }
            3 => Self::Bridge { between: (node, other) },
            4 | 5 => Self::Deaf { from: node, to: other },
            6 => Self::Slow { node, latency_ms: [50, 200, 800][rng.random_range(0..3)] },
            7 => Self::Loss { node, per_mille: rng.random_range(1..100) },
            8..11 => Self::Kill { node },
            11 | 12 => Self::Power { nodes: [node].into() },
            13 => Self::Power { nodes: (0..nodes).collect() },
            14 if may_wipe => Self::Wipe { node },
            20 if may_wipe => Self::Leave { node },
            15 => Self::SyncFails { node },
            16 => Self::SlowDisk { node, sync_us: [20_000, 100_000][rng.random_range(0..2)] },
            17 => Self::Clock { node, ahead_ms: [-3_600_000, -2_000, 400, 2_000, 3_600_000][rng.random_range(0..5)] },
            18 | 19 => Self::Restart { node },
            21 | 22 => Self::Pause { node },
            23 => Self::Drift { node, gains_ppm: [-100_000, -20_000, 500, 20_000, 100_000][rng.random_range(0..5)] },
            25 => Self::WorkersApart { from: [node].into() },
            26 => Self::WorkersApart { from: (0..nodes).collect() },
            _ => Self::Transfer { node, shard: rng.random_range(0..3) },
        }
    }
}

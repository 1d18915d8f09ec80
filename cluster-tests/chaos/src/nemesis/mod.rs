//! Nemeses, which inject faults. Each chooses a [`Fault`] with three actions: one starts the fault, one probes that it
//! took effect, and one heals it.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use orbit_harness::{Node, World};
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use tokio::task::JoinSet;

use crate::cluster::Cluster;
use crate::error::{Error, Result};

pub mod clock;
mod datagrams;
mod delay;
pub mod disk;
mod half_open;
mod loss;
mod membership;
mod partition;
mod process;
mod rolling;
mod transfer;

pub const ALL: &[Nemesis] = &[
    partition::ONE,
    process::KILL,
    loss::PACKET_LOSS,
    disk::POWER_CUT,
    transfer::LEADER_TRANSFER,
    partition::MINORITY,
    process::PAUSE,
    delay::DELAY,
    disk::FULL,
    membership::LEAVE_AND_JOIN,
    partition::RING,
    process::KILL_ALL,
    half_open::HALF_OPEN,
    disk::FAILED_SYNC,
    rolling::RESTART,
    partition::BRIDGE,
    clock::SKEW,
    membership::WIPE,
    partition::ONE_WAY,
    disk::POWER_CUT_ALL,
    rolling::UPGRADE,
    partition::COMPLETE,
];

/// The default duration of a fault. It spans several election timeouts and peer keep-alive intervals.
const DEFAULT_DURATION: Duration = Duration::from_secs(4);

#[derive(Debug)]
pub struct Nemesis {
    pub name: &'static str,
    pub description: &'static str,
    pub family: Family,
    pub requires: Option<Requirement>,
    /// The minimum time for which the fault stays active after its probe succeeded.
    pub duration: Duration,
    /// Chooses the targets and parameters of one fault.
    pub choose: fn(&mut Chooser) -> Box<dyn Fault>,
}

impl Nemesis {
    const fn new(
        name: &'static str,
        description: &'static str,
        family: Family,
        choose: fn(&mut Chooser) -> Box<dyn Fault>,
    ) -> Self {
        Self { name, description, family, requires: None, duration: DEFAULT_DURATION, choose }
    }

    const fn requires(self, requirement: Requirement) -> Self {
        Self { requires: Some(requirement), ..self }
    }

    pub fn runs_on(&self, nodes: usize) -> bool {
        nodes >= 5 || self.requires != Some(Requirement::FiveNodes)
    }

    const fn lasts(self, duration: Duration) -> Self {
        Self { duration, ..self }
    }
}

/// A group of similar nemeses. A two-fault phase takes its nemeses from different families. Faults start in the order
/// of this enum and heal in reverse order. A fault must therefore be able to start, pass its probe and heal while a
/// fault of an earlier family is active.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Family {
    Clock,
    Leadership,
    /// Degrades links without cutting them.
    Link,
    /// Stops or restarts node processes.
    Process,
    Partition,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Requirement {
    FiveNodes,
    /// Disks that can be filled.
    SmallDisk,
    /// Disks that can lose unsynced writes.
    DiskImage,
    PreviousRelease,
}

/// The part of the cluster that may stay unavailable while a fault is active.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    /// No node is unavailable, apart from brief interruptions.
    None,
    Targets,
    /// The fault's targets are unavailable, and the shards' voters change.
    TargetsAndVoters,
    /// The whole cluster is unavailable.
    Total,
}

/// The environment in which a fault acts.
#[derive(Debug)]
pub struct Context<'a> {
    pub world: &'a World,
    pub cluster: Arc<Cluster>,
}

/// One occurrence of a nemesis.
#[async_trait(?Send)]
pub trait Fault {
    /// The affected nodes.
    fn targets(&self) -> Vec<Node>;

    fn outage(&self) -> Outage {
        Outage::Targets
    }

    async fn start(&mut self, context: &Context<'_>) -> Result<()>;

    /// Looks for the fault's effect and returns a description of it. The caller repeats the probe while it returns
    /// `None`.
    async fn probe(&mut self, context: &Context<'_>) -> Result<Option<String>>;

    /// Ends the fault and restarts the nodes that it stopped. The caller waits for the cluster to recover.
    async fn heal(&mut self, context: &Context<'_>) -> Result<()>;
}

/// The seeded source of a fault's targets and parameters.
#[derive(Debug)]
pub struct Chooser {
    pub random: SmallRng,
    pub nodes: Vec<Node>,
    /// The names of the current shard leaders.
    pub leaders: Vec<String>,
}

impl Chooser {
    /// All nodes in random order, except that a shard leader usually comes first.
    fn shuffled(&mut self) -> Vec<Node> {
        let mut nodes = self.nodes.clone();
        nodes.shuffle(&mut self.random);
        if self.random.random_ratio(2, 3) {
            let leader = nodes.iter().position(|node| self.leaders.iter().any(|name| name == node.name()));
            nodes.swap(0, leader.unwrap_or(0));
        }
        nodes
    }

    /// One node, usually a leader.
    fn node(&mut self) -> Node {
        self.shuffled().swap_remove(0)
    }

    fn one_of<T: Copy + Default>(&mut self, values: &[T]) -> T {
        values.choose(&mut self.random).copied().unwrap_or_default()
    }
}

/// A multi-step operator action, such as a rolling restart. It runs in the background while other faults start.
#[derive(Debug, Default)]
struct Procedure(JoinSet<Result<()>>);

impl Procedure {
    fn start(&mut self, steps: impl Future<Output = Result<()>> + Send + 'static) {
        self.0.spawn(steps);
    }

    /// Returns the procedure's error if it has already failed.
    fn check(&mut self) -> Result<()> {
        self.0.try_join_next().map_or(Ok(()), |joined| joined.map_err(|error| Error::Harness(error.to_string()))?)
    }

    async fn finish(&mut self) -> Result<()> {
        self.0.join_next().await.map_or(Ok(()), |joined| joined.map_err(|error| Error::Harness(error.to_string()))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chaos_documentation_lists_every_nemesis() {
        let page = include_str!("../../../../docs/chaos.md");
        for nemesis in ALL {
            assert!(page.contains(&format!("\n| `{}` |", nemesis.name)), "docs/chaos.md lacks {}", nemesis.name);
        }
    }
}

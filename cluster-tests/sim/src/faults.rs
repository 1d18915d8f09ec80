//! What goes wrong, and how it ends. To add a fault: a variant of [`Fault`], a place for it in [`Fault::any`], and what
//! it does in [`World::begin`] and [`World::end`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use orbit_cluster_tests::replica::Watch;
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::machine::{Disks, Machine};
use crate::verdict::Coverage;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::Trouble;

/// The host on which all workers are.
pub(crate) const WORKERS: &str = "workers";
/// Host of the clients and checkers.
pub(crate) const JUDGE: &str = "judge";
/// Host that sends administrative requests.
pub(crate) const OPERATOR: &str = "operator";

/// A fault with its start and duration. Time counts from when the cluster is ready.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledFault {
    /// When it begins.
    pub at_ms: u64,
    /// How long it lasts; what is over at once has no length.
    pub for_ms: u64,
    /// What it is.
    pub what: Fault,
}

/// Something that goes wrong. Nodes are counted from 0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    /// These and the others do not hear each other.
    Apart {
        /// One side.
        side: BTreeSet<usize>,
    },
    /// These two do not hear each other, and all others hear both.
    Bridge {
        /// The two.
        between: (usize, usize),
    },
    /// Nothing that one says arrives at the other; what that says does.
    Deaf {
        /// Who speaks.
        from: usize,
        /// Who does not hear it.
        to: usize,
    },
    /// Everything between a node and the others takes up to so long.
    Slow {
        /// The node.
        node: usize,
        /// How long, ms.
        latency_ms: u64,
    },
    /// Some messages between a node and the others are lost, and connections stall with them.
    Loss {
        /// The node.
        node: usize,
        /// How many of a thousand.
        per_mille: u32,
    },
    /// No worker reaches these, and the streams between them break in the middle of tasks.
    WorkersApart {
        /// The nodes.
        from: BTreeSet<usize>,
    },
    /// The process ends at once; what it had written is there.
    Kill {
        /// The node.
        node: usize,
    },
    /// The power goes: of what was written and not synced a beginning stays.
    Power {
        /// The nodes.
        nodes: BTreeSet<usize>,
    },
    /// The disk is lost, and an empty one is there.
    Wipe {
        /// The node.
        node: usize,
    },
    /// A sync fails: the process must end and say nothing more.
    SyncFails {
        /// The node.
        node: usize,
    },
    /// Syncs take so long.
    SlowDisk {
        /// The node.
        node: usize,
        /// How long, µs.
        sync_us: u64,
    },
    /// The wall clock is wrong by so much.
    Clock {
        /// The node.
        node: usize,
        /// How far it is ahead, ms.
        ahead_ms: i64,
    },
    /// The wall clock goes faster than time does, or slower. Afterwards it is right at once.
    Drift {
        /// The node.
        node: usize,
        /// How much it gains in a million; below 0 it loses.
        gains_ppm: i64,
    },
    /// It is asked to stop, does so in order, and is started again.
    Restart {
        /// The node.
        node: usize,
    },
    /// All messages to and from the process are held, then delivered at once. Its own timers keep running.
    Pause {
        /// The node.
        node: usize,
    },
    /// An operator gives it the leadership of a shard.
    Transfer {
        /// The node.
        node: usize,
        /// The shard, from 0.
        shard: u16,
    },
    /// An operator has it leave. Once it has, it joins as a new one, with an empty disk.
    Leave {
        /// The node.
        node: usize,
    },
    /// It is asked to stop, and started as the version to come, which knows one format more.
    Upgrade {
        /// The node.
        node: usize,
    },
    /// An operator raises the format of the cluster to what this node knows.
    Raise {
        /// The node.
        node: usize,
    },
}

impl Fault {
    /// Any of them.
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

/// The machines and what is between them.
pub struct World {
    /// The simulation.
    pub sim: turmoil::Sim<'static>,
    /// All machines.
    pub machines: Vec<Arc<Machine>>,
    /// Does what is asked for over the interface, until nothing is to go wrong any more.
    operator: Option<mpsc::UnboundedSender<Fault>>,
    /// Those without a process.
    down: BTreeSet<usize>,
    /// Nothing is to go wrong any more: what ends is started again, as whoever looks after processes does.
    healed: bool,
    /// Who led each shard when that was last looked at.
    leaders: BTreeMap<u16, usize>,
    /// The longest way of a message, when nothing is wrong.
    latency_max: Duration,
    sync_us: u64,
    rng: SmallRng,
    /// What the faults have hit.
    pub coverage: Coverage,
    /// What the replicas have said.
    pub watch: Watch,
}

impl std::fmt::Debug for World {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("World").field("down", &self.down).field("coverage", &self.coverage).finish_non_exhaustive()
    }
}

impl World {
    /// A world in which nothing is wrong yet.
    pub(crate) fn new(
        sim: turmoil::Sim<'static>,
        machines: Vec<Arc<Machine>>,
        plan: &crate::Plan,
        operator: mpsc::UnboundedSender<Fault>,
    ) -> Self {
        let latency_max = Duration::from_millis(plan.latency_max_ms);
        let (sync_us, rng) = (plan.sync_us, SmallRng::seed_from_u64(plan.seed ^ 1));
        let (down, leaders, coverage) = (BTreeSet::new(), BTreeMap::new(), Coverage::default());
        let (operator, healed, watch) = (Some(operator), false, Watch::default());
        let world = Self { sim, machines, operator, down, healed, leaders, latency_max, sync_us, rng, coverage, watch };
        world.machines.iter().for_each(|machine| machine.disks().log.sync_us.store(sync_us, Ordering::Relaxed));
        world
    }

    fn name(&self, node: usize) -> &str {
        &self.machines[node].name
    }

    /// Each pair of a node and one of the others.
    fn around(&self, node: usize) -> impl Iterator<Item = (&str, &str)> {
        let others = (0..self.machines.len()).filter(move |other| *other != node);
        others.map(move |other| (self.name(node), self.name(other)))
    }

    /// Links of a node to its peers, workers and clients.
    fn all_links(&self, node: usize) -> impl Iterator<Item = (&str, &str)> {
        self.around(node).chain([WORKERS, JUDGE, OPERATOR].map(|client| (self.name(node), client)))
    }

    fn resume(&self, node: usize) {
        self.all_links(node).for_each(|(a, b)| self.sim.release(a, b));
    }

    /// A fault begins.
    pub(crate) fn begin(&mut self, fault: &Fault) {
        match fault {
            Fault::Apart { side } => {
                for leader in self.leaders().into_values() {
                    let with = if side.contains(&leader) { side.len() } else { self.machines.len() - side.len() };
                    let in_majority = 2 * with > self.machines.len();
                    self.coverage.leaders_in_majority += u64::from(in_majority);
                    self.coverage.leaders_in_minority += u64::from(!in_majority);
                }
                self.across_partition(side, |sim, a, b| sim.partition(a, b));
            }
            Fault::Bridge { between: (a, b) } => self.sim.partition(self.name(*a), self.name(*b)),
            Fault::Deaf { from, to } => self.sim.partition_oneway(self.name(*from), self.name(*to)),
            Fault::Slow { node, latency_ms } => {
                let latency = Duration::from_millis(*latency_ms);
                self.around(*node).for_each(|(a, b)| self.sim.set_link_max_message_latency(a, b, latency));
            }
            Fault::Loss { node, per_mille } => self.lose(*node, f64::from(*per_mille) / 1_000.0),
            Fault::WorkersApart { from } => from.iter().for_each(|node| self.sim.partition(WORKERS, self.name(*node))),
            Fault::Kill { node } => self.crash(*node, false),
            Fault::Power { nodes } => nodes.iter().for_each(|node| self.crash(*node, true)),
            Fault::Wipe { node } => {
                self.crash(*node, false);
                self.empty(*node);
                self.coverage.disks_lost += 1;
            }
            Fault::SyncFails { node } => self.machines[*node].disks().log.fails.store(true, Ordering::Relaxed),
            Fault::SlowDisk { node, sync_us } => {
                self.machines[*node].disks().log.sync_us.store(*sync_us, Ordering::Relaxed);
            }
            Fault::Clock { node, ahead_ms } => self.machines[*node].clock.set_ahead_ms(*ahead_ms),
            Fault::Drift { node, gains_ppm } => self.machines[*node].clock.set_gain(self.sim.elapsed(), *gains_ppm),
            Fault::Restart { node } => self.machines[*node].stop.notify_one(),
            Fault::Upgrade { node } => {
                self.machines[*node].newer.store(true, Ordering::Relaxed);
                self.machines[*node].stop.notify_one();
            }
            Fault::Pause { node } => {
                self.coverage.leaders_paused += u64::from(self.leads(*node));
                self.all_links(*node).for_each(|(a, b)| self.sim.hold(a, b));
            }
            // Whoever does it lives as long as the simulation.
            Fault::Transfer { .. } | Fault::Leave { .. } | Fault::Raise { .. } => {
                self.operator.iter().for_each(|operator| _ = operator.send(fault.clone()));
            }
        }
    }

    /// It ends.
    pub(crate) fn end(&mut self, fault: &Fault) {
        match fault {
            Fault::Apart { side } => self.across_partition(side, |sim, a, b| sim.repair(a, b)),
            Fault::Bridge { between: (a, b) } => self.sim.repair(self.name(*a), self.name(*b)),
            Fault::Deaf { from, to } => self.sim.repair_oneway(self.name(*from), self.name(*to)),
            Fault::Slow { node, .. } => {
                let latency = self.latency_max;
                self.around(*node).for_each(|(a, b)| self.sim.set_link_max_message_latency(a, b, latency));
            }
            Fault::Loss { node, .. } => self.lose(*node, 0.0),
            Fault::WorkersApart { from } => from.iter().for_each(|node| self.sim.repair(WORKERS, self.name(*node))),
            Fault::Kill { node } | Fault::Wipe { node } | Fault::Restart { node } | Fault::Upgrade { node } => {
                self.start(*node);
            }
            Fault::Power { nodes } => nodes.iter().for_each(|node| self.start(*node)),
            Fault::SyncFails { node } => self.machines[*node].disks().log.fails.store(false, Ordering::Relaxed),
            Fault::SlowDisk { node, .. } => {
                self.machines[*node].disks().log.sync_us.store(self.sync_us, Ordering::Relaxed);
            }
            Fault::Clock { node, .. } => self.machines[*node].clock.set_ahead_ms(0),
            Fault::Drift { node, .. } => self.machines[*node].clock.set_gain(self.sim.elapsed(), 0),
            Fault::Pause { node } => self.resume(*node),
            Fault::Transfer { .. } | Fault::Leave { .. } | Fault::Raise { .. } => {}
        }
    }

    /// Ends everything that is wrong, also what overlapping faults have left behind.
    pub(crate) fn heal(&mut self) {
        self.healed = true;
        self.operator = None;
        for node in 0..self.machines.len() {
            for (a, b) in self.around(node) {
                self.sim.repair(a, b);
                self.sim.set_link_max_message_latency(a, b, self.latency_max);
            }
            self.sim.repair(WORKERS, self.name(node));
            self.lose(node, 0.0);
            self.machines[node].disks().log.fails.store(false, Ordering::Relaxed);
            self.machines[node].disks().log.sync_us.store(self.sync_us, Ordering::Relaxed);
            self.machines[node].clock.set_ahead_ms(0);
            self.machines[node].clock.set_gain(self.sim.elapsed(), 0);
            self.resume(node);
            self.start(node);
        }
    }

    /// Which node leads each shard, as far as any does.
    fn leaders(&self) -> BTreeMap<u16, usize> {
        let leads = |(node, machine): (usize, &Arc<Machine>)| {
            let shards = machine.engine().map(|engine| engine.shards()).unwrap_or_default();
            shards.into_iter().filter(|shard| shard.role == "leader").map(move |shard| (shard.id, node))
        };
        self.machines.iter().enumerate().flat_map(leads).collect()
    }

    fn leads(&self, node: usize) -> bool {
        self.leaders().values().any(|leader| *leader == node)
    }

    /// What is done ten times a second.
    pub(crate) fn look_around(&mut self) {
        self.count_leaders();
        self.machines.iter().flat_map(|machine| machine.replicas()).for_each(|replica| self.watch.look(replica));
        if self.healed {
            // One that was asked to stop before ends when it comes to it.
            (0..self.machines.len()).for_each(|node| self.start(node));
        }
    }

    /// Counts the shards that are led by another node than when this was last asked.
    fn count_leaders(&mut self) {
        for (shard, leader) in self.leaders() {
            let before = self.leaders.insert(shard, leader);
            self.coverage.leader_changes += u64::from(before.is_some_and(|before| before != leader));
        }
    }

    /// Ends processes whose storage has failed, and those whose nodes have left, and starts them again.
    pub(crate) fn look_after(&mut self) {
        for node in 0..self.machines.len() {
            if self.machines[node].failed.load(Ordering::Relaxed) {
                self.crash(node, true);
                self.start(node);
            }
            if self.machines[node].left.swap(false, Ordering::Relaxed) {
                self.coverage.left += 1;
                self.crash(node, false);
                self.empty(node);
                self.start(node);
            }
        }
    }

    /// Whoever sets a node up anew takes the version to come: the cluster may need it by then.
    fn empty(&self, node: usize) {
        self.machines[node].newer.store(true, Ordering::Relaxed);
        *self.machines[node].disks() = Disks::default();
        self.machines[node].disks().log.sync_us.store(self.sync_us, Ordering::Relaxed);
    }

    fn across_partition(&self, side: &BTreeSet<usize>, act: impl Fn(&turmoil::Sim<'static>, &str, &str)) {
        for one in side {
            for other in (0..self.machines.len()).filter(|other| !side.contains(other)) {
                act(&self.sim, self.name(*one), self.name(other));
            }
        }
    }

    fn lose(&mut self, node: usize, rate: f64) {
        let links: Vec<_> = self.around(node).map(|(a, b)| (a.to_owned(), b.to_owned())).collect();
        for (a, b) in links {
            self.sim.set_link_fail_rate(a.as_str(), b.as_str(), rate);
        }
    }

    /// The process ends, and with the power also what was not synced.
    fn crash(&mut self, node: usize, power: bool) {
        if !self.down.insert(node) {
            return;
        }
        let machine = Arc::clone(&self.machines[node]);
        *(if self.leads(node) { &mut self.coverage.leaders_hit } else { &mut self.coverage.others_hit }) += 1;
        self.sim.crash(machine.name.as_str());
        machine.ended();
        let disks = machine.disks();
        let unsynced = [disks.log.rows.unsynced_batches(), disks.state.unsynced_batches()];
        let mut kept = unsynced.map(|batches| self.rng.random_range(0..=batches));
        if !power {
            // The log's WAL survives the process. The state has none.
            kept[0] = unsynced[0];
        }
        disks.log.rows.cut_power(kept[0]);
        disks.state.cut_power(kept[1]);
        self.coverage.writes_lost += (unsynced[0] - kept[0] + unsynced[1] - kept[1]) as u64;
    }

    fn start(&mut self, node: usize) {
        let name = self.name(node).to_owned();
        // One that was asked to stop may have ended, or not yet.
        if self.down.remove(&node) || !self.sim.is_host_running(name.as_str()) {
            self.machines[node].ended();
            self.sim.bounce(name.as_str());
        }
    }
}

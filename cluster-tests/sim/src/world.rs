//! Fault injection and healing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::mpsc;

use crate::faults::{Fault, JUDGE, OPERATOR, WORKERS};
use crate::machine::{Disks, Machine, lock};
use crate::placement::observer::Observer;
use crate::placement::{Crash, MoveStep};
use crate::verdict::Coverage;

/// The machines and the network.
pub struct World {
    /// The simulation.
    pub sim: turmoil::Sim<'static>,
    /// All machines.
    pub machines: Vec<Arc<Machine>>,
    /// The channel to the simulated operator, which carries out membership, leadership and format changes through the
    /// API. `None` after the faults are healed.
    operator: Option<mpsc::UnboundedSender<Fault>>,
    /// Nodes whose process is not running.
    down: BTreeSet<usize>,
    /// True after healing. From then on, a node that exits is restarted, as by a supervisor.
    healed: bool,
    /// The leader of each shard at the last sample.
    leaders: BTreeMap<u16, usize>,
    /// The maximum message latency without faults.
    latency_max: Duration,
    sync_us: u64,
    rng: SmallRng,
    /// Counts the situations that the faults produced.
    pub coverage: Coverage,
    observer: Arc<Mutex<Observer>>,
    /// The crashes that wait for a step of a move.
    pub(crate) crashes: Vec<(MoveStep, Crash)>,
    /// The nodes that an entry of `crashes` has stopped since the last sample.
    interrupted: Vec<usize>,
}

impl std::fmt::Debug for World {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("World").field("down", &self.down).field("coverage", &self.coverage).finish_non_exhaustive()
    }
}

impl World {
    /// Creates a world without faults.
    pub(crate) fn new(
        sim: turmoil::Sim<'static>,
        machines: Vec<Arc<Machine>>,
        plan: &crate::Plan,
        operator: mpsc::UnboundedSender<Fault>,
        observer: Arc<Mutex<Observer>>,
    ) -> Self {
        machines.iter().for_each(|machine| machine.disks().log.sync_us.store(plan.sync_us, Ordering::Relaxed));
        Self {
            sim,
            machines,
            operator: Some(operator),
            down: BTreeSet::new(),
            healed: false,
            leaders: BTreeMap::new(),
            latency_max: Duration::from_millis(plan.latency_max_ms),
            sync_us: plan.sync_us,
            rng: SmallRng::seed_from_u64(plan.seed ^ 1),
            coverage: Coverage::default(),
            observer,
            crashes: Vec::new(),
            interrupted: Vec::new(),
        }
    }

    fn name(&self, node: usize) -> &str {
        &self.machines[node].name
    }

    /// Links of a node to its peers.
    fn peer_links(&self, node: usize) -> impl Iterator<Item = (&str, &str)> {
        let others = (0..self.machines.len()).filter(move |other| *other != node);
        others.map(move |other| (self.name(node), self.name(other)))
    }

    /// Links of a node to its peers, workers and clients.
    fn all_links(&self, node: usize) -> impl Iterator<Item = (&str, &str)> {
        self.peer_links(node).chain([WORKERS, JUDGE, OPERATOR].map(|client| (self.name(node), client)))
    }

    fn resume(&self, node: usize) {
        self.all_links(node).for_each(|(a, b)| self.sim.release(a, b));
    }

    fn set_disks_full(&self, is_full: bool) {
        self.machines.iter().for_each(|machine| machine.is_disk_full.store(is_full, Ordering::Relaxed));
    }

    fn set_target_down(&self, node: usize, is_down: bool) {
        self.machines[node].store.is_down.store(is_down, Ordering::Relaxed);
    }

    fn count_partitioned_leaders(&mut self, side: &BTreeSet<usize>) {
        for (shard, leader) in self.leaders() {
            let voters = lock(&self.observer).voters(shard);
            let with = voters.iter().filter(|voter| side.contains(voter) == side.contains(&leader)).count();
            let in_majority = 2 * with > voters.len();
            self.coverage.leaders_in_majority += u64::from(in_majority);
            self.coverage.leaders_in_minority += u64::from(!in_majority);
        }
    }

    /// Injects a fault.
    pub(crate) fn begin(&mut self, fault: &Fault) {
        match fault {
            Fault::Apart { side } => {
                self.count_partitioned_leaders(side);
                self.across_partition(side, |sim, a, b| sim.partition(a, b));
            }
            Fault::Bridge { between: (a, b) } => self.sim.partition(self.name(*a), self.name(*b)),
            Fault::Deaf { from, to } => self.sim.partition_oneway(self.name(*from), self.name(*to)),
            Fault::Slow { node, latency_ms } => {
                let latency = Duration::from_millis(*latency_ms);
                self.peer_links(*node).for_each(|(a, b)| self.sim.set_link_max_message_latency(a, b, latency));
            }
            Fault::SlowLink { between: (a, b), latency_ms } => {
                self.sim.set_link_max_message_latency(self.name(*a), self.name(*b), Duration::from_millis(*latency_ms));
            }
            Fault::Loss { node, per_mille } => self.lose(*node, f64::from(*per_mille) / 1_000.0),
            Fault::WorkersApart { from } => from.iter().for_each(|node| self.sim.partition(WORKERS, self.name(*node))),
            Fault::TargetDown { from } => from.iter().for_each(|node| self.set_target_down(*node, true)),
            Fault::Kill { node } => self.crash(*node, Crash::Kill),
            Fault::Power { nodes } => nodes.iter().for_each(|node| self.crash(*node, Crash::Power)),
            Fault::Wipe { node } => {
                self.crash(*node, Crash::Kill);
                self.wipe(*node);
                self.coverage.disks_lost += 1;
            }
            Fault::SyncFails { node } => self.machines[*node].disks().log.fails.store(true, Ordering::Relaxed),
            Fault::SlowDisk { node, sync_us } => {
                self.machines[*node].disks().log.sync_us.store(*sync_us, Ordering::Relaxed);
            }
            Fault::FullDisks => self.set_disks_full(true),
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
            Fault::CrashAt { step, crash } => {
                // Discard earlier steps.
                lock(&self.observer).state_steps();
                self.crashes.push((*step, *crash));
            }
            // Ignore a send error: the operator runs until the simulation ends.
            Fault::Transfer { .. }
            | Fault::Leave { .. }
            | Fault::Raise { .. }
            | Fault::Join { .. }
            | Fault::Remove { .. }
            | Fault::Replicas { .. }
            | Fault::AwaitMove
            | Fault::Settle
            | Fault::Probe { .. } => {
                self.operator.iter().for_each(|operator| _ = operator.send(fault.clone()));
            }
        }
    }

    /// Heals a fault.
    pub(crate) fn end(&mut self, fault: &Fault) {
        match fault {
            Fault::Apart { side } => self.across_partition(side, |sim, a, b| sim.repair(a, b)),
            Fault::Bridge { between: (a, b) } => self.sim.repair(self.name(*a), self.name(*b)),
            Fault::Deaf { from, to } => self.sim.repair_oneway(self.name(*from), self.name(*to)),
            Fault::Slow { node, .. } => {
                let latency = self.latency_max;
                self.peer_links(*node).for_each(|(a, b)| self.sim.set_link_max_message_latency(a, b, latency));
            }
            Fault::SlowLink { between: (a, b), .. } => {
                self.sim.set_link_max_message_latency(self.name(*a), self.name(*b), self.latency_max);
            }
            Fault::Loss { node, .. } => self.lose(*node, 0.0),
            Fault::WorkersApart { from } => from.iter().for_each(|node| self.sim.repair(WORKERS, self.name(*node))),
            Fault::TargetDown { from } => from.iter().for_each(|node| self.set_target_down(*node, false)),
            Fault::Kill { node } | Fault::Wipe { node } | Fault::Restart { node } | Fault::Upgrade { node } => {
                self.start(*node);
            }
            Fault::Power { nodes } => nodes.iter().for_each(|node| self.start(*node)),
            Fault::SyncFails { node } => self.machines[*node].disks().log.fails.store(false, Ordering::Relaxed),
            Fault::SlowDisk { node, .. } => {
                self.machines[*node].disks().log.sync_us.store(self.sync_us, Ordering::Relaxed);
            }
            Fault::FullDisks => self.set_disks_full(false),
            Fault::Clock { node, .. } => self.machines[*node].clock.set_ahead_ms(0),
            Fault::Drift { node, .. } => self.machines[*node].clock.set_gain(self.sim.elapsed(), 0),
            Fault::Pause { node } => self.resume(*node),
            Fault::Transfer { .. }
            | Fault::Leave { .. }
            | Fault::Raise { .. }
            | Fault::Join { .. }
            | Fault::Remove { .. }
            | Fault::Replicas { .. }
            | Fault::AwaitMove
            | Fault::Settle
            | Fault::Probe { .. }
            | Fault::CrashAt { .. } => {}
        }
    }

    /// Heals all faults, including any effects that overlapping faults have left behind.
    pub(crate) fn heal(&mut self) {
        self.healed = true;
        self.operator = None;
        self.set_disks_full(false);
        for node in 0..self.machines.len() {
            for (a, b) in self.peer_links(node) {
                self.sim.repair(a, b);
                self.sim.set_link_max_message_latency(a, b, self.latency_max);
            }
            self.sim.repair(WORKERS, self.name(node));
            self.lose(node, 0.0);
            self.set_target_down(node, false);
            self.machines[node].disks().log.fails.store(false, Ordering::Relaxed);
            self.machines[node].disks().log.sync_us.store(self.sync_us, Ordering::Relaxed);
            self.machines[node].clock.set_ahead_ms(0);
            self.machines[node].clock.set_gain(self.sim.elapsed(), 0);
            self.resume(node);
            self.start(node);
        }
    }

    /// The leading node of each shard that has one.
    fn leaders(&self) -> BTreeMap<u16, usize> {
        let leads = |(node, machine): (usize, &Arc<Machine>)| machine.led_shards().map(move |shard| (shard, node));
        self.machines.iter().enumerate().flat_map(leads).collect()
    }

    fn leads(&self, node: usize) -> bool {
        self.leaders().values().any(|leader| *leader == node)
    }

    /// Samples the leaders and replicas. Runs ten times per simulated second.
    pub(crate) fn sample_replicas(&mut self) {
        self.count_leaders();
        lock(&self.observer).sample();
        std::mem::take(&mut self.interrupted).into_iter().for_each(|node| self.start(node));
        if self.healed {
            // Start any stopped node: a graceful stop that began before healing may have finished only now.
            (0..self.machines.len()).for_each(|node| self.start(node));
        }
    }

    /// Checks the writes of the last simulation step, and injects the crashes that waited for them.
    pub(crate) fn follow_moves(&mut self) {
        let mut steps = lock(&self.observer).log_steps();
        if !self.crashes.is_empty() {
            steps.extend(lock(&self.observer).state_steps());
        }
        for (node, step) in steps {
            let waiting = self.crashes.iter().position(|(awaited, _)| *awaited == step);
            let Some(position) = waiting.filter(|_| !self.down.contains(&node)) else { continue };
            let (_, crash) = self.crashes.remove(position);
            tracing::info!(target: "sim", node = self.name(node), ?step, ?crash, "a move is interrupted");
            lock(&self.observer).cover(&step.case());
            self.crash(node, crash);
            self.interrupted.push(node);
        }
    }

    /// Counts the leader changes since the last call.
    fn count_leaders(&mut self) {
        for (shard, leader) in self.leaders() {
            let before = self.leaders.insert(shard, leader);
            self.coverage.leader_changes += u64::from(before.is_some_and(|before| before != leader));
        }
    }

    /// Restarts nodes whose storage has failed or that have left the cluster.
    pub(crate) fn supervise(&mut self) {
        for node in 0..self.machines.len() {
            if self.machines[node].failed.load(Ordering::Relaxed) {
                self.crash(node, Crash::Power);
                self.start(node);
            }
            if self.machines[node].left.swap(false, Ordering::Relaxed) {
                self.coverage.left += 1;
                self.crash(node, Crash::Kill);
                self.wipe(node);
                self.start(node);
            }
        }
    }

    /// Wipes a node's disks. The node restarts as the future version, because the cluster format may have been upgraded
    /// by now.
    fn wipe(&self, node: usize) {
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
        let links: Vec<_> = self.peer_links(node).map(|(a, b)| (a.to_owned(), b.to_owned())).collect();
        for (a, b) in links {
            self.sim.set_link_fail_rate(a.as_str(), b.as_str(), rate);
        }
    }

    /// Kills a node's process.
    fn crash(&mut self, node: usize, crash: Crash) {
        if !self.down.insert(node) {
            return;
        }
        let machine = Arc::clone(&self.machines[node]);
        *(if self.leads(node) { &mut self.coverage.leaders_hit } else { &mut self.coverage.others_hit }) += 1;
        lock(&self.observer).sample_memberships(&machine);
        self.sim.crash(machine.name.as_str());
        machine.ended();
        let disks = machine.disks();
        let unsynced = [disks.log.rows.unsynced_batches(), disks.state.unsynced_batches()];
        let mut kept = unsynced.map(|batches| self.rng.random_range(0..=batches));
        match crash {
            // Keep all unsynced log writes: the log database has a WAL, so they survive a kill. The state database has
            // no WAL, so it may still lose writes.
            Crash::Kill => kept[0] = unsynced[0],
            Crash::Power => {}
            Crash::PowerBeforeWrite => kept = [0, 0],
        }
        disks.log.rows.cut_power(kept[0]);
        disks.state.cut_power(kept[1]);
        self.coverage.writes_lost += (unsynced[0] - kept[0] + unsynced[1] - kept[1]) as u64;
    }

    fn start(&mut self, node: usize) {
        let name = self.name(node).to_owned();
        // Do not restart a node that is still in its graceful stop.
        if self.down.remove(&node) || !self.sim.is_host_running(name.as_str()) {
            self.machines[node].ended();
            lock(&self.observer).restart(&self.machines[node]);
            self.sim.bounce(name.as_str());
        }
    }
}

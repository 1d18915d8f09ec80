//! The plan that a seed generates: the cluster, the network, the load and the fault schedule.

use std::time::Duration;

use orbit_harness::load::schedules;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

use crate::backup::BackupPlan;
use crate::bank::BankPlan;
use crate::faults::{Fault, ScheduledFault};
use crate::placement::{Crash, MoveStep, Origin, PlacementPlan};
use crate::scale::MeasurementPlan;

/// Duration of the fault phase, in simulated time.
const FAULT_PHASE_MS: u64 = 20_000;
/// A commit of this size has room for any one event of the load, but not for many of its decisions.
pub(crate) const SMALL_COMMIT_BYTES: usize = 5_000;

/// The description of one run. It can be saved, edited or shrunk, and run again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The seed of all random choices.
    pub seed: u64,
    /// Number of nodes at the start.
    pub nodes: usize,
    /// Number of shards.
    pub shards: u16,
    /// Number of callers. Each runs one execution at a time.
    pub callers: usize,
    /// Number of additional callers that contend for shared executions.
    pub contestants: usize,
    /// Number of random workflow documents to run.
    pub documents: usize,
    /// Number of workers. Each connects to a different node first.
    pub workers: usize,
    /// Maximum message latency without faults.
    pub latency_max_ms: u64,
    /// Duration of a log sync.
    pub sync_us: u64,
    /// Number of log entries between snapshots. After a snapshot, the log keeps a quarter of this number.
    pub snapshot_every: u64,
    /// Duration of the fault phase, from when the cluster is ready.
    pub trouble_ms: u64,
    /// The backups, if the cluster takes any.
    #[serde(default)]
    pub backups: Option<BackupPlan>,
    /// True if the load includes schedules and delayed starts.
    #[serde(default)]
    pub schedules: bool,
    /// True if the load includes migrations.
    #[serde(default)]
    pub migrations: bool,
    /// True if the load includes concurrency and rate limits.
    #[serde(default)]
    pub limits: bool,
    /// True if the load includes keyed signals, deferred tasks and streams.
    #[serde(default)]
    pub callbacks: bool,
    /// A limit for the commits of executions, so low that the load reaches it.
    #[serde(default)]
    pub commit_bytes_max: Option<usize>,
    /// Scales the size limits of runs down, and adds a workload that must reach each.
    #[serde(default)]
    pub small_sizes: bool,
    /// Adds a tenant with a backlog, and small tenants that must not starve.
    #[serde(default)]
    pub tenants: bool,
    /// The placement of replicas.
    #[serde(default)]
    pub placement: PlacementPlan,
    /// The measurement after healing, if there is one.
    #[serde(default)]
    pub measurement: Option<MeasurementPlan>,
    /// The shops, if this is a bank run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<BankPlan>,
    /// The fault schedule.
    pub faults: Vec<ScheduledFault>,
}

impl Plan {
    /// Generates the plan for a seed.
    #[must_use]
    pub fn of(seed: u64) -> Self {
        let mut rng = SmallRng::seed_from_u64(seed);
        let nodes = [3, 3, 3, 3, 4, 5][rng.random_range(0..6)];
        let count = rng.random_range(3..=12);
        let mut plan = Self {
            seed,
            nodes,
            shards: rng.random_range(1..=3),
            // Keep the load light, so that runs are short and faults hit the cluster in more varied states.
            callers: rng.random_range(1..=3),
            contestants: rng.random_range(0..=2),
            documents: 0,
            workers: rng.random_range(2..=4),
            latency_max_ms: [2, 8, 8, 25][rng.random_range(0..4)],
            sync_us: [200, 1_000, 5_000][rng.random_range(0..3)],
            snapshot_every: [40, 200, 10_000][rng.random_range(0..3)],
            trouble_ms: FAULT_PHASE_MS,
            ..Self::default()
        };
        // Lose at most one disk, because an acknowledged write may be on only two disks. A node that leaves counts as a
        // lost disk.
        let mut may_wipe = true;
        // Only one node ever has a wrong clock, because a majority of wrong clocks would define the cluster's time.
        let wrong_clock = rng.random_range(0..nodes);
        for _ in 0..count {
            let at_ms = rng.random_range(0..FAULT_PHASE_MS * 3 / 4);
            let for_ms = [200, 1_000, 3_000, 8_000][rng.random_range(0..4)] + rng.random_range(0..500);
            let mut what = Fault::any(nodes, may_wipe, &mut rng);
            if let Fault::Clock { node, .. } | Fault::Drift { node, .. } = &mut what {
                *node = wrong_clock;
            }
            may_wipe &= !matches!(what, Fault::Wipe { .. } | Fault::Leave { .. });
            plan.faults.push(ScheduledFault { at_ms, for_ms, what });
        }
        let upgrades = rng.random_ratio(1, 4);
        if upgrades {
            plan.faults.extend(upgrade(nodes, &mut rng));
        }
        plan.documents = [0, 0, 3, 9][rng.random_range(0..4)];
        // Never combine backups with an upgrade, because this version cannot restore a backup that has the future
        // format.
        if !upgrades && rng.random_ratio(1, 6) {
            plan.backups = Some(BackupPlan::any(&mut rng));
            // Remove one caller to keep the load light, because backup runs add a client that sends messages between
            // shards.
            plan.callers -= 1;
            plan.faults.extend((0..2).map(|_| target_outage(nodes, &mut rng)));
        }
        plan.schedules = rng.random_ratio(1, 3);
        // The schedules replace a caller, to keep the load light.
        plan.callers -= usize::from(plan.schedules && plan.callers > 1);
        // Migrations, limits and callbacks also replace a caller each.
        plan.migrations = plan.callers > 0 && rng.random_ratio(1, 3);
        plan.callers -= usize::from(plan.migrations);
        plan.limits = rng.random_ratio(1, 3);
        plan.callers -= usize::from(plan.limits && plan.callers > 0);
        plan.callbacks = rng.random_ratio(1, 3);
        plan.callers -= usize::from(plan.callbacks && plan.callers > 0);
        plan.add_placement(&mut rng);
        plan.commit_bytes_max = rng.random_ratio(1, 5).then_some(SMALL_COMMIT_BYTES);
        plan.faults.sort_by_key(|trouble| trouble.at_ms);
        plan
    }

    /// Chooses the cluster's origin, and in a third of the seeds makes its replicas move.
    fn add_placement(&mut self, rng: &mut SmallRng) {
        let is_upgraded = rng.random_ratio(1, 4);
        self.placement.origin = if is_upgraded { Origin::Upgraded } else { Origin::New };
        if !rng.random_ratio(1, 3) {
            return;
        }
        self.shards += 1;
        // The clients that read moving shards replace a caller.
        self.callers -= usize::from(self.callers > 1);
        self.placement.spares = rng.random_range(1..=3);
        self.placement.zones = [0, 0, 2, 3][rng.random_range(0..4)];
        self.placement.replace_after_ms = rng.random_ratio(1, 2).then_some(2_000);
        let machines = self.nodes + self.placement.spares;
        let mut orders: Vec<_> = (self.nodes..machines).map(|node| Fault::Join { node }).collect();
        orders.extend(is_upgraded.then_some(Fault::Replicas { count: 3 }));
        // Reduce to one replica or remove a node only if the plan loses no disk. A lost disk could hold a shard's only
        // replica, and it blocks other removals until the operator removes its node.
        let keeps_disks = !self.faults.iter().any(|it| matches!(it.what, Fault::Wipe { .. } | Fault::Leave { .. }));
        match rng.random_range(0..4) {
            0 if keeps_disks => orders.extend([1, 3].map(|count| Fault::Replicas { count })),
            1 | 2 if keeps_disks => orders.push(Fault::Remove { node: rng.random_range(0..machines) }),
            _ => orders.extend([5, 3].map(|count| Fault::Replicas { count })),
        }
        let mut times_ms: Vec<_> = orders.iter().map(|_| rng.random_range(0..FAULT_PHASE_MS * 3 / 4)).collect();
        times_ms.sort_unstable();
        let orders = times_ms.into_iter().zip(orders);
        self.faults.extend(orders.map(|(at_ms, what)| ScheduledFault { at_ms, for_ms: 0, what }));
        for crash in [Crash::Kill, Crash::Power, Crash::PowerBeforeWrite] {
            let what = Fault::CrashAt { step: MoveStep::ALL[rng.random_range(0..MoveStep::ALL.len())], crash };
            self.faults.push(ScheduledFault { at_ms: rng.random_range(0..FAULT_PHASE_MS / 2), for_ms: 0, what });
        }
    }

    /// True if there are more machines than a shard usually has replicas.
    pub(crate) fn has_remote_shards(&self) -> bool {
        self.nodes + self.placement.spares > 3
    }

    /// Maximum difference between the clocks of two shards.
    pub(crate) fn skew_ms(&self) -> u64 {
        let is_faulty = self.faults.iter().any(|fault| matches!(fault.what, Fault::Clock { .. } | Fault::Drift { .. }));
        if is_faulty { schedules::FAULTY_SKEW_MS } else { schedules::SKEW_MS }
    }

    /// Raft settings with snapshots frequent enough to occur in a short run.
    pub(crate) fn replication(&self) -> orbit_raft::Settings {
        orbit_raft::Settings {
            snapshot_every: self.snapshot_every,
            log_kept: self.snapshot_every / 4,
            purge_batch: 1,
            deadline: Duration::from_secs(5),
            ..orbit_raft::Settings::default()
        }
    }
}

/// An outage of the backup target, for one node or for all.
fn target_outage(nodes: usize, rng: &mut SmallRng) -> ScheduledFault {
    let from = if rng.random_ratio(1, 2) { [rng.random_range(0..nodes)].into() } else { (0..nodes).collect() };
    let (at_ms, for_ms) = (rng.random_range(0..FAULT_PHASE_MS * 3 / 4), rng.random_range(100..4_000));
    ScheduledFault { at_ms, for_ms, what: Fault::TargetDown { from } }
}

/// Schedules a rolling upgrade to the future version, which sometimes skips one node. An operator requests the cluster
/// format upgrade twice: once before all nodes are upgraded, and once at the end.
fn upgrade(nodes: usize, rng: &mut SmallRng) -> Vec<ScheduledFault> {
    let step_ms = FAULT_PHASE_MS * 3 / 4 / nodes as u64;
    let upgraded = nodes - usize::from(rng.random_ratio(1, 3));
    let upgrades = (0..upgraded).map(|node| ScheduledFault {
        at_ms: step_ms * node as u64,
        for_ms: rng.random_range(1_000..3_000),
        what: Fault::Upgrade { node },
    });
    let mut faults: Vec<_> = upgrades.collect();
    for at_ms in [rng.random_range(step_ms..FAULT_PHASE_MS / 2), FAULT_PHASE_MS * 7 / 8, FAULT_PHASE_MS * 15 / 16] {
        faults.push(ScheduledFault { at_ms, for_ms: 0, what: Fault::Raise { node: 0 } });
    }
    faults
}

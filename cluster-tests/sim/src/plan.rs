//! What a seed means: the cluster, the network, the load, and what goes wrong when.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use serde::{Deserialize, Serialize};

use crate::faults::{Fault, ScheduledFault};

/// How long things go wrong, in simulated time.
const TROUBLE_MS: u64 = 20_000;

/// One run. It may be written down, changed by hand or by shrinking, and run again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// Where it came from; every further choice follows from it.
    pub seed: u64,
    /// How many nodes.
    pub nodes: usize,
    /// How many shards.
    pub shards: u16,
    /// How many callers, each with one execution after the other.
    pub callers: usize,
    /// How many of them go for what others want, too.
    pub contestants: usize,
    /// How many random documents there are, whose executions are started one after the other.
    pub documents: usize,
    /// How many workers, each at another node first.
    pub workers: usize,
    /// The longest way of a message, when nothing is wrong, ms.
    pub latency_max_ms: u64,
    /// How long a sync of a log takes, µs.
    pub sync_us: u64,
    /// After how many entries a group makes its state durable; it keeps a quarter of that behind it.
    pub snapshot_every: u64,
    /// For how long things go wrong, from when the cluster stands, ms.
    pub trouble_ms: u64,
    /// What goes wrong.
    pub faults: Vec<ScheduledFault>,
}

impl Plan {
    /// The plan of a seed.
    #[must_use]
    pub fn of(seed: u64) -> Self {
        let mut rng = SmallRng::seed_from_u64(seed);
        let nodes = [3, 3, 3, 3, 4, 5][rng.random_range(0..6)];
        let count = rng.random_range(3..=12);
        let mut plan = Self {
            seed,
            nodes,
            shards: rng.random_range(1..=3),
            // Who does little in a run leaves room for more runs, and for faults to meet something else.
            callers: rng.random_range(1..=3),
            contestants: rng.random_range(0..=2),
            documents: 0,
            workers: rng.random_range(2..=4),
            latency_max_ms: [2, 8, 8, 25][rng.random_range(0..4)],
            sync_us: [200, 1_000, 5_000][rng.random_range(0..3)],
            snapshot_every: [40, 200, 10_000][rng.random_range(0..3)],
            trouble_ms: TROUBLE_MS,
            faults: Vec::new(),
        };
        // One disk may be lost for good: what was acknowledged is on more than one, not on more than two. A node that
        // leaves takes its own along.
        let mut may_wipe = true;
        // Where most clocks are wrong, theirs is the time. So one of them is, and always the same.
        let wrong_clock = rng.random_range(0..nodes);
        for _ in 0..count {
            let at_ms = rng.random_range(0..TROUBLE_MS * 3 / 4);
            let for_ms = [200, 1_000, 3_000, 8_000][rng.random_range(0..4)] + rng.random_range(0..500);
            let mut what = Fault::any(nodes, may_wipe, &mut rng);
            if let Fault::Clock { node, .. } | Fault::Drift { node, .. } = &mut what {
                *node = wrong_clock;
            }
            may_wipe &= !matches!(what, Fault::Wipe { .. } | Fault::Leave { .. });
            plan.faults.push(ScheduledFault { at_ms, for_ms, what });
        }
        if rng.random_ratio(1, 4) {
            plan.faults.extend(upgrade(nodes, &mut rng));
        }
        plan.faults.sort_by_key(|trouble| trouble.at_ms);
        plan.documents = [0, 0, 3, 9][rng.random_range(0..4)];
        plan
    }

    /// How the replication is tuned: snapshots come often enough to matter in a short run.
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

/// One node after the other gets the version to come, perhaps all but one. An operator raises the format too early, and
/// again when it is time.
fn upgrade(nodes: usize, rng: &mut SmallRng) -> Vec<ScheduledFault> {
    let step_ms = TROUBLE_MS * 3 / 4 / nodes as u64;
    let upgraded = nodes - usize::from(rng.random_ratio(1, 3));
    let upgrades = (0..upgraded).map(|node| ScheduledFault {
        at_ms: step_ms * node as u64,
        for_ms: rng.random_range(1_000..3_000),
        what: Fault::Upgrade { node },
    });
    let mut faults: Vec<_> = upgrades.collect();
    for at_ms in [rng.random_range(step_ms..TROUBLE_MS / 2), TROUBLE_MS * 7 / 8, TROUBLE_MS * 15 / 16] {
        faults.push(ScheduledFault { at_ms, for_ms: 0, what: Fault::Raise { node: 0 } });
    }
    faults
}

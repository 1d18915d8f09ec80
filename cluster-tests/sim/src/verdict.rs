//! The result and coverage of a run.

use std::collections::BTreeMap;

use orbit_cluster_tests::race;
use orbit_harness::load::{callbacks, limits, migrations};
use serde::{Deserialize, Serialize};

use crate::scale::Measurement;
use crate::{Plan, placement};

/// The kinds of client operation in [`Coverage::operations`].
const OPERATIONS: [&str; 8] = ["start", "signal", "query", "cancel", "wait", "history", "list", "schedule"];

/// Counts of the situations that a run exercised. A passing run with low counts proves little.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// Crashes of a node that led a shard.
    pub leaders_hit: u64,
    /// Crashes of a node that led no shard.
    pub others_hit: u64,
    /// Shard leaders that a partition left without a majority.
    pub leaders_in_minority: u64,
    /// Shard leaders on the majority side of a partition.
    pub leaders_in_majority: u64,
    /// Shard leaders that were paused.
    pub leaders_paused: u64,
    /// Changes of shard leader.
    pub leader_changes: u64,
    /// Snapshots installed from peers. Those on disks that were later wiped are not counted.
    pub snapshots_installed: u64,
    /// Disks that were lost.
    pub disks_lost: u64,
    /// Nodes that left the running cluster.
    pub left: u64,
    /// Runs in which the cluster format was upgraded.
    pub raised: u64,
    /// Unsynced batches that were lost in crashes.
    pub writes_lost: u64,
    /// Restore points that were restored and checked.
    pub restores: u64,
    /// Messages between executions that were in transit at the checked restore points.
    pub messages_restored: u64,
    /// Executions that were started and have ended.
    pub executions: u64,
    /// Tasks that workers received.
    pub hand_overs: u64,
    /// Results that were accepted.
    pub results: u64,
    /// Successful client operations, by kind.
    pub operations: BTreeMap<String, u64>,
    /// Number of times that each race outcome occurred.
    pub orders: BTreeMap<String, u64>,
    /// Checked migrations, by case.
    #[serde(default)]
    pub migrations: BTreeMap<String, u64>,
    /// Commands and failed attempts of limited executions, by case.
    #[serde(default)]
    pub limits: BTreeMap<String, u64>,
    /// Keyed signals, deferred tasks and streams, by case.
    #[serde(default)]
    pub callbacks: BTreeMap<String, u64>,
    /// Moves of replicas and crashes during them, by case.
    #[serde(default)]
    pub moves: BTreeMap<String, u64>,
    /// Payments of a bank run, by outcome.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub payments: BTreeMap<String, u64>,
    /// Orders of a bank run, by each pair of features that met in them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pairs: BTreeMap<String, u64>,
}

impl Coverage {
    /// The situations that never occurred, although a large batch of runs should cover each.
    #[must_use]
    pub fn missing(&self) -> Vec<&'static str> {
        let counts = [
            ("a leader that was hit", self.leaders_hit),
            ("a node that was hit and led nothing", self.others_hit),
            ("a leader in the minority", self.leaders_in_minority),
            ("a leader in the majority", self.leaders_in_majority),
            ("a leader that stood still", self.leaders_paused),
            ("another leader", self.leader_changes),
            ("a snapshot that was installed", self.snapshots_installed),
            ("a lost disk", self.disks_lost),
            ("a node that left", self.left),
            ("a format that was raised", self.raised),
            ("writes that were lost with the power", self.writes_lost),
            ("a restore point with a message in transit", self.messages_restored),
        ];
        let counted =
            |counts: &BTreeMap<String, u64>, what: &'static str| (what, counts.get(what).copied().unwrap_or(0));
        let orders = race::PAIRS.as_flattened().iter().map(|order| counted(&self.orders, order));
        let operations = OPERATIONS.iter().map(|kind| counted(&self.operations, kind));
        counts
            .into_iter()
            .chain(orders)
            .chain(operations)
            .chain(migrations::CASES.map(|case| counted(&self.migrations, case)))
            .chain(limits::CASES.map(|case| counted(&self.limits, case)))
            .chain(callbacks::CASES.map(|case| counted(&self.callbacks, case)))
            .chain(placement::CASES.map(|case| counted(&self.moves, case)))
            .filter(|(_, count)| *count == 0)
            .map(|(what, _)| what)
            .collect()
    }
}

impl std::ops::Add<&Self> for Coverage {
    type Output = Self;

    fn add(self, more: &Self) -> Self {
        let sum = |mut one: BTreeMap<String, u64>, other: &BTreeMap<String, u64>| {
            other.iter().for_each(|(what, count)| *one.entry(what.clone()).or_default() += count);
            one
        };
        Self {
            orders: sum(self.orders, &more.orders),
            operations: sum(self.operations, &more.operations),
            migrations: sum(self.migrations, &more.migrations),
            limits: sum(self.limits, &more.limits),
            callbacks: sum(self.callbacks, &more.callbacks),
            moves: sum(self.moves, &more.moves),
            payments: sum(self.payments, &more.payments),
            pairs: sum(self.pairs, &more.pairs),
            left: self.left + more.left,
            raised: self.raised + more.raised,
            leaders_hit: self.leaders_hit + more.leaders_hit,
            others_hit: self.others_hit + more.others_hit,
            leaders_in_minority: self.leaders_in_minority + more.leaders_in_minority,
            leaders_in_majority: self.leaders_in_majority + more.leaders_in_majority,
            leaders_paused: self.leaders_paused + more.leaders_paused,
            leader_changes: self.leader_changes + more.leader_changes,
            snapshots_installed: self.snapshots_installed + more.snapshots_installed,
            disks_lost: self.disks_lost + more.disks_lost,
            writes_lost: self.writes_lost + more.writes_lost,
            restores: self.restores + more.restores,
            messages_restored: self.messages_restored + more.messages_restored,
            executions: self.executions + more.executions,
            hand_overs: self.hand_overs + more.hand_overs,
            results: self.results + more.results,
        }
    }
}

/// The outcome of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// No violation was found.
    Valid,
    /// A violation was found.
    Invalid,
    /// The run did too little work to count, or missed a case that its plan requires.
    Unknown,
}

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// The seed of its plan.
    pub seed: u64,
    /// The outcome.
    pub outcome: Outcome,
    /// The violations.
    pub faults: Vec<String>,
    /// The coverage.
    pub coverage: Coverage,
    /// The duration, in simulated time.
    pub simulated_ms: u64,
    /// A hash of all histories. The same plan gives the same hash.
    pub digest: String,
    /// The traffic and latency, if the plan measures them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measurement: Option<Measurement>,
}

impl Verdict {
    /// Creates a verdict, deriving the outcome from the violations and the coverage.
    #[must_use]
    pub fn of(plan: &Plan, faults: Vec<String>, coverage: Coverage, simulated_ms: u64, digest: String) -> Self {
        let outcome = match () {
            () if !faults.is_empty() => Outcome::Invalid,
            () if coverage.executions < 10 || coverage.results < 10 => Outcome::Unknown,
            () if !plan.placement.required.iter().all(|case| coverage.moves.contains_key(case)) => Outcome::Unknown,
            () => Outcome::Valid,
        };
        Self { seed: plan.seed, outcome, faults, coverage, simulated_ms, digest, measurement: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_coverage_is_listed() {
        let once = |names: &[&str]| names.iter().map(|name| ((*name).to_owned(), 1)).collect();
        let one = Coverage {
            leaders_hit: 1,
            others_hit: 1,
            leaders_in_minority: 1,
            leaders_in_majority: 1,
            leaders_paused: 1,
            leader_changes: 1,
            snapshots_installed: 1,
            disks_lost: 1,
            raised: 1,
            writes_lost: 1,
            messages_restored: 1,
            orders: once(race::PAIRS.as_flattened()),
            operations: once(&OPERATIONS),
            migrations: once(&migrations::CASES),
            limits: once(&limits::CASES),
            callbacks: once(&callbacks::CASES),
            moves: once(&placement::CASES),
            ..Coverage::default()
        };
        assert_eq!(one.missing(), ["a node that left"]);
        let two = one + &Coverage { left: 1, ..Coverage::default() };
        assert_eq!(two.missing(), [""; 0]);
        assert_eq!(
            Coverage::default().missing().len(),
            12 + 6 + 3 + OPERATIONS.len() + migrations::CASES.len() + limits::CASES.len() + callbacks::CASES.len()
        );
    }
}

//! Counts what a run exercised. A run without violations is valid only if it exercised enough.

use std::collections::BTreeMap;

use orbit_cluster_tests::operation::Operation;
use orbit_cluster_tests::race;
use orbit_cluster_tests::report::{CheckerResult, FaultWindow};
use orbit_harness::load::{callbacks, limits, migrations};
use serde::{Deserialize, Serialize};

use crate::workload::functions;

pub const OPERATIONS_UNDER_FAULTS: &str = "successful operations under faults";
pub const EXECUTIONS: &str = "executions";
pub const TASK_RESULTS: &str = "accepted task results";
pub const MAJORITY_CHECKS: &str = "phases in which the majority served";
pub const DELETED_REPLICAS: &str = "replicas deleted after a move";
pub const LEADER_CHANGES: &str = "leader changes";
pub const LEADERS_HIT: &str = "leaders hit";
pub const LEADERS_SPARED: &str = "leaders spared";
pub const LEADERS_IN_MINORITY: &str = "leaders in a minority partition";
pub const LEADERS_IN_MAJORITY: &str = "leaders in a majority partition";

/// The minimum coverage counts that each run must reach.
const RUN_MINIMUMS: [(&str, u64); 3] = [(OPERATIONS_UNDER_FAULTS, 30), (EXECUTIONS, 10), (TASK_RESULTS, 10)];
/// The cases that a series of runs must cover, in addition to both outcomes of each race and the workloads' cases.
const SERIES_CASES: [&str; 6] =
    [MAJORITY_CHECKS, LEADER_CHANGES, LEADERS_HIT, LEADERS_SPARED, LEADERS_IN_MINORITY, LEADERS_IN_MAJORITY];

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Coverage(pub BTreeMap<String, u64>);

impl Coverage {
    pub fn add(&mut self, name: &str, count: u64) {
        *self.0.entry(name.to_owned()).or_default() += count;
    }

    pub fn add_all(&mut self, counts: &BTreeMap<String, u64>) {
        counts.iter().for_each(|(name, count)| self.add(name, *count));
    }

    pub fn count(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// Checks the coverage of one run. The verdict is unknown if a fault's probe failed or a count is too low.
    pub fn check(&self, windows: &[FaultWindow]) -> CheckerResult {
        let unconfirmed = windows.iter().filter(|window| !window.probe.confirmed);
        let mut gaps: Vec<_> = unconfirmed.map(|window| format!("{} had no proven effect", window.nemesis)).collect();
        let low = RUN_MINIMUMS.into_iter().filter(|(name, minimum)| self.count(name) < *minimum);
        gaps.extend(low.map(|(name, minimum)| format!("{} of {minimum} required {name}", self.count(name))));
        if gaps.is_empty() {
            CheckerResult::new("coverage", format!("{} faults with a proven effect", windows.len()), Vec::new())
        } else {
            CheckerResult::unknown("coverage", gaps.join("; "))
        }
    }

    /// The required cases that a series of runs has not covered.
    pub fn missing(&self) -> Vec<&'static str> {
        let cases =
            SERIES_CASES.iter().chain(race::PAIRS.as_flattened()).chain(&migrations::CASES).chain(&limits::CASES);
        cases.chain(&callbacks::CASES).chain(&functions::CASES).copied().filter(|name| self.count(name) == 0).collect()
    }
}

/// The number of successful operations that began and ended within one fault window.
pub fn under_faults(operations: &[Operation], windows: &[FaultWindow]) -> u64 {
    let within = |operation: &Operation, window: &FaultWindow| {
        window.span.start_ns <= operation.call_ns && operation.return_ns.is_some_and(|end| end <= window.span.end_ns)
    };
    let successful = operations.iter().filter(|operation| operation.status.is_some_and(|status| status < 300));
    successful.filter(|operation| windows.iter().any(|window| within(operation, window))).count() as u64
}

#[cfg(test)]
mod tests {
    use orbit_cluster_tests::report::{Probe, Span, Verdict};
    use serde_json::json;

    use super::*;

    fn window(probe: Probe) -> [FaultWindow; 1] {
        [FaultWindow::new("kill", Vec::new(), Span::new(10, 20), probe)]
    }

    #[test]
    fn run_with_too_few_operations_or_an_unconfirmed_fault_does_not_pass() {
        let mut coverage = Coverage::default();
        RUN_MINIMUMS.iter().for_each(|(name, minimum)| coverage.add(name, *minimum));
        assert_eq!(coverage.check(&window(Probe::confirmed(""))).verdict, Verdict::Valid);
        assert_eq!(coverage.check(&window(Probe::unconfirmed(""))).verdict, Verdict::Unknown);
        coverage.0.insert(OPERATIONS_UNDER_FAULTS.to_owned(), 29);
        assert_eq!(coverage.check(&window(Probe::confirmed(""))).verdict, Verdict::Unknown);
    }

    #[test]
    fn operations_under_faults_are_the_successes_inside_a_fault_window() {
        let operations = [(11, 19, 200), (9, 19, 200), (11, 21, 200), (11, 19, 404)].map(|(call, end, status)| {
            let line = json!({"process": 0, "name": "query", "key": "x", "input": null, "outcome": "answered",
                "call_ns": call, "return_ns": end, "status": status});
            serde_json::from_value(line).unwrap()
        });
        assert_eq!(under_faults(&operations, &window(Probe::confirmed(""))), 1);
    }
}

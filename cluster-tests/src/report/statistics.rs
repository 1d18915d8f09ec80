//! Counts and latency percentiles of operations.

use crate::operation::{Operation, Outcome};

use super::Span;

/// The outcomes, in the order of tables and legends.
pub(super) const OUTCOMES: [Outcome; 3] = [Outcome::Answered, Outcome::Refused, Outcome::Unknown];

/// A summary of some operations.
#[derive(Debug)]
pub(super) struct Statistics {
    /// The number of operations for each of [`OUTCOMES`].
    pub(super) counts: [usize; 3],
    /// Latencies of the answered operations, ascending.
    latencies_ns: Vec<u64>,
}

impl Statistics {
    pub(super) fn of(operations: &[&Operation]) -> Self {
        let with = |outcome| operations.iter().filter(move |operation| operation.outcome == outcome);
        let mut latencies_ns: Vec<_> = with(Outcome::Answered).map(|one| Span::of(one).length_ns()).collect();
        latencies_ns.sort_unstable();
        Self { counts: OUTCOMES.map(|outcome| with(outcome).count()), latencies_ns }
    }

    /// The nearest-rank percentile of the latency of answered operations.
    pub(super) fn percentile_ns(&self, percent: usize) -> Option<u64> {
        let rank = (self.latencies_ns.len() * percent).div_ceil(100);
        self.latencies_ns.get(rank.checked_sub(1)?).copied()
    }
}

//! Fits responses into the size limit, measured as encoded JSON.

use std::collections::BTreeMap;
use std::io;

use serde::Serialize;
use workflow::internal::CollectTree;

use super::ANSWER_BYTES_MAX;
use crate::api::{ExecutionState, RunPage, UnitState};

/// Room for the fields that are not measured, such as counts and cursors.
const RESERVED_BYTES: usize = 16 << 10;

/// The bytes that a response may still take.
#[derive(Debug)]
pub(super) struct Budget(usize);

impl Budget {
    pub(super) fn new() -> Self {
        Self(ANSWER_BYTES_MAX - RESERVED_BYTES)
    }

    /// Subtracts the size of `value` and its separator from the budget. Returns false, and subtracts nothing, if they
    /// do not fit.
    pub(super) fn take(&mut self, value: &impl Serialize) -> bool {
        self.take_bytes(json_bytes(value))
    }

    fn take_bytes(&mut self, bytes: usize) -> bool {
        self.0.checked_sub(bytes + 1).map(|left| self.0 = left).is_some()
    }

    /// The number of leading items that fit into one response. The first item is included even if it is too large, so
    /// that paging always advances.
    pub(super) fn leading<T: Serialize>(items: impl IntoIterator<Item = T>) -> usize {
        let (mut budget, mut items) = (Self::new(), items.into_iter());
        match items.next() {
            None => 0,
            Some(first) if !budget.take(&first) => 1,
            Some(_) => 1 + items.take_while(|item| budget.take(item)).count(),
        }
    }
}

pub(super) fn json_bytes(value: &impl Serialize) -> usize {
    struct Counter(usize);
    impl io::Write for Counter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 += bytes.len();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let mut counter = Counter(0);
    // Ignore the result: the counter cannot fail, and a value that cannot be encoded is reported when the response is
    // sent.
    let _ = serde_json::to_writer(&mut counter, value);
    counter.0
}

/// Moves the runs that do not fit to the next page.
pub(crate) fn fit_runs(mut page: RunPage) -> RunPage {
    let rest = page.runs.split_off(Budget::leading(&page.runs));
    RunPage { next: rest.first().map(|run| run.run).or(page.next), ..page }
}

/// Trims an execution's state to the response size limit. Space goes first to the error, then to unfinished units,
/// finished units, the output and the input. Returns the number of units removed.
pub(super) fn fit_state(state: &mut ExecutionState) -> usize {
    let (input, output) = (state.input.take(), state.output.take());
    let units = std::mem::take(&mut state.units);
    let mut budget = Budget(Budget::new().0.saturating_sub(json_bytes(state)));
    let total = units.len();
    let (finished, unfinished): (BTreeMap<String, UnitState>, _) =
        units.into_iter().partition(|(_, unit)| unit.finished_at_ms.is_some());
    state.units = unfinished.into_iter().chain(finished).filter(|unit| budget.take(unit)).collect_tree();
    let keeps_output = output.as_ref().is_none_or(|output| budget.take_bytes(output.len()));
    let keeps_input = input.as_ref().is_none_or(|input| budget.take_bytes(input.len()));
    state.omitted.extend((!keeps_input).then_some("input"));
    state.omitted.extend((!keeps_output).then_some("output"));
    (state.input, state.output) = (input.filter(|_| keeps_input), output.filter(|_| keeps_output));
    total - state.units.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::RunSummary;

    fn page(runs: usize) -> RunPage {
        let at_ms = 1_800_000_000_000;
        let run = |run| RunSummary { run, status: "CONTINUED", created_at_ms: at_ms, finished_at_ms: Some(at_ms) };
        RunPage { runs: (1..).take(runs).map(run).collect(), next: None }
    }

    #[test]
    fn a_list_of_runs_is_truncated_only_at_the_response_size_limit() {
        assert_eq!(fit_runs(page(30_000)), page(30_000));
        let cut = fit_runs(page(RunPage::RUNS_MAX));
        assert!(json_bytes(&cut) <= ANSWER_BYTES_MAX);
        assert_eq!(cut.next, cut.runs.last().map(|last| last.run + 1));
    }
}

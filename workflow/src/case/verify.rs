//! Engine invariants, which hold for every run of every document.

use super::report::Difference;
use super::simulated_run::SimulatedRun;
use crate::decide::facts::Facts;
use crate::state::run_state::RunState;

/// Histories up to this length are checked after every command. Longer histories are checked only occasionally, because
/// a check takes time proportional to the length.
const EVENTS_MAX: usize = 300;

pub(super) fn is_check_due(simulated: &SimulatedRun) -> bool {
    simulated.history.len() <= EVENTS_MAX || simulated.history.len().is_multiple_of(97)
}

/// Checks that the state equals the fold of the history, that no decision is pending, and that it is consistent.
pub(super) fn fault(simulated: &SimulatedRun, now_ms: u64) -> Option<Difference> {
    let (run, state) = (&simulated.run, simulated.run.state());
    let fault = |expected: &str, actual: String| {
        let what = format!("the engine, {} at {}", run.execution_id(), super::duration(now_ms));
        Some(Difference::new(what, expected, actual))
    };
    if RunState::fold(&simulated.history) != *state {
        return fault("the state that the history adds up to", "another one".to_owned());
    }
    if let Some(event) =
        (Facts { rules: run.rules(), ..Facts::new(run.definition(), state, run.execution_id(), now_ms) }).next_event()
    {
        return fault("nothing more to decide", event.to_string());
    }
    let faults = state.check();
    if faults.is_empty() { None } else { fault("a sound state", faults.join("; ")) }
}

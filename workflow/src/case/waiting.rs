//! Describes what an unfinished run waits for.

use super::simulated_run::SimulatedRun;
use crate::decide::correlation::keyed_wait;
use crate::definition::Kind;
use crate::function::is_activation;
use crate::key::{self, Key};
use crate::state::{Status, Unit, Work};

/// Maximum number of units listed. The rest are only counted.
const SHOWN_MAX: usize = 5;

/// Lists the unresolved units in start order, as in `prepare~1.offers.fast (its mock never answers)`.
/// `until` is true if the case reached its time limit while actions were still queued.
pub(super) fn waiting_for(simulated: &SimulatedRun, until: bool) -> String {
    let state = simulated.run.state();
    let mut units: Vec<_> = state.units.iter().filter(|(_, unit)| !unit.status.is_resolved()).collect();
    units.sort_by_key(|(_, unit)| unit.since);
    let mut named: Vec<_> = units
        .into_iter()
        .filter_map(|(key, unit)| Some(format!("{key} ({})", wait_reason(simulated, key, unit, until)?)))
        .collect();
    if simulated.is_paused() {
        named.insert(0, "a resume (it is paused)".to_owned());
    }
    let more = named.len().saturating_sub(SHOWN_MAX);
    named.truncate(SHOWN_MAX);
    if more > 0 {
        named.push(format!("{more} more"));
    }
    named.join(", ")
}

/// The reason why a unit is unresolved. `None` if it waits for units that are listed separately.
fn wait_reason(simulated: &SimulatedRun, key: &Key, unit: &Unit, until: bool) -> Option<String> {
    Some(match unit.status {
        Status::Suspended if is_activation(key) => {
            let error = unit.error.as_ref()?;
            format!("suspended: {}: {}", error.code, error.message)
        }
        Status::Dispatched if simulated.activations.contains_key(key) => return None,
        Status::Suspended => {
            let code = unit.error.as_ref().map_or("", |error| error.code.as_str());
            format!("suspended: {code}")
        }
        Status::Dispatched if until => "its mock has not answered yet".to_owned(),
        Status::Dispatched => "its mock never answers".to_owned(),
        Status::Scheduled => match &unit.work {
            Some(Work::Child(child)) => format!("its child {} is not over", child.id),
            _ => "nobody has taken it yet".to_owned(),
        },
        Status::Waiting => "asleep".to_owned(),
        Status::RetryWait => "tried again later".to_owned(),
        Status::Open => return awaited(simulated, key, unit),
        _ => return None,
    })
}

/// Describes the signals that an open `await` waits for.
fn awaited(simulated: &SimulatedRun, key: &Key, unit: &Unit) -> Option<String> {
    let segment = key::last_segment(key);
    let step = simulated.run.facts(0).step(key)?;
    let Kind::Await(wait) = &step.kind else { return None };
    // Omit the unit that represents the `for` or `repeat` around an `await`. That unit waits for its inner units, not
    // for a signal.
    let container = unit.fan_out.is_some() || step.repeat.is_some() && segment.iteration.is_none();
    let keyed = keyed_wait(&simulated.run.facts(simulated.run.state().head.updated_at_ms), key);
    let with_key = keyed.map(|wait| format!(" with the key {:?}", wait.key)).unwrap_or_default();
    (!container).then(|| format!("no signal {}{with_key} has come", wait.signals.join(" or ")))
}

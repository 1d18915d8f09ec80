//! Decides whether a compensation that did not succeed excuses a broken invariant.

use std::sync::Arc;

use super::base::Base;
use super::deviation::{Change, Deviation};
use crate::case::ancestry::{bare, step_name};
use crate::case::ledger::lacks_compensation;
use crate::case::world::World;
use crate::event::working::Event;
use crate::key::{self, COMPENSATE};
use crate::state::Work;

/// A compensation that has failed, by its task or else its step.
#[derive(PartialEq, Eq)]
pub(super) enum FailedCompensation {
    Task(String),
    Child(String),
    Other(String),
}

pub(super) fn failures(world: &World<'_>) -> Vec<FailedCompensation> {
    let mut found = Vec::new();
    for simulated in &world.runs {
        for recorded in &simulated.history {
            let Event::CompensationFailed(event) = &recorded.event else { continue };
            let key = format!("{COMPENSATE}{}", bare(&event.step));
            found.push(match simulated.unit(&key).and_then(|unit| unit.work.as_ref()) {
                Some(Work::Task(queue)) => FailedCompensation::Task(queue.task.clone()),
                Some(Work::Child(_)) => FailedCompensation::Child(step_name(&key)),
                _ => FailedCompensation::Other(step_name(&key)),
            });
        }
    }
    found
}

/// True if a compensation is unfinished, or if a deviation or the case itself may have made it fail.
pub(super) fn is_excused(base: &Base<'_>, world: &World<'_>, path: &[Arc<Deviation>]) -> bool {
    if !lacks_compensation(world) {
        return false;
    }
    let failed = failures(world);
    let has_failed_child = failed.iter().any(|it| matches!(it, FailedCompensation::Child(_)));
    let may_be_cause = |deviation: &Arc<Deviation>| match &deviation.change {
        Change::Task(call, _) => call.compensates,
        Change::Signal(..) => has_failed_child,
        Change::Requests(requests) => requests.list.iter().any(|(_, request)| {
            let is_undo = request["steps"][0].as_str().is_some_and(key::is_undo);
            request["end_attempt"] == true && (is_undo || has_failed_child)
        }),
        Change::Cancel { .. } => false,
    };
    failed.is_empty()
        || world.runs.iter().any(|it| it.run.state().head.force)
        || failed.iter().any(|it| base.failed_compensations.contains(it))
        || path.iter().any(may_be_cause)
}

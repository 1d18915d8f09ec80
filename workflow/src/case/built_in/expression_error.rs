//! An expression failed, or a value that the document computed violates a contract.

use std::collections::HashSet;

use super::{Check, Violation};
use crate::case::simulated_run::RunIndex;
use crate::case::world::World;
use crate::event::working::Event;
use crate::state::Unit;

const CODES: [&str; 5] =
    ["EXPRESSION_ERROR", "INPUT_CONTRACT_VIOLATION", "OUTPUT_CONTRACT_VIOLATION", "UNKNOWN_TASK", "UNKNOWN_WORKFLOW"];
const HELP: &str = "The output of a step that failed, was skipped or has an unknown outcome is null. Check its \
                    `status`, or use `coalesce`.";

pub(super) fn check<'w>(world: &'w World<'_>) -> Vec<Violation<'w>> {
    let (mut found, mut seen) = (Vec::new(), HashSet::new());
    // An error is reported where it arises, so children come before their parents.
    for (index, simulated) in world.runs.iter().enumerate().rev() {
        for recorded in &simulated.history {
            let (key, error, prefix) = match &recorded.event {
                Event::StepAttemptFailed(e) => (&e.step, &e.error, ""),
                Event::StepFailed(e) => (&e.step, &e.error, ""),
                Event::StepSuspended(e) => (&e.step, &e.error, ""),
                Event::CompensationFailed(e) => (&e.step, &e.error, "the compensation of "),
                Event::StepClosing(e) if let Some(error) = &e.error => (&e.step, error, ""),
                _ => continue,
            };
            if !CODES.contains(&error.code.as_str()) || !seen.insert(&error.message) {
                continue;
            }
            // A task's output comes from a mock, not from the document.
            if error.code == "OUTPUT_CONTRACT_VIOLATION" && simulated.unit(key).is_some_and(Unit::is_task) {
                continue;
            }
            let place = (RunIndex(index), &**key);
            let subject = match &**key {
                "" => format!("the workflow {}", simulated.run.definition().name),
                _ => format!("{prefix}`{}`", world.label(place)),
            };
            let message = format!("{subject} fails with {}: {}", error.code, error.message);
            found.push(Violation {
                check: Check::ExpressionError,
                is_error: true,
                place,
                code: Some(&error.code),
                message,
                help: HELP.to_owned(),
            });
        }
    }
    found
}

//! The code of a function has raised an unexpected error, or broken a rule.

use super::{Check, Violation};
use crate::case::replay::Comparison;
use crate::case::simulated_run::RunIndex;
use crate::case::world::World;
use crate::event::working::Event;
use crate::key;

pub(super) fn check<'w>(world: &'w World<'_>) -> impl Iterator<Item = Violation<'w>> {
    world.runs.iter().enumerate().flat_map(move |(index, simulated)| {
        simulated.history.iter().filter_map(move |recorded| {
            let Event::StepSuspended(event) = &recorded.event else { return None };
            world.code_queue(&event.step, simulated.unit(&event.step)?)?;
            let (place, error) = ((RunIndex(index), key::parent(&event.step)), &event.error);
            Some(Violation {
                check: Check::FunctionError,
                is_error: true,
                place,
                code: Some(&error.code),
                message: format!("the code of `{}` fails with {}: {}", world.label(place), error.code, error.message),
                help: "Fix the code, or mock the steps whose results it reads.".to_owned(),
            })
        })
    })
}

/// A violation if the code takes another course when it is replayed.
pub(in crate::case) fn unstable_replay<'w>(world: &'w World<'_>) -> Option<Violation<'w>> {
    let Comparison::Different(difference) = world.compare_with_replay() else { return None };
    Some(Violation {
        check: Check::FunctionError,
        is_error: true,
        place: (RunIndex(0), key::ROOT),
        code: None,
        message: format!("{} differs: expected {}, got {}", difference.what, difference.expected, difference.came),
        help: "Take time and random values from `ctx`, and return what a scope produces.".to_owned(),
    })
}

//! The dependence of a step's `when` on the outcome of other steps.

use crate::case::ancestry::Place;
use crate::case::ledger::Effect;
use crate::case::world::World;
use crate::definition::{Definition, Kind};
use crate::event::working::Event;
use crate::expression::Expression;
use crate::function::function_of;
use crate::key;

/// True for a condition such as `steps.a.status == 'succeeded' || …`, which a failure cannot make true.
pub(super) fn needs_success(when: &Expression) -> bool {
    when.references().statuses.keys().eq(["succeeded"])
        && !["!", "?", "null", "error"].iter().any(|part| when.text().contains(part))
}

/// True if `expression` reads the step `id`, directly or through one `compute` step.
pub(super) fn reads(definition: &Definition, expression: &Expression, id: &str) -> bool {
    expression.references().steps.keys().filter_map(|name| definition.step_named(name)).any(|step| {
        step.id == id || matches!(&step.kind, Kind::Compute(inner) if inner.references().steps.contains_key(id))
    })
}

/// True if the step ran on a condition about a step of its block that failed, or about a wait that timed out.
pub(super) fn follows_failure(world: &World<'_>, (at, path): Place<'_>) -> bool {
    let when = world.step_at((at, path)).and_then(|step| step.when.as_ref());
    let Some(when) = when.filter(|when| !needs_success(when)) else { return false };
    let simulated = &world.runs[at.0];
    let has_timed_out = |key: &str| {
        world.step_at((at, key)).is_some_and(|step| matches!(step.kind, Kind::Await { .. }))
            && simulated.unit(key).and_then(|unit| unit.output.as_ref()).is_none_or(|it| it.as_str() == "null")
    };
    let mut failed = simulated.history.iter().filter_map(|recorded| match &recorded.event {
        Event::StepFailed(event) => Some(&event.step),
        Event::StepSucceeded(event) if has_timed_out(&event.step) => Some(&event.step),
        _ => None,
    });
    let definition = simulated.run.definition();
    failed.any(|key| key::is_under(key, key::parent(path)) && reads(definition, when, key::last_segment(key).id))
}

/// True if no expression can see how the task ended, so its failure cannot have caused later work.
pub(super) fn is_outcome_ignored(world: &World<'_>, effect: &Effect<'_>) -> bool {
    effect.scopes.iter().all(|&(at, path)| {
        let Some(step) = world.step_at((at, path)) else { return true };
        let text = &world.runs[at.0].run.definition().normal_form;
        function_of(path).is_none()
            && !text.contains(&format!("steps.{}", step.id))
            && !text.contains("steps[")
            && step.repeat.as_ref().is_none_or(|repeat| {
                !repeat.until.references().variables.contains_key("output") && !text.contains("previous")
            })
    })
}

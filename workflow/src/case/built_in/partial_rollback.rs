//! A block or workflow was rolled back, but an effect inside it stays.

use std::collections::HashMap;

use super::{Check, Violation, help, is_left_behind};
use crate::case::ancestry::{Place, is_in_event_handler, step_name};
use crate::case::ledger::{Effect, Undo};
use crate::case::simulated_run::RunIndex;
use crate::case::world::World;
use crate::event::working::Event;
use crate::key::{self, COMPENSATE};
use crate::state::{RunStatus, Status};

pub(super) fn check<'w>(world: &'w World<'_>, standing: &[&Effect<'w>]) -> Vec<Violation<'w>> {
    let compensated = compensated_scopes(world);
    let left = standing.iter().filter(|effect| effect.undo == Undo::NotDue && is_left_behind(world, effect));
    left.filter_map(|effect| {
        let mut discarded = effect.scopes.iter().filter(|scope| is_discarded(world, **scope));
        let consequence = match discarded.find_map(|scope| compensated.get(scope)) {
            Some(other) => format!("although `{}` was compensated", world.label(*other)),
            None if has_lost_compensation(world, effect) && is_parent_discarded(world, effect) => {
                "because its workflow had completed when the parent was rolled back".to_owned()
            }
            None => return None,
        };
        Some(violation(world, effect, &consequence))
    })
    .collect()
}

/// A note about one effect that outlasts the failure of its execution. Only the author knows whether it may. If its
/// step declares a compensation, a cancel counts too.
pub(super) fn kept_after_failure<'w>(world: &'w World<'_>, standing: &[&Effect<'w>]) -> Option<Violation<'w>> {
    let kept = standing.iter().filter(|it| !it.is_unknown() && it.undo == Undo::NotDue).filter_map(|effect| {
        let top = world.top_run(effect.place.0);
        let last = world.newest(world.runs[top.0].run.execution_id())?;
        let has_own = world.step_at(effect.place).is_some_and(|step| step.compensate.is_some());
        let consequence = match world.runs[last.0].run.state().head.status {
            RunStatus::Failed | RunStatus::TimedOut => "although its execution failed",
            RunStatus::Cancelled if has_own => "although its execution was cancelled",
            _ => return None,
        };
        (effect.scopes.contains(&(top, key::ROOT)) && is_left_behind(world, effect)).then_some((
            has_own,
            effect,
            consequence,
        ))
    });
    let (_, effect, consequence) = kept.min_by_key(|(has_own, ..)| !has_own)?;
    Some(Violation { is_error: false, ..violation(world, effect, consequence) })
}

fn violation<'w>(world: &World<'_>, effect: &Effect<'w>, consequence: &str) -> Violation<'w> {
    let mut violation = Violation::of(Check::PartialRollback, world, effect, consequence);
    if let Some(step) = step_outside_rollback(world, effect) {
        let repair = format!(
            "An event handler that has finished is never compensated. Receive the signal with `await` in the main \
             steps, move `{step}` there, and give it a `compensate`."
        );
        violation.help = help(effect, &repair);
    }
    violation
}

/// The step of an event handler that caused the effect, if the workflow of that handler was rolled back.
fn step_outside_rollback(world: &World<'_>, effect: &Effect<'_>) -> Option<String> {
    let mut callers = world.callers(effect.place);
    let (_, key) = callers.find(|(at, key)| is_in_event_handler(key) && is_discarded(world, (*at, key::ROOT)))?;
    Some(step_name(key))
}

/// True if the step has a compensation that can no longer run.
fn has_lost_compensation(world: &World<'_>, effect: &Effect<'_>) -> bool {
    world.runs[effect.place.0.0].run.state().head.status == RunStatus::Completed
        && world.step_at(effect.place).is_some_and(|step| step.compensate.is_some())
}

fn is_parent_discarded(world: &World<'_>, effect: &Effect<'_>) -> bool {
    up_to_handler(&effect.scopes).iter().any(|scope| scope.0 != effect.place.0 && is_discarded(world, *scope))
}

/// The scopes up to the first handler. A compensation in a handler does not make a saga of the workflow around it.
fn up_to_handler<'s, 'w>(scopes: &'s [Place<'w>]) -> &'s [Place<'w>] {
    scopes.split_inclusive(|(_, path)| key::is_handler_path(path)).next().unwrap_or_default()
}

fn is_discarded(world: &World<'_>, (at, path): Place<'_>) -> bool {
    let state = world.runs[at.0].run.state();
    state.closings.get(path).is_some_and(|closing| closing.reason.is_bad())
        || state.unit(path).is_some_and(|unit| unit.status == Status::Cancelled)
}

/// For each scope, a unit inside it that was compensated. A clean-up that always runs is not a rollback.
fn compensated_scopes<'w>(world: &'w World<'_>) -> HashMap<Place<'w>, Place<'w>> {
    let mut scopes = HashMap::new();
    for (index, simulated) in world.runs.iter().enumerate() {
        for recorded in &simulated.history {
            let Event::StepSucceeded(event) = &recorded.event else { continue };
            let Some(key) = event.step.strip_prefix(COMPENSATE) else { continue };
            let place = (RunIndex(index), key);
            if world.step_at(place).and_then(|step| step.compensate.as_ref()).is_some_and(|undo| !undo.always) {
                scopes.extend(up_to_handler(&world.scopes(place)).iter().map(|scope| (*scope, place)));
            }
        }
    }
    scopes
}

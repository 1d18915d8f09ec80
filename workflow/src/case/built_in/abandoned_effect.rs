//! The workflow went on as if a task with an unknown outcome had not happened. That is an error if other work took its
//! place: a fallback, the next try of a loop or a later run, or the winner of a race.

use super::conditions::{needs_success, reads};
use super::restart::without_failures;
use super::{Check, Restarts, Violation, is_left_behind};
use crate::case::ancestry::step_name;
use crate::case::ledger::{Effect, Undo};
use crate::case::world::World;
use crate::decide::Role;
use crate::event::CloseReason;
use crate::expression::Expression;
use crate::function::function_of;
use crate::function::spec::AddedKind;
use crate::key;
use crate::state::{RunStatus, Status};

/// The number of unknown outcomes that are examined. Each needs a scan of all effects.
const EXAMINED_MAX: usize = 100;

pub(super) fn check<'w>(world: &'w World<'_>, standing: &[&Effect<'w>], restarts: &Restarts<'w>) -> Vec<Violation<'w>> {
    let unknown = standing.iter().filter(|it| it.is_unknown() && it.unit.is_resolved() && is_left_behind(world, it));
    let found = unknown.take(EXAMINED_MAX).filter_map(|effect| {
        let mut others = standing.iter().filter(|other| !other.is_unknown());
        let is_next_try = |other: &Effect<'w>| {
            restarts.lie_between(world, effect, other) && step_name(effect.place.1) == step_name(other.place.1)
        };
        if let Some(other) = others
            .find(|it| is_fallback(world, effect, it) || has_won(world, effect, it) || is_next_try(it))
            .or_else(|| fallback_in_code(world, effect, standing))
        {
            let consequence = format!("although `{}` took its place", world.label(other.place));
            let mut violation = Violation::of(Check::AbandonedEffect, world, effect, &consequence);
            if violation.is_error && step_name(effect.place.1) != step_name(other.place.1) {
                violation.help += &format!(" If `{}` only reports or cleans up, list that.", step_name(other.place.1));
            }
            return Some(violation);
        }
        let status = world.runs[world.top_run(effect.place.0).0].run.state().head.status;
        let went_on = matches!(status, RunStatus::Completed | RunStatus::Continued)
            && effect.undo == Undo::NotDue
            && !key::is_handler(effect.place.1);
        let violation = || Violation::of(Check::AbandonedEffect, world, effect, "and the workflow goes on without it");
        went_on.then(|| Violation { is_error: false, ..violation() })
    });
    found.collect()
}

/// True if `other` ran on a condition about the step of `effect`, or about a step around it that failed or timed out.
fn is_fallback(world: &World<'_>, effect: &Effect<'_>, other: &Effect<'_>) -> bool {
    let mut given_up = effect.scopes.iter().filter(|(at, path)| {
        let state = world.runs[at.0].run.state();
        state.unit(path).is_some_and(|unit| unit.status == Status::Failed || unit.is_task())
            || state.closings.get(*path).is_some_and(|closing| closing.reason == CloseReason::Deadline)
    });
    given_up.any(|&(at, path)| {
        let (definition, id) = (world.runs[at.0].run.definition(), key::last_segment(path).id);
        let nearby = other.scopes.iter().filter(|(run, scope)| *run == at && key::is_under(scope, key::parent(path)));
        let mut conditions = nearby.filter_map(|scope| world.step_at(*scope)?.when.as_ref());
        key::step_of(path) == path && conditions.any(|when| !needs_success(when) && reads(definition, when, id))
    })
}

/// An effect that the code of a function causes only because `effect` has failed. Code has no conditions to read, so
/// the case runs once more without that failure.
fn fallback_in_code<'s, 'e, 'w>(
    world: &World<'_>,
    effect: &Effect<'w>,
    standing: &'s [&'e Effect<'w>],
) -> Option<&'s &'e Effect<'w>> {
    let (at, function) = (effect.place.0, function_of(effect.place.1)?);
    let is_later = |other: &Effect<'_>| {
        other.place.0 == at && function_of(other.place.1) == Some(function) && Some(other.unit.since) > effect.unit.done
    };
    let mut later = standing.iter().filter(|other| !other.is_unknown() && is_later(other)).peekable();
    later.peek()?;
    let (other_world, same) = without_failures(world, at, &[effect.place])?;
    let run = Some(&other_world.runs[same.0]).filter(|it| it.run.state().is_over())?;
    later.find(|other| run.unit(other.place.1).is_none())
}

/// True if the two are alternatives in a race, or in a loop that tries until one succeeds.
fn has_won(world: &World<'_>, effect: &Effect<'_>, other: &Effect<'_>) -> bool {
    let Some(level) = effect.scopes.iter().position(|scope| other.scopes.contains(scope)) else { return false };
    let (at, path) = effect.scopes[level];
    // An event handler does not race with the main steps.
    if path == key::ROOT && effect.scopes.iter().chain(&other.scopes).any(|it| it.0 == at && key::is_handler(it.1)) {
        return false;
    }
    let simulated = &world.runs[at.0];
    let (facts, definition) = (simulated.run.facts(world.now_ms), simulated.run.definition());
    let (step, block) = (facts.step(path), facts.block_at(path));
    let reads_effect = |expression: &Expression| {
        effect.scopes[..level].iter().any(|(_, inner)| reads(definition, expression, key::last_segment(inner).id))
    };
    let is_same_step = step_name(effect.place.1) == step_name(other.place.1);
    match facts.role(path) {
        _ if facts.tables.added_kind(path) == Some(AddedKind::Race) => true,
        Role::For => is_same_step && step.and_then(|step| step.for_each.as_ref()?.done_when.as_ref()).is_some(),
        Role::Repeat => {
            let until = step.and_then(|step| step.repeat.as_ref()).map(|repeat| repeat.until.references());
            let result = block.and_then(|block| block.result.as_ref());
            is_same_step
                && other.unit.started_at_ms > effect.unit.started_at_ms
                && until.is_some_and(|until| until.variables.contains_key("output"))
                && result.is_some_and(|result| result.expressions().any(|(_, expression)| reads_effect(expression)))
        }
        _ => {
            let Some(done_when) = block.and_then(|block| block.done_when.as_ref()) else { return false };
            let closing = facts.state.closings.get(path).filter(|closing| closing.reason == CloseReason::Done);
            let event = closing.and_then(|closing| simulated.history.get((closing.seq as usize).checked_sub(1)?));
            (effect.unit.status == Status::Cancelled || reads_effect(done_when))
                && event.is_some_and(|event| other.unit.finished_at_ms == Some(event.timestamp_ms))
        }
    }
}

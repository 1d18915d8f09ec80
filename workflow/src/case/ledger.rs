//! The effects of a case's tasks on the outside world. A step's status does not show them: a cancelled or timed-out
//! task may have done its work. An idempotency key takes effect at most once.

use std::collections::HashSet;

use super::ancestry::Place;
use super::file::Case;
use super::worker::task_input;
use super::world::World;
use crate::event::CloseReason;
use crate::key::{self, COMPENSATE};
use crate::state::{Status, Unit, Work};
use crate::value::{Payload, Value};

pub(super) const HTTP_TASK: &str = "orbit.http.request";

/// A task unit that took effect, or may have.
pub(super) struct Effect<'w> {
    pub(super) place: Place<'w>,
    /// The compensation that this task is, or is part of.
    pub(super) compensation: Option<Place<'w>>,
    /// The unit and its enclosing scopes. They end below `compensation`.
    pub(super) scopes: Vec<Place<'w>>,
    pub(super) task: &'w str,
    pub(super) unit: &'w Unit,
    input: Option<&'w Payload>,
    pub(super) undo: Undo,
    /// A worker or an operator has reported its success.
    is_confirmed: bool,
    /// The built-in checks ignore a harmless effect.
    pub(super) is_harmless: bool,
}

/// The state of the compensation that is responsible for an effect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Undo {
    NotDue,
    /// It is due, but has failed or is not finished.
    Incomplete,
    Done,
}

impl Effect<'_> {
    pub(super) fn is_unknown(&self) -> bool {
        !self.is_confirmed
    }

    /// The task and its input.
    pub(super) fn request(&self) -> (&str, Option<&str>) {
        (self.task, self.input.map(Payload::as_str))
    }

    /// The effect as an invariant sees it.
    pub(super) fn to_value(&self, world: &World<'_>) -> Value {
        let (at, key) = self.place;
        let run = &world.runs[at.0].run;
        Value::map([
            ("execution", Value::from(run.execution_id())),
            ("run", Value::from(run.state().head.run)),
            ("unit", Value::from(key)),
            ("input", Value::from(self.input.map(Payload::value))),
            ("output", Value::from(self.unit.output.as_ref().map(Payload::value))),
            ("undone", Value::from(self.undo == Undo::Done)),
        ])
    }
}

/// The effects in dispatch order, without those that `took_effect` rules out.
pub(super) fn effects<'w>(case: &Case, world: &'w World<'_>) -> Vec<Effect<'w>> {
    let (mut effects, mut listed) = (Vec::new(), HashSet::new());
    for dispatch in &world.trace.dispatches {
        let (place, task) = ((dispatch.at, &*dispatch.key), dispatch.task.as_str());
        let Some(unit) = world.runs[dispatch.at.0].unit(&dispatch.key) else { continue };
        let is_allowed = || case.took_effect.as_ref().is_none_or(|labels| labels.contains(&world.label(place)));
        // With `on_deadline: continue`, a task succeeds without a result.
        let closing = world.runs[dispatch.at.0].run.state().closings.get(place.1);
        let is_confirmed =
            unit.status == Status::Succeeded && closing.is_none_or(|it| it.reason != CloseReason::Deadline);
        let is_possible = is_confirmed || dispatch.chosen.may_take_effect() && is_allowed();
        if !is_possible || !listed.insert(&dispatch.idempotency_key) {
            continue;
        }
        let mut scopes = world.scopes(place);
        let mut names = scopes.iter().map(|(_, path)| crate::function::step_name(path)).chain([task]);
        let is_harmless = is_safe_request(task, unit) || names.any(|it| case.harmless_in_file.contains(it));
        let compensation = world.callers(place).find(|(_, key)| key::is_undo(key));
        if let Some(level) = compensation.and_then(|(at, _)| scopes.iter().position(|scope| scope.0 == at)) {
            scopes.truncate(level);
        }
        let undo = match undo(world, &scopes) {
            Undo::NotDue => undo_in_rerun(world, place),
            due => due,
        };
        let input = task_input(&world.runs[dispatch.at.0].run, place.1, unit);
        effects.push(Effect { place, compensation, scopes, task, unit, input, undo, is_confirmed, is_harmless });
    }
    effects
}

fn is_safe_request(task: &str, unit: &Unit) -> bool {
    let input = unit.input.as_ref().filter(|_| task == HTTP_TASK).map(Payload::value);
    let method = input.as_ref().and_then(|input| input.get("method")?.as_str());
    method.is_some_and(|method| ["GET", "HEAD", "OPTIONS"].iter().any(|safe| method.eq_ignore_ascii_case(safe)))
}

/// The state of the innermost compensation that became due. That of a block or child stands for all work inside it.
fn undo(world: &World<'_>, scopes: &[Place<'_>]) -> Undo {
    for (index, &(at, path)) in scopes.iter().enumerate() {
        let simulated = &world.runs[at.0];
        if simulated.run.state().undos.get(path).is_none()
            || index > 0 && is_earlier_attempt(world, scopes[index - 1], simulated.unit(path))
        {
            continue;
        }
        let status = simulated.unit(&format!("{COMPENSATE}{path}")).map(|unit| unit.status);
        return if status == Some(Status::Succeeded) { Undo::Done } else { Undo::Incomplete };
    }
    Undo::NotDue
}

/// The state of the compensation of an effect that a rerun has kept, directly or as part of a child.
fn undo_in_rerun(world: &World<'_>, place: Place<'_>) -> Undo {
    let Some((mut at, unit)) = world.callers(place).last() else { return Undo::NotDue };
    let idempotency_key = world.runs[at.0].unit(unit).and_then(|unit| unit.idempotency_key.as_ref());
    while let Some(handover) = &world.runs[at.0].handover
        && let Some(&next) = world.executions.get(&handover.to).and_then(|runs| runs.first())
    {
        let mut units = world.runs[next.0].run.state().units.iter();
        let Some((kept, _)) = units.find(|(_, unit)| unit.idempotency_key.as_ref() == idempotency_key) else { break };
        match undo(world, &world.scopes((next, kept))) {
            Undo::NotDue => at = next,
            due => return due,
        }
    }
    Undo::NotDue
}

/// True if the block instance or child is an attempt of `owner` that a retry has replaced.
fn is_earlier_attempt(world: &World<'_>, (at, path): Place<'_>, owner: Option<&Unit>) -> bool {
    owner.is_some_and(|owner| match &owner.work {
        Some(Work::Child(child)) => child.id != world.runs[at.0].run.execution_id(),
        _ => key::last_segment(path).attempt.is_some_and(|attempt| attempt != owner.attempt),
    })
}

/// True if a compensation has failed, is not finished, or was skipped by a forced cancel.
pub(super) fn lacks_compensation(world: &World<'_>) -> bool {
    world.runs.iter().map(|it| &it.run.state().head).any(|head| head.undo_done < head.undo_total || head.force)
}

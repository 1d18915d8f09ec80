//! The parent's side of a child that did not succeed (L8). Only the child knows whether it can continue.
//!
//! ```text
//! redrive ─▶ StepScheduled, the same child ─▶ the child continues ─▶ its result
//!                                         └─▶ the child declines ─▶ StepScheduled, a new child
//! ```

use super::{Command, CommandContext, Refusal};
use crate::command::run::Run;
use crate::event::working::StepScheduled;
use crate::event::{Compensation, Parent, TaskError};
use crate::function::is_activation;
use crate::key::{self, Key};
use crate::state::{Execution, Status, UndoOutcome, Unit, Work};
use crate::task_error::NOT_UNDONE;
use crate::value::{Payload, Value};

/// Addresses the next attempt of a redriven unit to its earlier child, unless a migration has changed the request.
pub(crate) fn keep_id(scheduled: &mut StepScheduled, state: &Execution) {
    if let (Some(child), None) = (&mut scheduled.child, &scheduled.input)
        && let Some(Unit { status: Status::Redriven, work: Some(Work::Child(earlier)), .. }) =
            state.unit(&scheduled.step)
    {
        child.id.clone_from(&earlier.id);
    }
}

/// True if the attempt `parent` addresses the child of an earlier attempt.
#[must_use]
pub fn is_continuation(child_id: &str, parent: &Parent) -> bool {
    parent.attempt > 1 && child_id != key::child_id(&parent.execution_id, &parent.step, parent.run, parent.attempt)
}

/// True if an attempt of the unit of `parent` has started this run.
#[must_use]
pub fn is_child_of(state: &Execution, parent: &Parent) -> bool {
    state.head.parent.as_ref().is_some_and(|own| Parent { attempt: parent.attempt, ..own.clone() } == *parent)
}

/// True for the event that [`ReplaceChild`] writes. No rule schedules an attempt that is in flight.
pub(crate) fn is_replacement(scheduled: &StepScheduled, state: &Execution) -> bool {
    scheduled.child.is_some()
        && scheduled.redelivery
        && state.unit(&scheduled.step).is_some_and(|unit| unit.is_in_flight() && unit.attempt == scheduled.attempt)
}

/// Starts a new child, because the earlier one cannot continue.
#[derive(Debug)]
pub struct ReplaceChild<'a> {
    /// The key of the unit.
    pub unit: &'a str,
    /// The attempt that tried to continue the child.
    pub attempt: u32,
}

impl Command for ReplaceChild<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let (step, facts) = (Key::from(self.unit), context.run.facts(context.now_ms));
        let waits = |unit: &&Unit| unit.attempt == self.attempt && unit.is_in_flight() && !facts.state.is_over();
        let unit = facts.unit(&step).filter(waits).ok_or(Refusal::NotInFlight)?;
        let event = facts.schedule_again(&step, unit, self.attempt, true);
        if !matches!(&unit.work, Some(Work::Child(earlier)) if Some(earlier) != event.child.as_ref()) {
            return Err(Refusal::NotInFlight);
        }
        if !key::is_undo(&step) && facts.is_stopped(&step) {
            let error = TaskError::permanent("CHILD_CANCELLED", "the step closed before its new child started");
            context.attempt_failed(&step, error, false);
        } else {
            context.emit(event);
        }
        Ok(())
    }
}

/// True if an unsuccessful child has done work, and has not compensated successfully.
#[must_use]
pub fn leaves_work(child: &Run) -> bool {
    child.state().compensation() != Compensation::Completed && has_standing_work(child)
}

/// True if a new execution in place of this one could repeat work. Unlike a ledger, this needs no history.
#[must_use]
pub fn has_standing_work(child: &Run) -> bool {
    let state = child.state();
    let is_undone = |scope: &str| state.undos.get(scope).is_some_and(|undo| undo.outcome == Some(UndoOutcome::Done));
    let is_work = |(key, unit): (&Key, &Unit)| {
        (unit.happened() || unit.is_in_flight() || matches!(unit.work, Some(Work::Child(_))))
            && unit.idempotency_key.is_some()
            && !is_activation(key)
            && !key::chain(key).any(is_undone)
    };
    state.units.under(key::ROOT).any(is_work)
}

/// Marks the error of such a child, if its step has a compensation. That runs for a failed child only if the error's
/// code leaves the outcome unknown.
#[must_use]
pub fn with_left_work(parent: &Run, unit: &str, error: TaskError) -> TaskError {
    let details =
        error.details.as_ref().filter(|_| !key::is_undo(unit) && parent.facts(0).compensation(unit).is_some());
    let Some(details) = details.map(Payload::value) else { return error };
    let members = details.as_map().into_iter().flatten().map(|(name, value)| (&**name, value.clone()));
    TaskError { details: Some(Value::map(members.chain([(NOT_UNDONE, Value::Bool(true))])).into()), ..error }
}

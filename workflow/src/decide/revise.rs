//! Schedules a redriven unit whose call a migration or a corrected input has changed.
//!
//! A receiver may answer a known idempotency key from its cache, so a different request needs a new key. That in turn
//! is safe only if the earlier request is known to have had no effect.

use super::attempts::Action;
use super::work_queue::Memo;
use super::{Corrections, Walk};
use crate::decide::facts::Facts;
use crate::event::TaskError;
use crate::event::working::StepScheduled;
use crate::function::function_of;
use crate::key::{self, COMPENSATE, Key};
use crate::state::{Status, Unit, Work};
use crate::value::Payload;

/// The id of the step of a unit, with the prefix of a compensation if the unit is one.
pub(crate) fn step_name(key: &str) -> String {
    match key.strip_prefix(COMPENSATE) {
        Some(undone) => format!("{COMPENSATE}{}", key::last_segment(undone).id),
        None => key::last_segment(key).id.to_owned(),
    }
}

impl Walk<'_> {
    /// The next attempt of a unit, evaluated with the current definition.
    pub(super) fn schedule_revised(&self, key: &Key, unit: &Unit) -> Result<StepScheduled, TaskError> {
        let mut event = self.evaluate_call(key)?;
        event.attempt = unit.attempt + 1;
        event.idempotency_key = unit.idempotency_key.clone().unwrap_or_default();
        if let Some(child) = &mut event.child {
            child.id = key::child_id(self.execution_id, key, self.state.head.run, event.attempt);
        }
        if is_same_request(unit, &event) {
            event.input = None;
        } else if unit.unknown {
            return Err(TaskError::expression("the input has changed, but an earlier attempt may have taken effect"));
        } else {
            event.idempotency_key = key::revised_idempotency_key(&event.idempotency_key, event.attempt);
        }
        Ok(event)
    }

    pub(super) fn is_revised(&self, key: &str) -> bool {
        self.memo.revised_steps.contains(&step_name(key)) || function_of(key).is_none() && self.is_corrected()
    }

    pub(super) fn evaluate_call(&self, key: &Key) -> Result<StepScheduled, TaskError> {
        let missing = || TaskError::permanent("INTERNAL", "the definition lacks this step");
        if let Some(undone) = key.strip_prefix(COMPENSATE) {
            return self.schedule_undo(key, &Key::from(undone), self.compensation(undone).ok_or_else(missing)?);
        }
        self.first_schedule(key, self.step(key).and_then(Action::of_step).ok_or_else(missing)?, &self.scope(key))
    }
}

impl Facts<'_> {
    /// The call of a unit according to this definition.
    fn revised_call(&self, key: &Key) -> Result<StepScheduled, TaskError> {
        self.with_walk(|walk| walk.evaluate_call(key))
    }

    pub(super) fn with_walk<T>(&self, evaluate: impl FnOnce(&Walk<'_>) -> T) -> T {
        let memo = &mut Memo::default();
        evaluate(&Walk { facts: *self, memo, corrections: Corrections::Applied, next_definition: None })
    }

    /// True if the unit may have taken effect, and evaluating it again would give a different request.
    pub(crate) fn revision_may_duplicate(&self, key: &Key) -> bool {
        self.unit(key).is_some_and(|unit| unit.unknown || unit.token.is_some()) && self.is_request_revised(key)
    }

    /// True if evaluating the unit again would give a different request.
    pub(crate) fn is_request_revised(&self, key: &Key) -> bool {
        let unit = self.unit(key).filter(|unit| unit.work.is_some());
        unit.is_some_and(|unit| self.revised_call(key).is_ok_and(|event| !is_same_request(unit, &event)))
    }

    /// The version that this definition gives the unit's child. `None` if the request is another one.
    pub(crate) fn revised_child_version(&self, key: &Key, unit: &Unit) -> Result<Option<String>, TaskError> {
        let event = Some(self.revised_call(key)?).filter(|event| is_same_request(unit, event));
        Ok(event.and_then(|event| event.child).map(|child| child.version))
    }

    /// True for a task that waits for a worker, has had no effect, and would be scheduled differently now.
    pub(crate) fn is_outdated_in_queue(&self, key: &Key, unit: &Unit) -> bool {
        let Some(Work::Task(queue)) = &unit.work else { return false };
        let was_not_taken = unit.error.as_ref().is_some_and(|error| error.code == "QUEUE_TIMEOUT");
        let is_current = |event: StepScheduled| {
            is_same_request(unit, &event)
                && event.queue.as_ref() == Some(queue)
                && [event.timeout_ms, event.queue_timeout_ms, event.heartbeat_timeout_ms]
                    == [unit.timeout_ms, unit.queue_timeout_ms, unit.heartbeat_timeout_ms]
        };
        (unit.status == Status::Scheduled || unit.status == Status::RetryWait && was_not_taken)
            && !unit.unknown
            && self.state.closing(key).is_none()
            && !self.revised_call(key).is_ok_and(is_current)
    }
}

fn is_same_request(unit: &Unit, event: &StepScheduled) -> bool {
    let has_same_receiver = match &unit.work {
        Some(Work::Task(old)) => event.queue.as_ref().is_some_and(|new| new.task == old.task),
        Some(Work::Child(old)) => event.child.as_ref().is_some_and(|new| new.workflow == old.workflow),
        Some(Work::Signal(old)) => event.signal.as_ref() == Some(old),
        None => false,
    };
    // Compare values, because an exported history may have been reformatted.
    has_same_receiver && unit.input.as_ref().map(Payload::value) == event.input.as_ref().map(Payload::value)
}

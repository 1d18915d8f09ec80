//! Records the result of a child workflow or a sent signal, at most once per attempt (L8).

use super::{Command, CommandContext, Refusal};
use crate::command::run::Run;
use crate::event::working::StepAttemptUncertain;
use crate::event::{Parent, TaskError, UncertainReason};
use crate::key::Key;
use crate::state::{RunStatus, Status};
use crate::value::{Payload, Value};

/// The parent of a finished child run, and the result to deliver to it. `None` if the run has no parent, is still
/// running, or continued as new (L8).
#[must_use]
pub fn end_of_child(run: &Run) -> Option<(Parent, Result<Payload, TaskError>)> {
    let head = &run.state().head;
    let parent = head.parent.clone()?;
    let (code, message) = match (head.status, &head.error) {
        (RunStatus::Completed, _) => return Some((parent, Ok(head.output.clone().unwrap_or_default()))),
        (RunStatus::Running | RunStatus::Continued, _) => return None,
        (RunStatus::Cancelled, _) => ("CHILD_CANCELLED", format!("child {} was cancelled", run.execution_id())),
        (RunStatus::TimedOut, _) => ("CHILD_TIMED_OUT", format!("child {} took too long", run.execution_id())),
        (RunStatus::Failed, Some(error)) => (&*error.code, error.message.clone()),
        (RunStatus::Failed, None) => ("", String::new()),
    };
    let details = Value::map([("child_execution_id", Value::from(run.execution_id()))]);
    Some((parent, Err(TaskError { details: Some(Payload::from(details)), ..TaskError::permanent(code, message) })))
}

/// The step error for a sent signal that the execution `receiver` refused with `code` (L7).
#[must_use]
pub fn undeliverable(code: &str, receiver: &str, message: &str) -> TaskError {
    let code = match code {
        "NOT_FOUND" => "EXECUTION_NOT_FOUND",
        "INVALID_SIGNAL" => "INPUT_CONTRACT_VIOLATION",
        "OVERLOADED" => "SIGNAL_BUFFER_FULL",
        code => code,
    };
    TaskError { retryable: code == "SIGNAL_BUFFER_FULL", ..TaskError::refusal(code, receiver, message) }
}

/// The error of a child whose start was refused with `code` (L8).
#[must_use]
pub fn unstartable(code: &str, child: &str, message: &str) -> TaskError {
    let code = match code {
        "EXECUTION_EXISTS" => "CHILD_ID_TAKEN",
        "INVALID_INPUT" => "INPUT_CONTRACT_VIOLATION",
        code => code,
    };
    TaskError::refusal(code, child, message)
}

/// The result of a delivery to another execution.
#[derive(Debug)]
pub struct DeliveryResult<'a> {
    /// The key of the unit that started the child or sent the signal.
    pub unit: &'a str,
    /// The attempt that was delivered.
    pub attempt: u32,
    /// The output on success, or the error with which the child or the delivery failed.
    pub result: Result<Payload, TaskError>,
}

impl Command for DeliveryResult<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let waits = context.unit(self.unit).is_some_and(|unit| {
            unit.attempt == self.attempt && unit.status == Status::Scheduled && !unit.is_task() && unit.work.is_some()
        });
        if context.state().is_over() || !waits {
            return Err(Refusal::NotInFlight);
        }
        context.fire_earlier_timers();
        let (step, attempt) = (Key::from(self.unit), self.attempt);
        match self.result {
            Err(error) => context.attempt_failed(&step, error, false),
            Ok(_) if context.state().closing(self.unit).is_some() => {
                context.emit(StepAttemptUncertain { step, attempt, reason: UncertainReason::Stopped });
            }
            Ok(output) => context.succeed(step, attempt, output),
        }
        Ok(())
    }
}

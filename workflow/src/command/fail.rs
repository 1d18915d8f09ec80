//! A worker reports that a task failed.
//!
//! A failure is accepted only from the dispatch that is currently in flight. A failure with an earlier token is stale
//! (L5, I16).

use super::result::digest;
use super::{Command, CommandContext, Refusal, ResultAnswer, Token};
use crate::event::{ResultKind, TaskError, is_own_code};
use crate::state::{Unit, Work};
use crate::value::Payload;

/// A task's failure.
#[derive(Debug)]
pub struct Fail<'a> {
    /// The token of the dispatch.
    pub token: &'a Token,
    /// The error. Only built-in tasks may use a reserved code.
    pub error: TaskError,
    /// True if the task may have taken effect despite the failure.
    pub unknown: bool,
}

impl Command for Fail<'_> {
    type Answer = ResultAnswer;

    fn decide(self, context: &mut CommandContext<'_>) -> Result<ResultAnswer, Refusal> {
        let Self { token, error, unknown } = self;
        let unit = context.run.dispatch_of(token).and_then(|dispatch| context.unit(&dispatch.unit));
        if is_own_code(&error.code) && !unit.is_some_and(is_built_in) {
            return Err(Refusal::ReservedCode(error.code));
        }
        let details = error.details.as_ref().map_or("", Payload::as_str);
        let flags = format!("{} {unknown}", error.retryable);
        let digest = digest("fail", &[&error.code, &error.message, details, &flags]);
        Ok(context.first_result(token, (ResultKind::Failure, digest), |context, key, _| {
            if context.unit(key).is_none_or(|unit| unit.token != Some(token.seq)) {
                return context.stale(key, token, ResultKind::Failure);
            }
            context.attempt_failed(key, error, unknown);
            ResultAnswer::accepted()
        }))
    }
}

fn is_built_in(unit: &Unit) -> bool {
    matches!(&unit.work, Some(Work::Task(queue)) if queue.task.starts_with("orbit."))
}

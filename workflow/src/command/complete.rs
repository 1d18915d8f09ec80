//! A worker reports that a task succeeded.
//!
//! While the unit is unresolved, a success is accepted from **any** of its dispatches, because the work has been done.
//! Once the unit is resolved or is itself closing, a success is stale: it is recorded but changes nothing (L5).

use super::result::digest;
use super::{Command, CommandContext, Refusal, ResultAnswer, Token};
use crate::event::{ResultKind, TaskError};
use crate::function::is_activation;
use crate::key::Key;
use crate::size_limit::SizeLimit;
use crate::state::function::is_inline;
use crate::state::{Unit, Work};
use crate::value::Payload;

/// A task's success.
#[derive(Debug)]
pub struct Complete<'a> {
    /// The token of the dispatch.
    pub token: &'a Token,
    /// The task's output.
    pub output: Payload,
}

impl Command for Complete<'_> {
    type Answer = ResultAnswer;

    fn decide(self, context: &mut CommandContext<'_>) -> Result<ResultAnswer, Refusal> {
        let digest = digest("complete", &[self.output.as_str()]);
        let Self { token, output } = self;
        Ok(context.first_result(token, (ResultKind::Success, digest), |context, key, attempt| {
            context.completed(key, token, attempt, output)
        }))
    }
}

impl CommandContext<'_> {
    fn completed(&mut self, key: &Key, token: &Token, attempt: u32, output: Payload) -> ResultAnswer {
        let Some(unit) = self.unit(key) else { return ResultAnswer::refused("unknown token") };
        let in_flight = unit.token == Some(token.seq);
        // A function's code may have gone further in a later dispatch.
        if unit.is_resolved() || self.state().closing(key).is_some() || !in_flight && is_activation(key) {
            return self.stale(key, token, ResultKind::Success);
        }
        match self.accept_output(key, unit, output) {
            Ok(output) => {
                self.succeed(key.clone(), attempt, output);
                ResultAnswer::accepted()
            }
            Err(fault) if in_flight => {
                let answer = ResultAnswer::refused(&fault.code);
                self.attempt_failed(key, fault, true);
                answer
            }
            Err(_) => self.stale(key, token, ResultKind::Success),
        }
    }

    /// Checks a task's output against the size limit and the contract. A violation fails the attempt with an unknown
    /// outcome, since the task may have taken effect.
    fn accept_output(&self, key: &Key, unit: &Unit, output: Payload) -> Result<Payload, TaskError> {
        let Some(Work::Task(queue)) = &unit.work else { return Ok(output) };
        let most = self.limits().output_bytes_max;
        if SizeLimit::TaskOutput.is_exceeded(output.len() as u64, most as u64) {
            let message = format!("the output has {} bytes, at most {most} are taken", output.len());
            return Err(TaskError::permanent("PAYLOAD_TOO_LARGE", message));
        }
        let signature = match is_activation(key) {
            true => self.run.facts(self.now_ms).function(key).map(|(_, contract)| &contract.signature),
            false => self.definition().tasks.get(&queue.task).filter(|_| !is_inline(unit)),
        };
        let Some(contract) = signature.and_then(|task| task.output.as_ref()) else {
            return Ok(output);
        };
        contract.with_rules(self.run.rules()).accept(output).map_err(|faults| {
            let what = format!("the output of {} for {key}", queue.task);
            crate::decide::violation("OUTPUT_CONTRACT_VIOLATION", &what, &faults)
        })
    }
}

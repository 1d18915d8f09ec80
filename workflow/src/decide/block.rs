//! Blocks: the root, a step with `steps`, or a handler (L4).
//!
//! The steps of a block are separate nodes, and the block is visited before them. It decides whether to close early,
//! and how it ends once all its steps are resolved.

use super::events::{closing_failed, closing_with_output};
use super::{Outcome, Walk, WalkResult, next};
use crate::definition::Block;
use crate::event::{CloseReason, TaskError};
use crate::key::{self, Key, ROOT};
use crate::state::Status;
use crate::value::Payload;

impl Walk<'_> {
    /// The outcome of the block instance at `path`, or `None` while it is still running.
    pub(super) fn block(&mut self, path: &str) -> WalkResult<Option<Outcome>> {
        if self.state.closing(path).is_some() {
            return self.settle(path);
        }
        let Some(block) = self.block_at(path) else { return Ok(None) };
        self.early_end(path, block)?;
        let has_functions = !self.extras.functions.is_empty();
        if has_functions && self.function(path).is_some() {
            return self.function_block(path).map(|()| None);
        }
        let all_resolved = self.state.progress(path).is_some_and(|progress| {
            progress.started as usize == block.steps.len() && progress.resolved == progress.started
        });
        if !all_resolved || path == ROOT && self.state.head.handlers_running > 0 {
            return Ok(None);
        }
        if has_functions && path == ROOT {
            self.continue_function()?;
        }
        let output = match self.result(path, block) {
            Ok(output) => output,
            Err(fault) => return next(closing_failed(path, fault)),
        };
        if self.has_always_compensation(path, block) || path == ROOT && self.definition.handlers.exit.is_some() {
            return next(closing_with_output(path, CloseReason::Done, Some(output)));
        }
        Ok(Some(Ok(Some(output))))
    }

    /// Closes the block if a step has an unhandled failure (L5) or if `done_when` holds (L6). This is checked before
    /// another of its steps starts (L3).
    fn early_end(&self, path: &str, block: &Block) -> WalkResult {
        if let Some(failed) = self.state.progress(path).and_then(|progress| progress.failed.as_ref()) {
            let error = self.unit(failed).and_then(|unit| unit.error.clone());
            return next(super::events::closing_unsuccessfully(path, CloseReason::Failed, error));
        }
        let Some(done_when) = &block.done_when else { return Ok(()) };
        let closing = self.condition(done_when, &self.block_scope(path)).and_then(|done| {
            if !done {
                return Ok(None);
            }
            self.result(path, block).map(|output| Some(closing_with_output(path, CloseReason::Done, Some(output))))
        });
        match closing {
            Ok(None) => Ok(()),
            Ok(Some(event)) => next(event),
            Err(fault) => next(closing_failed(path, fault)),
        }
    }

    /// Evaluates the block's `result` in the current state.
    pub(super) fn result(&self, path: &str, block: &Block) -> Result<Payload, TaskError> {
        let output = match &block.result {
            Some(result) => self.payload(result, &self.block_scope(path)).map_err(self.naming("result", path))?,
            None => Payload::null(),
        };
        if path == ROOT { self.accept_result(output) } else { Ok(output) }
    }

    /// Validates the workflow's result against its contract (L5).
    fn accept_result(&self, output: Payload) -> Result<Payload, TaskError> {
        let Some(contract) = &self.definition.output else { return Ok(output) };
        self.accept(contract, output)
            .map_err(|faults| violation("OUTPUT_CONTRACT_VIOLATION", "the result of the workflow", &faults))
    }

    /// True if a direct step of the block has an `always` compensation to run when the block succeeds.
    fn has_always_compensation(&self, path: &str, block: &Block) -> bool {
        block.steps.iter().map(|step| self.definition.step(*step)).any(|step| {
            step.compensate.as_ref().is_some_and(|undo| undo.always) && self.has_clean_up(&key::join(path, &step.id))
        })
    }

    fn has_clean_up(&self, step: &Key) -> bool {
        self.state.units.under(step).any(|(key, unit)| {
            key::parent(key) == key::parent(step)
                && unit.status == Status::Succeeded
                && self.compensation(key).is_some()
                && self.state.undos.get(&**key).is_none_or(|undo| undo.outcome.is_none())
        })
    }
}

/// The part of a violation's message that precedes the list of faults.
pub(crate) const BEFORE_FAULTS: &str = " breaks its contract: ";

/// The error for a payload that violates its contract. `what` names the payload in the message, because a failed run's
/// error does not say which step failed.
pub(crate) fn violation(code: &str, what: &str, faults: &[crate::contract::ValueFault]) -> TaskError {
    if crate::contract::is_too_large(faults) {
        return TaskError::permanent("PAYLOAD_TOO_LARGE", format!("{what} is too large: {}", faults[0]));
    }
    let faults = faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
    TaskError::permanent(code, format!("{what}{BEFORE_FAULTS}{faults}"))
}

//! The blocks of a durable function (L17). Unlike those of a document, they do not end when all steps are resolved.

use std::collections::VecDeque;

use super::block::violation;
use super::events::{closing_failed, closing_unsuccessfully, closing_with_output};
use super::facts::bounded;
use super::{Walk, WalkResult, next};
use crate::decide::facts::Facts;
use crate::definition::function::{FunctionCall, FunctionContract};
use crate::event::working::{SignalReturned, StepCancelled, StepScheduled};
use crate::event::{CloseReason, Queue, TaskError};
use crate::function::spec::AddedKind;
use crate::function::{INLINE, activation_key, function_of, is_added, name_of};
use crate::key::{self, COMPENSATE, ROOT};
use crate::state::{Status, Work};
use crate::value::{Payload, Value};

impl Walk<'_> {
    /// Decides a function or one of its scopes, which is not closing.
    pub(super) fn function_block(&self, path: &str) -> WalkResult {
        if function_of(path).is_some() {
            return if self.tables.added_kind(path) == Some(AddedKind::Race) { self.race(path) } else { Ok(()) };
        }
        let Some(row) = self.tables.functions.get(path) else { return self.activate(path, 1) };
        let key = activation_key(path, row.activation);
        let Some(unit) = self.unit(&key) else { return Ok(()) };
        // The output is what the code has returned, or what an operator has resolved the activation with.
        if unit.output.is_some() || row.continuation.is_some() {
            return next(closing_with_output(path, CloseReason::Done, Some(unit.output.clone().unwrap_or_default())));
        }
        let has_news = || {
            unit.done < Some(row.last_result)
                || self.tables.ready_inline_steps(path).next().is_some()
                || self.tables.held_steps(path).next().is_some()
        };
        let is_migrated = || unit.work != self.activation_queue(path).map(Work::Task);
        match unit.status {
            Status::Succeeded if !has_news() && !is_migrated() => Ok(()),
            Status::Succeeded | Status::Cancelled => self.activate(path, row.activation + 1),
            Status::Failing => Ok(()),
            _ if is_migrated() => next(StepCancelled { step: key }),
            _ => Ok(()),
        }
    }

    fn activate(&self, path: &str, number: u32) -> WalkResult {
        let input = match (number == 1).then(|| self.function_input(key::unit_of(path))).transpose() {
            Ok(input) => input,
            Err(fault) => return next(closing_failed(path, fault)),
        };
        let first = self.first_attempt(&activation_key(path, number));
        let uses = self.function(path).map(|(_, contract)| &contract.uses);
        let awaits_signals = uses.is_some_and(|uses| !uses.signals.is_empty() || !uses.keyed_signals.is_empty());
        let orders_results = (self.rules >= 3 && awaits_signals && !self.tables.orders_results()).then_some(true);
        next(StepScheduled { input, queue: self.activation_queue(path), orders_results, ..first })
    }

    /// The input of the `function` step at `key`. It is null for any other step.
    pub(super) fn function_input(&self, key: &str) -> Result<Payload, TaskError> {
        let function = self.function(key).filter(|_| function_of(key).is_none());
        let Some((call, contract)) = function else { return Ok(Payload::null()) };
        let input = self.payload(&call.input, &self.scope(key)).map_err(self.naming("input", key))?;
        let Some(contract) = &contract.signature.input else { return Ok(input) };
        let what = || format!("the input of {} for {key}", call.name);
        self.accept(contract, input).map_err(|faults| violation("INPUT_CONTRACT_VIOLATION", &what(), &faults))
    }

    /// Closes a race as soon as one of its steps has a result, so that no second one can keep its effects.
    fn race(&self, path: &str) -> WalkResult {
        if self.state.progress(path).is_none_or(|progress| progress.resolved == 0) {
            return Ok(());
        }
        let Some((unit, key)) = self.tables.winner(self.state, path) else { return Ok(()) };
        let Some(value) = unit.output.as_ref().filter(|_| matches!(unit.status, Status::Succeeded | Status::Skipped))
        else {
            return next(closing_unsuccessfully(path, CloseReason::Failed, unit.error.clone()));
        };
        next(match assembled(&format!(r#"{{"value":{value},"winner":"{}"}}"#, name_of(&key))) {
            Ok(output) => closing_with_output(path, CloseReason::Done, Some(output)),
            Err(fault) => closing_failed(path, fault),
        })
    }

    /// Continues the execution, if the function that is the whole workflow has ended by asking for that.
    pub(super) fn continue_function(&self) -> WalkResult {
        let function = self.main_function().and_then(|path| self.tables.functions.get(&path));
        let Some(step) = function.and_then(|row| self.tables.added_step(row.continuation.as_ref()?)) else {
            return Ok(());
        };
        next(match self.next_input(step.input.clone().unwrap_or_default()) {
            Ok(input) => closing_with_output(ROOT, CloseReason::Continued, Some(input)),
            Err(fault) => closing_failed(ROOT, fault),
        })
    }
}

impl Facts<'_> {
    /// The signals that go back to the buffer when the block `top` closes, oldest first. A failure returns none,
    /// because a redrive continues the steps that took them.
    pub(super) fn signals_to_return(&self, top: &str, reason: CloseReason) -> VecDeque<SignalReturned> {
        if self.extras.functions.is_empty() || self.function(top).is_none() {
            return VecDeque::new();
        }
        let stopped = match reason {
            CloseReason::Cancelled if is_added(top) => vec![key::Key::from(top)],
            CloseReason::Done => {
                self.tables.added_to(top).filter(|step| self.unit(step).is_some_and(|it| !it.is_resolved())).collect()
            }
            _ => Vec::new(),
        };
        let mut unused =
            Vec::from_iter(stopped.iter().flat_map(|step| self.tables.unused_signals_of_stopped(self.state, step)));
        unused.sort_unstable_by_key(|signal| signal.signal_seq);
        unused.into()
    }

    /// The output of an added step that only records a value.
    pub(super) fn added_value(&self, key: &str) -> Option<Payload> {
        self.tables.added_kind(key).filter(|kind| kind.is_value())?;
        Some(self.tables.added_step(key)?.input.clone().unwrap_or_default())
    }

    /// The input of an added step or of its compensation.
    pub(super) fn added_input(&self, key: &str) -> Option<Result<Payload, TaskError>> {
        let input = self.tables.added_step(key)?.input.clone().unwrap_or_default();
        let Some(undone) = key.strip_prefix(COMPENSATE) else { return Some(Ok(input)) };
        let unit = self.unit(undone)?;
        let with = |output| compensation_input(&input, output, unit.idempotency_key.as_deref());
        // Every compensation must cope with an unknown outcome, so that stands in for an output that does not fit.
        Some(with(unit.output.as_ref().filter(|_| unit.status == Status::Succeeded)).or_else(|_| with(None)))
    }

    pub(super) fn inline_queue(&self, key: &str) -> Option<Queue> {
        self.tables.added_kind(key).filter(|kind| *kind == AddedKind::Inline && !key::is_undo(key))?;
        let task = format!("{}.{}", self.function(key)?.0.name, name_of(key));
        Some(Queue { task, version: Some(INLINE.to_owned()), language: None })
    }
}

pub(crate) fn compensation_input(
    input: &Payload,
    output: Option<&Payload>,
    key: Option<&str>,
) -> Result<Payload, TaskError> {
    let (unknown, output) = (output.is_none(), output.map_or("null", Payload::as_str));
    let key = Value::from(key.map(Value::from)).to_json();
    assembled(&format!(r#"{{"idempotency_key":{key},"input":{input},"output":{output},"unknown":{unknown}}}"#))
}

/// Checks the size and the depth of an object that wraps other payloads.
fn assembled(json: &str) -> Result<Payload, TaskError> {
    bounded(
        Payload::parse(json)
            .map_err(|_| TaskError::permanent("PAYLOAD_TOO_LARGE", "the value is nested too deeply"))?,
    )
}

impl<'a> Facts<'a> {
    /// The function whose block is at `key` or contains it.
    pub(crate) fn function(&self, key: &str) -> Option<(&'a FunctionCall, &'a FunctionContract)> {
        let call = self.extras.step_of(self.definition, function_of(key).unwrap_or(key))?.extras.function.as_ref()?;
        Some((call, self.extras.functions.get(&call.name)?))
    }

    /// True if a function that runs in an end handler may wait for this signal.
    pub(crate) fn end_handler_awaits(&self, signal: &str) -> bool {
        let is_running = |path: &str| self.unit(key::unit_of(path)).is_some_and(|unit| !unit.is_resolved());
        let uses = |path: &str| self.function(path).is_some_and(|(_, it)| it.uses.signals.contains(signal));
        let is_in_end_handler = |path: &str| key::segments(path).next().and_then(key::signal_of_handler).is_none();
        let mut in_handlers = self.tables.functions.with_prefix("on:".to_owned()).map(|(path, _)| path);
        self.rules >= 3 && in_handlers.any(|path| is_in_end_handler(path) && is_running(path) && uses(path))
    }

    pub(crate) fn activation_queue(&self, function: &str) -> Option<Queue> {
        let (_, contract) = self.function(function)?;
        let version = Some(contract.signature.version.to_string());
        Some(Queue { task: contract.task.clone(), version, language: None })
    }

    /// The path of the function that is the whole workflow, if there is one.
    pub(crate) fn main_function(&self) -> Option<key::Key> {
        let [only] = self.definition.root.steps[..] else { return None };
        let step = self.definition.step(only);
        let is_single = step.for_each.is_none() && step.repeat.is_none();
        (is_single && self.function(&step.id).is_some()).then(|| self.instance(&step.id))
    }
}

//! The read-only inputs of every rule, and lookups in the definition by unit key.

use std::collections::BTreeMap;

use crate::definition::extras::{DefinitionExtras, LoadedDefinition, StepRef};
use crate::definition::{Block, Compensate, Definition, DurationSpec, Kind, Step};
use crate::event::TaskError;
use crate::expression::{Expression, Template};
use crate::function::is_activation;
use crate::function::spec::ACTIVATION;
use crate::key::{self, Key};
use crate::size_limit::SizeLimit;
use crate::state::run_state::{NewerTables, RunState};
use crate::state::{Execution, Unit};
use crate::value::{Payload, Value};

use super::scope::StepScope;

/// The version of the rules for new runs.
///
/// | Version | Changes |
/// |---|---|
/// | 2 | The keys of an event handler derive from its signal, and a task keeps its key until it is dispatched. |
/// | 3 | A sent signal is waited for, a race in a pause has one winner, and each redrive gets the same timeout. |
pub const NEWEST_RULES: u32 = 3;

/// Definition and state of one run at one moment. It borrows their parts separately, because the released functions
/// own neither a [`LoadedDefinition`] nor a [`RunState`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Facts<'a> {
    /// The pinned definition.
    pub definition: &'a Definition,
    /// The definition's newer fields.
    pub extras: &'a DefinitionExtras,
    /// The run's state.
    pub state: &'a Execution,
    /// The state's newer tables.
    pub tables: &'a NewerTables,
    /// The execution's id.
    pub execution_id: &'a str,
    /// The shard's time, ms.
    pub now_ms: u64,
    /// The size limits of the run.
    pub limits: super::Limits,
    /// The run's rules version.
    pub rules: u32,
    /// An input that is tried in place of the run's own.
    pub(crate) new_input: Option<&'a Payload>,
    /// The items that are tried with it, by the key of their element.
    pub(crate) new_items: Option<&'a BTreeMap<Key, Payload>>,
}

/// The kind of unit that a key names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// The parent of a `for`'s elements.
    For,
    /// The parent of a `repeat`'s iterations.
    Repeat,
    /// A block.
    Steps,
    /// A wait for signals.
    Await,
    /// A task, child or signal.
    Acts,
    /// A `sleep`, `compute` or `fail`, for example.
    Other,
}

impl<'a> Facts<'a> {
    /// The facts of a run with the default limits and the newest rules.
    #[must_use]
    pub fn new(definition: &'a LoadedDefinition, state: &'a RunState, execution_id: &'a str, now_ms: u64) -> Self {
        let (extras, tables) = (&definition.extras, &state.tables);
        Self {
            definition,
            extras,
            state,
            tables,
            execution_id,
            now_ms,
            limits: super::Limits::default(),
            rules: NEWEST_RULES,
            new_input: None,
            new_items: None,
        }
    }

    /// The same run under another definition.
    pub(crate) fn with_definition(self, definition: &'a LoadedDefinition) -> Self {
        Self { definition, extras: &definition.extras, ..self }
    }

    /// The step of the unit at `key`, with its extras. Every rule finds the step of a unit through this method.
    pub(crate) fn lookup(&self, key: &str) -> Option<StepRef<'a>> {
        self.extras.step_of(self.definition, key).or_else(|| {
            let compiled = if is_activation(key) { &*ACTIVATION } else { self.tables.compiled_step(key)? };
            Some(compiled.step_ref())
        })
    }

    /// Like [`lookup`](Self::lookup), without the extras.
    pub(crate) fn step(&self, key: &str) -> Option<&'a Step> {
        self.lookup(key).map(|found| found.step)
    }

    /// The block whose open instance is at `path`.
    pub(crate) fn block_at(&self, path: &str) -> Option<&'a Block> {
        if path.is_empty() {
            return Some(&self.definition.root);
        }
        if key::is_handler_path(path) {
            let handlers = &self.definition.handlers;
            let name = &path["on:".len()..];
            return match name.strip_prefix("event:").and_then(|rest| rest.split_once('@')) {
                Some((signal, _)) => handlers.event.get(signal),
                None => match name.split('~').next() {
                    Some("failure") => handlers.failure.as_ref(),
                    Some("cancel") => handlers.cancel.as_ref(),
                    Some("timeout") => handlers.timeout.as_ref(),
                    Some("exit") => handlers.exit.as_ref(),
                    _ => None,
                },
            };
        }
        self.step(path).and_then(Step::block)
    }

    /// The path of the current attempt of the block step `key`: `key~attempt` if the step has `retry`, and otherwise
    /// `key` (L11).
    pub(crate) fn instance(&self, key: &str) -> key::Key {
        let numbered = self.step(key).is_some_and(|step| step.retry.is_some());
        match self.state.unit(key) {
            Some(unit) if numbered => key::Key::from(format!("{key}~{}", unit.attempt)),
            _ => key::Key::from(key),
        }
    }

    /// The role of the unit at `key`.
    pub(crate) fn role(&self, key: &str) -> Role {
        let Some(step) = self.step(key) else { return Role::Other };
        let segment = key::last_segment(key);
        if step.for_each.is_some() && segment.element.is_none() {
            return Role::For;
        }
        if step.repeat.is_some() && segment.iteration.is_none() {
            return Role::Repeat;
        }
        match step.kind {
            Kind::Steps(_) => Role::Steps,
            Kind::Await(_) => Role::Await,
            Kind::Task(_) if is_activation(key) => Role::Other,
            Kind::Task(_) | Kind::Workflow { .. } | Kind::Signal(_) => Role::Acts,
            _ => Role::Other,
        }
    }

    /// The `compensate` setting that applies to this unit. In a `for` or `repeat`, it applies to each element or
    /// iteration, but not to their parent unit.
    pub(crate) fn compensation(&self, key: &str) -> Option<&'a Compensate> {
        let compensate = self.step(key)?.compensate.as_ref()?;
        (!matches!(self.role(key), Role::For | Role::Repeat)).then_some(compensate)
    }

    /// The unit at `key`.
    pub(crate) fn unit(&self, key: &str) -> Option<&'a Unit> {
        self.state.units.get(key)
    }

    /// True if `key` or one of its ancestors is closing.
    pub(crate) fn is_stopped(&self, key: &str) -> bool {
        self.state.outermost_closing(key).is_some()
    }

    // Evaluation of expressions.

    /// Evaluates a condition, which must be a boolean.
    pub(crate) fn condition(&self, expression: &Expression, scope: &StepScope<'_>) -> Result<bool, TaskError> {
        expression.condition_in(scope).map_err(TaskError::expression)
    }

    /// True if `expression` is true. An error counts as false, so an external payload cannot fail an execution (L2).
    pub(crate) fn matches(&self, expression: &Expression, scope: &StepScope<'_>) -> bool {
        matches!(expression.evaluate_in(scope), Ok(Value::Bool(true)))
    }

    /// A template's value.
    pub(crate) fn value(&self, template: &Template, scope: &StepScope<'_>) -> Result<Value, TaskError> {
        if let Some(constant) = template.constant() {
            return Ok(constant.clone());
        }
        template.evaluate_in(scope).map_err(TaskError::expression)
    }

    /// A duration in ms.
    pub(crate) fn duration(&self, spec: &DurationSpec, scope: &StepScope<'_>) -> Result<u64, TaskError> {
        match spec {
            DurationSpec::Fixed(ms) => Ok(*ms),
            DurationSpec::Evaluated(template) => duration_of(&self.value(template, scope)?),
        }
    }
}

/// Fails if a payload exceeds the size limit.
pub(crate) fn bounded(payload: Payload) -> Result<Payload, TaskError> {
    if SizeLimit::Payload.is_exceeded(payload.len() as u64, super::PAYLOAD_BYTES_MAX as u64) {
        let message = format!("{} bytes, at most {} are kept", payload.len(), super::PAYLOAD_BYTES_MAX);
        return Err(TaskError::permanent("PAYLOAD_TOO_LARGE", message));
    }
    Ok(payload)
}

/// Converts the result of an expression to a duration: a number of ms, or a string such as `1h30m`.
fn duration_of(value: &Value) -> Result<u64, TaskError> {
    let ms = match value {
        Value::Int(ms) => u64::try_from(*ms).ok(),
        // Accept only doubles below 9e15, because all integers in that range are exact. As a number of ms, the range
        // covers many centuries.
        Value::Double(ms) if *ms >= 0.0 && *ms < 9e15 => Some(*ms as u64),
        Value::String(text) => crate::expression::text::parse_duration_ms(text),
        _ => None,
    };
    ms.ok_or_else(|| TaskError::expression(format!("no duration: {}", value.to_json())))
}

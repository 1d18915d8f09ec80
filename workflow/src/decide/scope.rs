//! The variables that expressions can read (L2).

use std::rc::Rc;

use crate::event::TaskError;
use crate::expression::{EvalError, Operand, Release, Scope, View};
use crate::key::{self, Key, ROOT, iteration_key};
use crate::state::FanOut;
use crate::value::{Payload, Source, Value};

use super::{Corrections, Walk};
use crate::decide::facts::Facts;

mod progress;
mod reader;
mod sources;
mod unit;

use reader::Reader;
use unit::{UnitView, ViewContext};

/// The variables of one unit or block. The expressions that are evaluated in one scope share its budget.
pub(crate) struct StepScope<'a> {
    facts: Facts<'a>,
    /// The unit, or the path of the block whose own expressions are evaluated.
    key: &'a str,
    /// The block in which step names are looked up first.
    block: &'a str,
    extra: Vec<(&'static str, Extra)>,
    /// The payloads that the variables in `extra` were read from, by their paths.
    extra_payloads: Vec<Source>,
    /// True for a query that reads running work.
    sees_progress: bool,
    context: Rc<ViewContext<'a>>,
}

/// A variable that only some expressions see.
pub(super) enum Extra {
    Value(Value),
    /// An element of a `for`.
    Element(Key, u32),
}

impl<'a> Facts<'a> {
    /// The scope of a run's queries.
    pub(crate) fn root_scope(self) -> StepScope<'a> {
        StepScope::new(self, ROOT, ROOT, Corrections::Applied)
    }
}

impl<'a> Walk<'a> {
    /// The scope of the unit at `key`.
    pub(crate) fn scope<'k>(&self, key: &'k str) -> StepScope<'k>
    where
        'a: 'k,
    {
        StepScope::of_unit(self.facts, key, self.corrections)
    }

    /// The scope of the block at `path`, which includes its own steps.
    pub(crate) fn block_scope(&self, path: &'a str) -> StepScope<'a> {
        StepScope::new(self.facts, path, path, self.corrections)
    }

    /// The scope of `for.done_when` (L6).
    pub(super) fn elements_scope(&self, key: &'a str, fan_out: &FanOut, last: u32) -> StepScope<'a> {
        let mut scope = self
            .scope(key)
            .with("succeeded", fan_out.succeeded)
            .with("failed", fan_out.failed)
            .with("total", fan_out.total);
        scope.extra.push(("last", Extra::Element(key::element(key, last), last)));
        scope
    }

    /// The scope of `repeat.until` after an iteration (L2).
    pub(super) fn iteration_scope(&self, iteration: &'a str, output: &Payload) -> StepScope<'a> {
        self.scope(iteration).with("output", output.value())
    }
}

impl<'a> StepScope<'a> {
    /// The scope of the unit at `key`.
    pub(super) fn of_unit(facts: Facts<'a>, key: &'a str, corrections: Corrections) -> Self {
        Self::new(facts, key, key::parent(key), corrections)
    }

    fn new(facts: Facts<'a>, key: &'a str, block: &'a str, corrections: Corrections) -> Self {
        let release = if corrections == Corrections::Applied { Release::Current } else { Release::Before080 };
        let context = Rc::new(ViewContext { facts, reader: Reader::new(release), reading: key });
        StepScope { facts, key, block, extra: Vec::new(), extra_payloads: Vec::new(), sees_progress: false, context }
    }

    /// Adds a variable.
    pub(super) fn with(mut self, name: &'static str, value: impl Into<Value>) -> Self {
        self.extra.push((name, Extra::Value(value.into())));
        self
    }

    /// Records that the variable at `path` was read from `payload`.
    pub(super) fn with_payload(mut self, path: &str, payload: Option<&Payload>) -> Self {
        self.extra_payloads.extend(payload.map(|payload| Source { name: path.to_owned(), payload: payload.clone() }));
        self
    }

    /// Adds the variable `error`.
    pub(super) fn with_error(self, error: &TaskError) -> Self {
        self.with("error", error_value(error)).with_payload("error.details", error.details.as_ref())
    }

    /// Looks up a loop or handler variable, from the innermost level outwards.
    fn enclosing(&self, name: &str) -> Option<Value> {
        self.context.reader.variable(name, || key::chain(self.key).find_map(|at| self.of_level(at, name)))
    }

    fn of_level(&self, at: &str, name: &str) -> Option<Value> {
        if key::is_handler_path(at) {
            let handler = self.facts.state.handlers.get(at)?;
            return match name {
                "event" => Some(Value::from(handler.event.as_ref().map(Payload::shared_value))),
                "failure" => Some(Value::from(handler.failure.as_ref().map(failure_value))),
                _ => None,
            };
        }
        let segment = key::last_segment(at);
        match (segment.element, segment.iteration, segment.attempt) {
            (_, _, Some(_)) => None,
            (_, Some(number), None) => match name {
                "iteration" => Some(Value::from(number)),
                "previous" => Some(self.previous(at, number)),
                _ => None,
            },
            (Some(element), None, None) => self.item(at, element, name),
            _ => None,
        }
    }

    fn previous(&self, at: &str, number: u32) -> Value {
        if number <= 1 {
            return Value::Null;
        }
        let before = self.facts.unit(&iteration_key(key::element_of(at), number - 1));
        Value::from(before.and_then(|unit| unit.output.as_ref()).map(Payload::value))
    }

    fn item(&self, at: &str, element: u32, name: &str) -> Option<Value> {
        let for_each = self.facts.step(at)?.for_each.as_ref()?;
        if name == for_each.variable {
            return Some(Value::from(self.facts.item(at).map(Payload::value)));
        }
        (name == "index").then(|| Value::from(element))
    }

    pub(crate) fn lookup(&self, name: &str) -> Option<Operand<'a>> {
        if let Some((_, extra)) = self.extra.iter().rev().find(|(extra, _)| *extra == name) {
            return Some(match extra {
                Extra::Value(value) => Operand::value(value.clone()),
                Extra::Element(key, index) => {
                    Operand::view(UnitView { context: Rc::clone(&self.context), key: key.clone(), index: Some(*index) })
                }
            });
        }
        if let Some(value) = self.enclosing(name) {
            return Some(Operand::value(value));
        }
        match name {
            "input" => Some(Operand::value(self.facts.input().map(Payload::shared_value))),
            "execution" => Some(Operand::view(ExecutionView { facts: self.facts })),
            "steps" => Some(Operand::view(StepsView {
                context: Rc::clone(&self.context),
                block: self.block,
                sees_progress: self.sees_progress,
            })),
            _ => None,
        }
    }
}

impl Scope for StepScope<'_> {
    fn variable(&self, name: &str) -> Option<Operand<'_>> {
        self.lookup(name)
    }
}

/// The variable `execution`.
struct ExecutionView<'a> {
    facts: Facts<'a>,
}

const EXECUTION: [&str; 8] =
    ["id", "run", "workflow", "version", "started_at", "scheduled_at", "parent_id", "history_events"];

impl<'a> View<'a> for ExecutionView<'a> {
    fn member(&self, name: &str) -> Result<Operand<'a>, EvalError> {
        let (head, definition) = (&self.facts.state.head, self.facts.definition);
        Ok(match name {
            "id" => Operand::value(self.facts.execution_id),
            "run" => Operand::value(head.run),
            "workflow" => Operand::value(definition.name.as_str()),
            "version" => Operand::value(definition.version.to_string()),
            "started_at" => Operand::value(head.started_at_ms),
            "scheduled_at" => Operand::value(head.scheduled_at_ms),
            "parent_id" => Operand::value(head.parent.as_ref().map(|parent| parent.execution_id.as_str())),
            "history_events" => Operand::value(head.seq),
            _ => Operand::null(),
        })
    }

    fn has(&self, name: &str) -> bool {
        EXECUTION.contains(&name)
    }

    fn to_value(&self) -> Result<Value, EvalError> {
        let members = EXECUTION.iter().map(|name| Ok((*name, self.member(name)?.to_value()?)));
        members.collect::<Result<Vec<_>, _>>().map(Value::map)
    }
}

/// The variable `steps`. Step names are looked up from the innermost block outwards (L4).
struct StepsView<'a> {
    context: Rc<ViewContext<'a>>,
    block: &'a str,
    sees_progress: bool,
}

impl<'a> View<'a> for StepsView<'a> {
    fn member(&self, name: &str) -> Result<Operand<'a>, EvalError> {
        if self.sees_progress {
            return progress::step(&self.context, name);
        }
        let unit = |key| Operand::view(UnitView { context: Rc::clone(&self.context), key, index: None });
        Ok(self.context.facts.step_key(self.block, name).map_or_else(Operand::null, unit))
    }

    fn has(&self, name: &str) -> bool {
        self.context.facts.definition.by_id.contains_key(name)
    }

    fn to_value(&self) -> Result<Value, EvalError> {
        Err(EvalError::new("`steps` itself is no value; name a step"))
    }
}

impl Facts<'_> {
    /// The key of the step called `name` in the block at `path`, or in the nearest block around it.
    fn step_key(&self, mut path: &str, name: &str) -> Option<Key> {
        while !self.has_step(path, name) {
            if path.is_empty() {
                return None;
            }
            path = key::parent(path);
        }
        Some(key::join(path, name))
    }

    /// True if the block at `path` has a step of this name.
    fn has_step(&self, path: &str, name: &str) -> bool {
        let (Some(block), Some(index)) = (self.block_at(path), self.definition.by_id.get(name)) else { return false };
        block.steps.get(self.definition.step(*index).position as usize) == Some(index)
    }
}

/// An error as expressions see it.
pub(super) fn error_value(error: &TaskError) -> Value {
    let mut members = vec![
        ("code", Value::from(error.code.as_str())),
        ("message", Value::from(error.message.as_str())),
        ("retryable", Value::from(error.retryable)),
    ];
    if let Some(details) = &error.details {
        members.push(("details", details.value()));
    }
    Value::map(members)
}

fn failure_value(failure: &crate::event::Failure) -> Value {
    let mut members = vec![("reason", Value::from(failure.reason.as_str()))];
    if let Some(code) = &failure.code {
        members.push(("code", Value::from(code.as_str())));
    }
    if let Some(message) = &failure.message {
        members.push(("message", Value::from(message.as_str())));
    }
    if let Some(details) = &failure.details {
        members.push(("details", details.value()));
    }
    Value::map(members)
}

/// The scope in which attributes are evaluated when a run starts: `input` and `execution` (L1).
#[derive(Debug)]
pub struct StartScope<'a> {
    /// The input, defaults filled in.
    pub input: Value,
    /// The execution's id.
    pub execution_id: &'a str,
    /// Number of the run.
    pub run: u32,
    /// The start time, ms.
    pub started_at_ms: u64,
    /// The scheduled time, if a schedule started the execution, ms.
    pub scheduled_at_ms: Option<u64>,
    /// The id of the parent execution.
    pub parent_id: Option<&'a str>,
    /// The definition.
    pub definition: &'a crate::definition::Definition,
}

impl Scope for StartScope<'_> {
    fn variable(&self, name: &str) -> Option<Operand<'_>> {
        match name {
            "input" => Some(Operand::value(self.input.clone())),
            "execution" => Some(Operand::value(Value::map([
                ("id", Value::from(self.execution_id)),
                ("run", Value::from(self.run)),
                ("workflow", Value::from(self.definition.name.as_str())),
                ("version", Value::from(self.definition.version.to_string())),
                ("started_at", Value::from(self.started_at_ms)),
                ("scheduled_at", Value::from(self.scheduled_at_ms)),
                ("parent_id", Value::from(self.parent_id)),
                // Attributes are part of the first event, so the history is still empty.
                ("history_events", Value::from(0_u32)),
            ]))),
            _ => None,
        }
    }
}

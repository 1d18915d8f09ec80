//! The static types of a document's input, signals and steps.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;

use serde_json::Value as Json;

use super::scope::{EXECUTION_FIELDS, Variables};
use crate::contract::Shape;
use crate::definition::progress::{COUNTERS, CURRENT_ITERATION};
use crate::document::marked::Marked;
use crate::document::outline::{Kind, Outline, StepNode};
use crate::expression::lint::{Environment, Type};

/// Maximum number of name comparisons per document when searching for "did you mean" suggestions for undeclared fields.
const COMPARISONS_MAX: usize = 20_000;

/// The shapes of a document's schemas, cached by address, because computing one may walk the whole schema.
#[derive(Default)]
pub(super) struct Shapes<'a>(RefCell<HashMap<*const Json, Option<Shape<'a>>>>);

impl<'a> Shapes<'a> {
    pub(super) fn of(&self, schema: &'a Json) -> Option<Shape<'a>> {
        self.0.borrow_mut().entry(std::ptr::from_ref(schema)).or_insert_with(|| Shape::of(schema)).clone()
    }
}

/// The types declared by contracts, and those inferred so far.
pub(super) struct Types<'c, 'a> {
    outline: &'c Outline<'a>,
    /// The document, in which the schemas are found.
    json: &'a Json,
    shapes: Shapes<'a>,
    /// The output type of each step. For a `for` or `repeat`, it is the type of one element or iteration.
    outputs: Vec<Type<'a>>,
    checks_input: bool,
    comparisons_left: Cell<usize>,
}

impl<'c, 'a> Types<'c, 'a> {
    pub(super) fn new(outline: &'c Outline<'a>, json: &'a Json, shapes: Shapes<'a>) -> Self {
        let checks_input = super::members::declared_input(outline.document).is_some();
        let mut types = Types {
            outline,
            json,
            shapes,
            outputs: Vec::new(),
            checks_input,
            comparisons_left: Cell::new(COMPARISONS_MAX),
        };
        types.outputs = outline.steps.iter().map(|step| types.declared_output(step)).collect();
        types
    }

    /// The type of data with an optional schema.
    fn of_schema(&self, schema: Option<&'a Json>) -> Type<'a> {
        schema.map_or(Type::Data, |schema| self.shapes.of(schema).map_or(Type::Unknown, Type::Declared))
    }

    fn declared_output(&self, step: &StepNode<'a>) -> Type<'a> {
        let wait = step.node.get("await");
        match step.kind {
            Some(Kind::Task) => {
                let name = step.node.get("task").and_then(Marked::text).unwrap_or_default();
                match self.json["tasks"].get(name) {
                    Some(contract) => self.of_schema(contract.get("output")),
                    None if name == "orbit.http.request" => {
                        Type::map([("status", Type::Integer), ("headers", Type::Data), ("body", Type::Data)])
                    }
                    None => Type::Unknown,
                }
            }
            Some(Kind::Await) if wait.is_some_and(|wait| wait.get("until").is_some()) => Type::list(self.payload(wait)),
            Some(Kind::Await) => self.payload(wait),
            Some(Kind::Function) => {
                let name = step.node.get("function").and_then(Marked::text).unwrap_or_default();
                self.of_schema(self.json["functions"][name].get("output"))
            }
            Some(Kind::Workflow) => Type::Data,
            _ => Type::Unknown,
        }
    }

    /// The variables that are in scope everywhere.
    pub(super) fn globals(&self) -> Variables<'a> {
        let field = |name| match name {
            "id" | "workflow" | "version" | "parent_id" => (name, Type::SafeText),
            _ => (name, Type::Integer),
        };
        let (input, execution) = (self.of_schema(self.json.get("input")), Type::map(EXECUTION_FIELDS.map(field)));
        Variables::default().with_type("input", input).with_type("execution", execution)
    }

    /// The type of a signal's payload.
    pub(super) fn signal(&self, name: &str) -> Type<'a> {
        self.of_schema(self.json["signals"].get(name))
    }

    /// The type of the payload that an `await` for a single signal receives.
    pub(super) fn payload(&self, wait: Option<&Marked>) -> Type<'a> {
        wait.and_then(|wait| wait.get("signal")?.text()).map(|name| self.signal(name)).unwrap_or_default()
    }

    /// The output type of one element or iteration of a step.
    pub(super) fn output(&self, step: usize) -> Type<'a> {
        self.outputs[step].clone()
    }

    /// Records the type of a `compute` step for the expressions that follow it.
    pub(super) fn computed(&mut self, step: usize, result: &Type<'a>) {
        self.outputs[step] = result.stored();
    }
}

/// The types that one expression sees.
pub(super) struct Visible<'v, 'c, 'a>(pub(super) &'v Types<'c, 'a>, pub(super) &'v Variables<'a>);

impl<'a> Environment<'a> for Visible<'_, '_, 'a> {
    fn variable(&self, name: &str) -> Type<'a> {
        self.1.type_of(name)
    }

    fn step(&self, id: &str) -> Type<'a> {
        let Some(&step) = self.0.outline.by_id.get(id) else { return Type::Unknown };
        let (unit, is_list) = (self.0.output(step), self.0.outline.steps[step].node.get("for").is_some());
        let output = if is_list { Type::list(unit) } else { unit };
        let counts = ["started_at", "finished_at", "iteration", CURRENT_ITERATION].into_iter().chain(COUNTERS);
        Type::map(counts.map(|name| (name, Type::Integer)).chain([("output", output)]))
    }

    fn checks_input(&self) -> bool {
        self.0.checks_input
    }

    fn comparisons_left(&self) -> &Cell<usize> {
        &self.0.comparisons_left
    }
}

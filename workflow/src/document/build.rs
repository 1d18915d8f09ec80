//! Builds a [`Definition`] from a normal form, together with the companion struct that holds the newer document fields.
//!
//! Nothing is validated again, because a registered definition must stay readable even if a later release would reject
//! it. The only errors are structures that cannot be built.

mod extras;
mod parts;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use serde_json::{Map, Value as Json};

use super::hash::definition_hash;
use crate::attributes::kind_named;
use crate::collect::CollectTree;
use crate::contract::{Contract, Formats};
use crate::definition::extras::{DefinitionExtras, LoadedDefinition};
use crate::definition::function::{ACTIVATION_SUFFIX, FunctionContract};
use crate::definition::{Attribute, Block, Definition, Handlers, Kind, Step, StepIndex, TaskContract};
use crate::expression::Expression;
use parts::{expression, failure_rules, for_each, repeat, retry, template, text, version};

/// The text is not a normal form that this release can read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a normal form: {path}: {message}")]
pub struct NormalFormError {
    /// The closest known location in the normal form, as a JSON pointer.
    pub path: String,
    /// A description of the error.
    pub message: String,
}

/// The released types lack the event of a function (decision 0213).
pub(super) const NO_FUNCTIONS: &str = "this library interface cannot run durable functions; use a node";

type Result<T> = std::result::Result<T, NormalFormError>;

/// An error without a path. Each caller prepends its segment with [`within`].
fn wrong<T>(message: impl Into<String>) -> Result<T> {
    Err(NormalFormError { path: String::new(), message: message.into() })
}

/// Prepends a segment to the path of an error.
fn within<T>(segment: &str, result: Result<T>) -> Result<T> {
    result.map_err(|error| NormalFormError { path: format!("/{segment}{}", error.path), message: error.message })
}

impl Definition {
    /// Builds a definition from its normal form, as [`super::Compiled::normal_form`] gives it.
    ///
    /// # Errors
    /// The text is not a normal form.
    pub fn from_normal_form(normal_form: &str) -> Result<Definition> {
        let (definition, extras) = build(normal_form)?;
        if extras.functions.is_empty() { Ok(definition) } else { within("functions", wrong(NO_FUNCTIONS)) }
    }
}

impl LoadedDefinition {
    /// Builds a definition and its [`DefinitionExtras`] from a stored normal form.
    ///
    /// # Errors
    /// The text is not a normal form.
    pub fn from_normal_form(normal_form: &str) -> Result<Self> {
        build(normal_form).map(|(definition, extras)| Self { definition: Arc::new(definition), extras })
    }
}

pub(super) fn build(normal_form: &str) -> Result<(Definition, DefinitionExtras)> {
    let json: Json = match serde_json::from_str(normal_form) {
        Ok(json) => json,
        Err(error) => return wrong(error.to_string()),
    };
    let Json::Object(document) = &json else { return wrong("an object expected") };
    let mut builder = Builder::default();
    let root = builder.block(document, None)?;
    let handlers = within("handlers", builder.handlers(document.get("handlers")))?;
    let steps: Option<Vec<Step>> = builder.steps.into_iter().collect();
    let Some(steps) = steps else { return wrong("a step is missing") };
    let formats = if extras::checks_formats(document) { Formats::Checked } else { Formats::Ignored };
    let mut definition = Definition {
        name: within("name", text(document, "name"))?,
        version: within("version", version(document, "version"))?,
        description: document.get("description").and_then(Json::as_str).map(str::to_owned),
        hash: definition_hash(&json),
        normal_form: Arc::from(normal_form),
        timeout_ms: document.get("timeout").and_then(Json::as_u64),
        retention_ms: document.get("retention").and_then(Json::as_u64),
        input: within("input", contract(document.get("input"), formats, Contract::compile_closed_with))?,
        output: within("output", contract(document.get("output"), formats, Contract::compile_with))?,
        attributes: within("attributes", named(document.get("attributes"), attribute))?,
        tasks: within("tasks", named(document.get("tasks"), |task| task_contract(task, formats)))?,
        workflows: within("workflows", named(document.get("workflows"), |child| version(child, "version")))?,
        signals: within("signals", signals(document.get("signals"), formats))?,
        queries: within("queries", queries(document.get("queries")))?,
        steps,
        root,
        handlers,
        by_id: builder.by_id,
        watches_elsewhere: false,
        waits_watch_elsewhere: false,
        watchers: Vec::new(),
    };
    let functions = within("functions", functions(document.get("functions"), formats))?;
    let extras = DefinitionExtras { functions, ..extras::read(document, &definition) };
    super::watches::find(&mut definition, &extras);
    if extras.has_default_on_failure {
        definition.add_default_failure_markers(&extras).or_else(|error| wrong(error.message))?;
    }
    Ok((definition, extras))
}

/// Collects all steps in one list. The steps of a block are adjacent, and come after the steps of the enclosing block.
#[derive(Default)]
struct Builder {
    steps: Vec<Option<Step>>,
    by_id: HashMap<String, StepIndex>,
}

impl Builder {
    /// Builds a block from `steps` and its sibling fields in `node`.
    fn block(&mut self, node: &Map<String, Json>, parent: Option<StepIndex>) -> Result<Block> {
        Ok(Block {
            steps: within("steps", self.list(node.get("steps"), parent))?,
            result: within("result", template(node, "result"))?,
            done_when: within("done_when", expression(node, "done_when"))?,
            cancel_grace_ms: node.get("cancel_grace").and_then(Json::as_u64),
        })
    }

    fn list(&mut self, steps: Option<&Json>, parent: Option<StepIndex>) -> Result<Vec<StepIndex>> {
        let Some(Json::Array(nodes)) = steps else { return wrong("a list of steps expected") };
        let mut indexes = Vec::with_capacity(nodes.len());
        for node in nodes {
            let Ok(index) = u32::try_from(self.steps.len()) else { return wrong("too many steps") };
            let Json::Object(node) = node else { return wrong("a step expected") };
            self.by_id.insert(text(node, "id")?, StepIndex(index));
            self.steps.push(None);
            indexes.push(StepIndex(index));
        }
        for (position, (node, &index)) in nodes.iter().zip(&indexes).enumerate() {
            let Json::Object(node) = node else { continue };
            let step = within(&position.to_string(), self.step(node, index, parent, position))?;
            self.steps[index.0 as usize] = Some(step);
        }
        self.link(&indexes);
        Ok(indexes)
    }

    /// Fills in the dependents of each step.
    fn link(&mut self, indexes: &[StepIndex]) {
        let mut dependents: BTreeMap<StepIndex, Vec<StepIndex>> = BTreeMap::new();
        for &index in indexes {
            let step = self.steps[index.0 as usize].as_ref();
            for &target in step.map_or(&[][..], |step| &step.depends_on) {
                dependents.entry(target).or_default().push(index);
            }
        }
        for (target, waiting) in dependents {
            if let Some(step) = &mut self.steps[target.0 as usize] {
                step.dependents = waiting;
            }
        }
    }

    fn step(
        &mut self,
        node: &Map<String, Json>,
        index: StepIndex,
        parent: Option<StepIndex>,
        position: usize,
    ) -> Result<Step> {
        let kind = match node.get("steps") {
            Some(_) => Kind::Steps(self.block(node, Some(index))?),
            None if node.contains_key("function") => {
                parts::input(node)?;
                Kind::Steps(Block {
                    cancel_grace_ms: node.get("cancel_grace").and_then(Json::as_u64),
                    ..Block::default()
                })
            }
            None => parts::kind(node)?,
        };
        let mut depends_on = Vec::new();
        for id in node.get("depends_on").and_then(Json::as_array).into_iter().flatten() {
            let target = id.as_str().and_then(|id| self.by_id.get(id));
            let Some(&target) = target else { return within("depends_on", wrong(format!("unknown step {id}"))) };
            depends_on.push(target);
        }
        // Sorting by index also sorts by position, because the steps of one block are stored in that order.
        depends_on.sort_unstable();
        Ok(Step {
            id: text(node, "id")?,
            parent,
            // The conversion cannot fail: a position never exceeds its step index, which is a `u32`.
            position: u32::try_from(position).unwrap_or(u32::MAX),
            depends_on,
            dependents: Vec::new(),
            when: within("when", expression(node, "when"))?,
            kind,
            for_each: within("for", node.get("for").map(for_each).transpose())?,
            repeat: within("repeat", node.get("repeat").map(repeat).transpose())?,
            retry: within("retry", node.get("retry").map(retry).transpose())?,
            deadline: within("deadline", parts::deadline(node))?,
            on_failure: within("on_failure", failure_rules(node.get("on_failure")))?,
            compensate: within("compensate", node.get("compensate").map(parts::compensate).transpose())?,
        })
    }

    fn handlers(&mut self, node: Option<&Json>) -> Result<Handlers> {
        let mut handlers = Handlers::default();
        let Some(Json::Object(node)) = node else { return Ok(handlers) };
        handlers.failure = self.handler(node, "failure")?;
        handlers.cancel = self.handler(node, "cancel")?;
        handlers.timeout = self.handler(node, "timeout")?;
        handlers.exit = self.handler(node, "exit")?;
        if let Some(Json::Object(events)) = node.get("event") {
            for signal in events.keys() {
                if let Some(block) = self.handler(events, signal)? {
                    handlers.event.insert(signal.clone(), block);
                }
            }
        }
        Ok(handlers)
    }

    fn handler(&mut self, node: &Map<String, Json>, name: &str) -> Result<Option<Block>> {
        let Some(steps) = node.get(name) else { return Ok(None) };
        let steps = within(name, self.list(Some(steps), None))?;
        Ok(Some(Block { steps, ..Block::default() }))
    }
}

fn contract(
    schema: Option<&Json>,
    formats: Formats,
    compile: impl Fn(&Json, Formats) -> std::result::Result<Contract, Vec<crate::contract::ContractFault>>,
) -> Result<Option<Contract>> {
    let Some(schema) = schema else { return Ok(None) };
    match compile(schema, formats) {
        Ok(contract) => Ok(Some(contract)),
        Err(faults) => wrong(faults.first().map(ToString::to_string).unwrap_or_default()),
    }
}

/// Reads an object whose members are objects.
fn named<T>(node: Option<&Json>, read: impl Fn(&Map<String, Json>) -> Result<T>) -> Result<BTreeMap<String, T>> {
    let mut found = BTreeMap::new();
    for (name, node) in node.and_then(Json::as_object).into_iter().flatten() {
        let Json::Object(node) = node else { return within(name, wrong("an object expected")) };
        found.insert(name.clone(), within(name, read(node))?);
    }
    Ok(found)
}

fn attribute(node: &Map<String, Json>) -> Result<Attribute> {
    let Some(kind) = node.get("type").and_then(Json::as_str).and_then(kind_named) else {
        return wrong("an unknown type");
    };
    Ok(Attribute { kind, value: expression(node, "value")?.map_or_else(parts::null, Ok)? })
}

fn task_contract(node: &Map<String, Json>, formats: Formats) -> Result<TaskContract> {
    Ok(TaskContract {
        version: version(node, "version")?,
        input: within("input", contract(node.get("input"), formats, Contract::compile_with))?,
        output: within("output", contract(node.get("output"), formats, Contract::compile_with))?,
    })
}

fn functions(node: Option<&Json>, formats: Formats) -> Result<BTreeMap<String, FunctionContract>> {
    let read = named(node, |node| {
        let uses = node.get("uses").cloned().map(serde_json::from_value).transpose();
        Ok((task_contract(node, formats)?, uses.or_else(|error| wrong(error.to_string()))?.unwrap_or_default()))
    })?;
    let contract =
        |name: &str, (signature, uses)| FunctionContract { task: [name, ACTIVATION_SUFFIX].concat(), signature, uses };
    Ok(read.into_iter().map(|(name, parts)| (name.clone(), contract(&name, parts))).collect_tree())
}

fn signals(node: Option<&Json>, formats: Formats) -> Result<BTreeMap<String, Contract>> {
    let mut found = BTreeMap::new();
    for (name, schema) in node.and_then(Json::as_object).into_iter().flatten() {
        if let Some(contract) = within(name, contract(Some(schema), formats, Contract::compile_with))? {
            found.insert(name.clone(), contract);
        }
    }
    Ok(found)
}

fn queries(node: Option<&Json>) -> Result<BTreeMap<String, Expression>> {
    let mut found = BTreeMap::new();
    let Some(Json::Object(queries)) = node else { return Ok(found) };
    for name in queries.keys() {
        if let Some(query) = within(name, expression(queries, name))? {
            found.insert(name.clone(), query);
        }
    }
    Ok(found)
}

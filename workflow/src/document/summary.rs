//! Reads the names in a normal form without compiling it.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};

use super::BUILT_IN_TASKS;
use crate::collect::CollectTree;
use crate::definition::function::{ACTIVATION_SUFFIX, FunctionUses};

/// The facts about a definition that lists and warnings need.
///
/// A node keeps one per version, so a list of names is stored as one text with spaces, which no name contains.
#[derive(Debug)]
pub struct DefinitionSummary {
    /// The author's description.
    pub description: Option<String>,
    steps: String,
    /// The declared tasks, each as `name@version`.
    tasks: String,
    built_in_tasks: String,
    /// The child workflows, each as `name@version`.
    children: String,
    keyed_signals: Box<[(String, [u8; 32])]>,
}

impl DefinitionSummary {
    /// Summarizes a stored definition.
    ///
    /// # Errors
    /// The text is not a normal form.
    pub fn from_normal_form(normal_form: &str) -> serde_json::Result<Self> {
        let document: Document = serde_json::from_str(normal_form)?;
        let Handlers { failure, cancel, timeout, exit, event } = &document.handlers;
        let mut steps = Vec::new();
        for block in [&document.steps, failure, cancel, timeout, exit].into_iter().chain(event.values()) {
            flatten(block, &mut steps);
        }
        let uses = || document.functions.values().map(|function| &function.uses);
        let is_called = |task: &&str| {
            steps.iter().any(|step| step.task == *task || step.compensate.task == *task)
                || uses().any(|uses| uses.tasks.contains(*task))
        };
        let mut keyed: BTreeSet<_> = steps.iter().flat_map(|step| step.keyed_signals()).collect_tree();
        keyed.extend(uses().flat_map(|uses| &uses.keyed_signals).map(String::as_str));
        let keyed = document.signals.iter().filter(|(name, _)| keyed.contains(name.as_str()));
        let digest = |schema: &RawValue| Sha256::digest(format!("{} {schema}", document.check_formats)).into();
        let tasks = document.tasks.iter().map(|(name, task)| format!("{name}@{}", task.version));
        let functions = document.functions.iter();
        let tasks = tasks.chain(functions.map(|(name, task)| format!("{name}{ACTIVATION_SUFFIX}@{}", task.version)));
        let written = steps.iter().filter_map(|step| step.written_child());
        let written = written.filter(|(name, _)| !document.workflows.contains_key(*name));
        let pinned = document.workflows.iter().map(|(name, child)| (name.as_str(), child.version.as_str()));
        let children: BTreeSet<_> =
            pinned.chain(written).map(|(name, version)| format!("{name}@{version}")).collect_tree();
        Ok(Self {
            children: Vec::from_iter(children).join(" "),
            description: document.description,
            steps: steps.iter().map(|step| step.id.as_str()).collect::<Vec<_>>().join(" "),
            tasks: tasks.collect::<Vec<_>>().join(" "),
            built_in_tasks: BUILT_IN_TASKS.iter().copied().filter(is_called).collect::<Vec<_>>().join(" "),
            keyed_signals: keyed.map(|(name, schema)| (name.clone(), digest(schema))).collect(),
        })
    }

    /// The step ids, in the order of the compiled definition.
    pub fn steps(&self) -> impl Iterator<Item = &str> {
        self.steps.split_ascii_whitespace()
    }

    /// The declared tasks with their versions, and then the activations of the declared functions.
    pub fn tasks(&self) -> impl Iterator<Item = (&str, &str)> {
        self.tasks.split_ascii_whitespace().filter_map(|task| task.split_once('@'))
    }

    /// The child workflows with their versions.
    pub fn children(&self) -> impl Iterator<Item = (&str, &str)> {
        self.children.split_ascii_whitespace().filter_map(|child| child.split_once('@'))
    }

    /// The names of the declared tasks, and of the built-in tasks that steps call.
    pub fn used_tasks(&self) -> impl Iterator<Item = &str> {
        self.tasks().map(|(name, _)| name).chain(self.built_in_tasks.split_ascii_whitespace())
    }

    /// A digest of a signal's contract, if a step awaits the signal by key.
    #[must_use]
    pub fn keyed_contract(&self, signal: &str) -> Option<[u8; 32]> {
        self.keyed_signals.iter().find(|(name, _)| name == signal).map(|(_, digest)| *digest)
    }

    /// The memory of this summary.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let texts =
            [&self.steps, &self.tasks, &self.built_in_tasks, &self.children].into_iter().chain(&self.description);
        let texts = texts.chain(self.keyed_signals.iter().map(|(name, _)| name));
        size_of::<Self>() + size_of_val(&*self.keyed_signals) + texts.map(String::len).sum::<usize>()
    }
}

/// Adds the steps of a block, and then those of its inner blocks.
fn flatten<'d>(block: &'d [Step], all: &mut Vec<&'d Step>) {
    all.extend(block);
    for step in block {
        flatten(&step.steps, all);
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Document {
    description: Option<String>,
    check_formats: bool,
    tasks: BTreeMap<String, Task>,
    functions: BTreeMap<String, Task>,
    workflows: BTreeMap<String, Task>,
    signals: BTreeMap<String, Box<RawValue>>,
    steps: Vec<Step>,
    handlers: Handlers,
}

#[derive(Deserialize)]
struct Task {
    version: String,
    #[serde(default)]
    uses: FunctionUses,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Handlers {
    failure: Vec<Step>,
    cancel: Vec<Step>,
    timeout: Vec<Step>,
    exit: Vec<Step>,
    event: BTreeMap<String, Vec<Step>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Step {
    id: String,
    task: Json,
    workflow: Json,
    compensate: Compensate,
    #[serde(rename = "await")]
    wait: Json,
    steps: Vec<Step>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Compensate {
    task: Json,
}

impl Step {
    fn written_child(&self) -> Option<(&str, &str)> {
        self.workflow["name"].as_str().filter(|name| !name.contains("${")).zip(self.workflow["version"].as_str())
    }

    fn keyed_signals(&self) -> impl Iterator<Item = &str> {
        let signal = &self.wait["signal"];
        let names = signal.as_array().into_iter().flatten().chain([signal]).filter_map(Json::as_str);
        names.filter(|_| self.wait.get("key").is_some())
    }
}

//! The functions that a document declares, and the steps that call them.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::function_of;
use crate::contract::Contract;
use crate::definition::TaskContract;
use crate::event::Queue;
use crate::expression::Template;
use crate::key;
use crate::working::Facts;

/// An entry of `functions`.
#[derive(Clone, Debug)]
pub struct FunctionContract {
    /// The task name of its activations.
    pub task: String,
    /// The version and the schemas.
    pub signature: TaskContract,
    /// Everything outside its own process that the code may reach.
    pub uses: FunctionUses,
}

impl PartialEq for FunctionContract {
    fn eq(&self, other: &Self) -> bool {
        let [one, other] =
            [self, other].map(|Self { signature: TaskContract { version, input, output }, uses, .. }| {
                (version, [input, output].map(|contract| contract.as_ref().map(Contract::schema)), uses)
            });
        one == other
    }
}

/// The `uses` of a function.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct FunctionUses {
    /// Tasks that it calls, including compensations.
    pub tasks: BTreeSet<String>,
    /// Children that it starts.
    pub workflows: BTreeSet<String>,
    /// Signals that it awaits without a key.
    pub signals: BTreeSet<String>,
    /// Signals that it awaits by key.
    pub keyed_signals: BTreeSet<String>,
    /// Signals that it sends to other executions.
    pub sends: BTreeSet<String>,
}

/// The settings of a `function` step. Its released kind is an empty block.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FunctionCall {
    pub name: String,
    pub input: Template,
}

impl<'a> Facts<'a> {
    /// The function whose block is at `key` or contains it.
    pub(crate) fn function(&self, key: &str) -> Option<(&'a FunctionCall, &'a FunctionContract)> {
        let call = self.extras.step_of(self.definition, function_of(key).unwrap_or(key))?.extras.function.as_ref()?;
        Some((call, self.extras.functions.get(&call.name)?))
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

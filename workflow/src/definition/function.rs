//! The functions that a document declares, and the steps that call them.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::TaskContract;
use crate::contract::Contract;
use crate::expression::Template;

/// Follows a function's name in the task name of its activations. No task of a document can have such a name.
pub const ACTIVATION_SUFFIX: &str = "()";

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

//! Warnings about likely mistakes that only a node can detect.

use std::sync::Arc;

use semver::Version;
use workflow::definition::Definition;
use workflow::document::{self, Registry};

use crate::api::TaskVersion;
use crate::definitions::Definitions;
use crate::dispatch::Dispatcher;
use crate::error::Result;

/// The workers and definitions known to this node.
struct NodeRegistry<'a> {
    dispatcher: &'a Dispatcher,
    definitions: &'a Definitions,
}

impl Registry for NodeRegistry<'_> {
    fn is_served(&self, task: &str, version: &Version) -> bool {
        self.dispatcher.is_served(task, &version.to_string())
    }

    fn definition(&self, name: &str, version: &Version) -> Option<Arc<Definition>> {
        self.definitions.local(name, &version.to_string()).ok()?.map(|loaded| Arc::clone(&loaded.definition))
    }
}

/// Warnings about a definition, based on the workers and workflows that this node knows.
pub(crate) fn registry_warnings(
    definition: &Definition,
    dispatcher: &Dispatcher,
    definitions: &Definitions,
) -> Vec<String> {
    let warnings = document::registry_warnings(definition, &NodeRegistry { dispatcher, definitions });
    // Locate each warning by its path, because a compiled definition has no line numbers.
    warnings.iter().map(|warning| format!("{}: {}", warning.path, warning.message)).collect()
}

/// Warnings about a worker's task versions that no definition uses.
pub(crate) async fn unused_contracts(contracts: &[TaskVersion], definitions: &Definitions) -> Result<Vec<String>> {
    fn key(contract: &TaskVersion) -> (&str, &str) {
        (&contract.task_name, &contract.contract_version)
    }
    let mut unseen: Vec<_> = contracts.iter().map(key).collect();
    unseen.sort_unstable();
    unseen.dedup();
    let search = definitions.any_version(|summary| {
        for task in summary.tasks() {
            if let Ok(position) = unseen.binary_search(&task) {
                unseen.remove(position);
            }
        }
        unseen.is_empty()
    });
    search.await?;
    let unused = contracts.iter().filter(|contract| unseen.binary_search(&key(contract)).is_ok());
    let warning = |TaskVersion { task_name, contract_version }: &TaskVersion| {
        format!("no registered workflow uses {task_name} {contract_version}; check name and version, or deploy one")
    };
    Ok(unused.map(warning).collect())
}

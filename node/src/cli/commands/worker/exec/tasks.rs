//! The task versions that a worker serves.

use std::collections::{BTreeMap, BTreeSet};

use orbit_client::responses::{TaskVersion, Workflows};
use orbit_client::{self as client, Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::suggestion;

/// The requested tasks, and their versions in the workflows read so far.
pub(super) struct TaskSelection {
    fixed: BTreeSet<TaskVersion>,
    /// Tasks requested without a version.
    any: BTreeSet<String>,
    /// Task versions by definition hash. Definitions are immutable, so each is fetched once.
    used: BTreeMap<String, BTreeSet<TaskVersion>>,
    /// All tasks that workflows use.
    known: BTreeSet<String>,
}

/// The part of a definition that names task versions.
#[derive(Deserialize)]
struct Definition {
    #[serde(default)]
    tasks: BTreeMap<String, Task>,
}

#[derive(Deserialize)]
struct Task {
    version: String,
}

/// True for a valid task name.
fn is_name(text: &str) -> bool {
    let inside = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    (1..=100).contains(&text.len()) && text.bytes().all(inside) && text.as_bytes()[0].is_ascii_alphanumeric()
}

impl TaskSelection {
    /// Parses the requested tasks, each written as `NAME` or `NAME@VERSION`.
    pub(super) fn parse(tasks: &[String]) -> Result<Self, Error> {
        let (mut fixed, mut any) = (BTreeSet::new(), BTreeSet::new());
        for text in tasks {
            match text.split_once('@') {
                Some((name, version)) => {
                    if !is_name(name) || semver::Version::parse(version).is_err() {
                        return Err(Error::Task(text.clone()));
                    }
                    fixed.insert(TaskVersion { task_name: name.to_owned(), contract_version: version.to_owned() });
                }
                None if !is_name(text) => return Err(Error::Task(text.clone())),
                None => _ = any.insert(text.clone()),
            }
        }
        Ok(Self { fixed, any, used: BTreeMap::new(), known: BTreeSet::new() })
    }

    /// True if a newly deployed workflow can add task versions to serve. This is the case if a task was requested
    /// without a version.
    pub(super) fn may_grow(&self) -> bool {
        !self.any.is_empty()
    }

    /// Fetches the definitions of new workflows.
    pub(super) async fn refresh(&mut self, client: &Client) -> Result<(), client::Error> {
        if !self.may_grow() {
            return Ok(());
        }
        let Workflows { workflows } = client.send(&Call::get(["v1", "workflows"])).await?.read()?;
        let hashes: BTreeSet<_> = workflows.iter().map(|workflow| &workflow.definition_hash).collect();
        self.known = workflows.iter().flat_map(|workflow| &workflow.tasks).cloned().collect();
        self.used.retain(|hash, _| hashes.contains(hash));
        for workflow in &workflows {
            let concerns = workflow.tasks.iter().any(|task| self.any.contains(task));
            if !concerns || self.used.contains_key(&workflow.definition_hash) {
                continue;
            }
            let call = Call::get(["v1", "workflows", &workflow.name, &workflow.version]);
            let Definition { tasks } = client.send(&call).await?.read()?;
            let wanted = tasks.into_iter().filter(|(name, _)| self.any.contains(name));
            let contracts = wanted.map(|(task_name, task)| TaskVersion { task_name, contract_version: task.version });
            self.used.insert(workflow.definition_hash.clone(), contracts.collect());
        }
        Ok(())
    }

    /// A warning about unversioned tasks that no workflow uses, if there are any.
    pub(super) fn unused_warning(&self) -> Option<String> {
        let known = || self.known.iter().map(String::as_str);
        let unused = self.any.iter().filter(|name| !self.known.contains(*name));
        let names: Vec<_> = unused.map(|name| format!("{name}{}", suggestion::did_you_mean(name, known()))).collect();
        (!names.is_empty()).then(|| format!("no workflow uses {} yet", names.join(", ")))
    }

    /// All task versions to register.
    pub(super) fn contracts(&self) -> BTreeSet<TaskVersion> {
        self.used.values().flatten().chain(&self.fixed).cloned().collect()
    }
}

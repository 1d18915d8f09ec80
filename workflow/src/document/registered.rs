//! Warnings that depend on other definitions and on connected workers (L1).

use semver::Version;

use super::fault::Warning;
use super::grammar::BUILT_IN_TASKS;
use super::marked::SourcePosition;
use crate::definition::{Definition, Kind};
use crate::value::pointer::join;

/// A server's registered definitions and worker sessions.
pub trait Registry {
    /// True if a worker session currently serves this task version.
    fn is_served(&self, task: &str, version: &Version) -> bool;

    /// The definition of a child, if it is registered.
    fn definition(&self, name: &str, version: &Version) -> Option<std::sync::Arc<Definition>>;
}

/// Warns about task versions without a worker, and about children with compensations that are called without
/// `compensate`. If the parent fails after such a child has succeeded, the child's work is not undone.
///
/// A definition has no source positions, so line and column are 0 and the path refers to the normal form.
#[must_use]
pub fn registry_warnings(definition: &Definition, registry: &dyn Registry) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for (name, task) in &definition.tasks {
        if !registry.is_served(name, &task.version) && !BUILT_IN_TASKS.contains(&name.as_str()) {
            let message = format!("no worker serves the task {name} {}", task.version);
            warnings.push(Warning::new(SourcePosition::default(), join("/tasks", name), message));
        }
    }
    for step in definition.steps.iter().filter(|step| step.compensate.is_none()) {
        let Kind::Workflow { name, version, .. } = &step.kind else { continue };
        let Some(name) = name.constant().and_then(|name| name.as_str()) else { continue };
        let (written, pinned) = (version.as_ref(), definition.workflows.get(name));
        let Some(version) = pinned.or(written) else { continue };
        let compensates = |version| {
            let child = registry.definition(name, version);
            child.is_some_and(|child| child.steps.iter().any(|step| step.compensate.is_some()))
        };
        // A document that passed `--deny-warnings` must keep passing. A note reports that the two versions differ.
        if compensates(version) && written.is_none_or(compensates) {
            let message = format!(
                "`{}` calls {name} {version}, which compensates its steps only if it fails itself; add `compensate` \
                 to undo its work when this workflow fails later",
                step.id
            );
            warnings.push(Warning::new(SourcePosition::default(), join("/steps", &step.id), message));
        }
    }
    warnings
}

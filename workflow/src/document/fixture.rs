//! Definitions for unit tests.

use std::sync::Arc;

use super::Format;
use super::compiler::compile_documents;
use crate::definition::extras::LoadedDefinition;

/// Compiles `body` with a name, a version and, unless it declares tasks, the tasks `t` and `undo`.
pub(crate) fn definition(body: &str) -> Arc<LoadedDefinition> {
    let tasks = if body.contains("tasks:") { "" } else { "tasks: {t: {version: 1.0.0}, undo: {version: 1.0.0}}\n" };
    let source = format!("name: w\nversion: 1.0.0\n{tasks}{body}");
    compile_documents(&source, Format::Yaml)
        .unwrap_or_else(|faults| panic!("{faults}\n{source}"))
        .remove(0)
        .into_definition()
}

/// `body` with one edit.
pub(crate) fn edited(body: &str, from: &str, to: &str) -> String {
    assert!(body.contains(from), "no {from} in {body}");
    body.replacen(from, to, 1)
}

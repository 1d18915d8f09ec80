//! The variables in scope at each position of a document (L2, L6, L7, L9).

use crate::expression::lint::Type;

/// All built-in variables. A loop variable may not shadow one.
pub(super) const LANGUAGE_NAMES: [&str; 20] = [
    "input",
    "execution",
    "steps",
    "index",
    "iteration",
    "previous",
    "output",
    "error",
    "failure",
    "event",
    "signal",
    "payload",
    "count",
    "last",
    "succeeded",
    "failed",
    "total",
    "unknown",
    "idempotency_key",
    "attempt",
];

/// Members of `execution`.
pub(super) const EXECUTION_FIELDS: [&str; 8] =
    ["id", "run", "workflow", "version", "started_at", "scheduled_at", "parent_id", "history_events"];

/// The variables in scope, other than `steps`, with their types.
#[derive(Clone, Default)]
pub(super) struct Variables<'a> {
    names: Vec<(&'a str, Type<'a>)>,
}

impl<'a> Variables<'a> {
    /// Adds built-in variables. Counters have the integer type.
    pub(super) fn with(&self, more: &[&'a str]) -> Variables<'a> {
        let is_counter = |name| matches!(name, "index" | "iteration" | "count" | "succeeded" | "failed" | "total");
        let mut names = self.names.clone();
        names.extend(more.iter().map(|&name| (name, if is_counter(name) { Type::Integer } else { Type::Unknown })));
        Variables { names }
    }

    pub(super) fn with_type(mut self, name: &'a str, of: Type<'a>) -> Variables<'a> {
        self.names.push((name, of));
        self
    }

    /// The type of the innermost variable of this name.
    pub(super) fn type_of(&self, name: &str) -> Type<'a> {
        self.names.iter().rev().find(|(known, _)| *known == name).map(|(_, of)| of.clone()).unwrap_or_default()
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.iter().any(|known| known == name)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &'a str> + '_ {
        self.names.iter().map(|(name, _)| *name)
    }
}

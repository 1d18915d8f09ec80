//! Compares the normal forms of two definitions. Steps are matched by id, in any block or handler.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value as Json};

use crate::collect::CollectTree;
use crate::definition::Definition;

/// The `parent` of a top-level step. No step can have this id.
const TOP_LEVEL: &str = "(workflow)";
/// Size of a change in a response, without its step, field and values.
const CHANGE_BYTES: usize = 64;

/// One difference between two definitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefinitionChange {
    /// Id of the step, unless the change concerns the document.
    pub step: Option<String>,
    /// Dotted path in the normal form, or empty for a whole step. `parent` is the block or handler that contains the
    /// step, and `order` is the order of a block's steps.
    pub field: String,
    /// The old value.
    pub before: Option<Json>,
    /// The new value.
    pub after: Option<Json>,
}

impl DefinitionChange {
    /// `added`, `removed` or `changed`.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match (&self.before, &self.after) {
            (None, _) => "added",
            (_, None) => "removed",
            _ => "changed",
        }
    }
}

/// The differences between two definitions.
#[derive(Debug)]
pub struct DefinitionDiff {
    /// The changes of the document, then those of the new steps in order, then the removed steps.
    pub changes: Vec<DefinitionChange>,
    /// True if further changes were left out.
    pub truncated: bool,
    bytes_left: usize,
}

/// Compares two definitions. Stops before the JSON of the changes would exceed `bytes_max`.
#[must_use]
pub fn diff_definitions(old: &Definition, new: &Definition, bytes_max: usize) -> DefinitionDiff {
    let (old, new) = (FlatDocument::of(old), FlatDocument::of(new));
    let mut changes = DefinitionDiff { changes: Vec::new(), truncated: false, bytes_left: bytes_max };
    changes.compare(None, &mut String::new(), Some(&old.fields), Some(&new.fields));
    changes.compare_order(None, "order", TOP_LEVEL, &old, &new);
    for handler in new.blocks.keys().filter(|name| name.starts_with("handlers.")) {
        changes.compare_order(None, &format!("{handler}.order"), handler, &old, &new);
    }
    for id in new.ids.iter().chain(old.ids.iter().filter(|id| !new.steps.contains_key(*id))) {
        changes.compare(Some(id), &mut String::new(), old.steps.get(id), new.steps.get(id));
        changes.compare_order(Some(id), "order", id, &old, &new);
    }
    changes
}

/// A normal form whose steps have been taken out of their blocks.
#[derive(Default)]
struct FlatDocument {
    fields: Json,
    /// Step ids, depth first.
    ids: Vec<String>,
    steps: BTreeMap<String, Json>,
    /// Step ids by their `parent`.
    blocks: BTreeMap<String, Vec<String>>,
}

impl FlatDocument {
    fn of(definition: &Definition) -> Self {
        // The definition was built from this text, so it parses.
        let mut fields: Map<String, Json> = serde_json::from_str(&definition.normal_form).unwrap_or_default();
        let mut document = Self::default();
        fields.remove("version");
        document.add(TOP_LEVEL, fields.remove("steps").unwrap_or_default());
        document.add("handlers", fields.remove("handlers").unwrap_or_default());
        Self { fields: Json::Object(fields), ..document }
    }

    /// Adds a list of steps, or a map of handlers.
    fn add(&mut self, parent: &str, content: Json) {
        match content {
            Json::Array(steps) => steps.into_iter().for_each(|step| self.add_step(parent, step)),
            Json::Object(named) => named.into_iter().for_each(|(name, inner)| self.add(&join(parent, &name), inner)),
            _ => {}
        }
    }

    fn add_step(&mut self, parent: &str, step: Json) {
        let Json::Object(mut fields) = step else { return };
        let Some(Json::String(id)) = fields.remove("id") else { return };
        if let Some(Json::Array(dependencies)) = fields.get_mut("depends_on") {
            dependencies.sort_by(|left, right| left.as_str().cmp(&right.as_str()));
        }
        fields.insert("parent".to_owned(), parent.into());
        self.ids.push(id.clone());
        self.blocks.entry(parent.to_owned()).or_default().push(id.clone());
        self.add(&id, fields.remove("steps").unwrap_or_default());
        self.steps.insert(id, Json::Object(fields));
    }

    /// The ids of the steps that `block` has in both documents, in the order of this one.
    fn shared_steps(&self, block: &str, other: &Self) -> Json {
        let ids = self.blocks.get(block).into_iter().flatten();
        ids.filter(|id| other.steps.get(*id).is_some_and(|step| step["parent"] == block)).cloned().collect()
    }
}

impl DefinitionDiff {
    /// Compares maps member by member, and all other values whole. `field` is extended and restored in place, because
    /// a long key can have many members below it.
    fn compare(&mut self, step: Option<&str>, field: &mut String, before: Option<&Json>, after: Option<&Json>) {
        if self.truncated {
            return;
        }
        if let (Some(Json::Object(before)), Some(Json::Object(after))) = (before, after) {
            let length = field.len();
            for name in before.keys().chain(after.keys()).collect_tree::<BTreeSet<_>>() {
                field.extend([if length == 0 { "" } else { "." }, name.as_str()]);
                self.compare(step, field, before.get(name), after.get(name));
                field.truncate(length);
            }
        } else if before != after {
            let json = serde_json::to_string(&(step, &field, before, after)).unwrap_or_default();
            let Some(bytes_left) = self.bytes_left.checked_sub(CHANGE_BYTES + json.len()) else {
                self.truncated = true;
                return;
            };
            self.bytes_left = bytes_left;
            let (step, field) = (step.map(str::to_owned), field.clone());
            self.changes.push(DefinitionChange { step, field, before: before.cloned(), after: after.cloned() });
        }
    }

    fn compare_order(&mut self, step: Option<&str>, field: &str, block: &str, old: &FlatDocument, new: &FlatDocument) {
        let (before, after) = (old.shared_steps(block, new), new.shared_steps(block, old));
        self.compare(step, &mut field.to_owned(), Some(&before), Some(&after));
    }
}

fn join(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}

#[cfg(test)]
mod tests;

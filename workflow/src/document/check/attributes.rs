//! A fixed attribute needs a value, and `set_attributes` may name only mutable ones (L1).

use super::Report;
use super::graph::Graph;
use crate::attributes::{MUTABLE_MAX, check_value, kind_named, not_mutable};
use crate::document::marked::{Entry, Marked, Tree};
use crate::document::outline::{Kind, Outline};
use crate::expression::is_spliced;
use crate::value::Value;
use crate::value::pointer::join;

pub(super) fn check(outline: &Outline<'_>, report: &mut Report) {
    let mut mutable = Vec::new();
    for entry in named(outline.document.get("attributes")) {
        let path = join("/attributes", &entry.key);
        if entry.value.get("mutable").is_some_and(|flag| flag.tree == Tree::Boolean(true)) {
            if mutable.len() == MUTABLE_MAX {
                return report.fault(entry.key_place, path, format!("at most {MUTABLE_MAX} attributes can be mutable"));
            }
            mutable.push(entry);
        } else if matches!(entry.value.tree, Tree::Map(_)) && entry.value.get("value").is_none() {
            report.fault(entry.value.place, path, "`value` is missing");
        }
    }
    for step in &outline.steps {
        let Some(update) = step.node.get("set_attributes") else { continue };
        let path = join(&step.path, "set_attributes");
        if matches!(update.tree, Tree::Map(_)) && named(Some(update)).next().is_none() {
            report.fault(update.place, &path, "`set_attributes` needs at least one attribute");
        }
        named(Some(update)).for_each(|entry| check_entry(entry, &mutable, &join(&path, &entry.key), report));
    }
}

/// Notes each update that is written after some work, but depends on nothing and so does not wait for it.
pub(super) fn check_order(outline: &Outline<'_>, graph: &Graph, report: &mut Report) {
    for block in &outline.blocks {
        let is_instant =
            |index: &&usize| matches!(outline.steps[**index].kind, Some(Kind::SetAttributes | Kind::Compute));
        for &index in block.steps.iter().skip_while(is_instant) {
            let step = &outline.steps[index];
            if step.kind == Some(Kind::SetAttributes) && graph.depends_on[index].is_empty() {
                let message =
                    format!("`{}` depends on no step, so it sets its attributes at once; add `after`", step.id);
                report.note(step.node.place, &step.path, message);
            }
        }
    }
}

/// The entries of a map, without its extension fields.
fn named(node: Option<&Marked>) -> impl Iterator<Item = &Entry> {
    node.into_iter().flat_map(Marked::entries).filter(|entry| !entry.key.starts_with("x-"))
}

fn check_entry(entry: &Entry, mutable: &[&Entry], path: &str, report: &mut Report) {
    let Some(declared) = mutable.iter().find(|declared| declared.key == entry.key) else {
        let known = mutable.iter().map(|declared| declared.key.as_str());
        return report.misnamed(entry.key_place, path, not_mutable(&entry.key), &entry.key, known);
    };
    if !entry.value.text().is_some_and(is_spliced)
        && let Some(kind) = declared.value.get("type").and_then(Marked::text).and_then(kind_named)
        && let Ok(value) = Value::from_json(&entry.value.to_json().to_string())
        && let Err(message) = check_value(&entry.key, kind, &value)
    {
        report.fault(entry.value.place, path, message);
    }
}

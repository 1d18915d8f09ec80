//! A function that a step calls must be declared, and so must everything that it uses (L17).

use super::{Report, correlation, signals};
use crate::collect::CollectTree;
use crate::document::grammar::BUILT_IN_TASKS;
use crate::document::marked::Marked;
use crate::document::outline::Outline;
use crate::value::pointer::join;

pub(super) fn check(outline: &Outline<'_>, report: &mut Report) {
    let document = outline.document;
    for step in &outline.steps {
        if let Some(node) = step.node.get("function") {
            declared(document, "functions", node, &join(&step.path, "function"), report);
        }
    }
    for entry in document.get("functions").into_iter().flat_map(Marked::entries) {
        if entry.key.split('.').next() == Some("orbit") {
            report.fault(entry.key_place, join("/functions", &entry.key), "the name `orbit` is reserved");
        }
    }
    for list in ["tasks", "workflows"] {
        used(document, list).for_each(|(node, path)| declared(document, list, node, &path, report));
    }
    let handled = document.get("handlers").and_then(|handlers| handlers.get("event"));
    for (list, other) in [("signals", "keyed_signals"), ("keyed_signals", "signals")] {
        let waits = outline.steps.iter().filter_map(|step| step.node.get("await"));
        let waits = waits.filter(|wait| wait.get("key").is_some() == (other == "keyed_signals"));
        let mut others: std::collections::BTreeSet<_> =
            waits.flat_map(correlation::signals).map(|(name, _)| name).collect_tree();
        others.extend(used(document, other).filter_map(|(node, _)| node.text()));
        for (node, path) in used(document, list) {
            signals::awaited(node, &path, document.get("signals"), handled, report);
            if let Some(name) = node.text().filter(|name| others.contains(name)) {
                report.fault(node.place, path, format!("`{name}` is awaited with and without a key; use two signals"));
            }
        }
    }
}

/// The entries of one list in the `uses` of all functions, with their paths.
fn used<'a>(document: &'a Marked, list: &'a str) -> impl Iterator<Item = (&'a Marked, String)> {
    document.get("functions").into_iter().flat_map(Marked::entries).flat_map(move |entry| {
        let names = entry.value.get("uses").and_then(|uses| uses.get(list)).map_or(&[][..], Marked::items);
        let path = format!("{}/uses/{list}", join("/functions", &entry.key));
        names.iter().enumerate().map(move |(index, node)| (node, join(&path, index)))
    })
}

fn declared(document: &Marked, section: &str, node: &Marked, path: &str, report: &mut Report) {
    let Some(name) = node.text().filter(|name| section != "tasks" || !BUILT_IN_TASKS.contains(name)) else { return };
    if document.get(section).and_then(|all| all.get(name)).is_none() {
        let known = document.get(section).into_iter().flat_map(Marked::entries).map(|entry| entry.key.as_str());
        report.misnamed(node.place, path, format!("`{name}` is not declared in `{section}`"), name, known);
    }
}

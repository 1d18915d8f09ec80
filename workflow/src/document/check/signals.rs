//! A signal that is awaited or has a handler must be declared. A signal with a handler cannot also be awaited (L7, L9).

use super::Report;
use crate::document::marked::{Marked, Tree};
use crate::document::outline::Outline;
use crate::value::pointer::join;

pub(super) fn check(outline: &Outline<'_>, report: &mut Report) {
    let declared = outline.document.get("signals");
    let handled = outline.document.get("handlers").and_then(|handlers| handlers.get("event"));
    for entry in handled.map_or(&[][..], Marked::entries) {
        if !has(declared, &entry.key) {
            let message = format!("the signal `{}` is not declared in `signals`", entry.key);
            let path = join("/handlers/event", &entry.key);
            report.misnamed(entry.key_place, &path, message, &entry.key, names(declared));
        }
    }
    for step in &outline.steps {
        let Some(node) = step.node.get("await").and_then(|wait| wait.get("signal")) else { continue };
        let path = join(&join(&step.path, "await"), "signal");
        match &node.tree {
            Tree::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    awaited(item, &join(&path, index), declared, handled, report);
                }
            }
            _ => awaited(node, &path, declared, handled, report),
        }
    }
}

fn has(object: Option<&Marked>, name: &str) -> bool {
    object.is_some_and(|object| object.get(name).is_some())
}

fn names(object: Option<&Marked>) -> impl Iterator<Item = &str> {
    object.into_iter().flat_map(Marked::entries).map(|entry| entry.key.as_str())
}

pub(super) fn awaited(
    node: &Marked,
    path: &str,
    declared: Option<&Marked>,
    handled: Option<&Marked>,
    report: &mut Report,
) {
    let Some(name) = node.text() else { return };
    if !has(declared, name) {
        let message = format!("the signal `{name}` is not declared in `signals`");
        report.misnamed(node.place, path, message, name, names(declared));
    } else if has(handled, name) {
        report.fault(node.place, path, format!("the signal `{name}` has a handler and may not be awaited too"));
    }
}

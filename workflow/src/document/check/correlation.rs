//! The rules of `await.key` (L7): a key is fixed while its wait is open, and a signal is keyed everywhere or nowhere.

use std::collections::BTreeMap;

use super::Report;
use super::uses::place_inside;
use crate::definition::correlation::correlation_key;
use crate::document::marked::Marked;
use crate::document::outline::{BlockOwner, Outline, StepNode};
use crate::expression::{References, Template};
use crate::value::pointer::join;

/// Maximum signal names of a keyed wait. The shard of its key stores a row per name.
const SIGNALS_MAX: usize = 16;

pub(super) fn check(outline: &Outline<'_>, report: &mut Report) {
    let waits = || outline.steps.iter().filter_map(|step| Some((step, step.node.get("await")?)));
    // Use a copy of the budget. The `uses` check also compiles the keys, and it reports their syntax errors and charges
    // the document's budget.
    let mut patterns = report.patterns.expressions;
    let mut keyed_by = BTreeMap::new();
    for (step, wait) in waits() {
        let Some(key) = wait.get("key") else { continue };
        keyed_by.extend(signals(wait).map(|(name, _)| (name, step.id)));
        if let Some((_, node)) = signals(wait).nth(SIGNALS_MAX) {
            let message = format!("an `await` with a `key` can name at most {SIGNALS_MAX} signals");
            report.fault(node.place, path(step, "signal"), message);
        }
        if let Some(condition) = wait.get("where") {
            let message = "`where` cannot be combined with `key`; make the value part of the key, or use `until`";
            report.fault(condition.place, path(step, "where"), message);
        }
        if let Some(Ok(template)) = key.text().map(|text| Template::compile_within(&text.into(), &mut patterns)) {
            if let Some(Err(message)) = template.constant().map(correlation_key) {
                report.fault(key.place, path(step, "key"), message);
            }
            for (offset, expression) in template.offsets() {
                if let Some(message) = changing_input(outline, step, expression.references()) {
                    report.fault(place_inside(key, offset), path(step, "key"), message);
                }
            }
        }
    }
    for (step, wait) in waits().filter(|(_, wait)| wait.get("key").is_none()) {
        for (name, node) in signals(wait) {
            if let Some(other) = keyed_by.get(name) {
                let message =
                    format!("the step `{other}` awaits `{name}` by key; add a `key` here, or use another signal");
                report.fault(node.place, path(step, "signal"), message);
            }
        }
    }
}

fn path(step: &StepNode<'_>, field: &str) -> String {
    join(&join(&step.path, "await"), field)
}

pub(super) fn signals(wait: &Marked) -> impl Iterator<Item = (&str, &Marked)> {
    let nodes = wait.get("signal").into_iter().flat_map(|node| node.items().iter().chain([node]));
    nodes.filter_map(|node| Some((node.text()?, node)))
}

/// The message for an input of the key that can change while the wait is open. Any other step that a key reads is a
/// dependency, and has therefore ended.
fn changing_input(outline: &Outline<'_>, step: &StepNode<'_>, names: &References) -> Option<String> {
    let input = if names.execution_fields.contains("history_events") {
        "execution.history_events".to_owned()
    } else if names.variables.contains_key("execution") && names.execution_fields.is_empty() {
        "execution".to_owned()
    } else if is_in_event_handler(outline, step.block) {
        let is_in_root = |id: &&String| outline.by_id.get(id.as_str()).is_some_and(|&at| outline.steps[at].block == 0);
        format!("steps.{}", names.steps.keys().find(is_in_root)?)
    } else {
        return None;
    };
    Some(format!("`{input}` can change while this wait is open; read it in a `compute` step, and use that in the key"))
}

fn is_in_event_handler(outline: &Outline<'_>, block: usize) -> bool {
    match outline.blocks[block].home {
        BlockOwner::Step(owner) => is_in_event_handler(outline, outline.steps[owner].block),
        home => matches!(home, BlockOwner::EventHandler(_)),
    }
}

//! Notes about settings that are valid, but have no effect where they are written.

use super::Report;
use crate::document::marked::Marked;
use crate::document::outline::{Kind, Outline, StepNode};
use crate::document::text::duration_ms;
use crate::expression::{References, is_spliced};
use crate::value::pointer::join;

/// The default of `retry.max_delay`.
const RETRY_DELAY_MS_MAX: u64 = 60_000;

pub(super) fn check(outline: &Outline<'_>, report: &mut Report) {
    let document = outline.document;
    if let Some(handlers) = document.get("handlers").filter(|_| document.get("timeout").is_none()) {
        let message = "this handler never runs, because the workflow has no `timeout`; a step that times out runs the \
                       `failure` handler";
        note_field(handlers, "/handlers", "timeout", message, report);
    }
    for StepNode { node, path, .. } in &outline.steps {
        call(document, node, path, report);
        if let Some(undo) = node.get("compensate") {
            call(document, undo, &join(path, "compensate"), report);
        }
        if let Some(wait) = node.get("await").filter(|wait| wait.get("timeout").is_none()) {
            let message = "`on_timeout` has no effect without `timeout`; add one, or use `on_deadline` with `deadline`";
            note_field(wait, &join(path, "await"), "on_timeout", message, report);
        }
        if let Some(repeat) = node.get("repeat").filter(|repeat| repeat.get("delay").is_none()) {
            for field in ["multiplier", "max_delay"] {
                let message = format!("`{field}` has no effect without `delay`, so this loop does not wait");
                note_field(repeat, &join(path, "repeat"), field, &message, report);
            }
        }
        let rules = node.get("on_failure").map_or(&[][..], Marked::items);
        if let Some((index, rule)) = rules.iter().enumerate().skip_while(|(_, rule)| rule.get("when").is_some()).nth(1)
        {
            let message = "this rule never applies, because the one before it has no `when`";
            report.note(rule.place, &join(&join(path, "on_failure"), index), message);
        }
    }
}

/// Checks the fields that a step shares with a compensation.
fn call(document: &Marked, node: &Marked, path: &str, report: &mut Report) {
    if let Some(child) = node.get("workflow")
        && let Some(message) = ignored_version(document, child)
    {
        note_field(child, &join(path, "workflow"), "version", &message, report);
    }
    if let Some(retry) = node.get("retry").filter(|retry| retry.get("max_delay").is_none())
        && retry.get("initial_delay").and_then(duration_ms).is_some_and(|ms| ms > RETRY_DELAY_MS_MAX)
    {
        let message = "every delay is 1m, which is the default of `max_delay`; set `max_delay` too";
        note_field(retry, &join(path, "retry"), "initial_delay", message, report);
    }
}

/// The reason why the `version` of a child is ignored.
fn ignored_version(document: &Marked, child: &Marked) -> Option<String> {
    let (name, version) = (child.get("name")?.text()?, child.get("version")?.text()?);
    if is_spliced(name) {
        return Some("`version` has no effect with a computed name; pin each child in `workflows`".to_owned());
    }
    let pinned = document.get("workflows")?.get(name)?.get("version")?.text()?;
    (pinned != version)
        .then(|| format!("this runs {name} {pinned}, which `workflows` pins; remove one of the versions"))
}

/// Checks a rule of `on_failure` whose condition reads `names`. `continue` applies to a loop as a whole, and the loop's
/// variables do not exist there (L16).
pub(super) fn failure_rule(step: &Marked, rule: &Marked, names: &References, path: &str, report: &mut Report) {
    if rule.get("then").and_then(Marked::text) != Some("continue") {
        return;
    }
    let of_for = step.get("for").map(|each| [each.get("as").and_then(Marked::text).unwrap_or("item"), "index"]);
    let of_repeat = step.get("repeat").map(|_| ["iteration", "previous"]);
    if let Some(name) = of_for.into_iter().chain(of_repeat).flatten().find(|name| names.variables.contains_key(*name)) {
        let message = format!(
            "`continue` applies to the loop as a whole, which has no `{name}`; use `max_failures`, or loop over a \
             block and put this rule on its step"
        );
        note_field(rule, path, "when", &message, report);
    }
}

/// Checks a compensation whose input reads `names`.
pub(super) fn compensation(step: &StepNode<'_>, undo: &Marked, names: &References, path: &str, report: &mut Report) {
    if matches!(step.kind, Some(Kind::Steps | Kind::Function)) && names.variables.contains_key("idempotency_key") {
        let message = "`idempotency_key` is null for a block; pass another id, such as `execution.id`";
        report.note(undo.place, path, message);
    }
}

/// Adds a note at `field`, if the object `node` has it.
fn note_field(node: &Marked, path: &str, field: &str, message: &str, report: &mut Report) {
    if let Some(entry) = node.entries().iter().find(|entry| entry.key == field) {
        report.note(entry.key_place, &join(path, field), message);
    }
}

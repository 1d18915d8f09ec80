//! Checks the members that an expression reads. An unknown member of a step is a fault. Three cases are only warnings,
//! because uses such as `has(input.x)` may be intended: an undeclared member of `input`, a member of the output of a
//! block that has no `result`, and a status that cannot occur.

use super::uses::place_inside;
use super::{Report, progress};
use crate::document::fault::Fault;
use crate::document::marked::{Marked, Tree};
use crate::document::outline::{Kind, Outline, Visibility};
use crate::expression::References;
use crate::suggestion::nearest;

/// Members of a step (L2).
const STEP_MEMBERS: [&str; 7] = ["status", "output", "error", "started_at", "finished_at", "iteration", "units"];

/// Members of an element of `units`.
const UNIT_MEMBERS: [&str; 4] = ["index", "status", "output", "error"];

/// All step statuses (L2).
const STATUSES: [&str; 7] = ["pending", "running", "suspended", "succeeded", "failed", "skipped", "cancelled"];

/// Keywords with which a schema can allow more properties than it lists.
const EXTENDING_KEYWORDS: [&str; 12] = [
    "$ref",
    "$dynamicRef",
    "allOf",
    "anyOf",
    "oneOf",
    "if",
    "then",
    "else",
    "not",
    "dependentSchemas",
    "patternProperties",
    "unevaluatedProperties",
];

/// The declared properties of the workflow's `input`. `None` if the input may also have undeclared properties (L1).
pub(super) fn declared_input(document: &Marked) -> Option<&Marked> {
    let schema = document.get("input")?;
    let open = schema.get("additionalProperties").is_some_and(|more| more.tree != Tree::Boolean(false));
    if open || EXTENDING_KEYWORDS.iter().any(|keyword| schema.get(keyword).is_some()) {
        return None;
    }
    schema.get("properties").filter(|properties| !properties.entries().is_empty())
}

/// An expression that begins `start` characters into the text of `node`, and its enclosing block.
pub(super) struct ExpressionSource<'c> {
    pub(super) names: &'c References,
    pub(super) node: &'c Marked,
    pub(super) start: usize,
    pub(super) path: &'c str,
    /// The block that determines the visible steps.
    pub(super) block: Option<usize>,
}

pub(super) fn check(
    outline: &Outline<'_>,
    input: Option<&Marked>,
    written: &ExpressionSource<'_>,
    report: &mut Report,
) {
    let ExpressionSource { names, node, start, path, block } = *written;
    let place = |offset: &usize| place_inside(node, start + offset);
    for ((id, member), offset) in &names.step_members {
        let in_query = progress::members(outline, path, id);
        if in_query.contains(&member.as_str()) {
            continue;
        }
        if let Some(message) = progress::misuse(id, member, in_query) {
            report.faults.push(Fault::new(place(offset), path, message));
        } else if !STEP_MEMBERS.contains(&member.as_str()) {
            let known = [STEP_MEMBERS.as_slice(), in_query].concat();
            let message = format!("a step has no `{member}`: it has {}", known.join(", "));
            report.faults.push(Fault::new(place(offset), path, message).suggest(likely(member, &known)));
        }
    }
    for (member, offset) in &names.unit_members {
        if !UNIT_MEMBERS.contains(&member.as_str()) {
            let message = format!("an element of `units` has no `{member}`: it has {}", UNIT_MEMBERS.join(", "));
            report.faults.push(Fault::new(place(offset), path, message).suggest(likely(member, &UNIT_MEMBERS)));
        }
    }
    for (member, offset) in &names.input_members {
        let Some(input) = input.filter(|input| !report.has_warned_enough() && input.get(member).is_none()) else {
            continue;
        };
        let declared: Vec<&str> = input.entries().iter().map(|entry| entry.key.as_str()).collect();
        let message = format!("`input` declares no `{member}`, so this reads null");
        let hyphenated = |name: &&&str| name.strip_prefix(member.as_str()).is_some_and(|rest| rest.starts_with('-'));
        let message = match declared.iter().find(hyphenated) {
            Some(name) => format!("{message} (did you mean `input['{name}']`?)"),
            None => with_suggestion(message, member, &declared),
        };
        report.warn(place(offset), path, message);
    }
    for (id, offset) in &names.output_members {
        let visibility = block.map(|block| progress::visibility(outline, block, path, id));
        let Some(Visibility::Visible(target)) = visibility else { continue };
        let target = &outline.steps[target];
        if target.kind == Some(Kind::Steps) && target.node.get("result").is_none() {
            let message = format!("the block `{id}` has no `result`, so its output is null: give it one");
            report.warn(place(offset), path, message);
        }
    }
    for (status, offset) in &names.statuses {
        if !STATUSES.contains(&status.as_str()) {
            let message = format!("`{status}` is not a step status; the statuses are {}", STATUSES.join(", "));
            report.warn(place(offset), path, with_suggestion(message, status, &STATUSES));
        }
    }
}

/// Suggests a member for a typo, or for a name that other workflow languages use, such as `result`.
fn likely(member: &str, known: &[&'static str]) -> Option<&'static str> {
    match member {
        "result" | "results" | "value" | "data" => Some("output"),
        "state" => Some("status"),
        _ => nearest(member, known.iter().copied()),
    }
}

fn with_suggestion(message: String, written: &str, known: &[&str]) -> String {
    match nearest(written, known.iter().copied()) {
        Some(name) => format!("{message} (did you mean `{name}`?)"),
        None => message,
    }
}

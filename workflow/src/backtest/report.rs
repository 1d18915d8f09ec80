//! Collects differences, and describes changed values in a bounded line of text.

use std::collections::HashSet;

use super::BacktestDifference;
use crate::key::{self, COMPENSATE, DEADLINE, GRACE, Key};
use crate::value::{Payload, Value, has_large_double};

const VALUE_CHARS_MAX: usize = 160;
const DETAIL_CHARS_MAX: usize = 500;

#[derive(Default)]
pub(super) struct Report {
    pub differences: Vec<BacktestDifference>,
    messages: HashSet<String>,
}

impl Report {
    /// Adds a difference, unless its message is already there. `{}` in `message` stands for the step of `key`.
    pub(super) fn add(
        &mut self,
        kind: &'static str,
        key: Option<&Key>,
        message: &str,
        detail: impl FnOnce() -> Option<String>,
    ) {
        let (is_compensation, id) = key.map_or((false, ""), |key| subject(key));
        // The key may name no step, because a grace timer can belong to the workflow or to a handler.
        let step = Some(id).filter(|id| !id.is_empty() && !key::is_handler(id));
        let name = match step {
            Some(id) if is_compensation => format!("the compensation of `{id}`"),
            Some(id) => format!("`{id}`"),
            None => "the end of the run".to_owned(),
        };
        let message = message.replace("{}", &name);
        if self.messages.insert(message.clone()) {
            let unit = key.map(|key| bare(key)).filter(|unit| *unit != id).map(str::to_owned);
            let parts: Vec<String> = unit.into_iter().chain(detail()).collect();
            let detail = (!parts.is_empty()).then(|| shorten(&parts.join(": "), DETAIL_CHARS_MAX));
            self.differences.push(BacktestDifference { kind, step: step.map(str::to_owned), message, detail });
        }
    }
}

/// A key without its compensation or timer prefix.
pub(super) fn bare(key: &str) -> &str {
    [COMPENSATE, DEADLINE, GRACE].into_iter().find_map(|prefix| key.strip_prefix(prefix)).unwrap_or(key)
}

/// The subject of a message about a unit: true for a compensation, and the id of its step.
pub(super) fn subject(key: &str) -> (bool, &str) {
    (key::is_undo(key), crate::function::step_name(bare(key)))
}

/// Compares payloads by content, because an exported history may have been reformatted. Parsing rounds integers beyond
/// i64, so their digits are compared too.
pub(super) fn is_same(before: &Payload, after: &Payload) -> bool {
    before == after
        || before.value() == after.value()
            && (!has_large_double(before.canonical().as_str()) || before.compact() == after.compact())
}

pub(super) fn change(before: &str, after: &str) -> Option<String> {
    (before != after).then(|| format!("{} → {}", shorten(before, VALUE_CHARS_MAX), shorten(after, VALUE_CHARS_MAX)))
}

/// The path and both values of the first member that differs.
pub(super) fn payload_change(before: &Payload, after: &Payload) -> Option<String> {
    first_change("", Some(&before.value()), Some(&after.value())).or_else(|| change(before.as_str(), after.as_str()))
}

fn first_change(path: &str, before: Option<&Value>, after: Option<&Value>) -> Option<String> {
    match (before, after) {
        (Some(Value::Map(before)), Some(Value::Map(after))) => {
            let name = before.keys().chain(after.keys()).find(|name| before.get(*name) != after.get(*name))?;
            let dot = if path.is_empty() { "" } else { "." };
            first_change(&format!("{path}{dot}{name:.64}"), before.get(name), after.get(name))
        }
        (Some(Value::List(before)), Some(Value::List(after))) => {
            let index = (0..before.len().max(after.len())).find(|index| before.get(*index) != after.get(*index))?;
            first_change(&format!("{path}[{index}]"), before.get(index), after.get(index))
        }
        _ => {
            let text = |value: Option<&Value>| value.map_or_else(|| "absent".to_owned(), Value::to_json);
            let values = change(&text(before), &text(after))?;
            Some(if path.is_empty() { values } else { format!("{path}: {values}") })
        }
    }
}

/// One line of at most `chars_max` characters and an ellipsis.
fn shorten(text: &str, chars_max: usize) -> String {
    let mut chars = text.chars().map(|c| if c.is_control() { ' ' } else { c });
    let mut line: String = chars.by_ref().take(chars_max).collect();
    line.extend(chars.next().map(|_| '…'));
    line
}

//! Evaluates the key of a wait (L7). No event records a key, so it must stay the same while its wait is open.

use super::work_queue::Memo;
use super::{Corrections, Role, Walk};
use crate::decide::facts::Facts;
use crate::definition::correlation::correlation_key;
use crate::event::TaskError;
use crate::expression::{Scope, Template};
use crate::key::Key;
use crate::state::Status;
use crate::value::Value;

/// An open wait for signals that are sent by key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedWait<'a> {
    /// The correlation key.
    pub key: String,
    /// The names of the awaited signals.
    pub signals: &'a [String],
}

/// The wait at `unit`, if it would consume a keyed signal now.
#[must_use]
pub fn keyed_wait<'a>(facts: &Facts<'a>, unit: &str) -> Option<KeyedWait<'a>> {
    let found = facts.lookup(unit)?;
    let (wait, template) = found.keyed_await().zip(found.extras.correlation_key.as_ref())?;
    if facts.role(unit) != Role::Await || facts.state.is_over() {
        return None;
    }
    let row = facts.unit(unit).filter(|row| row.status == Status::Open && !facts.is_stopped(unit))?;
    let mut memo = Memo::default();
    let walk = Walk { facts: *facts, memo: &mut memo, corrections: Corrections::Applied, next_definition: None };
    // Exclude a wait that is about to succeed or fail. It can still be open if the run is paused.
    if walk.is_satisfied(unit, row, wait).ok()? {
        return None;
    }
    Some(KeyedWait { key: walk.evaluate_key(unit, template).ok()?, signals: &wait.signals })
}

/// All waits that would consume a keyed signal now, in the order in which they began.
#[must_use]
pub fn keyed_waits<'a>(facts: &Facts<'a>) -> Vec<(Key, KeyedWait<'a>)> {
    let mut units = facts.open_units_of(|step| step.keyed_await().is_some());
    units.sort_by_cached_key(|unit| facts.unit(unit).map(|row| row.since));
    units.into_iter().filter_map(|unit| keyed_wait(facts, &unit).map(|wait| (unit, wait))).collect()
}

impl Walk<'_> {
    pub(super) fn evaluate_key(&self, unit: &str, template: &Template) -> Result<String, TaskError> {
        let mut scope = self.scope(unit);
        if template.expressions().any(|(_, expression)| expression.references().variables.contains_key("execution")) {
            // Hide `history_events`, the only member of `execution` that changes. The compiler cannot detect that a key
            // reads it through a computed member name.
            let execution = scope.variable("execution").and_then(|operand| operand.to_value().ok());
            if let Some(Value::Map(members)) = execution {
                let mut members = (*members).clone();
                members.remove("history_events");
                scope = scope.with("execution", members);
            }
        }
        // Evaluate to a payload, which unlike a value keeps the exact digits of an integer beyond i64.
        let payload = self.payload(template, &scope).map_err(|error| TaskError::expression(error.message))?;
        let is_integer = payload.as_str().bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
        let value = if is_integer { Value::from(payload.as_str()) } else { payload.value() };
        correlation_key(&value).map_err(TaskError::expression)
    }
}

//! The correlation keys of a definition (L7).
//!
//! [`Await`] is released and cannot gain a field. A keyed wait accepts no buffered signal, so its `accept` is the
//! condition `false`, and that opaque expression carries the key's template.

use super::{Await, Definition, Kind, Step};
use crate::expression::Template;
use crate::key;
use crate::value::Value;

/// Maximum length of a correlation key.
pub const CORRELATION_KEY_BYTES_MAX: usize = 1_024;

impl Await {
    /// The template of `await.key`.
    pub(crate) fn key(&self) -> Option<&Template> {
        self.accept.as_ref()?.correlation_key()
    }
}

impl Step {
    /// The step's `await`, if it has a key.
    pub(crate) fn keyed_await(&self) -> Option<&Await> {
        match &self.kind {
            Kind::Await(wait) if wait.key().is_some() => Some(wait),
            _ => None,
        }
    }

    /// True for an `await` without a key, which consumes buffered signals.
    pub(crate) fn awaits_buffered_signals(&self) -> bool {
        matches!(&self.kind, Kind::Await(wait) if wait.key().is_none())
    }
}

/// True if any `await` has a key.
#[must_use]
pub fn has_keyed_waits(definition: &Definition) -> bool {
    definition.steps.iter().any(|step| step.keyed_await().is_some())
}

/// True if the signal is sent by key instead of by execution id.
#[must_use]
pub fn is_keyed_signal(definition: &Definition, name: &str) -> bool {
    definition.steps.iter().filter_map(Step::keyed_await).flat_map(|wait| &wait.signals).any(|signal| signal == name)
}

/// True if `unit` itself is a keyed wait, in any state. False for a `for` or `repeat` around such units.
#[must_use]
pub fn is_keyed_step(definition: &Definition, unit: &str) -> bool {
    definition.step_named(key::last_segment(unit).id).and_then(Step::keyed_await).is_some() && definition.awaits(unit)
}

/// Converts a value to a correlation key.
///
/// # Errors
/// The value is neither an integer nor a string of a valid length. The message does not include the value.
pub fn correlation_key(value: &Value) -> Result<String, String> {
    // Do not reword: histories record these messages, and replay compares them.
    let found = match value {
        Value::Int(number) => return Ok(number.to_string()),
        Value::String(text) => {
            return match text.len() {
                1..=CORRELATION_KEY_BYTES_MAX => Ok(text.to_string()),
                bytes => Err(format!("the key must have 1 to {CORRELATION_KEY_BYTES_MAX} bytes, but has {bytes}")),
            };
        }
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Double(_) => "a double",
        Value::List(_) => "a list",
        Value::Map(_) => "a map",
    };
    Err(format!("the key must be a string or an integer, but is {found}"))
}

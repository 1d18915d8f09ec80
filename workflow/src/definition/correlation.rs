//! The correlation keys of a definition (L7).

use super::extras::{DefinitionExtras, LoadedDefinition, StepRef};
use super::{Await, Definition, Kind};
use crate::value::Value;

/// Maximum length of a correlation key.
pub const CORRELATION_KEY_BYTES_MAX: usize = 1_024;

impl<'a> StepRef<'a> {
    /// The step's `await`, if it has a key.
    pub(crate) fn keyed_await(self) -> Option<&'a Await> {
        match &self.step.kind {
            Kind::Await(wait) if self.extras.correlation_key.is_some() => Some(wait),
            _ => None,
        }
    }

    /// True for an `await` without a key, which consumes buffered signals.
    pub(crate) fn awaits_buffered_signals(self) -> bool {
        matches!(self.step.kind, Kind::Await(_)) && self.extras.correlation_key.is_none()
    }
}

impl DefinitionExtras {
    /// True if any `await` has a key.
    #[must_use]
    pub fn has_keyed_waits(&self) -> bool {
        self.steps.iter().any(|step| step.correlation_key.is_some())
            || self.functions.values().any(|function| !function.uses.keyed_signals.is_empty())
    }

    pub(crate) fn is_keyed_signal(&self, definition: &Definition, name: &str) -> bool {
        let waits = self.steps_of(definition).filter_map(StepRef::keyed_await);
        waits.flat_map(|wait| &wait.signals).any(|signal| signal == name)
            || self.functions.values().any(|function| function.uses.keyed_signals.contains(name))
    }

    pub(crate) fn is_keyed_step(&self, definition: &Definition, unit: &str) -> bool {
        self.step_of(definition, unit).and_then(StepRef::keyed_await).is_some() && definition.awaits(unit)
    }
}

/// True if the signal is sent by key instead of by execution id.
#[must_use]
pub fn is_keyed_signal(definition: &LoadedDefinition, name: &str) -> bool {
    definition.extras.is_keyed_signal(definition, name)
}

/// True if `unit` itself is a keyed wait, in any state. False for a `for` or `repeat` around such units.
#[must_use]
pub fn is_keyed_step(definition: &LoadedDefinition, unit: &str) -> bool {
    definition.extras.is_keyed_step(definition, unit)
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

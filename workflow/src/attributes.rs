//! Attributes (L1): their types, the check of an update, and the values that a history gives them.
//!
//! An update is an object of names and values, in which null clears an attribute. The `StepSucceeded` of its step
//! records it.

use std::collections::BTreeMap;

use crate::definition::AttributeKind;
use crate::definition::extras::DefinitionExtras;
use crate::event::working::Event;
use crate::value::{Payload, Value};

/// Maximum mutable attributes of one document.
pub(crate) const MUTABLE_MAX: usize = 100;
/// Maximum size of a string in an update.
const STRING_BYTES_MAX: usize = 1_000;

pub(crate) fn kind_named(name: &str) -> Option<AttributeKind> {
    Some(match name {
        "string" => AttributeKind::String,
        "integer" => AttributeKind::Integer,
        "number" => AttributeKind::Number,
        "boolean" => AttributeKind::Boolean,
        "time" => AttributeKind::Time,
        _ => return None,
    })
}

/// Null has every type.
pub(crate) fn has_type(value: &Value, kind: AttributeKind) -> bool {
    match (kind, value) {
        (_, Value::Null) => true,
        (AttributeKind::String, value) => value.as_str().is_some(),
        (AttributeKind::Integer | AttributeKind::Time, Value::Int(_)) => true,
        (AttributeKind::Number, Value::Int(_) | Value::Double(_)) => true,
        (AttributeKind::Boolean, value) => value.as_bool().is_some(),
        _ => false,
    }
}

/// Checks the new value of one attribute. The message omits the value, which may be personal data.
pub(crate) fn check_value(name: &str, kind: AttributeKind, value: &Value) -> Result<(), String> {
    if !has_type(value, kind) {
        let expected = match kind {
            AttributeKind::String => "a string",
            AttributeKind::Integer => "an integer",
            AttributeKind::Number => "a number",
            AttributeKind::Boolean => "true or false",
            AttributeKind::Time => "a time in whole ms since 1970",
        };
        return Err(format!("cannot set `{name}`: it takes {expected}, and the value is of type {}", value.kind()));
    }
    match value.as_str().map_or(0, str::len) {
        ..=STRING_BYTES_MAX => Ok(()),
        bytes => Err(format!("cannot set `{name}`: the value has {bytes} bytes, and the limit is {STRING_BYTES_MAX}")),
    }
}

pub(crate) fn not_mutable(name: &str) -> String {
    format!("cannot set `{name:.64}`: declare it under `attributes` with `mutable: true`")
}

impl DefinitionExtras {
    fn check_attribute(&self, name: &str, value: &Value) -> Result<(), String> {
        check_value(name, *self.mutable_attributes.get(name).ok_or_else(|| not_mutable(name))?, value)
    }

    pub(crate) fn check_update(&self, update: &Payload) -> Result<(), String> {
        let update = update.value();
        let entries = update.as_map().ok_or("the attributes must be an object of names and values")?;
        entries.iter().try_for_each(|(name, value)| self.check_attribute(name, value))
    }

    /// The part of another version's update that this version accepts.
    pub(crate) fn accepted_update(&self, update: &Payload) -> Payload {
        let update = update.value();
        let entries = update.as_map().into_iter().flatten();
        let accepted = entries.filter(|(name, value)| self.check_attribute(name, value).is_ok());
        Value::map(accepted.map(|(name, value)| (name.clone(), value.clone()))).into()
    }
}

/// The update that an event records.
#[must_use]
pub fn attribute_update(event: &Event) -> Option<&Payload> {
    if let Event::StepSucceeded(succeeded) = event { succeeded.attributes.as_ref() } else { None }
}

/// Applies one event to the attributes of its run.
pub fn evolve_attributes(attributes: &mut BTreeMap<String, Value>, event: &Event) {
    if let Event::WorkflowCreated(created) = event {
        attributes.clone_from(&created.attributes);
    }
    let Some(update) = attribute_update(event).map(Payload::value) else { return };
    for (name, value) in update.as_map().into_iter().flatten() {
        match value {
            Value::Null => attributes.remove(&**name),
            value => attributes.insert(name.to_string(), value.clone()),
        };
    }
}

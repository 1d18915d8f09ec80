//! Parses events from JSON, preserving payloads byte for byte.
//!
//! Serde's flattening would go through a buffer that loses the bytes of raw JSON, so an event is read in two passes:
//! first its members as raw text, then the fields of its type.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

use super::Seq;
use crate::event::working::Event;

/// An error in parsing an event.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The text is not JSON, or a field is missing or has the wrong type.
    #[error("not a valid event: {0}")]
    Malformed(#[from] serde_json::Error),
    /// This version does not know the event type.
    #[error("unknown event type {0:?}; it may need a newer version of Orbit")]
    UnknownType(String),
}

/// An event with its sequence number and time.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Recorded {
    /// Sequence number.
    pub seq: Seq,
    /// Shard time of the event, ms since 1970.
    pub timestamp_ms: u64,
    /// The event.
    #[serde(flatten)]
    pub event: Event,
}

impl Recorded {
    /// Reads one event of a history.
    ///
    /// # Errors
    /// [`ReadError`] if the text is not a valid event for this version.
    pub fn from_json(text: &str) -> Result<Self, ReadError> {
        let mut members: BTreeMap<String, Box<RawValue>> = serde_json::from_str(text)?;
        let seq = serde_json::from_str(take(&mut members, "seq").get())?;
        let timestamp_ms = serde_json::from_str(take(&mut members, "timestamp_ms").get())?;
        let name: String = serde_json::from_str(take(&mut members, "type").get())?;
        let fields = serde_json::to_string(&members)?;
        let event = Event::read(&name, &fields)?.ok_or(ReadError::UnknownType(name))?;
        Ok(Self { seq, timestamp_ms, event })
    }

    /// The event's JSON form in a history.
    #[must_use]
    pub fn to_json(&self) -> String {
        // Serialization cannot fail: every key is a string, and every payload is valid JSON.
        serde_json::to_string(self).unwrap_or_default()
    }
}

fn take(members: &mut BTreeMap<String, Box<RawValue>>, name: &str) -> Box<RawValue> {
    members.remove(name).unwrap_or_else(|| RawValue::NULL.to_owned())
}

/// Deserializes an explicit `null` as a payload, so that it differs from an absent field.
pub(super) fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

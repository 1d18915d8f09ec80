//! The released events of a history.

use std::fmt;

use serde::Serialize;

use crate::event::{Event, ReadError, Seq};
use crate::working;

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
        let recorded = working::Recorded::from_json(text)?;
        let name = recorded.event.name();
        recorded.into_released().ok_or_else(|| ReadError::UnknownType(name.to_owned()))
    }

    /// The event's JSON form in a history.
    #[must_use]
    pub fn to_json(&self) -> String {
        working::Recorded::from(self).to_json()
    }
}

impl From<&Recorded> for working::Recorded {
    fn from(recorded: &Recorded) -> Self {
        Self { seq: recorded.seq, timestamp_ms: recorded.timestamp_ms, event: recorded.event.to_working() }
    }
}

impl working::Recorded {
    /// The event without its newer fields, or `None` if its type is newer.
    #[must_use]
    pub fn into_released(self) -> Option<Recorded> {
        Some(Recorded { seq: self.seq, timestamp_ms: self.timestamp_ms, event: self.event.into_released()? })
    }
}

pub(super) fn working_history(history: &[Recorded]) -> Vec<working::Recorded> {
    history.iter().map(Into::into).collect()
}

impl Event {
    /// True if this event ends a run.
    #[must_use]
    pub fn is_terminal(&self) -> bool {
        self.to_working().is_terminal()
    }

    /// The event's weight in bytes: the size of its payloads, plus 100 for the rest.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.to_working().weight()
    }

    fn to_working(&self) -> working::Event {
        self.clone().into()
    }
}

/// Formats the event as `Type step details…`. The root block's empty key prints as `(workflow)`.
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_working().fmt(f)
    }
}

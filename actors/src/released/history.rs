//! Pages and the storage format of released events.

use bytes::Bytes;
use serde::Serialize;
use workflow::event::{Recorded, Seq};

use crate::history::{HistoryError, decode_event, encode_event, type_number};

/// A page of a history.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct HistoryPage {
    /// The execution.
    pub execution_id: String,
    /// The run number.
    pub run: u32,
    /// The events in order. The random part of each task token is removed.
    pub events: Vec<Recorded>,
    /// The first event of the next page; absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

/// Encodes an event for storage.
#[must_use]
pub fn encode(recorded: &Recorded) -> Bytes {
    encode_event(&recorded.into())
}

/// Decodes the output of [`encode`]. `seq` is the event's sequence number, taken from its key.
///
/// # Errors
/// [`HistoryError`] if the bytes are damaged or come from a newer version.
pub fn decode(seq: Seq, bytes: &[u8]) -> Result<Recorded, HistoryError> {
    let recorded = decode_event(seq, bytes)?;
    let kind = type_number(&recorded.event);
    recorded.into_released().ok_or(HistoryError::UnknownType(kind))
}

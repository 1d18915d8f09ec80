//! The storage format of history events.
//!
//! ```text
//! 01 │ Event of history.proto         the sequence number is in the key
//! ```
//!
//! The `.proto` file defines the format. Events are encoded and decoded directly, because this is a hot path and
//! generated messages would copy every string and payload. Payloads are copied once and not parsed as JSON.
//!
//! - [`events`]: the field numbers of events
//! - [`parts`]: nested messages and enums
//! - [`field`]: the encoding of each Rust type
//! - [`wire`]: the protobuf wire format
//!
//! Unknown fields are skipped. Unknown event types and enum values are errors. An event with large payloads is stored
//! in an envelope, which `storage::payloads` opens.

use bytes::Bytes;
use workflow::event::Seq;
use workflow::internal::working::Recorded;

mod error;
mod events;
mod field;
mod parts;
mod wire;

pub use crate::released::history::{decode, encode};
pub use error::{Fault, HistoryError};
pub(crate) use events::number as type_number;

use field::One;
use wire::{Length, Raw, Sink, Source};

/// The format byte of the events that this version writes.
pub const FORMAT: u8 = 1;

/// The timestamp's field number. All other fields of `Event` are event types.
const TIMESTAMP_MS: u32 = 1;

/// Encodes an event for storage.
pub(crate) fn encode_event(recorded: &Recorded) -> Bytes {
    encode_to_vec(recorded).into()
}

pub(crate) fn encode_to_vec(recorded: &Recorded) -> Vec<u8> {
    let kind = events::number(&recorded.event);
    let mut body = Length::default();
    events::write(&recorded.event, &mut body);
    let mut head = Length::default();
    write_head(recorded.timestamp_ms, kind, body, &mut head);

    let mut bytes = Vec::with_capacity(1 + head.bytes() + body.bytes());
    bytes.push(FORMAT);
    write_head(recorded.timestamp_ms, kind, body, &mut bytes);
    events::write(&recorded.event, &mut bytes);
    bytes
}

/// Writes the timestamp, and the tag and length of the event's message.
fn write_head<S: Sink>(timestamp_ms: u64, kind: u32, body: Length, sink: &mut S) {
    field::Field::write(&timestamp_ms, TIMESTAMP_MS, sink);
    sink.head(kind, body);
}

/// Decodes the output of [`encode_event`]. `seq` is the event's sequence number, taken from its key.
pub(crate) fn decode_event(seq: Seq, bytes: &[u8]) -> Result<Recorded, HistoryError> {
    let damaged = |fault| HistoryError::from(fault).at("Event");
    let (&format, fields) = bytes.split_first().ok_or_else(|| damaged(Fault::Cut))?;
    if format != FORMAT {
        return Err(HistoryError::UnknownFormat(format));
    }
    let (mut timestamp_ms, mut event, mut unknown) = (0, None, None);
    for found in Source::new(fields) {
        let (number, raw) = found.map_err(damaged)?;
        if number == TIMESTAMP_MS {
            timestamp_ms = One::get(raw).map_err(|error| error.at("Event.timestamp_ms"))?;
        } else if let Some(read) = events::read(number, raw)? {
            event = Some(read);
        } else if matches!(raw, Raw::Bytes(_)) {
            unknown = Some(number);
        }
    }
    match (event, unknown) {
        (Some(event), _) => Ok(Recorded { seq, timestamp_ms, event }),
        (None, Some(number)) => Err(HistoryError::UnknownType(number)),
        (None, None) => Err(damaged(Fault::Missing)),
    }
}

#[cfg(test)]
mod table_test;

//! The large payloads of a run. Each is stored once, and events and rows refer to it in their [`Envelope`].
//!
//! ```text
//!   RUN_STATE  by id    run u32 │ 0d │ SHA-256        01 │ JSON text
//! ```
//!
//! A payload is written in the log entry part that first refers to it, never changes, and is deleted with the other
//! rows of its run. A snapshot that has a reference therefore has its payload.

use std::collections::BTreeMap;

use orbit_raft::Write;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use sha2::{Digest, Sha256};
use workflow::event::Seq;
use workflow::internal::working::{Recorded, RowKind};
use workflow::internal::{Envelope, HasPayloads, INLINE_BYTES_MAX, PayloadRef, WeakPayload, note_cached};
use workflow::state::RowError;
use workflow::value::Payload;

use super::table;
use crate::error::Result;
use crate::failure::of_storage;
use crate::history;

const FORMAT: u8 = 1;

/// The key of a payload.
pub(crate) fn key(id: &str, run: u32, sha256: &[u8]) -> Vec<u8> {
    table::run_state(id, run, RowKind::Payload, sha256)
}

/// All payloads of a run.
pub(crate) fn all(id: &str, run: u32) -> KeyRange {
    KeyRange::prefix(&key(id, run, &[]))
}

pub(crate) fn put(id: &str, run: u32, payload: &Payload) -> Write {
    table::put(key(id, run, &PayloadRef::of(payload).sha256), [&[FORMAT], payload.as_str().as_bytes()].concat())
}

/// The text in a payload's row.
pub(crate) fn text(row: &[u8]) -> Option<&str> {
    std::str::from_utf8(row.strip_prefix(&[FORMAT])?).ok()
}

/// Decodes the row that a reference leads to. The database has checksums, so only the consistency check compares the
/// hash.
pub(crate) fn decode(reference: &PayloadRef, row: Option<&[u8]>) -> Result<Payload, RowError> {
    let damaged = |fault| RowError::Damaged(format!("payload {} is {fault}", hex::encode(reference.sha256)));
    let text = text(row.ok_or_else(|| damaged("missing"))?).filter(|text| text.len() == reference.bytes);
    Ok(Payload::stored_with_sha256(text.ok_or_else(|| damaged("corrupt"))?, reference.sha256))
}

/// Decodes an event with `null` in place of the payloads that it refers to.
pub(crate) fn event_outline(seq: Seq, row: &[u8]) -> Result<Recorded> {
    history::decode_event(seq, Envelope::open(row).map_err(of_storage)?.outline).map_err(of_storage)
}

/// Reads the payloads of one run. A payload that is still in memory is shared instead of read again.
#[derive(Debug, Default)]
pub(crate) struct PayloadCache(BTreeMap<PayloadRef, WeakPayload>);

impl PayloadCache {
    pub(crate) fn read(
        &mut self,
        reader: &Reader<'_>,
        (id, run): (&str, u32),
        reference: &PayloadRef,
    ) -> Result<Payload, RowError> {
        if let Some(payload) = self.0.get(reference).and_then(WeakPayload::upgrade) {
            return Ok(payload);
        }
        let row = reader.get(&key(id, run, &reference.sha256));
        let payload = decode(reference, row.map_err(|error| RowError::Unreadable(error.to_string()))?.as_deref())?;
        note_cached(payload.len());
        self.0.insert(*reference, WeakPayload::new(&payload));
        Ok(payload)
    }

    /// Puts the payloads that `row` refers to into its decoded `outline`.
    pub(crate) fn resolve(
        &mut self,
        reader: &Reader<'_>,
        run: (&str, u32),
        row: &[u8],
        outline: &mut impl HasPayloads,
    ) -> Result<(), RowError> {
        Envelope::open(row)?.resolve(outline, |reference| self.read(reader, run, reference))
    }
}

/// The size of an event or a row with its payloads. Damage is reported when the row is decoded.
pub(crate) fn logical_bytes(row: &[u8]) -> usize {
    Envelope::open(row).map_or(row.len(), |envelope| envelope.logical_bytes())
}

/// Hashes the canonical JSON of an input, with sorted members and normalized numbers.
pub(crate) fn digest(input: &Payload) -> [u8; 32] {
    if input.len() > INLINE_BYTES_MAX {
        // The canonical form and its hash are both cached, and are reused when the input is stored or passed on.
        return PayloadRef::of(&input.canonical()).sha256;
    }
    Sha256::digest(input.value().to_json()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_of_a_large_input_is_the_hash_of_its_canonical_text() {
        let text = "x".repeat(INLINE_BYTES_MAX);
        let canonical = format!(r#"{{"a":1,"b":"{text}"}}"#);
        for input in [&canonical, &format!(r#"{{"b": "{text}", "a": 1.0}}"#)] {
            assert_eq!(digest(&Payload::parse(input).unwrap())[..], Sha256::digest(&canonical)[..]);
        }
    }

    #[test]
    fn digest_ignores_key_order_and_number_notation() {
        let payload = |text: &str| Payload::parse(text).unwrap();
        let one = digest(&payload(r#"{"a": 1, "b": [1.5, 9007199254740993]}"#));
        assert_eq!(one, digest(&payload(r#"{"b":[15e-1,9007199254740993],"a":1.0}"#)));
        assert_ne!(one, digest(&payload(r#"{"b":[1.5,9007199254740992],"a":1}"#)));
    }
}

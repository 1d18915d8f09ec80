//! The stored form of an event or a row whose large payloads are stored separately, once per run.
//!
//! ```text
//! envelope  = 03 │ consumed signals u32 │ count u32 │ count × reference │ outline
//! reference = position u32 │ length u32 │ SHA-256
//! ```
//!
//! The *outline* is the event or row in an earlier format, with `null` in place of each large payload. A position
//! counts the payloads that are present, in the order of [`HasPayloads`]. A value that refers to nothing has no
//! envelope.

use crate::state::RowError;
use crate::value::Payload;

mod payloads;

pub use payloads::HasPayloads;

const FORMAT: u8 = 3;
const REFERENCE_BYTES: usize = 40;
/// Payloads up to this size stay in their event or row, which saves a write and a read.
pub const INLINE_BYTES_MAX: usize = 1 << 10;

/// The identity of a large payload within its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PayloadRef {
    /// SHA-256 of the text.
    pub sha256: [u8; 32],
    /// Length of the text.
    pub bytes: usize,
}

impl PayloadRef {
    /// The reference to a payload.
    pub fn of(payload: &Payload) -> Self {
        Self { sha256: payload.sha256(), bytes: payload.len() }
    }
}

/// The parts of a stored event or row.
#[derive(Clone, Copy, Debug)]
pub struct Envelope<'a> {
    /// The encoded event or row, without its large payloads.
    pub outline: &'a [u8],
    /// Number of a unit's consumed signals that have rows of their own.
    pub(crate) consumed_signals: usize,
    references: &'a [[u8; REFERENCE_BYTES]],
}

impl<'a> Envelope<'a> {
    /// Splits a stored value. A value without an envelope is its own outline.
    ///
    /// # Errors
    /// The envelope is truncated.
    pub fn open(stored: &'a [u8]) -> Result<Self, RowError> {
        let Some((&FORMAT, rest)) = stored.split_first() else {
            return Ok(Self { outline: stored, consumed_signals: 0, references: &[] });
        };
        let split = || {
            let (consumed_signals, rest) = rest.split_first_chunk()?;
            let (count, rest) = rest.split_first_chunk()?;
            let (references, outline) = rest.split_at_checked(number(*count).checked_mul(REFERENCE_BYTES)?)?;
            Some(Self { outline, consumed_signals: number(*consumed_signals), references: references.as_chunks().0 })
        };
        split().ok_or_else(|| RowError::Damaged("its list of payloads is truncated".to_owned()))
    }

    /// Encodes `value` with references, and adds the payloads that they refer to to `large`. `value` is unchanged
    /// afterwards.
    pub fn seal<V: HasPayloads>(
        value: &mut V,
        encode: impl FnOnce(&V) -> Vec<u8>,
        large: &mut Vec<Payload>,
    ) -> Vec<u8> {
        Self::seal_with_signals(value, 0, encode, large)
    }

    pub(crate) fn seal_with_signals<V: HasPayloads>(
        value: &mut V,
        consumed_signals: usize,
        encode: impl FnOnce(&V) -> Vec<u8>,
        large: &mut Vec<Payload>,
    ) -> Vec<u8> {
        let (mut removed, mut position) = (Vec::new(), 0);
        value.visit_payloads(&mut |payload| {
            if payload.len() > INLINE_BYTES_MAX {
                removed.push((position, std::mem::take(payload)));
            }
            position += 1;
        });
        let outline = encode(value);
        if removed.is_empty() && consumed_signals == 0 {
            return outline;
        }
        // The limits of a history keep all these numbers far below 2^32.
        let bytes = |number: usize| (number as u32).to_be_bytes();
        let mut stored = [&[FORMAT][..], &bytes(consumed_signals), &bytes(removed.len())].concat();
        for (position, payload) in &removed {
            stored.extend(bytes(*position));
            stored.extend(bytes(payload.len()));
            stored.extend(payload.sha256());
            large.push(payload.clone());
        }
        stored.extend(outline);
        let is_restored = restore(value, removed);
        assert!(is_restored, "the payloads of a value were visited in two different ways");
        stored
    }

    /// The payloads that the value refers to.
    pub fn references(&self) -> impl Iterator<Item = PayloadRef> + use<'a> {
        self.references.iter().map(|bytes| reference(bytes).1)
    }

    /// The size of the value with its payloads.
    pub fn logical_bytes(&self) -> usize {
        self.outline.len() + self.references().map(|reference| reference.bytes).sum::<usize>()
    }

    /// Puts the large payloads back into `value`, the decoded outline.
    ///
    /// # Errors
    /// An error of `load`, or the references do not fit the value.
    pub fn resolve(
        &self,
        value: &mut impl HasPayloads,
        mut load: impl FnMut(&PayloadRef) -> Result<Payload, RowError>,
    ) -> Result<(), RowError> {
        let payloads = self.references.iter().map(reference).map(|(position, target)| Ok((position, load(&target)?)));
        if self.references.is_empty() || restore(value, payloads.collect::<Result<_, _>>()?) {
            return Ok(());
        }
        Err(RowError::Damaged("a reference to a payload has an invalid position".to_owned()))
    }
}

fn number(bytes: [u8; 4]) -> usize {
    u32::from_be_bytes(bytes) as usize
}

fn reference(bytes: &[u8; REFERENCE_BYTES]) -> (usize, PayloadRef) {
    let [p0, p1, p2, p3, l0, l1, l2, l3, sha256 @ ..] = *bytes;
    (number([p0, p1, p2, p3]), PayloadRef { sha256, bytes: number([l0, l1, l2, l3]) })
}

/// Replaces the `null` at each position. Returns false if a payload is left over.
fn restore(value: &mut impl HasPayloads, payloads: Vec<(usize, Payload)>) -> bool {
    let (mut payloads, mut position) = (payloads.into_iter().peekable(), 0);
    value.visit_payloads(&mut |slot| {
        if let Some((_, payload)) = payloads.next_if(|(at, _)| *at == position && slot.is_null()) {
            *slot = payload;
        }
        position += 1;
    });
    payloads.next().is_none()
}

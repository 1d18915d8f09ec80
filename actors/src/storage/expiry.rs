//! The expiry index, ordered by time. Each row is a hint that is checked against the state before any deletion.
//!
//! ```text
//!   due u64 │ 01 │ id 00 │ run u32                  a finished run              ExpiryRow
//!   due u64 │ 02 │ id 00 │ name 00 dedup_id         a signal's dedup record     ExpiryRow
//!   due u64 │ 03 │ id                               a finished batch            ExpiryRow
//!   due u64 │ 04 │ topic │ signal id                a keyed signal              ExpiryRow
//!   due u64 │ 05 │ key prefix                       a cancelled run's waits     ExpiryRow
//!   due u64 │ 06 │ key                              any single row              ExpiryRow
//! ```
//!
//! A hint becomes stale when an execution is redriven or its id is reused. To detect that, the hint's value holds the
//! timestamp of the run, signal or batch that it refers to.

use bytes::Bytes;
use orbit_raft::Write;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::ordered;
use orbit_wire::engine::ExpiryRow;

use super::table::{self, EXPIRY};

/// The data that an expiry index row (a hint) marks for deletion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    /// A finished run.
    Run {
        /// The execution's id.
        id: String,
        /// The run number.
        run: u32,
    },
    /// The deduplication record of a signal.
    Signal {
        /// The id of the execution that received the signal.
        id: String,
        /// The signal's name.
        name: String,
        /// The sender's deduplication id.
        dedup_id: String,
    },
    /// A batch that is done.
    Batch {
        /// The batch's id.
        id: String,
    },
    /// A keyed signal, and later its record.
    KeyedSignal { topic: Bytes, id: Bytes },
    /// The subscriptions that a forced cancel has left.
    Subscriptions { prefix: Vec<u8> },
    /// A row that is deleted whatever it holds.
    Row { key: Vec<u8> },
}

impl Subject {
    fn bytes(&self) -> Vec<u8> {
        match self {
            Self::Run { id, run } => [&[1], id.as_bytes(), &[0], &run.to_be_bytes()].concat(),
            Self::Signal { id, name, dedup_id } => {
                [&[2], id.as_bytes(), &[0], name.as_bytes(), &[0], dedup_id.as_bytes()].concat()
            }
            Self::Batch { id } => [&[3], id.as_bytes()].concat(),
            Self::KeyedSignal { topic, id } => [&[4], &topic[..], id].concat(),
            Self::Subscriptions { prefix } => [&[5], &prefix[..]].concat(),
            Self::Row { key } => [&[6], &key[..]].concat(),
        }
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (kind, rest) = bytes.split_first()?;
        let utf8 = |bytes: &[u8]| std::str::from_utf8(bytes).ok().map(str::to_owned);
        Some(match kind {
            1 => {
                let (id, rest) = table::text(rest)?;
                Self::Run { id: id.to_owned(), run: u32::from_be_bytes(rest.try_into().ok()?) }
            }
            2 => {
                let (id, rest) = table::text(rest)?;
                let (name, rest) = table::text(rest)?;
                Self::Signal { id: id.to_owned(), name: name.to_owned(), dedup_id: utf8(rest)? }
            }
            3 => Self::Batch { id: utf8(rest)? },
            4 => {
                let (topic, id) = super::correlation::signal_parts(rest)?;
                Self::KeyedSignal { topic: Bytes::copy_from_slice(topic), id: Bytes::copy_from_slice(id) }
            }
            5 => Self::Subscriptions { prefix: rest.to_vec() },
            6 => Self::Row { key: rest.to_vec() },
            _ => return None,
        })
    }
}

/// Builds the write of an expiry index row that is due at `due_ms`. `of_ms` is the time at which the run or batch
/// ended, or the signal arrived.
pub(crate) fn hint(due_ms: u64, subject: &Subject, of_ms: u64) -> Write {
    let key = ordered(EXPIRY, &[&due_ms.to_be_bytes()[..], &subject.bytes()].concat());
    table::put(key, table::encode(&ExpiryRow { of_ms }))
}

/// Decodes the key of a hint.
pub(crate) fn subject(key: &[u8]) -> Option<Subject> {
    Subject::from_bytes(key.get(ordered(EXPIRY, &[]).len() + 8..)?)
}

/// The due time in the key of a hint.
pub(crate) fn due_ms(key: &[u8]) -> Option<u64> {
    key.get(ordered(EXPIRY, &[]).len()..)?.first_chunk().copied().map(u64::from_be_bytes)
}

/// All hints due at or before `now_ms`.
pub(crate) fn due(now_ms: u64) -> KeyRange {
    KeyRange { from: ordered(EXPIRY, &[]), to: ordered(EXPIRY, &now_ms.saturating_add(1).to_be_bytes()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expiry_key_round_trips() {
        let subjects = [
            Subject::Run { id: "order:7".to_owned(), run: 3 },
            Subject::Signal { id: "a".to_owned(), name: "add".to_owned(), dedup_id: "x y".to_owned() },
            Subject::Batch { id: "b".to_owned() },
            Subject::KeyedSignal { topic: vec![0; 16].into(), id: vec![1; 16].into() },
            Subject::Subscriptions { prefix: vec![0, 5] },
            Subject::Row { key: vec![0, 6] },
        ];
        for wanted in subjects {
            let Some(orbit_wire::store::write::Op::Put(put)) = hint(7, &wanted, 1).op else { panic!() };
            assert_eq!(subject(&put.key), Some(wanted));
            assert!(due(7).contains(&put.key) && !due(6).contains(&put.key));
        }
    }
}

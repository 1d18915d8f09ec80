//! The keys and values of the log database, byte by byte.
//!
//! ```text
//!   key    group u16 │ 0x00 │ name u8          metadata: 1 vote, 2 committed, 3 purged, 4 sizes
//!   key    group u16 │ 0x01 │ index u64        an entry
//!   value  format u8 = 1 │ protobuf
//!   value  format u8 = 2 │ length u32 │ LZ4    an entry's value of format 1, compressed
//! ```
//!
//! All numbers are big-endian, so that the rows of a group are contiguous and its entries sort by index.

use bytes::{BufMut, Bytes, BytesMut};
use orbit_proto::store;
use prost::Message;

use crate::consensus::{Unreadable, unreadable};
use crate::disk::KeyRange;
use crate::types::GroupId;

/// The current format byte of all values.
pub(crate) const FORMAT: u8 = 1;

/// The metadata that a group stores beside its entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MetaKey {
    Vote = 1,
    Committed = 2,
    Purged = 3,
    Sizes = 4,
}

pub(crate) fn meta(group: GroupId, meta_key: MetaKey) -> Vec<u8> {
    let mut key = group.get().to_be_bytes().to_vec();
    key.extend([0, meta_key as u8]);
    key
}

pub(crate) fn entry(group: GroupId, index: u64) -> Vec<u8> {
    let mut key = Vec::with_capacity(11);
    key.extend(group.get().to_be_bytes());
    key.push(1);
    key.extend(index.to_be_bytes());
    key
}

/// The entries with `from <= index < to`.
pub(crate) fn entries(group: GroupId, from: u64, to: u64) -> KeyRange {
    KeyRange { from: entry(group, from), to: entry(group, to) }
}

/// All entries of a group.
pub(crate) fn all_entries(group: GroupId) -> KeyRange {
    let mut prefix = group.get().to_be_bytes().to_vec();
    prefix.push(1);
    KeyRange::prefix(&prefix)
}

pub(crate) fn index_of(key: &[u8]) -> Result<u64, Unreadable> {
    let index: Option<&[u8; 8]> = key.get(3..).and_then(|rest| rest.try_into().ok());
    index.map(|bytes| u64::from_be_bytes(*bytes)).ok_or_else(|| unreadable("log key", format!("{key:02x?}")))
}

/// Encodes a record, prefixed with the format byte.
pub(crate) fn encode(record: &impl Message) -> Bytes {
    let mut value = BytesMut::with_capacity(1 + record.encoded_len());
    value.put_u8(FORMAT);
    // Encoding fails only for lack of space, and a `BytesMut` grows as needed.
    let _ = record.encode(&mut value);
    value.freeze()
}

/// Decodes a record that is prefixed with the format byte.
pub(crate) fn decode<M: Message + Default>(kind: &'static str, mut value: Bytes) -> Result<M, Unreadable> {
    match value.first() {
        Some(&FORMAT) => M::decode(value.split_off(1)).map_err(|e| unreadable(kind, e)),
        Some(format) => Err(unreadable(kind, format!("its format is {format}"))),
        None => Err(unreadable(kind, "it is empty")),
    }
}

/// Decodes the value of an entry, which may be compressed.
pub(crate) fn decode_entry(value: Bytes) -> Result<store::LogRecord, Unreadable> {
    decode("log entry", super::compression::decompress(value)?)
}

//! The encoding of protobuf rows, and single reads and writes.

use bytes::Bytes;
use orbit_raft::Write;
use orbit_raft::state_store::read::Reader;
use orbit_wire::store::{Put, write};
use prost::Message;

use crate::failure::of_storage;

/// The format byte that this release writes in front of protobuf rows.
pub(super) const FORMAT: u8 = 1;

/// A stored row that this release cannot decode.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a row of the {table} is damaged or was written by a newer release: {reason}")]
pub(crate) struct UnreadableRow {
    table: &'static str,
    reason: String,
}

/// Encodes a protobuf row, preceded by its format byte.
pub(crate) fn encode(row: &impl Message) -> Bytes {
    let mut bytes = Vec::with_capacity(1 + row.encoded_len());
    bytes.push(FORMAT);
    // Writing to a vector does not fail.
    let written = row.encode(&mut bytes);
    debug_assert!(written.is_ok());
    bytes.into()
}

/// Reads what [`encode`] wrote.
pub(crate) fn decode<M: Message + Default>(table: &'static str, value: &[u8]) -> Result<M, UnreadableRow> {
    match value.split_first() {
        Some((&FORMAT, row)) => M::decode(row).map_err(|error| UnreadableRow { table, reason: error.to_string() }),
        Some((format, _)) => Err(UnreadableRow { table, reason: format!("its format is {format}") }),
        None => Err(UnreadableRow { table, reason: "it is empty".to_owned() }),
    }
}

/// Reads and decodes a protobuf row.
pub(crate) fn get<M: Message + Default>(
    reader: &Reader<'_>,
    table: &'static str,
    key: &[u8],
) -> crate::error::Result<Option<M>> {
    reader.get(key).map_err(of_storage)?.map(|row| decode(table, &row).map_err(of_storage)).transpose()
}

/// Sets a row.
pub(crate) fn put(key: Vec<u8>, value: impl Into<Bytes>) -> Write {
    Write { op: Some(write::Op::Put(Put { key: key.into(), value: value.into(), numbered: false })) }
}

/// Removes a row.
pub(crate) fn delete(key: Vec<u8>) -> Write {
    Write { op: Some(write::Op::Delete(key.into())) }
}

pub(crate) fn put_or_delete(key: Vec<u8>, row: Option<&impl Message>) -> Write {
    match row {
        Some(row) => put(key, encode(row)),
        None => delete(key),
    }
}

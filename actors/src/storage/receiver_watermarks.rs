//! The watermarks of single executions (decision 0306).
//!
//! ```text
//!   RECEIVER_WATERMARK  ordered  slot u16 │ source shard u16 │ SHA-256 of the id    01 │ message number
//! ```
//!
//! The executions of a slot share one watermark, so their messages must arrive in order. An execution that holds up
//! the others gets a copy, and uses only that from then on. The row is never deleted, because the slot's watermark may
//! be past messages that the execution has yet to receive.

use std::collections::BTreeMap;

use bytes::Bytes;
use orbit_raft::Part;
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_raft::state_store::read::Reader;
use sha2::{Digest, Sha256};

use super::read::decode_inbox_number;
use super::table::{self, MessageNumber};
use super::{part_if, row_is};
use crate::error::Result;
use crate::failure::of_storage;
use crate::id::ShardId;

const TABLE: Table = table::table(25);

/// Watermarks by their [`key`].
pub(crate) type ReceiverWatermarks = BTreeMap<Vec<u8>, MessageNumber>;

pub(crate) fn key(id: &str, source: ShardId) -> Vec<u8> {
    ordered(TABLE, &[&table::slot(id).to_be_bytes()[..], &source.to_be_bytes(), &Sha256::digest(id)].concat())
}

/// The slot and the sending shard in a [`key`].
pub(crate) fn key_parts(key: &[u8]) -> Option<(u16, ShardId)> {
    table::inbox_parts(key.split_last_chunk::<32>()?.0)
}

pub(crate) fn all() -> KeyRange {
    KeyRange::prefix(&ordered(TABLE, &[]))
}

/// The watermarks for messages from `source`.
pub(crate) fn read(reader: &Reader<'_>, source: ShardId) -> Result<ReceiverWatermarks> {
    let rows = reader.range(&all(), usize::MAX).map_err(of_storage)?.into_iter();
    let rows = rows.filter(|(key, _)| key_parts(key).is_some_and(|(_, from)| from == source));
    Ok(rows.filter_map(|(key, row)| Some((key.to_vec(), decode_inbox_number(&row)?))).collect())
}

/// The part that gives an execution its own watermark. It applies only if the slot's row still equals `of_slot`.
pub(crate) fn create(id: &str, source: ShardId, of_slot: Option<Bytes>) -> Part {
    let number = of_slot.as_deref().and_then(decode_inbox_number).unwrap_or_default();
    let mut part =
        part_if(PartKind::Delivered, key(id, source), None, vec![table::put_watermark(key(id, source), number)]);
    part.preconditions.push(row_is(table::inbox(id, source), of_slot));
    part
}

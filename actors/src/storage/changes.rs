//! The change feed of a shard.
//!
//! ```text
//!   CHANGES  ordered  c │ entry u64 │ row u32      ChangeRow, numbered by the log
//!            ordered  p                            the position of the last change that has expired
//!            by id    run u32                      a digest of the open items that the feed last reported
//! ```
//!
//! A change commits with what it describes, and its key is its place in the log. So every replica has the same rows
//! in the same order, and a position is all that a reader needs.

use std::ops::ControlFlow;

use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::key::{Table, hashed, ordered};
use orbit_raft::state_store::read::Reader;
use orbit_raft::{Part, Write};
use orbit_wire::engine::ChangeRow;
use orbit_wire::store::{self, Put, write};

use super::{part_if, table};
use crate::error::Result;
use crate::failure::of_storage;

const CHANGES: Table = table::table(29);

/// The place of a change in its shard's log: the entry's index and the row's number in it.
pub(crate) type Position = table::MessageNumber;

/// The position after all changes of a log entry.
pub(crate) fn end_of_entry(index: u64) -> Position {
    let mut position = [u8::MAX; _];
    position[..8].copy_from_slice(&index.to_be_bytes());
    position
}

fn prefix() -> Vec<u8> {
    ordered(CHANGES, b"c")
}

fn expired_key() -> Vec<u8> {
    ordered(CHANGES, b"p")
}

/// All changes.
pub(crate) fn all() -> KeyRange {
    KeyRange::prefix(&prefix())
}

/// The changes that follow a position.
pub(crate) fn after(position: Position) -> KeyRange {
    KeyRange { from: [&prefix()[..], &position, &[0]].concat(), ..all() }
}

pub(crate) fn append(change: &ChangeRow) -> Write {
    Write { op: Some(write::Op::Put(Put { key: prefix().into(), value: table::encode(change), numbered: true })) }
}

pub(crate) fn decode(key: &[u8], row: &[u8]) -> Result<(Position, ChangeRow)> {
    let position = key.last_chunk().ok_or_else(|| of_storage("a key of the change feed is corrupt"))?;
    Ok((*position, table::decode("changes", row).map_err(of_storage)?))
}

/// Visits the changes after a position, in order.
pub(crate) fn scan(
    reader: &Reader<'_>,
    position: Position,
    mut visit: impl FnMut(Position, ChangeRow) -> ControlFlow<()>,
) -> Result<()> {
    let mut outcome = Ok(());
    let scanned = reader.scan(&after(position), |key, row| match decode(key, row) {
        Ok((position, change)) => visit(position, change),
        Err(error) => {
            outcome = Err(error);
            ControlFlow::Break(())
        }
    });
    scanned.map_err(of_storage).and(outcome)
}

/// The position up to which changes have expired.
pub(crate) fn expired(reader: &Reader<'_>) -> Result<Position> {
    Ok(table::watermark(reader, &expired_key())?.unwrap_or_default())
}

/// The part that deletes the changes up to `last`. It applies only if nothing else has expired meanwhile.
pub(crate) fn expire(reader: &Reader<'_>, last: Position) -> Result<Part> {
    let range = store::KeyRange { from: after(expired(reader)?).from.into(), to: after(last).from.into() };
    let writes = vec![Write { op: Some(write::Op::DeleteRange(range)) }, table::put_watermark(expired_key(), last)];
    Ok(part_if(PartKind::Retention, expired_key(), reader.get(&expired_key()).map_err(of_storage)?, writes))
}

/// The row that a run has while the feed shows open items for it.
pub(crate) fn reported_key(id: &str, run: u32) -> Vec<u8> {
    hashed(CHANGES, id.as_bytes(), &run.to_be_bytes())
}

/// The rows of [`reported_key`] for all runs of an execution.
pub(crate) fn reported_of(id: &str) -> KeyRange {
    KeyRange::prefix(&hashed(CHANGES, id.as_bytes(), &[]))
}

//! Checks that tombstones are readable. A start fails if it meets one that is not.

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::tombstones;

const CHUNK_ROWS: usize = 500;

/// Checks a chunk of rows from the key `from` on. Returns the key at which to continue.
pub(super) fn scan_chunk(reader: &Reader<'_>, from: Vec<u8>, findings: &mut Findings) -> Result<Option<Vec<u8>>> {
    let rows = reader.range(&KeyRange { from, ..tombstones::all() }, CHUNK_ROWS + 1).map_err(of_storage)?;
    for (key, row) in rows.iter().take(CHUNK_ROWS) {
        if let Err(error) = tombstones::decode(row) {
            findings.add(Rule::List, Scope::SHARD, key.escape_ascii(), error.message, "a readable tombstone");
        }
    }
    Ok(rows.get(CHUNK_ROWS).map(|(key, _)| key.to_vec()))
}

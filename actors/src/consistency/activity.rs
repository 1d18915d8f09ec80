//! Checks that the counts for charts are readable, and in the slots of their intervals.

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::activity;

const CHUNK_ROWS: usize = 500;

/// Checks a chunk of rows from the key `from` on. Returns the key at which to continue.
pub(super) fn scan_chunk(reader: &Reader<'_>, from: Vec<u8>, findings: &mut Findings) -> Result<Option<Vec<u8>>> {
    let rows = reader.range(&KeyRange { from, ..activity::all() }, CHUNK_ROWS + 1).map_err(of_storage)?;
    for (key, row) in rows.iter().take(CHUNK_ROWS) {
        let found = match activity::decode(row) {
            Ok(row) if activity::belongs_at(key, &row) => continue,
            Ok(row) => format!("the interval at {}", row.start_ms),
            Err(error) => error.message,
        };
        findings.add(Rule::Activity, Scope::SHARD, key.escape_ascii(), found, "the counts of an interval of this slot");
    }
    Ok(rows.get(CHUNK_ROWS).map(|(key, _)| key.to_vec()))
}

//! Checks that the change feed is readable, and lies between its expired part and the end of the log.

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::changes;

const CHUNK_ROWS: usize = 2_000;

/// Checks a chunk of rows from the key `from` on. Returns the key at which to continue.
pub(super) fn scan_chunk(reader: &Reader<'_>, from: Vec<u8>, findings: &mut Findings) -> Result<Option<Vec<u8>>> {
    let rows = reader.range(&KeyRange { from, ..changes::all() }, CHUNK_ROWS + 1).map_err(of_storage)?;
    let first = changes::expired(reader)?;
    let last = changes::end_of_entry(reader.applied().map_err(of_storage)?.map_or(0, |applied| applied.log_id.index));
    for (key, row) in rows.iter().take(CHUNK_ROWS) {
        let found = match changes::decode(key, row) {
            Ok((position, _)) if first < position && position <= last => continue,
            Ok(_) => "a position that no cursor reaches in order".to_owned(),
            Err(error) => error.message,
        };
        findings.add(Rule::Changes, Scope::SHARD, key.escape_ascii(), found, "a readable change within the feed");
    }
    Ok(rows.get(CHUNK_ROWS).map(|(key, _)| key.to_vec()))
}

//! Checks that every batch is readable, and that its execution ids are stored only as long as it needs them.

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::BatchRecord;

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::{batch, table};

const CHUNK_ROWS: usize = 16;

/// Checks a chunk of batches from the key `from` on. Returns the key at which to continue.
pub(super) fn scan_chunk(reader: &Reader<'_>, from: Vec<u8>, findings: &mut Findings) -> Result<Option<Vec<u8>>> {
    let rows = reader.range(&KeyRange { from, ..table::batches() }, CHUNK_ROWS + 1).map_err(of_storage)?;
    for (key, row) in rows.iter().take(CHUNK_ROWS) {
        let id = table::batch_id(key).unwrap_or_default();
        if let Some(found) = defect(reader, id, row).unwrap_or_else(|error| Some(error.message)) {
            let expected = "a record with a filter, or with all its ids until it finishes";
            findings.add(Rule::Batch, Scope::SHARD, format!("batch {id}"), found, expected);
        }
    }
    Ok(rows.get(CHUNK_ROWS).map(|(key, _)| key.to_vec()))
}

fn defect(reader: &Reader<'_>, id: &str, row: &[u8]) -> Result<Option<String>> {
    let record: BatchRecord = table::decode("batches", row).map_err(of_storage)?;
    record.filter.or(record.filter_of_ids).map(batch::query).transpose()?;
    if record.finished_at_ms.is_some() {
        return Ok(batch::ids(reader, id, 0)?.map(|_| "the ids of a finished batch".to_owned()));
    }
    for page in record.id_pages_read..record.id_pages {
        if batch::ids(reader, id, page)?.is_none() {
            return Ok(Some(format!("no page {page} of its ids")));
        }
    }
    Ok(None)
}

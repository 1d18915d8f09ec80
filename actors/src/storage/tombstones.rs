//! The tombstones of deleted runs with stable keys. They name no execution, so they may outlive an erasure.
//!
//! ```text
//!   TOMBSTONE  ordered  digest of id and seed [16] │ written_at u64 │ run u32      TombstoneRow
//! ```

use orbit_raft::Write;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::TombstoneRow;
use sha2::{Digest, Sha256};
use workflow::internal::CollectTree;
use workflow::internal::working::Tombstone;

use super::expiry::{self, Subject};
use super::table;
use crate::error::Result;
use crate::failure::of_storage;

const TOMBSTONE: Table = table::table(28);
/// Maximum tombstones of one execution that a start reads.
const ROWS_MAX: usize = 1_000;

pub(crate) fn all() -> KeyRange {
    KeyRange::prefix(&ordered(TOMBSTONE, &[]))
}

fn prefix(id: &str, seed: u64) -> Vec<u8> {
    ordered(TOMBSTONE, &Sha256::new().chain_update(seed.to_be_bytes()).chain_update(id).finalize()[..16])
}

/// The tombstone and its expiry, or nothing if it is empty.
pub(crate) fn writes((id, seed): (&str, u64), run: u32, tombstone: Tombstone, now_ms: u64) -> Vec<Write> {
    if tombstone == Tombstone::default() {
        return Vec::new();
    }
    let key = [&prefix(id, seed)[..], &now_ms.to_be_bytes(), &run.to_be_bytes()].concat();
    let retired_keys = tombstone.retired_keys.into_iter().filter(|_| !tombstone.refuses_start).collect();
    let row = table::encode(&TombstoneRow { retired_keys, refuses_start: tombstone.refuses_start });
    let hint = expiry::hint(now_ms.saturating_add(Tombstone::RETENTION_MS), &Subject::Row { key: key.clone() }, now_ms);
    vec![table::put(key, row), hint]
}

pub(crate) fn decode(row: &[u8]) -> Result<Tombstone> {
    let TombstoneRow { retired_keys, refuses_start } = table::decode("tombstones", row).map_err(of_storage)?;
    Ok(Tombstone { retired_keys: retired_keys.into_iter().collect_tree(), refuses_start })
}

/// All that the earlier executions with this id and seed have left.
pub(crate) fn read(reader: &Reader<'_>, id: &str, seed: u64) -> Result<Tombstone> {
    let mut merged = Tombstone::default();
    for (_, row) in reader.range(&KeyRange::prefix(&prefix(id, seed)), ROWS_MAX).map_err(of_storage)? {
        merged.merge(decode(&row)?);
    }
    Ok(merged)
}

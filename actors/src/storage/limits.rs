//! The limits, in the metadata group.
//!
//! ```text
//!   table 38   'r'           LimitRevision
//!              'l' │ name    LimitRecord
//! ```

use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_raft::state_store::read::Reader;
use orbit_raft::{Part, Write};
use orbit_wire::engine::{LimitRecord, LimitRevision};

use super::table::{self, put, table};
use crate::error::Result;
use crate::failure::of_storage;
use crate::limit::{Catalog, Limit};

const LIMITS: Table = table(38);

fn limit_key(name: &str) -> Vec<u8> {
    ordered(LIMITS, &[b"l", name.as_bytes()].concat())
}

fn revision_key() -> Vec<u8> {
    ordered(LIMITS, b"r")
}

/// The revision of the limits. It is 0 until the first limit is created.
pub(crate) fn revision(reader: &Reader<'_>) -> Result<u64> {
    Ok(table::get::<LimitRevision>(reader, "limits", &revision_key())?.unwrap_or_default().revision)
}

pub(crate) fn put_revision(revision: u64) -> Write {
    put(revision_key(), table::encode(&LimitRevision { revision }))
}

pub(crate) fn catalog(reader: &Reader<'_>) -> Result<Catalog> {
    let (prefix, mut limits) = (limit_key(""), Vec::new());
    for (key, row) in reader.range(&KeyRange::prefix(&prefix), usize::MAX).map_err(of_storage)? {
        let name = String::from_utf8_lossy(&key[prefix.len()..]).into_owned();
        limits.push(Limit::new(name, table::decode("limits", &row).map_err(of_storage)?));
    }
    Ok(Catalog::new(revision(reader)?, limits))
}

/// The part that writes or deletes a limit and increments the revision, if that still equals `revision`.
pub(crate) fn change_part(revision: u64, name: &str, record: Option<&LimitRecord>) -> Part {
    let write = table::put_or_delete(limit_key(name), record);
    let stored = (revision > 0).then(|| table::encode(&LimitRevision { revision }));
    super::part_if(PartKind::Limit, revision_key(), stored, vec![write, put_revision(revision + 1)])
}

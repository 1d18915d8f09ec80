//! The limits, in the metadata group.
//!
//! ```text
//!   table 38   'r'           LimitRevision
//!              'l' │ name    LimitRecord
//! ```

use orbit_raft::internal::PartKind;
use orbit_raft::state_store::key::Table;
use orbit_wire::engine::LimitRecord;

use super::catalog::MetadataCatalog;
use super::table::table;
use crate::limit::{Catalog, Limit};

impl MetadataCatalog for Catalog {
    type Record = LimitRecord;
    const NOUN: &'static str = "limit";
    const NAME: &'static str = "limits";
    const TABLE: Table = table(38);
    const TAG: u8 = b'l';
    const PART: PartKind = PartKind::Limit;

    fn from_records(revision: u64, records: Vec<(String, LimitRecord)>) -> Self {
        Self::new(revision, records.into_iter().map(|(name, record)| Limit::new(name, record)).collect())
    }
}

//! Checks the limits and their permits.
//!
//! - `claims`: claims against the states of their executions
//! - `owners`: counters, totals and the due index against holders and waiters
//! - `links`: holders and waiters against claims, across shards

mod claims;
mod links;
mod owners;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use workflow::internal::CollectTree;

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::limit::Catalog;
use crate::routing::Router;
use crate::storage;
use crate::storage::catalog::MetadataCatalog;
use links::Link;

pub(super) use claims::check_run;
pub(super) use links::{MatchPermits, PendingMessages};

const CHUNK_ROWS: usize = 2_000;

/// Progress of the check of one shard.
#[derive(Debug, Default)]
pub(crate) struct LimitCheck {
    /// The permits of the current chunk.
    pub(super) links: Vec<Link>,
    /// Permits whose other side did not match. A message in transit may explain that.
    suspects: Vec<Link>,
    /// The highest revision of the limits that a row refers to.
    revision: u64,
}

impl LimitCheck {
    /// Checks a chunk of the two adjacent tables of claims and permits. Returns the key at which to continue.
    pub(super) fn scan_chunk(
        &mut self,
        reader: &Reader<'_>,
        from: Vec<u8>,
        findings: &mut Findings,
    ) -> Result<Option<Vec<u8>>> {
        let (claims, permits) = (storage::claims::all(), storage::permits::all());
        let range = KeyRange { from: from.max(claims.from), to: permits.to.clone() };
        let rows = reader.range(&range, CHUNK_ROWS + 1).map_err(of_storage)?;
        for (key, value) in rows.iter().take(CHUNK_ROWS) {
            let row = Row { key: key.clone(), value: value.clone() };
            let checked = match permits.contains(key) {
                true => self.check_owner_row(reader, &row, findings),
                false => self.check_claim_row(reader, &row, findings),
            };
            if let Err(error) = checked {
                findings.add(Rule::Permit, Scope::SHARD, key.escape_ascii(), error.message, "readable rows");
            }
        }
        Ok(rows.get(CHUNK_ROWS).map(|(key, _)| key.to_vec()))
    }

    /// Checks the limits in the metadata group. The check runs for shard 0, and for any other shard whose rows refer to
    /// a limit.
    pub(super) async fn check_catalog(&self, router: Arc<Router>, shard: u16, findings: &mut Findings) -> Result<()> {
        if shard > 0 && self.revision == 0 {
            return Ok(());
        }
        let meta = router.definitions.meta();
        router.peers.read_index(meta, None).await?;
        let mut report =
            |found: String, expected: &str| findings.add(Rule::Limit, Scope::SHARD, "limits", found, expected);
        match meta.read(Catalog::read) {
            Err(error) => report(error.message, "readable limits"),
            Ok(catalog) => {
                let records = || catalog.limits.iter().map(|limit| &limit.record);
                let used = records().map(|record| record.revision.max(record.id)).fold(self.revision, u64::max);
                if used > catalog.revision {
                    report(format!("revision {}", catalog.revision), &format!("at least {used}, which is in use"));
                }
                if records().map(|record| record.id).collect_tree::<BTreeSet<_>>().len() < catalog.limits.len() {
                    report("two limits with the same id".to_owned(), "distinct ids");
                }
            }
        }
        Ok(())
    }
}

/// A row in the snapshot.
#[derive(Clone, Debug)]
struct Row {
    key: Bytes,
    value: Bytes,
}

fn exists(reader: &Reader<'_>, key: &[u8]) -> Result<bool> {
    Ok(reader.get(key).map_err(of_storage)?.is_some())
}

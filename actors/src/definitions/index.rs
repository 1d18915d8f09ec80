//! The names and versions of all definitions on this node's replica.
//!
//! A definition's record holds its source and its normal form, so a scan of the records can read gigabytes. The index
//! is built from the small rows that map hashes to names, and then follows the log of the metadata group. A record is
//! read only when a caller needs its content.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Arc, MutexGuard, OnceLock, PoisonError};

use orbit_raft::LogId;
use orbit_wire::engine::{DefinitionName, DefinitionRecord};
use orbit_wire::store::write::Op;
use semver::Version;
use workflow::internal::DefinitionSummary;

use super::{Definitions, not_registered};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::table;

/// Maximum size of the log that is read to update the index. Beyond it, a rebuild is faster.
const LOG_BYTES_MAX: usize = 4 << 20;

/// The versions of one workflow. A clone is a snapshot, which can be read without the lock.
pub(super) type Versions = Arc<BTreeMap<Version, Arc<IndexEntry>>>;

#[derive(Debug, Default)]
pub(super) struct Index {
    /// The last log entry that the index is known to reflect.
    applied: Option<LogId>,
    pub(super) workflows: BTreeMap<String, Versions>,
}

/// One version of a workflow. The entry is replaced whenever its record may have changed.
#[derive(Debug)]
pub(crate) struct IndexEntry {
    pub(super) name: String,
    pub(crate) version: String,
    pub(super) withdrawn_at_ms: OnceLock<Option<u64>>,
    /// The summary never changes, so a replaced entry shares it with its successor.
    pub(super) summary: Arc<OnceLock<Arc<Summary>>>,
}

#[derive(Debug)]
pub(crate) struct Summary {
    pub(super) hash: String,
    pub(super) registered_at_ms: u64,
    pub(crate) content: DefinitionSummary,
}

impl Index {
    /// Adds a version, or forgets its withdrawal time. Versions are never deleted.
    fn renew(&mut self, DefinitionName { name, version }: DefinitionName) -> Result<()> {
        let key: Version = version.parse().map_err(of_storage)?;
        let versions = Arc::make_mut(self.workflows.entry(name.clone()).or_default());
        let summary = versions.get(&key).map(|known| Arc::clone(&known.summary)).unwrap_or_default();
        versions.insert(key, Arc::new(IndexEntry { name, version, withdrawn_at_ms: OnceLock::new(), summary }));
        Ok(())
    }
}

impl Definitions {
    /// The index, with everything that this node's replica has applied.
    pub(super) fn index(&self) -> Result<MutexGuard<'_, Index>> {
        let applied = self.meta.read(|reader| reader.applied()).map_err(of_storage)?.map(|applied| applied.log_id);
        let mut index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        if index.applied.map(|id| id.index) < applied.map(|id| id.index) {
            let written = index.applied.zip(applied).and_then(|(after, last)| self.written(after, last));
            for name in written.map_or_else(|| self.stored_names(), Ok)? {
                index.renew(name)?;
            }
            index.applied = applied;
        }
        Ok(index)
    }

    /// The versions whose records a range of the log has written. `None` if that range is purged or too large.
    fn written(&self, after: LogId, last: LogId) -> Option<Vec<DefinitionName>> {
        let first = after.index + 1;
        let entries = self.meta.read_log(first..last.index + 1, LOG_BYTES_MAX).ok()?;
        if entries.first()?.id.index != first || entries.last()?.id != last {
            return None;
        }
        let (records, mut names) = (table::definitions(), Vec::new());
        for write in entries.iter().flat_map(|entry| &entry.parts).flat_map(|part| &part.writes) {
            // Look for the row, because the log also has the parts whose preconditions failed.
            if let Some(Op::Put(put)) = &write.op
                && records.contains(&put.key)
                && self.meta.read(|reader| reader.get(&put.key)).ok()?.is_some()
            {
                let (name, version) = table::definition_parts(&put.key)?;
                names.push(DefinitionName { name: name.to_owned(), version: version.to_owned() });
            }
        }
        Some(names)
    }

    fn stored_names(&self) -> Result<Vec<DefinitionName>> {
        let mut names = Vec::new();
        let visit = |_: &[u8], row: &[u8]| {
            names.push(table::decode("definitions by hash", row).map_err(of_storage));
            ControlFlow::Continue(())
        };
        self.meta.read(|reader| reader.scan(&table::hashes(), visit)).map_err(of_storage)?;
        names.into_iter().collect()
    }

    /// The versions of a workflow on this node's replica.
    pub(super) fn local_versions(&self, name: &str) -> Result<Versions> {
        Ok(self.index()?.workflows.get(name).cloned().unwrap_or_default())
    }

    /// The versions of a workflow that this node has.
    pub(crate) fn version_names(&self, name: &str) -> Result<Vec<String>> {
        Ok(self.local_versions(name)?.values().map(|entry| entry.version.clone()).collect())
    }

    /// Reads the record of an entry, and keeps its withdrawal time.
    pub(super) fn record_of(&self, entry: &IndexEntry) -> Result<DefinitionRecord> {
        let IndexEntry { name, version, withdrawn_at_ms, .. } = entry;
        let record = self.record(name, version)?.ok_or_else(|| not_registered(name, Some(version)))?;
        withdrawn_at_ms.get_or_init(|| record.withdrawn_at_ms);
        Ok(record)
    }

    pub(super) fn withdrawal_of(&self, entry: &IndexEntry) -> Result<Option<u64>> {
        match entry.withdrawn_at_ms.get() {
            Some(known) => Ok(*known),
            None => Ok(self.record_of(entry)?.withdrawn_at_ms),
        }
    }
}

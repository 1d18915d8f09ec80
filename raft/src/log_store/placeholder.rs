//! Placeholders for the large entries that wait to be applied.
//!
//! openraft reads ahead of the state machine and limits that only by the number of entries, so a node that catches up
//! would hold gigabytes. It therefore gets a large entry without its proposal, and the state machine reads that from
//! the log when it applies the entry. The entry is still there: it is committed, and no purge passes the applied index.

use std::sync::Arc;

use bytes::Bytes;
use openraft::EntryPayload;

use super::{Error, GroupLog};
use crate::consensus::{Proposal, RaftEntry, entry_bytes};
use crate::disk::Disk;

/// An entry up to this size stays as it is.
const SMALL_ENTRY_BYTES: usize = 1 << 10;

/// Turns a placeholder back into its entry, and returns any other entry unchanged.
pub(crate) type EntryLoader = Arc<dyn Fn(RaftEntry) -> Result<RaftEntry, Error> + Send + Sync>;

pub(super) fn replace_if_large(entry: RaftEntry) -> RaftEntry {
    match entry_bytes(&entry) {
        ..=SMALL_ENTRY_BYTES => entry,
        _ => RaftEntry { payload: EntryPayload::Normal(Proposal(Bytes::new())), ..entry },
    }
}

impl<D: Disk> GroupLog<D> {
    pub(crate) fn entry_loader(&self) -> EntryLoader {
        let log = self.clone();
        Arc::new(move |entry| match &entry.payload {
            EntryPayload::Normal(Proposal(bytes)) if bytes.is_empty() => {
                let index = entry.log_id.index;
                Ok(log.read_existing(index, index + 1, 1)?.swap_remove(0))
            }
            _ => Ok(entry),
        })
    }
}

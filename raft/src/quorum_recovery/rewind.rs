//! Sets log time back in a staged copy, after it has followed a clock that was far ahead.

use orbit_proto::store;

use super::StagedCopy;
use crate::disk::{self, Batch, Disk};
use crate::identity::{Error, Storage};
use crate::log_store::key::{self as log_key, MetaKey, encode};
use crate::state_store::key;
use crate::state_store::read::Reader;
use crate::types::GroupId;

impl StagedCopy {
    /// The groups of which the node has a usable replica.
    #[doc(hidden)]
    pub fn groups(&self) -> Vec<GroupId> {
        self.replicas.keys().copied().collect()
    }

    /// Lowers the time of every group to `now_ms`. The copy must be closed, and must have applied its whole logs.
    ///
    /// # Errors
    /// A database cannot be opened, read or written.
    #[doc(hidden)]
    pub fn rewind_time(&self, now_ms: u64) -> Result<(), Error> {
        let Storage { log, state, .. } = Storage::open(&self.path(), None)?;
        let rewind = || -> Result<(), disk::Error> {
            let (mut log_rows, mut state_rows) = (Batch::default(), Batch::default());
            for group in self.groups() {
                let applied = Reader::new(group, &state).record();
                let applied = applied.map_err(|error| disk::Error::damaged(error.to_string()))?;
                let Some(last) = applied.log_id.filter(|_| applied.time_ms > now_ms) else { continue };
                state_rows.put(key::applied(group), encode(&store::Applied { time_ms: now_ms, ..applied }));
                // Purge the log. A new replica that replayed it would take the wrong time from its entries.
                log_rows.delete_range(log_key::all_entries(group));
                log_rows.put(log_key::meta(group, MetaKey::Purged), encode(&last));
                log_rows.put(log_key::meta(group, MetaKey::Committed), encode(&last));
            }
            for (disk, rows) in [(&state, state_rows), (&log, log_rows)] {
                disk.write(rows)?;
                futures::executor::block_on(disk.sync())?;
            }
            Ok(())
        };
        rewind().map_err(|source| Error::Disk { path: self.path(), source })
    }
}

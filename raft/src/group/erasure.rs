//! Removes deleted data from a node's files: first from the log of each group, then from both databases.

use std::sync::mpsc;

use crate::disk::Disk;
use crate::environment::Environment;
use crate::group::Group;
use crate::log_store::key;

impl<E: Environment> Group<E> {
    /// Takes the next step towards purging the log through an applied `index`. Returns true once the entries are
    /// deleted. It keeps the entries that a snapshot transfer needs, but the caller must wait for the backup archive.
    pub(crate) async fn advance_purge(&self, index: u64) -> Result<bool, String> {
        let inner = self.inner();
        if inner.transfers.first_needed().is_some_and(|needed| needed <= index) {
            return Ok(false);
        }
        let is_durable = self.durable_next() > index && self.status().snapshot.is_some_and(|last| last.index >= index);
        let requested = if is_durable { self.purge_log(index).await } else { self.take_snapshot().await };
        requested.map_err(|error| error.to_string())?;
        let left = inner.log.disk().last(&key::entries(self.id(), 0, index + 1));
        Ok(left.map_err(|error| error.to_string())?.is_none())
    }

    /// Removes the deleted rows of all groups from the node's files. Dropping the future stops the work.
    pub(crate) async fn erase_node_files(&self, available_bytes: u64) -> Result<(), String> {
        erase::<E>(self.inner().log.disk().clone(), available_bytes).await?;
        erase::<E>(self.inner().state.clone(), available_bytes).await
    }
}

async fn erase<E: Environment>(disk: impl Disk, available_bytes: u64) -> Result<(), String> {
    let (_running, stop) = mpsc::channel();
    E::spawn_blocking(move || disk.erase_deleted(available_bytes, &stop)).await.ok_or("the compaction panicked")?
}

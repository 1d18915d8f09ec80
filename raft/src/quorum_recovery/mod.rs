//! Turns the data of surviving nodes into a new cluster with them as its only members.
//!
//! All changes are made in a copy, so the original stays usable until [`StagedCopy::commit`].
//!
//! - `membership`: makes the node the only voter of a group, and commits its whole log;
//! - `rewind`: sets log time back;
//! - `share`: copies a group to the other survivors;
//! - `swap`: replaces the data with the copy, in steps that can be resumed after a crash;
//! - `two_phase`: does so for several survivors together.

mod membership;
mod rewind;
mod share;
mod swap;
mod two_phase;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use crate::disk::{self, Batch, Disk, RocksDisk, RocksRole};
use crate::identity::{self, Error, Identity, Storage, directory, staging};
use crate::log_store::key::encode;
use crate::state_store::key;
use crate::types::{GroupId, NodeId};

#[doc(hidden)]
pub use membership::SurvivingReplica;
#[doc(hidden)]
pub use share::share_group;
pub use swap::finish_interrupted;
#[doc(hidden)]
pub use two_phase::{commit_all, finish_all_interrupted};

/// The highest group number that a cluster can have.
const GROUP_MAX: u16 = key::SLOTS;

/// A changed copy of a node's data, inside its data directory. It is deleted unless it is committed.
#[derive(Debug)]
pub struct StagedCopy {
    data_dir: PathBuf,
    /// The original data, kept open so that the node cannot start meanwhile.
    original: Option<Storage>,
    identity: Identity,
    replicas: BTreeMap<GroupId, SurvivingReplica>,
}

impl StagedCopy {
    /// Copies the data of a stopped node. The copy belongs to `cluster`, and the node is the only member of its
    /// groups. Its address in those memberships is empty.
    ///
    /// # Errors
    /// The node is running, or its data cannot be opened or copied.
    pub fn create(data_dir: &Path, cluster: Uuid) -> Result<Self, Error> {
        let original = Storage::open(data_dir, None)?;
        let (log, state) = (original.log.clone(), original.state.clone());
        let identity = Identity { cluster, ..original.identity };
        let mut copy =
            Self { data_dir: data_dir.to_owned(), original: Some(original), identity, replicas: BTreeMap::new() };
        let path = copy.path();
        let io = |source| Error::Io { path: path.clone(), source };
        if path.exists() {
            fs::remove_dir_all(&path).map_err(io)?;
        }
        fs::create_dir(&path).map_err(io)?;
        copy.replicas = copy.rewrite(&log, &state).map_err(|source| Error::Disk { path: path.clone(), source })?;
        directory::write_synced(&path.join("IDENTITY"), &identity::file(&identity))?;
        Ok(copy)
    }

    fn rewrite(&self, log: &RocksDisk, state: &RocksDisk) -> Result<BTreeMap<GroupId, SurvivingReplica>, disk::Error> {
        let copy = |original: &RocksDisk, name, role| {
            let path = self.path().join(name);
            original.checkpoint(&path).and_then(|()| RocksDisk::open(&path, role))
        };
        let (log, state) = (copy(log, "log", RocksRole::Log)?, copy(state, "state", RocksRole::State)?);
        let mut log_rows = Batch::default();
        log_rows.put(key::identity(), encode(&identity::record(&self.identity)));
        let mut state_rows = log_rows.clone();
        // Delete the stored peer identities. If the surviving node missed a peer's join, the new cluster will assign
        // that peer's id to a different node.
        state_rows.delete_range(key::peers());
        let mut replicas = BTreeMap::new();
        for group in (0..=GROUP_MAX).filter_map(GroupId::new) {
            let replica = membership::force(group, self.identity.node, &log, &state, &mut log_rows)?;
            replicas.extend(replica.map(|replica| (group, replica)));
        }
        for (disk, rows) in [(log, log_rows), (state, state_rows)] {
            disk.write(rows)?;
            futures::executor::block_on(disk.sync())?;
        }
        Ok(replicas)
    }

    /// The data directory of the copy.
    pub fn path(&self) -> PathBuf {
        self.data_dir.join(staging::RECOVERY)
    }

    /// The index of the last entry that the node had received for a group; `None` if it had none.
    pub fn last_index(&self, group: GroupId) -> Option<u64> {
        self.replica(group).map(|replica| replica.last.index)
    }

    /// The node's replica of a group before the recovery; `None` if it had no usable one.
    #[doc(hidden)]
    pub fn replica(&self, group: GroupId) -> Option<SurvivingReplica> {
        self.replicas.get(&group).copied()
    }

    /// The node whose data this is.
    #[doc(hidden)]
    pub fn node(&self) -> NodeId {
        self.identity.node
    }

    /// Durably stores the recovery's report in the node's data directory.
    ///
    /// # Errors
    /// The file cannot be written.
    #[doc(hidden)]
    pub fn save_report(&self, json: &[u8]) -> Result<(), Error> {
        directory::write_synced(&report_path(&self.data_dir, &self.identity), json)
    }

    /// Replaces the node's data with the copy, which must be closed. Returns the directory that keeps the old data.
    ///
    /// # Errors
    /// A file cannot be moved. [`finish_interrupted`] continues from there.
    pub fn commit(mut self) -> Result<PathBuf, Error> {
        swap::begin(&self.data_dir, &self.identity)?;
        // Close the original databases before moving their directories, because RocksDB deletes obsolete files by path.
        self.original = None;
        swap::finish(&self.data_dir, &self.identity)
    }
}

fn report_path(data_dir: &Path, new: &Identity) -> PathBuf {
    data_dir.join(format!("recovery-report-{}.json", new.cluster))
}

/// The report of the recovery that formed the node's cluster, if the node was a survivor. The node may be running.
///
/// # Errors
/// A file cannot be read.
#[doc(hidden)]
pub fn stored_report(data_dir: &Path) -> Result<Option<String>, Error> {
    let Some(current) = identity::read_identity(data_dir)? else { return Ok(None) };
    directory::read_if_there(&report_path(data_dir, &current))
}

impl Drop for StagedCopy {
    fn drop(&mut self) {
        // Keep the copy if the old identity file is gone: the swap has then begun, and the copy is the only complete
        // data. Keep a prepared copy too, because the swap of another survivor may have begun.
        let is_prepared = staging::prepared_marker(&self.data_dir).try_exists().unwrap_or(true);
        if self.original.is_some() && self.data_dir.join("IDENTITY").exists() && !is_prepared {
            // Ignore a failure: the next recovery deletes whatever remains.
            let _ = fs::remove_dir_all(self.path());
        }
    }
}

//! Restores a backup into the data directory of a node without data.

use std::path::PathBuf;

use orbit_actors::internal::{BackupSettings, Restore, Selection};
use orbit_raft::{Identity, PeerAddress, Production, restore_staging};
use orbit_wire::api as pb;
use tokio::sync::watch;

use crate::config::NodeConfig;
use crate::error::{Error, Result};

pub(super) struct Restorer {
    data_dir: PathBuf,
    /// The value of `cluster.shards`, if it is set.
    shards: Option<u16>,
    pub(super) settings: BackupSettings,
    pub(super) progress: watch::Sender<pb::Restore>,
}

impl Restorer {
    /// Creates a restorer, and deletes any files that an interrupted restore has left.
    pub(super) fn new(config: &NodeConfig, settings: BackupSettings) -> std::io::Result<Self> {
        restore_staging::discard(&config.data_dir).map_err(std::io::Error::other)?;
        let progress = watch::Sender::new(pb::Restore { status: "NONE".to_owned(), ..Default::default() });
        Ok(Self {
            data_dir: config.data_dir.clone(),
            shards: config.shards_set.then_some(config.shards),
            settings,
            progress,
        })
    }

    /// Publishes the restore's status as running. Fails if the backup's shard count conflicts with the configuration,
    /// because the node could not start with that data.
    pub(super) fn begin(&self, selection: &Selection) -> Result<pb::Restore> {
        let shards = selection.groups() - 1;
        if let Some(configured) = self.shards.filter(|configured| *configured != shards) {
            let message =
                format!("the backup has {shards} shards, but cluster.shards is {configured}; set it to {shards}");
            return Err(Error::invalid(message));
        }
        tracing::info!(backup = selection.backup, time_ms = selection.point.time_ms, "restoring a cluster");
        self.progress.send_replace(pb::Restore {
            status: "RUNNING".to_owned(),
            backup_id: Some(selection.backup.clone()),
            source_cluster: Some(selection.cluster.clone()),
            time_ms: Some(selection.point.time_ms),
            groups: Some(selection.groups().into()),
            groups_done: Some(0),
            bytes: Some(0),
            ..Default::default()
        });
        Ok(self.progress.borrow().clone())
    }

    /// Writes the node's data. Returns false if that fails; the node is then still empty.
    pub(super) async fn run(
        &self,
        target: &str,
        selection: &Selection,
        identity: Identity,
        address: &PeerAddress,
    ) -> bool {
        let Err(error) = self.write(target, selection, identity, address).await else { return true };
        tracing::error!(backup = selection.backup, error, "the restore has failed");
        // Ignore a failure: the next restore or start deletes the files.
        let _ = restore_staging::discard(&self.data_dir);
        self.progress.send_modify(|progress| (progress.status, progress.error) = ("FAILED".to_owned(), Some(error)));
        false
    }

    async fn write(
        &self,
        target: &str,
        selection: &Selection,
        identity: Identity,
        address: &PeerAddress,
    ) -> Result<(), String> {
        let store = self.settings.target(target).map_err(|error| error.message)?;
        let storage = restore_staging::begin(&self.data_dir, identity).map_err(|error| error.to_string())?;
        let on_progress = &|groups: u16, bytes| {
            self.progress
                .send_modify(|now| (now.groups_done, now.bytes) = (Some(groups.into()), Some(now.bytes() + bytes)));
        };
        let restore =
            Restore::<Production> { store, selection, log: &storage.log, state: &storage.state, address, on_progress };
        restore.run().await.map_err(|error| error.message)?;
        drop(storage);
        restore_staging::commit(&self.data_dir).map_err(|error| error.to_string())
    }
}

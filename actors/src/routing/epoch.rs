//! Reads and changes the backup epoch, cut and log pin of a shard or of the metadata group.

use std::sync::Arc;

use orbit_raft::internal::GroupHandle;
use orbit_raft::{NodeId, Part};
use serde::{Deserialize, Serialize};

use super::{LocalReplica, ReadRegistry, Router, ShardClient, ShardRead};
use crate::error::Result;
use crate::failure::{not_leader, of_storage};
use crate::id::ShardId;
use crate::storage::backup::{self, Pending};
use crate::wire_format::Proto;

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadBackupStatus>();
    reads.add::<ReadPendingWork>();
}

#[derive(Serialize, Deserialize)]
struct ReadBackupStatus {
    /// If not 0, the response includes the log entry part that raises the backup epoch to this value.
    raise_to: u64,
}

#[derive(Serialize, Deserialize)]
struct BackupStatus {
    epoch: u64,
    /// The log index of the entry that raised the epoch.
    cut: Option<u64>,
    pin: Option<u64>,
    applied: u64,
    /// The log entry part that raises the epoch. `None` if the epoch is already high enough.
    marker: Option<Proto<Part>>,
    /// The nodes with a replica, in the order in which they should be asked for an upload.
    replicas: Vec<u64>,
}

impl ReadBackupStatus {
    fn of(&self, group: &GroupHandle) -> Result<BackupStatus> {
        let status = group.status();
        let mut nodes: Vec<_> = status.voters.union(&status.learners).copied().collect();
        // Rotate by group, so that the uploads of different groups go to different nodes.
        let turn = usize::from(group.id().get()) % nodes.len().max(1);
        nodes.rotate_left(turn);
        // Learners come last, because they may be empty or about to be deleted.
        nodes.sort_by_key(|node| (!status.voters.contains(node), status.leader == Some(*node)));
        group.read(|reader| {
            let epoch = backup::epoch(reader)?;
            Ok(BackupStatus {
                epoch,
                cut: backup::cuts(reader)?.into_iter().find(|cut| cut.0 == epoch).map(|(_, index)| index),
                pin: backup::pin(reader)?,
                applied: reader.applied().map_err(of_storage)?.map_or(0, |applied| applied.log_id.index),
                marker: backup::marker(reader, self.raise_to)?.map(Proto),
                replicas: nodes.iter().map(|node| node.0).collect(),
            })
        })
    }
}

impl ShardRead for ReadBackupStatus {
    const NAME: &'static str = "backup_status";
    type Output = BackupStatus;

    async fn run(&self, replica: &LocalReplica) -> Result<BackupStatus> {
        self.of(replica.up_to_date().await?)
    }
}

#[derive(Serialize, Deserialize)]
struct ReadPendingWork {}

impl ShardRead for ReadPendingWork {
    const NAME: &'static str = "pending_work";
    type Output = [Pending; 4];

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        replica.read_current_rows(|reader| backup::pending(reader, replica.now_ms())).await
    }
}

/// Sends the requests of a backup to one group, wherever its replicas are.
pub(crate) struct EpochClient {
    router: Arc<Router>,
    /// `None` for the metadata group.
    shard: Option<ShardId>,
}

/// The backup epoch of a replica on this node.
pub(crate) struct LocalEpochs(LocalReplica);

impl LocalReplica {
    pub(crate) fn epochs(&self) -> LocalEpochs {
        LocalEpochs(self.clone())
    }
}

impl LocalEpochs {
    /// Reads the epoch without catching up. Every row read from this replica before the call was written in this epoch
    /// or an earlier one.
    pub(crate) fn local_epoch(&self) -> Result<u64> {
        self.0.group().read(backup::epoch).map_err(|error| if self.0.is_removed() { not_leader() } else { error })
    }

    /// See [`EpochClient::raise`].
    pub(crate) async fn raise(&self, epoch: u64) -> Result<()> {
        self.0.client().epochs().raise(epoch).await
    }
}

impl ShardClient {
    pub(crate) fn epochs(&self) -> EpochClient {
        EpochClient { router: Arc::clone(&self.router), shard: Some(self.id()) }
    }

    /// The work that this shard will start when the paused cluster resumes. See [`backup::pending`].
    pub(crate) async fn pending_work(&self) -> Result<[Pending; 4]> {
        self.read(ReadPendingWork {}).await
    }
}

impl Router {
    /// The client of a Raft group: 0 is the metadata group, and `n + 1` is shard `n`.
    pub(crate) fn group_epochs(self: &Arc<Self>, group: u16) -> EpochClient {
        EpochClient { router: Arc::clone(self), shard: group.checked_sub(1) }
    }
}

impl EpochClient {
    /// A linearizable read.
    async fn status(&self, raise_to: u64) -> Result<BackupStatus> {
        let (read, meta) = (ReadBackupStatus { raise_to }, self.router.definitions.meta());
        if let Some(shard) = self.shard {
            return self.router.shard_at(shard).read(read).await;
        }
        self.router.peers.read_index(meta, None).await?;
        read.of(meta)
    }

    /// Returns false if a precondition failed.
    async fn propose(&self, part: Part) -> Result<bool> {
        let applied = match self.shard {
            Some(shard) => self.router.shard_at(shard).propose("", vec![part]).await?,
            None => self.router.peers.propose(self.router.definitions.meta(), "", vec![part]).await?,
        };
        Ok(applied == [true])
    }

    pub(crate) async fn epoch(&self) -> Result<u64> {
        Ok(self.status(0).await?.epoch)
    }

    /// Raises the group's backup epoch to at least `epoch`, and returns once that is committed.
    pub(crate) async fn raise(&self, epoch: u64) -> Result<()> {
        if epoch == 0 {
            return Ok(());
        }
        // Any local replica will do, because epochs only grow and a stale marker fails its precondition.
        let local = self.shard.and_then(|shard| self.router.local_shard(shard));
        let mut marker = match local.map(|local| local.context.group.read(|reader| backup::marker(reader, epoch))) {
            Some(Ok(marker)) => marker.map(Proto),
            _ => self.status(epoch).await?.marker,
        };
        while let Some(Proto(part)) = marker {
            if self.propose(part).await? {
                break;
            }
            marker = self.status(epoch).await?.marker;
        }
        Ok(())
    }

    /// Raises the backup epoch, and returns the log index of the entry that raised it. Returns `None` if the group
    /// already has a later epoch.
    pub(crate) async fn cut(&self, epoch: u64) -> Result<Option<u64>> {
        self.raise(epoch).await?;
        let status = self.status(0).await?;
        Ok(status.cut.filter(|_| status.epoch == epoch))
    }

    /// An applied log index that includes every acknowledged write.
    pub(crate) async fn applied_index(&self) -> Result<u64> {
        Ok(self.status(0).await?.applied)
    }

    /// Makes all replicas keep their logs from `index` on. With `None`, they purge their logs as usual again.
    pub(crate) async fn pin_log(&self, index: Option<u64>) -> Result<()> {
        if self.status(0).await?.pin != index {
            self.propose(backup::pin_part(index)).await?;
        }
        Ok(())
    }

    /// The nodes that have a replica and respond to probes: the followers, the leader, and then the learners.
    pub(crate) async fn replicas(&self) -> Result<Vec<NodeId>> {
        let nodes = self.status(0).await?.replicas.into_iter().map(NodeId);
        Ok(nodes.filter(|node| !self.router.peers.health.is_silent(*node)).collect())
    }
}

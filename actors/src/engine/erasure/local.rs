//! The steps of an erasure on one node: purging the logs, and compacting the files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::GroupId;
use orbit_raft::internal::{GroupHandle, ReplicaRecord};
use tokio::time::{Instant, sleep};

use super::POLL_INTERVAL;
use crate::engine::replica_manager::SharedManager;
use crate::error::{Code, Error, Result};
use crate::failure::{of_storage, shutting_down};
use crate::routing::Router;
use crate::storage::backup;

/// The file in the data directory that holds the time of the last erasure, in milliseconds since 1970.
const RECORD_FILE: &str = "ERASED";
/// A record that is further ahead of the clock was written with a wrong clock.
const CLOCK_TOLERANCE_MS: u64 = 60_000;
/// Time limit for backups and snapshot transfers to release the logs, in addition to the time between restore points.
const PIN_TIMEOUT: Duration = Duration::from_mins(10);
/// Time after which a slow follower needs a snapshot, and the trace exporter loses spans.
const LAG_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct LocalSteps {
    router: Arc<Router>,
    manager: SharedManager,
    data_dir: Option<PathBuf>,
    /// For each group, the generation of the replica and the time of the request for which it was last purged.
    purged: BTreeMap<GroupId, (u32, u64)>,
}

impl LocalSteps {
    pub(super) fn new(router: Arc<Router>, manager: SharedManager, data_dir: Option<PathBuf>) -> Self {
        Self { router, manager, data_dir, purged: BTreeMap::new() }
    }

    /// The time of the last erasure, or 0. A lost or damaged record only causes another erasure.
    pub(super) fn recorded_ms(&self) -> u64 {
        let text = self.data_dir.as_ref().and_then(|dir| fs::read_to_string(dir.join(RECORD_FILE)).ok());
        let is_past = |time: &u64| *time <= self.router.definitions.meta().wall_ms() + CLOCK_TOLERANCE_MS;
        text.and_then(|text| text.parse().ok()).filter(is_past).unwrap_or(0)
    }

    /// Applies all acknowledged writes, and removes them from the logs.
    pub(super) async fn purge(&mut self, before_ms: u64) -> Result<()> {
        let mut pending = Vec::new();
        for group in self.groups().await? {
            if self.purged.get(&group.id()) != Some(&(group.generation(), before_ms)) {
                unless_moved(&group, self.router.peers.read_index(&group, None).await.map(drop))?;
                let applied = group.read(|reader| reader.applied()).map_err(of_storage);
                pending.extend(unless_moved(&group, applied)?.map(|applied| (group, applied.log_id.index)));
            }
        }
        // A backup that begins after this read needs only later entries.
        self.router.definitions.catch_up().await?;
        let start = Instant::now();
        while !pending.is_empty() {
            for (group, index) in std::mem::take(&mut pending) {
                if unless_moved(&group, self.advance(&group, index, start.elapsed()).await)? || group.is_deleted() {
                    self.purged.insert(group.id(), (group.generation(), before_ms));
                } else {
                    pending.push((group, index));
                }
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns true once the log is purged through `index`.
    async fn advance(&self, group: &GroupHandle, index: u64, waited: Duration) -> Result<bool> {
        let backups = self.router.definitions.meta().read(backup::state)?.value;
        let is_pinned = group.read(backup::pin)?.is_some_and(|first| first <= index);
        let obstacle = match backups.archive_error {
            Some(error) if is_pinned => return Err(failed(format!("the log is not archived yet: {error}"))),
            _ if is_pinned || backups.job.is_some() => "a backup",
            _ if waited < LAG_TIMEOUT && self.has_lagging_reader(group, index) => return Ok(false),
            _ if group.advance_purge(index).await.map_err(failed)? => return Ok(true),
            _ => "a replica that is catching up",
        };
        let archive_delay = Duration::from_millis(backups.policy.map_or(0, |policy| policy.restore_point_interval_ms));
        if waited > PIN_TIMEOUT + archive_delay {
            return Err(failed(format!("{obstacle} still needs the log of group {}; wait for it", group.id())));
        }
        Ok(false)
    }

    fn has_lagging_reader(&self, group: &GroupHandle, index: u64) -> bool {
        let router = &self.router;
        let exports = router.telemetry.tracing.is_some() && !router.pause.is_paused();
        let shard = group.id().get().checked_sub(1).and_then(|shard| router.local_shard(shard)).filter(|_| exports);
        shard.is_some_and(|shard| shard.is_leader() && *shard.context.trace_progress.exported.borrow() <= index)
            || group.status().matched.iter().any(|(node, last)| *last < index && !router.peers.health.is_silent(*node))
    }

    /// Removes deleted rows from the files, and records the time.
    pub(super) async fn compact(&mut self, before_ms: u64) -> Result<()> {
        self.in_data_dir(refuse_old_copies).await?;
        // Replicas may have arrived since the purge. The lock waits for the deletion of one that is leaving.
        self.purge(before_ms).await?;
        drop(self.manager.lock().await);
        let available_bytes = self.router.peers.health.own().disk_available_bytes;
        self.router.definitions.meta().erase_node_files(available_bytes).await.map_err(failed)?;
        self.in_data_dir(move |dir| fs::write(dir.join(RECORD_FILE), before_ms.to_string()).map_err(of_storage)).await
    }

    /// All replicas on this node, including those that do not serve yet.
    async fn groups(&self) -> Result<Vec<GroupHandle>> {
        let manager = self.manager.lock().await;
        let (node, mut groups) = (manager.as_ref().ok_or_else(shutting_down)?.node(), Vec::new());
        for id in (0..=self.router.shard_count()).filter_map(GroupId::new) {
            if let Some(ReplicaRecord::Active(_)) = node.replica_record(id).map_err(of_storage)? {
                groups.push(node.group(id).ok_or_else(|| failed(format!("group {id} is moving; wait for it")))?);
            }
        }
        Ok(groups)
    }

    async fn in_data_dir(&self, job: impl FnOnce(&Path) -> Result<()> + Send + 'static) -> Result<()> {
        let Some(dir) = self.data_dir.clone() else { return Ok(()) };
        self.router.definitions.meta().blocking_pool().run(move || job(&dir)).await.ok_or_else(shutting_down)?
    }
}

/// Ignores the failure of a replica that has been deleted, because the compaction removes all its rows.
fn unless_moved<T: Default>(group: &GroupHandle, result: Result<T>) -> Result<T> {
    if group.is_deleted() { Ok(T::default()) } else { result }
}

fn refuse_old_copies(data_dir: &Path) -> Result<()> {
    for entry in fs::read_dir(data_dir).map_err(of_storage)? {
        let entry = entry.map_err(of_storage)?;
        if entry.file_name().to_string_lossy().starts_with("before-recovery-") {
            return Err(failed(format!("{} holds the data from before a recovery; delete it", entry.path().display())));
        }
    }
    Ok(())
}

fn failed(message: String) -> Error {
    Error::new(Code::StorageError, message)
}

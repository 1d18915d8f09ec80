//! Creates and deletes the replicas of a running node.
//!
//! ```text
//!   create   sync the registry row ──▶ start Raft
//!   delete   sync the tombstone ──▶ stop Raft ──▶ erase the state ──▶ erase the log ──▶ compact ──▶ mark as done
//! ```
//!
//! Each step is durable before the next begins. A node that starts with an unfinished deletion repeats all its steps.
//! The last two steps run in the background, so they delay no caller, start or shutdown.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};

use futures::future::select;
use openraft::AsyncRuntime;
use tokio::sync::{OwnedMutexGuard, watch};

use super::{Environment, Error, RaftNode};
use crate::disk::{self, Batch, Disk, StateDisk};
use crate::group::Group;
use crate::log_store::Log;
use crate::member::MemberId;
use crate::phase::{self, ReplicaStep};
use crate::registry::{self, ReplicaRecord, Stage};
use crate::runtime::spawn_boxed;
use crate::state_store::key;
use crate::types::GroupId;

/// Orders the operations on a node's replicas.
#[derive(Debug, Default)]
pub(crate) struct ReplicaLocks {
    /// A lock per group, which serializes opening and deleting.
    groups: Mutex<BTreeMap<GroupId, Arc<tokio::sync::Mutex<()>>>>,
    /// Allows one compaction at a time. A compaction aborts only if it has the last handle of its disk.
    compaction: Arc<tokio::sync::Mutex<()>>,
    /// Dropped with the node, which ends the compaction tasks.
    running: watch::Sender<()>,
}

/// A held lock. Tasks that write share it, so that it outlives a cancelled caller.
type ReplicaGuard = Arc<OwnedMutexGuard<()>>;

impl ReplicaLocks {
    async fn lock(&self, id: GroupId) -> ReplicaGuard {
        let lock = Arc::clone(self.groups.lock().unwrap_or_else(PoisonError::into_inner).entry(id).or_default());
        Arc::new(lock.lock_owned().await)
    }
}

#[doc(hidden)]
impl<E: Environment> RaftNode<E> {
    /// The newest replica of a group on this node. `None` if the node has never stored the group.
    pub fn replica_record(&self, id: GroupId) -> Result<Option<ReplicaRecord>, Error> {
        match self.group(id) {
            Some(group) => Ok(Some(ReplicaRecord::Active(group.generation()))),
            None => Ok(registry::record(self.log.disk(), &self.state, id)?),
        }
    }

    /// Creates or reopens a replica. Fails if the generation has a tombstone, or while another one is active.
    pub async fn open_replica(&self, id: GroupId, generation: u32) -> Result<Group<E>, Error> {
        let refused = |reason| Err(Error::Group { group: id, reason });
        let node = self.identity().node;
        let Some(member) = MemberId::new(node, generation) else {
            return refused(format!("node id {node} with generation {generation} is out of range"));
        };
        let guard = self.locks.lock(id).await;
        if self.group(id).is_some() {
            return Err(Error::AlreadyOpen(id));
        }
        match self.replica_record(id)? {
            Some(ReplicaRecord::Active(active)) if active != generation => {
                return refused(format!("generation {active} must be deleted before {generation} is created"));
            }
            Some(ReplicaRecord::Deleted(deleted)) if deleted >= generation => {
                return refused(format!("its replicas on this node were deleted up to generation {deleted}"));
            }
            Some(ReplicaRecord::Active(_)) => {}
            None if generation == 0 => {}
            None | Some(ReplicaRecord::Deleted(_)) => {
                self.finish_deletion(id, &guard).await?;
                let (log, mut row) = (self.log.clone(), Batch::default());
                registry::put(&mut row, id, ReplicaRecord::Active(generation));
                self.run_to_end(id, &guard, async move { log.save(row).await }).await?;
                phase::enter_step(ReplicaStep::Registered).await.end();
            }
        }
        self.start_group(id, member, generation).await
    }

    /// Deletes a replica for good, whether or not it is open. It must no longer be a member of its group.
    ///
    /// Reads through remaining handles fail from the start. Once begun, the deletion continues without its caller.
    pub async fn delete_replica(&self, id: GroupId) -> Result<(), Error> {
        if self.metadata_group.get() == Some(&id) {
            return Err(Error::Group { group: id, reason: "the metadata group cannot be deleted".into() });
        }
        let guard = self.locks.lock(id).await;
        match self.replica_record(id)? {
            Some(ReplicaRecord::Deleted(_)) => self.finish_deletion(id, &guard).await,
            Some(ReplicaRecord::Active(generation)) => self.delete(id, generation, &guard).await,
            None => self.delete(id, 0, &guard).await,
        }
    }

    /// Finishes the deletions that a crash or a shutdown interrupted.
    pub(crate) async fn finish_deletions(&self) -> Result<(), Error> {
        for id in registry::groups(self.log.disk())? {
            self.finish_deletion(id, &self.locks.lock(id).await).await?;
        }
        Ok(())
    }

    async fn finish_deletion(&self, id: GroupId, guard: &ReplicaGuard) -> Result<(), Error> {
        match registry::get(self.log.disk(), id)? {
            Some((Stage::Deleting, generation)) => self.delete(id, generation, guard).await,
            _ => Ok(()),
        }
    }

    async fn delete(&self, id: GroupId, generation: u32, guard: &ReplicaGuard) -> Result<(), Error> {
        let (open, log, state) = (self.detach(id), self.log.clone(), self.state.clone());
        let (group_lock, compaction_lock) =
            (Arc::clone(OwnedMutexGuard::mutex(guard)), Arc::clone(&self.locks.compaction));
        let mut running = self.locks.running.subscribe();
        let writes = async move {
            erase(id, generation, open, log.clone(), state.clone()).await?;
            let compaction = async move {
                let _exclusive = compaction_lock.lock().await;
                if let Err(error) = compact::<E>(id, generation, &group_lock, log, state).await {
                    tracing::warn!(group = %id, %error, "failed to mark a deleted replica as compacted");
                }
            };
            spawn_boxed::<E::Runtime>(async move {
                select(pin!(running.changed()), pin!(compaction)).await;
            });
            Ok(())
        };
        self.run_to_end(id, guard, writes).await
    }

    /// Runs disk writes in a task that keeps the lock. A failure is fatal, like that of any other write.
    async fn run_to_end(
        &self,
        id: GroupId,
        guard: &ReplicaGuard,
        writes: impl Future<Output = Result<(), disk::Error>> + Send + 'static,
    ) -> Result<(), Error> {
        let (guard, fatal) = (Arc::clone(guard), self.fatal.clone());
        let task = E::Runtime::spawn(async move {
            let outcome = writes.await;
            if let Err(error) = &outcome {
                fatal.raise(format_args!("the replica of group {id} could not be created or deleted: {error}"));
            }
            drop(guard);
            outcome
        });
        Ok(task.await.unwrap_or(Err(disk::Error::Closed))?)
    }
}

async fn erase<E: Environment>(
    id: GroupId,
    generation: u32,
    open: Option<Group<E>>,
    log: Log<E::LogDisk>,
    state: E::StateDisk,
) -> Result<(), disk::Error> {
    log.save(registry::row(id, Stage::Deleting, generation)).await?;
    let step = phase::enter_step(ReplicaStep::Stopping).await;
    if let Some(group) = open {
        group.stop().await;
        // openraft's shutdown does not wait for the state machine, which may still apply entries or install a snapshot.
        let _ = group.inner().machine_dropped.clone().changed().await;
        group.inner().barriers.cancel_all();
    }
    // Both databases prefix their keys with the group.
    let mut rows = Batch::default();
    rows.delete_range(key::group(id));
    state.write_replayable(rows.clone())?;
    state.make_durable().await?;
    step.end();

    let step = phase::enter_step(ReplicaStep::StateErased).await;
    // The log writer orders this after all writes that the replica has queued.
    log.save(rows).await?;
    step.end();
    Ok(())
}

/// Frees the space of an erased replica, and marks its deletion as done.
async fn compact<E: Environment>(
    id: GroupId,
    generation: u32,
    group_lock: &tokio::sync::Mutex<()>,
    log: Log<E::LogDisk>,
    state: E::StateDisk,
) -> Result<(), disk::Error> {
    let _step = phase::enter_step(ReplicaStep::Compacting).await;
    let log_disk = log.disk().clone();
    E::spawn_blocking(move || log_disk.reclaim_range(&key::group(id))).await;
    E::spawn_blocking(move || state.reclaim_range(&key::group(id))).await;
    let _guard = group_lock.lock().await;
    // The row may belong to a later generation by now.
    if registry::get(log.disk(), id)? == Some((Stage::Deleting, generation)) {
        log.save(registry::row(id, Stage::Deleted, generation)).await?;
    }
    Ok(())
}

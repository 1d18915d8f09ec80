//! Creates, runs and deletes this node's replicas, as the placement rows say.
//!
//! The local rows may be stale, or even older than before a crash. Stale rows are safe: a dropped generation never
//! returns to its row, and a tombstone keeps a deleted generation from being created again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::join_all;
use orbit_raft::internal::{GroupHandle, NodeHandle, ReplicaRecord};
use orbit_raft::{GroupId, NodeId};
use orbit_wire::engine::ShardPlacement;
use ractor::{Actor, ActorRef};
use tokio::sync::Mutex;
use tokio::task::JoinHandle;

use crate::background::{self, activity_recorder, trace_exporter};
use crate::cluster::Cluster;
use crate::context::{Context, Services};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::routing::Router;
use crate::settings::Settings;
use crate::shard::Shard;
use crate::shard::supervisor::Supervisor;
use crate::storage::placement;
use crate::task::spawn_boxed;

/// Minimum time between two rounds.
const ROUND_INTERVAL: Duration = Duration::from_millis(25);
const RETRY_DELAY: Duration = Duration::from_secs(5);
const ACTOR_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// This node's next action for one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    /// Run the replica of this generation, creating it if necessary.
    Run(u32),
    Delete,
    Nothing,
}

fn action(me: NodeId, row: Option<&ShardPlacement>, stored: Option<ReplicaRecord>) -> Action {
    // Without placement rows, every node stores every shard.
    let listed = row.map_or(Some(0), |row| {
        row.members.iter().chain(&row.retiring).find(|one| one.node == me.0).map(|one| one.generation)
    });
    let was_issued = |generation| row.is_some_and(|row| generation < row.next_generation);
    match (stored, listed) {
        (Some(ReplicaRecord::Active(own)), _) if was_issued(own) && listed != Some(own) => Action::Delete,
        (Some(ReplicaRecord::Active(own)), _) => Action::Run(own),
        (Some(ReplicaRecord::Deleted(deleted)), Some(listed)) if listed <= deleted => Action::Nothing,
        (_, Some(listed)) => Action::Run(listed),
        (_, None) => Action::Nothing,
    }
}

/// The actors and tasks of one replica.
struct RunningReplica {
    shard: Arc<Shard>,
    supervisor: ActorRef<()>,
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for RunningReplica {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl RunningReplica {
    async fn stop(mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
        // Wait for the tasks, so that none acts on rows that are being deleted.
        let _ = tokio::time::timeout(ACTOR_STOP_TIMEOUT, join_all(self.tasks.drain(..))).await;
        let actor = self.shard.actor.borrow().clone();
        // Ignore the errors: the actors may have stopped already.
        if let Some(actor) = actor {
            let _ = actor.stop_and_wait(None, Some(ACTOR_STOP_TIMEOUT)).await;
        }
        let _ = self.supervisor.stop_and_wait(None, Some(ACTOR_STOP_TIMEOUT)).await;
    }
}

/// The components that all replicas share.
pub(super) struct ReplicaParts {
    pub(super) node: NodeHandle,
    pub(super) router: Arc<Router>,
    pub(super) cluster: Arc<Cluster>,
    pub(super) services: Services,
    pub(super) settings: Settings,
    /// Size of the execution cache, which the replicas share equally.
    pub(super) cache_bytes: Option<usize>,
}

/// The manager, until the engine shuts down. Shutdown takes the lock, and so never interrupts a round.
pub(super) type SharedManager = Arc<Mutex<Option<ReplicaManager>>>;

pub(super) struct ReplicaManager {
    running: BTreeMap<ShardId, RunningReplica>,
    /// A copy of the node's replica registry, by shard id.
    stored: Vec<Option<ReplicaRecord>>,
    cache_bytes_per_replica: Arc<AtomicUsize>,
    parts: ReplicaParts,
}

impl ReplicaManager {
    /// Opens this node's replicas. No actor starts unless all of them open.
    pub(super) async fn open(parts: ReplicaParts) -> Result<Self> {
        let record = |shard| parts.node.replica_record(group_id(shard)?).map_err(of_storage);
        let stored = (0..parts.router.shard_count()).map(record).collect::<Result<_>>()?;
        let cache_bytes_per_replica = Arc::new(AtomicUsize::new(parts.settings.alive_bytes_max));
        let mut manager = Self { running: BTreeMap::new(), stored, cache_bytes_per_replica, parts };
        let rows = manager.rows()?;
        manager.start_missing(&rows).await?;
        manager.update_serving(&rows);
        Ok(manager)
    }

    pub(super) fn node(&self) -> &NodeHandle {
        &self.parts.node
    }

    /// Follows the placement rows until the engine shuts down.
    pub(super) async fn run(shared: SharedManager, meta: GroupHandle) {
        loop {
            let next = meta.status().applied.map_or(0, |applied| applied.index + 1);
            let outcome = match shared.lock().await.as_mut() {
                Some(manager) => manager.reconcile().await,
                None => return,
            };
            tokio::time::sleep(ROUND_INTERVAL).await;
            match outcome {
                Ok(true) if meta.wait_applied(next).await.is_none() => return,
                Ok(_) => {}
                Err(error) => {
                    tracing::error!(%error, "failed to create or delete a replica; retrying");
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        }
    }

    /// Returns true if nothing is left to do until the rows change. A round deletes at most one replica, because a
    /// deletion flushes the state and is less urgent than a creation.
    async fn reconcile(&mut self) -> Result<bool> {
        let rows = self.rows()?;
        let started = self.start_missing(&rows).await;
        let is_settled = self.update_serving(&rows);
        let obsolete = self.actions(&rows).into_iter().find(|(_, action)| *action == Action::Delete);
        if let Some((shard, _)) = obsolete {
            self.delete(shard).await?;
        }
        started.map(|()| is_settled && obsolete.is_none())
    }

    fn rows(&self) -> Result<Vec<ShardPlacement>> {
        self.parts.router.definitions.meta().read(placement::rows)
    }

    fn actions(&self, rows: &[ShardPlacement]) -> Vec<(ShardId, Action)> {
        let me = self.parts.router.peers.me;
        let shards = (0..).zip(&self.stored);
        shards.map(|(shard, stored)| (shard, action(me, rows.get(usize::from(shard)), *stored))).collect()
    }

    async fn start_missing(&mut self, rows: &[ShardPlacement]) -> Result<()> {
        let mut groups = Vec::new();
        for (shard, action) in self.actions(rows) {
            if let Action::Run(generation) = action
                && !self.running.contains_key(&shard)
            {
                groups.push((shard, self.open_group(shard, generation).await?));
            }
        }
        if groups.is_empty() {
            return Ok(());
        }
        self.resize_cache(self.running.len() + groups.len());
        for (shard, group) in groups {
            self.start(shard, group).await?;
        }
        Ok(())
    }

    async fn open_group(&mut self, shard: ShardId, generation: u32) -> Result<GroupHandle> {
        let (node, id) = (&self.parts.node, group_id(shard)?);
        // The bootstrap of a cluster opens its groups itself.
        let group = match node.group(id) {
            Some(group) => group,
            None => node.open_replica(id, generation).await.map_err(of_storage)?,
        };
        // Called only to wait until the group's membership is loaded.
        group.is_initialized().await.map_err(of_storage)?;
        self.stored[usize::from(shard)] = Some(ReplicaRecord::Active(generation));
        Ok(group)
    }

    async fn start(&mut self, id: ShardId, group: GroupHandle) -> Result<()> {
        let ReplicaParts { router, cluster, services, settings, .. } = &self.parts;
        let context = Context::new((id, router.shard_count()), group.clone(), services, settings);
        let shard = Arc::new(Shard::new(context, settings.alive_max, Arc::clone(&self.cache_bytes_per_replica)));
        let spawned = Actor::spawn(None, Supervisor, Arc::clone(&shard)).await;
        let (supervisor, _) = spawned.map_err(|error| Error::new(Code::Internal, error.to_string()))?;
        router.add_replica(Arc::clone(&shard));
        let mut tasks = background::spawn_for_replica(router, &shard, settings);
        tasks.push(cluster.spawn_for_replica(group));
        tasks.push(spawn_boxed(router.local_replica(id)?.announce_elections()));
        self.running.insert(id, RunningReplica { shard, supervisor, tasks });
        Ok(())
    }

    /// Lets requests use the replicas that have caught up and are not about to be removed. Returns false while one is
    /// catching up.
    fn update_serving(&self, rows: &[ShardPlacement]) -> bool {
        let (me, mut is_settled) = (self.parts.router.peers.me, true);
        for (id, RunningReplica { shard, .. }) in &self.running {
            let (group, row) = (&shard.context.group, rows.get(usize::from(*id)));
            let stays = row.is_none_or(|row| row.members.iter().any(|one| one.node == me.0));
            let has_caught_up = row.is_none() || group.is_voter();
            shard.set_serving(stays && has_caught_up);
            is_settled &= !stays || has_caught_up;
        }
        is_settled
    }

    async fn delete(&mut self, shard: ShardId) -> Result<()> {
        self.parts.router.remove_replica(shard);
        if let Some(replica) = self.running.remove(&shard) {
            replica.stop().await;
        }
        let (node, id) = (&self.parts.node, group_id(shard)?);
        node.delete_replica(id).await.map_err(of_storage)?;
        self.stored[usize::from(shard)] = node.replica_record(id).map_err(of_storage)?;
        tracing::info!(shard, "deleted a replica that has moved to another node");
        self.resize_cache(self.running.len());
        Ok(())
    }

    fn resize_cache(&self, shards: usize) {
        if let Some(bytes_per_shard) = self.parts.cache_bytes.and_then(|bytes| bytes.checked_div(shards)) {
            self.cache_bytes_per_replica.store(bytes_per_shard, Ordering::Relaxed);
            tracing::info!(shards, bytes_per_shard, "sized the cache of executions");
        }
    }

    /// Exports the remaining spans, before a shutdown.
    pub(super) async fn flush_traces(&self) {
        join_all(self.running.values().map(|replica| trace_exporter::flush(&replica.shard))).await;
    }

    /// Stores the remaining counts for charts, before a shutdown.
    pub(super) async fn flush_activity(&self) {
        let router = &self.parts.router;
        join_all(self.running.values().map(|one| activity_recorder::flush_before_shutdown(router, &one.shard))).await;
    }

    /// Stops all actors and tasks, and returns the node with its groups still open.
    pub(super) async fn stop(self) -> NodeHandle {
        join_all(self.running.into_values().map(RunningReplica::stop)).await;
        self.parts.services.journal.close();
        self.parts.node
    }
}

fn group_id(shard: ShardId) -> Result<GroupId> {
    GroupId::new(shard + 1).ok_or_else(|| of_storage("no such group"))
}

#[cfg(test)]
mod tests {
    use orbit_raft::internal::ReplicaRecord::{Active, Deleted};
    use orbit_wire::engine::Replica;

    use super::*;

    /// A row that has issued the generations below 5.
    fn row() -> ShardPlacement {
        ShardPlacement {
            members: vec![Replica { node: 1, generation: 3 }],
            retiring: vec![Replica { node: 2, generation: 0 }],
            next_generation: 5,
            ..ShardPlacement::default()
        }
    }

    #[test]
    fn replica_is_deleted_only_after_its_row_has_dropped_it() {
        let of = |node, generation| action(NodeId(node), Some(&row()), Some(Active(generation)));
        assert_eq!([of(1, 3), of(2, 0)], [Action::Run(3), Action::Run(0)]);
        assert_eq!([of(1, 2), of(3, 4), of(3, 0)], [Action::Delete; 3]);
        // These replicas come from a later version of the row.
        assert_eq!([of(1, 5), of(3, 5), action(NodeId(1), None, Some(Active(5)))], [Action::Run(5); 3]);
    }

    #[test]
    fn stale_row_does_not_recreate_a_deleted_replica() {
        let of = |stored| action(NodeId(1), Some(&row()), stored);
        assert_eq!([of(None), of(Some(Deleted(2)))], [Action::Run(3); 2]);
        assert_eq!([of(Some(Deleted(3))), of(Some(Deleted(7)))], [Action::Nothing; 2]);
        assert_eq!(action(NodeId(1), None, Some(Deleted(0))), Action::Nothing);
        assert_eq!(action(NodeId(1), None, None), Action::Run(0));
    }
}

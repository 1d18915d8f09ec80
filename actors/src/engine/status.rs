//! Health and counters of this node and its replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use orbit_raft::{GroupStatus, Identity, Leadership};

use super::EngineCore;
use crate::api::ShardHealth;
use crate::background::activity_recorder;
use crate::cluster::availability::Outage;
use crate::consistency;
use crate::error::Result;
use crate::failure::of_storage;
use crate::health::NodeHealth;
use crate::shard::Shard;
use crate::storage::table;

impl EngineCore {
    /// The identity of this node and its cluster.
    pub fn identity(&self) -> Identity {
        self.0.identity
    }

    /// The health of this node, including its disk and clock.
    pub fn health(&self) -> NodeHealth {
        self.router().map_or_else(|_| NodeHealth::default(), |router| router.peers.health.own())
    }

    /// The reason why this node cannot serve any request: no shard has a quorum, its peers cannot reach it, or it was
    /// removed from the cluster.
    pub fn cut_off(&self) -> Option<String> {
        self.running().ok()?.cluster.cut_off.borrow().clone()
    }

    /// The groups in which this node cannot reach a quorum, if any.
    pub fn outage(&self) -> Option<Outage> {
        self.running().ok()?.cluster.availability.borrow().outage.clone()
    }

    /// The nodes that this node cannot reach, although its peers can. Internal.
    #[doc(hidden)]
    pub fn broken_links(&self) -> BTreeSet<u64> {
        self.running().map(|running| running.cluster.availability.borrow().broken_links.clone()).unwrap_or_default()
    }

    /// Like [`Self::catch_up`], but skips the groups that have long been without a quorum.
    pub async fn catch_up_where_possible(&self) -> Result<()> {
        self.running()?.cluster.catch_up_where_possible().await
    }

    /// True if some shard dispatches no tasks and accepts no results, because disks are nearly full.
    pub fn has_read_only_shards(&self) -> bool {
        self.router().is_ok_and(|router| (0..router.shard_count()).any(|shard| router.shard_at(shard).is_read_only()))
    }

    /// The status of every shard of the cluster, with or without a replica on this node.
    pub fn shards(&self) -> Vec<ShardHealth> {
        let Ok(running) = self.running() else { return Vec::new() };
        let router = &running.router;
        let health = |id| {
            let leader = running.cluster.leader_of(id).map(|node| node.0);
            let read_only = router.shard_at(id).is_read_only();
            let Some(shard) = router.local_shard(id) else {
                let applied = router.leaders.get(id).map_or(0, |(_, report)| report.applied);
                return ShardHealth { id, role: "remote", leader, applied, lag: 0, read_only };
            };
            let (status, leadership) = (shard.context.group.status(), *shard.context.group.leadership().borrow());
            let applied = status.applied.map_or(0, |id| id.index);
            ShardHealth {
                id,
                role: match leadership {
                    Leadership::Leader { .. } => "leader",
                    Leadership::Follower { .. } => "follower",
                    Leadership::Stopped => "stopped",
                },
                leader,
                applied,
                read_only,
                lag: status.committed.map_or(0, |id| id.index).saturating_sub(applied),
            }
        };
        (0..router.shard_count()).map(health).collect()
    }

    /// The status of all local replicas by group id, including the metadata group. For tests.
    pub fn replicas(&self) -> Vec<(u16, GroupStatus)> {
        self.running().map_or_else(
            |_| Vec::new(),
            |running| running.cluster.groups().iter().map(|group| (group.id().get(), group.status())).collect(),
        )
    }

    /// Number of unfinished executions on the shards that this node leads.
    pub fn active_executions(&self) -> u64 {
        self.router().map_or(0, |router| router.local_shards().iter().map(|shard| shard.context.active()).sum())
    }

    /// Number of executions in memory: those that are busy or were busy recently. The others are only on disk.
    pub fn awake_executions(&self) -> u64 {
        self.router().map_or(0, |router| router.local_shards().iter().map(|shard| shard.context.resident()).sum())
    }

    /// Number of executions stopped by an internal error, on the shards that this node leads.
    pub fn broken_executions(&self) -> usize {
        self.router().map_or(0, |router| router.local_shards().iter().map(|shard| shard.context.set_aside.len()).sum())
    }

    /// Number of runs removed by retention since the node started.
    pub fn removed_runs(&self) -> u64 {
        self.router().map_or(0, |router| router.counters.removed.load(Ordering::Relaxed))
    }

    /// Number of histories that reached a fifth of the history limit since the node started.
    pub fn long_histories(&self) -> u64 {
        self.router().map_or(0, |router| router.counters.long_histories.load(Ordering::Relaxed))
    }

    /// Number of live worker sessions in the cluster, as known to this node.
    pub fn worker_sessions(&self) -> u64 {
        self.router().map_or(0, |router| router.dispatcher.sessions())
    }

    /// A hash of each local shard's applied state, with which tests detect writes.
    ///
    /// # Errors
    /// `STORAGE_ERROR`.
    pub fn state_hashes(&self) -> Result<BTreeMap<u16, String>> {
        let router = self.router()?;
        let hash = |shard: &Arc<Shard>| {
            let hash = shard.context.group.state_hash().map_err(of_storage)?;
            Ok((shard.context.shard, format!("{hash:?}")))
        };
        router.local_shards().iter().map(hash).collect()
    }

    /// Stores the pending counts of workflow activity, which would otherwise change those hashes a few seconds later.
    #[doc(hidden)]
    pub async fn flush_activity(&self) {
        let Ok(router) = self.router() else { return };
        for shard in router.local_shards() {
            activity_recorder::flush(&router, &shard).await;
        }
    }

    /// Number of unacknowledged messages between executions, on the local shards.
    ///
    /// # Errors
    /// `STORAGE_ERROR`.
    pub fn messages_under_way(&self) -> Result<u64> {
        let mut count = 0;
        for shard in self.router()?.local_shards() {
            let scanned = shard.context.group.read(|reader| {
                reader.scan(&table::outbox(), |_, _| {
                    count += 1;
                    std::ops::ControlFlow::Continue(())
                })
            });
            scanned.map_err(of_storage)?;
        }
        Ok(count)
    }

    /// Runs all single-shard checks without pausing. The findings should be empty at any time. For tests;
    /// [`Self::check_cluster`] checks more and yields to other work.
    ///
    /// # Errors
    /// `STORAGE_ERROR`.
    pub fn check(&self) -> Result<Vec<String>> {
        let router = self.router()?;
        let count = router.shard_count();
        let shards = router.local_shards();
        let faults = shards
            .iter()
            .map(|shard| consistency::check(&shard.context.group, (shard.context.shard, count), &router.definitions));
        Ok(faults.collect::<Result<Vec<_>>>()?.concat())
    }
}

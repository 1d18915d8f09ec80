//! Health and counters of this node and its replicas.

use std::collections::BTreeMap;
use std::sync::Arc;

use orbit_raft::{Environment, GroupStatus, Identity, Leadership};

use super::Engine;
use crate::api::ShardHealth;
use crate::consistency;
use crate::error::Result;
use crate::failure::of_storage;
use crate::health::NodeHealth;
use crate::shard::Shard;
use crate::storage::table;

impl<E: Environment> Engine<E> {
    /// Which node this is, of which cluster.
    pub fn identity(&self) -> Identity {
        self.0.identity
    }

    /// How this node is: its disk, its clock.
    pub fn health(&self) -> NodeHealth {
        self.router().map_or_else(|_| NodeHealth::default(), |router| router.peers.conditions.own())
    }

    /// Why this node can do nothing for anybody now: too few others answer it, or it was removed from the cluster.
    pub fn cut_off(&self) -> Option<String> {
        self.running().ok()?.cluster.cut_off.borrow().clone()
    }

    /// Where the shards stand.
    pub fn shards(&self) -> Vec<ShardHealth> {
        let Ok(router) = self.router() else { return Vec::new() };
        let health = |shard: &Arc<Shard<E>>| {
            let (status, leadership) = (shard.context.group.status(), *shard.context.group.leadership().borrow());
            let applied = status.applied.map_or(0, |id| id.index);
            ShardHealth {
                id: shard.context.shard,
                role: match leadership {
                    Leadership::Leader { .. } => "leader",
                    Leadership::Follower { .. } => "follower",
                    Leadership::Stopped => "stopped",
                },
                leader: status.leader.map(|node| node.0),
                applied,
                read_only: shard.context.is_read_only(),
                lag: status.committed.map_or(0, |id| id.index).saturating_sub(applied),
            }
        };
        router.local_shards().iter().map(health).collect()
    }

    /// Where the replicas of all groups stand here, by the numbers of the groups, that above the shards too. For tests.
    pub fn replicas(&self) -> Vec<(u16, GroupStatus)> {
        self.running().map_or_else(
            |_| Vec::new(),
            |running| running.cluster.groups().map(|group| (group.id().get(), group.status())).collect(),
        )
    }

    /// Executions that are not over, on the shards led here.
    pub fn active_executions(&self) -> u64 {
        self.router().map_or(0, |router| router.local_shards().iter().map(|shard| shard.context.alive()).sum())
    }

    /// Executions that are in memory: something happens to them, or has lately. The others are rows on disk.
    pub fn awake_executions(&self) -> u64 {
        self.router().map_or(0, |router| router.local_shards().iter().map(|shard| shard.context.awake()).sum())
    }

    /// Executions on the shards led here that met an internal error and are not decided any more.
    pub fn broken_executions(&self) -> usize {
        self.router().map_or(0, |router| router.local_shards().iter().map(|shard| shard.context.broken.len()).sum())
    }

    /// Runs that were removed because their retention had passed, since the node began.
    pub fn removed_runs(&self) -> u64 {
        self.router().map_or(0, |router| router.local_shards().iter().map(|shard| shard.context.removed()).sum())
    }

    /// Histories that came to a fifth of their limit since the node began.
    pub fn long_histories(&self) -> u64 {
        self.router().map_or(0, |router| router.local_shards().iter().map(|shard| shard.context.long()).sum())
    }

    /// Worker sessions.
    pub fn worker_sessions(&self) -> u64 {
        self.router().map_or(0, |router| router.dispatcher.sessions())
    }

    /// A hash over the applied state of every group, for tests that compare: it says whether anything was written.
    ///
    /// # Errors
    /// `STORAGE_ERROR`.
    pub fn state_hashes(&self) -> Result<BTreeMap<u16, String>> {
        let router = self.router()?;
        let hash = |shard: &Arc<Shard<E>>| {
            let hash = shard.context.group.state_hash().map_err(of_storage)?;
            Ok((shard.context.shard, format!("{hash:?}")))
        };
        router.local_shards().iter().map(hash).collect()
    }

    /// Messages between executions that are not known to have arrived, on the shards that are here.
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

    /// Checks all that each shard here can say by itself, at once, and lists what is not as it must be: nothing, at any
    /// moment. For tests; [`Engine::check_cluster`] checks more, and lets others go first.
    ///
    /// # Errors
    /// `STORAGE_ERROR`.
    pub fn check(&self) -> Result<Vec<String>> {
        let router = self.router()?;
        let count = router.shard_count();
        let faults = router
            .local_shards()
            .iter()
            .map(|shard| consistency::check(&shard.context.group, (shard.context.shard, count), &router.definitions));
        Ok(faults.collect::<Result<Vec<_>>>()?.concat())
    }
}

//! Sends reads and writes to shards. Apart from `cluster`, only this layer knows where replicas and leaders are.
//!
//! - `client`: [`ShardClient`], the interface to one shard; `reads`, `query`, `inspection` and `wait` add its reads
//! - `stream`: serves live streams from the local replica
//! - `forward`: finds the leader and retries; `leader`: handles a request there; `wire`: its protobuf form
//! - `epoch`: backup epochs and cuts; `schedules`: reads and writes of schedules
//! - `list`: lists and counts over all shards; `limits`: the holders and waiters of limits; `topics`: keyed signals
//! - `webhooks`: the cached webhooks, and their deliveries
//! - `results`: sends task results to the leader, together with the worker's free slots
//! - `worker_directory`: shares worker sessions and demand between nodes
//! - `registrations`: lets sessions outlive a restart; `queues`: backlog and workers per task

use std::sync::Arc;

use orbit_raft::Environment;

use crate::budget::Budgets;
use crate::context::{ClusterPause, Services};
use crate::definitions::Definitions;
use crate::dispatch::Dispatcher;
use crate::id::{ShardId, shard_of};
use crate::peer::PeerClient;
use crate::shard::Shard;
use crate::webhook::refresh::SharedRefresh;
use worker_directory::WorkerDirectory;

mod client;
mod demand_schedule;
mod epoch;
mod forward;
mod inspection;
mod leader;
mod limits;
mod list;
pub(crate) mod migration;
pub(crate) mod query;
mod queues;
mod reads;
mod registrations;
mod results;
mod schedules;
mod stream;
mod topics;
pub(crate) mod wait;
mod webhooks;
pub(crate) mod wire;
pub(crate) mod worker_directory;

pub(crate) use client::ShardClient;

/// Maps executions to shards.
pub(crate) struct Router<E: Environment> {
    pub(crate) peers: PeerClient<E>,
    pub(crate) definitions: Definitions<E>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) budgets: Arc<Budgets>,
    pub(crate) workers: Arc<WorkerDirectory<E>>,
    pub(crate) pause: ClusterPause,
    pub(crate) webhooks: webhooks::WebhookState,
    /// The catch-up for unknown completion tokens, indexed by shard id.
    token_refreshes: Vec<SharedRefresh>,
    /// This node's replicas, indexed by shard id. Every node has a replica of every shard.
    replicas: Vec<Arc<Shard<E>>>,
}

impl<E: Environment> Router<E> {
    pub(crate) fn new(
        peers: PeerClient<E>,
        services: Services<E>,
        workers: Arc<WorkerDirectory<E>>,
        replicas: Vec<Arc<Shard<E>>>,
    ) -> Arc<Self> {
        let Services { definitions, dispatcher, budgets, pause, .. } = services;
        let webhooks = webhooks::WebhookState::default();
        let token_refreshes = SharedRefresh::several(replicas.len());
        let router = Arc::new(Self {
            peers,
            definitions,
            dispatcher,
            budgets,
            workers,
            pause,
            webhooks,
            token_refreshes,
            replicas,
        });
        router.workers.attach(Arc::downgrade(&router));
        router
    }

    /// The number of shards in the cluster.
    pub(crate) fn shard_count(&self) -> u16 {
        // The cast is lossless: shard ids are `u16`.
        self.replicas.len() as u16
    }

    /// The shard of an execution or batch.
    pub(crate) fn shard(self: &Arc<Self>, id: &str) -> ShardClient<E> {
        self.shard_at(shard_of(id, self.shard_count()))
    }

    /// The client of the given shard. `shard` must be less than [`Self::shard_count`], or this panics.
    pub(crate) fn shard_at(self: &Arc<Self>, shard: ShardId) -> ShardClient<E> {
        ShardClient { router: Arc::clone(self), local: Arc::clone(&self.replicas[usize::from(shard)]) }
    }

    /// The replicas on this node, for its own health, metrics and leader duties. Requests use [`Self::shard`].
    pub(crate) fn local_shards(&self) -> &[Arc<Shard<E>>] {
        &self.replicas
    }

    /// The current time, which is never earlier than the last timestamp in the first shard's log.
    pub(crate) fn now_ms(&self) -> u64 {
        self.replicas.first().map_or(0, |shard| shard.context.group.now_ms())
    }
}

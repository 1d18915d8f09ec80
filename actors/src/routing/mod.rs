//! Sends reads and writes to shards. Apart from `cluster`, only this layer knows where replicas and leaders are.
//!
//! - `client`: [`ShardClient`], the interface to one shard; `reads`, `query`, `inspection` and `wait` add its reads
//! - `replicas`: the replicas on this node; `leaders`: the leaders of the other shards
//! - `shard_read`: runs a read on local replicas or on leaders; `stream`: serves live streams
//! - `read_cancellation`: stops a forwarded read whose caller has left
//! - `forward`: finds the leader and retries; `leader`: handles a request there; `wire`: its protobuf form
//! - `epoch`: backup epochs and cuts; `schedules`: reads and writes of schedules
//! - `list`: lists and counts over all shards; `limits`: the holders and waiters of limits
//! - `correlation`: keyed signals; `refresh`: the quorum read that unauthenticated requests share
//! - `webhooks`: the cached webhooks, and their deliveries; `undelivered`: the messages that a resume waits for
//! - `results`, `starts`: send task results and starts to the leader, together with free worker slots
//! - `worker_directory`: shares worker sessions and demand between nodes
//! - `registrations`: lets sessions outlive a restart; `queues`: backlog and workers per task

use std::sync::Arc;

use futures::future::BoxFuture;
use orbit_wire::engine::BatchRerun;

use crate::budget::Budgets;
use crate::context::{ClusterPause, RunCounters, Services};
use crate::definitions::Definitions;
use crate::dispatch::Dispatcher;
use crate::error::Result;
use crate::format::Formats;
use crate::id::{ShardId, shard_of};
use crate::peer::PeerClient;
use crate::settings::{Settings, millis};
use crate::telemetry::Telemetry;
use refresh::SharedRefresh;
use worker_directory::WorkerDirectory;

mod client;
mod correlation;
pub(crate) mod deletion_audit;
mod demand_schedule;
mod descendants;
mod epoch;
mod forward;
mod function;
mod inspection;
mod leader;
mod leaders;
mod limits;
mod list;
pub(crate) mod migration;
pub(crate) mod query;
mod queues;
mod read_cancellation;
mod reads;
mod refresh;
mod registrations;
mod replicas;
pub(crate) mod reply;
mod results;
mod schedules;
mod shard_read;
mod starts;
pub(crate) mod stream;
mod undelivered;
mod usage;
pub(crate) mod wait;
mod watermarks;
mod webhooks;
pub(crate) mod wire;
pub(crate) mod worker_directory;

pub(crate) use client::ShardClient;
pub(crate) use replicas::LocalReplica;
pub(crate) use shard_read::{ReadRegistry, ScatterRead, ShardRead};

/// The reads of this layer. Higher layers add their own.
pub(crate) fn read_registry() -> ReadRegistry {
    let mut registry = ReadRegistry::new();
    epoch::register(&mut registry);
    inspection::register(&mut registry);
    limits::register(&mut registry);
    list::register(&mut registry);
    migration::register(&mut registry);
    query::register(&mut registry);
    queues::register(&mut registry);
    reads::register(&mut registry);
    reply::register(&mut registry);
    schedules::register(&mut registry);
    undelivered::register(&mut registry);
    watermarks::register(&mut registry);
    stream::register(&mut registry);
    correlation::register(&mut registry);
    descendants::register(&mut registry);
    usage::register(&mut registry);
    webhooks::register(&mut registry);
    registry
}

/// Maps executions to shards.
pub(crate) struct Router {
    pub(crate) peers: PeerClient,
    pub(crate) definitions: Definitions,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) budgets: Arc<Budgets>,
    pub(crate) workers: Arc<WorkerDirectory>,
    pub(crate) pause: ClusterPause,
    pub(crate) webhooks: webhooks::WebhookState,
    /// Rate-limited quorum reads, indexed by shard id. An unknown completion token triggers one, because the local
    /// replica may only be lagging.
    token_refreshes: Vec<SharedRefresh>,
    /// The live streams on this node, indexed by shard id.
    streams: Vec<Arc<stream::Listeners>>,
    pub(crate) telemetry: Arc<Telemetry>,
    pub(crate) counters: Arc<RunCounters>,
    pub(crate) formats: Formats,
    /// Set once the engine has started.
    pub(crate) reruns: std::sync::OnceLock<Box<dyn RerunStarter>>,
    pub(crate) deletion_audit: std::sync::OnceLock<Arc<dyn deletion_audit::DeletionAudit>>,
    pub(crate) leaders: leaders::LeaderTable,
    pub(crate) read_cancellations: read_cancellation::ReadCancellations,
    forwarded_waits: tokio::sync::Semaphore,
    replicas: replicas::OpenReplicas,
    reads: ReadRegistry,
    shard_count: u16,
    /// Retention of finished batches.
    retention_ms: u64,
}

/// Lets the batch runner start reruns, which the engine above it coordinates.
pub(crate) trait RerunStarter: std::fmt::Debug + Send + Sync {
    /// Starts the one rerun of an execution for a batch, and returns its warnings. Idempotent.
    fn start<'a>(&'a self, id: &'a str, rerun: &'a BatchRerun) -> BoxFuture<'a, Result<Vec<String>>>;
}

impl Router {
    /// A router without local replicas.
    pub(crate) fn new(
        peers: PeerClient,
        services: &Services,
        workers: Arc<WorkerDirectory>,
        reads: ReadRegistry,
        shard_count: u16,
        settings: &Settings,
    ) -> Arc<Self> {
        let router = Arc::new(Self {
            peers,
            definitions: services.definitions.clone(),
            dispatcher: services.dispatcher.clone(),
            budgets: Arc::clone(&services.budgets),
            workers,
            pause: services.pause.clone(),
            webhooks: webhooks::WebhookState::default(),
            token_refreshes: SharedRefresh::several(shard_count.into()),
            streams: (0..shard_count).map(|_| Arc::default()).collect(),
            telemetry: Arc::clone(&services.telemetry),
            counters: Arc::clone(&services.counters),
            formats: services.formats.clone(),
            reruns: std::sync::OnceLock::new(),
            deletion_audit: std::sync::OnceLock::new(),
            leaders: leaders::LeaderTable::new(shard_count),
            forwarded_waits: tokio::sync::Semaphore::new(function::FORWARDED_WAITS_MAX),
            read_cancellations: read_cancellation::ReadCancellations::default(),
            replicas: replicas::OpenReplicas::default(),
            reads,
            shard_count,
            retention_ms: millis(settings.retention),
        });
        router.workers.attach(Arc::downgrade(&router));
        router
    }

    /// The number of shards in the cluster.
    pub(crate) fn shard_count(&self) -> u16 {
        self.shard_count
    }

    /// The shard of an execution or batch.
    pub(crate) fn shard(self: &Arc<Self>, id: &str) -> ShardClient {
        self.shard_at(shard_of(id, self.shard_count()))
    }

    /// The client of the given shard. `shard` must be less than [`Self::shard_count`].
    pub(crate) fn shard_at(self: &Arc<Self>, shard: ShardId) -> ShardClient {
        ShardClient { router: Arc::clone(self), shard }
    }

    /// The current time, which is never earlier than the last timestamp in the metadata log or in a local replica of
    /// the first shard.
    pub(crate) fn now_ms(&self) -> u64 {
        let first = self.local_shard(0).map_or(0, |shard| shard.context.group.now_ms());
        first.max(self.definitions.meta().now_ms())
    }
}

//! Sends reads and writes to shards. Apart from `cluster`, only this layer knows where replicas and leaders are.
//!
//! - `client`: [`ShardClient`], the interface to one shard; `reads` and `wait` add the basic reads of an execution
//! - `replicas`: the replicas on this node; `leaders`: the leaders of the other shards
//! - `shard_read`: runs a read on local replicas or on leaders; `stream`: serves live streams
//! - `partial`: lets a report leave out unavailable shards
//! - `read_cancellation`: stops a forwarded read whose caller has left
//! - `refresh`: the quorum read that unauthenticated requests share
//! - `forward`: finds the leader and retries; `leader`: handles a request there; `wire`: its protobuf form
//! - `results`, `starts`: send task results and starts to the leader, together with free worker slots
//! - `function`: sends the updates of durable functions; `deletion_audit`: reports indirect deletions
//! - `awaited_child`: keeps the children that a waiting redrive will continue
//! - `epoch`, `schedules`, `watermarks`, `webhooks`: the rows that are written without an execution actor

use std::sync::Arc;

use futures::future::BoxFuture;
use orbit_wire::engine::BatchRerun;
use orbit_wire::node::BatchCondition;

use crate::budget::Budgets;
use crate::context::{ClusterPause, RemoteSessions, RunCounters, Services};
use crate::definitions::Definitions;
use crate::dispatch::Dispatcher;
use crate::error::Result;
use crate::format::Formats;
use crate::id::{ShardId, shard_of};
use crate::peer::PeerClient;
use crate::settings::{Settings, millis};
use crate::telemetry::Telemetry;
use refresh::SharedRefresh;

mod awaited_child;
mod client;
pub(crate) mod deletion_audit;
mod epoch;
mod forward;
mod function;
#[cfg(test)]
pub(crate) mod golden;
mod leader;
mod leaders;
pub(crate) mod partial;
mod read_cancellation;
mod reads;
mod refresh;
mod replicas;
mod results;
mod schedules;
mod shard_read;
mod starts;
pub(crate) mod stream;
pub(crate) mod wait;
mod watermarks;
mod webhooks;
pub(crate) mod wire;

pub(crate) use client::ShardClient;
pub(crate) use replicas::LocalReplica;
pub(crate) use shard_read::{ReadRegistry, ScatterRead, ShardRead};

/// The reads of this layer. Higher layers add their own.
pub(crate) fn read_registry() -> ReadRegistry {
    let mut registry = ReadRegistry::new();
    epoch::register(&mut registry);
    reads::register(&mut registry);
    schedules::register(&mut registry);
    watermarks::register(&mut registry);
    stream::register(&mut registry);
    webhooks::register(&mut registry);
    registry
}

/// Maps executions to shards.
pub(crate) struct Router {
    pub(crate) peers: PeerClient,
    pub(crate) definitions: Definitions,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) budgets: Arc<Budgets>,
    pub(crate) remote_sessions: Arc<dyn RemoteSessions>,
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

/// The terms on which a batch acts on one execution. The default is that of a single request.
#[derive(Clone, Debug, Default)]
pub(crate) struct BatchTerms {
    pub(crate) condition: Option<Arc<BatchCondition>>,
    /// True if a command that needs consent must not be sent.
    pub(crate) skips_repeats: bool,
}

/// The result of previewing a batch's command on one execution.
#[derive(Debug, Default)]
pub(crate) struct BatchFindings {
    pub(crate) warnings: Vec<String>,
    pub(crate) needs_consent: bool,
    /// True if the command was not sent, for lack of consent.
    pub(crate) is_withheld: bool,
}

/// Lets the batch runner start reruns, which the engine above it coordinates.
pub(crate) trait RerunStarter: std::fmt::Debug + Send + Sync {
    /// Starts the one rerun of an execution for a batch. Idempotent.
    fn start<'a>(
        &'a self,
        id: &'a str,
        rerun: &'a BatchRerun,
        terms: &'a BatchTerms,
    ) -> BoxFuture<'a, Result<BatchFindings>>;
}

impl Router {
    /// A router without local replicas.
    pub(crate) fn new(
        peers: PeerClient,
        services: &Services,
        reads: ReadRegistry,
        shard_count: u16,
        settings: &Settings,
    ) -> Arc<Self> {
        Arc::new(Self {
            peers,
            definitions: services.definitions.clone(),
            dispatcher: services.dispatcher.clone(),
            budgets: Arc::clone(&services.budgets),
            remote_sessions: Arc::clone(&services.remote_sessions),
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
        })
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
        ShardClient { router: Arc::clone(self), shard, condition: None }
    }

    /// The current time, which is never earlier than the last timestamp in the metadata log or in a local replica of
    /// the first shard.
    pub(crate) fn now_ms(&self) -> u64 {
        let first = self.local_shard(0).map_or(0, |shard| shard.context.group.now_ms());
        first.max(self.definitions.meta().now_ms())
    }
}

//! [`Service`], through which API handlers access the node.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use orbit_actors::api::NodeCondition;
use orbit_actors::internal::EngineCore;
use tokio::sync::watch;
use workflow::value::Payload;

use super::{Registry, resources, validate};
use crate::access::host_check::Names;
use crate::access::{Access, AccessControl, Gateway};
use crate::error::{Code, Error, Result};
use crate::grpc::health::HealthPublisher;
use crate::health::{self, Health, Lifecycle};
use crate::protocol::API_VERSION;
use crate::telemetry::counters::Counters;

/// Size limits that the API enforces.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The largest input, output or details value.
    pub payload_bytes_max: usize,
    /// The largest request.
    pub request_bytes_max: usize,
}

/// The state that all requests share.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) engine: EngineCore,
    pub(crate) limits: Limits,
    pub(crate) name: String,
    pub(crate) lifecycle: watch::Receiver<Lifecycle>,
    /// Sending `true` on this channel requests a graceful shutdown.
    pub(crate) drain: watch::Sender<bool>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) grpc_health: HealthPublisher,
    /// The text before `/hooks/` in the URL of a webhook, if it is known.
    pub(crate) webhook_base_url: Option<String>,
    pub(crate) data_dir: Option<std::path::PathBuf>,
    /// Retention for workflows that set none.
    pub(crate) retention: Duration,
}

/// A handle that acts on a node on behalf of one caller. Clones are cheap.
///
/// A new handle has full access. For each request, the routers create a handle with the rights of the request's caller.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    node: Arc<Node>,
    access: Arc<Access>,
}

impl Service {
    pub(crate) fn of(node: Node) -> Self {
        let node = Arc::new(node);
        let weak = Arc::downgrade(&node);
        node.counters.observe(move || Some(Self { node: weak.upgrade()?, access: Arc::default() }.health()));
        Self { node, access: Arc::default() }
    }

    /// The HTTP and gRPC routers of all operations.
    pub(crate) fn routers(&self, names: Names, control: Arc<AccessControl>) -> (Router, Router) {
        self.routers_of(resources::all(), Some(names), control)
    }

    /// The HTTP router of the callbacks of deferred tasks. It accepts any host name.
    pub(super) fn callback_router(&self, control: Arc<AccessControl>) -> Router {
        let mut registry = Registry::new();
        resources::callbacks::register(&mut registry);
        self.routers_of(registry, None, control).0
    }

    fn routers_of(
        &self,
        registry: Registry<Self>,
        names: Option<Names>,
        control: Arc<AccessControl>,
    ) -> (Router, Router) {
        let node = Arc::clone(&self.node);
        let gateway = Gateway {
            names,
            control,
            counters: Arc::clone(&node.counters),
            lifecycle: node.lifecycle.clone(),
            request_bytes_max: node.limits.request_bytes_max,
            fallback: None,
        };
        registry.into_routers(gateway, move |access| Self { node: Arc::clone(&node), access })
    }

    pub(crate) fn node(&self) -> &Node {
        &self.node
    }

    pub(crate) fn engine(&self) -> &EngineCore {
        &self.node.engine
    }

    pub(super) fn access(&self) -> &Access {
        &self.access
    }

    /// The size limits of requests.
    pub(crate) fn limits(&self) -> Limits {
        self.node.limits
    }

    /// The node's metrics.
    pub(crate) fn counters(&self) -> &Counters {
        &self.node.counters
    }

    /// Waits until the node closes its connections.
    pub(super) async fn closing(&self) {
        health::closing(self.node.lifecycle.clone()).await;
    }

    pub(super) fn check_payload(&self, field: &str, payload: &Payload) -> Result<()> {
        validate::payload(field, payload, self.node.limits.payload_bytes_max)
    }

    /// The node's health.
    pub(crate) fn health(&self) -> Health {
        let engine = self.engine();
        let reason = engine.cut_off();
        let status = match *self.node.lifecycle.borrow() {
            Lifecycle::Draining | Lifecycle::Closing => "draining",
            Lifecycle::Started if reason.is_some() => "cut_off",
            Lifecycle::Started if *engine.ready().borrow() => "ok",
            _ => "starting",
        };
        let condition = engine.health();
        Health {
            status,
            reason,
            api_version: API_VERSION,
            runtime_version: env!("CARGO_PKG_VERSION"),
            ir_versions: ["orbit-ir/1", "orbit-ir/2", "orbit-ir/3"],
            active_executions: engine.active_executions(),
            worker_sessions: engine.worker_sessions(),
            broken_executions: engine.broken_executions() as u64,
            awake_executions: engine.awake_executions(),
            removed_runs: engine.removed_runs(),
            long_histories: engine.long_histories(),
            disk_available_bytes: condition.disk_available_bytes,
            node: self.node.name.clone(),
            condition: NodeCondition::from(condition),
            shards: engine.shards(),
        }
    }

    /// The metrics as Prometheus text. They are collected on a thread that may block, and only one scrape runs at a
    /// time.
    pub(crate) async fn scrape(&self) -> Result<String> {
        let (service, lock) = (self.clone(), Arc::clone(&self.counters().scraping).lock_owned().await);
        let text =
            self.engine().blocking_pool().run(move || (service.counters().text(&service.health()), lock).0).await;
        text.ok_or_else(|| Error::new(Code::Internal, "collecting the metrics failed"))
    }
}

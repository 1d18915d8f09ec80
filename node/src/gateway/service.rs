//! The service behind HTTP and gRPC, and its read operations.

use std::sync::Arc;
use std::time::Duration;

use orbit_actors::api::{
    ExecutionPage, ExecutionState, HistoryPage, ListExecutions, NodeCondition, QueryAnswer, RunPage, RunSummary,
    ShardHealth, StoredWorkflow, UnitPage, WorkflowSummary,
};
use orbit_actors::engine::Engine;
use orbit_actors::error::{Code, Error, Result};
use orbit_raft::Environment;
use serde::Serialize;
use tokio::sync::watch;
use workflow::value::Payload;

use super::access::{Access, unknown_caller};
use super::caller::Caller;
use super::counters::Counters;
use super::validate;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::Standing;

/// How many executions or events a page holds when nothing is said, and at most.
const LIST: (u64, u64) = (50, 1_000);
const HISTORY: (u64, u64) = (1_000, 10_000);
const RUNS: (u64, u64) = (RunPage::RUNS_MAX as u64, RunPage::RUNS_MAX as u64);
/// How long a call waits when nothing is said, and at most, in ms.
const WAIT_MS: (u64, u64) = (30_000, 300_000);
const QUERY_MS: (u64, u64) = (0, 300_000);

/// Lifecycle phase of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifecycle {
    /// Opening its data.
    Starting,
    /// Accepting requests.
    Started,
    /// Transferring leadership and finishing in-flight work.
    Draining,
    /// Closing each connection after its current response.
    Closing,
}

/// What the gateway itself enforces.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The longest input, output or details.
    pub payload_bytes_max: usize,
    /// The longest request.
    pub request_bytes_max: usize,
}

/// What a service stands on.
#[derive(Debug)]
pub struct Parts<E: Environment> {
    /// Does the work.
    pub engine: Engine<E>,
    /// What is enforced here.
    pub limits: Limits,
    /// What the node is called.
    pub node: String,
    /// Current lifecycle phase.
    pub standing: watch::Receiver<Lifecycle>,
    /// Set to tell the node to go away.
    pub drain: watch::Sender<bool>,
    /// What is counted.
    pub counters: Arc<Counters>,
}

/// Every operation of a node. A clone is another handle to the same.
///
/// A handle from [`Service::new`] has full access. The routers bind one to the caller of each request.
#[derive(Debug)]
pub struct Service<E: Environment>(pub(super) Arc<Parts<E>>, Arc<Access>);

impl<E: Environment> Clone for Service<E> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0), Arc::clone(&self.1))
    }
}

/// How a node is.
#[derive(Clone, Debug, Serialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct Health {
    pub status: &'static str,
    /// Why it can do nothing for anybody, if so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    pub api_version: &'static str,
    pub runtime_version: &'static str,
    pub ir_versions: [&'static str; 3],
    pub active_executions: u64,
    pub worker_sessions: u64,
    /// For the metrics alone.
    #[serde(skip)]
    pub broken_executions: u64,
    #[serde(skip)]
    pub awake_executions: u64,
    #[serde(skip)]
    pub removed_runs: u64,
    #[serde(skip)]
    pub long_histories: u64,
    #[serde(skip)]
    pub disk_available_bytes: u64,
    pub node: String,
    pub condition: NodeCondition,
    pub shards: Vec<ShardHealth>,
}

impl Health {
    /// Whether it takes requests.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        self.status == "ok"
    }
}

/// A wish as a number within its bounds: the default if absent, cut to the maximum, refused below 1.
pub(super) fn within(field: &str, wish: Option<u64>, (default, max): (u64, u64)) -> Result<u64> {
    match wish {
        Some(0) => validate::refused(format!("`{field}` is 0; it must be at least 1")),
        wish => Ok(wish.unwrap_or(default).min(max)),
    }
}

pub(super) fn wait(wish: Option<u64>, (default, max): (u64, u64)) -> Duration {
    Duration::from_millis(wish.unwrap_or(default).min(max))
}

#[allow(missing_docs)] // each is the operation of the engine with the same name
impl<E: Environment> Service<E> {
    /// A service over an engine.
    #[must_use]
    pub fn new(parts: Parts<E>) -> Self {
        let parts = Arc::new(parts);
        let weak = Arc::downgrade(&parts);
        parts.counters.observe(move || Some(Self(weak.upgrade()?, Arc::default()).health()));
        Self(parts, Arc::default())
    }

    /// A handle that acts for the caller of a request.
    pub(super) fn for_request(&self, extensions: &http::Extensions) -> Result<Self> {
        Ok(Self(Arc::clone(&self.0), extensions.get().cloned().ok_or_else(unknown_caller)?))
    }

    pub(super) fn access(&self) -> &Access {
        &self.1
    }

    pub(crate) fn engine(&self) -> &Engine<E> {
        &self.0.engine
    }

    pub fn limits(&self) -> Limits {
        self.0.limits
    }

    pub fn counters(&self) -> &Counters {
        &self.0.counters
    }

    /// Until the node goes away: who waits for something hears what there is by then, and asks elsewhere. Not before,
    /// or they would ask again at once over the same connection.
    pub(super) async fn closing(&self) {
        let mut standing = self.0.standing.clone();
        // Nobody is left who could say so: the node has gone.
        let _ = standing.wait_for(|standing| *standing == Lifecycle::Closing).await;
    }

    pub(super) fn payload(&self, field: &str, payload: &Payload) -> Result<()> {
        validate::payload(field, payload, self.0.limits.payload_bytes_max)
    }

    // ---- the node

    /// Needs no authority.
    pub fn health(&self) -> Health {
        let reason = self.engine().cut_off();
        let status = match *self.0.standing.borrow() {
            Lifecycle::Draining | Lifecycle::Closing => "draining",
            Lifecycle::Started if reason.is_some() => "cut_off",
            Lifecycle::Started if *self.engine().ready().borrow() => "ok",
            _ => "starting",
        };
        let condition = self.engine().health();
        Health {
            status,
            reason,
            api_version: super::API_VERSION,
            runtime_version: env!("CARGO_PKG_VERSION"),
            ir_versions: ["orbit-ir/1", "orbit-ir/2", "orbit-ir/3"],
            active_executions: self.engine().active_executions(),
            worker_sessions: self.engine().worker_sessions(),
            broken_executions: self.engine().broken_executions() as u64,
            awake_executions: self.engine().awake_executions(),
            removed_runs: self.engine().removed_runs(),
            long_histories: self.engine().long_histories(),
            disk_available_bytes: condition.disk_available_bytes,
            node: self.0.node.clone(),
            condition: NodeCondition::from(condition),
            shards: self.engine().shards(),
        }
    }

    pub fn metrics(&self, _: Caller) -> Result<String> {
        Ok(self.0.counters.text(&self.health()))
    }

    /// [`Service::metrics`] on a thread that may block, one scrape at a time.
    pub(crate) async fn scrape(&self) -> Result<String> {
        let (service, turn) = (self.clone(), Arc::clone(&self.counters().scraping).lock_owned().await);
        let text = E::spawn_blocking(move || (service.metrics(Caller::Open), turn).0).await;
        text.unwrap_or_else(|| Err(Error::new(Code::Internal, "collecting the metrics failed")))
    }

    // ---- definitions

    pub async fn workflows(&self, _: Caller) -> Result<Vec<WorkflowSummary>> {
        let mut workflows = self.engine().workflows().await?;
        workflows.retain(|workflow| self.sees(&workflow.name));
        Ok(workflows)
    }

    pub async fn workflow(&self, _: Caller, name: &str, version: Option<&str>) -> Result<StoredWorkflow> {
        validate::name("name", name)?;
        if let Some(version) = version {
            validate::name("version", version)?;
        }
        self.check_workflow(name)?;
        Ok(self.with_visible_source(self.engine().workflow(name, version).await?).await)
    }

    // ---- executions

    pub async fn list(&self, _: Caller, request: ListExecutions, limit: Option<u64>) -> Result<ExecutionPage> {
        let limit = within("limit", limit, LIST)?;
        let request = ListExecutions { limit: limit as usize, ..validate::filter(request)? };
        self.engine().list_among(request, self.visible_workflows().await?.as_deref()).await
    }

    /// How many, and whether there may be more than were looked at.
    pub async fn count(&self, _: Caller, request: ListExecutions) -> Result<(u64, bool)> {
        self.engine().count_among(validate::filter(request)?, self.visible_workflows().await?.as_deref()).await
    }

    pub async fn show(&self, _: Caller, id: &str, run: Option<u32>) -> Result<ExecutionState> {
        self.check_execution(id).await?;
        self.engine().show(id, run).await
    }

    pub async fn units(
        &self,
        _: Caller,
        id: &str,
        run: Option<u32>,
        prefix: &str,
        cursor: Option<&str>,
    ) -> Result<UnitPage> {
        self.check_execution(id).await?;
        validate::text("prefix", prefix)?;
        if let Some(cursor) = cursor {
            validate::opaque("cursor", cursor)?;
        }
        self.engine().units(id, run, prefix, cursor).await
    }

    pub async fn input(&self, _: Caller, id: &str, run: Option<u32>) -> Result<Payload> {
        self.check_execution(id).await?;
        self.engine().input(id, run).await
    }

    pub async fn output(&self, _: Caller, id: &str, run: Option<u32>) -> Result<Payload> {
        self.check_execution(id).await?;
        self.engine().output(id, run).await
    }

    pub async fn history(
        &self,
        _: Caller,
        id: &str,
        run: Option<u32>,
        from: Option<u64>,
        limit: Option<u64>,
    ) -> Result<HistoryPage> {
        self.check_execution(id).await?;
        let limit = within("limit", limit, HISTORY)?;
        self.engine().history(id, run, from.unwrap_or(1).max(1), limit as usize).await
    }

    pub async fn runs(&self, _: Caller, id: &str) -> Result<Vec<RunSummary>> {
        self.check_execution(id).await?;
        self.engine().runs(id).await
    }

    pub(crate) async fn runs_page(&self, id: &str, from: Option<u32>, limit: Option<u64>) -> Result<RunPage> {
        self.check_execution(id).await?;
        let limit = within("limit", limit, RUNS)?;
        self.engine().runs_page(id, from.unwrap_or(1), limit as usize).await
    }

    pub async fn wait(&self, _: Caller, id: &str, timeout_ms: Option<u64>) -> Result<ExecutionState> {
        self.check_execution(id).await?;
        tokio::select! {
            state = self.engine().wait(id, wait(timeout_ms, WAIT_MS)) => state,
            () = self.closing() => self.engine().show(id, None).await,
        }
    }

    pub async fn query(&self, _: Caller, id: &str, query: &str, wait_ms: Option<u64>) -> Result<QueryAnswer> {
        self.check_execution(id).await?;
        validate::signal("query", query)?;
        tokio::select! {
            answer = self.engine().query(id, query, wait(wait_ms, QUERY_MS)) => answer,
            () = self.closing() => self.engine().query(id, query, Duration::ZERO).await,
        }
    }
}

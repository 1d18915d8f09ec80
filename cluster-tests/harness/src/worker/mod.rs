//! Workers that survive the loss of their node, and record their tasks and results.
//!
//! A worker has a list of nodes. When its node is lost or draining, the worker resumes the *same* session on the next
//! node, lists every task token that it holds, and resends every unanswered result (`docs/workers.md`). A task's
//! behaviour depends only on the task, so every dispatch of it behaves the same.
//!
//! - `tasks`: the active tasks of a worker, shared by both transports;
//! - `stream`: the worker that uses the gRPC stream;
//! - `poll`: the worker that polls over HTTP.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use orbit_proto::worker::Task;
use serde::Deserialize;
use serde_json::Value;
use tokio::sync::watch;
use tonic::transport::{Channel, Endpoint, Uri};

use crate::{Addresses, Dial, Notebook};

mod poll;
mod stream;
mod tasks;

/// Pause before trying the next node.
const PAUSE: Duration = Duration::from_millis(20);
/// Interval between heartbeats, which list all held tokens.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);
/// A node that does not answer a heartbeat within this time counts as lost.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// Time limit for registration, after which the worker tries another node.
const WELCOME_TIME_MAX: Duration = Duration::from_secs(10);

/// A task as a worker receives it.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Job {
    /// Identifies the dispatch.
    pub token: String,
    /// The execution.
    pub execution_id: String,
    /// The id of the step, or of one element of a fan-out step, such as `ship` or `ship[3]`.
    pub step_id: String,
    /// The task name.
    pub task_name: String,
    /// The task input.
    pub input: Value,
    /// The idempotency key, which is the same for every dispatch of this step or fan-out element.
    pub idempotency_key: String,
    /// The attempt number, from 1.
    pub attempt: u32,
    /// True if this attempt may have been dispatched before.
    #[serde(default)]
    pub redelivery: bool,
}

impl TryFrom<Task> for Job {
    type Error = serde_json::Error;

    fn try_from(task: Task) -> Result<Self, Self::Error> {
        Ok(Self {
            token: task.token,
            execution_id: task.execution_id,
            step_id: task.step_id,
            task_name: task.task_name,
            input: serde_json::from_slice(&task.input)?,
            idempotency_key: task.idempotency_key,
            attempt: task.attempt,
            redelivery: task.redelivery,
        })
    }
}

/// The behaviour of a task.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// The time that the task takes.
    pub work: Duration,
    /// If set, the task does not finish until this channel holds `true`.
    pub until: Option<watch::Receiver<bool>>,
    /// If set, the task fails with this `(code, retryable)`.
    pub failure: Option<(String, bool)>,
    /// If true, the task sends heartbeats while it runs.
    pub heartbeats: bool,
}

/// The configuration of a worker.
#[derive(Clone)]
pub struct Worker {
    id: String,
    tasks: Vec<(String, String)>,
    slots: usize,
    plan: Arc<dyn Fn(&Job) -> Plan + Send + Sync>,
    ignores_cancel: fn(&Job) -> bool,
    dial: Option<Dial>,
}

impl fmt::Debug for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Worker").field("id", &self.id).field("tasks", &self.tasks).finish_non_exhaustive()
    }
}

impl Worker {
    /// Configures a worker for these task names and versions. By default it has eight slots and completes tasks at
    /// once. Each output is unique, with the worker's id and a counter: `{"by": "worker-1-17"}`.
    #[must_use]
    pub fn new(id: &str, tasks: &[(&str, &str)]) -> Self {
        let tasks = tasks.iter().map(|(name, version)| ((*name).to_owned(), (*version).to_owned())).collect();
        let plan = Arc::new(|_: &Job| Plan::default());
        Self { id: id.to_owned(), tasks, slots: 8, plan, ignores_cancel: |_| false, dial: None }
    }

    /// The worker's id.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Sets the number of concurrent tasks.
    #[must_use]
    pub fn slots(mut self, slots: usize) -> Self {
        self.slots = slots;
        self
    }

    /// Sets the behaviour of each task.
    #[must_use]
    pub fn plan(mut self, plan: impl Fn(&Job) -> Plan + Send + Sync + 'static) -> Self {
        self.plan = Arc::new(plan);
        self
    }

    /// Selects the tasks that run to their end even if the node cancels them.
    #[must_use]
    pub fn ignores_cancel(mut self, selects: fn(&Job) -> bool) -> Self {
        self.ignores_cancel = selects;
        self
    }

    /// Makes the worker connect through `dial` instead of the real network. Only [`stream`](Self::stream) supports a
    /// custom dialer.
    #[must_use]
    pub fn through(mut self, dial: Dial) -> Self {
        self.dial = Some(dial);
        self
    }

    async fn connect(&self, endpoint: Endpoint) -> Option<Channel> {
        let Some(dial) = self.dial.clone() else { return endpoint.connect().await.ok() };
        let connect = move |uri: Uri| {
            let opening = dial.open(uri.authority().map_or("", |authority| authority.as_str()));
            async move { opening.await.map(TokioIo::new) }
        };
        endpoint.connect_with_connector(tower::service_fn(connect)).await.ok()
    }

    /// Runs the worker over the gRPC stream until the future is dropped. It waits while `nodes` is empty.
    pub async fn stream(self, notebook: Arc<Notebook>, nodes: watch::Receiver<Vec<Addresses>>) {
        stream::run(self, notebook, Nodes { all: nodes, next: 0 }).await;
    }

    /// Runs the worker by HTTP polling until the future is dropped. It waits while `nodes` is empty.
    pub async fn poll(self, notebook: Arc<Notebook>, nodes: watch::Receiver<Vec<Addresses>>) {
        poll::run(self, notebook, Nodes { all: nodes, next: 0 }).await;
    }
}

/// The nodes that a worker tries in turn.
#[derive(Debug)]
struct Nodes {
    all: watch::Receiver<Vec<Addresses>>,
    next: usize,
}

impl Nodes {
    /// The next node. `None` if the list is empty and its sender has been dropped.
    async fn next(&mut self) -> Option<Addresses> {
        let all = self.all.wait_for(|all| !all.is_empty()).await.ok()?;
        let node = all.get(self.next % all.len()).cloned();
        self.next += 1;
        node
    }
}

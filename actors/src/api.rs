//! Request and response types, shared by the HTTP and gRPC APIs.
//!
//! Responses serialize as the JSON of the HTTP API. Payloads are embedded byte for byte.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use workflow::event::{Compensation, Parent, TaskError};
use workflow::value::{Payload, Value};

use crate::wire_format::constant;

mod batch;
mod check;
mod node;
pub(crate) mod query;
mod queue;
mod runs;
mod units;

pub use crate::released::history::HistoryPage;
pub use batch::{BatchAction, BatchFault, BatchStarted, BatchState, StartBatch};
pub use check::CHECK_RULES;
pub use check::{CheckReport, Finding, ReplicaCheck, ShardCheck};
pub use node::{ClusterPlan, HeldLeadership, NodeCondition, NodeSummary, PlannedMove, ShardHealth, Transferred};
pub use queue::{QueueSummary, Queues};
pub use runs::RunPage;
pub use units::{UnitPage, UnitState};

/// Starts an execution.
#[derive(Clone, Debug, Default)]
pub struct StartExecution {
    /// The workflow's name.
    pub workflow: String,
    /// The workflow's version; the latest if absent.
    pub version: Option<String>,
    /// The workflow's input.
    pub input: Payload,
    /// The execution's id. One is generated if it is absent.
    pub execution_id: Option<String>,
    /// Tasks of the same priority are dispatched round-robin by this key.
    pub fairness_key: Option<String>,
    /// The priority of the execution's tasks, from 1 (highest) to 5.
    pub priority: Option<u8>,
    /// W3C trace context of the caller.
    pub traceparent: Option<String>,
}

/// A started execution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Started {
    /// The execution's id.
    pub execution_id: String,
    /// The run number.
    pub run: u32,
    /// True if this request created the execution.
    pub created: bool,
}

/// Maximum length in bytes of a signal name, a query name or a signal's deduplication id.
pub const SIGNAL_NAME_BYTES_MAX: usize = 200;

/// Sends a signal to an execution.
#[derive(Clone, Debug, Default)]
pub struct SendSignal {
    /// The execution.
    pub execution_id: String,
    /// The signal's name.
    pub signal: String,
    /// The signal's payload.
    pub payload: Payload,
    /// Deduplication id. A repeated request gets the response of the first.
    pub dedup_id: Option<String>,
    /// Starts the execution, with the id `execution_id`, if it does not exist.
    pub start: Option<StartExecution>,
}

/// A signal that was recorded in the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signalled {
    /// The execution.
    pub execution_id: String,
    /// The run that received the signal.
    pub run: u32,
    /// The signal's name.
    pub signal: String,
    /// Always true.
    #[serde(default)]
    pub accepted: bool,
    /// The sequence number of the signal's event.
    pub seq: u64,
    /// True if this request created the execution. Present only if the request had `start`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created: Option<bool>,
}

/// Resumes a failed execution, or acts on its suspended units. A unit is a step, fan-out element or loop iteration.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Redrive {
    /// The execution.
    pub execution_id: String,
    /// The keys of the units. If absent, all failed, cancelled and suspended units.
    pub steps: Option<Vec<String>>,
    /// `retry`, `resolve` or `fail`; `retry` if absent.
    pub action: Option<String>,
    /// The output of resolved units; null if absent.
    pub output: Option<Payload>,
}

/// The result of a query.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct QueryAnswer {
    /// The execution.
    pub execution_id: String,
    /// The query's name.
    pub query: String,
    /// The current value of the query's expression, if it is at most 3 MiB of JSON.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// Fields that were omitted because the response would be too large.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub omitted: Vec<&'static str>,
}

/// The status of an execution or unit in its wire form, in upper case.
pub type StatusWord = &'static str;

/// An execution in a list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct Summary {
    pub execution_id: String,
    pub run: u32,
    pub workflow: String,
    pub version: String,
    pub definition_hash: String,
    #[serde(deserialize_with = "constant")]
    pub status: StatusWord,
    /// Number of suspended units.
    pub attention: u64,
    pub created_at_ms: u64,
    pub updated_at_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finished_at_ms: Option<u64>,
    pub attributes: BTreeMap<String, Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<Parent>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorSummary>,
}

/// A summary of the error of a failed execution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorSummary {
    /// Machine-readable error code.
    pub code: String,
    /// Human-readable message.
    #[serde(default)]
    pub message: String,
}

/// The state of an execution, at most 3 MiB as JSON. `omitted` lists the fields that did not fit, and `units_omitted`
/// counts the units that did not.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct ExecutionState {
    #[serde(flatten)]
    pub summary: Summary,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input: Option<Payload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub output: Option<Payload>,
    /// The full error. It replaces the error of the summary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compensation: Option<Compensation>,
    pub units: BTreeMap<String, UnitState>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub units_omitted: Option<u64>,
    pub waiting_for: Vec<String>,
    /// Set after an internal error. The execution makes no progress until its shard changes leader or the node
    /// restarts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internal_error: Option<ErrorSummary>,
    pub last_seq: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub omitted: Vec<&'static str>,
}

/// A run of an execution.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct RunSummary {
    pub run: u32,
    #[serde(deserialize_with = "constant")]
    pub status: StatusWord,
    pub created_at_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finished_at_ms: Option<u64>,
}

/// The filter and paging of an execution list.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ListExecutions {
    /// A status, in upper case.
    pub status: Option<StatusWord>,
    /// A workflow's name.
    pub workflow: Option<String>,
    /// A workflow's version.
    pub version: Option<String>,
    /// Only executions created at or after this time.
    pub since_ms: Option<u64>,
    /// Only executions created before this time.
    pub until_ms: Option<u64>,
    /// Only executions with suspended units.
    pub attention: bool,
    /// Only executions whose attributes have these values, compared as text.
    pub attributes: BTreeMap<String, String>,
    /// Maximum number of executions in the page.
    pub limit: usize,
    /// The cursor returned with the previous page.
    pub cursor: Option<String>,
}

/// A page of executions.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ExecutionPage {
    /// The executions, newest first.
    pub executions: Vec<Summary>,
    /// The cursor of the next page. If it is present, the list continues even after a short page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
    /// The time at which the list was read: the earliest of the shards' current times.
    pub as_of_ms: u64,
}

/// The result of deploying a document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredWorkflow {
    /// The workflow's name.
    pub name: String,
    /// The workflow's version.
    pub version: String,
    /// The hash of the definition.
    pub definition_hash: String,
    /// True if this request created the version.
    pub created: bool,
    /// Warnings about constructs that are valid but probably mistakes.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// A workflow in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct WorkflowSummary {
    pub name: String,
    pub version: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    pub definition_hash: String,
    #[serde(default)]
    pub steps: Vec<String>,
    #[serde(default)]
    pub tasks: Vec<String>,
}

/// A registered definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredWorkflow {
    /// The workflow's name.
    pub name: String,
    /// The workflow's version.
    pub version: String,
    /// The hash of the definition.
    pub definition_hash: String,
    /// The normalized definition, as canonical JSON.
    pub normal_form: String,
    /// The source text as submitted, including any other documents in it.
    pub source: String,
}

/// A version of a task.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TaskVersion {
    /// The task.
    pub task_name: String,
    /// The version of its contract.
    pub contract_version: String,
}

/// Registers a worker, or resumes its session.
#[derive(Clone, Debug, Default)]
pub struct Register {
    /// The worker's id.
    pub worker_id: String,
    /// The worker's language.
    pub runtime: String,
    /// The worker's SDK.
    pub sdk: Option<String>,
    /// The task versions that the worker can run.
    pub contracts: Vec<TaskVersion>,
    /// Number of tasks that the worker runs concurrently, for the list of workers.
    pub slots: Option<u32>,
    /// The tokens of all tasks that the worker holds.
    pub tokens: Vec<String>,
    /// The id of the session to resume.
    pub worker_session_id: Option<String>,
}

/// A registered worker session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct Registered {
    #[serde(default)]
    pub accepted: bool,
    pub worker_session_id: String,
    pub heartbeat_interval_ms: u64,
    #[serde(default)]
    pub session_timeout_ms: u64,
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// The response to a session heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alive {
    /// True if the session is known.
    pub accepted: bool,
    /// The task tokens from the heartbeat that are no longer live. The worker must cancel those tasks.
    #[serde(default)]
    pub cancel: Vec<String>,
}

/// A unit dispatched to a worker.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct Task {
    pub token: String,
    pub execution_id: String,
    pub run: u32,
    pub workflow: String,
    pub workflow_version: String,
    pub step_id: String,
    pub task_name: String,
    pub contract_version: String,
    pub input: Payload,
    pub idempotency_key: String,
    pub attempt: u32,
    pub redelivery: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heartbeat_timeout_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_heartbeat_details: Option<Payload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traceparent: Option<String>,
}

/// Reports that a task succeeded.
#[derive(Clone, Debug, Default)]
pub struct Complete {
    /// The token of the dispatch.
    pub token: String,
    /// The task's output.
    pub output: Payload,
    /// If set, the response may carry further tasks for this session.
    pub worker_session_id: Option<String>,
    /// Maximum number of further tasks.
    pub free_slots: u32,
}

/// Reports that a task failed.
#[derive(Clone, Debug)]
pub struct Fail {
    /// The token of the dispatch.
    pub token: String,
    /// Machine-readable error code.
    pub error_code: String,
    /// Human-readable message.
    pub error_message: String,
    /// True if a retry may succeed.
    pub retryable: bool,
    /// True if the task may have taken effect despite the failure.
    pub unknown: bool,
    /// Error details, as any JSON value.
    pub details: Option<Payload>,
    /// If set, the response may carry further tasks for this session.
    pub worker_session_id: Option<String>,
    /// Maximum number of further tasks.
    pub free_slots: u32,
}

/// The response to a task result.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ResultAnswer {
    /// True if the result was accepted.
    pub accepted: bool,
    /// The reason why the result was not accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Further tasks, if the request named a session and had a free slot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks: Option<Vec<Task>>,
}

/// The response to a task heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskAlive {
    /// True if the dispatch is still live.
    #[serde(default)]
    pub accepted: bool,
    /// True if the worker must cancel the task.
    pub cancel: bool,
}

/// A worker as operators see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct WorkerSummary {
    pub worker_id: String,
    pub runtime: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sdk: Option<String>,
    #[serde(default)]
    pub contracts: Vec<TaskVersion>,
    pub online: bool,
    #[serde(default)]
    pub sessions: u32,
    #[serde(default)]
    pub in_flight: u64,
    #[serde(default)]
    pub last_seen_ms: u64,
}

/// A message to a worker on its stream.
#[derive(Clone, Debug, PartialEq)]
pub enum Delivery {
    /// A task for one of the worker's slots. The worker must acknowledge it.
    Task(Box<Task>),
    /// Cancels the task with this token.
    Cancel(String),
    /// The node is shutting down.
    Drain,
}

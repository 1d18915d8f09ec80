//! Response bodies. Unknown fields are ignored, because the node may be newer than the client.
//!
//! A type is defined here only if the client cannot reuse the engine's API type. Some API types have `&'static str`
//! fields, which cannot hold a newer node's values. In other cases, the client reads only some fields or keeps the JSON
//! unparsed.

use std::collections::BTreeMap;

pub use orbit_actors::api::{
    Alive, BatchFault, BatchStarted, ErrorSummary, Registered, RegisteredWorkflow, Signalled, Started, TaskAlive,
    TaskVersion, WorkerSummary,
};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// The warning in the response to a start.
#[derive(Debug, Deserialize)]
pub struct StartWarning {
    pub warning: Option<String>,
}

/// The state in the response to a start that has waited.
#[derive(Debug, Deserialize)]
pub struct StartState {
    pub state: Option<Box<RawValue>>,
}

/// All workflows.
#[derive(Debug, Deserialize)]
pub struct Workflows {
    pub workflows: Vec<WorkflowSummary>,
}

/// One version of a workflow.
#[derive(Debug, Deserialize)]
pub struct WorkflowSummary {
    pub name: String,
    pub version: String,
    pub description: Option<String>,
    pub definition_hash: String,
    #[serde(default)]
    pub tasks: Vec<String>,
    pub withdrawn_at_ms: Option<u64>,
}

/// The response to a query.
#[derive(Debug, Deserialize)]
pub struct QueryResponse {
    /// `None` if the value is too large for a response. A null value is `Some`.
    #[serde(default, deserialize_with = "given")]
    pub value: Option<Box<RawValue>>,
}

/// Distinguishes `null` from an absent field.
fn given<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Box<RawValue>>, D::Error> {
    Box::<RawValue>::deserialize(deserializer).map(Some)
}

/// An execution in a list.
#[derive(Debug, Deserialize)]
pub struct Summary {
    pub execution_id: String,
    pub workflow: String,
    pub version: String,
    pub status: String,
    #[serde(default)]
    pub attention: u64,
    pub created_at_ms: u64,
    #[serde(default)]
    pub finished_at_ms: Option<u64>,
    #[serde(default)]
    pub attributes: BTreeMap<String, Box<RawValue>>,
    #[serde(default)]
    pub error: Option<ErrorSummary>,
}

/// A page of executions.
#[derive(Debug, Deserialize)]
pub struct ExecutionPage {
    pub executions: Vec<Box<RawValue>>,
    #[serde(default)]
    pub next_cursor: Option<String>,
    #[serde(default)]
    pub as_of_ms: u64,
}

/// Progress of a batch.
#[derive(Debug, Deserialize)]
pub struct Batch {
    pub action: String,
    pub status: String,
    #[serde(default)]
    pub stopped: bool,
    pub total: u64,
    #[serde(default)]
    pub at_least: bool,
    pub done: u64,
    pub failed: u64,
    #[serde(default)]
    pub errors: Vec<BatchFault>,
    pub note: Option<String>,
    /// The target of a migration.
    pub version: Option<String>,
    #[serde(default)]
    pub warnings: Vec<String>,
    #[serde(default)]
    pub warned: u64,
    #[serde(default)]
    pub skipped: u64,
    #[serde(default)]
    pub needed_consent: u64,
}

/// The warnings in the response to a redrive or rerun.
#[derive(Debug, Default, Deserialize)]
pub struct Warnings {
    pub warnings: Vec<String>,
}

/// The state of an execution.
#[derive(Debug, Deserialize)]
pub struct State {
    pub trace_id: Option<String>,
    pub schedule_id: Option<String>,
    /// Time of a delayed start, while the execution waits for it.
    pub start_at_ms: Option<u64>,
    pub cancel_reason: Option<String>,
    pub execution_id: String,
    pub run: u32,
    pub workflow: String,
    pub version: String,
    pub status: String,
    #[serde(default)]
    pub attention: u64,
    pub created_at_ms: u64,
    #[serde(default)]
    pub finished_at_ms: Option<u64>,
    #[serde(default)]
    pub error: Option<ErrorSummary>,
    #[serde(default)]
    pub internal_error: Option<ErrorSummary>,
    #[serde(default)]
    pub input: Option<Box<RawValue>>,
    #[serde(default)]
    pub output: Option<Box<RawValue>>,
    #[serde(default)]
    pub units: BTreeMap<String, Unit>,
    #[serde(default)]
    pub units_omitted: Option<u64>,
    #[serde(default)]
    pub waiting_for: Vec<String>,
    #[serde(default)]
    pub omitted: Vec<String>,
}

impl State {
    /// True if this run has finished.
    pub fn is_finished(&self) -> bool {
        !matches!(self.status.as_str(), "RUNNING" | "PAUSED")
    }
}

/// The state of a unit.
#[derive(Debug, Deserialize)]
pub struct Unit {
    pub status: String,
    pub attempt: u32,
    #[serde(default)]
    pub error: Option<ErrorSummary>,
    #[serde(default)]
    pub worker_id: Option<String>,
    #[serde(default)]
    pub scheduled_at_ms: Option<u64>,
    #[serde(default)]
    pub deadline_ms: Option<u64>,
    #[serde(default)]
    pub wake_at_ms: Option<u64>,
    #[serde(default)]
    pub finished_at_ms: Option<u64>,
}

/// A page of units.
#[derive(Debug, Deserialize)]
pub struct UnitPage {
    pub units: BTreeMap<String, Box<RawValue>>,
    #[serde(default)]
    pub next_cursor: Option<String>,
}

/// A page of a history.
#[derive(Debug, Deserialize)]
pub struct HistoryPage {
    pub execution_id: String,
    pub run: u32,
    pub events: Vec<Box<RawValue>>,
    #[serde(default)]
    pub next: Option<u64>,
    #[serde(default)]
    pub annotations: Vec<Box<RawValue>>,
}

/// A page of schedules, parsed or as JSON text.
#[derive(Debug, Serialize, Deserialize)]
pub struct SchedulePage<T> {
    pub schedules: Vec<T>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// A schedule.
#[derive(Debug, Deserialize)]
pub struct Schedule {
    pub schedule_id: String,
    pub workflow: String,
    pub version: Option<String>,
    pub input: Option<Box<RawValue>>,
    pub cron: Option<String>,
    pub timezone: Option<String>,
    pub interval: Option<String>,
    pub overlap: String,
    pub catch_up_window: Option<String>,
    pub jitter: Option<String>,
    pub paused: bool,
    pub fairness_key: Option<String>,
    pub priority: Option<u32>,
    pub revision: u64,
    pub updated_at_ms: u64,
    pub next_at_ms: Vec<u64>,
    pub running: Vec<String>,
    pub buffered_at_ms: Option<u64>,
    pub backlog: Vec<Backlog>,
    pub recent: Vec<Occurrence>,
    pub warnings: Vec<String>,
    pub change: Option<String>,
}

/// The remaining period of a backfill or catch-up.
#[derive(Debug, Deserialize)]
pub struct Backlog {
    pub cause: String,
    pub from_ms: u64,
    pub to_ms: u64,
}

/// An occurrence of a schedule, or several consecutive ones that were skipped.
#[derive(Debug, Deserialize)]
pub struct Occurrence {
    pub scheduled_at_ms: u64,
    pub through_ms: Option<u64>,
    pub cause: String,
    pub outcome: String,
    pub execution_id: Option<String>,
    pub reason: Option<String>,
    pub message: Option<String>,
}

/// All workers.
#[derive(Debug, Deserialize)]
pub struct Workers {
    pub workers: Vec<Worker>,
}

/// A worker, with the fields that older nodes omit.
#[derive(Debug, Deserialize)]
pub struct Worker {
    #[serde(flatten)]
    pub summary: WorkerSummary,
    #[serde(default)]
    pub recent_results: u64,
    #[serde(default)]
    pub recent_failures: u64,
    pub slots: Option<u64>,
    #[serde(default)]
    pub drained: bool,
}

/// The response to a poll with `max_tasks`.
#[derive(Debug, Deserialize)]
pub struct Tasks {
    pub tasks: Vec<Task>,
}

/// A task dispatched to this worker.
#[derive(Debug, Deserialize)]
pub struct Task {
    pub token: String,
    pub execution_id: String,
    pub step_id: String,
    pub task_name: String,
    pub input: Box<RawValue>,
    pub idempotency_key: String,
    pub attempt: u32,
    #[serde(default)]
    pub redelivery: bool,
    pub traceparent: Option<String>,
    /// Longest allowed time between task heartbeats.
    #[serde(default)]
    pub heartbeat_timeout_ms: Option<u64>,
}

/// Acknowledgement of a task result.
#[derive(Debug, Deserialize)]
pub struct ResultResponse {
    pub accepted: bool,
    #[serde(default)]
    pub reason: Option<String>,
}

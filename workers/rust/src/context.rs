//! State shared between a handler and its worker.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use orbit_wire::worker as proto;
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::deferral::Deferral;
use crate::{Failure, json};

/// The cause of a handler's cancellation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CancelReason {
    /// The attempt's timeout expired.
    Timeout,
    /// The node cancelled the task, for example because its execution was cancelled.
    Requested,
    /// The grace period ended, or a node refused the worker.
    Shutdown,
}

/// Metadata of one delivery of a task.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Task {
    /// Task name.
    pub name: String,
    /// Task version.
    pub version: String,
    /// Id of the execution.
    pub execution_id: String,
    /// Run of the execution, from 1.
    pub run: u32,
    /// Workflow name.
    pub workflow: String,
    /// Workflow version.
    pub workflow_version: String,
    /// Key of the unit, such as `ship[3]`.
    pub step_id: String,
    /// The same for all attempts and deliveries. Pass it to the system that has the side effect.
    pub idempotency_key: String,
    /// Attempt number, from 1.
    pub attempt: u32,
    /// True if this attempt may have been delivered before.
    pub redelivery: bool,
    /// Time at which the worker cancels the handler.
    pub deadline: Option<Instant>,
    /// W3C trace context of this attempt.
    pub traceparent: Option<String>,
    pub(crate) last_details: Option<Bytes>,
}

impl Task {
    pub(crate) fn received(task: proto::Task) -> Self {
        Self {
            name: task.task_name,
            version: task.contract_version,
            execution_id: task.execution_id,
            run: task.run,
            workflow: task.workflow,
            workflow_version: task.workflow_version,
            step_id: task.step_id,
            idempotency_key: task.idempotency_key,
            attempt: task.attempt,
            redelivery: task.redelivery,
            deadline: task.timeout_ms.and_then(|ms| Instant::now().checked_add(Duration::from_millis(ms))),
            traceparent: task.traceparent,
            last_details: task.last_heartbeat_details,
        }
    }
}

/// A handler's access to its task. Clones refer to the same task.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Context {
    pub(crate) task: Arc<Task>,
    cancellation: CancellationToken,
    pub(crate) shutdown: CancellationToken,
    pub(crate) payload_limit: usize,
    progress: Arc<Mutex<Progress>>,
}

#[derive(Debug, Default)]
pub(crate) struct Progress {
    pub(crate) details: Option<Bytes>,
    pub(crate) heartbeat_due: bool,
    /// Start of the handler's current poll, if it is being polled.
    pub(crate) polled_at: Option<Instant>,
    pub(crate) deferral: Deferral,
    cancel_reason: Option<CancelReason>,
}

impl Context {
    pub(crate) fn new(task: Task, payload_limit: usize) -> Self {
        let (cancellation, shutdown) = (CancellationToken::new(), CancellationToken::new());
        Self { task: Arc::new(task), cancellation, shutdown, payload_limit, progress: Arc::default() }
    }

    pub(crate) fn cancel(&self, reason: CancelReason) {
        if reason == CancelReason::Shutdown {
            self.shutdown.cancel();
        }
        self.progress().cancel_reason.get_or_insert(reason);
        self.cancellation.cancel();
    }

    pub(crate) fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The task's metadata.
    pub fn task(&self) -> &Task {
        &self.task
    }

    /// Reports that the task is alive. Frequent calls are coalesced.
    pub fn heartbeat(&self) {
        self.progress().heartbeat_due = true;
    }

    /// Sends a heartbeat with a checkpoint for the next delivery. Fails if the details are not JSON or are too large.
    pub fn heartbeat_with(&self, details: impl Serialize) -> Result<(), Failure> {
        let (details, limit) = (json::encode(details)?, self.payload_limit);
        if details.len() > limit {
            return Err(format!("heartbeat details have {} bytes; the limit is {limit}", details.len()).into());
        }
        self.progress().details = Some(details.into());
        self.heartbeat();
        Ok(())
    }

    /// The last heartbeat details of an earlier delivery.
    pub fn last_details<T: DeserializeOwned>(&self) -> serde_json::Result<Option<T>> {
        self.task.last_details.as_deref().map(serde_json::from_slice).transpose()
    }

    /// True after a cancel, a timeout or the shutdown grace period. Blocking code should check it.
    pub fn is_cancelled(&self) -> bool {
        self.cancellation.is_cancelled()
    }

    /// Waits until the task is cancelled. The handler is then polled once more before it is dropped.
    pub async fn cancelled(&self) {
        self.cancellation.cancelled().await;
    }

    /// The first reason for which the task was cancelled.
    pub fn cancel_reason(&self) -> Option<CancelReason> {
        self.progress().cancel_reason
    }

    /// True once the worker's grace period has begun. The task is not cancelled until that ends.
    pub fn is_shutting_down(&self) -> bool {
        self.shutdown.is_cancelled()
    }

    /// Waits until the worker's grace period begins. This is the time to save a checkpoint.
    pub async fn shutting_down(&self) {
        self.shutdown.cancelled().await;
    }
}

//! Runs a handler without a node, or whole workflows on a throwaway node.

use std::sync::Arc;

use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

pub use crate::dev_node::DevNode;
use crate::handler::{DEFAULT_PAYLOAD_LIMIT, invoke};
use crate::{CancelReason, Context, Failure, Task, json};

/// A simulated delivery. By default it is attempt 1, with the idempotency key and completion token `test`.
#[derive(Debug)]
#[non_exhaustive]
#[must_use]
pub struct TestTask(Context);

impl Default for TestTask {
    fn default() -> Self {
        let task = Task { run: 1, attempt: 1, idempotency_key: "test".into(), ..Task::default() };
        Self(Context::new(task, DEFAULT_PAYLOAD_LIMIT))
    }
}

impl TestTask {
    /// Changes the task's metadata.
    pub fn with(mut self, change: impl FnOnce(&mut Task)) -> Self {
        change(Arc::make_mut(&mut self.0.task));
        self
    }

    /// Sets the heartbeat details of an earlier delivery.
    pub fn last_details(self, details: impl Into<Value>) -> Self {
        self.with(|task| task.last_details = Some(details.into().to_string().into()))
    }

    /// Cancels the task, before or during [`run`](Self::run).
    pub fn cancel(&self) {
        self.cancel_with(CancelReason::Requested);
    }

    /// Like [`cancel`](Self::cancel), with another reason than [`CancelReason::Requested`].
    pub fn cancel_with(&self, reason: CancelReason) {
        self.0.cancel(reason);
    }

    /// Signals the start of the grace period, without cancelling the task.
    pub fn shut_down(&self) {
        self.0.shutdown.cancel();
    }

    /// The latest heartbeat details that the handler sent.
    pub fn details(&self) -> Option<Value> {
        serde_json::from_slice(self.0.progress().details.as_ref()?).ok()
    }

    /// True if the handler has deferred the task. [`run`](Self::run) then returns null, unless the handler fails.
    pub fn is_deferred(&self) -> bool {
        self.0.is_deferred()
    }

    /// Runs the handler, and returns the JSON output or the failure that a worker would report.
    pub async fn run<I, O, F>(
        &self,
        handler: impl FnOnce(I, Context) -> F,
        input: impl Serialize,
    ) -> Result<Value, Failure>
    where
        I: DeserializeOwned,
        O: Serialize,
        F: Future<Output = Result<O, Failure>>,
    {
        let output = invoke(handler, json::encode(input)?.into(), self.0.clone()).await?;
        Ok(serde_json::from_slice(&output)?)
    }
}

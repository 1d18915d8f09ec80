//! The builder that starts an execution.

use std::time::Duration;

use futures::future::BoxFuture;
use orbit_wire::api::{SignalExecutionRequest, SignalStart, StartExecutionRequest, StartExecutionResponse};
use serde::{Serialize, de::DeserializeOwned};
use tonic::metadata::MetadataMap;
use tonic::{Extensions, Request};
use uuid::Uuid;

use super::{Client, Execution, SignalAndWait};
use crate::{Error, json};

/// The start is unconfirmed while it waits, so a longer wait is a request of its own.
const FIRST_WAIT_MS: u64 = 2_000;

/// A request to start an execution, from [`Client::start`].
#[derive(Debug)]
#[non_exhaustive]
#[must_use = "the execution starts only when this is awaited"]
pub struct Start {
    client: Client,
    request: StartExecutionRequest,
    input: serde_json::Result<Vec<u8>>,
    metadata: MetadataMap,
    /// A generated id cannot have run before a restore, so the node's warning does not apply to it.
    has_chosen_id: bool,
}

impl Start {
    pub(super) fn new(client: Client, workflow: &str, input: serde_json::Result<Vec<u8>>) -> Self {
        let execution_id = Some(Uuid::now_v7().to_string());
        let request = StartExecutionRequest { workflow: workflow.into(), execution_id, ..Default::default() };
        Self { client, request, input, metadata: MetadataMap::new(), has_chosen_id: false }
    }

    /// Sets the execution id; the default is a UUID. Repeating a start with the same id and input has no effect.
    pub fn id(mut self, id: impl Into<String>) -> Self {
        self.request.execution_id = Some(id.into());
        self.has_chosen_id = true;
        self
    }

    /// Selects a workflow version instead of the latest.
    pub fn version(mut self, version: impl Into<String>) -> Self {
        self.request.version = Some(version.into());
        self
    }

    /// Sets the priority, from 1 (highest) to 5. The default is 3.
    pub fn priority(mut self, priority: u32) -> Self {
        self.request.priority = Some(priority);
        self
    }

    /// Groups tasks for round-robin dispatch within a priority.
    pub fn fairness_key(mut self, key: impl Into<String>) -> Self {
        self.request.fairness_key = Some(key.into());
        self
    }

    /// Delays the first step until this Unix time. The execution exists at once. Nodes up to 0.7.0 ignore the delay.
    pub fn at_ms(mut self, time: u64) -> Self {
        self.request.start_at_ms = Some(time);
        self
    }

    /// Like [`at_ms`](Self::at_ms), with a delay from the node's current time.
    pub fn after(mut self, delay: Duration) -> Self {
        self.request.start_after_ms = Some(delay.as_millis().try_into().unwrap_or(u64::MAX));
        self
    }

    /// Passes on the caller's W3C trace context. An invalid value is ignored.
    pub fn traceparent(mut self, traceparent: &str) -> Self {
        if let Ok(value) = traceparent.parse() {
            self.metadata.insert("traceparent", value);
        }
        self
    }

    /// Starts the execution and waits for its [result](Execution::result), in one request if it is short.
    /// Dropping the future does not cancel the execution, so set an [`id`](Self::id) to find it again.
    pub async fn result<T: DeserializeOwned>(self) -> Result<T, Error> {
        let message = StartExecutionRequest { input: self.input?.into(), ..self.request };
        let id = message.execution_id.clone().unwrap_or_default();
        let waiting = StartExecutionRequest { wait_ms: Some(FIRST_WAIT_MS), ..message.clone() };
        let waiting = Request::from_parts(self.metadata.clone(), Extensions::new(), waiting);
        let reply = match rpc!(self.client, start_execution, waiting, WithAge) {
            // A node refuses the whole request if the caller may not read.
            Err(error) if error.code() == Some("FORBIDDEN") => send(&self.client, self.metadata, message).await,
            reply => reply,
        };
        let reply = reply.map_err(|error| explain(error, &id))?;
        if self.has_chosen_id {
            log_warning(&reply);
        }
        let result = result_of(&self.client, reply).await;
        result.map_err(|error| error.with_note(&format!("execution {id} has started")))
    }

    /// Sends a signal, and atomically starts the execution first if its [`id`](Self::id) does not exist.
    /// It cannot be combined with a delay. Nodes up to 0.8.0 ignore the priority and the fairness key.
    pub async fn signal(self, name: &str, payload: impl Serialize) -> Result<Execution, Error> {
        self.signal_once(name, payload, &Uuid::now_v7().to_string()).await
    }

    /// Like [`signal`](Self::signal), unless a signal with the same `dedup_id` was sent before.
    pub async fn signal_once(self, name: &str, payload: impl Serialize, dedup_id: &str) -> Result<Execution, Error> {
        let client = self.client.clone();
        let mut request = self.into_signal(name, payload)?;
        request.get_mut().dedup_id = Some(dedup_id.into());
        let reply = rpc!(client, signal_execution, request)?;
        Ok(Execution { created: reply.created(), id: reply.execution_id, client })
    }

    /// Like [`signal`](Self::signal), but awaiting the result gives the reply to the signal.
    pub fn signal_and_wait<T: DeserializeOwned>(self, name: &str, payload: impl Serialize) -> SignalAndWait<T> {
        SignalAndWait::new(self.client.clone(), self.into_signal(name, payload))
    }

    fn into_signal(self, name: &str, payload: impl Serialize) -> Result<Request<SignalExecutionRequest>, Error> {
        let StartExecutionRequest { workflow, version, execution_id, priority, fairness_key, .. } = self.request;
        if self.request.start_at_ms.is_some() || self.request.start_after_ms.is_some() {
            return Err(Error::Setup("a signal-with-start cannot be delayed".into()));
        }
        let message = SignalExecutionRequest {
            execution_id: execution_id.unwrap_or_default(),
            signal: name.into(),
            payload: json::encode(payload)?.into(),
            dedup_id: None,
            start: Some(SignalStart { workflow, version, input: self.input?.into(), fairness_key, priority }),
        };
        Ok(Request::from_parts(self.metadata, Extensions::new(), message))
    }
}

async fn send(
    client: &Client,
    metadata: MetadataMap,
    message: StartExecutionRequest,
) -> Result<StartExecutionResponse, Error> {
    rpc!(client, start_execution, Request::from_parts(metadata, Extensions::new(), message))
}

async fn result_of<T: DeserializeOwned>(client: &Client, reply: StartExecutionResponse) -> Result<T, Error> {
    let execution = client.execution(reply.execution_id);
    if let Some(state) = reply.state
        && let Some(output) = execution.result_in(&state.state).await?
    {
        return Ok(output);
    }
    execution.result().await
}

/// Names the execution in an error after which one of the attempts may have started it.
fn explain(error: Error, id: &str) -> Error {
    match error.code() {
        None | Some("OUTCOME_UNKNOWN" | "NO_LEADER" | "OVERLOADED" | "INTERNAL" | "STORAGE_ERROR") => {
            error.with_note(&format!("execution {id} may have started"))
        }
        Some(_) => error,
    }
}

fn log_warning(reply: &StartExecutionResponse) {
    if let Some(warning) = &reply.warning {
        tracing::warn!("{warning}");
    }
}

impl IntoFuture for Start {
    type Output = Result<Execution, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let message = StartExecutionRequest { input: self.input?.into(), ..self.request };
            let reply = send(&self.client, self.metadata, message).await?;
            if self.has_chosen_id {
                log_warning(&reply);
            }
            Ok(Execution { created: reply.created, id: reply.execution_id, client: self.client })
        })
    }
}

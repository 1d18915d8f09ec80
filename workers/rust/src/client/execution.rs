//! Requests about one execution.

use std::time::Duration;

use orbit_wire::api::payload_service_client::PayloadServiceClient;
use orbit_wire::api::{
    CancelExecutionRequest, GetPayloadRequest, QueryExecutionRequest, SignalExecutionRequest, WaitExecutionRequest,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, value::RawValue};
use uuid::Uuid;

use super::{Client, api};
use crate::Error;

/// Duration of one long poll. It must be shorter than the timeout of an attempt.
const WAIT_MS: u64 = 10_000;

/// A handle for one execution, across all its runs.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Execution {
    pub(super) client: Client,
    pub(super) id: String,
}

#[derive(Deserialize)]
struct State {
    status: String,
    run: u32,
    output: Option<Box<RawValue>>,
    error: Option<StateError>,
    #[serde(default)]
    omitted: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct StateError {
    code: Option<String>,
    message: String,
    details: Value,
}

impl Execution {
    /// The execution id.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Sends a signal. It is delivered once, even if the client has to retry.
    pub async fn signal(&self, name: &str, payload: impl Serialize) -> Result<(), Error> {
        self.signal_once(name, payload, &Uuid::now_v7().to_string()).await
    }

    /// Sends a signal unless one with the same `dedup_id` was sent before.
    pub async fn signal_once(&self, name: &str, payload: impl Serialize, dedup_id: &str) -> Result<(), Error> {
        let request = &SignalExecutionRequest {
            execution_id: self.id.clone(),
            signal: name.into(),
            payload: serde_json::to_vec(&payload)?.into(),
            dedup_id: Some(dedup_id.into()),
            start: None,
        };
        self.client.call(|channel| async { api(channel).signal_execution(request.clone()).await }).await.map(drop)
    }

    /// The current value of one of the workflow's queries.
    pub async fn query<T: DeserializeOwned>(&self, name: &str) -> Result<T, Error> {
        let request = &QueryExecutionRequest { execution_id: self.id.clone(), query: name.into(), wait_ms: None };
        let reply = self.client.call(|channel| async { api(channel).query_execution(request.clone()).await }).await?;
        if !reply.omitted.is_empty() {
            let message = format!("the value of query {name} is too large");
            return Err(Error::Request { code: "PAYLOAD_TOO_LARGE".into(), message });
        }
        Ok(serde_json::from_slice(&reply.value)?)
    }

    /// Asks the execution to stop and run its compensations. It does not wait for them.
    pub async fn cancel(&self, reason: &str) -> Result<(), Error> {
        let request = &CancelExecutionRequest { execution_id: self.id.clone(), reason: reason.into(), force: false };
        self.client.call(|channel| async { api(channel).cancel_execution(request.clone()).await }).await.map(drop)
    }

    /// Waits for the last run to end and returns its output, or [`Error::Execution`] if it did not complete.
    pub async fn result<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let request = &WaitExecutionRequest { execution_id: self.id.clone(), timeout_ms: Some(WAIT_MS) };
        loop {
            let wait = |channel| async { api(channel).wait_execution(request.clone()).await };
            let state: State = serde_json::from_slice(&self.client.call(wait).await?.state)?;
            match state.status.as_str() {
                "COMPLETED" => return self.output(state).await,
                "FAILED" | "CANCELLED" | "TIMED_OUT" => {
                    let StateError { code, message, details } = state.error.unwrap_or_default();
                    let code = code.unwrap_or_else(|| state.status.clone());
                    return Err(Error::Execution { status: state.status, code, message, details });
                }
                // A draining node answers immediately.
                _ => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    }

    async fn output<T: DeserializeOwned>(&self, state: State) -> Result<T, Error> {
        if !state.omitted.iter().any(|field| field == "output") {
            return Ok(serde_json::from_str(state.output.as_deref().map_or("null", RawValue::get))?);
        }
        let request = &GetPayloadRequest { execution_id: self.id.clone(), run: Some(state.run) };
        let get = |channel| async {
            PayloadServiceClient::new(channel).max_decoding_message_size(usize::MAX).get_output(request.clone()).await
        };
        Ok(serde_json::from_slice(&self.client.call(get).await?.payload)?)
    }
}

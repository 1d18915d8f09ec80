//! Requests about one execution.

use std::time::Duration;

use orbit_wire::api::payload_service_client::PayloadServiceClient;
use orbit_wire::api::{
    CancelExecutionRequest, DeleteExecutionRequest, GetExecutionRequest, GetHistoryRequest, GetPayloadRequest,
    PauseExecutionRequest, QueryExecutionRequest, ResumeExecutionRequest, SignalExecutionRequest, WaitExecutionRequest,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, value::RawValue};
use uuid::Uuid;

use super::{Client, Listing, Redrive, Retry, SignalAndWait};
use crate::{Error, json};

/// Duration of one long poll. It must be shorter than the timeout of an attempt.
pub(super) const WAIT_MS: u64 = 10_000;
/// The pause before the next poll, because a draining node answers immediately.
pub(super) const POLL_PAUSE: Duration = Duration::from_millis(50);

/// A handle for one execution, across all its runs.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Execution {
    pub(super) client: Client,
    pub(super) id: String,
    pub(super) created: bool,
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

    /// True if the request that returned this handle started the execution.
    /// It is false if an earlier request did, including an attempt whose response was lost.
    pub fn created(&self) -> bool {
        self.created
    }

    /// The current state of the latest run, as `GET /v1/executions/{id}` returns it.
    pub async fn state(&self) -> Result<Value, Error> {
        let request = GetExecutionRequest { execution_id: self.id.clone(), run: None };
        Ok(serde_json::from_slice(&rpc!(self.client, get_execution, request)?.state)?)
    }

    /// The events of a run, oldest first. `None` selects the latest run.
    pub fn history(&self, run: Option<u32>) -> Listing<Value> {
        let client = self.client.clone();
        Listing::new(GetHistoryRequest { execution_id: self.id.clone(), run, ..Default::default() }, move |request| {
            let client = client.clone();
            async move {
                let page = rpc!(client, get_history, request.clone())?;
                let events = page.events.iter().map(|event| serde_json::from_slice(event)).collect::<Result<_, _>>()?;
                // Stay on this run, even if another starts between two pages.
                let next = page.next.map(|from| GetHistoryRequest { from: Some(from), run: Some(page.run), ..request });
                Ok((events, next))
            }
        })
    }

    /// Stops the workflow from advancing. Signals and task results are still recorded.
    pub async fn pause(&self) -> Result<(), Error> {
        rpc!(self.client, pause_execution, PauseExecutionRequest { execution_id: self.id.clone() }).map(drop)
    }

    /// Continues a paused execution.
    pub async fn resume(&self) -> Result<(), Error> {
        rpc!(self.client, resume_execution, ResumeExecutionRequest { execution_id: self.id.clone() }).map(drop)
    }

    /// Prepares to continue from the point of failure. The request is retried only if it certainly had no effect.
    pub fn redrive(&self) -> Redrive {
        Redrive::new(self.clone())
    }

    /// Deletes a finished execution and frees its id. The request is retried only if it certainly had no effect.
    pub async fn delete(&self) -> Result<(), Error> {
        let request = DeleteExecutionRequest { execution_id: self.id.clone(), with_children: false };
        rpc!(self.client, delete_execution, request, IfUnapplied).map(drop)
    }

    /// Sends a signal. It is delivered once, even if the client has to retry.
    pub async fn signal(&self, name: &str, payload: impl Serialize) -> Result<(), Error> {
        self.signal_once(name, payload, &Uuid::now_v7().to_string()).await
    }

    /// Sends a signal unless one with the same `dedup_id` was sent before.
    pub async fn signal_once(&self, name: &str, payload: impl Serialize, dedup_id: &str) -> Result<(), Error> {
        let request = SignalExecutionRequest { dedup_id: Some(dedup_id.into()), ..self.signal_request(name, payload)? };
        rpc!(self.client, signal_execution, request).map(drop)
    }

    /// Prepares a signal. Await the result to send it and get its reply.
    pub fn signal_and_wait<T: DeserializeOwned>(&self, name: &str, payload: impl Serialize) -> SignalAndWait<T> {
        SignalAndWait::new(self.client.clone(), self.signal_request(name, payload).map(tonic::Request::new))
    }

    fn signal_request(&self, name: &str, payload: impl Serialize) -> Result<SignalExecutionRequest, Error> {
        Ok(SignalExecutionRequest {
            execution_id: self.id.clone(),
            signal: name.into(),
            payload: json::encode(payload)?.into(),
            dedup_id: None,
            start: None,
        })
    }

    /// The current value of one of the workflow's queries.
    pub async fn query<T: DeserializeOwned>(&self, name: &str) -> Result<T, Error> {
        let request = QueryExecutionRequest { execution_id: self.id.clone(), query: name.into(), ..Default::default() };
        let reply = rpc!(self.client, query_execution, request)?;
        if !reply.omitted.is_empty() {
            let message = format!("the value of query {name} is too large");
            return Err(Error::Request { code: "PAYLOAD_TOO_LARGE".into(), message });
        }
        Ok(serde_json::from_slice(&reply.value)?)
    }

    /// Asks the execution to stop and run its compensations. It does not wait for them.
    pub async fn cancel(&self, reason: &str) -> Result<(), Error> {
        let request = CancelExecutionRequest { execution_id: self.id.clone(), reason: reason.into(), force: false };
        rpc!(self.client, cancel_execution, request).map(drop)
    }

    /// Waits for the last run to end and returns its output, or [`Error::Execution`] if it did not complete.
    pub async fn result<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let request = &WaitExecutionRequest { execution_id: self.id.clone(), timeout_ms: Some(WAIT_MS), follow: false };
        loop {
            let state = rpc!(self.client, wait_execution, request.clone())?.state;
            if let Some(output) = self.result_in(&state).await? {
                return Ok(output);
            }
            tokio::time::sleep(POLL_PAUSE).await;
        }
    }

    /// The result in a state, or `None` if the execution is unfinished.
    pub(super) async fn result_in<T: DeserializeOwned>(&self, state: &[u8]) -> Result<Option<T>, Error> {
        let state: State = serde_json::from_slice(state)?;
        match state.status.as_str() {
            "COMPLETED" => self.output(state).await.map(Some),
            "FAILED" | "CANCELLED" | "TIMED_OUT" => {
                let StateError { code, message, details } = state.error.unwrap_or_default();
                let code = code.unwrap_or_else(|| state.status.clone());
                Err(Error::Execution { status: state.status, code, message, details })
            }
            _ => Ok(None),
        }
    }

    async fn output<T: DeserializeOwned>(&self, state: State) -> Result<T, Error> {
        if !state.omitted.iter().any(|field| field == "output") {
            return Ok(serde_json::from_str(state.output.as_deref().map_or("null", RawValue::get))?);
        }
        let request = GetPayloadRequest { execution_id: self.id.clone(), run: Some(state.run) };
        let get = |channel, request| async {
            PayloadServiceClient::new(channel).max_decoding_message_size(usize::MAX).get_output(request).await
        };
        Ok(serde_json::from_slice(
            &self.client.send(Retry::Idempotent, tonic::Request::new(request), get).await?.payload,
        )?)
    }
}

//! gRPC connections to the nodes, shared by all callers.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::num::NonZeroU32;
use std::time::Duration;

use bytes::Bytes;
use orbit_client as client;
use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use orbit_wire::api::{
    ExecutionState, GetHistoryRequest, LimitSettings, RegisterWorkflowsRequest, SetLimitRequest, StartExecutionRequest,
    WaitExecutionRequest,
};
use orbit_wire::worker::worker_service_client::WorkerServiceClient;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use tonic::metadata::AsciiMetadataValue;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use super::documents::Document;
use super::target::Target;
use super::{Error, Variant};

/// Number of callers that share a connection.
const CALLERS_PER_CONNECTION: u32 = 128;
/// Timeout of one long poll.
const WAIT: Duration = Duration::from_secs(60);
/// The pause before a read is retried.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Maximum size of a gRPC message. A node's responses are at most 3 MiB.
const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// Adds the token to each call.
#[derive(Clone)]
pub(super) struct Credential(Option<AsciiMetadataValue>);

impl Interceptor for Credential {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(value) = &self.0 {
            request.metadata_mut().insert("authorization", value.clone());
        }
        Ok(request)
    }
}

type Api = OrbitServiceClient<InterceptedService<Channel, Credential>>;
pub(super) type Workers = WorkerServiceClient<InterceptedService<Channel, Credential>>;

/// The gRPC connections to all nodes. Clones share the same connections.
#[derive(Clone)]
pub(super) struct Connection {
    channels: Vec<Channel>,
    credential: Credential,
    fairness_keys: Option<NonZeroU32>,
}

/// A client of the public API on one of the connections, and the number of fairness keys that it uses.
#[derive(Clone)]
pub(super) struct Caller(Api, Option<NonZeroU32>);

/// Failure to start an execution.
pub(super) enum StartError {
    /// The failure is temporary, so the start should be retried.
    Busy,
    Refused(Box<Status>),
}

impl Connection {
    pub(super) async fn open(node: &Target, callers: u32) -> Result<Self, Error> {
        let mut channels = Vec::new();
        for _ in 0..callers.div_ceil(CALLERS_PER_CONNECTION).max(1) {
            for grpc in &node.grpc {
                channels.push(endpoint(node, grpc)?.tcp_nodelay(true).connect().await?);
            }
        }
        let bearer = node
            .credentials
            .token()
            .map_err(client::Error::Credentials)?
            .map(|token| format!("Bearer {token}").parse());
        let value = bearer.transpose().map_err(|_| Error::Node("the token is not a valid header value".to_owned()))?;
        Ok(Self { channels, credential: Credential(value), fairness_keys: None })
    }

    /// Gives each start a fairness key, if the variant asks for that.
    pub(super) fn with_keys(self, variant: Variant) -> Self {
        Self { fairness_keys: if let Variant::Keys(count) = variant { Some(count) } else { None }, ..self }
    }

    /// The API client for the caller with this index.
    pub(super) fn caller(&self, number: u32) -> Caller {
        let channel = self.channels[number as usize % self.channels.len()].clone();
        let api = OrbitServiceClient::with_interceptor(channel, self.credential.clone());
        Caller(api.max_decoding_message_size(MESSAGE_BYTES_MAX), self.fairness_keys)
    }

    /// A client of the worker API, for the node with this index.
    pub(super) fn workers(&self, node: usize) -> Workers {
        // The first channels are one per node, in node order.
        let channel = self.channels[node].clone();
        let workers = WorkerServiceClient::with_interceptor(channel, self.credential.clone());
        workers.max_decoding_message_size(MESSAGE_BYTES_MAX)
    }
}

fn endpoint(node: &Target, address: &str) -> Result<Endpoint, Error> {
    if !node.tls {
        return Ok(Endpoint::from_shared(format!("http://{address}"))?);
    }
    let tls = node.credentials.tls_files().load_for_tonic();
    Ok(Endpoint::from_shared(format!("https://{address}"))?.tls_config(tls.map_err(client::Error::Credentials)?)?)
}

impl Caller {
    pub(super) async fn register(&mut self, document: &Document) -> Result<(), Error> {
        let request = RegisterWorkflowsRequest { source: document.source.clone(), format: "yaml".to_owned() };
        self.0.register_workflows(request).await.map(drop).map_err(Error::call("registering a workflow"))
    }

    pub(super) async fn limit_all_tasks(&mut self) -> Result<(), Error> {
        let settings = LimitSettings { task: Some("*".to_owned()), concurrency: Some(1_000_000), ..Default::default() };
        let request = SetLimitRequest { name: "bench".to_owned(), settings: Some(settings), ..Default::default() };
        self.0.set_limit(request).await.map(drop).map_err(Error::call("setting a limit"))
    }

    /// Returns the final status, if the call `waits` and the node supports that.
    pub(super) async fn start(
        &mut self,
        workflow: &str,
        id: &str,
        input: Bytes,
        waits: bool,
    ) -> Result<Option<String>, StartError> {
        let request = StartExecutionRequest {
            workflow: workflow.to_owned(),
            input,
            execution_id: Some(id.to_owned()),
            fairness_key: self.1.map(|count| {
                let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(id);
                format!("tenant-{}", hash % u64::from(count.get()))
            }),
            wait_ms: u64::try_from(WAIT.as_millis()).ok().filter(|_| waits),
            ..StartExecutionRequest::default()
        };
        let state = self.0.start_execution(request).await.map(|response| response.into_inner().state);
        state.map(|state| Some(state?.summary?.status).filter(|status| status != "RUNNING")).map_err(
            |status| match code(&status) {
                "OVERLOADED" | "NO_LEADER" | "OUTCOME_UNKNOWN" => StartError::Busy,
                _ => StartError::Refused(Box::new(status)),
            },
        )
    }

    /// Waits for an execution to finish, and returns its status.
    pub(super) async fn end(&mut self, id: &str) -> Result<String, Box<Status>> {
        loop {
            let timeout_ms = u64::try_from(WAIT.as_millis()).ok();
            let request = WaitExecutionRequest { execution_id: id.to_owned(), timeout_ms, follow: false };
            match self.0.wait_execution(request).await.map(tonic::Response::into_inner) {
                Ok(ExecutionState { summary: Some(summary), .. }) if summary.status != "RUNNING" => {
                    return Ok(summary.status);
                }
                Ok(_) => {}
                Err(status) if is_transient(&status) => sleep(RETRY_DELAY).await,
                Err(status) => return Err(Box::new(status)),
            }
        }
    }

    /// All events of an execution.
    pub(super) async fn history(&mut self, id: &str) -> Result<Vec<Value>, Error> {
        let (mut events, mut from) = (Vec::new(), Some(1));
        while from.is_some() {
            let request =
                GetHistoryRequest { execution_id: id.to_owned(), from, limit: Some(10_000), ..Default::default() };
            let page = retry(|| {
                let (mut api, request) = (self.0.clone(), request.clone());
                async move { api.get_history(request).await }
            });
            let page = page.await.map_err(Error::call("reading a history"))?.into_inner();
            events.extend(page.events.iter().filter_map(|event| serde_json::from_slice::<Value>(event).ok()));
            from = page.next;
        }
        Ok(events)
    }
}

/// Repeats a read that fails transiently, for up to [`WAIT`].
async fn retry<T, F: Future<Output = Result<T, Status>>>(mut read: impl FnMut() -> F) -> Result<T, Status> {
    let deadline = Instant::now() + WAIT;
    loop {
        match read().await {
            Err(status) if is_transient(&status) && Instant::now() < deadline => sleep(RETRY_DELAY).await,
            result => return result,
        }
    }
}

fn is_transient(status: &Status) -> bool {
    matches!(code(status), "OVERLOADED" | "NO_LEADER")
}

/// The Orbit error code in a gRPC status.
fn code(status: &Status) -> &str {
    status.metadata().get("orbit-error-code").and_then(|value| value.to_str().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::future::ready;
    use std::iter::repeat;

    use super::*;

    /// Runs a retried read whose first attempts fail with `codes`. Returns its final error code, or `None` if it
    /// succeeds.
    async fn outcome(mut codes: impl Iterator<Item = &'static str>) -> Option<String> {
        let failure = |code| {
            let mut status = Status::unknown("");
            status.metadata_mut().insert("orbit-error-code", AsciiMetadataValue::from_static(code));
            Err(status)
        };
        let result = retry(|| ready(codes.next().map_or(Ok(()), failure))).await;
        result.err().map(|status| code(&status).to_owned())
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_is_retried_after_transient_errors_for_a_limited_time() {
        assert_eq!(outcome(["NO_LEADER", "OVERLOADED"].into_iter()).await, None);
        assert_eq!(outcome(["NO_LEADER", "NOT_FOUND"].into_iter()).await.unwrap(), "NOT_FOUND");
        assert_eq!(outcome(repeat("NO_LEADER")).await.unwrap(), "NO_LEADER");
    }
}

//! The client and its retry loop.

mod execution;
mod start;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orbit_wire::api::RegisterWorkflowsRequest;
use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use serde::Serialize;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Response, Status};

pub use self::execution::Execution;
pub use self::start::Start;
use crate::backoff::Backoff;
use crate::connection::{Channel, Connection, Node};
use crate::error::{Error, is_transient, retry_after};

const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(20);

/// Starts and controls executions. Clones share their connections.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Client {
    channels: Arc<[Channel]>,
    current: Arc<AtomicUsize>,
    retry_for: Duration,
}

impl Client {
    /// Takes comma-separated gRPC addresses, or a [`Connection`]. It connects on first use.
    ///
    /// # Panics
    /// Outside a Tokio runtime.
    pub fn new(connection: impl Into<Connection>) -> Result<Self, Error> {
        let channels = connection.into().nodes()?.iter().map(Node::channel).collect();
        Ok(Self { channels, current: Arc::default(), retry_for: Duration::from_secs(30) })
    }

    /// Limits the retries of a request after a transient error. The default is 30 s.
    #[must_use]
    pub fn retry_for(self, retry_for: Duration) -> Self {
        Self { retry_for, ..self }
    }

    /// Registers the workflows of a YAML or JSON source. Deploying the same content again has no effect.
    pub async fn deploy(&self, source: &str) -> Result<(), Error> {
        let request = &RegisterWorkflowsRequest { source: source.into(), format: "yaml".into() };
        self.call(|channel| async { api(channel).register_workflows(request.clone()).await }).await.map(drop)
    }

    /// Prepares the start of an execution, whose input must be a JSON object. Await the result to send it.
    pub fn start(&self, workflow: &str, input: impl Serialize) -> Start {
        Start::new(self.clone(), workflow, serde_json::to_vec(&input))
    }

    /// A handle for an existing execution. Sends no request.
    pub fn execution(&self, id: impl Into<String>) -> Execution {
        Execution { client: self.clone(), id: id.into() }
    }

    /// Sends an idempotent request, and retries it on the next node after a transient error.
    async fn call<T, F>(&self, send: impl Fn(Channel) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let (mut backoff, mut first_failure) = (Backoff::default(), None);
        loop {
            let node = self.current.load(Ordering::Relaxed);
            let status = match timeout(ATTEMPT_TIMEOUT, send(self.channels[node].clone())).await {
                Ok(Ok(response)) => return Ok(response.into_inner()),
                Ok(Err(status)) if is_transient(&status) => status,
                Ok(Err(status)) => return Err(Error::from_status(&status)),
                Err(_) => Status::deadline_exceeded("the node did not answer"),
            };
            // A concurrent request may have moved on already.
            let next = (node + 1) % self.channels.len();
            let _ = self.current.compare_exchange(node, next, Ordering::Relaxed, Ordering::Relaxed);
            if first_failure.get_or_insert_with(Instant::now).elapsed() >= self.retry_for {
                return Err(Error::from_status(&status));
            }
            sleep(backoff.next_delay().max(retry_after(&status))).await;
        }
    }
}

fn api(channel: Channel) -> OrbitServiceClient<Channel> {
    // The node enforces its own configurable limit.
    OrbitServiceClient::new(channel).max_decoding_message_size(usize::MAX)
}

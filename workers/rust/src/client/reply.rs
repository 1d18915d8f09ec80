//! The builder that sends a signal and waits for its reply.

use std::marker::PhantomData;
use std::time::Duration;

use futures::future::BoxFuture;
use orbit_wire::api::{SignalExecutionRequest, WaitReplyRequest, WaitReplyResponse};
use serde::de::DeserializeOwned;
use tonic::Request;
use uuid::Uuid;

use super::Client;
use super::execution::{POLL_PAUSE, WAIT_MS};
use crate::Error;

/// A signal whose reply is a `T`. It fails with [`Error::SignalUnanswered`] if no reply can follow.
#[derive(Debug)]
#[non_exhaustive]
#[must_use = "the signal is sent only when this is awaited"]
pub struct SignalAndWait<T> {
    client: Client,
    request: Result<Request<SignalExecutionRequest>, Error>,
    dedup_id: String,
    timeout: Duration,
    reply: PhantomData<fn() -> T>,
}

impl<T> SignalAndWait<T> {
    pub(super) fn new(client: Client, request: Result<Request<SignalExecutionRequest>, Error>) -> Self {
        Self { client, request, dedup_id: Uuid::now_v7().to_string(), timeout: Duration::MAX, reply: PhantomData }
    }

    /// Signals with the same id are delivered once, and get the same reply. The default is a UUID.
    pub fn dedup_id(self, id: impl Into<String>) -> Self {
        Self { dedup_id: id.into(), ..self }
    }

    /// Fails with [`Error::ReplyTimeout`] after this time for sending and waiting. By default there is no limit.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }
}

impl<T: DeserializeOwned + 'static> IntoFuture for SignalAndWait<T> {
    type Output = Result<T, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { client, request, dedup_id, timeout, .. } = self;
        Box::pin(async move {
            let exchange = Box::pin(send_and_wait(client, request?, dedup_id.clone()));
            let response =
                tokio::time::timeout(timeout, exchange).await.map_err(|_| Error::ReplyTimeout { dedup_id })??;
            if response.status == "unanswered" {
                let reason = Vec::from_iter(response.reason.into_iter().chain(response.error_message)).join(": ");
                return Err(Error::SignalUnanswered { reason, error_code: response.error_code });
            }
            serde_json::from_slice::<T>(response.reply()).map_err(Error::Json)
        })
    }
}

async fn send_and_wait(
    client: Client,
    mut signal: Request<SignalExecutionRequest>,
    dedup_id: String,
) -> Result<WaitReplyResponse, Error> {
    signal.get_mut().dedup_id = Some(dedup_id.clone());
    let execution_id = signal.get_ref().execution_id.clone();
    let sent = rpc!(client, signal_execution, signal)?;
    let mut wait = WaitReplyRequest {
        execution_id,
        run: sent.run,
        seq: sent.seq,
        dedup_id: Some(dedup_id.clone()),
        wait_ms: Some(WAIT_MS),
    };
    loop {
        let response = rpc!(client, wait_reply, wait.clone()).map_err(|error| note_sent(error, &dedup_id))?;
        if matches!(response.status.as_str(), "replied" | "unanswered") {
            return Ok(response);
        }
        (wait.run, wait.seq) = (response.run, response.seq);
        tokio::time::sleep(POLL_PAUSE).await;
    }
}

fn note_sent(mut error: Error, dedup_id: &str) -> Error {
    if let Error::Request { message, .. } | Error::Transport(message) = &mut error {
        message.push_str("; the signal was sent with the dedup id ");
        message.push_str(dedup_id);
    }
    error
}

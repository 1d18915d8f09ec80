//! Creates and uses completion tokens.

use orbit_wire::api::{CompleteDeferredRequest, DeferredResultResponse, FailDeferredRequest};
use orbit_wire::worker::CreateCompletionTokenRequest;
use orbit_wire::worker::worker_service_client::WorkerServiceClient;
use serde::Serialize;

use super::{Client, Retry};
use crate::{Error, Failure, json};

/// The response to the result of a deferred task.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[must_use = "the result may not have been accepted"]
pub struct DeferredResult {
    /// True if the result was committed, by this request or an identical one.
    pub accepted: bool,
    /// `already used`, `too late`, or the code with which an invalid output has failed the attempt.
    pub reason: Option<String>,
}

impl Client {
    /// Completes the task of a completion token. Repeating the call is safe. An unknown token is `NOT_FOUND`.
    pub async fn complete_deferred(&self, token: &str, output: impl Serialize) -> Result<DeferredResult, Error> {
        let request = CompleteDeferredRequest { token: token.into(), output: json::encode(output)?.into() };
        let DeferredResultResponse { accepted, reason } = rpc!(self, complete_deferred, request)?;
        Ok(DeferredResult { accepted, reason })
    }

    /// Like [`complete_deferred`](Self::complete_deferred), but fails the attempt. `retry_after` is ignored.
    pub async fn fail_deferred(&self, token: &str, failure: Failure) -> Result<DeferredResult, Error> {
        let request = FailDeferredRequest {
            token: token.into(),
            error_code: failure.code,
            error_message: failure.message,
            retryable: Some(failure.retryable),
            unknown: Some(failure.unknown),
            details: failure.details.map(|details| details.to_string().into()),
        };
        let DeferredResultResponse { accepted, reason } = rpc!(self, fail_deferred, request)?;
        Ok(DeferredResult { accepted, reason })
    }

    pub(crate) async fn create_completion_token(&self, token: String) -> Result<String, Error> {
        let request = tonic::Request::new(CreateCompletionTokenRequest { token });
        let create =
            |channel, request| async { WorkerServiceClient::new(channel).create_completion_token(request).await };
        Ok(self.send(Retry::Idempotent, request, create).await?.completion_token)
    }
}

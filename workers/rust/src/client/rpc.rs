//! Sends one request: interceptors, tokens, retries and failover.

use std::any::Any;
use std::sync::atomic::Ordering;
use std::time::Duration;

use prost::Name;
use tokio::time::{Instant, sleep, timeout};
use tonic::metadata::MetadataMap;
use tonic::{Code, Extensions, Request, Response, Status};

use super::Client;
use crate::backoff::Backoff;
use crate::connection::Channel;
use crate::error::{Error, causes, is_transient, orbit_code, retry_after};
use crate::interceptor::{Call, NextCall, Reply};
use crate::token::authorized;

const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(20);

/// The conditions under which a request is sent again.
#[derive(Clone, Copy)]
pub(super) enum Retry {
    /// After any transient error.
    Idempotent,
    /// Like `Idempotent`. A repeat states its age, so that the node does not start an expired execution again.
    WithAge,
    /// Only if it certainly had no effect.
    IfUnapplied,
}

impl Retry {
    pub(super) fn allows(self, status: &Status) -> bool {
        match (self, orbit_code(status)) {
            (Self::Idempotent | Self::WithAge, Some(_)) => is_transient(status),
            // An error without an Orbit code comes from the network or a proxy. Retry it, unless it is `OutOfRange`,
            // which reports gRPC's own limit on the message size.
            (Self::Idempotent | Self::WithAge, None) => status.code() != Code::OutOfRange,
            (Self::IfUnapplied, Some(code)) => matches!(code, "NO_LEADER" | "OVERLOADED"),
            (Self::IfUnapplied, None) => causes(status).any(|cause| cause.is::<tonic::ConnectError>()),
        }
    }
}

/// The gRPC method of a request, derived from the name of its message type.
fn method<Q: Name>() -> String {
    match Q::NAME.trim_end_matches("Request") {
        "GetPayload" => "orbit.api.v1.PayloadService/GetOutput".into(),
        name => format!("orbit.api.v1.OrbitService/{name}"),
    }
}

impl Client {
    pub(super) async fn send<Q, R, F>(
        &self,
        retry: Retry,
        request: Request<Q>,
        send: impl Fn(Channel, Request<Q>) -> F + Send + Sync,
    ) -> Result<R, Error>
    where
        Q: Name + Clone + Any,
        R: Any + Send + Sync,
        F: Future<Output = Result<Response<R>, Status>> + Send,
    {
        let swapped = || Error::Setup("an interceptor passed on the message of another method".into());
        let (metadata, _, message) = request.into_parts();
        let call = Call { metadata, method: method::<Q>(), request: Box::new(message) };
        let next = NextCall {
            interceptors: &self.interceptors,
            send: Box::new(move |call| {
                Box::pin(async move {
                    let message = call.request.downcast().map_err(|_| swapped())?;
                    Ok(Reply(Box::new(self.retrying(retry, call.metadata, *message, send).await?)))
                })
            }),
        };
        Ok(*next.run(call).await?.0.downcast().map_err(|_| swapped())?)
    }

    async fn retrying<Q: Clone, R, F>(
        &self,
        retry: Retry,
        mut metadata: MetadataMap,
        message: Q,
        send: impl Fn(Channel, Request<Q>) -> F,
    ) -> Result<R, Error>
    where
        F: Future<Output = Result<Response<R>, Status>>,
    {
        let (mut backoff, mut first_failure, mut rotated) = (Backoff::default(), None, false);
        // The first attempt that may have reached a node.
        let mut first_sent: Option<Instant> = None;
        loop {
            let sent = Instant::now();
            if let Some(first) = first_sent {
                let age_ms = u64::try_from(first.elapsed().as_millis()).unwrap_or(u64::MAX);
                metadata.insert("orbit-retry-age-ms", age_ms.into());
            }
            let index = self.current.load(Ordering::Relaxed);
            let (node, channel) = &self.nodes[index];
            let (status, may_retry) = match node.bearer.read() {
                Err(problem) => (Status::unavailable(problem), true),
                Ok(token) => {
                    let request = Request::from_parts(metadata.clone(), Extensions::new(), message.clone());
                    let attempt = timeout(ATTEMPT_TIMEOUT, send(channel.clone(), authorized(request, &token)));
                    let status = match attempt.await {
                        Ok(Ok(response)) => return Ok(response.into_inner()),
                        Ok(Err(status)) => status,
                        Err(_) => Status::deadline_exceeded("the node did not answer"),
                    };
                    if !rotated && node.bearer.was_rotated(&status, &token) {
                        rotated = true;
                        continue;
                    }
                    if matches!(retry, Retry::WithAge) && !Retry::IfUnapplied.allows(&status) {
                        first_sent = first_sent.or(Some(sent));
                    }
                    let may_retry = retry.allows(&status);
                    (status, may_retry)
                }
            };
            if may_retry || Retry::Idempotent.allows(&status) {
                // Switch to the next node, unless a concurrent request has already switched.
                let next = (index + 1) % self.nodes.len();
                let _ = self.current.compare_exchange(index, next, Ordering::Relaxed, Ordering::Relaxed);
            }
            if !may_retry || first_failure.get_or_insert_with(Instant::now).elapsed() >= self.retry_for {
                return Err(node.error(&status));
            }
            sleep(backoff.next_delay().max(retry_after(&status))).await;
        }
    }
}

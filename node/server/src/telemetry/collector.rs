//! Delivers one OTLP signal (traces, metrics or logs) to a collector. It retries transient failures, and logs each
//! outage once.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::time::Instant;

use super::settings::Target;
use super::transport::{Failure, PartialSuccess, Transport};
use crate::reload::Watched;
use crate::util::{LogThrottle, random_bytes};

/// The first and the longest delay between attempts, before jitter.
const BACKOFF: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Collector {
    pub(super) target: Target,
    transport: Watched<Transport>,
    runtime: Handle,
    outage: Warning,
    rejection: Warning,
}

/// Throttles a warning: it is logged once per series of consecutive failures, and at most once a minute.
#[derive(Debug, Default)]
struct Warning {
    is_logged: AtomicBool,
    throttle: LogThrottle,
}

impl Warning {
    fn is_due(&self) -> bool {
        !self.is_logged.load(Ordering::Relaxed)
            && self.throttle.allows("")
            && !self.is_logged.swap(true, Ordering::Relaxed)
    }

    /// Ends the current series of failures. Returns true if a warning was logged for it.
    fn end(&self) -> bool {
        self.is_logged.swap(false, Ordering::Relaxed)
    }
}

impl Collector {
    /// Reads the target's files and watches them. Exports run on the current runtime.
    pub(super) fn new(target: Target) -> Result<Self, String> {
        let files = target.tls.paths().into_iter().chain([target.headers_file.clone()]).collect();
        let owned = target.clone();
        let transport = Watched::start("OTLP files", files, move || Transport::load(&owned))?;
        let (outage, rejection) = Default::default();
        Ok(Self { target, transport, runtime: Handle::current(), outage, rejection })
    }

    /// Sends a request, with retries. Returns the number of items that the collector rejected, or `None` if the whole
    /// request is dropped.
    pub(super) async fn deliver(&self, request: &Bytes) -> Option<u64> {
        let Target { timeout, retry_for, .. } = self.target;
        let (start, mut backoff) = (Instant::now(), BACKOFF);
        loop {
            let sent = tokio::time::timeout(timeout, self.transport.get().send(&self.target, request)).await;
            let failure = match sent.unwrap_or_else(|_| Err(Failure::transient(format!("timed out after {timeout:?}"))))
            {
                Ok(response) => return Some(self.accepted(response)),
                Err(failure) => failure,
            };
            let time_left = retry_for.saturating_sub(start.elapsed());
            let at_least = failure.retry_after.filter(|delay| *delay < time_left);
            self.log_failure(&failure, at_least.is_some());
            tokio::time::sleep(with_jitter(backoff).clamp(at_least?, time_left)).await;
            backoff = (backoff * 2).min(BACKOFF_MAX);
        }
    }

    /// Like `deliver`, but blocks. The OpenTelemetry SDK's threads use this, because they have no Tokio runtime.
    pub(super) fn deliver_blocking(&self, request: &Bytes) {
        self.runtime.block_on(self.deliver(request));
    }

    fn accepted(&self, response: PartialSuccess) -> u64 {
        let (signal, endpoint) = (self.target.signal.name(), self.target.shown());
        if self.outage.end() {
            tracing::info!(endpoint, "OTLP export of {signal} has recovered");
        }
        let (rejected, reason) = (u64::try_from(response.rejected_spans).unwrap_or(0), response.error_message);
        if rejected == 0 && reason.is_empty() {
            self.rejection.end();
        } else if self.rejection.is_due() {
            let what = if rejected > 0 { "rejected some" } else { "sent a warning about" };
            tracing::warn!(endpoint, rejected, reason, "the OTLP collector {what} {signal}");
        }
        rejected
    }

    fn log_failure(&self, failure: &Failure, is_retried: bool) {
        let Target { signal, grpc, retry_for, .. } = self.target;
        if self.outage.is_due() {
            let effect =
                if is_retried { format!("retrying for {retry_for:?} before dropping") } else { "dropping".into() };
            tracing::warn!(
                endpoint = self.target.shown(),
                protocol = if grpc { "grpc" } else { "http/protobuf" },
                error = failure.cause,
                "OTLP export failed; {effect} {}; check the endpoint, protocol and otlp.signals",
                signal.name()
            );
        }
    }
}

/// Returns a random duration between half and all of `delay`, so that shards and nodes do not retry at the same time.
fn with_jitter(delay: Duration) -> Duration {
    delay / 2 + delay * u32::from(random_bytes().map_or(0, |bytes| bytes[0])) / 512
}

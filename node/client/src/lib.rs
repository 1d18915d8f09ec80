//! The HTTP client of the command line.
//!
//! - [`error`]: errors and their classification
//! - [`call`]: one request
//! - [`backoff`]: retry delays
//! - [`responses`]: response bodies
//!
//! After a transient error, a request is retried until its deadline, provided that it had no effect or is idempotent.

#![allow(missing_debug_implementations, reason = "some types hold secrets")]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orbit_server::internal::{
    ClientFiles, GRPC_PORT_HEADER, RETRY_AGE_HEADER, Resolver, USER_AGENT, WARNING_HEADER, Watched, http_builder,
    with_advice,
};
use reqwest::Url;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

mod backoff;
mod call;
mod caller;
pub mod correlation;
mod credentials;
mod error;
pub mod inspection;
pub mod limits;
pub mod migration;
pub mod responses;
mod stream;
pub mod webhooks;

pub use backoff::Backoff;
pub use call::{Call, Idempotency};
pub use credentials::{Credentials, GLOBAL_OPTIONS};
pub use error::{ApiError, Error};

/// Connection timeout.
const CONNECT: Duration = Duration::from_secs(3);
/// Largest accepted response.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// A client for one node, a load balancer, or several nodes of one cluster. Clones share the current address, so they
/// fail over together.
#[derive(Clone)]
pub struct Client {
    http: Watched<reqwest::Client>,
    bases: Arc<[Url]>,
    /// Index of the current address.
    at: Arc<AtomicUsize>,
    credentials: Arc<Credentials>,
    retry_for: Duration,
}

/// A successful response with its unparsed JSON body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    pub text: String,
    /// The gRPC port of the node. Only health responses have it.
    grpc_port: Option<u16>,
    /// The reason why a worker may get no tasks. Only responses to polls and heartbeats have it.
    pub warning: Option<String>,
}

impl Response {
    /// Wraps locally produced JSON as a successful response.
    pub fn ok(text: String) -> Self {
        Self { status: 200, text, grpc_port: None, warning: None }
    }

    /// Parses the body.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_str(&self.text).map_err(|error| Error::NotUnderstood { why: error.to_string() })
    }
}

fn http_client(tls: Option<&ClientFiles>) -> Result<reqwest::Client, String> {
    // Ignore the proxy environment variables, which are meant for external hosts and not for Orbit nodes.
    let mut http = http_builder().no_proxy().user_agent(USER_AGENT);
    if let Some(tls) = tls {
        http = http.tls_backend_preconfigured(tls.load()?);
    }
    http.dns_resolver(Arc::new(Resolver::default())).connect_timeout(CONNECT).build().map_err(|error| error.to_string())
}

impl Client {
    /// Creates a client. `addresses` is a comma-separated list of URLs or `host:port` pairs.
    pub fn new(addresses: &str, credentials: &Credentials, retry_for: Duration) -> Result<Self, Error> {
        let bases = addresses.split(',').map(|address| base(address.trim(), credentials.expects_tls()));
        let bases: Vec<_> = bases.collect::<Result<_, _>>()?;
        let tls = bases.iter().any(|base| base.scheme() == "https").then(|| credentials.tls_files());
        let files = tls.as_ref().map(ClientFiles::paths).unwrap_or_default();
        let http =
            Watched::start("certificates", files, move || http_client(tls.as_ref())).map_err(Error::Credentials)?;
        Ok(Self {
            http,
            bases: bases.into(),
            at: Arc::default(),
            credentials: Arc::new(credentials.clone()),
            retry_for,
        })
    }

    /// A client without failover, for requests that concern one node.
    pub fn first_node_only(&self) -> Self {
        Self { bases: self.bases.iter().take(1).cloned().collect(), at: Arc::default(), ..self.clone() }
    }

    /// A client that first tries the address at this index, modulo the number of addresses.
    pub fn starting_at(&self, index: usize) -> Self {
        Self { at: Arc::new(AtomicUsize::new(index % self.bases.len())), ..self.clone() }
    }

    fn base(&self) -> &Url {
        &self.bases[self.at.load(Ordering::Relaxed) % self.bases.len()]
    }

    /// The gRPC `host:port` of the node: the host of its HTTP address, and the port that it reports.
    pub async fn grpc_address(&self) -> Result<String, Error> {
        let Some(port) = self.send(&Call::get(["v1", "health"])).await?.grpc_port else {
            return Err(Error::NotUnderstood { why: "it names no gRPC port, so --grpc-address is needed".to_owned() });
        };
        Ok(format!("{}:{port}", self.base().host_str().unwrap_or_default()))
    }

    /// The URL of the node's web UI, if the node serves one.
    pub async fn ui_url(&self) -> Option<String> {
        self.request(&Call::get(["ui", "config.json"]).within(Duration::from_secs(2))).await.ok()?;
        Some(self.url("/ui/"))
    }

    /// The URL of a path on the current node, without any user name and password.
    pub fn url(&self, path: &str) -> String {
        let base = self.base();
        format!("{}{}{path}", base.origin().ascii_serialization(), base.path().trim_end_matches('/'))
    }

    /// Sends a request, with retries where they are safe.
    pub async fn send(&self, call: &Call) -> Result<Response, Error> {
        let mut backoff = Backoff::new(Instant::now() + self.retry_for);
        // Remember an attempt with an unknown outcome. It must be reported even if later attempts had no effect.
        let mut unknown_outcome = None;
        // Keep the last error response, because it explains more than a later connection error.
        let mut refused = None;
        let mut first_sent: Option<Instant> = None;
        for tries in 1.. {
            let sent = Instant::now();
            let repeat = first_sent.map(|first| call.repeated_after(first.elapsed()));
            let error = match self.once(repeat.as_ref().unwrap_or(call)).await {
                Ok(result) => return Ok(result),
                Err(error) => error,
            };
            if call.sends_retry_age && !error.had_no_effect() {
                first_sent = first_sent.or(Some(sent));
            }
            let may_retry = if error.had_no_effect() {
                error.is_transient()
            } else {
                call.idempotency == Idempotency::Idempotent && error.is_transient()
            };
            if !error.had_no_effect() && !call.is_read() {
                unknown_outcome = Some(error.clone());
            }
            if matches!(error, Error::Refused(_)) {
                refused = Some(error.clone());
            }
            // Try each address at least once, even after the deadline.
            let has_untried_address = may_retry && tries < self.bases.len();
            if !has_untried_address && (!may_retry || !backoff.wait(error.retry_after()).await) {
                return Err(match unknown_outcome {
                    Some(unknown_outcome) if error.is_transient() => unknown_outcome,
                    _ if matches!(error, Error::Unreachable { .. }) => refused.unwrap_or(error),
                    _ => error,
                });
            }
        }
        unreachable!("the range is endless")
    }

    /// Sends a request once. After a transient error, the client switches to the next address, because the current node
    /// may be partitioned.
    pub async fn once(&self, call: &Call) -> Result<Response, Error> {
        let index = self.at.load(Ordering::Relaxed);
        let result = self.request(call).await;
        if result.as_ref().is_err_and(Error::is_transient) {
            // Use compare-and-swap, so that concurrent failures advance to the next address only once.
            let _ = self.at.compare_exchange(index, index.wrapping_add(1), Ordering::Relaxed, Ordering::Relaxed);
        }
        result
    }

    /// Builds a request without a timeout.
    fn prepare(&self, call: &Call) -> Result<reqwest::RequestBuilder, Error> {
        let mut url = self.base().clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(&call.path);
        }
        let mut request = self.http.get().request(call.method.clone(), url).query(&call.query);
        if let Some(token) = self.credentials.token().map_err(Error::Credentials)? {
            request = request.bearer_auth(token);
        }
        if let Some(age) = call.retry_age {
            request = request.header(RETRY_AGE_HEADER, age.as_millis().to_string());
        }
        if let Some((media_type, body)) = &call.body {
            request = request.header("content-type", *media_type).body(body.clone());
        }
        Ok(request)
    }

    async fn request(&self, call: &Call) -> Result<Response, Error> {
        let request = self.prepare(call)?.timeout(call.timeout);
        let mut response = request.send().await.map_err(|error| self.transport_error(&error, call))?;
        let (status, headers) = (response.status(), response.headers().clone());
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|error| self.transport_error(&error, call))? {
            if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Err(Error::NotUnderstood { why: "the response is too large".to_owned() });
            }
            body.extend_from_slice(&chunk);
        }
        let text = String::from_utf8_lossy(&body).into_owned();
        let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        if status.is_success() || call.accepted_status == Some(status.as_u16()) {
            let grpc_port = header(GRPC_PORT_HEADER).and_then(|port| port.parse().ok());
            let warning = header(WARNING_HEADER).map(str::to_owned);
            return Ok(Response { status: status.as_u16(), text, grpc_port, warning });
        }
        let retry_after = header("retry-after").and_then(|seconds| seconds.parse().ok()).map(Duration::from_secs);
        Err(match ApiError::read(text, retry_after) {
            Some(refusal) => Error::from(refusal),
            None => Error::NotANode { address: self.address(), status: status.as_u16() },
        })
    }

    /// Classifies the error of a request that got no response.
    fn transport_error(&self, error: &reqwest::Error, call: &Call) -> Error {
        let (address, mut why) = (self.address(), root_cause(error));
        if error.is_request() && why.contains("invalid HTTP version") {
            why.push_str("; this is not the HTTP port (default 7400)");
        }
        // Recognize TLS errors by their text, even after connecting. In TLS 1.3, a client learns only after its first
        // request that its certificate was refused.
        if why.contains("peer certificate")
            || why.contains("fatal alert")
            || (error.is_connect() && why.contains("corrupt"))
        {
            Error::Tls { address, why: with_advice(why) }
        } else if error.is_connect() || error.is_builder() {
            Error::Unreachable { address, why }
        } else if call.is_read() {
            Error::NoResponse { address, why }
        } else {
            Error::OutcomeUnknown { message: format!("{address} did not respond: {why}"), execution_id: None }
        }
    }

    fn address(&self) -> String {
        self.base().as_str().trim_end_matches('/').to_owned()
    }
}

fn invalid_address(address: &str, why: &str) -> Error {
    Error::Address { address: address.to_owned(), why: why.to_owned() }
}

fn base(address: &str, expects_tls: bool) -> Result<Url, Error> {
    let scheme = if expects_tls { "https" } else { "http" };
    let full = if address.contains("://") { address.to_owned() } else { format!("{scheme}://{address}") };
    let base = Url::parse(&full).map_err(|error| invalid_address(address, &error.to_string()))?;
    if !matches!(base.scheme(), "http" | "https") || base.cannot_be_a_base() || !base.has_host() {
        return Err(invalid_address(address, "only http:// and https:// are supported"));
    }
    if expects_tls && base.scheme() == "http" {
        return Err(Error::Credentials(format!("--ca and --client-cert need an https:// address, not {address}")));
    }
    Ok(base)
}

/// Message of the innermost cause.
fn root_cause(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_can_start_at_any_of_its_addresses() {
        let client = Client::new("a:1, b:1, c:1", &Credentials::default(), Duration::ZERO).unwrap();
        let hosts = [0, 1, 2, 3].map(|index| client.starting_at(index).base().host_str().unwrap().to_owned());
        assert_eq!(hosts, ["a", "b", "c", "a"]);
    }
}

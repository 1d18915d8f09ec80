//! Outgoing connections.
//!
//! - [`resolver`]: DNS lookups that tolerate a slow or failing name server
//! - [`race`]: connects to a host that has several addresses
//! - [`codec`]: passes encoded gRPC messages through

pub(crate) mod codec;
pub(crate) mod race;
pub(crate) mod resolver;

use std::sync::Arc;

use url::{Host, Url};

pub const USER_AGENT: &str = concat!("orbit/", env!("CARGO_PKG_VERSION"));

/// An HTTP client that trusts no certificate until it gets a TLS configuration.
///
/// Without this, reqwest panics for lack of a cryptography provider, and reads the system's roots even for plain HTTP.
pub fn http_builder() -> reqwest::ClientBuilder {
    // This fails only if the process already has a provider.
    let _ = Arc::unwrap_or_clone(crate::tls::provider()).install_default();
    #[allow(clippy::disallowed_methods, reason = "this is the replacement")]
    reqwest::Client::builder().tls_certs_only([])
}

/// An HTTP client with Orbit's user agent and DNS resolver. It honours the proxy environment variables, unless `url` is
/// on loopback.
pub(crate) fn http_client(url: &Url) -> reqwest::ClientBuilder {
    let client = http_builder().user_agent(USER_AGENT);
    let client = client.dns_resolver(Arc::new(resolver::Resolver::default()));
    if is_loopback(url) { client.no_proxy() } else { client }
}

pub(crate) fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        host => host == Some(Host::Domain("localhost")),
    }
}

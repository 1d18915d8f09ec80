//! Addresses, TLS, tokens and proxies.

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use hyper_util::client::legacy::connect::{HttpConnector, proxy::Tunnel};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tonic::Status;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity, Uri};

use crate::error::{Error, with_causes};
use crate::token::Bearer;

/// Settings for connecting to a cluster. A string of addresses converts to one without TLS or a token.
#[derive(Clone)]
#[non_exhaustive]
#[must_use]
pub struct Connection {
    addresses: String,
    tls: bool,
    ca: Option<Certificate>,
    identity: Option<Identity>,
    bearer: Bearer,
}

impl Connection {
    /// Takes comma-separated gRPC addresses of the form `host:port`.
    pub fn new(addresses: impl Into<String>) -> Self {
        Self { addresses: addresses.into(), tls: false, ca: None, identity: None, bearer: Bearer::default() }
    }

    /// Turns on TLS.
    pub fn tls(self) -> Self {
        Self { tls: true, ..self }
    }

    /// Turns on TLS and trusts these CA certificates instead of the system's.
    pub fn ca_pem(self, certificates: impl AsRef<[u8]>) -> Self {
        Self { ca: Some(Certificate::from_pem(certificates)), ..self.tls() }
    }

    /// Turns on mutual TLS with this client certificate.
    pub fn identity_pem(self, certificate: impl AsRef<[u8]>, key: impl AsRef<[u8]>) -> Self {
        Self { identity: Some(Identity::from_pem(certificate, key)), ..self.tls() }
    }

    /// Sends a bearer token. Surrounding white space is ignored.
    pub fn token(self, token: impl Into<String>) -> Self {
        Self { bearer: Bearer::fixed(token.into()), ..self }
    }

    /// Reads the token from the first line of a file, for each request or stream.
    /// If the file is later missing or empty, the last token stays in use.
    pub fn token_file(self, path: impl Into<PathBuf>) -> Self {
        Self { bearer: Bearer::file(path.into()), ..self }
    }

    /// Calls a function for the token of each request or stream. It must not block; an error is retried.
    ///
    /// If a node refuses a token and the function or file then gives another, the request is repeated once.
    pub fn token_fn<E: fmt::Display>(self, token: impl Fn() -> Result<String, E> + Send + Sync + 'static) -> Self {
        let source = move || token().map_err(|error| format!("the token function failed: {error}"));
        Self { bearer: Bearer::function(source), ..self }
    }

    /// Validates the settings. The result has at least one node.
    pub(crate) fn nodes(&self) -> Result<Vec<Node>, Error> {
        self.bearer.check().map_err(Error::Setup)?;
        self.addresses.split(',').map(|address| self.node(address.trim())).collect()
    }

    fn node(&self, address: &str) -> Result<Node, Error> {
        let uri = |scheme| {
            let uri = Uri::builder().scheme(scheme).authority(address).path_and_query("/").build().ok();
            uri.filter(|uri| uri.port().is_some() && uri.host() != Some(""))
                .ok_or_else(|| Error::Setup(format!("address {address:?} must have the form host:port")))
        };
        let https = uri("https")?;
        let host = https.host().unwrap_or_default().trim_matches(['[', ']']);
        let endpoint = if self.tls {
            Endpoint::from(https.clone())
                .tls_config(self.tls_config()?.domain_name(host))
                .map_err(|error| Error::Setup(format!("invalid TLS settings: {}", with_causes(&error))))?
        } else {
            Endpoint::from(uri("http")?)
        };
        let endpoint = endpoint
            .connect_timeout(Duration::from_secs(5))
            // Use a large window, so that unread streams do not block other requests on the connection.
            .initial_connection_window_size(1 << 30)
            .http2_keep_alive_interval(Duration::from_secs(10))
            .keep_alive_timeout(Duration::from_secs(10));
        // Like other gRPC clients, use HTTPS_PROXY even without TLS.
        let is_loopback = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let proxy = Matcher::from_env().intercept(&https).filter(|_| !is_loopback);
        Ok(Node { address: address.to_owned(), endpoint, proxy, bearer: self.bearer.clone() })
    }

    fn tls_config(&self) -> Result<ClientTlsConfig, Error> {
        let config = match &self.ca {
            // Reject a CA without a certificate. tonic would accept it and then trust no node.
            Some(ca) if !String::from_utf8_lossy(ca.as_ref()).contains("-----BEGIN CERTIFICATE-----") => {
                return Err(Error::Setup("ca_pem got no PEM certificate; pass the content of the file".into()));
            }
            Some(ca) => ClientTlsConfig::new().ca_certificate(ca.clone()),
            None => ClientTlsConfig::new().with_native_roots(),
        };
        Ok(match &self.identity {
            Some(identity) => config.identity(identity.clone()),
            None => config,
        })
    }
}

impl<T: AsRef<str>> From<T> for Connection {
    fn from(addresses: T) -> Self {
        Self::new(addresses.as_ref())
    }
}

/// Omits the token and the private key.
impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("addresses", &self.addresses).field("tls", &self.tls).finish_non_exhaustive()
    }
}

pub(crate) type Channel = InterceptedService<tonic::transport::Channel, Bearer>;

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) address: String,
    endpoint: Endpoint,
    proxy: Option<Intercept>,
    pub(crate) bearer: Bearer,
}

impl Node {
    /// Converts the status of a request to this node. A transport error names the proxy.
    pub(crate) fn error(&self, status: &Status) -> Error {
        match (Error::from_status(status), &self.proxy) {
            // The URI is safe to show, because the proxy matcher has removed its credentials.
            (Error::Transport(text), Some(proxy)) => Error::Transport(format!("{text} (via proxy {})", proxy.uri())),
            (error, _) => error,
        }
    }

    /// A channel on the current runtime that connects on first use.
    pub(crate) fn channel(&self) -> Channel {
        let channel = match &self.proxy {
            None => self.endpoint.connect_lazy(),
            Some(proxy) => {
                let mut tcp = HttpConnector::new();
                tcp.set_nodelay(true);
                let mut tunnel = Tunnel::new(proxy.uri().clone(), tcp);
                if let Some(credentials) = proxy.basic_auth() {
                    tunnel = tunnel.with_auth(credentials.clone());
                }
                self.endpoint.connect_with_connector_lazy(tunnel)
            }
        };
        InterceptedService::new(channel, self.bearer.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transport_error_names_the_proxy_without_its_credentials() {
        let matcher = Matcher::builder().all("http://ann:secret@127.0.0.1:3128").build_strict().unwrap();
        let mut node = Connection::new("").node("127.0.0.1:1").unwrap();
        node.proxy = matcher.intercept(node.endpoint.uri());
        let text = node.error(&Status::unavailable("refused")).to_string();
        assert!(text.contains("proxy http://127.0.0.1:3128") && !text.contains("secret"), "{text}");
    }
}

//! Secures a TCP connection before HTTP begins: with TLS, the cluster secret, or nothing.
//!
//! A listener tells these apart by the first byte, so one port can accept several kinds of connection during a
//! migration.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use orbit_raft::internal::GrpcConnector;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::Connection;
use super::challenge::{GREETING, Secrets};
use crate::net::resolver::Resolver;
use crate::reload::Watched;
use crate::tls::{Certificates, with_advice};
use crate::util::LogThrottle;

/// The first byte of a TLS handshake.
const TLS_RECORD: u8 = 0x16;
const CONNECT_TIME_MAX: Duration = Duration::from_secs(1);
const DIAL_TIME_MAX: Duration = Duration::from_secs(5);

pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

/// The handshake configuration of one listener. The default accepts only plain connections.
#[derive(Default)]
pub(crate) struct Handshake {
    pub(crate) is_peer: bool,
    pub(crate) tls: Option<Watched<Certificates>>,
    pub(crate) secrets: Option<Watched<Secrets>>,
    pub(crate) refuses_plain: bool,
    /// True if the node requires credentials. The port may then be exposed to a network, so unauthenticated connections
    /// are limited.
    pub(crate) is_guarded: bool,
    pub(crate) resolver: Resolver,
    pub(crate) log: LogThrottle,
}

impl Handshake {
    /// Performs the handshake. Returns `None` if the connection is refused or closes before sending anything. Refusals
    /// are logged.
    pub(crate) async fn accept(&self, stream: TcpStream, connection: &Connection) -> Option<Box<dyn Stream>> {
        let mut first = [0];
        stream.peek(&mut first).await.ok().filter(|count| *count > 0)?;
        let accepted = self.accept_as(first[0], stream, connection).await;
        match &accepted {
            Ok(_) if self.is_peer => connection.mark_authenticated(),
            Ok(_) => {}
            Err(error) => self.warn(&connection.remote.ip().to_string(), error, "refused a connection"),
        }
        accepted.ok()
    }

    /// Resolves once a reload invalidates the certificate or secret of a peer connection.
    pub(crate) async fn revoked(&self, connection: &Connection) {
        let certified = self.tls.clone().zip(connection.chain.get()).filter(|_| self.is_peer);
        let error = match (certified, self.secrets.clone().zip(connection.proof.get())) {
            (Some((tls, chain)), _) => io::Error::other(tls.first_error(|tls| tls.verify_peer(chain)).await),
            (_, Some((secrets, proof))) => secrets.first_error(|secrets| secrets.verify(proof).map(drop)).await,
            _ => std::future::pending().await,
        };
        self.warn(
            &connection.remote.ip().to_string(),
            &error,
            "closed a connection whose credential is no longer valid",
        );
    }

    fn warn(&self, remote: &str, error: &io::Error, message: &str) {
        // Remove digits from the log throttling key. Certificate expiry errors include the current time, so they would
        // otherwise never repeat.
        if self.log.allows(&format!("{remote} {message} {}", error.to_string().replace(char::is_numeric, ""))) {
            tracing::warn!(
                remote,
                port = if self.is_peer { "peer" } else { "api" },
                cause = with_advice(error),
                "{message}"
            );
        }
    }

    async fn accept_as(
        &self,
        first: u8,
        mut stream: TcpStream,
        connection: &Connection,
    ) -> io::Result<Box<dyn Stream>> {
        match (&self.tls, &self.secrets) {
            (Some(tls), _) if first == TLS_RECORD => return self.accept_tls(&tls.get(), stream, connection).await,
            (_, Some(secrets)) if first == GREETING[0] => {
                let proof = secrets.get().accept(&mut stream).await?;
                connection.proof.get_or_init(|| proof);
            }
            _ if !self.refuses_plain => {}
            (_, Some(_)) => return Err(io::Error::other("this port requires cluster.secret")),
            (_, None) => {
                let _ = tokio::time::timeout(CONNECT_TIME_MAX, ask_for_https(stream)).await;
                return Err(io::Error::other("this port requires TLS"));
            }
        }
        Ok(Box::new(stream))
    }

    async fn accept_tls(
        &self,
        tls: &Certificates,
        stream: TcpStream,
        connection: &Connection,
    ) -> io::Result<Box<dyn Stream>> {
        let config = if self.is_peer { &tls.peer_server } else { &tls.api };
        let stream = TlsAcceptor::from(Arc::clone(config)).accept(stream).await?;
        let chain =
            connection.chain.get_or_init(|| stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec());
        if self.is_peer {
            tls.verify_peer(chain).map_err(io::Error::other)?;
        }
        Ok(Box::new(stream))
    }

    /// Opens connections to peers with these handshakes.
    pub(crate) fn connector(self: Arc<Self>) -> GrpcConnector {
        GrpcConnector::new(move |endpoint, address| {
            let handshake = Arc::clone(&self);
            let connector = tower::service_fn(move |_| {
                let (handshake, address) = (Arc::clone(&handshake), address.0.clone());
                async move { handshake.dial(&address).await.map(TokioIo::new) }
            });
            Box::pin(async move { endpoint.connect_timeout(DIAL_TIME_MAX).connect_with_connector(connector).await })
        })
    }

    fn failed(&self, address: &str, error: io::Error) -> io::Error {
        self.warn(address, &error, "the handshake with a node failed");
        error
    }

    /// Opens a TCP connection that discards its unsent data when it is closed. Otherwise the kernel would deliver
    /// abandoned requests once a partition heals, and the peer would act on outdated token lists.
    async fn open_socket(&self, address: &str) -> io::Result<TcpStream> {
        let stream = self.resolver.connect(address, CONNECT_TIME_MAX).await?;
        stream.set_zero_linger()?;
        Ok(stream)
    }

    /// Connects to a peer. It tries the same kinds of handshake that this node accepts, strongest first.
    async fn dial(&self, address: &str) -> io::Result<Box<dyn Stream>> {
        let connect = || self.open_socket(address);
        if let Some(tls) = self.tls.as_ref().map(Watched::get) {
            let connector = TlsConnector::from(Arc::clone(&tls.peer_client));
            match connector.connect(tls.peer_name.clone(), connect().await?).await {
                Ok(stream) => return Ok(Box::new(stream)),
                Err(error) if self.refuses_plain && self.secrets.is_none() => {
                    return Err(self.failed(address, io::Error::other(format!("TLS: {error}"))));
                }
                Err(error) => self.warn(address, &error, "tls.optional: connecting to a node without TLS"),
            }
        }
        if let Some(secrets) = &self.secrets {
            let mut stream = connect().await?;
            match secrets.get().dial(&mut stream).await {
                Ok(()) => return Ok(Box::new(stream)),
                Err(error) if self.refuses_plain => return Err(self.failed(address, error)),
                Err(error) => self.warn(address, &error, "auth.optional: connecting to a node without cluster.secret"),
            }
        }
        Ok(Box::new(connect().await?))
    }
}

/// Tells a plain HTTP client to use HTTPS. It then keeps reading, because closing a socket with unread data could
/// discard the response.
async fn ask_for_https(mut stream: TcpStream) -> io::Result<u64> {
    let body = r#"{"error":{"code":"INVALID_REQUEST","message":"this port requires TLS; use https://"}}"#;
    let head = "HTTP/1.1 400 Bad Request\r\ncontent-type: application/json\r\nconnection: close";
    stream.write_all(format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).as_bytes()).await?;
    stream.shutdown().await?;
    tokio::io::copy(&mut stream.take(64 << 10), &mut tokio::io::sink()).await
}

//! Opens the HTTP task's connections. The host is resolved and checked for each connection, and the connection uses
//! exactly the checked address. This defeats DNS rebinding.

use std::fmt;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Uri;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::allow::Rules;
use super::reuse::Usage;
use crate::net::race;

/// Maximum number of open connections per node, including idle ones.
const CONNECTIONS_MAX: usize = 512;
/// Connect timeout for one address.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);
/// Timeout for the whole connection setup, across all addresses of the host. The setup needs its own timeout, because
/// it can outlive the request that started it.
const READY_TIME_MAX: Duration = Duration::from_secs(20);
/// Maximum number of concurrent DNS lookups. Each lookup blocks a thread until the name server responds, even if its
/// request was dropped. A workflow's author may control that server, and must not be able to occupy all of the node's
/// threads.
const LOOKUPS_MAX: usize = 64;
/// Maximum number of addresses to try for one host name.
const ADDRESSES_MAX: usize = 8;

/// A failure to connect. Messages never reveal a resolved address.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("{host} is not out on the internet, and http_task.allow does not name it")]
    Refused { host: String },
    #[error("{host} cannot be found: {source}")]
    Unknown { host: String, source: io::Error },
    #[error("{host} takes no connection on port {port}: {source}")]
    Unreachable { host: String, port: u16, source: io::Error },
}

/// Makes connections to permitted addresses.
#[derive(Clone)]
pub(super) struct Connector {
    rules: Arc<Rules>,
    room: Arc<Semaphore>,
    lookups: Arc<Semaphore>,
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Connector")
    }
}

impl Connector {
    pub(super) fn new(rules: Rules) -> Self {
        let places = |count| Arc::new(Semaphore::new(count));
        Self { rules: Arc::new(rules), room: places(CONNECTIONS_MAX), lookups: places(LOOKUPS_MAX) }
    }

    async fn connect(self, uri: Uri) -> Result<CountedConnection, Error> {
        let host = uri.host().unwrap_or_default();
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host).to_owned();
        let port = uri.port_u16().unwrap_or(if uri.scheme_str() == Some("https") { 443 } else { 80 });
        let addresses = self.permitted(&host, port).await?;
        self.connect_to_any(&host, port, addresses).await
    }

    async fn connect_to_any(
        &self,
        host: &str,
        port: u16,
        addresses: Vec<SocketAddr>,
    ) -> Result<CountedConnection, Error> {
        let attempts: Vec<_> = addresses.into_iter().map(|address| self.attempt(address)).collect();
        let (stream, address, room) =
            race::first_success(attempts).await.map_err(|error| unreachable(host, port, error))?;
        if self.is_this_machine(host, &stream, address) {
            return Err(refused(host, address.ip()));
        }
        // Disable Nagle's algorithm, which delays small requests. Ignore a failure, because it only costs time.
        let _ = stream.set_nodelay(true);
        Ok(CountedConnection { stream: TokioIo::new(stream), usage: Usage::new(), _room: room })
    }

    /// Connects to one address. Each attempt holds a socket, so it counts towards the connection limit.
    async fn attempt(&self, address: SocketAddr) -> io::Result<(TcpStream, SocketAddr, OwnedSemaphorePermit)> {
        // Wait for a connection permit. One eventually becomes free, because idle connections expire and the semaphore
        // is never closed.
        let room = Arc::clone(&self.room).acquire_owned().await.map_err(|_| closed())?;
        let connected = tokio::time::timeout(CONNECT_TIME_MAX, TcpStream::connect(address)).await;
        Ok((connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))?, address, room))
    }

    async fn permitted(&self, host: &str, port: u16) -> Result<Vec<SocketAddr>, Error> {
        let found: Vec<SocketAddr> = match host.parse::<IpAddr>() {
            Ok(address) => vec![SocketAddr::new(address, port)],
            Err(_) => {
                self.look_up(host, port).await.map_err(|source| Error::Unknown { host: host.to_owned(), source })?
            }
        };
        let permitted = found.iter().filter(|address| self.rules.permit(host, address.ip(), port));
        let mut permitted = race::interleave(permitted.copied().collect());
        permitted.truncate(ADDRESSES_MAX);
        match (permitted.is_empty(), found.first()) {
            (true, Some(address)) => Err(refused(host, address.ip())),
            _ => Ok(permitted),
        }
    }

    async fn look_up(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        let place = Arc::clone(&self.lookups).acquire_owned().await.map_err(|_| closed())?;
        let host = host.to_owned();
        let looked_up = tokio::task::spawn_blocking(move || {
            let _place = place;
            (host.as_str(), port).to_socket_addrs().map(Iterator::collect)
        });
        looked_up.await.map_err(|_| closed())?
    }

    /// Returns true if the stream is connected to this machine and no rule allows that address. This blocks the
    /// machine's own public address in the same way as loopback.
    fn is_this_machine(&self, host: &str, stream: &TcpStream, address: SocketAddr) -> bool {
        let own = stream.local_addr().is_ok_and(|own| own.ip().to_canonical() == address.ip().to_canonical());
        own && !self.rules.name(host, address.ip(), address.port())
    }
}

/// Builds the error for a forbidden address, and logs the address. An operator may need the address in order to allow
/// it. The error omits it, because a workflow author could use it to map the network.
fn refused(host: &str, address: IpAddr) -> Error {
    tracing::warn!(host, %address, "blocked orbit.http.request: the address is not in http_task.allow");
    Error::Refused { host: host.to_owned() }
}

fn unreachable(host: &str, port: u16, source: io::Error) -> Error {
    Error::Unreachable { host: host.to_owned(), port, source }
}

fn closed() -> io::Error {
    io::ErrorKind::NotConnected.into()
}

impl tower::Service<Uri> for Connector {
    type Response = CountedConnection;
    type Error = Error;
    type Future = Pin<Box<dyn Future<Output = Result<CountedConnection, Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(self.clone().connect(uri))
    }
}

/// Applies a timeout to a connector.
#[derive(Clone, Debug)]
pub(super) struct TimeoutConnector<C>(pub(super) C);

type BoxError = Box<dyn std::error::Error + Send + Sync>;

impl<C> tower::Service<Uri> for TimeoutConnector<C>
where
    C: tower::Service<Uri, Error = BoxError>,
    C::Future: Send + 'static,
{
    type Response = C::Response;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<C::Response, BoxError>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connecting = tokio::time::timeout(READY_TIME_MAX, self.0.call(uri));
        Box::pin(async move { connecting.await? })
    }
}

/// A connection that counts towards the node's connection limit.
#[derive(Debug)]
pub(super) struct CountedConnection {
    stream: TokioIo<TcpStream>,
    usage: Usage,
    _room: OwnedSemaphorePermit,
}

impl Connection for CountedConnection {
    fn connected(&self) -> Connected {
        Connected::new().extra(self.usage.clone())
    }
}

impl Read for CountedConnection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, into)
    }
}

impl Write for CountedConnection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connector(rules: &[&str]) -> Connector {
        Connector::new(Rules(rules.iter().map(|rule| rule.parse().unwrap()).collect()))
    }

    /// Without this check, a workflow could bypass the ban on loopback by using the machine's public address.
    #[tokio::test]
    async fn own_address_is_refused_unless_a_rule_allows_it() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let stream = TcpStream::connect(address).await.unwrap();
        assert!(connector(&[]).is_this_machine("a.example", &stream, address));
        assert!(!connector(&["127.0.0.1"]).is_this_machine("a.example", &stream, address));
        assert!(!connector(&["a.example"]).is_this_machine("a.example", &stream, address));
        let elsewhere = SocketAddr::from(([8, 8, 8, 8], 53));
        assert!(!connector(&[]).is_this_machine("a.example", &stream, elsewhere));
    }

    #[tokio::test]
    async fn resolved_addresses_are_filtered_by_the_rules() {
        let refused = connector(&[]).permitted("localhost", 80).await.unwrap_err();
        assert_eq!(
            refused.to_string(),
            "localhost is not out on the internet, and http_task.allow does not name it",
            "the error must not reveal the address"
        );
        let permitted = connector(&["127.0.0.1:80"]).permitted("localhost", 80).await.unwrap();
        assert_eq!(permitted, [SocketAddr::from(([127, 0, 0, 1], 80))], "the name's other addresses are dropped");
        assert!(connector(&["127.0.0.1:80"]).permitted("localhost", 81).await.is_err());
        assert!(connector(&["localhost:80"]).permitted("localhost", 80).await.is_ok());
    }
}

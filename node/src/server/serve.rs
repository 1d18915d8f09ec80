//! Connections: how many, for how long, and how they end.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::Router;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::GracefulShutdown;
use hyper_util::service::TowerToHyperService;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tower::Layer;

use super::connection::Connection;
use super::handshake::{Handshake, Stream};
use crate::gateway::shutdown::REQUEST_GRACE;

/// Time for a new connection to finish its handshake and begin its first request.
const BEGIN_TIME_MAX: Duration = Duration::from_secs(15);
/// Time that an HTTP/1 connection may wait for the complete head of its next request. Load balancers commonly reuse a
/// connection for 60 s, and a request fails if the node closes it first.
const IDLE_TIME_MAX: Duration = Duration::from_secs(75);
/// Longest head of an HTTP/1 request where a credential is needed. HTTP/2 allows 16 KiB.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// How often an idle HTTP/2 connection is asked whether anybody is there, and how long an answer may take.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
/// How many calls one HTTP/2 connection carries at a time.
const STREAMS_MAX: u32 = 1_024;
/// How much may be under way to us on a call and on a connection, in bytes.
const WINDOW: u32 = 1 << 20;
const PEER_WINDOW: u32 = 8 << 20;
/// How long a connection may take to finish its requests at the end.
const DRAIN_TIME_MAX: Duration = REQUEST_GRACE.saturating_add(Duration::from_secs(1));
/// How long to wait when no connection can be taken, say because all file handles are in use.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The protocol that a listener serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ListenerKind {
    /// HTTP/1.1, and HTTP/2 to those who know.
    Http,
    /// gRPC.
    Grpc,
    /// gRPC between nodes.
    Peer,
}

fn builder(kind: ListenerKind, handshake: &Handshake) -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(IDLE_TIME_MAX);
    if handshake.is_guarded {
        builder.http1().max_buf_size(HEAD_BYTES_MAX);
    }
    let window = if kind == ListenerKind::Peer { PEER_WINDOW } else { WINDOW };
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE)
        .max_concurrent_streams(STREAMS_MAX)
        .initial_stream_window_size(window)
        .initial_connection_window_size(window * 2);
    if kind == ListenerKind::Http { builder } else { builder.http2_only() }
}

/// How a connection of HTTP/2 begins.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Reads what a connection begins with, until it is clear whether that is HTTP/2; nothing below sets a time for that.
async fn begin(stream: impl Stream) -> io::Result<impl Stream> {
    let (mut reader, writer) = tokio::io::split(stream);
    let mut first = Vec::with_capacity(PREFACE.len());
    while first.len() < PREFACE.len() && PREFACE.starts_with(&first) {
        if (&mut reader).take((PREFACE.len() - first.len()) as u64).read_buf(&mut first).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(tokio::io::join(io::Cursor::new(first).chain(reader), writer))
}

/// Closes the oldest anonymous connection that is not among the `keep` newest, so that they cannot fill the listener.
fn evict_anonymous(recent: &mut VecDeque<Weak<Connection>>, keep: usize) {
    while recent.len() > keep {
        if recent.pop_front().and_then(|oldest| oldest.upgrade()).is_some_and(|oldest| oldest.evict_if_anonymous()) {
            return;
        }
    }
}

/// Serves until `stop`, then lets what is under way finish.
pub(super) async fn serve(
    listener: TcpListener,
    router: Router,
    kind: ListenerKind,
    handshake: Arc<Handshake>,
    connections_max: usize,
    stop: CancellationToken,
) {
    let builder = builder(kind, &handshake);
    let mut recent = VecDeque::new();
    let graceful = GracefulShutdown::new();
    let room = Arc::new(Semaphore::new(connections_max));
    let mut connections = JoinSet::new();
    loop {
        let accepted = async {
            // Never closed, so there is a place sooner or later.
            let place = Arc::clone(&room).acquire_owned().await.ok()?;
            Some((listener.accept().await, place))
        };
        let accepted = tokio::select! {
            () = stop.cancelled() => break,
            Some(_) = connections.join_next() => continue,
            accepted = accepted => accepted,
        };
        let (stream, connection, place) = match accepted {
            Some((Ok((stream, remote)), place)) => (stream, Arc::new(Connection::new(remote)), place),
            Some((Err(error), _)) => {
                tracing::warn!(%error, "failed to accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
            None => break,
        };
        // Without it small answers wait for nothing; where it cannot be set they do.
        let _ = stream.set_nodelay(true);
        if handshake.is_guarded {
            recent.push_back(Arc::downgrade(&connection));
            evict_anonymous(&mut recent, if room.available_permits() == 0 { 1 } else { connections_max / 2 });
        }
        let service = TowerToHyperService::new(axum::Extension(Arc::clone(&connection)).layer(router.clone()));
        let (builder, handshake, watcher, stop) =
            (builder.clone(), handshake.clone(), graceful.watcher(), stop.clone());
        connections.spawn(connection.evicted.clone().run_until_cancelled_owned(async move {
            let _place = place;
            let begun = async { begin(handshake.accept(stream, &connection).await?).await.ok() };
            // A silent client would hold its place for ever.
            let begun = stop.run_until_cancelled(tokio::time::timeout(BEGIN_TIME_MAX, begun)).await;
            let Some(Ok(Some(stream))) = begun else { return };
            let served = watcher.watch(builder.serve_connection(TokioIo::new(stream), service).into_owned());
            tokio::select! {
                served = served => served.unwrap_or_else(|error| tracing::debug!(error, "a connection failed")),
                () = handshake.revoked(&connection) => {}
            }
        }));
    }
    drop(listener);
    if tokio::time::timeout(DRAIN_TIME_MAX, graceful.shutdown()).await.is_err() {
        tracing::warn!(connections = connections.len(), "closing connections that did not finish");
    }
    connections.shutdown().await;
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_stays_open_for_75_seconds() {
        let (mut client, server) = tokio::io::duplex(1_024);
        let builder = builder(ListenerKind::Http, &Handshake::default());
        let service = TowerToHyperService::new(Router::new());
        tokio::spawn(builder.serve_connection(TokioIo::new(server), service).into_owned());
        let mut response = [0; 1_024];
        for idle_seconds in [0, 74] {
            sleep(Duration::from_secs(idle_seconds)).await;
            client.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
            let length = client.read(&mut response).await.unwrap();
            assert!(response[..length].starts_with(b"HTTP/1.1 404"));
        }
        let idle_since = Instant::now();
        assert_eq!(client.read(&mut response).await.unwrap(), 0, "the node closes the connection");
        assert_eq!(idle_since.elapsed().as_secs(), 75);
    }
}

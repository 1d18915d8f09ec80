//! The accept loop of a listener, with its connection limit, timeouts and graceful shutdown.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::Router;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tower::Layer;

use crate::access::REQUEST_GRACE;
use crate::connection::Connection;
use crate::connection::handshake::{Handshake, Stream};
use crate::connection::streams::StreamLimit;

/// Time for a new connection to finish its handshake and begin its first request.
const BEGIN_TIME_MAX: Duration = Duration::from_secs(15);
/// Longest head of an HTTP/1 request on a listener that requires credentials. HTTP/2 allows 16 KiB.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// Interval and timeout of HTTP/2 keep-alive pings.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
/// Limit of concurrent streams per HTTP/2 connection.
const STREAMS_MAX: u32 = 1_024;
/// HTTP/2 receive window of a stream, in bytes. That of a connection is twice as large.
const WINDOW: u32 = 1 << 20;
const PEER_WINDOW: u32 = 8 << 20;
/// The webhook listener has stricter limits, because its senders are anonymous.
const WEBHOOK_BEGIN_TIME_MAX: Duration = Duration::from_secs(5);
const WEBHOOK_STREAMS_MAX: u32 = 32;
const WEBHOOK_WINDOW: u32 = 64 << 10;
/// Time for a connection to finish its requests at shutdown.
const DRAIN_TIME_MAX: Duration = REQUEST_GRACE.saturating_add(Duration::from_secs(1));
/// Pause after a failed `accept`, for example if no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The protocol that a listener serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ListenerKind {
    /// HTTP/1.1 and HTTP/2.
    Http,
    /// Like `Http`, but with stricter limits, because the senders are anonymous.
    Webhooks,
    /// gRPC.
    Grpc,
    /// gRPC between nodes.
    Peer,
}

/// The configured limits of a listener.
#[derive(Clone, Copy, Debug)]
pub(super) struct ListenerLimits {
    pub(super) connections_max: usize,
    /// Time that an HTTP/1 connection may wait for the complete head of its next request.
    pub(super) idle_timeout: Duration,
}

fn builder(kind: ListenerKind, handshake: &Handshake, idle_timeout: Duration) -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(idle_timeout);
    if handshake.is_guarded {
        builder.http1().max_buf_size(HEAD_BYTES_MAX);
    }
    let (window, streams_max) = match kind {
        ListenerKind::Http | ListenerKind::Grpc => (WINDOW, STREAMS_MAX),
        ListenerKind::Webhooks => (WEBHOOK_WINDOW, WEBHOOK_STREAMS_MAX),
        ListenerKind::Peer => (PEER_WINDOW, STREAMS_MAX),
    };
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE)
        .max_concurrent_streams(streams_max)
        .initial_stream_window_size(window)
        .initial_connection_window_size(window * 2);
    if matches!(kind, ListenerKind::Http | ListenerKind::Webhooks) { builder } else { builder.http2_only() }
}

/// The first bytes of an HTTP/2 connection.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Reads until it is clear whether the connection is HTTP/2. hyper has no timeout for this detection.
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

/// Closes the oldest anonymous connection that is not among the `keep` newest open ones, so that anonymous
/// connections cannot fill the listener.
fn evict_anonymous(recent: &mut VecDeque<Weak<Connection>>, keep: usize) {
    if recent.len() > keep {
        recent.retain(|connection| connection.strong_count() > 0);
    }
    while recent.len() > keep {
        if recent.pop_front().and_then(|oldest| oldest.upgrade()).is_some_and(|oldest| oldest.evict_if_anonymous()) {
            return;
        }
    }
}

/// Serves until `stop`, then lets requests in flight finish.
pub(super) async fn serve(
    listener: TcpListener,
    router: Router,
    kind: ListenerKind,
    handshake: Arc<Handshake>,
    ListenerLimits { connections_max, idle_timeout }: ListenerLimits,
    stop: CancellationToken,
) {
    let builder = builder(kind, &handshake, idle_timeout);
    let begin_time_max = if kind == ListenerKind::Webhooks { WEBHOOK_BEGIN_TIME_MAX } else { BEGIN_TIME_MAX };
    let mut recent = VecDeque::new();
    let permits = Arc::new(Semaphore::new(connections_max));
    let streams = StreamLimit::of_listener(connections_max);
    let mut connections = JoinSet::new();
    loop {
        let accepted = async {
            // Acquiring cannot fail, because the semaphore is never closed.
            let permit = Arc::clone(&permits).acquire_owned().await.ok()?;
            Some((listener.accept().await, permit))
        };
        let accepted = tokio::select! {
            () = stop.cancelled() => break,
            Some(_) = connections.join_next() => continue,
            accepted = accepted => accepted,
        };
        let (stream, connection, permit) = match accepted {
            Some((Ok((stream, remote)), permit)) => {
                (stream, Arc::new(Connection::new(remote).with_stream_limit(&streams)), permit)
            }
            Some((Err(error), _)) => {
                tracing::warn!(%error, "failed to accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
            None => break,
        };
        // Disable Nagle's algorithm, which delays small responses. Ignore a failure, which costs only latency.
        let _ = stream.set_nodelay(true);
        if handshake.is_guarded {
            recent.push_back(Arc::downgrade(&connection));
            evict_anonymous(&mut recent, if permits.available_permits() == 0 { 1 } else { connections_max / 2 });
        }
        let (router, builder, handshake, stop) = (router.clone(), builder.clone(), handshake.clone(), stop.clone());
        connections.spawn(connection.evicted.clone().run_until_cancelled_owned(async move {
            let _permit = permit;
            let begun = async { begin(handshake.accept(stream, &connection).await?).await.ok() };
            // Apply a timeout, because a silent client would otherwise hold its permit forever.
            let begun = stop.run_until_cancelled(tokio::time::timeout(begin_time_max, begun)).await;
            let Some(Ok(Some(stream))) = begun else { return };
            tokio::select! {
                () = serve_connection(&builder, stream, router, &connection, kind, &stop) => {}
                () = handshake.revoked(&connection) => {}
            }
        }));
    }
    drop(listener);
    let drained = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(DRAIN_TIME_MAX, drained).await.is_err() {
        tracing::warn!(connections = connections.len(), "closing connections that did not finish");
    }
    connections.shutdown().await;
}

/// Serves requests until `stop`, or until the client's certificate expires or is no longer trusted. Then finishes those
/// in flight. A peer's connection outlives its certificate, so that a renewal causes no election.
async fn serve_connection(
    builder: &Builder<TokioExecutor>,
    stream: impl Stream + 'static,
    router: Router,
    connection: &Arc<Connection>,
    kind: ListenerKind,
    stop: &CancellationToken,
) {
    let service = TowerToHyperService::new(axum::Extension(Arc::clone(connection)).layer(router));
    let mut serving = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
    let finished = tokio::select! {
        // Check the certificate first, so that the response that reports its expiry also closes the connection.
        biased;
        () = connection.certificate_ended(), if kind != ListenerKind::Peer => None,
        () = stop.cancelled() => None,
        result = serving.as_mut() => Some(result),
    };
    let result = match finished {
        Some(result) => result,
        None => {
            serving.as_mut().graceful_shutdown();
            serving.await
        }
    };
    result.unwrap_or_else(|error| tracing::debug!(error, "a connection failed"));
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::time::{Instant, sleep};

    use super::*;

    #[test]
    fn only_open_connections_count_towards_an_eviction() {
        let mut recent = VecDeque::new();
        let mut accept = || {
            let connection = Arc::new(Connection::new(([127, 0, 0, 1], 0).into()));
            recent.push_back(Arc::downgrade(&connection));
            evict_anonymous(&mut recent, 2);
            connection
        };
        let slow = accept();
        (0..10).for_each(|_| drop(accept()));
        assert!(!slow.evicted.is_cancelled());
        assert_eq!([slow, accept(), accept()].map(|one| one.evicted.is_cancelled()), [true, false, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_stays_open_for_75_seconds() {
        let (mut client, server) = tokio::io::duplex(1_024);
        let builder =
            builder(ListenerKind::Http, &Handshake::default(), crate::config::NodeConfig::default().http_idle_timeout);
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

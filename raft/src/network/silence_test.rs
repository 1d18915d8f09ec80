//! A snapshot transfer must detect a connection that died silently. Otherwise the sender would wait forever for the
//! reply, even if the peer installed the snapshot long ago.

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncReadExt, DuplexStream};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::{Error, GrpcTransport, KEEP_ALIVE, StreamTransport, Transport};
use crate::runtime::PlainRuntime;
use crate::types::PeerAddress;

/// Reads everything and never replies.
async fn listen(mut stream: impl AsyncRead + Unpin) {
    let mut heard = [0; 1024];
    while stream.read(&mut heard).await.is_ok_and(|bytes| bytes > 0) {}
}

async fn send(transport: impl Transport, address: String) -> Error {
    let (chunks, outgoing) = mpsc::channel(1);
    drop(chunks);
    transport.send_snapshot(&PeerAddress(address), outgoing).await.unwrap_err()
}

#[tokio::test]
async fn grpc_transport_gives_up_on_a_silent_peer() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { listen(listener.accept().await.unwrap().0).await });
    let error = send(GrpcTransport, address).await;
    assert!(matches!(error, Error::Protocol(_)), "{error}");
}

/// The stream transport must detect a silent peer. Otherwise a simulated node whose snapshot reply is lost would get no
/// entries until the transfer timed out.
#[tokio::test(start_paused = true)]
async fn stream_transport_gives_up_on_a_silent_peer() {
    fn connect(_: PeerAddress) -> BoxFuture<'static, std::io::Result<DuplexStream>> {
        let (here, there) = tokio::io::duplex(1024);
        tokio::spawn(listen(there));
        Box::pin(async { Ok(here) })
    }
    let began = Instant::now();
    let error = send(StreamTransport::<PlainRuntime, _>::new(connect), String::new()).await;
    assert!(matches!(error, Error::Interrupted), "{error}");
    // Tokio's clock is paused, so the elapsed time consists only of the transport's timeouts.
    assert!(began.elapsed() < 3 * KEEP_ALIVE, "{:?}", began.elapsed());
}

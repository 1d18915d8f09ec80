//! gRPC between nodes.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{Stream, StreamExt, TryStreamExt};
use orbit_proto::peer::peer_service_client::PeerServiceClient;
use orbit_proto::peer::peer_service_server::{PeerService, PeerServiceServer};
use orbit_proto::peer::{FrameBatch, Introduction, SnapshotChunk, SnapshotReply};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response, Status, Streaming};

use super::{Error, KEEP_ALIVE, MESSAGE_BYTES_MAX, PIPE_MESSAGES, PeerServer, Pipe, Transport, closing_on_drop};
use crate::environment::Environment;
use crate::types::PeerAddress;

/// HTTP/2 flow control window of a stream, in bytes.
const WINDOW: u32 = 8 << 20;

pub(crate) type Connect =
    dyn Fn(Endpoint, PeerAddress) -> BoxFuture<'static, Result<Channel, tonic::transport::Error>> + Send + Sync;

/// The process-wide connector that [`GrpcTransport`] uses instead of plain TCP. Only the deprecated `install_connector`
/// sets it.
pub(crate) static DEFAULT_CONNECT: OnceLock<Box<Connect>> = OnceLock::new();

/// Connects over gRPC on plain TCP. The `orbit` binary adds TLS or the cluster secret.
#[derive(Debug, Clone, Copy, Default)]
pub struct GrpcTransport;

/// A gRPC transport with its own way to open connections, such as TLS. The default behaves like [`GrpcTransport`].
#[derive(Clone, Default)]
pub struct GrpcConnector(Option<Arc<Connect>>);

impl std::fmt::Debug for GrpcConnector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GrpcConnector").finish_non_exhaustive()
    }
}

impl GrpcConnector {
    /// Creates a connector. `connect` opens a channel to a peer, given an endpoint that already has the transport's
    /// timeouts and window sizes.
    pub fn new<F>(connect: F) -> Self
    where
        F: Fn(Endpoint, PeerAddress) -> BoxFuture<'static, Result<Channel, tonic::transport::Error>>,
        F: Send + Sync + 'static,
    {
        Self(Some(Arc::new(connect)))
    }

    async fn client(&self, address: &PeerAddress, ping_timeout: Duration) -> Result<PeerServiceClient<Channel>, Error> {
        let unreachable =
            |e: &dyn std::fmt::Display| Error::Unreachable { address: address.clone(), reason: e.to_string() };
        let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(|e| unreachable(&e))?;
        let endpoint = endpoint
            .connect_timeout(Duration::from_secs(1))
            .tcp_nodelay(true)
            .initial_stream_window_size(WINDOW)
            .initial_connection_window_size(2 * WINDOW)
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(ping_timeout);
        let channel = match self.0.as_deref().or_else(|| DEFAULT_CONNECT.get().map(Box::as_ref)) {
            Some(connect) => connect(endpoint, address.clone()).await,
            None => endpoint.connect().await,
        };
        let channel = channel.map_err(|e| unreachable(&root_cause(&e)))?;
        Ok(PeerServiceClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX))
    }
}

/// The root cause of an error. tonic's own message is only "transport error".
fn root_cause<'a>(error: &'a (dyn std::error::Error + 'static)) -> &'a (dyn std::error::Error + 'static) {
    std::iter::successors(Some(error), |error| error.source()).last().unwrap_or(error)
}

fn status(status: &Status) -> Error {
    Error::Protocol(status.to_string())
}

/// Converts the status of a failed `Introduce`. An unexpected code usually means that the seed address has the wrong
/// port, where another service answers.
fn introduce_error(address: &PeerAddress, answer: &Status) -> Error {
    match answer.code() {
        Code::FailedPrecondition | Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled => status(answer),
        _ => {
            let reason = "the service there does not speak the peer protocol; \
                          is it the port of that node's peer.advertise? \
                          If so, compare the TLS and cluster.secret settings of both nodes";
            Error::Unreachable { address: address.clone(), reason: reason.to_owned() }
        }
    }
}

impl Transport for GrpcTransport {
    async fn connect(&self, address: &PeerAddress) -> Result<Pipe, Error> {
        self.connect_with(address, KEEP_ALIVE).await
    }

    async fn connect_with(&self, address: &PeerAddress, ping_timeout: Duration) -> Result<Pipe, Error> {
        GrpcConnector::default().connect_with(address, ping_timeout).await
    }

    async fn send_snapshot(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<SnapshotChunk>,
    ) -> Result<SnapshotReply, Error> {
        self.send_snapshot_with(address, chunks, KEEP_ALIVE).await
    }

    async fn send_snapshot_with(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<SnapshotChunk>,
        ping_timeout: Duration,
    ) -> Result<SnapshotReply, Error> {
        GrpcConnector::default().send_snapshot_with(address, chunks, ping_timeout).await
    }

    async fn introduce(&self, address: &PeerAddress, question: Bytes) -> Result<Bytes, Error> {
        GrpcConnector::default().introduce(address, question).await
    }
}

impl Transport for GrpcConnector {
    async fn connect(&self, address: &PeerAddress) -> Result<Pipe, Error> {
        self.connect_with(address, KEEP_ALIVE).await
    }

    async fn connect_with(&self, address: &PeerAddress, ping_timeout: Duration) -> Result<Pipe, Error> {
        let mut client = self.client(address, ping_timeout).await?;
        let (outgoing, frames) = mpsc::channel(PIPE_MESSAGES);
        let (open, closed) = oneshot::channel();
        let response = client.exchange(ReceiverStream::new(frames).take_until(closed)).await.map_err(|e| status(&e))?;
        let incoming = response.into_inner().map_err(|e| status(&e)).boxed();
        Ok(Pipe { outgoing, incoming: closing_on_drop(incoming, open) })
    }

    async fn send_snapshot(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<SnapshotChunk>,
    ) -> Result<SnapshotReply, Error> {
        self.send_snapshot_with(address, chunks, KEEP_ALIVE).await
    }

    async fn send_snapshot_with(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<SnapshotChunk>,
        ping_timeout: Duration,
    ) -> Result<SnapshotReply, Error> {
        let mut client = self.client(address, ping_timeout).await?;
        Ok(client.snapshot(ReceiverStream::new(chunks)).await.map_err(|e| status(&e))?.into_inner())
    }

    async fn introduce(&self, address: &PeerAddress, question: Bytes) -> Result<Bytes, Error> {
        let mut client = self.client(address, KEEP_ALIVE).await?;
        let answer = client.introduce(Introduction { body: question }).await;
        Ok(answer.map_err(|status| introduce_error(address, &status))?.into_inner().body)
    }
}

/// Serves the peers of a node over gRPC.
pub struct GrpcPeerService<E: Environment>(Arc<PeerServer<E>>);

impl<E: Environment> std::fmt::Debug for GrpcPeerService<E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("GrpcPeerService").field(&self.0).finish()
    }
}

impl<E: Environment> GrpcPeerService<E> {
    /// Creates the tonic service. The server that hosts it should have an HTTP/2 stream window of several MiB.
    pub fn service(server: Arc<PeerServer<E>>) -> PeerServiceServer<Self> {
        PeerServiceServer::new(GrpcPeerService(server))
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }
}

type Outgoing = Pin<Box<dyn Stream<Item = Result<FrameBatch, Status>> + Send>>;

#[tonic::async_trait]
impl<E: Environment> PeerService for GrpcPeerService<E> {
    type ExchangeStream = Outgoing;

    async fn exchange(&self, request: Request<Streaming<FrameBatch>>) -> Result<Response<Outgoing>, Status> {
        let (outgoing, frames) = mpsc::channel(PIPE_MESSAGES);
        let incoming = request.into_inner().map_err(|e| status(&e)).boxed();
        let serve = Arc::clone(&self.0).exchange(incoming, outgoing);
        drop(<E::Runtime as openraft::AsyncRuntime>::spawn(serve));
        Ok(Response::new(ReceiverStream::new(frames).map(Ok).boxed()))
    }

    async fn snapshot(&self, request: Request<Streaming<SnapshotChunk>>) -> Result<Response<SnapshotReply>, Status> {
        let chunks = request.into_inner().map_err(|e| status(&e)).boxed();
        Ok(Response::new(self.0.snapshot(chunks).await))
    }

    async fn introduce(&self, request: Request<Introduction>) -> Result<Response<Introduction>, Status> {
        let answer = self.0.introduce(request.into_inner().body).await;
        let body = answer.map_err(|error| Status::failed_precondition(error.to_string()))?;
        Ok(Response::new(Introduction { body }))
    }
}

/// The peer service of a node that has not joined a cluster. It serves only `Introduce`.
pub struct GrpcBootstrapService(Arc<dyn Fn(Bytes) -> Bytes + Send + Sync>);

impl std::fmt::Debug for GrpcBootstrapService {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("GrpcBootstrapService")
    }
}

impl GrpcBootstrapService {
    /// Creates the tonic service.
    pub fn service(answer: impl Fn(Bytes) -> Bytes + Send + Sync + 'static) -> PeerServiceServer<Self> {
        PeerServiceServer::new(GrpcBootstrapService(Arc::new(answer)))
    }
}

fn no_cluster() -> Status {
    Status::unavailable("this node belongs to no cluster yet")
}

#[tonic::async_trait]
impl PeerService for GrpcBootstrapService {
    type ExchangeStream = Outgoing;

    async fn exchange(&self, _: Request<Streaming<FrameBatch>>) -> Result<Response<Outgoing>, Status> {
        Err(no_cluster())
    }

    async fn snapshot(&self, _: Request<Streaming<SnapshotChunk>>) -> Result<Response<SnapshotReply>, Status> {
        Err(no_cluster())
    }

    async fn introduce(&self, request: Request<Introduction>) -> Result<Response<Introduction>, Status> {
        Ok(Response::new(Introduction { body: self.0(request.into_inner().body) }))
    }
}

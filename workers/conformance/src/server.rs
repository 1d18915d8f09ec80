//! The listener and gRPC service of a scripted node.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use orbit_wire::worker as pb;
use orbit_wire::worker::worker_service_server::{WorkerService, WorkerServiceServer};
use tokio::io::DuplexStream;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status, Streaming};

use crate::cluster::SharedCluster;
use crate::function::Responder;

/// The decoding limit. It is far above the announced limits, so that the report can give an oversized message's size.
const DECODED_BYTES_MAX: usize = 64 << 20;

/// A scripted node on a loopback port. Dropping it stops the server.
pub(crate) struct Node {
    pub address: SocketAddr,
    killed: CancellationToken,
    _tasks: JoinSet<()>,
}

impl Node {
    pub async fn start(node: usize, cluster: SharedCluster) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let killed = CancellationToken::new();
        let (connections, incoming) = mpsc::unbounded_channel();
        let mut tasks = JoinSet::new();
        tasks.spawn(accept(listener, cluster.clone(), killed.clone(), connections));
        let service = WorkerServiceServer::new(Service { node, cluster }).max_decoding_message_size(DECODED_BYTES_MAX);
        tasks.spawn(async move {
            let incoming = UnboundedReceiverStream::new(incoming);
            let _ = tonic::transport::Server::builder().serve_with_incoming(service, incoming).await;
        });
        Ok(Self { address, killed, _tasks: tasks })
    }

    /// Closes all current and future connections. The port stays bound, so that no concurrently running situation can
    /// reuse it.
    pub fn kill(&self) {
        self.killed.cancel();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Accepts connections and relays them to the gRPC server. The relay lets the kit cut a connection abruptly, which
/// tonic cannot do.
async fn accept(
    listener: TcpListener,
    cluster: SharedCluster,
    killed: CancellationToken,
    connections: UnboundedSender<io::Result<DuplexStream>>,
) {
    loop {
        let mut socket = match listener.accept().await {
            Ok((socket, _)) => socket,
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
            Err(error) => {
                cluster.lock().violate(format!("the kit cannot accept connections: {error}"));
                return;
            }
        };
        let mut cluster = cluster.lock();
        if killed.is_cancelled() || cluster.connections_to_close > 0 {
            cluster.connections_to_close = cluster.connections_to_close.saturating_sub(1);
            cluster.transcript.record("node: closes a new connection");
            continue;
        }
        let _ = socket.set_nodelay(true);
        let (mut relay, connection) = tokio::io::duplex(64 << 10);
        let _ = connections.send(Ok(connection));
        let copy = async move { tokio::io::copy_bidirectional(&mut socket, &mut relay).await };
        tokio::spawn(killed.clone().run_until_cancelled_owned(copy));
    }
}

struct Service {
    node: usize,
    cluster: SharedCluster,
}

type Reply<T> = Result<Response<T>, Status>;

impl Service {
    fn unsupported<T>(&self, method: &str) -> Reply<T> {
        Err(self.cluster.lock().violate(format!("called {method}; the kit serves only Work and Unregister")))
    }
}

async fn read_stream(cluster: SharedCluster, index: usize, mut incoming: Streaming<pb::WorkerMessage>) {
    loop {
        match incoming.message().await {
            Ok(Some(message)) => cluster.lock().receive(index, message),
            Ok(None) => break,
            Err(status) => {
                if status.code() != Code::Cancelled {
                    cluster.lock().transcript.record(format!("cannot read the stream: {}", status.message()));
                }
                break;
            }
        }
    }
    cluster.lock().closed(index);
}

#[tonic::async_trait]
impl WorkerService for Service {
    type WorkStream = UnboundedReceiverStream<Result<pb::NodeMessage, Status>>;

    async fn work(&self, request: Request<Streaming<pb::WorkerMessage>>) -> Reply<Self::WorkStream> {
        let mut incoming = request.into_inner();
        self.cluster.lock().transcript.record("worker: calls Work");
        let first = incoming.message().await?.ok_or_else(|| Status::cancelled("the stream ended before the hello"))?;
        let (sender, outgoing) = mpsc::unbounded_channel();
        let mut cluster = self.cluster.lock();
        let index = cluster.open(self.node, first, sender)?;
        tokio::spawn(read_stream(self.cluster.clone(), index, incoming));
        let mut response = Response::new(UnboundedReceiverStream::new(outgoing));
        if cluster.policy.limit_headers {
            response.metadata_mut().insert("orbit-max-message-bytes", cluster.policy.message_bytes.into());
            response.metadata_mut().insert("orbit-max-payload-bytes", cluster.policy.payload_bytes.into());
        }
        Ok(response)
    }

    async fn unregister(&self, request: Request<pb::UnregisterRequest>) -> Reply<pb::UnregisterResponse> {
        let session = request.into_inner().worker_session_id;
        let mut cluster = self.cluster.lock();
        cluster.transcript.record(format!("worker: Unregister {session}"));
        cluster.unregistered.push(session);
        Ok(Response::new(pb::UnregisterResponse { accepted: true }))
    }

    async fn register(&self, _: Request<pb::RegisterRequest>) -> Reply<pb::RegisterResponse> {
        self.unsupported("Register")
    }

    async fn heartbeat(&self, _: Request<pb::HeartbeatRequest>) -> Reply<pb::HeartbeatResponse> {
        self.unsupported("Heartbeat")
    }

    async fn poll(&self, _: Request<pb::PollRequest>) -> Reply<pb::PollResponse> {
        self.unsupported("Poll")
    }

    async fn complete(&self, _: Request<pb::CompleteRequest>) -> Reply<pb::ResultResponse> {
        self.unsupported("Complete")
    }

    async fn fail(&self, _: Request<pb::FailRequest>) -> Reply<pb::ResultResponse> {
        self.unsupported("Fail")
    }

    async fn create_completion_token(
        &self,
        _: Request<pb::CreateCompletionTokenRequest>,
    ) -> Reply<pb::CreateCompletionTokenResponse> {
        self.unsupported("CreateCompletionToken")
    }

    async fn update_function(&self, request: Request<pb::UpdateFunctionRequest>) -> Reply<pb::UpdateFunctionResponse> {
        if !self.cluster.lock().function.has_started() {
            return self.unsupported("UpdateFunction");
        }
        let (sender, response) = oneshot::channel();
        self.cluster.lock().receive_update(request.into_inner(), Responder::Unary(sender));
        response.await.map_err(|_| Status::unavailable("the request was lost"))?.map(Response::new)
    }

    async fn defer(&self, _: Request<pb::DeferRequest>) -> Reply<pb::ResultResponse> {
        self.unsupported("Defer")
    }

    async fn task_heartbeat(&self, _: Request<pb::TaskHeartbeatRequest>) -> Reply<pb::TaskHeartbeatResponse> {
        self.unsupported("TaskHeartbeat")
    }
}

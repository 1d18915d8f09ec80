//! The client.

/// Sends a request with a method of the generated stub. The default is to retry it as idempotent.
macro_rules! rpc {
    ($client:expr, $method:ident, $request:expr) => {
        rpc!($client, $method, $request, Idempotent)
    };
    ($client:expr, $method:ident, $request:expr, $retry:ident) => {{
        let send = |channel, request| async { $crate::client::stub(channel).$method(request).await };
        $client.send($crate::client::rpc::Retry::$retry, tonic::IntoRequest::into_request($request), send).await
    }};
}

mod changes;
mod deferred;
mod execution;
mod keyed_signal;
mod listing;
mod redrive;
mod reply;
mod rpc;
mod schedule;
mod schedule_edit;
mod start;
mod stream;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orbit_wire::api::RegisterWorkflowsRequest;
use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use serde::Serialize;
use tonic::{Request, Response, Status};

pub use self::changes::{Change, ChangeOptions, ChangePage};
pub use self::deferred::DeferredResult;
pub use self::execution::Execution;
pub use self::keyed_signal::{KeyedSignal, SignalByKey};
pub use self::listing::{Count, Filter, Listing, Summary};
pub use self::redrive::Redrive;
pub use self::reply::SignalAndWait;
use self::rpc::Retry;
pub use self::schedule::{Occurrence, Schedule, ScheduleState};
pub use self::schedule_edit::ScheduleEdit;
pub use self::start::Start;
pub use self::stream::{StreamOptions, Update};
use crate::connection::{Channel, Connection, Node};
use crate::interceptor::Interceptor;
use crate::{Error, json};

/// The generated gRPC client. Like [`api`](crate::api), it follows the current schema without a compatibility promise.
pub type Stub = OrbitServiceClient<Channel>;

/// Starts and controls executions. Clones share their connections.
#[derive(Clone)]
#[non_exhaustive]
pub struct Client {
    nodes: Arc<[(Node, Channel)]>,
    current: Arc<AtomicUsize>,
    retry_for: Duration,
    interceptors: Arc<[Arc<dyn Interceptor>]>,
}

impl Client {
    /// Takes comma-separated gRPC addresses, or a [`Connection`]. It connects on first use.
    ///
    /// # Panics
    /// Outside a Tokio runtime.
    pub fn new(connection: impl Into<Connection>) -> Result<Self, Error> {
        Ok(Self::of_nodes(&connection.into().nodes()?))
    }

    pub(crate) fn of_nodes(nodes: &[Node]) -> Self {
        let nodes = nodes.iter().map(|node| (node.clone(), node.channel())).collect();
        Self { nodes, current: Arc::default(), retry_for: Duration::from_secs(30), interceptors: Arc::default() }
    }

    /// Adds an interceptor around each request. The first one added is the outermost.
    #[must_use]
    pub fn interceptor(self, interceptor: impl Interceptor) -> Self {
        let interceptor: Arc<dyn Interceptor> = Arc::new(interceptor);
        Self { interceptors: self.interceptors.iter().cloned().chain([interceptor]).collect(), ..self }
    }

    /// Limits the retries of a request after a transient error. The default is 30 s.
    #[must_use]
    pub fn retry_for(self, retry_for: Duration) -> Self {
        Self { retry_for, ..self }
    }

    /// Registers the workflows of a YAML or JSON source. Deploying the same content again has no effect.
    pub async fn deploy(&self, source: &str) -> Result<(), Error> {
        let request = RegisterWorkflowsRequest { source: source.into(), format: "yaml".into() };
        rpc!(self, register_workflows, request).map(drop)
    }

    /// Prepares the start of an execution, whose input must be a JSON object. Await the result to send it.
    pub fn start(&self, workflow: &str, input: impl Serialize) -> Start {
        Start::new(self.clone(), workflow, json::encode(input))
    }

    /// A handle for an existing execution. Sends no request.
    pub fn execution(&self, id: impl Into<String>) -> Execution {
        Execution { client: self.clone(), id: id.into(), created: false }
    }

    /// Calls any method of the generated stub, with this client's interceptors and failover.
    ///
    /// A read is retried after any transient error, and a write only if it certainly had no effect. An example of
    /// `send` is `|mut stub, request| async move { stub.get_cluster(request).await }`.
    pub async fn call<Q, R, F>(
        &self,
        request: Q,
        send: impl Fn(Stub, Request<Q>) -> F + Send + Sync,
    ) -> Result<R, Error>
    where
        Q: prost::Name + Clone + 'static,
        R: Send + Sync + 'static,
        F: Future<Output = Result<Response<R>, Status>> + Send,
    {
        let reads = ["Get", "List", "Count", "Read", "Query", "Wait", "Check", "Preview"];
        let is_read = reads.iter().any(|verb| Q::NAME.starts_with(verb));
        let retry = if is_read { Retry::Idempotent } else { Retry::IfUnapplied };
        self.send(retry, Request::new(request), |channel, request| send(stub(channel), request)).await
    }

    /// The generated stub on the current connection. It sends the token, but has no interceptors or retries.
    /// Use it for a request that outlasts the 20 s that [`call`](Self::call) allows each attempt.
    pub fn stub(&self) -> Stub {
        stub(self.nodes[self.current.load(Ordering::Relaxed)].1.clone())
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses: Vec<_> = self.nodes.iter().map(|(node, _)| &node.address).collect();
        f.debug_struct("Client").field("addresses", &addresses).finish_non_exhaustive()
    }
}

fn stub(channel: Channel) -> Stub {
    // Accept responses of any size, because the node enforces its own configurable limit.
    OrbitServiceClient::new(channel).max_decoding_message_size(usize::MAX)
}

//! Chooses the node to connect to, and the time.

use std::time::Duration;

use futures::future::{BoxFuture, FutureExt};
use orbit_wire::worker::worker_service_client::WorkerServiceClient;
use orbit_wire::worker::{RegisterRequest, UnregisterRequest};
use tokio::time::{Instant, sleep_until, timeout};
use tonic::Status;

use super::stream::Stream;
use crate::backoff::Backoff;
use crate::connection::Node;

const WELCOME_TIMEOUT: Duration = Duration::from_secs(10);
const UNREGISTER_TIMEOUT: Duration = Duration::from_secs(5);
/// The age at which a connection resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(30);

enum State {
    /// The last attempt ended at this time.
    Idle(Instant),
    Scheduled(Instant),
    Connecting(BoxFuture<'static, Result<Stream, Status>>),
}

pub(super) struct Dialer {
    /// The first is the current one.
    nodes: Vec<Node>,
    backoff: Backoff,
    state: State,
}

impl Dialer {
    pub(super) fn new(nodes: Vec<Node>) -> Self {
        Self { nodes, backoff: Backoff::default(), state: State::Scheduled(Instant::now()) }
    }

    pub(super) fn address(&self) -> &str {
        &self.nodes[0].address
    }

    pub(super) fn is_connecting(&self) -> bool {
        matches!(self.state, State::Connecting(_))
    }

    /// Schedules a connection to the next node, unless one is under way.
    pub(super) fn redial(&mut self, at_least: Duration) {
        let State::Idle(since) = self.state else { return };
        if since.elapsed() >= STABLE_AFTER {
            self.backoff = Backoff::default();
        }
        self.nodes.rotate_left(1);
        self.state = State::Scheduled(Instant::now() + self.backoff.next_delay().max(at_least));
    }

    /// Waits for the result of the scheduled attempt. Cancel safe.
    pub(super) async fn attempt(&mut self, hello: impl FnOnce() -> RegisterRequest) -> Result<Stream, Status> {
        if let State::Scheduled(time) = self.state {
            sleep_until(time).await;
            let open = timeout(WELCOME_TIMEOUT, Stream::open(self.nodes[0].channel(), hello()));
            let timed_out = |_| Err(Status::unavailable("timed out waiting for the node's welcome"));
            self.state = State::Connecting(open.map(move |result| result.unwrap_or_else(timed_out)).boxed());
        }
        let State::Connecting(open) = &mut self.state else { return std::future::pending().await };
        let result = open.await;
        self.state = State::Idle(Instant::now());
        result
    }

    /// Ends the session on the first node that answers. Returns false if none does.
    pub(super) async fn unregister(self, session: String) -> bool {
        drop(self.state);
        let request = UnregisterRequest { worker_session_id: session };
        let attempts = async {
            for node in &self.nodes {
                if WorkerServiceClient::new(node.channel()).unregister(request.clone()).await.is_ok() {
                    return true;
                }
            }
            false
        };
        timeout(UNREGISTER_TIMEOUT, attempts).await.unwrap_or(false)
    }
}

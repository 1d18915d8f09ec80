//! The listeners of a node. Their routers can be replaced while they run.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::task::{Context, Poll};

use axum::Router;
use axum::body::Body;
use axum::http::{Request, Response};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::addresses::{Addresses, Listeners};
use super::files;
use super::health::{self, CaughtUp, ServiceCell};
use super::security::Security;
use super::serve::{ListenerKind, ListenerLimits, serve};
use crate::config::NodeConfig;
use crate::connection::handshake::Handshake;
use crate::error::{Code, Error};
use crate::http::response::error_response;
use crate::http::{cors, sse};

/// Connection limit of the webhook listener. The general limit per listener applies instead if it is lower.
const WEBHOOK_CONNECTIONS_MAX: usize = 1_024;

/// A listener's accept loop.
pub(super) struct RunningListener {
    stop: CancellationToken,
    served: JoinHandle<()>,
}

impl RunningListener {
    fn start(
        listener: TcpListener,
        router: Router,
        kind: ListenerKind,
        handshake: &Arc<Handshake>,
        limits: ListenerLimits,
    ) -> Self {
        let stop = CancellationToken::new();
        let served = tokio::spawn(serve(listener, router, kind, Arc::clone(handshake), limits, stop.clone()));
        Self { stop, served }
    }

    pub(super) async fn stop(self) {
        self.stop.cancel();
        // Ignore a join error: a task that panicked has stopped anyway.
        let _ = self.served.await;
    }
}

/// The current router of a listener.
#[derive(Clone)]
pub(super) struct RouterSwitch(Arc<RwLock<Router>>);

impl RouterSwitch {
    /// Creates a switch whose initial router refuses all requests. `respond` encodes that error for the listener's
    /// protocol.
    fn new(respond: fn(&Error) -> Response<Body>) -> (Self, Router) {
        let starting =
            move || async move { respond(&Error::new(Code::NoLeader, "this node is starting; retry the request")) };
        let switch = Self(Arc::new(RwLock::new(Router::new().fallback(starting))));
        let router = Router::new().fallback_service(switch.clone());
        (switch, router)
    }

    /// Replaces the router for new requests.
    pub(super) fn set(&self, router: Router) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = router;
    }
}

impl tower::Service<Request<Body>> for RouterSwitch {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let router = self.0.read().unwrap_or_else(PoisonError::into_inner).clone();
        router.oneshot(request).boxed()
    }
}

/// All listeners of a node.
pub(super) struct RunningListeners {
    pub(super) addresses: Addresses,
    /// Set once the service has started.
    pub(super) service_cell: ServiceCell,
    pub(super) caught_up: CaughtUp,
    pub(super) http: RunningListener,
    pub(super) http_switch: RouterSwitch,
    pub(super) grpc: RunningListener,
    pub(super) grpc_switch: RouterSwitch,
    pub(super) peer: RunningListener,
    pub(super) peer_switch: RouterSwitch,
    pub(super) health: RunningListener,
    pub(super) webhooks: Option<RunningListener>,
    pub(super) webhooks_switch: RouterSwitch,
    pub(super) webhooks_address: Option<SocketAddr>,
}

impl RunningListeners {
    pub(super) fn start(listeners: Listeners, config: &NodeConfig, security: &Security) -> Self {
        let Listeners { http, grpc, peer, health, addresses, webhooks, webhooks_address } = listeners;
        let (service_cell, caught_up) = (Arc::new(OnceLock::new()), CaughtUp::default());
        let connections_max = files::connections(config.connections_max, 4 + u64::from(webhooks.is_some()));
        let limit = ListenerLimits { connections_max, idle_timeout: config.http_idle_timeout };
        let probes = Arc::new(Handshake { is_guarded: security.api.is_guarded, ..Handshake::default() });
        let health = RunningListener::start(
            health,
            health::router(Arc::clone(&service_cell), caught_up.clone()),
            ListenerKind::Http,
            &probes,
            limit,
        );
        let (http_switch, router) = RouterSwitch::new(error_response);
        let router = router.layer(axum::middleware::from_fn(sse::keep_reconnecting));
        let http = RunningListener::start(http, cors::allow(router, config), ListenerKind::Http, &security.api, limit);
        let (grpc_switch, router) = RouterSwitch::new(crate::grpc::error::response);
        let grpc = RunningListener::start(grpc, router, ListenerKind::Grpc, &security.api, limit);
        let (peer_switch, router) = RouterSwitch::new(crate::grpc::error::response);
        let peer = RunningListener::start(peer, router, ListenerKind::Peer, &security.peer, limit);
        let (webhooks_switch, router) = RouterSwitch::new(error_response);
        let webhooks = webhooks.map(|listener| {
            let (tls, refuses_plain) = (security.api.tls.clone(), security.api.refuses_plain);
            let handshake = Arc::new(Handshake { tls, refuses_plain, is_guarded: true, ..Handshake::default() });
            let limit = ListenerLimits { connections_max: connections_max.min(WEBHOOK_CONNECTIONS_MAX), ..limit };
            RunningListener::start(listener, cors::allow(router, config), ListenerKind::Webhooks, &handshake, limit)
        });
        Self {
            addresses,
            service_cell,
            caught_up,
            http,
            http_switch,
            grpc,
            grpc_switch,
            peer,
            peer_switch,
            health,
            webhooks,
            webhooks_switch,
            webhooks_address,
        }
    }

    pub(super) async fn stop(self) {
        let Self { http, grpc, peer, health, webhooks, .. } = self;
        tokio::join!(
            http.stop(),
            grpc.stop(),
            peer.stop(),
            health.stop(),
            join_all(webhooks.map(RunningListener::stop))
        );
    }
}

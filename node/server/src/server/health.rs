//! The port for probes and metrics. It checks neither credentials nor the host, so anyone who can reach it sees the
//! workflow and task names in the metrics.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use orbit_actors::internal::EngineCore;

use crate::api::Service;
use crate::error::{Code, Error};
use crate::http::response::error_response;
use crate::telemetry::counters::METRICS_MEDIA_TYPE;

/// Time that a readiness probe waits for the node to catch up.
const CATCH_UP_TIME_MAX: Duration = Duration::from_millis(900);

/// The service of a node, once it has started.
pub(super) type ServiceCell = Arc<OnceLock<Service>>;

/// A flag that is set once the node has caught up with the cluster after starting. Clones share the flag.
#[derive(Clone, Default)]
pub(super) struct CaughtUp(Arc<AtomicBool>);

impl CaughtUp {
    async fn check(&self, engine: &EngineCore) -> bool {
        if !self.0.load(Ordering::Relaxed)
            && let Ok(Ok(())) = tokio::time::timeout(CATCH_UP_TIME_MAX, engine.catch_up_where_possible()).await
        {
            self.0.store(true, Ordering::Relaxed);
        }
        self.0.load(Ordering::Relaxed)
    }

    /// Polls until the node has caught up once. Without this polling, a node whose first probe arrives during an outage
    /// would be reported as still starting.
    pub(super) async fn watch(self, engine: EngineCore) {
        loop {
            tokio::time::sleep(CATCH_UP_TIME_MAX).await;
            let is_started = *engine.ready().borrow();
            if is_started && self.check(&engine).await {
                return;
            }
        }
    }
}

pub(super) fn router(service: ServiceCell, caught_up: CaughtUp) -> Router {
    Router::new()
        .route("/livez", get(|| async { "ok\n" }))
        .route("/startupz", get(started))
        .route("/readyz", get(ready).layer(Extension(caught_up)))
        .route("/metrics", get(metrics))
        .fallback(|| async {
            error_response(&Error::new(Code::NotFound, "this port serves /startupz, /livez, /readyz and /metrics"))
        })
        .method_not_allowed_fallback(|| async {
            error_response(&Error::new(Code::MethodNotAllowed, "this route is read-only"))
        })
        .with_state(service)
}

fn probe_response(is_ok: bool, otherwise: impl IntoResponse) -> Response {
    if is_ok { "ok\n".into_response() } else { (StatusCode::SERVICE_UNAVAILABLE, otherwise).into_response() }
}

async fn started(State(service): State<ServiceCell>) -> Response {
    probe_response(service.get().is_some(), "starting\n")
}

/// The readiness probe. After a start, a node is ready only once it has caught up, so that a rolling restart never
/// stops a second node too early. The node then stays ready as long as it can serve at least one shard. If it needed
/// all shards, one lost shard would take every node out of the load balancer.
async fn ready(State(service): State<ServiceCell>, Extension(caught_up): Extension<CaughtUp>) -> Response {
    let Some(service) = service.get() else { return probe_response(false, "starting\n") };
    let health = service.health();
    if health.is_ok() && !caught_up.check(service.engine()).await {
        return probe_response(false, "catching up\n");
    }
    if let Some(outage) = service.engine().outage().filter(|_| health.is_ok()) {
        return format!("degraded: {outage}\n").into_response();
    }
    let reason = health.reason.as_deref().map_or_else(|| format!("{}\n", health.status), |why| format!("{why}\n"));
    probe_response(health.is_ok(), reason)
}

async fn metrics(State(service): State<ServiceCell>) -> Response {
    let Some(service) = service.get() else { return probe_response(false, "starting\n") };
    match service.scrape().await {
        Ok(text) => ([(header::CONTENT_TYPE, METRICS_MEDIA_TYPE)], text).into_response(),
        Err(error) => error_response(&error),
    }
}

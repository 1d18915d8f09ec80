//! Items that only Orbit's own crates use. They are not covered by the compatibility promise.

use std::sync::Arc;

use axum::Router;
use orbit_actors::internal::EngineCore;
use tokio::sync::watch;

use crate::access::host_check::Names;
use crate::api::hooks;
pub use crate::api::service::Limits;
use crate::api::service::{Node, Service};
use crate::grpc::health::HealthPublisher;
pub use crate::health::Lifecycle;

/// The HTTP and gRPC routers of a simulated node. `name` is also its host name.
pub fn routers(
    engine: EngineCore,
    name: &str,
    limits: Limits,
    lifecycle: watch::Receiver<Lifecycle>,
) -> (Router, Router) {
    let (drain, counters, grpc_health) = (watch::Sender::new(false), Arc::default(), HealthPublisher::new());
    let service = Service::of(Node {
        engine,
        limits,
        name: name.to_owned(),
        lifecycle,
        drain,
        counters,
        grpc_health,
        webhook_base_url: None,
    });
    let (http, grpc) = service.routers(Names::new(vec![name.to_owned()]), Arc::default());
    (hooks::mount(http, &service), grpc)
}

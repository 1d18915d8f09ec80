//! Items that only Orbit's own crates use. They are not covered by the compatibility promise.

use std::sync::Arc;

use axum::Router;
use orbit_actors::internal::EngineCore;
use tokio::sync::watch;

use crate::access::host_check::Names;
use crate::api::hooks;
use crate::api::service::{Node, Service};
use crate::grpc::health::HealthPublisher;

pub use crate::api::HIDDEN;
pub use crate::api::service::Limits;
pub use crate::auth::token_digest;
pub use crate::backup::{Target, ignored_variables};
pub use crate::config::backup::{BackupFiles, Location};
pub use crate::config::node::{NodeConfig, environment};
pub use crate::config::otlp::ratio;
pub use crate::config::security::parse_secrets;
pub use crate::escape::{escape, escape_keeping_layout};
pub use crate::health::Lifecycle;
pub use crate::http::transcode::Json;
pub use crate::net::resolver::Resolver;
pub use crate::net::{USER_AGENT, http_builder};
pub use crate::private_files::create_dir as create_private_dir;
pub use crate::protocol::{GRPC_PORT_HEADER, RETRY_AGE_HEADER, WARNING_HEADER, secret_issuer};
pub use crate::reload::Watched;
pub use crate::replicas::{parse_count, redundancy_loss};
pub use crate::schema::reflect;
pub use crate::signals::Signals;
pub use crate::tls::dev::create as create_dev_certificates;
pub use crate::tls::{ClientFiles, with_advice};
pub use crate::util::{random_bytes, read_text, retry_after, unix_time};

pub mod encoding {
    pub use crate::encoding::{Error, decode, encode_like};
}

pub mod error {
    pub use crate::error::{Code, Error};
}

pub mod log {
    pub use crate::log::start;

    pub mod deferred {
        pub use crate::log::deferred::{Writer, release, start};
    }
}

pub mod parse_error {
    pub use crate::parse_error::{of_body, of_json, unknown};
}

pub mod process {
    pub use crate::server::process::{Failure, Role, run};
    pub use crate::server::runtime::block_on;
}

/// The HTTP and gRPC routers of a simulated node. `name` is also its host name.
pub fn routers(
    engine: EngineCore,
    name: &str,
    limits: Limits,
    lifecycle: watch::Receiver<Lifecycle>,
) -> (Router, Router) {
    let drain = watch::Sender::new(false);
    let counters = Arc::default();
    let grpc_health = HealthPublisher::new();
    let service = Service::of(Node {
        engine,
        limits,
        name: name.to_owned(),
        lifecycle,
        drain,
        counters,
        grpc_health,
        webhook_base_url: None,
        data_dir: None,
        retention: orbit_actors::engine::Settings::default().retention,
    });
    let (http, grpc) = service.routers(Names::new(vec![name.to_owned()]), Arc::default());
    (hooks::mount(http, &service), grpc)
}

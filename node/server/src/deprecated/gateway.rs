//! The paths that earlier releases exported under `orbit_node::gateway`. Enums are re-exported instead of aliased,
//! because variants cannot be imported through a type alias.

pub use service::{Lifecycle, Service, Standing};

pub use crate::protocol::API_VERSION;

pub mod batch {
    use orbit_actors::api::BatchAction;
    use orbit_actors::error::Result;

    pub use crate::api::resources::batches::Fields;

    #[doc(hidden)]
    impl Fields {
        pub fn action(self) -> Result<BatchAction> {
            self.into_action().map_err(crate::deprecated::released_error)
        }
    }
}

pub mod caller {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Caller {
        Open,
    }

    impl std::fmt::Display for Caller {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("open")
        }
    }

    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Action {
        Deploy,
        Start,
        List,
        Read,
        Signal,
        Query,
        Cancel,
        Pause,
        Redrive,
        Delete,
        Work,
        Inspect,
        Administer,
    }

    /// Always succeeds, because the only `Caller` variant has every right.
    pub fn authorize(_caller: Caller, _action: Action) -> orbit_actors::error::Result<()> {
        Ok(())
    }
}

pub mod cluster {
    pub use crate::api::resources::cluster::ClusterState;
}

pub mod counters {
    pub use crate::telemetry::counters::{Counters, InFlightGuard, Protocol, Protocol as Surface};

    pub type UnderWay<'a> = InFlightGuard<'a>;
}

pub mod grpc {
    use std::sync::Arc;

    use axum::Router;
    use orbit_raft::Environment;

    use super::Service;
    use super::guard::Names;
    use crate::api::service::{self, Node};
    pub use crate::grpc::DescriptorError;
    pub use crate::grpc::health::HealthPublisher;

    pub type Serving = HealthPublisher;

    pub fn router<E: Environment>(
        service: Service<E>,
        names: Names,
    ) -> Result<(Router, HealthPublisher), DescriptorError> {
        // Create a separate health status for each router.
        let (node, publisher) = (service.core.node(), HealthPublisher::new());
        let service = service::Service::of(Node {
            engine: node.engine.clone(),
            limits: node.limits,
            name: node.name.clone(),
            lifecycle: node.lifecycle.clone(),
            drain: node.drain.clone(),
            counters: Arc::clone(&node.counters),
            grpc_health: publisher.clone(),
            webhook_base_url: node.webhook_base_url.clone(),
            data_dir: node.data_dir.clone(),
            retention: node.retention,
        });
        Ok((service.routers(names, Arc::default()).1, publisher))
    }
}

pub mod guard {
    use axum::http::{HeaderMap, Uri};

    pub use crate::access::host_check::Names;

    pub fn check(names: &Names, uri: &Uri, headers: &HeaderMap) -> orbit_actors::error::Result<()> {
        crate::access::host_check::check(Some(names), uri, headers).map_err(crate::deprecated::released_error)
    }
}

pub mod http {
    use std::sync::Arc;

    use axum::Router;
    use orbit_raft::Environment;

    use super::Service;
    use super::guard::Names;
    pub use crate::deprecated::route;

    pub fn router<E: Environment>(service: Service<E>, names: Names) -> Router {
        service.core.routers(names, Arc::default()).0
    }
}

pub mod service {
    pub use crate::api::service::Limits;
    pub use crate::deprecated::service::Parts;
    pub use crate::health::{Health, Lifecycle, Lifecycle as Standing};
    pub use crate::server::service::Service;
}

pub mod status {
    use axum::http::StatusCode;
    use orbit_actors::error::Code;

    pub use crate::error::RETRY_AFTER_SECONDS;

    #[must_use]
    pub fn http(code: Code) -> StatusCode {
        crate::error::Code::from(code).http()
    }

    #[must_use]
    pub fn grpc(code: Code) -> tonic::Code {
        crate::error::Code::from(code).grpc()
    }
}

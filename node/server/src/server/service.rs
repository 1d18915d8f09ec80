//! The released form of the API's service. Its deprecated methods are in `deprecated`.

use std::marker::PhantomData;

use orbit_raft::Environment;

use crate::api::service::{self, Limits};
use crate::health::Health;
use crate::telemetry::counters::Counters;

/// A handle with full access to a node. Clones are cheap.
#[derive(Debug)]
pub struct Service<E: Environment> {
    pub(crate) core: service::Service,
    environment: PhantomData<fn() -> E>,
}

impl<E: Environment> Clone for Service<E> {
    fn clone(&self) -> Self {
        Self::of(self.core.clone())
    }
}

impl<E: Environment> Service<E> {
    pub(crate) fn of(core: service::Service) -> Self {
        Self { core, environment: PhantomData }
    }

    /// The size limits of requests.
    pub fn limits(&self) -> Limits {
        self.core.limits()
    }

    /// The node's metrics.
    pub fn counters(&self) -> &Counters {
        self.core.counters()
    }

    /// The node's health.
    pub fn health(&self) -> Health {
        self.core.health()
    }
}

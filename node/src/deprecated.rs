//! Former names of released public items. Their original modules re-export them.

use std::collections::BTreeMap;

use orbit_actors::engine::{FormatUpgrade, UpgradeMode};
use orbit_actors::error::Result;
use orbit_raft::Environment;

use crate::gateway::caller::Caller;
use crate::gateway::{Service, counters, grpc};
use crate::server::{self, Server};

// Enums are re-exported, because variants cannot be imported through a type alias.
#[deprecated(since = "0.5.0", note = "renamed to `Protocol`")]
#[doc(hidden)]
pub use crate::gateway::counters::Protocol as Surface;
#[deprecated(since = "0.5.0", note = "renamed to `BodyKind`")]
#[doc(hidden)]
pub use crate::gateway::http::route::BodyKind as Takes;
#[deprecated(since = "0.5.0", note = "renamed to `Lifecycle`")]
#[doc(hidden)]
pub use crate::gateway::service::Lifecycle as Standing;

#[deprecated(since = "0.5.0", note = "renamed to `InFlightGuard`")]
#[doc(hidden)]
pub type UnderWay<'a> = counters::InFlightGuard<'a>;

#[deprecated(since = "0.5.0", note = "renamed to `HealthPublisher`")]
#[doc(hidden)]
pub type Serving = grpc::HealthPublisher;

impl<E: Environment> Service<E> {
    #[deprecated(since = "0.5.0", note = "renamed to `upgrade_format`")]
    #[doc(hidden)]
    pub async fn raise(&self, caller: Caller, mode: UpgradeMode) -> Result<FormatUpgrade> {
        self.upgrade_format(caller, mode).await
    }
}

impl Server {
    #[deprecated(since = "0.5.0", note = "renamed to `drain_requested`")]
    #[doc(hidden)]
    pub async fn told_to_drain(&self) {
        self.drain_requested().await;
    }

    #[deprecated(since = "0.5.0", note = "renamed to `fatal_error`")]
    #[doc(hidden)]
    pub async fn outgrown(&self) -> server::Error {
        self.fatal_error().await
    }
}

#[deprecated(since = "0.5.0", note = "renamed to `misspelled_variables`")]
#[doc(hidden)]
pub fn doubtful(environment: &BTreeMap<String, String>) -> Vec<(String, String)> {
    crate::config::misspelled_variables(environment)
}

//! Former names and entry points. Enums and tuple structs are re-exported instead of aliased, because a type alias does
//! not provide their constructors.
#![allow(missing_docs)]

use orbit_raft::{Environment, PeerAddress, RaftNode};

use crate::api::query::ExecutionQuery;
use crate::api::{ExecutionPage, ListExecutions, RunSummary};
use crate::engine::open::EngineOptions;
use crate::engine::{Engine, EngineCore, FormatUpgrade, UpgradeMode};
use crate::error::{Error, Result};
use crate::health::NodeHealth;
use crate::settings::Settings;
use crate::telemetry::Tracing;

#[deprecated(since = "0.5.0", note = "use `RandomSource`")]
pub use crate::random::RandomSource as Dice;

#[deprecated(since = "0.5.0", note = "use `health::NodeHealth`")]
pub mod condition {
    pub type Condition = crate::health::NodeHealth;
}

#[deprecated(since = "0.5.0", note = "use `engine::FormatUpgrade` and `engine::UpgradeMode`")]
pub mod raise {
    pub use crate::engine::UpgradeMode as Intent;
    pub type Raised = crate::engine::FormatUpgrade;
}

#[deprecated(since = "0.8.0", note = "convert the fields that you need")]
pub mod wire {
    use orbit_proto::worker::{RegisterRequest, Task};
    use prost::Message;

    use crate::api;
    use crate::routing::wire::{decode_register, encode_task};

    /// Converts between the released and the current type of one message. Both types have the same encoding, so this
    /// cannot fail.
    fn transcode<T: Message + Default>(message: &impl Message) -> T {
        T::decode(message.encode_to_vec().as_slice()).unwrap_or_default()
    }

    pub fn task(task: &api::Task) -> Task {
        transcode(&encode_task(task))
    }

    pub fn register_in(request: RegisterRequest) -> api::Register {
        decode_register(transcode(&request))
    }
}

pub(crate) mod membership {
    use crate::cluster::join;
    #[deprecated(since = "0.5.0", note = "use `respond_before_joining` and `seed_status`")]
    pub use crate::cluster::join::{respond_before_joining as answer_alone, seed_status as neighbour};

    #[deprecated(since = "0.5.0", note = "use `JoinResponse`")]
    pub type Invitation = join::JoinResponse;
    #[deprecated(since = "0.5.0", note = "use `SeedStatus`")]
    pub type Neighbour = join::SeedStatus;
}

#[doc(hidden)]
impl NodeHealth {
    #[deprecated(since = "0.5.0", note = "use `is_healthy`")]
    #[must_use]
    pub fn is_well(&self) -> bool {
        self.is_healthy()
    }
}

impl EngineCore {
    /// Serves the deprecated `runs` of `Engine` and of the node's `Service`.
    pub async fn all_runs(&self, id: &str) -> Result<Vec<RunSummary>> {
        Ok(self.shard(id)?.runs(id, 0, usize::MAX).await?.runs)
    }
}

#[doc(hidden)]
impl<E: Environment> Engine<E> {
    #[deprecated(since = "0.5.0", note = "use `health`")]
    pub fn condition(&self) -> NodeHealth {
        self.health()
    }

    #[deprecated(since = "0.5.0", note = "use `must_stop`")]
    pub async fn outgrown(&self) -> Error {
        self.must_stop().await
    }

    #[deprecated(since = "0.5.0", note = "use `upgrade_format`")]
    pub async fn raise(&self, mode: UpgradeMode) -> Result<FormatUpgrade> {
        self.upgrade_format(mode).await
    }

    #[deprecated(since = "0.8.0", note = "use `list` with a `workflow` filter")]
    pub async fn list_among(&self, request: ListExecutions, workflows: Option<&[String]>) -> Result<ExecutionPage> {
        self.search(&ExecutionQuery { workflows: workflows.map(<[_]>::to_vec), ..request.into() }).await
    }

    #[deprecated(since = "0.8.0", note = "use `count` with a `workflow` filter")]
    pub async fn count_among(&self, request: ListExecutions, workflows: Option<&[String]>) -> Result<(u64, bool)> {
        self.count_matching(&ExecutionQuery { workflows: workflows.map(<[_]>::to_vec), ..request.into() }).await
    }

    #[deprecated(since = "0.8.0", note = "use `runs_page`")]
    pub async fn runs(&self, id: &str) -> Result<Vec<RunSummary>> {
        self.all_runs(id).await
    }

    #[deprecated(since = "0.8.0", note = "use `open`")]
    pub async fn open_traced(
        node: RaftNode<E>,
        settings: Settings,
        create: Option<PeerAddress>,
        tracing: Option<Tracing>,
    ) -> Result<Self> {
        Self::open_with(node, settings, create, EngineOptions { tracing, ..EngineOptions::default() }).await
    }
}

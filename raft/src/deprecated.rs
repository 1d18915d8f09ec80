//! Former names and entry points. Each is re-exported at its original path.

#![allow(deprecated)]

use std::sync::atomic::Ordering;

use crate::network::grpc::{Connect, DEFAULT_CONNECT};
use crate::node::options::NodeOptions;
use crate::telemetry::Instruments;

#[deprecated(since = "0.5.0", note = "use `FormatGate`")]
#[doc(hidden)]
pub use crate::FormatGate as Gate;

#[deprecated(since = "0.5.0", note = "use `SupportedFormats`")]
#[doc(hidden)]
pub type Knows = crate::SupportedFormats;

#[deprecated(since = "0.5.0", note = "use `CoalescingRuntime`")]
#[doc(hidden)]
pub type GridRuntime = crate::CoalescingRuntime;

#[deprecated(since = "0.5.0", note = "use `clock::PeerClockVerdict`")]
#[doc(hidden)]
pub use crate::clock::PeerClockVerdict as Witness;

#[deprecated(since = "0.5.0", note = "use `clock::ClockSkew`")]
#[doc(hidden)]
pub type Ahead = crate::clock::ClockSkew;

#[deprecated(since = "0.5.0", note = "use `clock::JUMP_CONFIRM_AFTER`")]
#[doc(hidden)]
pub use crate::clock::JUMP_CONFIRM_AFTER as STANDING;

#[deprecated(since = "0.5.0", note = "use `network::CallHandler`")]
#[doc(hidden)]
pub use crate::network::CallHandler as Answers;

#[deprecated(since = "0.5.0", note = "use `network::GrpcBootstrapService`")]
#[doc(hidden)]
pub type GrpcNewcomer = crate::network::GrpcBootstrapService;

#[deprecated(since = "0.5.0", note = "use `state_store::LogBarrier`")]
#[doc(hidden)]
pub type Mark = crate::state_store::LogBarrier;

#[deprecated(since = "0.5.0", note = "use `state_store::TooManyBarriers`")]
#[doc(hidden)]
pub use crate::state_store::TooManyBarriers as TooManyMarks;

#[deprecated(since = "0.5.0", note = "use `state_store::BarrierWatch`")]
#[doc(hidden)]
pub type Watched<D> = crate::state_store::BarrierWatch<D>;

#[deprecated(since = "0.5.0", note = "use `state_store::BarrierSnapshot`")]
#[doc(hidden)]
pub type Moment<D> = crate::state_store::BarrierSnapshot<D>;

#[deprecated(since = "0.5.0", note = "use `format_gate`")]
#[doc(hidden)]
pub mod gate {
    pub use super::{Gate, Knows};
}

#[deprecated(since = "0.5.0", note = "use `failpoint`")]
#[doc(hidden)]
pub mod plant {
    pub use crate::failpoint::{Failpoint as Plant, NAMES, is_active as planted};
}

/// Sets the default block cache size of the state databases that this process opens from now on.
#[deprecated(
    since = "0.8.0",
    note = "it affects every node of the process; the `orbit` binary sizes each node's cache"
)]
#[doc(hidden)]
pub fn set_state_cache_bytes(bytes: usize) {
    crate::disk::DEFAULT_STATE_CACHE_BYTES.store(bytes, Ordering::Relaxed);
}

impl crate::network::GrpcTransport {
    /// Replaces plain TCP for all later connections of nodes without a connector. The first call wins.
    #[deprecated(since = "0.8.0", note = "it affects every node of the process; implement `Transport` instead")]
    #[doc(hidden)]
    pub fn install_connector(connector: Box<Connect>) {
        DEFAULT_CONNECT.get_or_init(|| connector);
    }
}

impl<E: crate::Environment> crate::RaftNode<E> {
    #[deprecated(since = "0.8.0", note = "use `start`")]
    #[doc(hidden)]
    pub async fn start_instrumented(
        parts: crate::Parts<E>,
        instruments: Instruments,
    ) -> Result<Self, crate::node::Error> {
        Self::start_with(parts, NodeOptions { instruments, ..NodeOptions::default() }).await
    }

    #[deprecated(since = "0.5.0", note = "use `set_format_gate`")]
    #[doc(hidden)]
    pub fn guard_with(&self, gate: std::sync::Arc<dyn Gate>) {
        self.set_format_gate(gate);
    }

    #[deprecated(since = "0.5.0", note = "use `set_call_handler`")]
    #[doc(hidden)]
    pub fn answer_with(&self, handler: std::sync::Arc<dyn Answers>) {
        self.set_call_handler(handler);
    }
}

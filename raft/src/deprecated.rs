//! Former names of public items. Each is re-exported at its original path.

#![allow(deprecated)]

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

impl<E: crate::Environment> crate::RaftNode<E> {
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

//! The replicated state machine.
//!
//! One database holds the rows of all groups of a node. [`StateMachine`] applies the entries of one group:
//!
//! ```text
//!   committed entries ──▶ check each part ──▶ one batch: rows + applied index ──▶ reply to the proposers
//! ```
//!
//! - The applied index is written in the same batch as the rows, so the two always agree.
//! - The batch bypasses the WAL, and is reapplied from the Raft log after a crash. A snapshot is therefore reported,
//!   and the log purged, only after the state is durable.
//! - Applying runs no workflow logic and reads no clock, so replicas of all versions write the same bytes.
//!
//! [`key`] defines the key layout, [`part`] applies parts and [`read`] reads rows. A [`LogBarrier`] selects the entry
//! at which replicas are compared.

mod barrier;
mod durable;
mod hash;
pub mod key;
#[cfg(test)]
mod key_test;
mod machine;
pub mod part;
pub mod read;

pub(crate) use barrier::Barriers;
pub use barrier::{BarrierSnapshot, BarrierWatch, LogBarrier, TooManyBarriers};
pub(crate) use durable::DurableIndex;
pub use hash::{Hashing, StateHash};
pub(crate) use machine::{SnapshotData, StateMachine, machine_meta};
pub use part::{Malformed, PartOutcome};

use crate::consensus::Unreadable;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Mark, Moment, TooManyMarks, Watched};

/// A state operation failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] crate::disk::Error),
    /// A stored record cannot be decoded.
    #[error(transparent)]
    Unreadable(Unreadable),
    /// An installed snapshot does not match its header. This is fatal.
    #[error("the installed snapshot does not match its header ({0})")]
    WrongSnapshot(String),
}

impl From<Error> for std::io::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Disk(error) => error.into(),
            other => std::io::Error::new(std::io::ErrorKind::InvalidData, other),
        }
    }
}

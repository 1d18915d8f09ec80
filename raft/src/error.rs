//! The error of operations that span the stores of a node.

use openraft::ConfigError;

use crate::log_store::{self, Inconsistent};
use crate::state_store;
use crate::types::GroupId;

/// A node or a group failed to start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The settings are inconsistent.
    #[error("inconsistent settings: {0}")]
    Settings(#[from] ConfigError),
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] crate::disk::Error),
    /// The log cannot be used.
    #[error(transparent)]
    Log(#[from] log_store::Error),
    /// The state cannot be used.
    #[error(transparent)]
    State(#[from] state_store::Error),
    /// Durable data has been lost.
    #[error(transparent)]
    Inconsistent(#[from] Inconsistent),
    /// The log writer failed to start.
    #[error("the log writer failed to start: {0}")]
    Writer(std::io::Error),
    /// The group is open already.
    #[error("group {0} is already open")]
    AlreadyOpen(GroupId),
    /// The group failed to start.
    #[error("group {group} failed to start: {reason}")]
    Group {
        /// The group.
        group: GroupId,
        /// The cause.
        reason: String,
    },
}

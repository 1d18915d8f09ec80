//! Storage errors.

use std::io;

use crate::advice::REPLACE_NODE;

/// A storage operation failed. Except after [`Error::InUse`], unsynced data may have been lost.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The store is open in another process.
    #[error("the store in {path} is in use by another process; stop that process first")]
    InUse {
        /// The directory.
        path: String,
    },
    /// The stored data is corrupt. Nothing was changed.
    #[error("the store is damaged ({what}); nothing was changed; {REPLACE_NODE}")]
    Damaged {
        /// Description of the corruption.
        what: String,
    },
    /// Writing, syncing or reading failed.
    #[error("{operation} failed: {reason}; check the disk, its free space and permissions, then start the node again")]
    Failed {
        /// The operation that failed.
        operation: &'static str,
        /// The underlying error.
        reason: String,
    },
    /// The store has been closed, or stopped after a failure.
    #[error("the store is closed")]
    Closed,
}

impl Error {
    /// A failed operation, with the reason given by the system.
    pub fn failed(operation: &'static str, reason: impl ToString) -> Self {
        Error::Failed { operation, reason: reason.to_string() }
    }

    /// Corrupt data, with a description.
    pub fn damaged(what: impl Into<String>) -> Self {
        Error::Damaged { what: what.into() }
    }
}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        let kind = match error {
            Error::InUse { .. } => io::ErrorKind::ResourceBusy,
            Error::Damaged { .. } => io::ErrorKind::InvalidData,
            Error::Failed { .. } => io::ErrorKind::Other,
            Error::Closed => io::ErrorKind::BrokenPipe,
        };
        io::Error::new(kind, error)
    }
}

//! The Raft log store.
//!
//! It keeps the entries, votes and log positions of all groups of a node in one database with one [writer]. It
//! guarantees that:
//!
//! - an appended entry is readable immediately, and counts as *saved* only after its batch is synced;
//! - a vote is on stable storage before it is sent;
//! - the vote and the committed and purged indexes never decrease;
//! - the entries on disk never have a gap, because each round of the writer is one atomic batch.
//!
//! [`Log`] is a node's database, and [`GroupLog`] is one group in it. [`key`] documents the formats.

mod check;
mod compression;
mod group;
#[cfg(test)]
mod group_test;
pub(crate) mod key;
pub(crate) mod placeholder;
mod sizes;
#[cfg(test)]
mod sizes_test;
mod storage;
#[cfg(test)]
mod storage_test;
mod tail;
#[cfg(test)]
mod tail_test;
mod writer;

pub use check::Inconsistent;
pub(crate) use check::check;
pub(crate) use group::GroupLog;

use std::future::Future;

use futures::future::BoxFuture;

use crate::consensus::Unreadable;
use crate::disk::{Batch, Disk, FatalHook};
use crate::telemetry::Instruments;
use crate::types::GroupId;
use writer::WriterHandle;

/// A log operation failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] crate::disk::Error),
    /// A stored record cannot be decoded.
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// Entries are missing in the middle.
    #[error("the log of group {group} lacks entry {index}; {}", crate::advice::REPLACE_NODE)]
    Hole {
        /// The group.
        group: GroupId,
        /// The first missing index.
        index: u64,
    },
}

impl From<Error> for std::io::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Disk(error) => error.into(),
            other => std::io::Error::new(std::io::ErrorKind::InvalidData, other),
        }
    }
}

/// The log of a node.
#[derive(Debug, Clone)]
pub struct Log<D> {
    disk: D,
    writer: WriterHandle,
}

impl<D: Disk> Log<D> {
    /// Wraps a log database. The returned future is the writer, which the caller must run, preferably on its own
    /// thread. It ends when the log and all its groups are dropped, or at the first failure.
    pub fn open(disk: D, fatal: FatalHook) -> (Self, impl Future<Output = ()> + Send + 'static) {
        Self::open_with(disk, fatal, Instruments::default())
    }

    pub(crate) fn open_with(
        disk: D,
        fatal: FatalHook,
        instruments: Instruments,
    ) -> (Self, impl Future<Output = ()> + Send + 'static) {
        let (handle, writer) = writer::writer(disk.clone(), fatal, instruments);
        (Log { disk, writer: handle }, writer.run())
    }

    pub(crate) fn disk(&self) -> &D {
        &self.disk
    }

    /// Writes and syncs a batch, after all writes that are queued.
    pub(crate) async fn save(&self, batch: Batch) -> Result<(), crate::disk::Error> {
        self.writer.save(batch).await
    }

    /// Resolves once the database is closed.
    pub(crate) fn closed(&self) -> BoxFuture<'static, ()> {
        self.disk.closed()
    }

    /// Opens the log of one group. Call this at most once per replica.
    pub(crate) fn group(&self, group: GroupId) -> Result<GroupLog<D>, Error> {
        GroupLog::load(group, self.disk.clone(), self.writer.clone())
    }
}

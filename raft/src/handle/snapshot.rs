//! A [`BarrierSnapshot`] of any environment.

use std::fmt;

use futures::future::BoxFuture;
use tokio::sync::oneshot;

use crate::group::WeakGroup;
use crate::state_store::read::Reader;
use crate::state_store::{BarrierSnapshot, Error};
use crate::{Environment, LogId, LostWrite, disk, node};

/// The rows of a group at one log entry. Dropping it releases the database snapshot.
pub type SnapshotHandle = Box<dyn AnySnapshot>;

/// Resolves when the replica applies a barrier, to `None` if the snapshot failed. Dropping it cancels the watch.
pub type PendingSnapshot = BoxFuture<'static, Option<SnapshotHandle>>;

type Job = Box<dyn FnOnce(&Reader<'_>) + Send>;

/// The methods of [`BarrierSnapshot`].
pub trait AnySnapshot: fmt::Debug + Send + Sync {
    /// The last log entry that the snapshot includes.
    fn at(&self) -> LogId;

    /// Runs a job on the rows.
    fn visit(&self, job: Job) -> BoxFuture<'_, Result<(), Error>>;

    /// Finds writes that are in the group's retained log but missing from the snapshot.
    fn lost_writes(&self) -> BoxFuture<'_, Result<Vec<LostWrite>, node::Error>>;
}

impl dyn AnySnapshot {
    /// See [`BarrierSnapshot::read`].
    pub async fn read<R: Send + 'static>(
        &self,
        job: impl FnOnce(&Reader<'_>) -> R + Send + 'static,
    ) -> Result<R, Error> {
        let (sender, mut result) = oneshot::channel();
        self.visit(Box::new(move |reader| drop(sender.send(job(reader))))).await?;
        result.try_recv().map_err(|_| disk::Error::Closed.into())
    }
}

pub(super) fn handle<E: Environment>(group: WeakGroup<E>, rows: BarrierSnapshot<E::StateDisk>) -> SnapshotHandle {
    Box::new(GroupSnapshot { group, rows })
}

struct GroupSnapshot<E: Environment> {
    group: WeakGroup<E>,
    rows: BarrierSnapshot<E::StateDisk>,
}

impl<E: Environment> fmt::Debug for GroupSnapshot<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rows.fmt(f)
    }
}

impl<E: Environment> AnySnapshot for GroupSnapshot<E> {
    fn at(&self) -> LogId {
        self.rows.at()
    }

    fn visit(&self, job: Job) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.rows.read(job))
    }

    fn lost_writes(&self) -> BoxFuture<'_, Result<Vec<LostWrite>, node::Error>> {
        Box::pin(async { self.group.upgrade().ok_or(disk::Error::Closed)?.lost_writes(&self.rows).await })
    }
}

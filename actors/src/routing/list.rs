//! Reads that span all shards.

use std::sync::Arc;

use orbit_raft::{Environment, Group};

use super::Router;
use crate::api::{ExecutionPage, ListExecutions, Summary};
use crate::error::Result;
use crate::storage::read;

impl<E: Environment> Router<E> {
    /// A page of executions, newest first. With `workflows`, it covers only those.
    pub(crate) async fn list(
        self: &Arc<Self>,
        filter: &ListExecutions,
        workflows: Option<&[String]>,
    ) -> Result<ExecutionPage> {
        self.catch_up().await?;
        let as_of_ms = self.groups().map(Group::now_ms).min().unwrap_or(0);
        let summarize = |id: &str| {
            let stored = read::load(self.shard(id).group(), id, None, None)?;
            // Lists are ordered by the creation of the first run.
            Ok(Summary { created_at_ms: stored.state.head.first_created_at_ms, ..read::summary(id, &stored)? })
        };
        let (executions, next_cursor) =
            self.budgets.reads.for_client(|| read::page(self.groups(), filter, workflows, summarize)).await?;
        Ok(ExecutionPage { executions, next_cursor, as_of_ms })
    }

    /// The number of matching executions, and true if that is only a lower bound.
    pub(crate) async fn count(&self, filter: &ListExecutions, workflows: Option<&[String]>) -> Result<(u64, bool)> {
        self.catch_up().await?;
        self.budgets.reads.for_client(|| read::count(self.groups(), filter, workflows)).await
    }

    /// Waits until the local replicas have applied every acknowledged write.
    pub(crate) async fn catch_up(&self) -> Result<()> {
        futures::future::try_join_all(self.groups().map(|group| self.peers.read_index(group, None))).await.map(drop)
    }

    fn groups(&self) -> impl Iterator<Item = &Group<E>> {
        self.replicas.iter().map(|shard| &shard.context.group)
    }
}

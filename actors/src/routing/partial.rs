//! Lets a report leave out the shards that are unavailable.
//!
//! The shards are probed once, so that all reads of the report omit the same ones. The set belongs to the report's
//! future. Nothing else sees it, so a batch never selects from a partial result.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;

use super::{Router, ShardClient};
use crate::error::{Code, Result};
use crate::failure::no_leader;
use crate::id::ShardId;

/// Maximum time for a shard to answer. An election takes less.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

tokio::task_local! {
    static OMITTED: BTreeSet<ShardId>;
}

/// True within a report that may be partial.
pub(crate) fn is_allowed() -> bool {
    OMITTED.try_with(|_| ()).is_ok()
}

pub(super) fn omits(shard: ShardId) -> bool {
    OMITTED.try_with(|omitted| omitted.contains(&shard)).unwrap_or(false)
}

/// Runs a report whose scatter reads skip these shards.
pub(crate) fn without_shards<F: Future>(shards: &[ShardId], report: F) -> impl Future<Output = F::Output> + use<F> {
    OMITTED.scope(BTreeSet::from_iter(shards.iter().copied()), report)
}

impl Router {
    /// The shards that cannot be read now. Fails if that is all of them.
    pub(crate) async fn unreadable_shards(self: &Arc<Self>) -> Result<Vec<ShardId>> {
        let probe = |id| async move { (!self.shard_at(id).is_readable().await).then_some(id) };
        let shards: Vec<_> = join_all((0..self.shard_count()).map(probe)).await.into_iter().flatten().collect();
        if shards.len() == usize::from(self.shard_count()) { Err(no_leader()) } else { Ok(shards) }
    }
}

impl ShardClient {
    /// Other errors than a missing leader are left to the report itself.
    async fn is_readable(&self) -> bool {
        let read = async {
            match self.local() {
                Some(replica) => replica.up_to_date().await.map(drop),
                None => self.epochs().epoch().await.map(drop),
            }
        };
        let answer = tokio::time::timeout(PROBE_TIMEOUT, read).await;
        answer.is_ok_and(|answer| !answer.is_err_and(|error| error.code == Code::NoLeader))
    }
}

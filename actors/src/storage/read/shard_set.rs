//! The shards that one node reads for a list or count.

use std::collections::BTreeMap;
use std::sync::Arc;

use orbit_raft::internal::GroupHandle;

use super::problems::ProblemContext;
use crate::id::{ShardId, shard_of};
use crate::limit::Catalog;

/// Local replicas that are up to date.
pub(crate) struct ShardSet {
    pub(crate) groups: BTreeMap<ShardId, GroupHandle>,
    pub(crate) context: ProblemContext,
    pub(crate) limits: Arc<Catalog>,
}

impl ShardSet {
    pub(crate) fn has_all_shards(&self) -> bool {
        self.groups.len() == usize::from(self.context.shards)
    }

    /// Those of the execution `ids` that belong to these shards, each with its group.
    pub(crate) fn locate<'a, S: AsRef<str> + 'a>(
        &'a self,
        ids: impl IntoIterator<Item = &'a S>,
    ) -> impl Iterator<Item = (&'a str, &'a GroupHandle)> {
        let ids = ids.into_iter().map(S::as_ref);
        ids.filter_map(|id| Some((id, self.groups.get(&shard_of(id, self.context.shards))?)))
    }
}

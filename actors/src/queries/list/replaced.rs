//! Finds the failed children that a later attempt has replaced, with one round of reads per level of ancestors.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use workflow::event::Parent;
use workflow::internal::CollectTree;

use super::scan::{PreparedQuery, Scan, ScanRequest};
use crate::api::query::ExecutionQuery;
use crate::error::Result;
use crate::format;
use crate::id::shard_of;
use crate::routing::{ReadRegistry, Router};
use crate::storage::read::ShardSet;
use crate::storage::read::problems::replaced::{self, Parents, Verdict};

/// Maximum size of the ids in one message. Children beyond it stay problems.
const ID_BYTES_MAX: usize = 1 << 20;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<ScanRequest<FindParents>>();
    reads.add_scatter::<ScanRequest<AskParents>>();
}

impl Router {
    /// The replaced children among `ids`, or else among the failed matches of the query.
    pub(super) async fn replaced_children(
        self: &Arc<Self>,
        query: &ExecutionQuery,
        ids: Option<&[String]>,
    ) -> Result<BTreeSet<String>> {
        if self.formats.current() < format::REPLACED_FAILURES {
            return Ok(BTreeSet::new());
        }
        let prepared = PreparedQuery::plain(query.clone());
        let mut level = bounded(match ids {
            Some(ids) => self.scan_ids(&prepared, ids, |ids| FindParents { ids: Some(ids) }).await?,
            None => self.scan(&prepared, FindParents { ids: None }).await?.into_iter().flatten().collect_tree(),
        });
        let children: Vec<_> = level.keys().cloned().collect();
        let (mut asked, mut replaced) = (Parents::new(), BTreeSet::new());
        // Both walks end, because the id of a parent is shorter than that of its child.
        while !level.is_empty() {
            asked.extend(level.clone());
            for (id, verdict) in self.ask_parents(&prepared, std::mem::take(&mut level)).await? {
                match verdict {
                    Verdict::Replaced => replaced.extend([id]),
                    Verdict::Current(next) => {
                        level.extend(asked.get(&id).map(|parent| parent.execution_id.clone()).zip(next));
                    }
                }
            }
            level.retain(|id, _| !asked.contains_key(id));
        }
        let is_replaced = |child: &String| {
            std::iter::successors(Some(child), |id| Some(&asked.get(*id)?.execution_id)).any(|id| replaced.contains(id))
        };
        Ok(children.into_iter().filter(is_replaced).collect_tree())
    }

    async fn ask_parents(
        self: &Arc<Self>,
        prepared: &Arc<PreparedQuery>,
        parents: Parents,
    ) -> Result<Vec<(String, Verdict)>> {
        let shard = |(_, parent): &(String, Parent)| shard_of(&parent.execution_id, self.shard_count());
        let mut reads = Vec::new();
        for links in self.group_by_node(parents, shard) {
            let shards: BTreeSet<_> = links.iter().map(shard).collect_tree();
            let request = ScanRequest { prepared: Arc::clone(prepared), scan: AskParents { links } };
            reads.push(self.scatter_to(shards, request));
        }
        Ok(try_join_all(reads).await?.into_iter().flatten().flatten().collect())
    }
}

fn bounded(mut parents: Parents) -> Parents {
    let mut bytes = 0;
    parents.retain(|id, _| {
        bytes += id.len();
        bytes <= ID_BYTES_MAX
    });
    parents
}

#[derive(Clone, Serialize, Deserialize)]
struct FindParents {
    ids: Option<Vec<String>>,
}

impl Scan for FindParents {
    const NAME: &'static str = "replaced.parents";
    type Output = Parents;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<Parents> {
        Ok(bounded(match &self.ids {
            Some(ids) => replaced::parents(shards, ids)?,
            None => replaced::failed_children(shards, query)?,
        }))
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct AskParents {
    links: Vec<(String, Parent)>,
}

impl Scan for AskParents {
    const NAME: &'static str = "replaced.verdicts";
    type Output = BTreeMap<String, Verdict>;

    fn run(&self, shards: &ShardSet, _: &ExecutionQuery) -> Result<Self::Output> {
        let mut verdicts = BTreeMap::new();
        for (child, link) in &self.links {
            if let Some(group) = shards.groups.get(&shard_of(&link.execution_id, shards.context.shards)) {
                verdicts.insert(child.clone(), group.read(|reader| replaced::verdict(reader, child, link))?);
            }
        }
        Ok(verdicts)
    }
}

//! Finds and deletes the descendants of an execution.
//!
//! The id of a child begins with that of its parent and a dot (L8), so one seek per hash slot finds all candidates.
//! Unlike the parent's history, this includes the children of runs that have expired.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use serde::{Deserialize, Serialize};
use workflow::internal::CollectTree;

use crate::error::{Code, Error, Result};
use crate::execution::Request;
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::pattern::matches_pattern;
use crate::routing::{LocalReplica, ReadRegistry, Router, ShardRead};
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::{read, table};

const PAGE_SIZE: usize = 500;
/// Maximum number of candidates, which are all held in memory.
const CANDIDATES_MAX: usize = 1_000_000;
const CONCURRENCY: usize = 16;
/// Maximum number of ids in an error message.
const NAMED_MAX: usize = 5;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add::<ListFamily>();
}

#[derive(Serialize, Deserialize)]
struct Relative {
    id: String,
    created_at_ms: u64,
    workflow: String,
    is_finished: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retained_until_ms: Option<u64>,
    /// The parent's id and creation time.
    parent: Option<(String, u64)>,
}

impl Router {
    /// Deletes the descendants of a finished execution, deepest first, so that a retry finds the rest. Deletes nothing
    /// unless all have finished, and belong to workflows that match one of `patterns`.
    pub(crate) async fn delete_descendants(self: &Arc<Self>, id: &str, patterns: &[String]) -> Result<()> {
        self.refuse_awaited_child(id).await?;
        let mut candidates = self.all_candidates(id).await?;
        // Shards are read at different times, so a concurrent deletion can make a child look like an orphan.
        if orphans(id, &candidates).next().is_some() {
            let suspects: BTreeSet<_> = orphans(id, &candidates).map(|one| one.id.clone()).collect_tree();
            candidates = self.all_candidates(id).await?;
            let problem = "these may be descendants, but their parents are gone; check and delete them first";
            refuse(Code::InvalidRequest, problem, orphans(id, &candidates).filter(|one| suspects.contains(&one.id)))?;
        }
        let levels = generations(id, candidates);
        if levels.is_empty() {
            return Err(read::not_found(id, None));
        }
        let all = || levels.iter().flatten();
        let foreign = all().filter(|one| !patterns.iter().any(|pattern| matches_pattern(pattern, &one.workflow)));
        refuse(Code::Forbidden, "the caller may not delete these children", foreign)?;
        refuse(Code::ExecutionRunning, "these executions have not finished", all().filter(|one| !one.is_finished))?;
        let now_ms = Some(self.shard(id).now_ms());
        refuse(
            Code::InvalidRequest,
            "these executions are retained",
            all().filter(|one| one.retained_until_ms > now_ms),
        )?;
        let delete = |child: Relative| async move {
            match self.shard(&child.id).request(&child.id, Request::Remove).await {
                Err(error) if error.code != Code::NotFound => Err(error),
                _ => Ok(()),
            }
        };
        for level in levels.into_iter().skip(1).rev() {
            stream::iter(level).map(Ok).try_for_each_concurrent(CONCURRENCY, delete).await?;
        }
        Ok(())
    }

    async fn all_candidates(self: &Arc<Self>, id: &str) -> Result<Vec<Relative>> {
        let pages = stream::iter(0..self.shard_count()).map(|shard| self.candidates(shard, id));
        pages.buffered(CONCURRENCY).try_concat().await
    }

    async fn candidates(self: &Arc<Self>, shard: ShardId, id: &str) -> Result<Vec<Relative>> {
        let mut found: Vec<Relative> = Vec::new();
        while found.len() <= CANDIDATES_MAX / usize::from(self.shard_count()) {
            let after = found.last().map(|last| last.id.clone());
            let page = self.shard_at(shard).read(ListFamily { id: id.to_owned(), after }).await?;
            let is_last = page.len() < PAGE_SIZE;
            found.extend(page);
            if is_last {
                return Ok(found);
            }
        }
        let message = format!("{id} has too many descendants; first delete them with the filter parent={id}");
        Err(Error::new(Code::InvalidRequest, message))
    }
}

/// The candidates whose parent is gone, and may have descended from `id`. Only that parent could tell.
fn orphans<'a>(id: &str, candidates: &'a [Relative]) -> impl Iterator<Item = &'a Relative> {
    let present: BTreeSet<_> = candidates.iter().map(|one| (one.id.as_str(), one.created_at_ms)).collect_tree();
    let (prefix, exists) = (format!("{id}."), candidates.iter().any(|one| one.id == id));
    candidates.iter().filter(move |one| {
        let is_gone = |(parent, at): &(String, u64)| parent.starts_with(&prefix) && !present.contains(&(parent, *at));
        exists && one.parent.as_ref().is_some_and(is_gone)
    })
}

/// The execution, its children, their children and so on. Candidates that only have a similar id are left out.
fn generations(id: &str, candidates: Vec<Relative>) -> Vec<Vec<Relative>> {
    let (mut level, others): (Vec<_>, Vec<_>) = candidates.into_iter().partition(|one| one.id == id);
    let (mut levels, mut by_parent) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for mut child in others {
        by_parent.entry(child.parent.take()).or_default().push(child);
    }
    while !level.is_empty() {
        let children = level.iter().filter_map(|one| by_parent.remove(&Some((one.id.clone(), one.created_at_ms))));
        let children = children.flatten().collect();
        levels.push(std::mem::replace(&mut level, children));
    }
    levels
}

fn refuse<'a>(code: Code, problem: &str, obstacles: impl Iterator<Item = &'a Relative>) -> Result<()> {
    let ids: BTreeSet<_> = obstacles.map(|one| one.id.as_str()).collect_tree();
    if ids.is_empty() {
        return Ok(());
    }
    let named = ids.iter().copied().take(NAMED_MAX).collect::<Vec<_>>().join(", ");
    let more = if ids.len() > NAMED_MAX { format!(" and {} more", ids.len() - NAMED_MAX) } else { String::new() };
    Err(Error::new(code, format!("this request deleted nothing, because {problem}: {named}{more}")))
}

/// A page of the executions whose id is `id`, or begins with it and a dot.
#[derive(Serialize, Deserialize)]
struct ListFamily {
    id: String,
    after: Option<String>,
}

impl ShardRead for ListFamily {
    const NAME: &'static str = "executions.family";
    type Output = Vec<Relative>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        replica.read_current_rows(|reader| self.page(reader)).await
    }
}

impl ListFamily {
    fn page(&self, reader: &Reader<'_>) -> Result<Vec<Relative>> {
        let (mut page, prefix, all) = (Vec::new(), format!("{}.", self.id), table::all_starts());
        let behind = |id: &str| [table::start(id), vec![0]].concat();
        let mut range = KeyRange { from: self.after.as_deref().map_or(all.from, behind), to: all.to };
        while page.len() < PAGE_SIZE
            && let Some((key, _)) = reader.range(&range, 1).map_err(of_storage)?.pop()
        {
            let id = table::start_id(&key).ok_or_else(|| of_storage("a start key is corrupt"))?;
            range.from = if id == self.id || id.starts_with(&prefix) {
                page.push(relative(reader, id)?);
                behind(id)
            } else if let Some(next) = [&self.id, &prefix].into_iter().find(|next| id < next.as_str()) {
                table::starts_from(table::slot(id), next)
            } else {
                table::starts_from(table::slot(id) + 1, &self.id)
            };
        }
        Ok(page)
    }
}

fn relative(reader: &Reader<'_>, id: &str) -> Result<Relative> {
    let run = RunSnapshot::open(reader, id, None)?;
    let (head, summary) = (run.head(), run.summary()?);
    Ok(Relative {
        id: id.to_owned(),
        created_at_ms: head.first_created_at_ms,
        is_finished: !matches!(summary.status, "RUNNING" | "PAUSED" | "CONTINUED"),
        retained_until_ms: run.record().retained_until_ms,
        workflow: summary.workflow,
        parent: head.parent.as_ref().map(|parent| (parent.execution_id.clone(), parent.created_at_ms)),
    })
}

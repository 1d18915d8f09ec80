//! Tells whether a rerun or a later attempt has replaced a failed execution. For a child, only its ancestors know.

use std::collections::BTreeMap;

use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::RunRecord;
use serde::{Deserialize, Serialize};
use workflow::event::Parent;
use workflow::state::Status;
use workflow::state::{Head, Work};

use super::Inspector;
use super::rows::{RowBudget, RunHead};
use crate::api::query::{ExecutionQuery, ProblemKind};
use crate::error::{Code, Result};
use crate::storage::read::{ShardSet, cursor, list, search};
use crate::storage::run_snapshot::RunSnapshot;

/// Maximum failed children that one request tests, over all shards. Further ones stay problems.
const CHILDREN_MAX: usize = 10_000;

/// The parents of children, by the id of the child.
pub(crate) type Parents = BTreeMap<String, Parent>;

/// A parent's view of one of its children.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Verdict {
    Replaced,
    /// The child is replaced only if its parent is. This holds the parent's own parent.
    Current(Option<Parent>),
}

/// True if a rerun has taken over, and the run was not redriven since.
pub(super) fn is_superseded(record: &RunRecord, head: &Head) -> bool {
    record.successor.as_ref().is_some_and(|next| !next.is_pending && next.linked_at_seq == head.seq)
}

/// The first failed children after the cursor of a query.
pub(crate) fn failed_children(shards: &ShardSet, query: &ExecutionQuery) -> Result<Parents> {
    let (after, mut ids) = (cursor::decode(query)?, Vec::new());
    let Some(mut failed) = query.narrowed_to(&[ProblemKind::Failed]) else { return Ok(Parents::new()) };
    failed.filter.limit = Inspector::for_shard(&shards.context).executions;
    for group in shards.groups.values() {
        let found = group.read(|reader| list::find(reader, &failed, after.as_ref(), search::SCANNED_MAX))?;
        // The id of every child has a dot (L8).
        let children = found.hits.into_iter().map(|hit| hit.id).filter(|id| id.contains('.'));
        ids.extend(children.take(CHILDREN_MAX / usize::from(shards.context.shards.max(1))));
    }
    parents(shards, &ids)
}

pub(crate) fn parents(shards: &ShardSet, ids: &[String]) -> Result<Parents> {
    let (mut parents, mut budget) = (Parents::new(), RowBudget::divided_by(1));
    for (id, group) in shards.locate(ids) {
        if budget.is_spent() {
            break;
        }
        let run = group.read(|reader| RunHead::newest(reader, id, &mut budget))?;
        parents.extend(run.and_then(|run| run.state.head.parent.clone()).map(|parent| (id.to_owned(), parent)));
    }
    Ok(parents)
}

/// Reads the shard of the parent.
pub(crate) fn verdict(reader: &Reader<'_>, child: &str, link: &Parent) -> Result<Verdict> {
    let parent = match RunSnapshot::open(reader, &link.execution_id, Some(link.run)) {
        Ok(parent) if parent.head().first_created_at_ms == link.created_at_ms => parent,
        Err(error) if error.code != Code::NotFound => return Err(error),
        _ => return Ok(Verdict::Current(None)),
    };
    let unit = parent.unit(&link.step)?.unwrap_or_default();
    let mut is_replaced = is_superseded(parent.record(), parent.head());
    // A rerun may keep a step that the parent went on from, with its failed child.
    for at in workflow::key::chain(&link.step) {
        is_replaced = is_replaced && !parent.unit(at)?.is_some_and(|unit| unit.lets_go());
    }
    // The step of a failed child succeeds only if an operator resolves it.
    is_replaced |= unit.status == Status::Succeeded && parent.closing(&link.step)?.is_none();
    is_replaced |= matches!(unit.work, Some(Work::Child(last)) if last.id != child);
    // `b~1.pay` belongs to the first attempt of the block `b`.
    for (at, _) in link.step.match_indices('~') {
        let attempt = link.step[at + 1..].split('.').next().and_then(|number| number.parse::<u32>().ok());
        let block = parent.unit(&link.step[..at])?;
        is_replaced |= block.zip(attempt).is_some_and(|(block, attempt)| block.attempt > attempt);
    }
    Ok(if is_replaced { Verdict::Replaced } else { Verdict::Current(parent.head().parent.clone()) })
}

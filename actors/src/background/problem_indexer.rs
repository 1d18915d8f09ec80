//! Builds the problem index for the executions that predate it, and removes the marks of those that have recovered.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::internal::PartKind;
use orbit_raft::state_store::key;
use orbit_raft::state_store::read::Reader;
use orbit_raft::{Part, Write};
use orbit_wire::engine::{ListRow, Status};
use tokio::time::sleep;

use crate::context::Context;
use crate::error::Result;
use crate::failure::{of_proposal, of_storage};
use crate::format;
use crate::shard::Shard;
use crate::storage::read::problems::needs_mark;
use crate::storage::search_index::ListPosition;
use crate::storage::{part_if, problem_index, table};

/// Executions that are inspected at a time, and the pause after them.
pub(super) const CHUNK_SIZE: usize = 64;
pub(super) const PAUSE: Duration = Duration::from_millis(200);
/// Minimum time between two passes. Each mark that stays adds to it, so that an outage of workers causes little work.
pub(super) const PASS_INTERVAL: Duration = Duration::from_secs(30);
const DELAY_PER_MARK: Duration = Duration::from_millis(100);
/// Time after an upgrade by which the commits that were decided without marks have been applied or discarded.
pub(super) const UPGRADE_DELAY: Duration = Duration::from_secs(30);

/// Runs whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(shard: Arc<Shard>) {
    shard.while_leader(|| maintain(&shard.context)).await;
}

async fn maintain(context: &Context) {
    loop {
        let kept = pass(context).await.unwrap_or_else(|error| {
            tracing::debug!(shard = context.shard, %error, "failed to update the problem index; retrying");
            0
        });
        sleep(PASS_INTERVAL + DELAY_PER_MARK * kept).await;
    }
}

/// Returns the number of marks that stay.
async fn pass(context: &Context) -> Result<u32> {
    if context.formats.current() < format::PROBLEM_INDEX {
        return Ok(0);
    }
    if !context.group.read(problem_index::is_complete)? {
        backfill(context).await?;
    }
    let (mut after, mut kept) = (None, 0);
    loop {
        let marked = context.group.read(|reader| problem_index::marked(reader, after.as_ref(), CHUNK_SIZE))?;
        let Some(last) = marked.last() else { return Ok(u32::try_from(kept).unwrap_or(u32::MAX)) };
        (after, kept) = (Some(last.clone()), kept + marked.len());
        kept -= update(context, marked, remove_stale_mark).await?;
    }
}

async fn backfill(context: &Context) -> Result<()> {
    let mut range = table::whole_list();
    if !context.group.read(|reader| reader.range(&range, 1)).map_err(of_storage)?.is_empty() {
        sleep(UPGRADE_DELAY).await;
    }
    loop {
        context.until_writable().await;
        let rows = context.group.read(|reader| reader.range(&range, CHUNK_SIZE)).map_err(of_storage)?;
        let Some((last, _)) = rows.last() else {
            return commit(context, vec![part(table::put(problem_index::complete_marker(), vec![1]))]).await;
        };
        range.from = [&last[..], &[0]].concat();
        let is_finished = |row: ListRow| !matches!(row.status(), Status::Running | Status::Paused);
        let open = rows.iter().filter(|(_, row)| !table::decode("list", row).is_ok_and(is_finished));
        let open = open.filter_map(|(key, _)| table::list_parts(key)).map(|(ms, id)| ListPosition::new(ms, id));
        let open: Vec<_> = open.collect();
        update(context, open, add_missing_mark).await?;
    }
}

fn add_missing_mark(reader: &Reader<'_>, position: &ListPosition, now_ms: u64) -> Option<Part> {
    needs_mark(reader, position, now_ms).unwrap_or(true).then(|| part(problem_index::mark(position)))
}

/// The removal applies only if the execution has had no event since it was read.
fn remove_stale_mark(reader: &Reader<'_>, position: &ListPosition, now_ms: u64) -> Option<Part> {
    let last_event = key::position(position.id.as_bytes());
    let (stored, is_needed) = (reader.get(&last_event).ok()?, needs_mark(reader, position, now_ms).ok()?);
    let removal = vec![table::delete(problem_index::key(position))];
    (!is_needed).then(|| part_if(PartKind::Retention, last_event, stored, removal))
}

/// Commits the change that each execution needs, and returns their number.
async fn update(
    context: &Context,
    positions: Vec<ListPosition>,
    change: fn(&Reader<'_>, &ListPosition, u64) -> Option<Part>,
) -> Result<usize> {
    let (group, now_ms) = (context.group.clone(), context.group.now_ms());
    let inspect = move || positions.iter().filter_map(|one| group.read(|reader| change(reader, one, now_ms))).collect();
    let parts: Vec<_> = context.budgets.reads.for_scan(inspect).await.ok_or_else(|| of_storage("a scan failed"))?;
    let count = parts.len();
    if count > 0 {
        commit(context, parts).await?;
    }
    sleep(PAUSE).await;
    Ok(count)
}

pub(super) fn part(write: Write) -> Part {
    Part { kind: PartKind::Retention.into(), writes: vec![write], ..Part::default() }
}

pub(super) async fn commit(context: &Context, parts: Vec<Part>) -> Result<()> {
    context.group.propose(parts).await.map(drop).map_err(|error| of_proposal("", &error))
}

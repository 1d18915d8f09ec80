//! Stalls that belong to no unfinished execution, and so appear in no group of problems.

use orbit_raft::state_store::read::Reader;
use orbit_wire::api::StalledWork;
use orbit_wire::engine::KeyedSignalRecord;
use orbit_wire::node::Stall;
use workflow::state::RunStatus;

use super::ShardSet;
use crate::api::query::ExecutionQuery;
use crate::limit::Catalog;
use crate::storage::correlation::{self, Kind};
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::schedule::StoredSchedule;

/// Maximum entries in a response.
const STALLS_MAX: usize = 100;

/// The oldest stalls within the query's workflows. One without a known workflow needs a query over all workflows.
pub(crate) fn read(shards: &ShardSet, query: &ExecutionQuery) -> Vec<StalledWork> {
    let is_wanted = |StalledWork { workflow, .. }: &StalledWork| {
        query.workflows.as_ref().is_none_or(|scope| workflow.as_ref().is_some_and(|name| scope.contains(name)))
            && (query.filter.workflow.is_none() || query.filter.workflow == *workflow)
    };
    oldest(shards.context.stalls.values().filter_map(|stall| describe(shards, stall)).filter(is_wanted))
}

pub(crate) fn oldest(stalls: impl Iterator<Item = StalledWork>) -> Vec<StalledWork> {
    let mut stalls: Vec<_> = stalls.collect();
    stalls.sort_by_cached_key(|stall| (stall.since_ms, stall.id.clone()));
    stalls.truncate(STALLS_MAX);
    stalls
}

/// Returns `None` for an unfinished execution. A read error only omits the workflow, because it may be the cause.
fn describe(shards: &ShardSet, stall: &Stall) -> Option<StalledWork> {
    let address = stall.execution_id.as_str();
    let (kind, id, workflow) = match address.split_once('/') {
        Some(("schedule", id)) => {
            let stored = read_owner(shards, id, |reader| StoredSchedule::read(reader, id).ok()?);
            ("schedule", id, stored.map(|stored| stored.schedule.settings.workflow))
        }
        Some(("topic", hash)) => ("key", hash, read_owner(shards, address, |reader| topic_workflow(reader, address))),
        Some(("limit", rest)) => {
            let (name, workflow) = limit_at(&shards.limits, rest).unwrap_or((rest, None));
            ("limit", name, workflow)
        }
        Some((kind, id)) => (kind, id, None),
        None => match read_owner(shards, address, |reader| status_and_workflow(reader, address)) {
            Some((RunStatus::Running | RunStatus::Continued, _)) => return None,
            finished => ("execution", address, finished.map(|(_, workflow)| workflow)),
        },
    };
    let message = format!("No progress: {}", stall.cause);
    Some(StalledWork { kind: kind.to_owned(), id: id.to_owned(), workflow, message, since_ms: stall.since_ms })
}

fn read_owner<T>(shards: &ShardSet, id: &str, read: impl FnOnce(&Reader<'_>) -> Option<T>) -> Option<T> {
    shards.groups.get(&crate::id::shard_of(id, shards.context.shards))?.read(read)
}

fn status_and_workflow(reader: &Reader<'_>, id: &str) -> Option<(RunStatus, String)> {
    let run = RunSnapshot::open(reader, id, None).ok()?;
    Some((run.head().status, run.record().workflow.clone()))
}

fn topic_workflow(reader: &Reader<'_>, address: &str) -> Option<String> {
    let topic = correlation::topic_at(address)?;
    let (_, row) = reader.range(&Kind::Signal.range(&[&topic]), 1).ok()?.pop()?;
    Some(correlation::decode::<KeyedSignalRecord>(&row).ok()?.workflow)
}

/// The name and workflow of the limit whose address continues with `rest`.
fn limit_at<'a>(limits: &'a Catalog, rest: &str) -> Option<(&'a str, Option<String>)> {
    let limit = limits.by_id(rest.split_once('/')?.0.parse().ok()?)?;
    Some((&limit.name, limit.record.workflow.clone()))
}

//! Finds the positions of executions in a list, merged over shards: newest first, then by id, or the reverse.

use orbit_raft::state_store::read::Reader;

use super::page::list_summary;
use super::problems::{Inspector, ProblemContext, survey};
use super::search::{self, SearchResult};
use super::{ShardSet, cursor};
use crate::api::query::{ExecutionQuery, IdPage};
use crate::error::Result;
use crate::storage::search_index::ListPosition;

/// Minimum rows scanned per workflow when a query that is limited to several workflows divides its row limit among
/// them.
const ROWS_PER_WORKFLOW_MIN: usize = 200;

/// Searches the indexes of one shard. If the query is limited to some workflows, it searches each of them.
pub(super) fn find(
    reader: &Reader<'_>,
    query: &ExecutionQuery,
    after: Option<&ListPosition>,
    rows_max: usize,
) -> Result<SearchResult> {
    let listed = Some(&query.conditions.workflows).filter(|names| !names.is_empty());
    let Some(names) = listed.or(query.workflows.as_ref()) else { return search::find(reader, query, after, rows_max) };
    let names: Vec<_> = names.iter().filter(|name| query.accepts_workflow(name)).collect();
    let rows_max = (rows_max / names.len().max(1)).max(ROWS_PER_WORKFLOW_MIN);
    let (mut all, mut query) = (SearchResult::default(), query.clone());
    for name in names {
        query.filter.workflow = Some(name.clone());
        let mut found = search::find(reader, &query, after, rows_max)?;
        hide_cursor_id(&query, after, &mut found);
        merge(&query, &mut all, found);
    }
    Ok(all)
}

/// A search may have stopped at an execution of a workflow that the caller may not see. This removes that execution's
/// id from the cursor, unless the cursor would not advance without it.
fn hide_cursor_id(query: &ExecutionQuery, after: Option<&ListPosition>, found: &mut SearchResult) {
    if let Some(upto) = &mut found.upto
        && query.workflows.is_some()
        && found.hits.last() != Some(upto)
        && after.is_none_or(|after| after.newest_first != upto.newest_first)
    {
        // Move to the start of the millisecond. `~` sorts after every id.
        upto.id = if query.oldest_first { "~" } else { "" }.to_owned();
    }
}

/// Joins two results. The union is complete only up to the earlier position where one of them stopped.
fn merge(query: &ExecutionQuery, all: &mut SearchResult, found: SearchResult) {
    all.hits.extend(found.hits);
    all.upto = all.upto.take().into_iter().chain(found.upto).min_by(|one, other| query.order(one, other));
}

/// Sorts the hits, and keeps those between `after` and the end of the search.
fn sorted(query: &ExecutionQuery, after: Option<&ListPosition>, found: SearchResult) -> SearchResult {
    let SearchResult { mut hits, upto } = found;
    hits.retain(|hit| after.is_none_or(|after| query.order(hit, after).is_gt()));
    hits.retain(|hit| upto.as_ref().is_none_or(|upto| query.order(hit, upto).is_le()));
    hits.sort_by(|one, other| query.order(one, other));
    hits.dedup();
    SearchResult { hits, upto }
}

/// Searches one shard for a query that filters by state, by inspecting candidates in list order.
fn find_by_state(
    reader: &Reader<'_>,
    context: &ProblemContext,
    query: &ExecutionQuery,
    after: Option<&ListPosition>,
) -> Result<SearchResult> {
    let (kinds, mut inspector) = (query.problem_kinds(), Inspector::for_shard(context));
    let mut candidates = SearchResult::default();
    let mut sources = Vec::from_iter(kinds.is_empty().then(|| query.clone()));
    for kind in kinds {
        let (hits, queries) = survey::list_sources(reader, context, query, *kind)?;
        candidates.hits.extend(hits);
        sources.extend(queries);
    }
    for mut source in sources {
        source.filter.limit = inspector.executions;
        merge(query, &mut candidates, find(reader, &source, after, source.filter.limit.max(search::SCANNED_MAX))?);
    }
    let SearchResult { hits: candidates, upto } = sorted(query, after, candidates);
    let (mut found, mut last) = (SearchResult { hits: Vec::new(), upto }, None);
    for candidate in candidates {
        if inspector.is_spent() || found.hits.len() >= query.filter.limit {
            found.upto = last;
            hide_cursor_id(query, after, &mut found);
            break;
        }
        found.hits.extend(inspector.inspect(reader, query, &candidate.id)?.map(|_| candidate.clone()));
        last = Some(candidate);
    }
    Ok(found)
}

/// The set-aside executions that match an `attention` filter. The search index lacks them, because only a shard's
/// leader knows which executions are set aside.
fn unindexed_matches(shards: &ShardSet, query: &ExecutionQuery) -> Result<Vec<ListPosition>> {
    let (mut matches, mut inspector) = (Vec::new(), Inspector::new(&shards.context));
    for (id, group) in shards.locate(shards.context.set_aside.iter().filter(|_| query.filter.attention)) {
        // There is no summary if the execution's start was never committed.
        if let Some((summary, true)) = list_summary(group, &shards.context, id)? {
            let found = group.read(|reader| inspector.inspect(reader, query, id))?;
            matches.extend(found.map(|_| ListPosition::new(summary.created_at_ms, id)));
        }
    }
    Ok(matches)
}

/// Finds the matches after the query's cursor. The query's limit applies to each shard.
pub(crate) fn search(shards: &ShardSet, query: &ExecutionQuery) -> Result<SearchResult> {
    let after = cursor::decode(query)?;
    let mut all = SearchResult { hits: unindexed_matches(shards, query)?, upto: None };
    for group in shards.groups.values() {
        let found = group.read(|reader| match query.filters_by_state() {
            true => find_by_state(reader, &shards.context, query, after.as_ref()),
            false => find(reader, query, after.as_ref(), search::SCANNED_MAX),
        });
        merge(query, &mut all, found?);
    }
    Ok(sorted(query, after.as_ref(), all))
}

/// Joins the results of [`search()`] on several nodes.
pub(crate) fn union(query: &ExecutionQuery, parts: impl IntoIterator<Item = SearchResult>) -> SearchResult {
    let mut all = SearchResult::default();
    parts.into_iter().for_each(|found| merge(query, &mut all, found));
    sorted(query, None, all)
}

pub(crate) fn id_page(query: &ExecutionQuery, found: SearchResult) -> IdPage {
    let ids = found.hits.iter().map(|hit| (hit.id.clone(), cursor::encode(hit, query))).collect();
    IdPage { ids, next_cursor: found.upto.map(|position| cursor::encode(&position, query)) }
}

/// The number of matches, and whether it is only a lower bound.
pub(crate) fn count(shards: &ShardSet, query: &ExecutionQuery) -> Result<(u64, bool)> {
    let mut query = query.clone();
    query.filter.limit = usize::MAX;
    let (mut count, mut at_least) = (unindexed_matches(shards, &query)?.len() as u64, false);
    for group in shards.groups.values() {
        let found = group.read(|reader| find(reader, &query, None, search::SCANNED_MAX))?;
        count += found.hits.len() as u64;
        at_least |= found.upto.is_some();
    }
    Ok((count, at_least))
}

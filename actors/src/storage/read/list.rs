//! Lists of executions, merged over all shards: newest first, then by id, or the reverse.

use orbit_raft::state_store::read::Reader;
use orbit_raft::{Environment, Group};
use prost::Message;

use super::problems::{Inspector, ProblemContext, survey};
use super::search::{self, SearchResult};
use super::size::json_bytes;
use super::{ANSWER_BYTES_MAX, cursor};
use crate::api::Summary;
use crate::api::query::{ExecutionQuery, ExplainedPage};
use crate::error::{Code, Result};
use crate::id::shard_of;
use crate::storage::search_index::{self, ListPosition};

/// Approximate maximum bytes of summaries per page.
const BYTES_MAX: usize = ANSWER_BYTES_MAX / 2;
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
    let Some(scope) = &query.workflows else { return search::find(reader, query, after, rows_max) };
    let names: Vec<_> =
        scope.iter().filter(|name| query.filter.workflow.as_ref().is_none_or(|wanted| wanted == *name)).collect();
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
    let Some(mut narrowed) = query.narrowed_to(query.problem_kinds()) else { return Ok(SearchResult::default()) };
    let mut inspector = Inspector::for_shard(context);
    narrowed.filter.limit = inspector.executions;
    let candidates = match survey::unindexed_positions(reader, context, query)? {
        Some(hits) => SearchResult { hits, upto: None },
        None => find(reader, &narrowed, after, narrowed.filter.limit.max(search::SCANNED_MAX))?,
    };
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

/// Builds one page of the execution list. `groups` has all shards in order. `unindexed` holds matches that the search
/// index cannot find, and `summarize` reads the summary of one execution.
pub(crate) fn page<E: Environment>(
    groups: &[&Group<E>],
    context: &ProblemContext,
    query: &ExecutionQuery,
    unindexed: Vec<ListPosition>,
    summarize: impl Fn(&str) -> Result<Summary>,
) -> Result<ExplainedPage> {
    let after = cursor::decode(query)?;
    let mut all = SearchResult { hits: unindexed, upto: None };
    for group in groups {
        let found = group.read(|reader| match query.filters_by_state() {
            true => find_by_state(reader, context, query, after.as_ref()),
            false => find(reader, query, after.as_ref(), search::SCANNED_MAX),
        });
        merge(query, &mut all, found?);
    }
    let SearchResult { hits, mut upto } = sorted(query, after.as_ref(), all);
    let (mut executions, mut bytes, mut inspector) = (Vec::new(), 0, Inspector::new(context));
    let mut last_read: Option<ListPosition> = None;
    for hit in hits {
        if executions.len() >= query.filter.limit || bytes >= BYTES_MAX || inspector.is_spent() {
            upto = last_read;
            break;
        }
        let (id, mut problems) = (&last_read.insert(hit).id, Vec::new());
        if query.explain {
            // The cast is lossless: shard ids are `u16`.
            let group = groups[usize::from(shard_of(id, groups.len() as u16))];
            let Some(found) = group.read(|reader| inspector.inspect(reader, query, id))? else { continue };
            problems.extend(found.problems.into_values());
        }
        match summarize(id) {
            // Check the filters again: the execution may have changed since the search found it.
            Ok(summary) if still_matches(query, &summary) => {
                bytes += json_bytes(&summary);
                bytes += problems.iter().map(|one| one.encoded_len() + json_bytes(&one.message)).sum::<usize>();
                executions.push((summary, problems));
            }
            Err(error) if error.code != Code::NotFound => return Err(error),
            _ => {}
        }
    }
    let next_cursor = upto.map(|place| cursor::encode(&place, query));
    Ok(ExplainedPage { executions, next_cursor, as_of_ms: context.now_ms })
}

/// The cursor that continues a list after one of its executions.
pub(crate) fn cursor_after(summary: &Summary, query: &ExecutionQuery) -> String {
    cursor::encode(&ListPosition::new(summary.created_at_ms, &summary.execution_id), query)
}

/// True if the fields that can change after a search still match the query.
fn still_matches(query: &ExecutionQuery, summary: &Summary) -> bool {
    // Check the attributes too, because a later run may have different ones.
    let has = |(name, text): (&String, &String)| {
        if name == search_index::SCHEDULE_ATTRIBUTE {
            return summary.schedule_id.as_ref() == Some(text);
        }
        let is = summary.attributes.get(name).and_then(|value| search_index::attribute(name, value));
        is.is_some_and(|is| search_index::attribute_like(name, text).contains(&is))
    };
    query.accepts_status(summary.status)
        && query.filter.version.as_ref().is_none_or(|wanted| *wanted == summary.version)
        && (!query.filter.attention || summary.attention > 0)
        && query.filter.attributes.iter().all(has)
}

/// The number of matches, and whether it is only a lower bound.
pub(crate) fn count<'g, E: Environment>(
    groups: impl Iterator<Item = &'g Group<E>>,
    query: &ExecutionQuery,
) -> Result<(u64, bool)> {
    let mut query = query.clone();
    query.filter.limit = usize::MAX;
    let (mut count, mut at_least) = (0, false);
    for group in groups {
        let found = group.read(|reader| find(reader, &query, None, search::SCANNED_MAX))?;
        count += found.hits.len() as u64;
        at_least |= found.upto.is_some();
    }
    Ok((count, at_least))
}

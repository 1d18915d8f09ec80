//! Searches one shard in list order, using the most selective index for the filter.

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{ListRow, RunRecord, Status};
use serde::{Deserialize, Serialize};

use super::attribute_rows;
use super::ranges::{MergedRanges, damaged};
use super::state::status_name;
use crate::api::query::{ANY_ATTRIBUTE, Comparison, ExecutionQuery};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::search_index::{self, ListPosition, Prefix};
use crate::storage::table;

/// Maximum rows scanned per page and shard.
pub(super) const SCANNED_MAX: usize = 10_000;
/// Maximum rows counted per candidate index when choosing the most selective one.
const PROBED_MAX: usize = 1_000;
/// Maximum ranges to merge for each status of a query. With more ranges, the whole list is scanned.
const MERGED_MAX: usize = 64;
/// Rows that are ruled out by their id need no further read, so this many of them count as one scanned row.
const SKIPS_PER_ROW: usize = 10;

/// The contribution of one or more shards to a page.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SearchResult {
    /// Matches, in order.
    pub(crate) hits: Vec<ListPosition>,
    /// The last position scanned, if more may follow.
    pub(super) upto: Option<ListPosition>,
}

impl SearchResult {
    /// Keeps the first hits, as if the search had stopped there.
    pub(crate) fn truncate(&mut self, hits_max: usize) {
        if self.hits.len() > hits_max {
            self.hits.truncate(hits_max);
            self.upto = self.hits.last().cloned();
        }
    }
}

/// The filter condition that an index range guarantees.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Coverage {
    Nothing,
    /// The range guarantees no condition, and the search index cannot be used because it is not complete yet.
    Unindexed,
    Status,
    Attention,
    Attribute(String),
}

/// One way to answer a query: a set of index ranges that together contain all matches.
#[derive(Debug)]
struct Candidate {
    covers: Coverage,
    prefixes: Vec<Prefix>,
}

/// Finds matches after a position, up to the filter's limit or `rows_max` scanned rows.
pub(super) fn find(
    reader: &Reader<'_>,
    query: &ExecutionQuery,
    after: Option<&ListPosition>,
    rows_max: usize,
) -> Result<SearchResult> {
    let candidate = most_selective(reader, query, after)?;
    let mut merged = MergedRanges::new(query, after, &candidate.prefixes);
    let mut found = SearchResult { hits: Vec::new(), upto: None };
    let (mut last, mut looked_at, mut skipped) = (None, 0, 0);
    while let Some(place) = merged.next(reader)? {
        if looked_at + skipped / SKIPS_PER_ROW >= rows_max || found.hits.len() >= query.filter.limit {
            found.upto = last;
            break;
        }
        if query.accepts_id(&place.id) {
            looked_at += 1;
            found.hits.extend(matches_filter(reader, query, &candidate.covers, &place)?.then(|| place.clone()));
        } else {
            skipped += 1;
        }
        last = Some(place);
    }
    Ok(found)
}

fn row_matches(query: &ExecutionQuery, row: &ListRow) -> bool {
    let filter = &query.filter;
    query.accepts_status(status_name(row.status()))
        && filter.workflow.as_ref().is_none_or(|wanted| *wanted == row.workflow)
        && filter.version.as_ref().is_none_or(|wanted| *wanted == row.version)
        && (!filter.attention || row.attention > 0)
}

fn matches_filter(
    reader: &Reader<'_>,
    query: &ExecutionQuery,
    covers: &Coverage,
    place: &ListPosition,
) -> Result<bool> {
    if *covers == Coverage::Unindexed {
        return matches_unindexed(reader, query, place);
    }
    for (name, text) in &query.filter.attributes {
        if *covers == Coverage::Attribute(name.clone()) {
            continue;
        }
        let mut has = false;
        for prefix in search_index::attribute_like(name, text) {
            has |= reader.get(&search_index::key(&prefix, place)).map_err(of_storage)?.is_some();
        }
        if !has {
            return Ok(false);
        }
    }
    let settled = (!query.uses_status_index() || *covers == Coverage::Status)
        && (!query.filter.attention || *covers == Coverage::Attention);
    if settled {
        return Ok(true);
    }
    Ok(row_matches(query, &listed(reader, place)?))
}

fn listed(reader: &Reader<'_>, place: &ListPosition) -> Result<ListRow> {
    let row = reader.get(&table::list(place.created_at_ms(), &place.id)).map_err(of_storage)?;
    let row = row.ok_or_else(|| of_storage(format!("{} is indexed but has no list row", place.id)))?;
    table::decode("list", &row).map_err(of_storage)
}

fn matches_unindexed(reader: &Reader<'_>, query: &ExecutionQuery, place: &ListPosition) -> Result<bool> {
    let row = listed(reader, place)?;
    if !row_matches(query, &row) {
        return Ok(false);
    }
    let record = reader.get(&table::run(&place.id, row.run)).map_err(of_storage)?;
    let record = record.ok_or_else(|| of_storage("the record of a run is missing"))?;
    let record: RunRecord = table::decode("runs", &record).map_err(of_storage)?;
    record_matches(query, &record, place)
}

/// True if the workflow, version and attributes of a run match the query.
pub(super) fn record_matches(query: &ExecutionQuery, record: &RunRecord, place: &ListPosition) -> Result<bool> {
    let is_wanted = query.accepts_workflow(&record.workflow)
        && query.filter.version.as_ref().is_none_or(|wanted| *wanted == record.version);
    if !is_wanted || query.filter.attributes.is_empty() {
        return Ok(is_wanted);
    }
    let rows = attribute_rows(record, place)?;
    let has = |(name, text): (&String, &String)| {
        search_index::attribute_like(name, text).iter().any(|prefix| rows.contains(&search_index::key(prefix, place)))
    };
    Ok(query.filter.attributes.iter().all(has))
}

fn most_selective(reader: &Reader<'_>, query: &ExecutionQuery, after: Option<&ListPosition>) -> Result<Candidate> {
    let whole = Candidate { covers: Coverage::Nothing, prefixes: vec![table::list_prefix()] };
    if reader.get(&search_index::complete_marker()).map_err(of_storage)?.is_none() {
        // Scan the whole list: the search index is still being built for data from an older release.
        return Ok(Candidate { covers: Coverage::Unindexed, ..whole });
    }
    let attributes = query.filter.attributes.iter().map(|(name, text)| Candidate {
        covers: Coverage::Attribute(name.clone()),
        prefixes: search_index::attribute_like(name, text),
    });
    let mut candidates: Vec<Candidate> = attributes.collect();
    for (name, texts) in query.conditions.comparisons.iter().filter_map(Comparison::as_list) {
        let names = if name == ANY_ATTRIBUTE { attribute_names(reader)? } else { vec![name.to_owned()] };
        let prefixes =
            names.iter().flat_map(|name| texts.iter().flat_map(|text| search_index::attribute_like(name, text)));
        candidates.push(Candidate { covers: Coverage::Nothing, prefixes: non_empty(reader, prefixes)? });
    }
    if query.filter.attention {
        candidates.push(Candidate { covers: Coverage::Attention, prefixes: vec![search_index::attention()] });
    }
    candidates.extend(status_candidate(reader, query)?);
    if candidates.len() <= 1 {
        return Ok(candidates.pop().unwrap_or(whole));
    }
    let mut best: Option<(usize, Candidate)> = None;
    for candidate in candidates {
        let mut merged = MergedRanges::new(query, after, &candidate.prefixes);
        let most = best.as_ref().map_or(PROBED_MAX, |(count, _)| *count);
        let mut count = 0;
        while count < most && merged.next(reader)?.is_some() {
            count += 1;
        }
        if best.as_ref().is_none_or(|(best, _)| count < *best) {
            best = Some((count, candidate));
        }
    }
    Ok(best.map_or(whole, |(_, candidate)| candidate))
}

/// The names of the attributes that any execution of the shard has.
fn attribute_names(reader: &Reader<'_>) -> Result<Vec<String>> {
    let mut range = search_index::attributes();
    let mut names = Vec::new();
    while let Some((key, _)) = reader.range(&range, 1).map_err(of_storage)?.first() {
        let (name, rest) =
            key.get(search_index::attributes().from.len()..).and_then(table::text).ok_or_else(damaged)?;
        range.from = KeyRange::prefix(&key[..key.len() - rest.len()]).to;
        names.push(name.to_owned());
    }
    Ok(names)
}

/// The ranges that have a row, so that a merge need not compare the others at each step.
fn non_empty(reader: &Reader<'_>, prefixes: impl Iterator<Item = Prefix>) -> Result<Vec<Prefix>> {
    let mut found = Vec::new();
    for prefix in prefixes {
        let rows = reader.range(&KeyRange::prefix(&prefix), 1).map_err(of_storage)?;
        found.extend((!rows.is_empty()).then_some(prefix));
    }
    Ok(found)
}

/// The ranges of the status index that match the query. `None` if the query has no status, workflow or version filter,
/// or if too many ranges match.
fn status_candidate(reader: &Reader<'_>, query: &ExecutionQuery) -> Result<Option<Candidate>> {
    if !query.uses_status_index() {
        return Ok(None);
    }
    let mut prefixes = Vec::new();
    let (filter, ranges_max) = (&query.filter, MERGED_MAX * query.distinct_statuses().len().max(1));
    for status in STATUSES.into_iter().filter(|status| query.accepts_status(status_name(*status))) {
        if let (Some(workflow), Some(version)) = (&filter.workflow, &filter.version) {
            prefixes.push(search_index::by_status(status, workflow, version));
            continue;
        }
        let mut range = KeyRange::prefix(&search_index::status_prefix(status, filter.workflow.as_deref()));
        // Skip-scan from one workflow version to the next.
        while range.from < range.to {
            let first = reader.range(&range, 1).map_err(of_storage)?;
            let Some((key, _)) = first.first() else { break };
            let (_, _, version, prefix) = search_index::status_parts(key).ok_or_else(damaged)?;
            if filter.version.as_deref().is_none_or(|wanted| wanted == version) {
                prefixes.push(key[..prefix].to_vec());
            }
            if prefixes.len() > ranges_max {
                return Ok(None);
            }
            range.from = KeyRange::prefix(&key[..prefix]).to;
        }
    }
    Ok(Some(Candidate { covers: Coverage::Status, prefixes }))
}

const STATUSES: [Status; 7] = [
    Status::Running,
    Status::Paused,
    Status::Completed,
    Status::Failed,
    Status::Cancelled,
    Status::TimedOut,
    Status::Continued,
];

//! Lists of executions, merged over all shards.
//!
//! Newest first, then by id. A cursor is the last scanned position plus a digest of the filters. It is valid on any
//! node and unaffected by new executions.

use orbit_raft::{Environment, Group};
use xxhash_rust::xxh3::xxh3_64;

use super::ANSWER_BYTES_MAX;
use super::search::{self, SearchResult};
use super::size::json_bytes;
use crate::api::{ListExecutions, Summary};
use crate::error::{Code, Error, Result};
use crate::storage::search_index::{self, ListPosition};

/// Maximum cursor length: the header and the longest id, in hexadecimal.
const CURSOR_MAX: usize = 2 * (16 + 1_000);
/// Approximate maximum bytes of summaries per page.
const BYTES_MAX: usize = ANSWER_BYTES_MAX / 2;
/// The workflows of a scope share the rows that a search may read, but each gets this many.
const ROWS_PER_WORKFLOW_MIN: usize = 200;

fn digest(filter: &ListExecutions) -> u64 {
    let ListExecutions { status, workflow, version, since_ms, until_ms, attention, attributes, .. } = filter;
    let text = format!("{status:?} {workflow:?} {version:?} {since_ms:?} {until_ms:?} {attention} {attributes:?}");
    xxh3_64(text.as_bytes())
}

pub(crate) fn write_cursor(place: &ListPosition, filter: &ListExecutions) -> String {
    use std::fmt::Write;
    let mut text = String::new();
    let bytes = [&place.newest_first.to_be_bytes()[..], &digest(filter).to_be_bytes(), place.id.as_bytes()].concat();
    for byte in bytes {
        // Writing to a string does not fail.
        let _ = write!(text, "{byte:02x}");
    }
    text
}

pub(crate) fn read_cursor(filter: &ListExecutions) -> Result<Option<ListPosition>> {
    let Some(text) = &filter.cursor else { return Ok(None) };
    let refused = || Error::new(Code::InvalidRequest, "invalid cursor for this list; start again without one");
    let hex = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
    let bytes: Option<Vec<u8>> = (text.len() % 2 == 0 && text.len() <= CURSOR_MAX)
        .then(|| text.as_bytes().chunks(2).map(hex).collect())
        .flatten();
    let bytes = bytes.ok_or_else(refused)?;
    let (newest_first, rest) = bytes.split_first_chunk::<8>().ok_or_else(refused)?;
    let (of, id) = rest.split_first_chunk::<8>().ok_or_else(refused)?;
    if u64::from_be_bytes(*of) != digest(filter) {
        let message = "the cursor belongs to other filters; use the same filters, or start without a cursor";
        return Err(Error::new(Code::InvalidRequest, message));
    }
    let id = std::str::from_utf8(id).ok().filter(|id| !id.contains('\0')).ok_or_else(refused)?;
    Ok(Some(ListPosition { newest_first: u64::from_be_bytes(*newest_first), id: id.to_owned() }))
}

/// Searches one shard. With a scope, it searches each of those workflows.
fn find<E: Environment>(
    group: &Group<E>,
    filter: &ListExecutions,
    scope: Option<&[String]>,
    after: Option<&ListPosition>,
) -> Result<SearchResult> {
    let search = |filter: &ListExecutions, rows_max| group.read(|reader| search::find(reader, filter, after, rows_max));
    let Some(scope) = scope else { return search(filter, search::SCANNED_MAX) };
    let names: Vec<_> =
        scope.iter().filter(|name| filter.workflow.as_ref().is_none_or(|wanted| wanted == *name)).collect();
    let rows_max = (search::SCANNED_MAX / names.len().max(1)).max(ROWS_PER_WORKFLOW_MIN);
    let mut all = SearchResult { hits: Vec::new(), upto: None };
    for name in names {
        let filter = ListExecutions { workflow: Some(name.clone()), ..filter.clone() };
        let SearchResult { hits, mut upto } = search(&filter, rows_max)?;
        // The search may have stopped outside the scope. The cursor omits that id, unless it could then not advance.
        let advances = |upto: &ListPosition| after.is_none_or(|after| after.newest_first < upto.newest_first);
        upto.iter_mut().filter(|upto| hits.last() != Some(upto) && advances(upto)).for_each(|upto| upto.id.clear());
        all.upto = all.upto.into_iter().chain(upto).min();
        all.hits.extend(hits);
    }
    Ok(all)
}

/// A page over all shards. `unindexed` are matches that no search finds, and `summarize` reads one execution.
pub(crate) fn page<'g, E: Environment>(
    groups: impl Iterator<Item = &'g Group<E>>,
    filter: &ListExecutions,
    scope: Option<&[String]>,
    unindexed: Vec<ListPosition>,
    summarize: impl Fn(&str) -> Result<Summary>,
) -> Result<(Vec<Summary>, Option<String>)> {
    let after = read_cursor(filter)?;
    let (mut hits, mut upto) = (unindexed, None::<ListPosition>);
    hits.retain(|hit| after.as_ref().is_none_or(|after| hit > after));
    for group in groups {
        let found = find(group, filter, scope, after.as_ref())?;
        hits.extend(found.hits);
        // The page must end at the earliest position where a shard stopped scanning.
        upto = match (upto, found.upto) {
            (Some(one), Some(other)) => Some(one.min(other)),
            (one, other) => one.or(other),
        };
    }
    hits.sort();
    if let Some(upto) = &upto {
        hits.retain(|hit| hit <= upto);
    }
    let (mut summaries, mut bytes) = (Vec::new(), 0);
    let mut told: Option<ListPosition> = None;
    for hit in hits {
        if summaries.len() >= filter.limit || bytes >= BYTES_MAX {
            upto = told;
            break;
        }
        match summarize(&hit.id) {
            // It may have changed since it was found.
            Ok(summary) if still_matches(filter, &summary) => {
                bytes += json_bytes(&summary);
                summaries.push(summary);
            }
            Ok(_) => {}
            Err(error) if error.code == Code::NotFound => {}
            Err(error) => return Err(error),
        }
        told = Some(hit);
    }
    Ok((summaries, upto.map(|place| write_cursor(&place, filter))))
}

/// Checks all fields against the filter and the scope.
pub(crate) fn matches(filter: &ListExecutions, scope: Option<&[String]>, summary: &Summary) -> bool {
    let ListExecutions { workflow, version, since_ms, until_ms, .. } = filter;
    let key = search_index::key(&[0], &ListPosition::new(summary.created_at_ms, &summary.execution_id));
    let period = search_index::within(&[0], None, *since_ms, *until_ms);
    (period.from..period.to).contains(&key)
        && scope.is_none_or(|scope| scope.contains(&summary.workflow))
        && workflow.as_ref().is_none_or(|wanted| *wanted == summary.workflow)
        && version.as_ref().is_none_or(|wanted| *wanted == summary.version)
        && still_matches(filter, summary)
}

/// Rechecks the mutable fields against the filter.
fn still_matches(filter: &ListExecutions, summary: &Summary) -> bool {
    // Another run may have other attributes.
    let has = |(name, text): (&String, &String)| {
        let is = summary.attributes.get(name).and_then(|value| search_index::attribute(name, value));
        is.is_some_and(|is| search_index::attribute_like(name, text).contains(&is))
    };
    filter.status.is_none_or(|wanted| wanted == summary.status)
        && (!filter.attention || summary.attention > 0)
        && filter.attributes.iter().all(has)
}

/// The number of matches, and whether it is only a lower bound.
pub(crate) fn count<'g, E: Environment>(
    groups: impl Iterator<Item = &'g Group<E>>,
    filter: &ListExecutions,
    scope: Option<&[String]>,
) -> Result<(u64, bool)> {
    let filter = ListExecutions { limit: usize::MAX, cursor: None, ..filter.clone() };
    let (mut count, mut at_least) = (0, false);
    for group in groups {
        let found = find(group, &filter, scope, None)?;
        count += found.hits.len() as u64;
        at_least |= found.upto.is_some();
    }
    Ok((count, at_least))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_is_valid_only_for_its_own_filter() {
        let filter = ListExecutions { workflow: Some("pay".to_owned()), limit: 10, ..ListExecutions::default() };
        let place = ListPosition { newest_first: !7, id: "a:b".to_owned() };
        let text = write_cursor(&place, &filter);
        let with = |text: &str| ListExecutions { cursor: Some(text.to_owned()), ..filter.clone() };
        assert_eq!(read_cursor(&with(&text)).unwrap(), Some(place));
        assert_eq!(read_cursor(&filter).unwrap(), None);
        for bad in ["", "zz", "00", &text[1..], &format!("{text}00"), "é"] {
            assert!(read_cursor(&with(bad)).is_err(), "{bad}");
        }
        let other = ListExecutions { workflow: None, ..with(&text) };
        assert_eq!(read_cursor(&other).unwrap_err().code, Code::InvalidRequest);
    }
}

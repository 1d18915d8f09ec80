//! Turns the positions that a search found into a page of summaries.

use std::collections::BTreeMap;

use orbit_raft::internal::GroupHandle;
use orbit_wire::api::Problem;
use prost::Message;
use serde::{Deserialize, Serialize};

use super::problems::{Inspector, ProblemContext};
use super::size::json_bytes;
use super::{ANSWER_BYTES_MAX, SearchResult, ShardSet, cursor, has_ended, load_outline, summary};
use crate::api::Summary;
use crate::api::query::{ExecutionQuery, ExplainedPage};
use crate::error::{Code, Result};
use crate::storage::search_index::{self, ListPosition};
use crate::wire_format::Proto;

/// Approximate maximum bytes of summaries per page.
const BYTES_MAX: usize = ANSWER_BYTES_MAX / 2;

/// One execution of a page.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    summary: Summary,
    problems: Vec<Proto<Problem>>,
    /// Approximate size in the response.
    bytes: usize,
}

/// Entries by execution id. `None` stands for an execution that no longer matches. An absent id was not read.
pub(crate) type Entries = BTreeMap<String, Option<Entry>>;

/// Reads executions in the given order, until they fill a page or the scan budget is spent.
pub(crate) fn entries<'a>(
    shards: &'a ShardSet,
    query: &ExecutionQuery,
    ids: impl IntoIterator<Item = &'a String>,
) -> Result<Entries> {
    let (mut entries, mut inspector) = (Entries::new(), Inspector::new(&shards.context));
    let (mut count, mut page_bytes) = (0, 0);
    for (id, group) in shards.locate(ids) {
        if count >= query.filter.limit || page_bytes >= BYTES_MAX || inspector.is_spent() {
            break;
        }
        let (entry, mut problems) = (entries.entry(id.to_owned()).or_default(), Vec::new());
        if query.explain {
            let Some(found) = group.read(|reader| inspector.inspect(reader, query, id))? else { continue };
            problems.extend(found.problems.into_values().map(Proto));
        }
        // Check the filters again: the execution may have changed since the search found it.
        if let Some((summary, _)) = list_summary(group, &shards.context, id)?
            && still_matches(query, &summary)
        {
            let problem_bytes = problems.iter().map(|Proto(one)| one.encoded_len() + json_bytes(&one.message));
            let bytes = json_bytes(&summary) + problem_bytes.sum::<usize>();
            (count, page_bytes) = (count + 1, page_bytes + bytes);
            *entry = Some(Entry { summary, problems, bytes });
        }
    }
    Ok(entries)
}

/// The summary of an execution if it exists, and true if it needs attention only because it is set aside.
pub(super) fn list_summary(group: &GroupHandle, context: &ProblemContext, id: &str) -> Result<Option<(Summary, bool)>> {
    let stored = match load_outline(group, id) {
        Err(error) if error.code == Code::NotFound => return Ok(None),
        stored => stored?,
    };
    // Show the creation time of the first run, because lists are ordered by it.
    let mut summary = Summary { created_at_ms: stored.state.head.first_created_at_ms, ..summary(id, &stored)? };
    let is_only_set_aside = summary.attention == 0 && context.set_aside.contains(id) && !has_ended(&stored.state);
    summary.attention += u64::from(is_only_set_aside);
    Ok(Some((summary, is_only_set_aside)))
}

/// True if the fields that can change after a search still match the query.
fn still_matches(query: &ExecutionQuery, summary: &Summary) -> bool {
    // Check the attributes too, because a step or a later run may have changed them.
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
        && query.conditions.comparisons.iter().all(|comparison| comparison.matches(&summary.attributes))
}

/// Puts the entries from several nodes into list order. The page ends before the first hit that no node has read, so
/// its cursor never passes an execution.
#[derive(Debug)]
pub(crate) struct PageBuilder<'q> {
    query: &'q ExecutionQuery,
    found: SearchResult,
    /// Number of hits that are in the page or no longer match.
    consumed: usize,
    executions: Vec<(Summary, Vec<Problem>)>,
    bytes: usize,
}

impl<'q> PageBuilder<'q> {
    pub(crate) fn new(query: &'q ExecutionQuery, found: SearchResult) -> Self {
        Self { query, found, consumed: 0, executions: Vec::new(), bytes: 0 }
    }

    fn room(&self) -> usize {
        if self.bytes < BYTES_MAX { self.query.filter.limit - self.executions.len() } else { 0 }
    }

    /// The executions that would fill the page.
    pub(crate) fn missing_ids(&self) -> Vec<String> {
        self.found.hits[self.consumed..].iter().take(self.room()).map(|hit| hit.id.clone()).collect()
    }

    pub(crate) fn add(&mut self, mut entries: Entries) {
        while self.room() > 0
            && let Some(entry) = self.found.hits.get(self.consumed).and_then(|hit| entries.remove(&hit.id))
        {
            self.consumed += 1;
            if let Some(Entry { summary, problems, bytes }) = entry {
                self.bytes += bytes;
                self.executions.push((summary, problems.into_iter().map(|problem| problem.0).collect()));
            }
        }
    }

    pub(crate) fn finish(mut self, as_of_ms: u64) -> ExplainedPage {
        self.found.truncate(self.consumed);
        let next_cursor = self.found.upto.map(|position| cursor::encode(&position, self.query));
        ExplainedPage { executions: self.executions, next_cursor, as_of_ms }
    }
}

/// The cursor that continues a list after one of its executions.
pub(crate) fn cursor_after(summary: &Summary, query: &ExecutionQuery) -> String {
    cursor::encode(&ListPosition::new(summary.created_at_ms, &summary.execution_id), query)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ListExecutions;
    use crate::storage::read::list::union;

    /// A node's search result. Each letter is an execution.
    fn found(hits: &str, upto: Option<char>) -> SearchResult {
        let position = |id: char| ListPosition::new(1, &id.to_string());
        SearchResult { hits: hits.chars().map(position).collect(), upto: upto.map(position) }
    }

    fn query() -> ExecutionQuery {
        ListExecutions { limit: 3, ..ListExecutions::default() }.into()
    }

    /// Finishes the page as if the executions in `ids` (one character each) had been deleted since the search. Returns
    /// the execution id that the next cursor points to.
    fn cursor_id(mut page: PageBuilder<'_>, ids: &str) -> Option<String> {
        let mut next = page.query.clone();
        page.add(ids.chars().map(|id| (id.to_string(), None)).collect());
        next.filter.cursor = page.finish(0).next_cursor;
        cursor::decode(&next).unwrap().map(|position| position.id)
    }

    #[test]
    fn page_ends_where_the_first_node_stopped_searching() {
        for (oldest_first, hits, end) in [(false, "ab", "c"), (true, "zy", "x")] {
            let query = ExecutionQuery { oldest_first, ..query() };
            let nodes = [found("abmyz", None), found("", Some('c')), found("", Some('x'))];
            let page = PageBuilder::new(&query, union(&query, nodes));
            assert_eq!(page.missing_ids().concat(), hits);
            assert_eq!(cursor_id(page, hits).as_deref(), Some(end));
        }
    }

    #[test]
    fn page_ends_before_the_first_hit_that_was_not_read() {
        let query = query();
        for (read, end) in [("acd", Some("a")), ("abc", Some("c")), ("abcd", None)] {
            assert_eq!(cursor_id(PageBuilder::new(&query, found("abcd", None)), read).as_deref(), end);
        }
    }
}

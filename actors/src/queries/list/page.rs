//! Pages of executions.
//!
//! ```text
//!   each node finds positions ──▶ merge ──▶ the nodes of the page's executions load their summaries
//! ```
//!
//! A node that reads all shards does both steps at once.

use std::sync::Arc;

use orbit_raft::failpoint::ignores_local_replicas;
use serde::{Deserialize, Serialize};

use super::scan::{Scan, ScanRequest};
use crate::api::query::{ExecutionQuery, ExplainedPage, IdPage};
use crate::error::Result;
use crate::routing::{ReadRegistry, Router};
use crate::storage::read::page::{self, Entries, PageBuilder};
use crate::storage::read::{SearchResult, ShardSet, list};

/// Maximum rounds of loading per page. The later ones replace executions that have stopped matching since the search.
const ROUNDS_MAX: usize = 3;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<ScanRequest<FindPage>>();
    reads.add_scatter::<ScanRequest<LoadEntries>>();
    reads.add_scatter::<ScanRequest<FindPositions>>();
}

impl Router {
    /// A page of executions.
    pub(crate) async fn list(self: &Arc<Self>, query: &ExecutionQuery) -> Result<ExplainedPage> {
        let prepared = self.prepare(query.clone()).await?;
        let mut parts = self.scan(&prepared, FindPage {}).await?;
        let as_of_ms = parts.iter().map(|part| part.now_ms).min().unwrap_or(0);
        let loaded = parts.first_mut().and_then(|part| part.entries.take());
        let mut page = PageBuilder::new(query, list::union(query, parts.into_iter().map(|part| part.found)));
        if let Some(entries) = loaded {
            page.add(entries);
            return Ok(page.finish(as_of_ms));
        }
        for _ in 0..ROUNDS_MAX {
            let ids = page.missing_ids();
            let entries = self.scan_ids(&prepared, &ids, |ids| LoadEntries { ids }).await?;
            let is_budget_spent = entries.len() < ids.len();
            page.add(entries);
            if ids.is_empty() || is_budget_spent {
                break;
            }
        }
        Ok(page.finish(as_of_ms))
    }

    /// The ids of a page of executions.
    pub(crate) async fn list_ids(self: &Arc<Self>, query: ExecutionQuery) -> Result<IdPage> {
        let listed = self.list(&query).await?.into_summaries();
        let ids = listed.executions.iter().map(|one| (one.execution_id.clone(), page::cursor_after(one, &query)));
        Ok(IdPage { ids: ids.collect(), next_cursor: listed.next_cursor })
    }

    /// The next matches of a query, up to `hits_max`. The query's limit applies to each shard, so the search for one
    /// page usually yields several.
    pub(crate) async fn search_ids(self: &Arc<Self>, query: &ExecutionQuery, hits_max: usize) -> Result<IdPage> {
        let parts = self.scan(&self.prepare(query.clone()).await?, FindPositions { hits_max }).await?;
        let mut found = list::union(query, parts);
        found.truncate(hits_max);
        Ok(list::id_page(query, found))
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct FindPage {}

#[derive(Serialize, Deserialize)]
struct PagePart {
    found: SearchResult,
    /// The entries of the page, if this node has searched all shards.
    entries: Option<Entries>,
    now_ms: u64,
}

impl Scan for FindPage {
    const NAME: &'static str = "list.page";
    const IS_INDEXED: bool = true;
    type Output = PagePart;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<PagePart> {
        let mut found = list::search(shards, query)?;
        let is_whole = shards.has_all_shards() && !ignores_local_replicas();
        let ids = found.hits.iter().map(|hit| &hit.id);
        let entries = is_whole.then(|| page::entries(shards, query, ids)).transpose()?;
        found.truncate(entries.as_ref().map_or(query.filter.limit, Entries::len));
        Ok(PagePart { found, entries, now_ms: shards.context.now_ms })
    }
}

/// Loads the entries of a page. Like every scan, it first catches up: it may run on a different replica than the search
/// did, and a lagging replica would report new executions as deleted.
#[derive(Clone, Serialize, Deserialize)]
struct LoadEntries {
    ids: Vec<String>,
}

impl Scan for LoadEntries {
    const NAME: &'static str = "list.entries";
    const IS_INDEXED: bool = true;
    type Output = Entries;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<Entries> {
        page::entries(shards, query, &self.ids)
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct FindPositions {
    hits_max: usize,
}

impl Scan for FindPositions {
    const NAME: &'static str = "list.positions";
    const IS_INDEXED: bool = true;
    type Output = SearchResult;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<SearchResult> {
        let mut found = list::search(shards, query)?;
        found.truncate(self.hits_max);
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queries::list::scan::tests::assert_scan_form;

    #[test]
    fn wire_form_is_stable() {
        assert_scan_form::<FindPage>(
            "list.page",
            "{}",
            r#"{"found":{"hits":[],"upto":null},"entries":null,"now_ms":1}"#,
        );
        assert_scan_form::<LoadEntries>("list.entries", r#"{"ids":["a"]}"#, r#"{"a":null}"#);
        assert_scan_form::<FindPositions>(
            "list.positions",
            r#"{"hits_max":1}"#,
            r#"{"hits":[],"upto":{"newest_first":1,"id":"a"}}"#,
        );
    }
}

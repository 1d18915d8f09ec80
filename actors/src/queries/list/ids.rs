//! Reads of many executions by id. They need only the shards of those ids.

use std::collections::BTreeMap;
use std::sync::Arc;

use orbit_wire::engine::StartRecord;
use serde::{Deserialize, Serialize};

use super::scan::{Scan, ScanRequest};
use crate::api::query::ExecutionQuery;
use crate::error::{Code, Error, Result};
use crate::routing::{ReadRegistry, Router};
use crate::storage::read::ShardSet;
use crate::storage::read::problems::Inspector;
use crate::storage::table;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<ScanRequest<MatchIds>>();
    reads.add_scatter::<ScanRequest<ReadWorkflows>>();
}

impl Router {
    /// Returns those of the `ids` that match a query.
    pub(crate) async fn filter_ids(self: &Arc<Self>, query: ExecutionQuery, ids: Vec<String>) -> Result<Vec<String>> {
        let matches = self.match_ids(query, &ids).await?;
        if matches.len() < ids.len() {
            let message = "these executions are too large to filter at once; give fewer ids, or no filter";
            return Err(Error::new(Code::InvalidRequest, message));
        }
        Ok(ids.into_iter().zip(matches).filter_map(|(id, is_match)| is_match.then_some(id)).collect())
    }

    /// Tests a prefix of `ids` against a query: at least one id, and as many more as the scan budgets allow.
    pub(crate) async fn match_ids(self: &Arc<Self>, query: ExecutionQuery, ids: &[String]) -> Result<Vec<bool>> {
        let matches = self.scan_ids(&self.prepare_for(query, Some(ids)).await?, ids, |ids| MatchIds { ids }).await?;
        Ok(ids.iter().map_while(|id| matches.get(id).copied()).collect())
    }

    /// The workflows of those `ids` that exist, each with its first id.
    pub(crate) async fn workflows_of(self: &Arc<Self>, ids: Vec<String>) -> Result<BTreeMap<String, String>> {
        let prepared = self.prepare(ExecutionQuery::default()).await?;
        let mut by_id = self.scan_ids(&prepared, &ids, |ids| ReadWorkflows { ids }).await?;
        let mut workflows = BTreeMap::new();
        for (id, workflow) in ids.iter().filter_map(|id| by_id.remove_entry(id)) {
            workflows.entry(workflow).or_insert(id);
        }
        Ok(workflows)
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct MatchIds {
    ids: Vec<String>,
}

impl Scan for MatchIds {
    const NAME: &'static str = "ids.match";
    type Output = BTreeMap<String, bool>;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<Self::Output> {
        let (mut inspector, mut matches) = (Inspector::new(&shards.context), BTreeMap::new());
        for (id, group) in shards.locate(&self.ids) {
            if inspector.is_spent() {
                break;
            }
            matches.insert(id.to_owned(), group.read(|reader| inspector.inspect(reader, query, id))?.is_some());
        }
        Ok(matches)
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct ReadWorkflows {
    ids: Vec<String>,
}

impl Scan for ReadWorkflows {
    const NAME: &'static str = "ids.workflows";
    type Output = BTreeMap<String, String>;

    fn run(&self, shards: &ShardSet, _: &ExecutionQuery) -> Result<Self::Output> {
        let mut workflows = BTreeMap::new();
        for (id, group) in shards.locate(&self.ids) {
            let start = group.read(|reader| table::get::<StartRecord>(reader, "starts", &table::start(id)))?;
            workflows.extend(start.map(|start| (id.to_owned(), start.workflow)));
        }
        Ok(workflows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queries::list::scan::tests::assert_scan_form;

    #[test]
    fn wire_form_is_stable() {
        assert_scan_form::<MatchIds>("ids.match", r#"{"ids":["a"]}"#, r#"{"a":true}"#);
        assert_scan_form::<ReadWorkflows>("ids.workflows", r#"{"ids":["a"]}"#, r#"{"a":"w"}"#);
    }
}

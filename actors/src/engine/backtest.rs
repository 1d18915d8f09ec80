//! Runs a candidate document over stored histories, one page of executions per request.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orbit_wire::api as pb;
use workflow::document::Format;
use workflow::internal::BacktestDifference;

use super::EngineCore;
use super::migration_check::truncate_groups;
use crate::api::query::ExecutionQuery;
use crate::definitions::compile_source;
use crate::error::{Code, Error, Result};
use crate::queries::migration::Candidate;

const EXAMPLES_MAX: usize = 3;

impl EngineCore {
    /// Compiles the document to backtest: the only one in `source`, or the only one of `workflow`.
    pub async fn compile_candidate(&self, source: String, format: Format, workflow: Option<&str>) -> Result<Candidate> {
        let compiled = self.compile_within_budget(source.len(), move || compile_source(&source, format)).await;
        let documents = compiled??.into_iter();
        let mut candidates = documents.filter(|one| workflow.is_none_or(|name| name == one.compiled.definition.name));
        let message = match (candidates.next(), candidates.next()) {
            (Some(only), None) => {
                let definition = only.into_definition();
                return Ok(Candidate { normal_form: Arc::clone(&definition.normal_form), definition });
            }
            (Some(_), Some(_)) => "`source` has several documents; send one, or select it with `filter.workflow`",
            (None, _) => "`filter.workflow` is not the workflow of the document; leave it out",
        };
        Err(Error::new(Code::InvalidRequest, message))
    }

    /// Backtests one page of the executions of the candidate's workflow. It holds one history at a time.
    pub async fn backtest(
        &self,
        candidate: &Candidate,
        mut query: ExecutionQuery,
    ) -> Result<pb::BacktestWorkflowResponse> {
        let (router, mut report) = (self.router()?, BacktestReport::new(&candidate.definition.name));
        query.filter.workflow = Some(candidate.definition.name.clone());
        let test = |id: String| {
            let shard = router.shard(&id);
            async move { shard.backtest(id, candidate).await }
        };
        let collect = |id: &str, result: Result<_>| {
            match result {
                Ok(differences) => report.add(id, Ok(differences)),
                Err(error) if matches!(error.code, Code::NoLeader | Code::Overloaded) => return Err(error),
                // The execution was deleted after it was listed.
                Err(error) if error.code == Code::NotFound => {}
                Err(error) => report.add(id, Err(error.message)),
            }
            Ok(())
        };
        let next_cursor = router.list_ids(query).await?.process(1, test, collect).await?;
        let mut page = pb::BacktestWorkflowResponse { next_cursor, ..report.finish() };
        truncate_groups(&mut page.groups);
        Ok(page)
    }
}

/// Adds up the results of a backtest, from single executions or from pages.
#[derive(Debug)]
pub struct BacktestReport {
    totals: pb::BacktestWorkflowResponse,
    /// Groups by message, kind and step.
    groups: BTreeMap<(String, String, Option<String>), pb::BacktestGroup>,
}

impl BacktestReport {
    /// An empty report.
    #[must_use]
    pub fn new(workflow: &str) -> Self {
        let totals = pb::BacktestWorkflowResponse { workflow: workflow.to_owned(), ..Default::default() };
        Self { totals, groups: BTreeMap::new() }
    }

    /// Adds the differences of one execution, or the reason why it was not tested.
    pub fn add(&mut self, id: &str, result: Result<Vec<BacktestDifference>, String>) {
        match &result {
            Ok(differences) if differences.is_empty() => self.totals.unchanged += 1,
            Ok(_) => self.totals.changed += 1,
            Err(_) => self.totals.untested += 1,
        }
        let untested = |message| vec![BacktestDifference { kind: "untested", step: None, message, detail: None }];
        let mut counted = BTreeSet::new();
        for BacktestDifference { kind, step, message, detail } in result.unwrap_or_else(untested) {
            if counted.insert((kind, step.clone(), message.clone())) {
                let examples = vec![pb::BacktestExample { execution_id: id.to_owned(), detail }];
                self.add_group(pb::BacktestGroup { kind: kind.to_owned(), step, message, count: 1, examples });
            }
        }
    }

    /// Adds a page.
    pub fn merge(&mut self, page: pb::BacktestWorkflowResponse) {
        self.totals.unchanged += page.unchanged;
        self.totals.changed += page.changed;
        self.totals.untested += page.untested;
        page.groups.into_iter().for_each(|group| self.add_group(group));
    }

    fn add_group(&mut self, mut group: pb::BacktestGroup) {
        let (count, examples) = (std::mem::take(&mut group.count), std::mem::take(&mut group.examples));
        let sum = self.groups.entry((group.message.clone(), group.kind.clone(), group.step.clone())).or_insert(group);
        sum.count += count;
        sum.examples.extend(examples);
        sum.examples.truncate(EXAMPLES_MAX);
    }

    /// The totals and the groups, most frequent first.
    #[must_use]
    pub fn finish(self) -> pb::BacktestWorkflowResponse {
        let mut groups: Vec<_> = self.groups.into_values().collect();
        groups.sort_by_key(|group| Reverse(group.count));
        pb::BacktestWorkflowResponse { groups, ..self.totals }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_pages_count_each_execution_once_per_group() {
        let skip = || BacktestDifference { kind: "skip", step: None, message: "skips".to_owned(), detail: None };
        let mut sum = BacktestReport::new("order");
        for _ in 0..2 {
            let mut page = BacktestReport::new("order");
            page.add("same", Ok(Vec::new()));
            page.add("large", Err("large".to_owned()));
            page.add("once", Ok(vec![skip()]));
            page.add("twice", Ok(vec![skip(), skip()]));
            sum.merge(page.finish());
        }
        let sum = sum.finish();
        assert_eq!((sum.unchanged, sum.changed, sum.untested), (2, 4, 2));
        let groups: Vec<_> = sum.groups.iter().map(|group| (&*group.kind, group.count, group.examples.len())).collect();
        assert_eq!(groups, [("skip", 4, 3), ("untested", 2, 2)]);
    }
}

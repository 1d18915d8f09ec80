//! Counts of executions and of their problems.

use std::sync::Arc;

use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};

use super::scan::{Scan, ScanRequest};
use crate::api::query::{ExecutionQuery, GroupBy, ProblemKind};
use crate::error::Result;
use crate::routing::{ReadRegistry, Router};
use crate::storage::read::problems::counts::{GroupCounts, Matches, ProblemCounts, StepCounts};
use crate::storage::read::{ShardSet, list};

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<ScanRequest<Count>>();
    reads.add_scatter::<ScanRequest<GroupBy>>();
    reads.add_scatter::<ScanRequest<CountSteps>>();
    reads.add_scatter::<ScanRequest<CountProblems>>();
    reads.add_scatter::<ScanRequest<FindMatches>>();
}

impl Router {
    /// The number of matching executions, and true if that is only a lower bound.
    pub(crate) async fn count(self: &Arc<Self>, query: &ExecutionQuery) -> Result<(u64, bool)> {
        if query.filters_by_state() {
            return self.count_groups(query, GroupBy::default()).await.map(|found| (found.count, found.at_least));
        }
        let parts = self.scan(&self.prepare(query.clone()).await?, Count {}).await?;
        Ok((parts.iter().map(|(count, _)| count).sum(), parts.iter().any(|(_, at_least)| *at_least)))
    }

    pub(crate) async fn count_groups(
        self: &Arc<Self>,
        query: &ExecutionQuery,
        by: GroupBy,
    ) -> Result<pb::CountExecutionsResponse> {
        let prepared = self.prepare(ExecutionQuery { explain: by.error_code, ..query.clone() }).await?;
        Ok(GroupCounts::merge(self.scan(&prepared, by).await?, by))
    }

    pub(crate) async fn count_steps(self: &Arc<Self>, query: ExecutionQuery) -> Result<pb::CountStepsResponse> {
        let query = ExecutionQuery { explain: true, statuses: vec!["RUNNING", "PAUSED"], ..query };
        Ok(StepCounts::merge(self.scan(&self.prepare(query).await?, CountSteps {}).await?))
    }

    pub(crate) async fn problems(
        self: &Arc<Self>,
        query: ExecutionQuery,
        failed_since_ms: Option<u64>,
    ) -> Result<pb::ListProblemsResponse> {
        let mut recent = query.clone();
        recent.filter.since_ms = failed_since_ms;
        let replaced = self.replaced_children(&recent, None).await?;
        let prepared = self.with_workers(ExecutionQuery { explain: true, ..query }, replaced).await;
        let parts = self.scan(&prepared, CountProblems { failed_since_ms }).await?;
        let mut problems = ProblemCounts::merge(parts, prepared.unreachable_nodes.clone());
        let read_only = (0..self.shard_count()).filter(|shard| self.shard_at(*shard).is_read_only());
        problems.read_only_shards = read_only.map(u32::from).collect();
        for group in problems.groups.iter_mut().filter(|group| group.kind == ProblemKind::Stalled.name()) {
            group.at_least |= !problems.read_only_shards.is_empty();
        }
        Ok(problems)
    }

    /// The ids of the matches, newest first, and true if some may be missing.
    pub(crate) async fn matching_ids(self: &Arc<Self>, query: ExecutionQuery) -> Result<(Vec<String>, bool)> {
        Ok(Matches::merge(self.scan(&self.prepare(query).await?, FindMatches {}).await?))
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct Count {}

impl Scan for Count {
    const NAME: &'static str = "count.executions";
    const IS_INDEXED: bool = true;
    type Output = (u64, bool);

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<Self::Output> {
        list::count(shards, query)
    }
}

impl Scan for GroupBy {
    const NAME: &'static str = "count.groups";
    type Output = GroupCounts;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<GroupCounts> {
        GroupCounts::read(shards, query, *self)
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct CountSteps {}

impl Scan for CountSteps {
    const NAME: &'static str = "count.steps";
    type Output = StepCounts;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<StepCounts> {
        StepCounts::read(shards, query)
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct CountProblems {
    failed_since_ms: Option<u64>,
}

impl Scan for CountProblems {
    const NAME: &'static str = "count.problems";
    type Output = ProblemCounts;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<ProblemCounts> {
        ProblemCounts::read(shards, query, self.failed_since_ms)
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct FindMatches {}

impl Scan for FindMatches {
    const NAME: &'static str = "count.matches";
    type Output = Matches;

    fn run(&self, shards: &ShardSet, query: &ExecutionQuery) -> Result<Matches> {
        Matches::read(shards, query)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queries::list::scan::tests::assert_scan_form;

    #[test]
    fn wire_form_is_stable() {
        assert_scan_form::<Count>("count.executions", "{}", "[1,true]");
        assert_scan_form::<GroupBy>(
            "count.groups",
            r#"{"workflow":true,"version":true,"error_code":true}"#,
            r#"{"counts":{},"at_least":true}"#,
        );
        assert_scan_form::<CountSteps>("count.steps", "{}", r#"{"steps":{"a":"0x"},"executions":1,"at_least":true}"#);
        assert_scan_form::<CountProblems>(
            "count.problems",
            r#"{"failed_since_ms":1}"#,
            r#"{"causes":{"failed":{}},"incomplete":["failed"],"now_ms":1}"#,
        );
        assert_scan_form::<FindMatches>("count.matches", "{}", r#"{"positions":[],"at_least":true}"#);
    }
}

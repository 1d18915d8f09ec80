//! Reads that span all shards.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orbit_raft::{Environment, Group};
use orbit_wire::api as pb;
use orbit_wire::engine::StartRecord;

use super::Router;
use crate::api::Summary;
use crate::api::query::{ExecutionQuery, ExplainedPage, GroupBy, IdPage, ProblemKind};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::peer::LeaderQuery;
use crate::storage::batch::{self, BatchDetails};
use crate::storage::read::problems::{Inspector, ProblemContext, counts};
use crate::storage::search_index::ListPosition;
use crate::storage::{read, table};

impl<E: Environment> Router<E> {
    /// A page of executions.
    pub(crate) async fn list(self: &Arc<Self>, query: &ExecutionQuery) -> Result<ExplainedPage> {
        self.run_query(query, Self::page).await
    }

    /// The ids of a page of executions.
    pub(crate) async fn list_ids(self: &Arc<Self>, query: ExecutionQuery) -> Result<IdPage> {
        self.scan(query, |router, context, query| {
            let page = router.page(context, query)?.into_summaries();
            let ids = page.executions.iter().map(|one| (one.execution_id.clone(), read::cursor_after(one, query)));
            Ok(IdPage { ids: ids.collect(), next_cursor: page.next_cursor })
        })
        .await
    }

    fn page(self: &Arc<Self>, context: &ProblemContext, query: &ExecutionQuery) -> Result<ExplainedPage> {
        let (groups, unindexed): (Vec<_>, _) = (self.groups().collect(), self.unindexed_matches(context, query)?);
        read::page(&groups, context, query, unindexed, |id| Ok(self.summary(id, &context.set_aside)?.0))
    }

    /// The number of matching executions, and true if that is only a lower bound.
    pub(crate) async fn count(self: &Arc<Self>, query: &ExecutionQuery) -> Result<(u64, bool)> {
        if query.filters_by_state() {
            return self.count_groups(query, GroupBy::default()).await.map(|found| (found.count, found.at_least));
        }
        self.run_query(query, |router, context, query| {
            let (count, at_least) = read::count(router.groups(), query)?;
            Ok((count + router.unindexed_matches(context, query)?.len() as u64, at_least))
        })
        .await
    }

    pub(crate) async fn count_groups(
        self: &Arc<Self>,
        query: &ExecutionQuery,
        by: GroupBy,
    ) -> Result<pb::CountExecutionsResponse> {
        let query = ExecutionQuery { explain: by.error_code, ..query.clone() };
        self.scan(query, move |router, context, query| counts::by_group(router.groups(), context, query, by)).await
    }

    pub(crate) async fn count_steps(self: &Arc<Self>, query: ExecutionQuery) -> Result<pb::CountStepsResponse> {
        let query = ExecutionQuery { explain: true, statuses: vec!["RUNNING", "PAUSED"], ..query };
        self.scan(query, |router, context, query| counts::by_step(router.groups(), context, query)).await
    }

    pub(crate) async fn problems(
        self: &Arc<Self>,
        query: ExecutionQuery,
        failed_since_ms: Option<u64>,
    ) -> Result<pb::ListProblemsResponse> {
        self.scan(ExecutionQuery { explain: true, ..query }, move |router, context, query| {
            counts::by_problem(router.groups(), context, query, failed_since_ms)
        })
        .await
    }

    /// The ids of the matches, newest first, and true if some may be missing.
    pub(crate) async fn matching_ids(self: &Arc<Self>, query: ExecutionQuery) -> Result<(Vec<String>, bool)> {
        self.scan(query, |router, context, query| counts::ids(router.groups(), context, query)).await
    }

    /// Returns those of the `ids` that match a query.
    pub(crate) async fn filter_ids(self: &Arc<Self>, query: ExecutionQuery, ids: Vec<String>) -> Result<Vec<String>> {
        self.scan(query, move |router, context, query| {
            let (mut inspector, mut matches) = (Inspector::new(context), Vec::new());
            for id in ids {
                if inspector.is_spent() {
                    let message = "these executions are too large to filter at once; give fewer ids, or no filter";
                    return Err(Error::new(Code::InvalidRequest, message));
                }
                let found = router.shard(&id).group().read(|reader| inspector.inspect(reader, query, &id))?;
                matches.extend(found.map(|_| id));
            }
            Ok(matches)
        })
        .await
    }

    /// The workflows of those `ids` that exist, each with its first id.
    pub(crate) async fn workflows_of(self: &Arc<Self>, ids: Vec<String>) -> Result<BTreeMap<String, String>> {
        self.scan(ExecutionQuery::default(), move |router, _, _| {
            let mut workflows = BTreeMap::new();
            for id in ids {
                let row = router.shard(&id).group().read(|reader| reader.get(&table::start(&id)));
                let Some(row) = row.map_err(of_storage)? else { continue };
                let start: StartRecord = table::decode("starts", &row).map_err(of_storage)?;
                workflows.entry(start.workflow).or_insert(id);
            }
            Ok(workflows)
        })
        .await
    }

    /// The newest batches whose ids are below `before`. With a `scope`, only those that are limited to these workflows.
    pub(crate) async fn batches(
        self: &Arc<Self>,
        before: Option<String>,
        limit: usize,
        scope: Option<Vec<String>>,
    ) -> Result<Vec<BatchDetails>> {
        self.scan(ExecutionQuery::default(), move |router, _, _| {
            batch::newest(router.groups(), before.as_deref(), limit, scope.as_deref())
        })
        .await
    }

    /// Runs a read in place if the indexes answer the query, and otherwise as a scan.
    async fn run_query<T: Send + 'static>(
        self: &Arc<Self>,
        query: &ExecutionQuery,
        read: fn(&Arc<Self>, &ProblemContext, &ExecutionQuery) -> Result<T>,
    ) -> Result<T> {
        if query.explain || query.oldest_first || !query.conditions.is_empty() {
            return self.scan(query.clone(), read).await;
        }
        let context = self.problem_context(query).await?;
        self.budgets.reads.for_client(|| read(self, &context, query)).await
    }

    /// Runs a long read once the local replicas are up to date.
    async fn scan<T: Send + 'static>(
        self: &Arc<Self>,
        query: ExecutionQuery,
        read: impl FnOnce(&Arc<Self>, &ProblemContext, &ExecutionQuery) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (context, router) = (self.problem_context(&query).await?, Arc::clone(self));
        let scanned = self.budgets.reads.for_scan::<E, _>(move || read(&router, &context, &query)).await;
        scanned.ok_or_else(|| of_storage("scanning the executions failed"))?
    }

    /// Catches up with the leaders. Asks the other nodes for their workers only if the query depends on them.
    async fn problem_context(&self, query: &ExecutionQuery) -> Result<ProblemContext> {
        let set_aside = self.catch_up_with_set_aside().await?;
        let now_ms = self.groups().map(Group::now_ms).min().unwrap_or(0);
        let needs_workers = query.explain || query.problem_kinds().contains(&ProblemKind::NoWorker);
        let (served, unreachable_nodes) =
            if needs_workers { self.queues_with_workers().await } else { Default::default() };
        Ok(ProblemContext { now_ms, shards: self.replicas.len(), set_aside, served, unreachable_nodes })
    }

    /// Builds an execution's list entry. Also returns true if the execution needs attention only because it is set
    /// aside.
    fn summary(self: &Arc<Self>, id: &str, set_aside: &BTreeSet<Arc<str>>) -> Result<(Summary, bool)> {
        let stored = read::load_outline(self.shard(id).group(), id)?;
        // Show the creation time of the first run, because lists are ordered by it.
        let mut summary =
            Summary { created_at_ms: stored.state.head.first_created_at_ms, ..read::summary(id, &stored)? };
        let is_only_set_aside = summary.attention == 0 && set_aside.contains(id) && !read::has_ended(&stored.state);
        summary.attention += u64::from(is_only_set_aside);
        Ok((summary, is_only_set_aside))
    }

    /// The set-aside executions that match an `attention` filter. The search index lacks them, because only a shard's
    /// leader knows which executions are set aside.
    fn unindexed_matches(
        self: &Arc<Self>,
        context: &ProblemContext,
        query: &ExecutionQuery,
    ) -> Result<Vec<ListPosition>> {
        let (mut matches, mut inspector) = (Vec::new(), Inspector::new(context));
        for id in context.set_aside.iter().filter(|_| query.filter.attention) {
            match self.summary(id, &context.set_aside) {
                Ok((summary, true)) => {
                    let found = self.shard(id).group().read(|reader| inspector.inspect(reader, query, id))?;
                    matches.extend(found.map(|_| ListPosition::new(summary.created_at_ms, id)));
                }
                // Ignore `NotFound`: the execution's start may never have been committed.
                Err(error) if error.code != Code::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(matches)
    }

    /// Like [`Self::catch_up`], but also returns the executions that the shard leaders have set aside.
    async fn catch_up_with_set_aside(&self) -> Result<BTreeSet<Arc<str>>> {
        let leaders = self.groups().map(|group| self.peers.read_index(group, Some(LeaderQuery::SetAsideIds)));
        let leaders = futures::future::try_join_all(leaders).await?;
        let remote = leaders.into_iter().flat_map(|leader| leader.set_aside_ids).map(Arc::from);
        Ok(remote.chain(self.replicas.iter().flat_map(|shard| shard.context.set_aside.ids())).collect())
    }

    /// Waits until the local replicas have applied every acknowledged write.
    pub(crate) async fn catch_up(&self) -> Result<()> {
        futures::future::try_join_all(self.groups().map(|group| self.peers.read_index(group, None))).await.map(drop)
    }

    fn groups(&self) -> impl Iterator<Item = &Group<E>> {
        self.replicas.iter().map(|shard| &shard.context.group)
    }
}

//! Starts, lists, reads, awaits, cancels and deletes executions.

use std::sync::Arc;
use std::time::Duration;

use orbit_wire::api as pb;
use tokio::time::Instant;
use workflow::value::Payload;

use super::EngineCore;
use crate::api::query::{ExecutionQuery, ExplainedPage, GroupBy};
use crate::api::{ExecutionPage, ExecutionState, ListExecutions, RunPage, StartExecution, Started, UnitPage};
use crate::error::{Code, Error, Result};
use crate::execution::request::{Start, StartTime};
use crate::execution::{Request, Response};
use crate::failure::unexpected_response;
use crate::format;
use crate::id::valid_new_id;
use crate::routing::Router;
use crate::routing::deletion_audit::DeletionCause;
use crate::schedule::timing::TIME_MAX_MS;
use crate::storage::read::history::HistoryPage;
use crate::storage::read::{Page, fit_runs};

/// A wait confirms the leadership after this long at the latest, so that a node without a quorum fails it early.
const UNCONFIRMED_WAIT_MAX: Duration = Duration::from_secs(1);

impl EngineCore {
    /// Starts an execution. Idempotent if the request has an id.
    ///
    /// # Errors
    /// `WORKFLOW_NOT_FOUND`, `INVALID_INPUT`, `INVALID_EXECUTION_ID`, `EXECUTION_EXISTS`, `OVERLOADED` (also if the
    /// leader's disk is full).
    pub async fn start(&self, request: StartExecution) -> Result<Started> {
        self.start_with(request, None, None).await
    }

    /// Creates an execution whose first step waits until `time`.
    pub async fn start_delayed(&self, request: StartExecution, time: StartTime) -> Result<Started> {
        self.start_with(request, Some(time), None).await
    }

    /// The start time of a delayed execution that still waits for it.
    pub async fn delayed_until(&self, state: &ExecutionState) -> Result<Option<u64>> {
        let id = &state.summary.execution_id;
        let may_wait = state.summary.run == 1 && state.summary.finished_at_ms.is_none() && state.units.is_empty();
        if may_wait { self.shard(id)?.delayed_until(id).await } else { Ok(None) }
    }

    /// The reason for which an execution was cancelled, if it has one. Nodes before format 6 cannot be asked for it.
    pub async fn cancel_reason(&self, state: &ExecutionState) -> Result<Option<String>> {
        let crate::api::Summary { execution_id, run, status, .. } = &state.summary;
        if *status != "CANCELLED" || self.router()?.formats.current() < format::LEDGER {
            return Ok(None);
        }
        Ok(self.shard(execution_id)?.cancel_reason(execution_id, *run).await?.filter(|reason| !reason.is_empty()))
    }

    /// `step_key` is the idempotency key of the step that requests the start. The execution's keys then derive from it,
    /// as those of a child do.
    #[doc(hidden)]
    pub async fn start_with(
        &self,
        mut request: StartExecution,
        time: Option<StartTime>,
        step_key: Option<&str>,
    ) -> Result<Started> {
        let router = self.router()?;
        if time.is_some_and(|time| time.at_ms(router.now_ms()) > TIME_MAX_MS) {
            let message = "the start time is after the year 9999; choose an earlier one";
            return Err(Error::new(Code::InvalidRequest, message));
        }
        let (version, id) = (request.version.as_deref(), request.execution_id.as_deref());
        let definition = self.definition_to_start(&request.workflow, version, id).await?;
        let id = match request.execution_id.take() {
            Some(id) => valid_new_id(id)?,
            None => self.new_id(&router),
        };
        let start = Box::new(Start { request, definition, time, key_seed: self.seed_of_step(step_key) });
        let shard = router.shard(&id);
        if time.is_some() {
            shard.require_format(format::SCHEDULES)?;
        }
        match shard.request(&id, Request::Start(start)).await? {
            Response::Started(started) => Ok(started),
            _ => Err(unexpected_response()),
        }
    }

    /// The seed of an execution that the step with this key starts. Nodes before format 6 would drop it.
    #[doc(hidden)]
    #[must_use]
    pub fn seed_of_step(&self, step_key: Option<&str>) -> Option<u64> {
        let key = step_key.filter(|_| self.router().is_ok_and(|router| router.formats.current() >= format::LEDGER))?;
        Some(workflow::key::child_key_seed(key, 0))
    }

    /// Generates an id that sorts by creation time.
    pub(super) fn new_id(&self, router: &Router) -> String {
        let now_ms = router.now_ms();
        let dice = (self.0.random.0)();
        let mut random = [0; 10];
        random.copy_from_slice(&dice[..10]);
        uuid::Builder::from_unix_timestamp_millis(now_ms, &random).into_uuid().to_string()
    }

    /// A page of executions, newest first.
    ///
    /// # Errors
    /// `INVALID_REQUEST` for a cursor that was issued for a different filter.
    pub async fn list(&self, request: ListExecutions) -> Result<ExecutionPage> {
        self.search(&request.into()).await
    }

    /// A page of the executions that match a query, newest first.
    pub async fn search(&self, query: &ExecutionQuery) -> Result<ExecutionPage> {
        self.search_explained(query).await.map(ExplainedPage::into_summaries)
    }

    /// Like [`Self::search`], with the problems that the query asks for.
    pub async fn search_explained(&self, query: &ExecutionQuery) -> Result<ExplainedPage> {
        self.router()?.list(query).await
    }

    /// Counts the matches of a query, in total and per group.
    pub async fn count_groups(&self, query: &ExecutionQuery, by: GroupBy) -> Result<pb::CountExecutionsResponse> {
        if by.is_empty() {
            let (count, at_least) = self.count_matching(query).await?;
            return Ok(pb::CountExecutionsResponse { count, at_least, ..Default::default() });
        }
        self.router()?.count_groups(query, by).await
    }

    /// Counts the unfinished executions of a workflow version at each step.
    pub async fn count_steps(&self, workflow: String, version: String) -> Result<pb::CountStepsResponse> {
        let router = self.router()?;
        router.definitions.resolve(&workflow, Some(&version)).await?;
        let filter = ListExecutions { workflow: Some(workflow), version: Some(version), ..ListExecutions::default() };
        router.count_steps(filter.into()).await
    }

    /// The starts, failures and durations of a workflow over time.
    pub async fn activity(&self, request: &pb::GetActivityRequest) -> Result<pb::GetActivityResponse> {
        self.router()?.activity(&request.name, request.period.as_deref().unwrap_or("day")).await
    }

    /// Counts the problems of the matches of a query.
    pub async fn problems(
        &self,
        query: ExecutionQuery,
        failed_since_ms: Option<u64>,
    ) -> Result<pb::ListProblemsResponse> {
        self.router()?.problems(query, failed_since_ms).await
    }

    /// The number of matching executions, and whether it is only a lower bound.
    ///
    /// # Errors
    /// `NO_LEADER` or `STORAGE_ERROR`, as for any read.
    pub async fn count(&self, request: ListExecutions) -> Result<(u64, bool)> {
        self.count_matching(&request.into()).await
    }

    /// The number of executions that match a query, and whether it is only a lower bound.
    pub async fn count_matching(&self, query: &ExecutionQuery) -> Result<(u64, bool)> {
        self.router()?.count(query).await
    }

    /// Returns once this node has applied everything that was committed before the call.
    ///
    /// # Errors
    /// `NO_LEADER` or `STORAGE_ERROR`, as for any read.
    pub async fn catch_up(&self) -> Result<()> {
        let router = self.router()?;
        tokio::try_join!(router.definitions.catch_up(), router.catch_up()).map(drop)
    }

    /// The state of a run, by default the newest.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn show(&self, id: &str, run: Option<u32>) -> Result<ExecutionState> {
        self.shard(id)?.state(id, run).await
    }

    /// A page of units whose keys begin with `prefix`.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn units(&self, id: &str, run: Option<u32>, prefix: &str, cursor: Option<&str>) -> Result<UnitPage> {
        self.shard(id)?.units(id, run, Page { prefix, after: cursor }).await
    }

    /// The input of a run.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn input(&self, id: &str, run: Option<u32>) -> Result<Payload> {
        self.shard(id)?.input(id, run).await
    }

    /// The output of a run, or null if it has none yet.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn output(&self, id: &str, run: Option<u32>) -> Result<Payload> {
        self.shard(id)?.output(id, run).await
    }

    /// Up to `limit` events starting at `from`, within the response size limit.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn history_page(&self, id: &str, run: Option<u32>, from: u64, limit: usize) -> Result<HistoryPage> {
        self.shard(id)?.history(id, run, from, limit, None).await
    }

    /// Up to `limit` runs starting at run `from`, within the response size limit.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn runs_page(&self, id: &str, from: u32, limit: usize) -> Result<RunPage> {
        self.shard(id)?.runs(id, from, limit.clamp(1, RunPage::RUNS_MAX)).await.map(fit_runs)
    }

    /// Waits until the execution has finished or the timeout has passed, and returns its state. If the execution
    /// continues as a new run, the wait includes that run.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn wait(&self, id: &str, timeout: Duration) -> Result<ExecutionState> {
        let until = Instant::now() + timeout;
        let key: Arc<str> = Arc::from(id);
        let mut wake_at = until.min(Instant::now() + UNCONFIRMED_WAIT_MAX);
        loop {
            let shard = self.shard(id)?;
            match shard.wait_for_end(&key, std::mem::replace(&mut wake_at, until)).await {
                Ok(Some(state)) => return Ok(state),
                // A deposed leader may not know the execution, so the linearizable read below decides.
                Ok(None) | Err(Error { code: Code::NotFound | Code::NoLeader, .. }) => {}
                Err(error) => return Err(error),
            }
            if let Some(state) = shard.final_state(id, until).await? {
                return Ok(state);
            }
        }
    }

    /// The creation time of the latest run. It distinguishes executions that have had the same id.
    pub async fn created_at_ms(&self, id: &str) -> Result<u64> {
        Ok(self.shard(id)?.run_record(id, None).await?.created_at_ms)
    }

    /// Deletes a finished execution with all its runs and records. Its children remain.
    ///
    /// # Errors
    /// `NOT_FOUND`, `EXECUTION_RUNNING`.
    pub async fn delete(&self, id: &str) -> Result<()> {
        self.shard(id)?.request(id, Request::Remove).await.map(drop)
    }

    /// Like [`Self::delete`], with all descendants. Their workflows must match one of `patterns`.
    pub async fn delete_with_children(&self, id: &str, patterns: &[String]) -> Result<()> {
        self.shard(id)?.require_format(crate::format::DEEP_DELETES)?;
        DeletionCause::Ancestor(id.to_owned()).scope(self.router()?.delete_descendants(id, patterns)).await?;
        self.delete(id).await
    }

    /// The executions, queued tasks and stored bytes of each workflow.
    pub async fn usage(&self) -> Result<orbit_wire::api::Usage> {
        self.router()?.usage().await
    }

    /// Keeps an execution for at least `for_ms` from now, or releases it with 0. Returns the time until which it stays.
    pub async fn retain(&self, id: &str, for_ms: u64) -> Result<Option<u64>> {
        let shard = self.shard(id)?;
        shard.request(id, Request::Retain(self.retain_request(for_ms)?)).await?;
        Ok(shard.run_record(id, None).await?.retained_until_ms)
    }

    pub(super) fn retain_request(&self, for_ms: u64) -> Result<orbit_wire::engine::Retain> {
        const FOR_MS_MAX: u64 = 36_525 * 86_400_000;
        let router = self.router()?;
        router.formats.allows(format::RETAINED_EXECUTIONS)?;
        if for_ms > FOR_MS_MAX {
            return Err(Error::new(Code::InvalidRequest, "`for_ms` is a duration, and can be at most 100 years"));
        }
        Ok(orbit_wire::engine::Retain { until_ms: (for_ms > 0).then(|| router.definitions.meta().now_ms() + for_ms) })
    }

    /// Requests that an execution stop and compensate.
    ///
    /// # Errors
    /// `NOT_FOUND`, `EXECUTION_FINISHED`.
    pub async fn cancel(&self, id: &str, reason: &str, force: bool) -> Result<ExecutionState> {
        self.shard(id)?.request(id, Request::Cancel { reason: reason.to_owned(), force }).await?;
        self.show(id, None).await
    }
}

//! Starts, reads and stops batch operations. `background::batch_runner` runs them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orbit_wire::api as pb;
use orbit_wire::engine::batch_record::Action;
use orbit_wire::engine::{BatchMigrate, BatchRecord, BatchRerun, BatchRetryNow};
use workflow::internal::working::LoadedDefinition;

use super::EngineCore;
use super::commands::valid_name;
use crate::api::query::{ExecutionQuery, ProblemKind};
use crate::api::{BatchAction, BatchStarted, BatchState, ListExecutions, Redrive, StartBatch};
use crate::error::{Code, Error, Result};
use crate::execution::Request;
use crate::failure::read_only;
use crate::format;
use crate::storage::batch::{self, BatchDetails};

/// Maximum unfinished batches per shard.
const OPEN_MAX: usize = 100;
/// Maximum execution ids in the request or the response of a batch.
pub const BATCH_IDS_MAX: usize = 10_000;
/// Maximum total length of those ids. Only the long ids of children can reach it.
const ID_BYTES_MAX: usize = 2_000_000;

/// A [`StartBatch`] plus newer options, which cannot be added to that struct because it is released API.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)] // as in docs/api.md
pub struct BatchRequest {
    pub query: ExecutionQuery,
    /// `None` if the batch only migrates, or has a `recovery`.
    pub action: Option<BatchAction>,
    /// The migration, alone or before a redrive.
    pub migration: Option<MigrationTarget>,
    pub recovery: Option<RecoveryAction>,
    pub dry_run: bool,
    pub predict: bool,
    pub execution_ids: Option<Vec<String>>,
    /// With `execution_ids`: the only workflows that the batch acts on.
    pub workflows: Vec<String>,
    /// If set, a deletion includes the descendants. Their workflows must match one of these patterns.
    pub child_workflows: Option<Vec<String>>,
    pub list_ids: bool,
    pub note: Option<String>,
    pub on_repeat: OnRepeat,
}

/// The treatment of an execution whose redrive or rerun needs consent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs)] // as in docs/api.md
pub enum OnRepeat {
    #[default]
    Run,
    Skip,
}

/// The actions that [`BatchAction`] cannot gain, because it is released API.
#[derive(Clone, Debug)]
#[allow(missing_docs)] // as in docs/api.md
pub enum RecoveryAction {
    RetryNow,
    Retain { for_ms: u64 },
    Rerun { from_step: String, version: Option<String> },
}

/// The version to migrate to, which may be `latest`, and the options of the migration.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)] // as in docs/api.md
pub struct MigrationTarget {
    pub version: String,
    pub at_next_run: bool,
    pub drop_compensations: bool,
    pub update_queued_tasks: bool,
}

impl BatchRequest {
    /// A request without the newer options.
    #[must_use]
    pub fn new(StartBatch { filter, action, dry_run }: StartBatch) -> Self {
        Self { query: filter.into(), action: Some(action), dry_run, ..Self::default() }
    }

    /// A request to migrate the executions that match a filter.
    #[must_use]
    pub fn migrate(filter: ListExecutions, target: MigrationTarget) -> Self {
        Self { query: filter.into(), migration: Some(target), ..Self::default() }
    }
}

impl EngineCore {
    /// Starts an action on all existing executions that match a filter. With `dry_run`, the executions are only
    /// counted.
    ///
    /// # Errors
    /// `INVALID_REQUEST` for an empty filter or an invalid action, `OVERLOADED` if too many batches are running.
    pub async fn start_batch(&self, request: StartBatch) -> Result<BatchStarted> {
        let pb::StartBatchResponse { batch_id, total, at_least, .. } =
            self.submit_batch(BatchRequest::new(request)).await?;
        Ok(BatchStarted { batch_id, total, at_least })
    }

    /// Like [`Self::start_batch`], with the newer options.
    pub async fn submit_batch(&self, mut request: BatchRequest) -> Result<pb::StartBatchResponse> {
        (request.query.filter.limit, request.query.filter.cursor) = (0, None);
        require_selection(&request)?;
        request.action.iter().try_for_each(valid_action)?;
        if request.recovery.is_some() || request.query.conditions.has_newer() {
            self.router()?.formats.allows(format::BULK_RECOVERY)?;
        }
        if request.query.conditions.finished_until_ms.is_some() {
            self.router()?.formats.allows(format::RETAINED_EXECUTIONS)?;
        }
        if request.query.conditions.has_list() {
            self.router()?.formats.allows(format::BUSINESS_STATE)?;
        }
        if request.on_repeat == OnRepeat::Skip {
            self.router()?.formats.allows(format::BATCH_CONDITIONS)?;
        }
        let mut action = self.stored_action(&request).await?;
        if let (Action::Delete(delete), Some(patterns)) = (&mut action, request.child_workflows.take()) {
            self.router()?.formats.allows(format::DEEP_DELETES)?;
            delete.child_workflows = patterns;
        }
        if request.execution_ids.is_none() {
            request.query = batch::query_for(Some(&action), request.query);
        }
        self.fit_attention_to_format(&mut request).await?;
        let (ids, total, at_least) = self.batch_targets(&request).await?;
        if request.dry_run {
            let prediction =
                if request.predict { Some(Box::pin(self.predict_batch(&action, &ids)).await?) } else { None };
            let fitting = if request.list_ids { fitting_ids(&ids) } else { 0 };
            let execution_ids = ids.into_iter().take(fitting).collect();
            return Ok(pb::StartBatchResponse { total, at_least, execution_ids, prediction, ..Default::default() });
        }
        let id = self.store_batch(request, action, &ids, (total, at_least)).await?;
        Ok(pb::StartBatchResponse { batch_id: Some(id), total, at_least, ..Default::default() })
    }

    /// Creates the batch, and returns its id.
    async fn store_batch(
        &self,
        request: BatchRequest,
        action: Action,
        ids: &[String],
        (total, at_least): (u64, bool),
    ) -> Result<String> {
        let router = self.router()?;
        let id = self.new_id(&router);
        let shard = router.shard(&id);
        if request.execution_ids.is_some() || request.note.is_some() || !request.query.conditions.is_empty() {
            shard.require_format(format::BATCH_OPTIONS)?;
        }
        if matches!(request.query.problem_kinds(), [ProblemKind::Stalled | ProblemKind::LongAttempt]) {
            shard.require_format(format::STALLED_FILTER)?;
        }
        let updates_tasks = request.migration.as_ref().is_some_and(|target| target.update_queued_tasks);
        if updates_tasks
            || matches!(request.query.problem_kinds(), [ProblemKind::UncertainEffects | ProblemKind::TimeAhead])
        {
            shard.require_format(format::SAFE_RECOVERY)?;
        }
        if request.query.problem_kinds().iter().any(|kind| kind.is_since_ledger()) {
            shard.require_format(format::LEDGER)?;
        }
        if request.migration.is_some() {
            shard.require_format(format::MIGRATIONS)?;
        }
        let (open, shard_now_ms) = shard.open_batches().await?;
        if shard.is_read_only() && !batch::runs_while_read_only(&action) {
            return Err(read_only());
        }
        if open >= OPEN_MAX {
            return Err(Error::new(Code::Overloaded, "too many batches are running; retry later"));
        }
        let created_at_ms = shard.now_ms().max(shard_now_ms);
        let filters_ids = request.execution_ids.is_some()
            && request.query.has_filter()
            && shard.require_format(format::BATCH_CONDITIONS).is_ok();
        let record = BatchRecord {
            filter_of_ids: filters_ids.then(|| batch::stored_filter(&request.query, created_at_ms)),
            skips_repeats: request.on_repeat == OnRepeat::Skip,
            filter: request.execution_ids.is_none().then(|| batch::stored_filter(&request.query, created_at_ms)),
            // The cast is lossless, because the number of ids is limited.
            id_pages: ids.len().div_ceil(batch::CHUNK_SIZE) as u32,
            workflows: request.workflows,
            note: request.note,
            action: Some(action),
            created_at_ms,
            total,
            at_least,
            ..BatchRecord::default()
        };
        shard.create_batch(&id, &record, ids).await?;
        Ok(id)
    }

    /// An older format cannot store `without_attention`. The condition is then dropped if it excludes no execution now,
    /// and refused otherwise.
    async fn fit_attention_to_format(&self, request: &mut BatchRequest) -> Result<()> {
        let allowed = self.router()?.formats.allows(format::NO_ATTENTION_FILTER);
        if allowed.is_ok() || !std::mem::take(&mut request.query.conditions.without_attention) {
            return Ok(());
        }
        let mut excluded = request.clone();
        excluded.query.filter.attention = true;
        let (_, total, at_least) = self.batch_targets(&excluded).await?;
        if total == 0 && !at_least { Ok(()) } else { allowed }
    }

    async fn stored_action(&self, request: &BatchRequest) -> Result<Action> {
        match request.recovery.clone() {
            None => batch::stored_action(request.action.clone(), self.stored_migration(request).await?),
            Some(RecoveryAction::Retain { for_ms }) => self.retain_request(for_ms).map(Action::Retain),
            Some(RecoveryAction::RetryNow) => Ok(Action::RetryNow(BatchRetryNow {})),
            Some(RecoveryAction::Rerun { from_step, mut version }) => {
                if let Some(version) = &mut version {
                    let ids = request.execution_ids.as_deref();
                    *version = self.batch_definition(&request.query, ids, version).await?.version.to_string();
                }
                Ok(Action::Rerun(BatchRerun { from_step, version }))
            }
        }
    }

    /// Resolves `latest` once, so that all executions of the batch get the same version.
    async fn stored_migration(&self, request: &BatchRequest) -> Result<Option<BatchMigrate>> {
        let Some(target) = &request.migration else { return Ok(None) };
        let ids = request.execution_ids.as_deref();
        let definition = self.batch_definition(&request.query, ids, &target.version).await?;
        Ok(Some(BatchMigrate {
            workflow: definition.name.clone(),
            version: definition.version.to_string(),
            at_next_run: target.at_next_run,
            drop_compensations: target.drop_compensations,
            update_queued_tasks: target.update_queued_tasks,
        }))
    }

    /// The definition that a batch migrates to. Its workflow is that of the filter, or else that of all `ids`.
    pub(super) async fn batch_definition(
        &self,
        query: &ExecutionQuery,
        ids: Option<&[String]>,
        version: &str,
    ) -> Result<Arc<LoadedDefinition>> {
        let workflows: Vec<String> = match (&query.filter.workflow, ids) {
            (None, Some(ids)) => self.workflows_of(distinct_ids(ids)?).await?.into_keys().collect(),
            (workflow, _) => workflow.iter().cloned().collect(),
        };
        let message = match workflows.as_slice() {
            [workflow] => return self.router()?.definitions.resolve_target(workflow, version).await,
            [] if ids.is_some() => "none of the `execution_ids` exists; check them",
            _ => "a migration concerns one workflow; add `workflow` to the filter",
        };
        Err(Error::new(Code::InvalidRequest, message))
    }

    /// Returns the ids of a batch's executions (only if the request needs them), the number of executions, and whether
    /// that number is only a lower bound.
    async fn batch_targets(&self, request: &BatchRequest) -> Result<(Vec<String>, u64, bool)> {
        let router = self.router()?;
        let (ids, at_least) = match &request.execution_ids {
            Some(ids) if request.query.has_filter() => {
                (router.filter_ids(request.query.clone(), distinct_ids(ids)?).await?, false)
            }
            Some(ids) => (distinct_ids(ids)?, false),
            None if request.dry_run && (request.list_ids || request.predict) => {
                router.matching_ids(request.query.clone()).await?
            }
            None => return router.count(&request.query).await.map(|(total, at_least)| (Vec::new(), total, at_least)),
        };
        let total = ids.len() as u64;
        Ok((ids, total, at_least))
    }

    /// The workflows of those `ids` that exist, each with its first id.
    pub async fn workflows_of(&self, ids: Vec<String>) -> Result<BTreeMap<String, String>> {
        self.router()?.workflows_of(ids).await
    }

    /// The newest batches whose ids are below `before`. With a `scope`, only those that are limited to these workflows.
    pub async fn batches(
        &self,
        before: Option<String>,
        limit: usize,
        scope: Option<Vec<String>>,
    ) -> Result<Vec<BatchDetails>> {
        self.router()?.batches(before, limit, scope).await
    }

    /// Like [`Self::batch`], with the newer fields.
    pub async fn batch_details(&self, id: &str) -> Result<BatchDetails> {
        Ok(BatchDetails::new(id, self.shard(id)?.batch(id).await?.1))
    }

    /// The progress of a batch.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn batch(&self, id: &str) -> Result<BatchState> {
        Ok(batch::state(id, self.shard(id)?.batch(id).await?.1))
    }

    /// Stops a batch after its current chunk. Has no effect on a finished batch.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn stop_batch(&self, id: &str) -> Result<BatchState> {
        let shard = self.shard(id)?;
        loop {
            let (stored, mut record) = shard.batch(id).await?;
            if record.finished_at_ms.is_some() {
                return Ok(batch::state(id, record));
            }
            record.stopped = true;
            record.finished_at_ms = Some(shard.now_ms().max(record.created_at_ms));
            if shard.write_batch(id, stored, &record).await? {
                return Ok(batch::state(id, record));
            }
        }
    }
}

/// Refuses a batch without ids or conditions. `without_attention` does not count, because a client that has dropped its
/// conditions by mistake may still send `attention: false`.
fn require_selection(request: &BatchRequest) -> Result<()> {
    let mut query = request.query.clone();
    let without_attention = std::mem::take(&mut query.conditions.without_attention);
    if query.has_filter() || request.execution_ids.is_some() {
        return Ok(());
    }
    let message = match without_attention {
        true => "`attention: false` needs another condition, such as since: 0 for all executions",
        false => "the filter is empty; give at least one condition, such as since: 0 for all executions",
    };
    Err(Error::new(Code::InvalidRequest, message))
}

/// The number of leading ids that one batch can hold.
fn fitting_ids(ids: &[String]) -> usize {
    let mut bytes = 0;
    let fits = |id: &&String| {
        bytes += id.len();
        bytes <= ID_BYTES_MAX
    };
    ids.iter().take(BATCH_IDS_MAX).take_while(fits).count()
}

pub(super) fn distinct_ids(ids: &[String]) -> Result<Vec<String>> {
    if fitting_ids(ids) < ids.len() {
        let message = format!("`execution_ids` exceeds {BATCH_IDS_MAX} ids or {ID_BYTES_MAX} bytes; split the batch");
        return Err(Error::new(Code::InvalidRequest, message));
    }
    let mut seen = BTreeSet::new();
    Ok(ids.iter().filter(|id| seen.insert(*id)).cloned().collect())
}

fn valid_action(action: &BatchAction) -> Result<()> {
    match action {
        BatchAction::Signal { name, .. } => valid_name("the name of a signal", name),
        BatchAction::Redrive { steps, action, output } => {
            let (steps, action, output) = (steps.clone(), action.clone(), output.clone());
            Request::redrive(&Redrive { execution_id: String::new(), steps, action, output }).map(drop)
        }
        _ => Ok(()),
    }
}

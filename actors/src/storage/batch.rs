//! Records of batch operations, and their conversion from and to API types.
//!
//! ```text
//!   BATCH_IDS  by id  page u32     BatchIds: written with a batch over given ids, and deleted when it finishes
//! ```

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use orbit_raft::internal::{GroupHandle, PartKind};
use orbit_raft::state_store::key::{Table, hashed};
use orbit_raft::state_store::read::Reader;
use orbit_raft::{Part, Write};
use orbit_wire::engine::batch_record::Action;
use orbit_wire::engine::{
    BatchCancel, BatchDelete, BatchFilter, BatchIds, BatchMigrate, BatchPause, BatchRecord, BatchRedrive, BatchResume,
    BatchSignal,
};
use sha2::{Digest, Sha256};
use workflow::internal::CollectTree;

use super::read::parse_status;
use super::{expiry, table};
use crate::api::query::{Comparison, Conditions, ExecutionQuery, ProblemFilter};
use crate::api::{BatchAction, BatchFault, BatchState, ListExecutions};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;

const BATCH_IDS: Table = table::table(19);

/// Maximum executions per chunk of a batch, and per page of its ids.
pub(crate) const CHUNK_SIZE: usize = 50;
/// Maximum characters of an execution's id in the id of its rerun.
const RERUN_PREFIX_MAX: usize = 80;

/// A [`BatchState`] plus newer fields, which cannot be added to that struct because it is released API.
#[derive(Clone, Debug, serde::Serialize)]
pub struct BatchDetails {
    /// The progress.
    #[serde(flatten)]
    pub state: BatchState,
    /// The reason for the batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The version that the batch migrates to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The first warnings of a redrive.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The number of executions with such a warning, unless it is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warned: Option<u64>,
    /// The number of executions that were left alone, unless it is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<u64>,
    /// The number of executions whose command needed consent, unless it is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_consent: Option<u64>,
    #[serde(skip)]
    workflows: Vec<String>,
}

impl BatchDetails {
    pub(crate) fn new(id: &str, mut record: BatchRecord) -> Self {
        let mut workflows = std::mem::take(&mut record.workflows);
        let filter = record.filter.take().unwrap_or_default();
        workflows.extend(filter.workflow.into_iter().chain(filter.workflows));
        let version = match &record.action {
            Some(Action::Rerun(rerun)) => rerun.version.clone(),
            action => action.as_ref().and_then(migration).map(|migration| migration.version.clone()),
        };
        let (warnings, warned) = (std::mem::take(&mut record.warnings), Some(record.warned).filter(|count| *count > 0));
        let skipped = Some(record.skipped).filter(|count| *count > 0);
        let needed_consent = Some(record.needed_consent).filter(|count| *count > 0);
        Self {
            workflows,
            version,
            warnings,
            warned,
            skipped,
            needed_consent,
            note: record.note.take(),
            state: state(id, record),
        }
    }

    /// True if the batch is limited to workflows that are all in a scope.
    pub fn is_within(&self, in_scope: impl Fn(&String) -> bool) -> bool {
        !self.workflows.is_empty() && self.workflows.iter().all(in_scope)
    }
}

/// Drops the payloads and filter values, which only a running batch needs.
fn without_values(mut record: BatchRecord) -> BatchRecord {
    match &mut record.action {
        Some(Action::Cancel(cancel)) => *cancel = BatchCancel::default(),
        Some(Action::Signal(signal)) => *signal = BatchSignal::default(),
        Some(Action::Redrive(redrive)) => (redrive.output, redrive.steps) = (None, Vec::new()),
        _ => {}
    }
    let filter = record.filter.map(|filter| BatchFilter {
        workflow: filter.workflow,
        workflows: filter.workflows,
        ..BatchFilter::default()
    });
    BatchRecord { filter, filter_of_ids: None, cursor: None, ..record }
}

/// Drops the fields that can be large and that a list of batches does not show.
fn outline(record: BatchRecord) -> BatchRecord {
    BatchRecord { errors: Vec::new(), warnings: Vec::new(), under_way: Vec::new(), ..without_values(record) }
}

/// The outlines of the newest batches whose ids are below `before`. Batch ids sort by creation time.
pub(crate) fn newest<'g>(
    groups: impl Iterator<Item = &'g GroupHandle>,
    before: Option<&str>,
    limit: usize,
    scope: Option<&[String]>,
) -> Result<BTreeMap<String, BatchRecord>> {
    let mut newest = BTreeMap::new();
    let mut visit = |key: &[u8], row: &[u8]| {
        let Some(id) = table::batch_id(key).filter(|id| before.is_none_or(|before| *id < before)) else {
            return ControlFlow::Continue(());
        };
        let record = table::decode("batches", row).map(outline);
        let details = || record.as_ref().map(|record| BatchDetails::new(id, record.clone()));
        if scope.is_none_or(|scope| details().is_ok_and(|batch| batch.is_within(|name| scope.contains(name)))) {
            newest.insert(id.to_owned(), record);
        }
        if newest.len() > limit {
            newest.pop_first();
        }
        ControlFlow::Continue(())
    };
    for group in groups {
        group.read(|reader| reader.scan(&table::batches(), &mut visit)).map_err(of_storage)?;
    }
    newest.into_iter().map(|(id, record)| Ok((id, record.map_err(of_storage)?))).collect()
}

fn ids_key(id: &str, page: u32) -> Vec<u8> {
    hashed(BATCH_IDS, id.as_bytes(), &page.to_be_bytes())
}

/// The writes that store the execution ids of a batch.
pub(crate) fn put_ids(id: &str, execution_ids: &[String]) -> Vec<Write> {
    let rows = execution_ids.chunks(CHUNK_SIZE).map(|ids| table::encode(&BatchIds { execution_ids: ids.to_vec() }));
    (0..).zip(rows).map(|(page, row)| table::put(ids_key(id, page), row)).collect()
}

/// One page of the execution ids of a batch. `None` once the batch has finished.
pub(crate) fn ids(reader: &Reader<'_>, id: &str, page: u32) -> Result<Option<Vec<String>>> {
    let Some(row) = reader.get(&ids_key(id, page)).map_err(of_storage)? else { return Ok(None) };
    Ok(Some(table::decode::<BatchIds>("batches", &row).map_err(of_storage)?.execution_ids))
}

/// A batch record, both as stored bytes for a conditional write and in decoded form.
pub(crate) fn read(group: &GroupHandle, id: &str) -> Result<(Bytes, BatchRecord)> {
    decode(row(group, id)?)
}

pub(crate) fn row(group: &GroupHandle, id: &str) -> Result<Bytes> {
    let stored = group.read(|reader| reader.get(&table::batch(id))).map_err(of_storage)?;
    stored.ok_or_else(|| Error::new(Code::NotFound, format!("there is no batch {id}; check the id")))
}

pub(crate) fn decode(stored: Bytes) -> Result<(Bytes, BatchRecord)> {
    let record = table::decode("batches", &stored).map_err(of_storage)?;
    Ok((stored, record))
}

/// The number of unfinished batches.
pub(crate) fn count_open(group: &GroupHandle) -> Result<usize> {
    let rows = group.read(|reader| reader.range(&table::batches(), usize::MAX)).map_err(of_storage)?;
    let records = rows.iter().filter_map(|(_, value)| table::decode::<BatchRecord>("batches", value).ok());
    Ok(records.filter(|record| record.finished_at_ms.is_none()).count())
}

/// A log entry part that writes a batch if its row still equals `stored`.
pub(crate) fn part(id: &str, stored: Option<Bytes>, record: &BatchRecord, retention_ms: u64) -> Part {
    let key = table::batch(id);
    let finished = record.finished_at_ms.map(|_| without_values(record.clone()));
    let mut writes = vec![table::put(key.clone(), table::encode(finished.as_ref().unwrap_or(record)))];
    if let Some(finished_at_ms) = record.finished_at_ms {
        let subject = expiry::Subject::Batch { id: id.to_owned() };
        writes.push(expiry::hint(finished_at_ms.saturating_add(retention_ms), &subject, finished_at_ms));
        writes.extend((0..record.id_pages).map(|page| table::delete(ids_key(id, page))));
    }
    super::part_if(PartKind::Batch, key, stored, writes)
}

pub(crate) fn state(id: &str, record: BatchRecord) -> BatchState {
    let fault = |error: orbit_wire::engine::BatchError| BatchFault {
        execution_id: error.execution_id,
        code: error.code,
        message: error.message,
    };
    BatchState {
        batch_id: id.to_owned(),
        action: action_word(record.action.as_ref()),
        status: if record.finished_at_ms.is_some() { "DONE" } else { "RUNNING" },
        stopped: record.stopped,
        total: record.total,
        at_least: record.at_least,
        done: record.done,
        failed: record.failed,
        errors: record.errors.into_iter().map(fault).collect(),
        created_at_ms: record.created_at_ms,
        finished_at_ms: record.finished_at_ms,
    }
}

fn action_word(action: Option<&Action>) -> &'static str {
    match action {
        Some(Action::Cancel(_)) => "cancel",
        Some(Action::Pause(_)) => "pause",
        Some(Action::Resume(_)) => "resume",
        Some(Action::Redrive(_)) => "redrive",
        Some(Action::Signal(_)) => "signal",
        Some(Action::Delete(_)) => "delete",
        Some(Action::Migrate(_)) => "migrate",
        Some(Action::RetryNow(_)) => "retry_now",
        Some(Action::Rerun(_)) => "rerun",
        Some(Action::Retain(_)) => "retain",
        None => "unknown",
    }
}

/// The migration that an action performs.
pub(crate) fn migration(action: &Action) -> Option<&BatchMigrate> {
    match action {
        Action::Migrate(migration) => Some(migration),
        Action::Redrive(redrive) => redrive.migrate.as_ref(),
        _ => None,
    }
}

/// Adds the default of an action to a batch's filter: a migration selects only open executions.
pub(crate) fn query_for(action: Option<&Action>, query: ExecutionQuery) -> ExecutionQuery {
    if matches!(action, Some(Action::Migrate(_))) { query.open_by_default() } else { query }
}

/// The id of the rerun that any batch starts for an execution. A batch that is repeated after a restore must use the
/// same one, because the idempotency keys derive from it.
pub(crate) fn rerun_id(origin: &str, created_at_ms: u64, released_reruns: u32) -> String {
    let released = if released_reruns > 0 { format!("/{released_reruns}") } else { String::new() };
    let hash = Sha256::digest(format!("{origin}/{created_at_ms}{released}"));
    format!("{}-rerun-{}", &origin[..origin.floor_char_boundary(RERUN_PREFIX_MAX)], hex::encode(&hash[..6]))
}

/// True for the actions that an operator needs to free disk space.
pub(crate) fn runs_while_read_only(action: &Action) -> bool {
    matches!(action, Action::Delete(_) | Action::Cancel(BatchCancel { force: true, .. }))
}

pub(crate) fn stored_action(action: Option<BatchAction>, migrate: Option<BatchMigrate>) -> Result<Action> {
    let missing = || Error::new(Code::InvalidRequest, "`version` is missing; name the version to migrate to");
    let Some(action) = action else { return migrate.map(Action::Migrate).ok_or_else(missing) };
    Ok(match action {
        BatchAction::Cancel { reason, force } => Action::Cancel(BatchCancel { reason, force }),
        BatchAction::Pause => Action::Pause(BatchPause {}),
        BatchAction::Resume => Action::Resume(BatchResume {}),
        BatchAction::Redrive { steps, action, output } => Action::Redrive(BatchRedrive {
            action,
            output: output.map(|output| output.as_str().to_owned().into()),
            has_steps: steps.is_some(),
            steps: steps.unwrap_or_default(),
            migrate,
        }),
        BatchAction::Signal { name, payload } => {
            Action::Signal(BatchSignal { name, payload: payload.as_str().to_owned().into() })
        }
        BatchAction::Delete => Action::Delete(BatchDelete::default()),
    })
}

/// Converts a filter to its stored form, and restricts it to executions created no later than the batch.
pub(crate) fn stored_filter(query: &ExecutionQuery, created_at_ms: u64) -> BatchFilter {
    let Conditions {
        problem,
        error_code,
        parent,
        id_prefix,
        without_attention,
        comparisons,
        step,
        finished_since_ms,
        finished_until_ms,
        workflows,
    } = query.conditions.clone();
    let filter = &query.filter;
    let until_ms = filter.until_ms.map_or(created_at_ms + 1, |until_ms| until_ms.min(created_at_ms + 1));
    BatchFilter {
        status: filter.status.map(str::to_owned),
        workflow: filter.workflow.clone(),
        version: filter.version.clone(),
        since_ms: filter.since_ms,
        until_ms: Some(until_ms),
        attention: filter.attention,
        attributes: filter.attributes.clone(),
        problem: problem.map(|problem| problem.name().to_owned()),
        error_code,
        parent,
        id_prefix,
        without_attention,
        comparisons: comparisons.iter().map(Comparison::to_pair).collect_tree(),
        step,
        finished_since_ms,
        finished_until_ms,
        workflows,
    }
}

/// Converts a stored filter to a query.
pub(crate) fn query(stored: BatchFilter) -> Result<ExecutionQuery> {
    let BatchFilter { workflow, version, since_ms, until_ms, attention, attributes, .. } = stored;
    let BatchFilter { status, problem, error_code, parent, id_prefix, without_attention, .. } = stored;
    let status = status.as_deref().and_then(parse_status);
    let known = |name: String| ProblemFilter::named(&name).ok_or_else(|| of_storage(format!("unknown problem {name}")));
    let problem = problem.map(known).transpose()?;
    let BatchFilter { comparisons, step, finished_since_ms, finished_until_ms, workflows, .. } = stored;
    let comparisons =
        comparisons.iter().map(|(key, operand)| Comparison::parse(key, operand)).collect::<Result<_>>()?;
    let conditions = Conditions {
        problem,
        error_code,
        parent,
        id_prefix,
        without_attention,
        comparisons,
        step,
        finished_since_ms,
        finished_until_ms,
        workflows,
    };
    let filter =
        ListExecutions { status, workflow, version, since_ms, until_ms, attention, attributes, ..Default::default() };
    Ok(ExecutionQuery { conditions, ..filter.into() })
}

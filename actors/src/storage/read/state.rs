//! Reads the state of a run in the form that the API shows.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use orbit_raft::disk::KeyRange;
use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{self, RunRecord, Status as StoredStatus};
use workflow::internal::working::Event;
use workflow::internal::working::{LoadedDefinition, ReadRows, RowKind, RunState, awaits};
use workflow::internal::{CollectTree, RowDetail};
use workflow::key;
use workflow::state::{Head, RunStatus, Status, Timer, Unit};
use workflow::value::{Payload, Value};

use super::ANSWER_BYTES_MAX;
use super::size::{self, Budget};
use crate::api::{ErrorSummary, ExecutionState, RunPage, RunSummary, StatusWord, Summary, UnitPage, UnitState};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::storage::rows::RowSubset;
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::search_index::{self, ListPosition};
use crate::storage::table;

/// Maximum units per response.
const UNITS_MAX: usize = 1_000;
/// Maximum bytes of unit rows per response. Their JSON may be larger.
const UNIT_BYTES_MAX: usize = ANSWER_BYTES_MAX / 3;
/// Maximum entries in `waiting_for`.
const WAITING_MAX: usize = 20;
/// Maximum units scanned beyond the first page for unresolved or failed ones.
const SCANNED_MAX: usize = 50_000;
/// Maximum number of unfinished or failed units that the first page shows beyond its normal contents.
const URGENT_MAX: usize = 200;

/// A snapshot of a run: its record, its head and some of its units.
#[derive(Debug)]
pub(crate) struct RunView<S = RunState> {
    pub(crate) run: u32,
    pub(crate) record: RunRecord,
    pub(crate) state: S,
    /// The definition, which is needed to tell which open units are wait steps. Without it, those units show as
    /// `RUNNING`.
    pub(crate) definition: Option<Arc<LoadedDefinition>>,
    /// True if the run has more units than this view holds.
    pub(crate) more: bool,
}

pub(crate) fn not_found(id: &str, run: Option<u32>) -> Error {
    let which = run.map_or_else(String::new, |run| format!(" with run {run}"));
    Error::new(Code::NotFound, format!("there is no execution {id}{which}; check the id"))
}

/// Selects a page of units.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Page<'a> {
    /// Key prefix.
    pub(crate) prefix: &'a str,
    /// Exclusive start key.
    pub(crate) after: Option<&'a str>,
}

/// Reads a run for display, by default the newest: the first page of units, plus the first unresolved or failed units
/// beyond it.
pub(crate) fn load_for_show(group: &GroupHandle, id: &str, run: Option<u32>) -> Result<RunView> {
    group.read(|reader| {
        let mut view = read_view(reader, id, run, Some(Page::default()), RowDetail::Payloads)?;
        if view.more {
            add_urgent_units(&RunSnapshot::open(reader, id, run)?, &mut view.state)?;
        }
        Ok(view)
    })
}

/// Adds the first unresolved or failed units that follow those of `state`. No other unit's large payloads are read.
///
/// Rows are decoded one at a time. Freeing whole pages of them would leave large extents, which jemalloc does not split
/// for the next page's rows, so memory would grow by several times the size of the run.
fn add_urgent_units(run: &RunSnapshot<'_>, state: &mut RunState) -> Result<()> {
    let Some(last) = state.units.iter().next_back().map(|(key, _)| key.clone()) else { return Ok(()) };
    let (mut looked_at, mut urgent, mut budget) = (0, 0, Budget::new());
    run.visit_units_after(&last, |key, unit| {
        looked_at += 1;
        if !unit.is_resolved() || unit.status == Status::Failed {
            let shows_payload = unit.output.is_some() || unit.error.iter().any(|error| error.details.is_some());
            let unit = if shows_payload { run.with_payloads(&key, unit)? } else { unit };
            // Skip units whose errors would not fit in the response, which also bounds the memory used here.
            if unit.error.iter().all(|error| budget.take(error)) {
                urgent += 1;
                if let Some(seq) = unit.token
                    && let Some(dispatch) = run.dispatch(seq)?
                {
                    state.base.hand_overs.insert(seq, dispatch);
                }
                for name in timer_names(&key) {
                    state
                        .base
                        .timers
                        .insert(name.as_str().into(), Timer { fire_at_ms: run.timer(&name)?, fired: None });
                }
                if may_be_closing(&unit)
                    && let Some(closing) = run.closing(&key)?
                {
                    state.base.closings.insert(key.clone(), closing);
                }
                state.base.units.insert(key, Unit { input: unit.input.filter(|_| unit.opened), ..unit });
            }
        }
        Ok(looked_at < SCANNED_MAX && urgent < URGENT_MAX)
    })
}

/// The timers that the state of a unit shows.
fn timer_names(key: &str) -> [String; 2] {
    [key.to_owned(), format!("{}{key}", key::DEADLINE)]
}

/// Reads a run, by default the newest, and optionally a page of its units.
pub(crate) fn load(group: &GroupHandle, id: &str, run: Option<u32>, page: Option<Page<'_>>) -> Result<RunView> {
    group.read(|reader| read_view(reader, id, run, page, RowDetail::Payloads))
}

/// Reads the head of the newest run, without its large payloads.
pub(crate) fn load_outline(group: &GroupHandle, id: &str) -> Result<RunView> {
    group.read(|reader| read_view(reader, id, None, None, RowDetail::Outline))
}

/// True if the newest run has finished. Decodes only its status.
///
/// # Errors
/// `NOT_FOUND`.
pub(crate) fn is_over(group: &GroupHandle, id: &str) -> Result<bool> {
    group.read(|reader| {
        let position = reader.position(id.as_bytes()).map_err(of_storage)?.ok_or_else(|| not_found(id, None))?;
        match reader.get(&table::run_state(id, position.run, RowKind::Head, &[])).map_err(of_storage)? {
            Some(head) => Ok(Head::stored_status(&head).map_err(of_storage)? != RunStatus::Running),
            // Let a full read tell a missing run from a damaged one.
            None => Ok(read_view(reader, id, None, None, RowDetail::Outline)?.state.is_over()),
        }
    })
}

fn read_view(
    reader: &Reader<'_>,
    id: &str,
    run: Option<u32>,
    page: Option<Page<'_>>,
    detail: RowDetail,
) -> Result<RunView> {
    let missing = || not_found(id, run);
    let run = run.unwrap_or(reader.position(id.as_bytes()).map_err(of_storage)?.ok_or_else(missing)?.run);
    let record = reader.get(&table::run(id, run)).map_err(of_storage)?.ok_or_else(missing)?;
    let record = table::decode("runs", &record).map_err(of_storage)?;
    let (state, rows) = read_head(reader, id, run, detail)?;
    let mut more = false;
    if let Some(Page { prefix, after }) = page {
        let load =
            |kind, prefix, after| rows.load_many(reader, id, run, kind, prefix, after, UNITS_MAX, UNIT_BYTES_MAX);
        more = load(RowKind::Unit, prefix.as_bytes(), after.map(str::as_bytes)).map_err(of_storage)?;
        // The end of a run stops all its timers. If they do not fit into one scan, look up those of the page.
        if !state.is_over() && load(RowKind::Timer, &[], None).map_err(of_storage)? {
            for name in state.units.iter().filter(|(_, unit)| !unit.is_resolved()).flat_map(|(key, _)| timer_names(key))
            {
                rows.load_one(reader, id, run, RowKind::Timer, name.as_bytes()).map_err(of_storage)?;
            }
        }
        for seq in state.units.iter().filter_map(|(_, unit)| unit.token.filter(|_| unit.status == Status::Dispatched)) {
            rows.load_one(reader, id, run, RowKind::HandOver, &seq.to_be_bytes()).map_err(of_storage)?;
        }
        for (key, _) in state.units.iter().filter(|(_, unit)| may_be_closing(unit)) {
            rows.load_one(reader, id, run, RowKind::Closing, key.as_bytes()).map_err(of_storage)?;
        }
        // Load the lazy tables now, so that an unreadable row causes an error instead of looking like a missing row.
        let _ = (state.timers.len(), state.hand_overs.len(), state.closings.len());
    }
    rows.failure().map_or(Ok(RunView { run, record, state, definition: None, more }), |error| Err(of_storage(error)))
}

/// A run with only its head, and the source of its tables.
fn read_head(reader: &Reader<'_>, id: &str, run: u32, detail: RowDetail) -> Result<(RunState, Arc<RowSubset>)> {
    let rows = Arc::new(RowSubset::new(detail));
    rows.load_head(reader, id, run).map_err(of_storage)?;
    let state = RunState::asleep(&(Arc::clone(&rows) as Arc<dyn ReadRows>)).map_err(of_storage)?;
    Ok((state.ok_or_else(|| of_storage("the head of the run is missing"))?, rows))
}

/// True if the execution has ended, given its newest stored run. A `Continued` run does not count, because it may be
/// stored before its successor.
pub(crate) fn has_ended(newest: &RunState) -> bool {
    newest.is_over() && newest.head.status != RunStatus::Continued
}

/// The API name of a status.
pub(crate) fn status_name(status: StoredStatus) -> StatusWord {
    match status {
        StoredStatus::Unspecified | StoredStatus::Running => "RUNNING",
        StoredStatus::Paused => "PAUSED",
        StoredStatus::Completed => "COMPLETED",
        StoredStatus::Failed => "FAILED",
        StoredStatus::Cancelled => "CANCELLED",
        StoredStatus::TimedOut => "TIMED_OUT",
        StoredStatus::Continued => "CONTINUED",
    }
}

/// The canonical name of a status, ignoring case.
pub(crate) fn parse_status(text: &str) -> Option<StatusWord> {
    let all = (1..).map_while(|number| StoredStatus::try_from(number).ok()).map(status_name);
    let mut known = all.filter(|word| word.eq_ignore_ascii_case(text));
    known.next()
}

/// Builds the summary of a run for execution listings.
pub(crate) fn summary(id: &str, seen: &RunView<impl Borrow<RunState>>) -> Result<Summary> {
    let (RunView { run, record, .. }, state) = (seen, seen.state.borrow());
    let head = &state.head;
    let attributes = attributes(&record.attributes)?;
    Ok(Summary {
        execution_id: id.to_owned(),
        run: *run,
        workflow: record.workflow.clone(),
        version: record.version.clone(),
        definition_hash: record.definition_hash.clone(),
        status: status_name(status(state)),
        attention: head.attention,
        created_at_ms: head.created_at_ms,
        updated_at_ms: head.updated_at_ms,
        finished_at_ms: state.is_over().then_some(head.updated_at_ms),
        attributes,
        schedule_id: record.schedule_id.clone(),
        parent: head.parent.clone(),
        error: error_of(state).map(|error| ErrorSummary { code: error.code.clone(), message: error.message.clone() }),
    })
}

pub(crate) fn attributes(object: &[u8]) -> Result<BTreeMap<String, Value>> {
    if object.is_empty() {
        return Ok(BTreeMap::new());
    }
    let text = std::str::from_utf8(object).map_err(of_storage)?;
    let value = Value::from_json(text).map_err(of_storage)?;
    let entries = value.as_map().into_iter().flatten();
    Ok(entries.map(|(name, value)| (name.to_string(), value.clone())).collect_tree())
}

fn error_of(state: &RunState) -> Option<&workflow::event::TaskError> {
    state.head.error.as_ref().filter(|_| state.head.status == RunStatus::Failed)
}

/// The state of a run.
pub(crate) fn show(
    id: &str,
    seen: &RunView<impl Borrow<RunState>>,
    units_total: impl FnOnce() -> Result<u64>,
) -> Result<ExecutionState> {
    let state = seen.state.borrow();
    let units = unit_states(seen);
    let bad_end = matches!(state.head.status, RunStatus::Failed | RunStatus::Cancelled | RunStatus::TimedOut);
    let mut response = ExecutionState {
        summary: Summary { error: None, ..summary(id, seen)? },
        input: state.head.input.clone(),
        output: state.head.output.clone(),
        error: error_of(state).cloned(),
        compensation: bad_end.then(|| state.compensation()),
        waiting_for: if state.is_over() { Vec::new() } else { waiting_for(&units) },
        units,
        units_omitted: None,
        internal_error: None,
        last_seq: state.head.seq,
        omitted: Vec::new(),
    };
    if size::fit_state(&mut response) > 0 || seen.more {
        response.units_omitted = Some(units_total()?.saturating_sub(response.units.len() as u64));
    }
    Ok(response)
}

/// The first few units that a run waits for.
fn waiting_for(units: &BTreeMap<String, UnitState>) -> Vec<String> {
    let waits =
        |unit: &&UnitState| matches!(unit.status, "SCHEDULED" | "DISPATCHED" | "RETRY_WAIT" | "WAITING" | "SUSPENDED");
    let waiting = units.iter().filter(|(_, unit)| waits(unit));
    waiting.take(WAITING_MAX).map(|(key, unit)| format!("{key} {}", unit.status)).collect()
}

/// A page of units.
pub(crate) fn units(seen: &RunView) -> UnitPage {
    let all = unit_states(seen);
    let (total, fitting) = (all.len(), Budget::leading(&all));
    let units: BTreeMap<_, _> = all.into_iter().take(fitting).collect_tree();
    let next_cursor = units.keys().next_back().cloned().filter(|_| seen.more || fitting < total);
    UnitPage { units, next_cursor }
}

fn unit_states(seen: &RunView<impl Borrow<RunState>>) -> BTreeMap<String, UnitState> {
    let units = seen.state.borrow().units.iter();
    units.map(|(key, unit)| (key.to_string(), unit_state(seen, key, unit))).collect_tree()
}

fn unit_state(seen: &RunView<impl Borrow<RunState>>, key: &str, unit: &Unit) -> UnitState {
    let state = seen.state.borrow();
    let awaits = unit.status == Status::Open && seen.definition.as_ref().is_some_and(|of| awaits(of, key, unit));
    let is_closing = may_be_closing(unit) && state.closings.contains(key);
    let dispatched = unit.status == Status::Dispatched;
    let dispatch = unit.token.and_then(|seq| state.hand_overs.get(&seq)).filter(|_| dispatched);
    UnitState {
        status: if awaits { "WAITING" } else { unit_status_name(unit, is_closing) },
        attempt: unit.attempt,
        output: unit.output.clone(),
        // Hide the obsolete error that a unit still stores after an operator has resolved it.
        error: unit.error.clone().filter(|_| unit.status != Status::Succeeded),
        redelivery: unit.redelivery,
        worker_id: dispatch.map(|dispatch| dispatch.worker_id.clone()),
        scheduled_at_ms: unit.work.is_some().then_some(unit.queued_at_ms).filter(|at| *at > 0),
        dispatched_at_ms: dispatched.then_some(unit.at_ms),
        deadline_ms: deadline(state, key, unit),
        wake_at_ms: state.timers.get(key).and_then(|timer| timer.fire_at_ms).filter(|_| !unit.is_resolved()),
        finished_at_ms: unit.finished_at_ms,
        idempotency_key: unit.idempotency_key.clone(),
    }
}

/// The earlier of the in-flight attempt's timeout and the unit's `deadline`.
fn deadline(state: &RunState, key: &str, unit: &Unit) -> Option<u64> {
    let dispatched = unit.status == Status::Dispatched;
    let of_attempt = unit.timeout_ms.filter(|_| dispatched).map(|ms| unit.at_ms.saturating_add(ms));
    let timer = state.timers.get(&*format!("{}{key}", key::DEADLINE)).filter(|_| !unit.is_resolved());
    of_attempt.into_iter().chain(timer.and_then(|timer| timer.fire_at_ms)).min()
}

/// True if the unit seems to wait for another attempt, but may instead be closing and wait for its own compensation.
/// A closing leaves the unit's status as it was, so only the closing's row tells them apart.
pub(crate) fn may_be_closing(unit: &Unit) -> bool {
    let waits =
        matches!(unit.status, Status::AttemptFailed | Status::RetryWait | Status::Scheduled | Status::Uncertain);
    waits && unit.unknown && !unit.is_in_flight()
}

/// `is_closing` is true if the unit [may be closing](may_be_closing), and is.
pub(crate) fn unit_status_name(unit: &Unit, is_closing: bool) -> StatusWord {
    match unit.status {
        _ if is_closing => "RUNNING",
        Status::Pending | Status::Redriven | Status::Resolving | Status::Failing => "PENDING",
        Status::Waiting => "WAITING",
        Status::Open => "RUNNING",
        Status::Scheduled | Status::Uncertain => "SCHEDULED",
        Status::Dispatched => "DISPATCHED",
        Status::AttemptFailed | Status::RetryWait => "RETRY_WAIT",
        Status::Suspended => "SUSPENDED",
        Status::Succeeded => "SUCCEEDED",
        Status::Failed => "FAILED",
        Status::Skipped => "SKIPPED",
        Status::Cancelled => "CANCELLED",
    }
}

/// The input or the output of a run, as selected by `which`.
pub(crate) fn payload_of(
    group: &GroupHandle,
    id: &str,
    run: Option<u32>,
    which: impl FnOnce(&RunState) -> Option<Payload>,
) -> Result<Payload> {
    Ok(which(&load(group, id, run, None)?.state).unwrap_or_default())
}

/// Up to `limit` runs of an execution, starting at run `from`.
pub(crate) fn runs(group: &GroupHandle, id: &str, from: u32, limit: usize) -> Result<RunPage> {
    // Read all runs from one snapshot, so that a run that continued as new is never seen without its successor.
    group.read(|reader| {
        let range = KeyRange { from: table::run(id, from), ..table::runs(id) };
        let rows = reader.range(&range, limit.saturating_add(1)).map_err(of_storage)?;
        if rows.is_empty() && reader.range(&table::runs(id), 1).map_err(of_storage)?.is_empty() {
            return Err(not_found(id, None));
        }
        let mut numbers = rows.iter().filter_map(|(key, _)| table::run_of(key));
        let runs = numbers.by_ref().take(limit).map(|run| run_summary(reader, id, run)).collect::<Result<_>>()?;
        Ok(RunPage { runs, next: numbers.next() })
    })
}

fn run_summary(reader: &Reader<'_>, id: &str, run: u32) -> Result<RunSummary> {
    let (state, _) = read_head(reader, id, run, RowDetail::Outline)?;
    Ok(RunSummary {
        run,
        status: status_name(status(&state)),
        created_at_ms: state.head.created_at_ms,
        finished_at_ms: state.is_over().then_some(state.head.updated_at_ms),
    })
}

/// The finished runs of an execution, with their end times.
pub(crate) fn ended_runs(reader: &Reader<'_>, id: &str) -> Result<Vec<(u32, u64)>> {
    let rows = reader.range(&table::runs(id), usize::MAX).map_err(of_storage)?;
    let mut ended = Vec::new();
    for run in rows.iter().filter_map(|(key, _)| table::run_of(key)) {
        let (state, _) = read_head(reader, id, run, RowDetail::Outline)?;
        ended.extend(state.is_over().then_some((run, state.head.updated_at_ms)));
    }
    Ok(ended)
}

/// Resolves a run number, by default the newest.
pub(crate) fn run_number(group: &GroupHandle, id: &str, run: Option<u32>) -> Result<u32> {
    let found = group.read(|reader| {
        let Some(position) = reader.position(id.as_bytes())? else { return Ok(None) };
        let number = run.unwrap_or(position.run);
        // Check that the run exists: an older run may have been removed.
        Ok(reader.get(&table::run(id, number))?.map(|_| number))
    });
    let found: std::result::Result<_, orbit_raft::state_store::Error> = found;
    found.map_err(of_storage)?.ok_or_else(|| not_found(id, run))
}

pub(crate) fn units_total(group: &GroupHandle, id: &str, run: u32) -> Result<u64> {
    let range = KeyRange::prefix(&table::run_state(id, run, RowKind::Unit, &[]));
    let mut total = 0;
    let scanned = group.read(|reader| {
        reader.scan(&range, |_, _| {
            total += 1;
            ControlFlow::Continue(())
        })
    });
    scanned.map_err(of_storage)?;
    Ok(total)
}

/// The status of a run as it is stored.
pub(crate) fn status(state: &RunState) -> engine::Status {
    match state.head.status {
        RunStatus::Running if state.head.paused => engine::Status::Paused,
        RunStatus::Running => engine::Status::Running,
        RunStatus::Completed => engine::Status::Completed,
        RunStatus::Failed => engine::Status::Failed,
        RunStatus::Cancelled => engine::Status::Cancelled,
        RunStatus::TimedOut => engine::Status::TimedOut,
        RunStatus::Continued => engine::Status::Continued,
    }
}

/// The error code of a run that has failed or timed out, given its terminal event.
pub(crate) fn failure_code(event: &Event) -> Option<&str> {
    match event {
        Event::WorkflowFailed(failed) => Some(&failed.error.code),
        Event::WorkflowTimedOut(_) => Some("TIMED_OUT"),
        _ => None,
    }
}

/// The search index keys of a run's attributes.
pub(crate) fn attribute_rows(record: &engine::RunRecord, place: &ListPosition) -> Result<BTreeSet<Vec<u8>>> {
    let attributes = attributes(&record.attributes)?;
    let mut rows = search_index::attribute_rows(&attributes, record.schedule_id.as_deref(), place);
    rows.extend((!record.uncertain_runs.is_empty()).then(|| search_index::uncertain_row(place)));
    Ok(rows)
}

//! Derives the problems of one execution, and tests it against a query.

use std::collections::BTreeMap;

use orbit_raft::state_store::key;
use orbit_raft::state_store::read::Reader;
use orbit_wire::api::Problem;
use orbit_wire::engine::RunRecord;
use workflow::event::TaskError;
use workflow::internal::ledger::is_failure_settled;
use workflow::internal::working::Event;
use workflow::internal::working::{is_activation, is_inline};
use workflow::key::ROOT;
use workflow::state::{RunStatus, Status, Unit, Work};

use super::ProblemContext;
use super::items::ItemProblems;
use super::replaced::is_superseded;
use super::rows::{RowBudget, RunHead};
use crate::api::query::{ExecutionQuery, ProblemKind};
use crate::error::{Code, Result};
use crate::failure::of_storage;
use crate::storage::annotations::refused_migration;
use crate::storage::completions::is_deferred;
use crate::storage::ledger;
use crate::storage::payloads::event_outline;
use crate::storage::problem_index::{has_run_problem, is_ahead, is_retrying};
use crate::storage::read::limits::waiting_claim;
use crate::storage::read::state::{attributes, status_name};
use crate::storage::read::{has_ended, search, status};
use crate::storage::search_index::ListPosition;
use crate::storage::table;
use crate::storage::unit_step::step_of;

/// Maximum executions per scan, over all shards.
const EXECUTIONS_MAX: usize = 50_000;
/// A pause is a problem after this time.
const LONG_PAUSE_MS: u64 = 3_600_000;
/// An attempt without a timeout is listed after this time.
const LONG_ATTEMPT_MS: u64 = 300_000;
/// Maximum events read to find the start of a pause.
const PAUSE_EVENTS_MAX: usize = 200;
/// Maximum characters of an error message in a problem.
const MESSAGE_CHARS_MAX: usize = 200;

/// An execution that matches a query.
#[derive(Debug)]
pub(crate) struct Inspection {
    pub(super) position: ListPosition,
    pub(super) record: RunRecord,
    /// One problem of each kind: the first with the query's error code, or else the first.
    pub(crate) problems: BTreeMap<ProblemKind, Problem>,
    /// The steps that have an unresolved unit. The value is true if such a unit has a problem.
    pub(super) steps: BTreeMap<String, bool>,
    /// True if a rerun or a later attempt has taken the place of this execution, or its failure is settled.
    pub(super) is_replaced: bool,
    /// True if its workflow expects the failure, and nothing has replaced it.
    pub(super) is_expected: bool,
    /// True if the run has too many units to read them all.
    is_partial: bool,
}

impl Inspection {
    fn add_unit(&mut self, query: &ExecutionQuery, kind: ProblemKind, key: &str, unit: &Unit) {
        let wanted = query.conditions.error_code.as_ref();
        let is_wanted = wanted.is_some() && unit.error.as_ref().map(|error| &error.code) == wanted;
        if self.problems.get(&kind).is_none_or(|first| is_wanted && first.error_code.as_ref() != wanted) {
            self.problems.insert(kind, unit_problem(kind, key, unit));
        }
    }

    /// Adds a problem of the whole run, unless a unit already explains it.
    fn add(&mut self, kind: ProblemKind, message: &str, code: Option<&str>, since_ms: u64) {
        self.problems.entry(kind).or_insert_with(|| Problem {
            kind: kind.name().to_owned(),
            message: message.to_owned(),
            error_code: code.map(str::to_owned),
            since_ms,
            ..Problem::default()
        });
    }

    fn has_wanted_problem(&self, query: &ExecutionQuery) -> bool {
        let (kinds, code) = (query.problem_kinds(), &query.conditions.error_code);
        let mut problems = kinds.iter().filter_map(|kind| self.problems.get(kind));
        if (self.is_replaced || self.is_expected) && kinds == [ProblemKind::Failed] {
            return false;
        }
        kinds.is_empty() || problems.any(|problem| code.is_none() || problem.error_code == *code)
    }
}

/// Inspects executions until its budget is spent.
#[derive(Debug)]
pub(crate) struct Inspector<'a> {
    context: &'a ProblemContext,
    budget: RowBudget,
    /// Executions that may still be inspected.
    pub(crate) executions: usize,
    /// True if an execution was not read completely.
    pub(super) is_partial: bool,
}

impl<'a> Inspector<'a> {
    /// An inspector with the budget of a whole scan.
    pub(crate) fn new(context: &'a ProblemContext) -> Self {
        Self { context, budget: RowBudget::divided_by(1), executions: EXECUTIONS_MAX, is_partial: false }
    }

    /// An inspector with one shard's share of the budget.
    pub(crate) fn for_shard(context: &'a ProblemContext) -> Self {
        let shards = usize::from(context.shards.max(1));
        Self { budget: RowBudget::divided_by(shards), executions: EXECUTIONS_MAX / shards, ..Self::new(context) }
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.executions == 0 || self.budget.is_spent()
    }

    /// The list position of an execution, if the shard has it.
    pub(super) fn position(&mut self, reader: &Reader<'_>, id: &str) -> Result<Option<ListPosition>> {
        let run = RunHead::newest(reader, id, &mut self.budget)?;
        Ok(run.map(|run| ListPosition::new(run.state.head.first_created_at_ms, id)))
    }

    /// Returns `None` unless the execution exists and matches all filters of the query.
    pub(crate) fn inspect(
        &mut self,
        reader: &Reader<'_>,
        query: &ExecutionQuery,
        id: &str,
    ) -> Result<Option<Inspection>> {
        let Some(run) = RunHead::newest(reader, id, &mut self.budget)? else { return Ok(None) };
        self.executions = self.executions.saturating_sub(1);
        if !self.head_matches(query, &run) {
            return Ok(None);
        }
        let Some(record) = self.budget.get(reader, &table::run(id, run.number))? else { return Ok(None) };
        let record = table::decode("runs", &record).map_err(of_storage)?;
        let position = ListPosition::new(run.state.head.first_created_at_ms, id);
        if !search::record_matches(query, &record, &position)? || !comparisons_hold(query, &record)? {
            return Ok(None);
        }
        let is_replaced = self.context.replaced.contains(id) || is_superseded(&record, &run.state.head);
        let step = query.conditions.step.as_ref();
        let mut found = Inspection {
            position,
            record,
            problems: BTreeMap::new(),
            steps: BTreeMap::new(),
            is_replaced,
            is_expected: false,
            is_partial: false,
        };
        if query.needs_problems() || step.is_some() {
            match has_ended(&run.state) {
                true => diagnose_finished(reader, self.context, &run, &mut found)?,
                false => self.diagnose_unfinished(reader, query, &run, &mut found)?,
            }
            if query.explain || query.problem_kinds().iter().any(|kind| kind.is_open_item()) {
                let (definitions, code) = (self.context.definitions.as_deref(), query.conditions.error_code.as_ref());
                let newest = (&run.state.head, &found.record);
                found.problems.extend(ItemProblems::read(reader, definitions, id, newest, code, &mut self.budget)?);
            }
        }
        self.is_partial |= found.is_partial;
        let is_at_step = step.is_none_or(|step| found.steps.contains_key(step));
        Ok((is_at_step && found.has_wanted_problem(query)).then_some(found))
    }

    fn head_matches(&self, query: &ExecutionQuery, run: &RunHead<'_>) -> bool {
        let (head, filter) = (&run.state.head, &query.filter);
        let parent = head.parent.as_ref().map(|parent| &parent.execution_id);
        let is_set_aside = self.context.set_aside.contains(run.id) && !has_ended(&run.state);
        let needs_attention = head.attention > 0 || is_set_aside;
        query.accepts_id(run.id)
            && query.accepts_status(status_name(status(&run.state)))
            && query.conditions.parent.as_ref().is_none_or(|wanted| Some(wanted) == parent)
            && (filter.since_ms.unwrap_or(0)..filter.until_ms.unwrap_or(u64::MAX)).contains(&head.first_created_at_ms)
            && query
                .conditions
                .finished_since_ms
                .is_none_or(|since_ms| has_ended(&run.state) && head.updated_at_ms >= since_ms)
            && query
                .conditions
                .finished_until_ms
                .is_none_or(|until_ms| has_ended(&run.state) && head.updated_at_ms < until_ms)
            && (if needs_attention { !query.conditions.without_attention } else { !filter.attention })
    }

    fn diagnose_unfinished(
        &mut self,
        reader: &Reader<'_>,
        query: &ExecutionQuery,
        run: &RunHead<'_>,
        found: &mut Inspection,
    ) -> Result<()> {
        let (head, context) = (&run.state.head, self.context);
        found.is_partial = !run.visit_units(reader, "", &mut self.budget, |key, unit| {
            if unit.is_resolved() {
                return;
            }
            let is_unserved = matches!(&unit.work, Some(Work::Task(queue)) if !context.has_worker(queue));
            // A task that waits for a limit needs no worker yet.
            let is_limited = || matches!(waiting_claim(reader, run.id, run.number, key), Ok(Some(_)));
            let lacks_worker = unit.status == Status::Scheduled && is_unserved && !is_inline(unit) && !is_limited();
            let is_active = !head.paused && !run.is_closing(reader, key, unit);
            let kinds = [
                (unit.status == Status::Suspended).then_some(ProblemKind::Suspended),
                (is_active && lacks_worker).then_some(ProblemKind::NoWorker),
                (is_active && is_retrying(unit)).then_some(ProblemKind::Retrying),
            ];
            *found.steps.entry(step_of(key)).or_default() |= kinds.iter().any(Option::is_some);
            kinds.into_iter().flatten().for_each(|kind| found.add_unit(query, kind, key, unit));
            let is_held = |seq| matches!(is_deferred(reader, run.id, run.number, seq), Ok(false));
            if is_long_attempt(key, unit, context.now_ms) && unit.token.is_some_and(is_held) {
                found.add_unit(query, ProblemKind::LongAttempt, key, unit);
            }
        })?;
        if head.attention > 0 {
            found.add(ProblemKind::Suspended, "A step is suspended", None, head.updated_at_ms);
        }
        if context.set_aside.contains(run.id) {
            let message = match context.stalls.get(run.id) {
                Some(stall) => &format!("Set aside: {}", excerpt(&stall.cause)),
                None => "Set aside after an internal error or a slow decision",
            };
            found.add(ProblemKind::InternalError, message, Some(Code::Internal.as_str()), head.updated_at_ms);
        } else if let Some(stall) = context.stalls.get(run.id) {
            found.add(ProblemKind::Stalled, &format!("No progress: {}", excerpt(&stall.cause)), None, stall.since_ms);
        }
        if is_ahead(head, context.now_ms) {
            let message = "Its history has the time of a clock that was ahead, so its timers and timeouts are late";
            found.add(ProblemKind::TimeAhead, message, None, head.created_at_ms.min(context.now_ms));
        }
        if let Some(refused) = refused_migration(&found.record.annotations) {
            let message = format!("Could not continue on version {}: {}", refused.version, excerpt(&refused.message));
            found.add(ProblemKind::RefusedMigration, &message, None, head.created_at_ms);
        }
        let is_long_ago = |time_ms: u64| context.now_ms.saturating_sub(time_ms) > LONG_PAUSE_MS;
        if head.paused && is_long_ago(head.created_at_ms) && !is_paused_by_limit(reader, run.id)? {
            let paused_at_ms = self.paused_at_ms(reader, run)?;
            if is_long_ago(paused_at_ms) {
                found.add(ProblemKind::LongPause, "Paused for more than an hour", None, paused_at_ms);
            }
        }
        Ok(())
    }

    /// The start of the current pause, or a later time if many signals and results have arrived since.
    fn paused_at_ms(&mut self, reader: &Reader<'_>, run: &RunHead<'_>) -> Result<u64> {
        let mut time_ms = run.state.head.updated_at_ms;
        for seq in (1..=run.state.head.seq).rev().take(PAUSE_EVENTS_MAX) {
            let Some(row) = self.budget.get(reader, &key::event(run.id.as_bytes(), run.number, seq))? else { break };
            let recorded = event_outline(seq, &row)?;
            time_ms = recorded.timestamp_ms;
            if matches!(recorded.event, Event::WorkflowPaused(_)) {
                break;
            }
        }
        Ok(time_ms)
    }
}

fn diagnose_finished(
    reader: &Reader<'_>,
    context: &ProblemContext,
    run: &RunHead<'_>,
    found: &mut Inspection,
) -> Result<()> {
    let head = &run.state.head;
    let (mut message, code) = match head.status {
        RunStatus::Failed => {
            (format!("Failed{}", cause("with", head.error.as_ref())), head.error.as_ref().map(|error| &*error.code))
        }
        RunStatus::TimedOut => ("Timed out".to_owned(), Some("TIMED_OUT")),
        _ => return Ok(()),
    };
    if let Some(next) = &found.record.successor {
        message += &format!(" (superseded by {})", next.execution_id);
    }
    if is_failure_settled(&ledger::notes(reader, run.id, run.number)?, head.seq) {
        message += " (settled)";
        found.is_replaced = true;
    }
    // Without its definition, the failure stays a problem.
    let definition = context.definitions.as_ref().and_then(|all| all.of_run(&found.record).ok());
    if definition.zip(code).is_some_and(|(definition, code)| definition.extras.expected_failures.contains(code)) {
        message += " (expected)";
        found.is_expected = !found.is_replaced;
    }
    found.add(ProblemKind::Failed, &message, code, head.updated_at_ms);
    Ok(())
}

fn comparisons_hold(query: &ExecutionQuery, record: &RunRecord) -> Result<bool> {
    let comparisons = &query.conditions.comparisons;
    if comparisons.is_empty() || record.attributes.is_empty() {
        return Ok(comparisons.is_empty());
    }
    let attributes = attributes(&record.attributes)?;
    Ok(comparisons.iter().all(|comparison| comparison.matches(&attributes)))
}

/// True if a redriven execution is paused only until it gets its permits.
fn is_paused_by_limit(reader: &Reader<'_>, id: &str) -> Result<bool> {
    Ok(waiting_claim(reader, id, 0, ROOT)?.and_then(|claim| claim.redrive).is_some_and(|held| !held.stays_paused))
}

/// True if an execution belongs in the problem index, or is too large to tell.
pub(crate) fn needs_mark(reader: &Reader<'_>, position: &ListPosition, now_ms: u64) -> Result<bool> {
    let mut budget = RowBudget::divided_by(1);
    let Some(run) = RunHead::newest(reader, &position.id, &mut budget)? else { return Ok(false) };
    if run.state.is_over() || run.state.head.first_created_at_ms != position.created_at_ms() {
        return Ok(false);
    }
    let record: RunRecord = table::get(reader, "runs", &table::run(run.id, run.number))?.unwrap_or_default();
    let mut has_problem = has_run_problem(&run.state.head, &record.annotations, now_ms);
    let is_complete = run.visit_units(reader, "", &mut budget, |_, unit| has_problem |= is_retrying(unit))?;
    Ok(has_problem || !is_complete)
}

pub(super) fn unit_problem(kind: ProblemKind, key: &str, unit: &Unit) -> Problem {
    let queue = if let Some(Work::Task(queue)) = &unit.work { Some(queue) } else { None };
    let error = unit.error.as_ref().filter(|_| !matches!(kind, ProblemKind::NoWorker | ProblemKind::LongAttempt));
    let last_attempt_ms = unit.at_ms.max(unit.started_at_ms);
    let (message, since_ms) = match (kind, queue) {
        (ProblemKind::NoWorker, Some(queue)) => {
            let language = queue.language.as_ref().map_or_else(String::new, |language| format!(" {language}"));
            let version = queue.version.as_deref().unwrap_or_default();
            (format!("No{language} worker is connected for the task {} {version}", queue.task), unit.queued_at_ms)
        }
        (ProblemKind::LongAttempt, _) => {
            (format!("Step {key} has run for over five minutes, and has no timeout"), unit.at_ms)
        }
        (ProblemKind::Retrying, _) => (format!("Step {key} is retrying{}", cause("after", error)), unit.started_at_ms),
        (ProblemKind::Suspended, _) => (format!("Step {key} is suspended{}", cause("after", error)), last_attempt_ms),
        _ => (format!("Step {key} failed{}", cause("with", error)), unit.finished_at_ms.unwrap_or(last_attempt_ms)),
    };
    Problem {
        kind: kind.name().to_owned(),
        message,
        unit: Some(key.to_owned()),
        error_code: error.map(|error| error.code.clone()),
        task_name: queue.map(|queue| queue.task.clone()),
        since_ms,
    }
}

/// The activation of a function lasts as long as its steps.
fn is_long_attempt(key: &str, unit: &Unit, now_ms: u64) -> bool {
    unit.timeout_ms.is_none() && now_ms.saturating_sub(unit.at_ms) > LONG_ATTEMPT_MS && !is_activation(key)
}

/// The end of a sentence that names an error, such as ` after DECLINED: no funds`.
fn cause(preposition: &str, error: Option<&TaskError>) -> String {
    let Some(TaskError { code, message, .. }) = error else { return String::new() };
    match excerpt(message).as_str() {
        "" => format!(" {preposition} {code}"),
        line => format!(" {preposition} {code}: {line}"),
    }
}

/// The start of a message's first line.
fn excerpt(message: &str) -> String {
    let line = message.trim().lines().next().unwrap_or_default();
    match line.char_indices().nth(MESSAGE_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}

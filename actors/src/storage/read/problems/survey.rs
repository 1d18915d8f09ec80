//! Visits the executions of a shard that match a query, in no particular order.
//!
//! | Problem | Candidates |
//! |---|---|
//! | `suspended` | the attention index |
//! | `no_worker` | the ready rows of queues without a worker |
//! | `internal_error` | the executions that are set aside |
//! | `long_attempt` | the tasks that workers hold |
//! | `stalled` | the stall detector |
//! | open items | the ledger marks; until those are complete, also the status index and the marks of format 5 |
//! | `retrying`, `refused_migration`, `time_ahead` | the problem index, or the status index until that is complete |
//! | others | the status index |
//!
//! Each source has its own budget, so a large one cannot hide the problems of another.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use orbit_raft::state_store::read::Reader;

use super::ProblemContext;
use super::inspect::{Inspection, Inspector};
use crate::api::query::{ExecutionQuery, ProblemKind};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::ledger;
use crate::storage::problem_index;
use crate::storage::read::{list, queues, search};
use crate::storage::search_index::{ListPosition, UNCERTAIN_ATTRIBUTE};
use crate::storage::table::{self, Timer};

/// Maximum ready rows read per shard.
const READY_ROWS_MAX: usize = 200_000;
/// Rows read from each table that hints at retries.
const HINT_ROWS: usize = 500;

/// The ids of executions that may match.
struct Candidates {
    ids: Vec<String>,
    /// True if no other execution can match.
    is_complete: bool,
}

/// Visits each execution at most once, even if several sources have it.
pub(super) struct Survey<'a, V> {
    reader: &'a Reader<'a>,
    context: &'a ProblemContext,
    visit: V,
    inspected: BTreeSet<String>,
    has_partial_run: bool,
}

impl<'a, V: FnMut(Inspection)> Survey<'a, V> {
    pub(super) fn new(reader: &'a Reader<'a>, context: &'a ProblemContext, visit: V) -> Self {
        Self { reader, context, visit, inspected: BTreeSet::new(), has_partial_run: false }
    }

    /// Visits the matches of a query. Returns false if some may be missing.
    pub(super) fn matches(&mut self, query: &ExecutionQuery) -> Result<bool> {
        let mut is_complete = !query.filter.attention || self.problem(query, ProblemKind::InternalError)?;
        if query.problem_kinds().is_empty() {
            is_complete &= self.inspect(query, self.indexed(query)?)? && !self.has_partial_run;
        }
        for kind in query.problem_kinds() {
            is_complete &= self.problem(query, *kind)?;
        }
        Ok(is_complete)
    }

    /// Visits the matches of a query that may have this problem. Returns false if some may be missing.
    pub(super) fn problem(&mut self, query: &ExecutionQuery, kind: ProblemKind) -> Result<bool> {
        if kind.is_open_item() {
            let (marked, sources) = item_candidates(self.reader, self.context, query, kind)?;
            let mut is_complete = self.inspect(query, marked)?;
            for source in sources {
                is_complete &= self.inspect(query, self.indexed(&source)?)?;
            }
            return Ok(is_complete);
        }
        let Some(narrowed) = query.narrowed_to(&[kind]) else { return Ok(true) };
        let mut is_complete = match unindexed(self.reader, self.context, kind)? {
            Some(candidates) => self.inspect(query, candidates)?,
            None => false,
        };
        if !is_complete {
            is_complete = self.inspect(query, self.indexed(&narrowed)?)?;
        }
        if !is_complete && kind == ProblemKind::Retrying {
            self.inspect(query, retry_hints(self.reader)?)?;
        }
        let needs_all_units = matches!(kind, ProblemKind::Retrying | ProblemKind::NoWorker | ProblemKind::LongAttempt)
            || query.conditions.error_code.is_some();
        Ok(is_complete && !(needs_all_units && self.has_partial_run))
    }

    fn indexed(&self, query: &ExecutionQuery) -> Result<Candidates> {
        let mut query = query.clone();
        query.filter.limit = Inspector::for_shard(self.context).executions;
        let found = list::find(self.reader, &query, None, query.filter.limit.max(search::SCANNED_MAX))?;
        Ok(Candidates { ids: found.hits.into_iter().map(|hit| hit.id).collect(), is_complete: found.upto.is_none() })
    }

    fn inspect(&mut self, query: &ExecutionQuery, candidates: Candidates) -> Result<bool> {
        let mut inspector = Inspector::for_shard(self.context);
        for id in candidates.ids {
            if self.inspected.contains(&id) {
                continue;
            }
            if inspector.is_spent() {
                return Ok(false);
            }
            if let Some(inspection) = inspector.inspect(self.reader, query, &id)? {
                (self.visit)(inspection);
            }
            self.has_partial_run |= inspector.is_partial;
            self.inspected.insert(id);
        }
        Ok(candidates.is_complete)
    }
}

/// The executions with a ledger mark, and the queries that find the other candidates for a kind of open item.
fn item_candidates(
    reader: &Reader<'_>,
    context: &ProblemContext,
    query: &ExecutionQuery,
    kind: ProblemKind,
) -> Result<(Candidates, Vec<ExecutionQuery>)> {
    let (ids, is_complete) = ledger::marked_ids(reader, Inspector::for_shard(context).executions)?;
    let mut sources = Vec::new();
    if !ledger::is_complete(reader)? {
        let mut listed = query.clone();
        listed.filter.attributes.extend([(UNCERTAIN_ATTRIBUTE.to_owned(), true.to_string())]);
        sources.extend(query.narrowed_to(&[kind]).into_iter().chain([listed]));
    }
    Ok((Candidates { ids, is_complete }, sources))
}

/// The sources of a list of the executions with this problem: known positions, and queries of the search index.
pub(crate) fn list_sources(
    reader: &Reader<'_>,
    context: &ProblemContext,
    query: &ExecutionQuery,
    kind: ProblemKind,
) -> Result<(Vec<ListPosition>, Vec<ExecutionQuery>)> {
    if kind.is_open_item() {
        let (marked, sources) = item_candidates(reader, context, query, kind)?;
        return Ok(
            positions(reader, context, marked)?.map_or_else(|| (Vec::new(), vec![query.clone()]), |all| (all, sources))
        );
    }
    let Some(narrowed) = query.narrowed_to(&[kind]) else { return Ok(Default::default()) };
    Ok(unindexed_positions(reader, context, kind)?
        .map_or_else(|| (Vec::new(), vec![narrowed]), |all| (all, Vec::new())))
}

/// The positions of all candidates for a problem, if it has a small source outside the search index.
fn unindexed_positions(
    reader: &Reader<'_>,
    context: &ProblemContext,
    kind: ProblemKind,
) -> Result<Option<Vec<ListPosition>>> {
    if let Some((positions, is_complete)) = in_problem_index(reader, context, kind)? {
        return Ok(is_complete.then_some(positions));
    }
    unindexed(reader, context, kind)?.map_or(Ok(None), |candidates| positions(reader, context, candidates))
}

/// `None` unless the candidates are complete, and few enough.
fn positions(
    reader: &Reader<'_>,
    context: &ProblemContext,
    candidates: Candidates,
) -> Result<Option<Vec<ListPosition>>> {
    let Candidates { ids, is_complete: true } = candidates else { return Ok(None) };
    let (mut inspector, mut positions) = (Inspector::for_shard(context), Vec::new());
    for id in ids {
        if inspector.is_spent() {
            return Ok(None);
        }
        positions.extend(inspector.position(reader, &id)?);
    }
    Ok(Some(positions))
}

/// The candidates for a problem, if it has a source outside the search index.
fn unindexed(reader: &Reader<'_>, context: &ProblemContext, kind: ProblemKind) -> Result<Option<Candidates>> {
    Ok(match kind {
        ProblemKind::NoWorker => Some(unserved(reader, context)?),
        ProblemKind::LongAttempt => {
            let (units, has_more) = queues::running_units(reader)?;
            let ids = BTreeSet::from_iter(units.iter().map(|unit| unit.execution_id.to_string()));
            Some(Candidates { ids: Vec::from_iter(ids), is_complete: !has_more })
        }
        ProblemKind::InternalError => {
            Some(Candidates { ids: context.set_aside.iter().map(ToString::to_string).collect(), is_complete: true })
        }
        ProblemKind::Stalled => Some(Candidates { ids: context.stalls.keys().cloned().collect(), is_complete: true }),
        _ => in_problem_index(reader, context, kind)?.map(|(positions, is_complete)| Candidates {
            ids: positions.into_iter().map(|position| position.id).collect(),
            is_complete,
        }),
    })
}

/// The candidates for a problem if the problem index covers it, and true if they are all.
fn in_problem_index(
    reader: &Reader<'_>,
    context: &ProblemContext,
    kind: ProblemKind,
) -> Result<Option<(Vec<ListPosition>, bool)>> {
    let is_covered = matches!(kind, ProblemKind::Retrying | ProblemKind::RefusedMigration | ProblemKind::TimeAhead);
    if !is_covered || !problem_index::is_complete(reader)? {
        return Ok(None);
    }
    let limit = Inspector::for_shard(context).executions;
    let positions = problem_index::marked(reader, None, limit + 1)?;
    let is_complete = positions.len() <= limit;
    Ok(Some((positions, is_complete)))
}

/// The executions that have a task in a queue without a worker.
fn unserved(reader: &Reader<'_>, context: &ProblemContext) -> Result<Candidates> {
    let (mut ids, mut rows, mut is_complete) = (BTreeSet::new(), 0, true);
    let ids_max = Inspector::for_shard(context).executions;
    for queue in queues::non_empty(reader)?.iter().filter(|queue| !context.has_worker(queue)) {
        let scanned = reader.scan(&table::ready_in(queue), |key, _| {
            if rows >= READY_ROWS_MAX || ids.len() >= ids_max {
                is_complete = false;
                return ControlFlow::Break(());
            }
            rows += 1;
            ids.extend(table::ready_parts(key).map(|(.., unit)| unit.execution_id));
            ControlFlow::Continue(())
        });
        scanned.map_err(of_storage)?;
    }
    Ok(Candidates { ids: ids.iter().map(ToString::to_string).collect(), is_complete })
}

/// Executions with a timer that is due soon, or with a running or queued task. Most retrying executions are among
/// these, which helps when a shard has too many sleeping executions to inspect them all.
fn retry_hints(reader: &Reader<'_>) -> Result<Candidates> {
    let first = |range| reader.range(&range, HINT_ROWS).map_err(of_storage);
    let (timers, ready) = (first(table::all_timers())?, first(table::all_ready())?);
    let timers = timers.iter().filter_map(|(key, _)| Some(Timer::from_key(key)?.unit));
    let ready = ready.iter().filter_map(|(key, _)| Some(table::ready_parts(key)?.2));
    let mut ids: Vec<_> = timers.chain(ready).map(|unit| unit.execution_id.to_string()).collect();
    ids.extend(first(table::all_in_flight())?.iter().filter_map(|(key, _)| Some(table::in_flight_id(key)?.to_owned())));
    Ok(Candidates { ids, is_complete: false })
}

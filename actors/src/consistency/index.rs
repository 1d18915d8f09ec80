//! Checks that the index tables of a shard match the states of its executions exactly.
//!
//! Every expected row is looked up. The expected rows are distinct, so a table with exactly that many rows has no extra
//! ones. Only a table with more rows is searched for orphans. The check therefore keeps just a few counters per shard.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{HeldRow, ListRow, ReadyRow, RunRecord};
use workflow::internal::working::{ReadRows, RowKind, RunState};
use workflow::internal::{CollectTree, RowDetail, START_TIMER};
use workflow::key::{Key, ROOT};

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::annotations::refused_migration;
use crate::storage::lanes::Lanes;
use crate::storage::problem_index::{self, is_retrying};
use crate::storage::read::limits::waiting_claim;
use crate::storage::read::{attribute_rows, status};
use crate::storage::rows::RowSubset;
use crate::storage::search_index::{self, ListPosition};
use crate::storage::table::{self, Timer, TimerKind};
use crate::storage::{UnitRef, index};

pub(super) const TABLES: usize = 5;
const READY: usize = 0;
const TIMERS: usize = 1;
const IN_FLIGHT: usize = 2;
const LIST: usize = 3;
const SEARCH: usize = 4;

const RULES: [Rule; TABLES] = [Rule::Ready, Rule::Timers, Rule::InFlight, Rule::List, Rule::List];

/// Rows counted per chunk.
const COUNT_CHUNK: usize = 20_000;
/// Rows compared with their execution's state per chunk.
const ORPHAN_CHUNK: usize = 100;
/// Orphans reported per table. The rest are only counted.
const ORPHANS_MAX: u64 = 20;

/// A row that must exist, with its value if the state alone determines it.
struct ExpectedRow {
    table: usize,
    key: Vec<u8>,
    value: Value,
}

enum Value {
    Any,
    Attempt(u32),
    Dispatch(String, String),
    Listed(ListRow),
}

/// Progress of the index check.
#[derive(Debug, Default)]
pub(super) struct Indexes {
    /// For each table, the number of expected rows that were found.
    present: [u64; TABLES],
    /// For each table, the total number of rows.
    found: [u64; TABLES],
    /// Number of orphans reported for the current table. `None` unless that table is being searched for orphans.
    orphans: Option<u64>,
    /// The id and the expected index keys of the execution that was looked up last.
    last: Option<(String, BTreeSet<Vec<u8>>)>,
}

impl Indexes {
    /// Looks up and counts the expected rows of an execution's newest run.
    pub(super) fn check_run(
        &mut self,
        reader: &Reader<'_>,
        id: &Arc<str>,
        state: &RunState,
        record: &RunRecord,
        findings: &mut Findings,
    ) -> Result<()> {
        let at = Scope::run(id, state.head.run);
        for ExpectedRow { table, key, value } in expected_rows(reader, id, state, record, is_searchable(reader)?)? {
            let place = || format!("{} {}", name(table), key.escape_ascii());
            match reader.get(&key).map_err(of_storage)? {
                None => findings.add(RULES[table], at, place(), "no row", "a row, according to the run's state"),
                Some(row) => {
                    self.present[table] += 1;
                    if let Some((found, expected)) = value.difference(&row) {
                        findings.add(RULES[table], at, place(), found, expected);
                    }
                }
            }
        }
        if lacks_problem_mark(reader, id, state, record)? {
            findings.add(Rule::List, at, "problem index".to_owned(), "no row", "a row, according to the run's state");
        }
        Ok(())
    }

    /// Scans one chunk of a table. Returns the key to continue from.
    pub(super) fn scan_chunk(
        &mut self,
        reader: &Reader<'_>,
        table: usize,
        from: Vec<u8>,
        findings: &mut Findings,
    ) -> Result<Option<Vec<u8>>> {
        let mut range = range(table);
        // Skip the search index while it is still being backfilled for data from an older release.
        if table == SEARCH && !is_searchable(reader)? {
            return Ok(None);
        }
        let first = range.from.clone();
        range.from = range.from.max(from);
        let next = match self.orphans {
            None => self.count(reader, table, &range)?,
            Some(_) => self.report_orphans(reader, table, &range, findings)?,
        };
        if next.is_some() {
            return Ok(next);
        }
        let more = self.found[table].saturating_sub(self.present[table]);
        match self.orphans.take() {
            None if more > 0 => {
                self.orphans = Some(0);
                Ok(Some(first))
            }
            Some(named) => {
                findings.count(more.saturating_sub(named));
                Ok(None)
            }
            None => Ok(None),
        }
    }

    fn count(&mut self, reader: &Reader<'_>, table: usize, range: &KeyRange) -> Result<Option<Vec<u8>>> {
        let (mut count, mut next) = (0, None);
        let scanned = reader.scan(range, |key, _| {
            if count == COUNT_CHUNK {
                next = Some(key.to_vec());
                return ControlFlow::Break(());
            }
            count += 1;
            ControlFlow::Continue(())
        });
        scanned.map_err(of_storage)?;
        self.found[table] += count as u64;
        Ok(next)
    }

    fn report_orphans(
        &mut self,
        reader: &Reader<'_>,
        table: usize,
        range: &KeyRange,
        findings: &mut Findings,
    ) -> Result<Option<Vec<u8>>> {
        let rows = reader.range(range, ORPHAN_CHUNK + 1).map_err(of_storage)?;
        let next = rows.get(ORPHAN_CHUNK).map(|(key, _)| key.to_vec());
        for (key, _) in rows.iter().take(ORPHAN_CHUNK) {
            let id = execution_of(table, key);
            if self.is_expected(reader, id.as_deref(), key)? {
                continue;
            }
            let place = format!("{} {}", name(table), key.escape_ascii());
            let at = id.as_deref().map_or(Scope::SHARD, Scope::id);
            findings.add(RULES[table], at, place, "a row", "no row, according to the execution's state");
            let named = self.orphans.unwrap_or_default() + 1;
            self.orphans = Some(named);
            if named >= ORPHANS_MAX {
                return Ok(None);
            }
        }
        Ok(next)
    }

    fn is_expected(&mut self, reader: &Reader<'_>, id: Option<&str>, key: &[u8]) -> Result<bool> {
        let Some(id) = id else { return Ok(false) };
        if self.last.as_ref().is_none_or(|(last, _)| last != id) {
            self.last = Some((id.to_owned(), expected_keys(reader, id)?));
        }
        Ok(self.last.as_ref().is_some_and(|(_, wanted)| wanted.contains(key)))
    }
}

/// Only a missing mark is a fault, because marks outlast their problems.
fn lacks_problem_mark(reader: &Reader<'_>, id: &str, state: &RunState, record: &RunRecord) -> Result<bool> {
    Ok(!state.is_over()
        && (refused_migration(&record.annotations).is_some() || state.units.iter().any(|(_, unit)| is_retrying(unit)))
        && problem_index::is_complete(reader)?
        && !problem_index::is_marked(reader, &ListPosition::new(state.head.first_created_at_ms, id))?)
}

/// True if the shard's search index is complete.
fn is_searchable(reader: &Reader<'_>) -> Result<bool> {
    Ok(reader.get(&search_index::complete_marker()).map_err(of_storage)?.is_some())
}

fn name(table: usize) -> &'static str {
    ["ready", "timer", "held", "list", "facet"][table]
}

fn range(table: usize) -> KeyRange {
    match table {
        READY => table::all_ready(),
        TIMERS => table::all_timers(),
        IN_FLIGHT => table::all_in_flight(),
        LIST => table::whole_list(),
        _ => search_index::everything(),
    }
}

fn execution_of(table: usize, key: &[u8]) -> Option<String> {
    match table {
        READY => table::ready_parts(key).map(|(_, _, unit)| unit.execution_id.to_string()),
        TIMERS => Timer::from_key(key).map(|timer| timer.unit.execution_id.to_string()),
        IN_FLIGHT => table::in_flight_id(key).map(str::to_owned),
        LIST => table::list_parts(key).map(|(_, id)| id.to_owned()),
        _ => search_index::execution_of(key),
    }
}

/// The index keys that an execution's stored state requires.
fn expected_keys(reader: &Reader<'_>, id: &str) -> Result<BTreeSet<Vec<u8>>> {
    // Expect no keys if the rows are unreadable. Another check reports that fault.
    let Ok(Some(position)) = reader.position(id.as_bytes()) else { return Ok(BTreeSet::new()) };
    let record = reader.get(&table::run(id, position.run)).map_err(of_storage)?.unwrap_or_default();
    let Ok(record) = table::decode::<RunRecord>("runs", &record) else { return Ok(BTreeSet::new()) };
    let Some(state) = stored_state(reader, id, position.run, Lanes::of_rules(record.rules))? else {
        return Ok(BTreeSet::new());
    };
    Ok(expected_rows(reader, &Arc::from(id), &state, &record, true)?.into_iter().map(|row| row.key).collect_tree())
}

fn stored_state(reader: &Reader<'_>, id: &str, run: u32, lanes: Lanes) -> Result<Option<RunState>> {
    let rows = RowSubset::new(RowDetail::Outline);
    for kind in [RowKind::Head, RowKind::Unit, RowKind::Timer, RowKind::Closing, RowKind::HandOver] {
        rows.load_many(reader, id, run, kind, &[], None, usize::MAX, usize::MAX).map_err(of_storage)?;
    }
    let rows: Arc<dyn ReadRows> = Arc::new(rows);
    Ok(match RunState::asleep(&rows).ok().flatten() {
        Some(outline) if lanes.needs_inputs(&outline) => {
            RunState::asleep(&RowSubset::whole_state(reader, id, run).map_err(of_storage)?).ok().flatten()
        }
        outline => outline,
    })
}

/// Expects the rows that a divided pause, resume or forced cancel changes only if they exist.
fn allow_pending(
    reader: &Reader<'_>,
    id: &Arc<str>,
    run: u32,
    lanes: Lanes,
    rows: &mut Vec<ExpectedRow>,
) -> Result<()> {
    let Some(mut state) = stored_state(reader, id, run, lanes)? else { return Ok(()) };
    let pending: BTreeSet<_> =
        index::status_changes(id, lanes, &mut state).iter().filter_map(index::Change::row_key).collect_tree();
    rows.retain(|row| !pending.contains(&row.key));
    for key in pending {
        if reader.get(&key).map_err(of_storage)?.is_some() {
            let table = if range(READY).contains(&key) { READY } else { TIMERS };
            rows.push(ExpectedRow { table, key, value: Value::Any });
        }
    }
    Ok(())
}

fn expected_rows(
    reader: &Reader<'_>,
    id: &Arc<str>,
    state: &RunState,
    record: &RunRecord,
    searchable: bool,
) -> Result<Vec<ExpectedRow>> {
    let (run, lanes) = (state.head.run, Lanes::of_rules(record.rules));
    let unit_ref = |unit: &Key| UnitRef { execution_id: Arc::clone(id), run, unit: unit.clone() };
    // Another check reports an unreadable claim.
    let waits_for_permit = |run, unit: &str| matches!(waiting_claim(reader, id, run, unit), Ok(Some(_)));
    let mut rows = Vec::new();
    let mut push = |table, key, value| rows.push(ExpectedRow { table, key, value });
    for (key, _) in state.units.iter() {
        let indexed = lanes.entries(state, key);
        if let Some((queue, order, attempt)) = indexed.ready.filter(|_| !waits_for_permit(run, key)) {
            push(READY, table::ready(&queue, &order, &unit_ref(key)), Value::Attempt(attempt));
        }
        if let Some(seq) = indexed.in_flight {
            let token = state.hand_overs.get(&seq).map(|dispatch| dispatch.token.clone()).unwrap_or_default();
            push(IN_FLIGHT, table::in_flight(id, run, seq), Value::Dispatch(key.to_string(), token));
        }
        if let Some((due_ms, kind)) = indexed.timer {
            push(TIMERS, Timer { due_ms, kind, unit: unit_ref(key) }.key(), Value::Any);
        }
    }
    for (name, _) in state.timers.iter() {
        let is_withheld = &**name == START_TIMER && waits_for_permit(0, ROOT);
        if let Some(due_ms) = index::timer(state, name).filter(|_| !is_withheld) {
            push(TIMERS, Timer { due_ms, kind: TimerKind::Timer, unit: unit_ref(name) }.key(), Value::Any);
        }
    }
    if let Some(due_ms) = index::run_timeout(state) {
        push(TIMERS, Timer { due_ms, kind: TimerKind::Run, unit: unit_ref(&Key::root()) }.key(), Value::Any);
    }
    let place = ListPosition::new(state.head.first_created_at_ms, id);
    let listed = ListRow {
        run,
        status: status(state).into(),
        workflow: record.workflow.clone(),
        version: record.version.clone(),
        attention: state.head.attention,
    };
    let facets = if searchable { search_index::rows(&listed, &place) } else { BTreeSet::new() };
    let attributes = if searchable { attribute_rows(record, &place)? } else { BTreeSet::new() };
    facets.into_iter().chain(attributes).for_each(|key| push(SEARCH, key, Value::Any));
    push(LIST, table::list(place.created_at_ms(), id), Value::Listed(listed));
    if table::has_pending_rows(reader, id, run)? {
        allow_pending(reader, id, run, lanes, &mut rows)?;
    }
    Ok(rows)
}

impl Value {
    /// The found and expected values, if they differ.
    fn difference(&self, row: &[u8]) -> Option<(String, String)> {
        let unreadable = |error: table::UnreadableRow| Some((error.to_string(), "a readable row".to_owned()));
        match self {
            Self::Any => None,
            Self::Attempt(attempt) => match table::decode::<ReadyRow>("queues", row) {
                Ok(found) if found.attempt == *attempt => None,
                Ok(found) => Some((format!("attempt {}", found.attempt), format!("attempt {attempt}"))),
                Err(error) => unreadable(error),
            },
            Self::Dispatch(unit, token) => match table::decode::<HeldRow>("hand-overs", row) {
                Ok(found) if (&found.unit, &found.token) == (unit, token) => None,
                Ok(found) => Some((format!("a dispatch of {}", found.unit), format!("a dispatch of {unit}"))),
                Err(error) => unreadable(error),
            },
            Self::Listed(listed) => match table::decode::<ListRow>("list", row) {
                Ok(found) if found == *listed => None,
                Ok(found) => Some((format!("{found:?}"), format!("{listed:?}"))),
                Err(error) => unreadable(error),
            },
        }
    }
}

//! Removes finished runs and executions, on request or when their retention has passed.
//!
//! A removal is one atomic part of a log entry, which applies only if the history position has not changed. The
//! execution actor decides the removal, so no other input can interleave.

use std::ops::ControlFlow;

use orbit_raft::Write;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{ChangeKind, Retain, RunRecord};
use orbit_wire::store::{KeyRange as RangeOf, write};
use workflow::internal::is_carrying_signals;

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use super::decide::not_found;
use super::loaded::{ExpectedPosition, list_row};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::storage::read::attribute_rows;
use crate::storage::search_index::{self, ListPosition};
use crate::storage::{changes, completions, ledger, problem_index, table};

/// Maximum rows of a range that are deleted one by one. A larger range uses a range delete. The threshold keeps log
/// entries small without creating many range tombstones.
pub(super) const POINT_DELETES_MAX: usize = 256;

/// The scope of a removal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Removal {
    /// The whole execution, if it has finished.
    Execution,
    /// One run, identified by its number and end time. If it is the newest run, the whole execution is removed.
    Run { run: u32, ended_at_ms: u64 },
}

impl ExecutionActorState {
    /// A request only extends the time, so that a batch cannot shorten the hold for an audit by mistake.
    pub(super) fn retain(&mut self, request: Retain) -> Result<()> {
        let notes = &mut self.loaded.as_mut().ok_or_else(|| not_found(&self.id))?.notes;
        notes.retained_until_ms = request.until_ms.and(request.until_ms.max(notes.retained_until_ms));
        notes.is_changed = true;
        Ok(())
    }

    /// Removes the execution or one run. Returns true if anything was removed.
    pub(super) fn remove(&mut self, commit: &mut CommitBatch, what: &Removal) -> Result<bool> {
        let now_ms = self.context.group.now_ms();
        let Some(loaded) = self.load()? else {
            return if *what == Removal::Execution { Err(not_found(&self.id)) } else { Ok(false) };
        };
        let (state, newest) = (loaded.run.state(), loaded.number);
        let is_over = state.is_over() && !loaded.unfinished;
        let ended_at_ms = state.head.updated_at_ms;
        let is_all = match what {
            _ if loaded.notes.retained_until_ms > Some(now_ms) => {
                let message =
                    format!("execution {0} is retained; release it first: orbit retain {0} --release", self.id);
                return Err(Error::new(Code::InvalidRequest, message));
            }
            _ if state.is_over() && state.head.force && loaded.unfinished => {
                return Err(Error::new(Code::Overloaded, "the execution is still stopping its work; retry later"));
            }
            Removal::Execution if !is_over => {
                let message = format!("execution {} has not finished; cancel it first", self.id);
                return Err(Error::new(Code::ExecutionRunning, message));
            }
            Removal::Execution => true,
            Removal::Run { run, ended_at_ms: wanted } if *run == newest => {
                // Ignore a stale expiry: the run has been redriven, or the id belongs to another execution by now.
                if !is_over || ended_at_ms != *wanted {
                    return Ok(false);
                }
                true
            }
            Removal::Run { run, .. } if run + 1 == newest && is_carrying_signals(state) => {
                return Err(Error::new(Code::Overloaded, "the next run still needs this run's signals"));
            }
            Removal::Run { run, ended_at_ms } => {
                let older = if *run < newest { self.read_older_run(*run)? } else { None };
                if older.is_none_or(|run| run.state().head.updated_at_ms != *ended_at_ms) {
                    return Ok(false);
                }
                false
            }
        };
        let mut writes = match what {
            Removal::Run { run, .. } if !is_all => {
                [self.run_deletes(*run)?, self.tombstone_writes(Some(*run))?].concat()
            }
            _ => [self.all_deletes()?, self.tombstone_writes(None)?].concat(),
        };
        if let Some(loaded) = self.loaded.as_ref().filter(|_| *what == Removal::Execution) {
            let deletion = || vec![super::changes::of_run(ChangeKind::Deleted, &loaded.run, now_ms)];
            super::changes::add(&self.context, commit, &mut writes, deletion);
        }
        let expected = self.loaded.as_ref().map(|loaded| loaded.expected);
        commit.parts.extend(expected.map(|expected| self.part(newest, expected, Vec::new(), writes)));
        if is_all {
            self.loaded = None;
            self.started = None;
            commit.effects.finished = true;
        }
        Ok(true)
    }

    fn run_deletes(&self, run: u32) -> Result<Vec<Write>> {
        let ranges = [
            key::events(self.id.as_bytes(), run),
            table::run_states_of(&self.id, run),
            completions::of_run(&self.id, run),
            KeyRange::prefix(&ledger::mark_key(&self.id, run)),
            KeyRange::prefix(&changes::reported_key(&self.id, run)),
        ];
        let mut writes = self.context.group.read(|reader| range_deletes(reader, &ranges))?;
        writes.push(table::delete(table::run(&self.id, run)));
        Ok(writes)
    }

    fn all_deletes(&mut self) -> Result<Vec<Write>> {
        self.load_attributes()?;
        let id = &self.id;
        let Some(loaded) = &self.loaded else { return Ok(Vec::new()) };
        let mut ranges = vec![
            table::run_states(id),
            table::signals(id),
            completions::of_execution(id),
            ledger::marks_of(id),
            changes::reported_of(id),
        ];
        let mut writes = Vec::new();
        match loaded.expected {
            // The keys of a single short history follow from its position, so it need not be read.
            ExpectedPosition::At { run: 1, seq } if seq <= POINT_DELETES_MAX as u64 => {
                writes.extend((1..=seq).map(|seq| table::delete(key::event(id.as_bytes(), 1, seq))));
                writes.push(table::delete(table::run(id, 1)));
            }
            _ => ranges.extend([key::all_events(id.as_bytes()), table::runs(id)]),
        }
        writes.extend(self.context.group.read(|reader| range_deletes(reader, &ranges))?);
        let place = ListPosition::new(loaded.run.state().head.first_created_at_ms, id);
        let facets = search_index::rows(&list_row(&loaded.run), &place);
        writes.extend(facets.into_iter().chain(loaded.attributes.clone().unwrap_or_default()).map(table::delete));
        if self.context.group.read(|reader| problem_index::is_marked(reader, &place))? {
            writes.push(table::delete(problem_index::key(&place)));
        }
        writes.push(table::delete(table::list(place.created_at_ms(), id)));
        writes.push(table::delete(table::start(id)));
        writes.push(table::delete(key::position(id.as_bytes())));
        Ok(writes)
    }

    /// Loads the attribute index keys of the newest run, unless they are cached.
    pub(super) fn load_attributes(&mut self) -> Result<()> {
        let Some(loaded) = self.loaded.as_mut().filter(|loaded| loaded.attributes.is_none()) else { return Ok(()) };
        let row = table::run(&self.id, loaded.number);
        let row = self.context.group.read(|reader| reader.get(&row)).map_err(of_storage)?;
        let record: RunRecord = match row {
            Some(row) => table::decode("runs", &row).map_err(of_storage)?,
            None => RunRecord::default(),
        };
        let place = ListPosition::new(loaded.run.state().head.first_created_at_ms, &self.id);
        loaded.attributes = Some(attribute_rows(&record, &place)?);
        Ok(())
    }
}

fn range_deletes(reader: &Reader<'_>, ranges: &[KeyRange]) -> Result<Vec<Write>> {
    let mut writes = Vec::new();
    for range in ranges {
        let mut keys = Vec::new();
        let scanned = reader.scan(range, |key, _| {
            keys.push(key.to_vec());
            if keys.len() <= POINT_DELETES_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        scanned.map_err(of_storage)?;
        if keys.len() <= POINT_DELETES_MAX {
            writes.extend(keys.into_iter().map(table::delete));
        } else {
            writes.push(delete_range(range.from.clone(), range.to.clone()));
        }
    }
    Ok(writes)
}

pub(super) fn delete_range(from: Vec<u8>, to: Vec<u8>) -> Write {
    Write { op: Some(write::Op::DeleteRange(RangeOf { from: from.into(), to: to.into() })) }
}

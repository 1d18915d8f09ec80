//! Divides the writes of a pause, a resume or a forced cancel, which affect every task and timer of a run.
//!
//! If they are too many, the event commits without them, and they follow as a split decision. They derive from the
//! stored state and are idempotent, so a new leader writes all again. A stale row has no effect meanwhile, because
//! offers and timers wait behind the decision and are then compared with the state.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use orbit_raft::Write;
use orbit_wire::engine::HeldRow;
use workflow::internal::CollectTree;
use workflow::internal::working::{RowChange, RowKind, RunState, WorkflowCancelled};
use workflow::state::RunStatus;

use super::ExecutionActorState;
use super::close::{index_write, row};
use super::commit_batch::{CommitBatch, postponed_bytes_max};
use super::loaded::LoadedRun;
use crate::context::Context;
use crate::error::Result;
use crate::failure::of_storage;
use crate::format;
use crate::storage::index::{self, Change};
use crate::storage::rows::RunRows;
use crate::storage::table::{self, TimerKind};

/// Approximate size of a write, apart from the names in its key.
const WRITE_BYTES: usize = 40;

/// The writes that later commits must make.
#[derive(Debug, Default)]
pub(crate) enum PendingRows {
    #[default]
    None,
    /// They have not been derived from the stored state yet.
    Unknown,
    /// The state rows of stopped timers come last, because their index entries derive from them.
    Known { entries: VecDeque<Change>, timers: VecDeque<RowChange> },
}

fn entry_bytes(change: &Change) -> usize {
    change.row_key().map_or(0, |key| key.len() + WRITE_BYTES)
}

fn removal(change: Change) -> Change {
    match change {
        Change::Ready(ready) => Change::NotReady(ready.queue, ready.order, ready.unit),
        Change::Timer(timer) => Change::NoTimer(timer),
        other => other,
    }
}

fn timer_bytes(id: &str, change: &RowChange) -> usize {
    if change.kind == RowKind::Timer { id.len() + change.key.len() + WRITE_BYTES } else { 0 }
}

impl LoadedRun {
    /// Leaves the writes that only the run's new status causes to later commits, unless they fit.
    pub(super) fn postpone_rows(
        &mut self,
        context: &Context,
        changes: &mut Vec<RowChange>,
        entries: &mut Vec<Change>,
        writes: &mut Vec<Write>,
    ) -> Result<()> {
        let (id, state) = (self.run.execution_id(), self.run.state());
        let bytes: usize = entries.iter().map(entry_bytes).chain(changes.iter().map(|row| timer_bytes(id, row))).sum();
        let fits = bytes <= postponed_bytes_max(context) && matches!(self.pending_rows, PendingRows::None);
        // Any other end has resolved the units one by one.
        let is_forced = state.head.status == RunStatus::Cancelled && state.head.force;
        if fits || (state.is_over() && !is_forced) || context.formats.current() < format::SPLIT_ROWS {
            return Ok(());
        }
        if is_forced {
            let later = self.read_stored(context, stop_timers)?;
            let later: BTreeSet<_> = later.iter().map(|row| (&row.key, &row.value)).collect_tree();
            changes.retain(|row| row.kind != RowKind::Timer || !later.contains(&(&row.key, &row.value)));
        }
        // The former entries of a changed unit or timer could not be derived later.
        let changed: BTreeSet<_> = changes.iter().map(|row| &row.key[..]).collect_tree();
        entries.retain(|entry| match entry {
            Change::Ready(ready) => changed.contains(ready.unit.unit.as_bytes()),
            Change::NotReady(_, _, unit) => changed.contains(unit.unit.as_bytes()),
            Change::Timer(timer) | Change::NoTimer(timer) => {
                timer.kind == TimerKind::Run || changed.contains(timer.unit.unit.as_bytes())
            }
            Change::InFlight(..) | Change::NotInFlight(..) => true,
        });
        writes.push(table::put(table::unfinished(id, self.number), table::ROWS_PENDING.to_vec()));
        (self.unfinished, self.stored_unfinished, self.pending_rows) = (true, true, PendingRows::Unknown);
        Ok(())
    }

    /// Calls `read` with a copy of the stored state, if there is one.
    fn read_stored<T: Default>(&self, context: &Context, read: impl FnOnce(&mut RunState) -> T) -> Result<T> {
        let id = Arc::<str>::from(self.run.execution_id());
        let mut rows = RunRows::outline(context.group.clone(), Arc::clone(&id), self.number);
        let mut state = RunState::asleep(&rows).map_err(of_storage)?;
        if state.as_ref().is_some_and(|state| self.lanes().needs_inputs(state)) {
            rows = RunRows::shared(context.group.clone(), id, self.number);
            state = RunState::asleep(&rows).map_err(of_storage)?;
        }
        let result = state.as_mut().map(read).unwrap_or_default();
        rows.failure().map_or(Ok(result), |error| Err(of_storage(error)))
    }
}

/// The changes that the end of a run makes to the state rows of its timers.
fn stop_timers(state: &mut RunState) -> VecDeque<RowChange> {
    let end = WorkflowCancelled { compensation: state.compensation(), unconsumed_signals: 0 };
    state.append(state.head.updated_at_ms, end.into());
    state.take_changes().into_iter().filter(|row| row.kind == RowKind::Timer).collect()
}

impl ExecutionActorState {
    /// Adds the next of the postponed rows or stop messages to the commit. Returns false if there are none.
    pub(super) fn write_postponed(&mut self, commit: &mut CommitBatch) -> bool {
        let has_rows = self.write_pending_rows(commit).map_err(|error| commit.error = Some(error));
        has_rows != Ok(false) || self.send_postponed_stops(commit)
    }

    fn write_pending_rows(&mut self, commit: &mut CommitBatch) -> Result<bool> {
        let Some(loaded) = self.loaded.as_mut() else { return Ok(false) };
        if matches!(loaded.pending_rows, PendingRows::Unknown) {
            let lanes = loaded.lanes();
            loaded.pending_rows = loaded.read_stored(&self.context, |state| PendingRows::Known {
                entries: index::status_changes(&self.id, lanes, state).into(),
                timers: if state.is_over() { stop_timers(state) } else { VecDeque::new() },
            })?;
        }
        let (number, bytes_max) = (loaded.number, postponed_bytes_max(&self.context));
        let PendingRows::Known { entries, timers } = &mut loaded.pending_rows else { return Ok(false) };
        let (mut changes, mut writes, mut bytes) = (Vec::new(), Vec::new(), 0);
        while let Some(change) = entries.pop_front_if(|_| bytes < bytes_max) {
            bytes += entry_bytes(&change);
            changes.push(change);
        }
        while let Some(change) = timers.pop_front_if(|_| bytes < bytes_max) {
            bytes += timer_bytes(&self.id, &change);
            writes.push(row(&self.id, number, change));
        }
        if bytes == 0 {
            loaded.pending_rows = PendingRows::None;
            return Ok(false);
        }
        // An earlier leader may have written an entry that a claim now withholds, so remove every withheld entry.
        let mut removals: Vec<_> = changes.iter().cloned().map(removal).collect();
        let mut changes = self.close_claims(commit, changes, &mut writes)?;
        let written: BTreeSet<_> = changes.iter().map(Change::row_key).collect_tree();
        removals.retain(|removal| !written.contains(&removal.row_key()));
        changes.extend(removals);
        writes.extend(changes.iter().map(|change| index_write(&self.id, number, change, |_| HeldRow::default())));
        commit.extra_writes.extend(writes);
        commit.effects.changes.extend(changes);
        Ok(true)
    }
}

//! Begins the run that follows a `continue_as_new`, and carries the unconsumed signals over to it (L10).
//!
//! Signals that do not fit into the first commit follow as a split decision, which no other input overtakes. A new
//! leader reads the rest from the previous run.

use std::sync::Arc;

use workflow::internal::is_carrying_signals;
use workflow::internal::working::{Run, RunState, StartRun};

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use super::loaded::{ExpectedPosition, LoadedRun};
use crate::context::Context;
use crate::error::Result;
use crate::failure::of_storage;
use crate::format;
use crate::storage::rows::RunRows;

impl ExecutionActorState {
    pub(super) fn next_run(&mut self, commit: &mut CommitBatch) {
        commit.runs_begun += 1;
        let Some(loaded) = self.loaded.as_ref() else { return };
        let state = loaded.run.state();
        let rules = format::rules_of(self.context.formats.current());
        let pending_start = Some(Box::new(StartRun { rules, ..StartRun::next_run(state) }));
        let (definition, mut notes) = match self.next_definition(loaded) {
            Ok(next) => next,
            Err(error) => return commit.error = Some(error),
        };
        let next = Run::new(definition, &*self.id).with_key_seed(loaded.run.key_seed());
        let next = next.with_retired_keys(loaded.run.retired_keys().clone());
        (notes.deadline, notes.has_stable_keys) = (loaded.notes.deadline, loaded.notes.has_stable_keys);
        notes.retained_until_ms = loaded.notes.retained_until_ms;
        let expected = ExpectedPosition::At { run: state.head.run, seq: state.head.seq };
        let number = state.head.run + 1;
        if let Err(error) = self.close_run(commit).and_then(|()| self.load_attributes()) {
            commit.error = Some(error);
            return;
        }
        let former = self.loaded.take();
        notes.uncertain_runs.extend(former.iter().flat_map(|former| &former.notes.uncertain_runs));
        notes.is_changed |= !notes.uncertain_runs.is_empty();
        let (list_row, attributes) = former.map_or((None, None), |former| (former.list_row, former.attributes));
        let next = LoadedRun::new(self.with_limits(next), number, expected);
        self.loaded = Some(LoadedRun { list_row, attributes, notes, pending_start, ..next });
        commit.effects.active_delta += 1;
        self.prepare_run(commit);
        self.carry_signals(commit);
        // Leave the new run's first decision to the next commit in two cases. One: this commit has already begun a run,
        // so the workflow might continue as new forever. Two: inputs are waiting behind decisions that span several
        // commits, and a queued cancel or pause can be applied only before a run's first decision.
        let stops_early = commit.runs_begun > 1 || (self.busy_commits > 0 && !self.queue.is_empty());
        if !stops_early && commit.has_room() && self.loaded.as_ref().is_some_and(|loaded| loaded.begun) {
            self.proceed(commit, None);
        }
    }

    /// Records the next of the run's start events. After the last of them, the run has begun.
    pub(super) fn carry_signals(&mut self, commit: &mut CommitBatch) {
        self.require_admission_of_next_run(commit);
        let Some(loaded) = self.loaded.as_mut() else { return };
        let stored = || read_start(&self.context, &self.id, loaded.number);
        let start = match loaded.pending_start.take().map_or_else(stored, Ok) {
            Ok(start) => start,
            Err(error) => return commit.error = Some(error),
        };
        // An older node could not carry the rest. A forced cancel needs none of it.
        let may_split = self.context.formats.current() >= format::SPLIT_CARRY_OVER || commit.ending.is_some();
        loop {
            let (batch, faults) = loaded.run.begin_next(self.context.group.now_ms(), &start);
            if let Some(fault) = faults.first() {
                tracing::warn!(execution = %self.id, path = fault.path, "a run begins although its input is invalid");
            }
            commit.extend(batch.events);
            (loaded.unfinished, loaded.begun) = (true, !is_carrying_signals(loaded.run.state()));
            if loaded.begun || may_split {
                break;
            }
        }
        loaded.pending_start = (!loaded.begun).then_some(start);
    }
}

/// Rebuilds the start of a run from the rows of the run before it.
fn read_start(context: &Context, id: &Arc<str>, run: u32) -> Result<Box<StartRun>> {
    let rows = RunRows::shared(context.group.clone(), Arc::clone(id), run - 1);
    let ended = RunState::asleep(&rows).map_err(of_storage)?;
    let start = StartRun::next_run(&ended.ok_or_else(|| of_storage("the previous run is missing"))?);
    rows.failure().map_or(Ok(Box::new(start)), |error| Err(of_storage(error)))
}

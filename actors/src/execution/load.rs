//! Loads an execution's newest run from its rows, and configures it.
//! An older run is loaded when a late result arrives for it.

use std::sync::Arc;

use orbit_wire::engine;
use workflow::command::BATCH_EVENTS_MAX;
use workflow::decide::Limits;
use workflow::internal::RowDetail;
use workflow::internal::working::{LoadedDefinition, Run};

use super::commit_batch::CommitBatch;
use super::loaded::LoadedRun;
use super::pending_rows::PendingRows;
use super::{ExecutionActorState, migrate};
use crate::error::Result;
use crate::failure::of_storage;
use crate::format;
use crate::storage::ledger::RunDefinitions;
use crate::storage::rows::RunRows;
use crate::storage::{annotations, table};

impl ExecutionActorState {
    /// The newest run, read from storage if needed. `None` if the execution does not exist.
    pub(super) fn load(&mut self) -> Result<Option<&mut LoadedRun>> {
        if self.loaded.is_none() {
            self.loaded = self.read_newest_run()?;
        }
        Ok(self.loaded.as_mut())
    }

    fn read_newest_run(&self) -> Result<Option<LoadedRun>> {
        let position = self.context.group.read(|reader| reader.position(self.id.as_bytes())).map_err(of_storage)?;
        let Some(position) = position else { return Ok(None) };
        let unfinished = table::unfinished(&self.id, position.run);
        let unfinished = self.context.group.read(|reader| reader.get(&unfinished)).map_err(of_storage)?.is_some();
        let (group, id, prefetch) = (self.context.group.clone(), Arc::clone(&self.id), Arc::default());
        let rows = RunRows::with_prefetch(group, id, position.run, RowDetail::Complete, Arc::downgrade(&prefetch));
        let (definition, record) = self.definition_and_record(position.run)?;
        let run = Run::asleep(definition, &*self.id, &rows, unfinished).map_err(of_storage)?;
        let run = run.ok_or_else(|| of_storage("the head of the run is missing"))?;
        let run = annotations::restore(run, &record);
        let mut loaded = LoadedRun::stored(self.with_limits(run), record, rows, unfinished);
        loaded.prefetch = prefetch.keep_if_small(&loaded.run.state().head);
        if unfinished && self.context.group.read(|reader| table::has_pending_rows(reader, &self.id, position.run))? {
            loaded.pending_rows = PendingRows::Unknown;
        }
        Ok(Some(loaded))
    }

    /// Gives the run what its next decision needs from this actor.
    pub(super) fn prepare_run(&mut self, commit: &CommitBatch) {
        let Some(LoadedRun { run, notes, .. }) = self.loaded.as_mut() else { return };
        run.set_continues_children(format::continues_children(self.context.formats.current()));
        run.set_keeps_ledger(self.context.formats.current() >= format::LEDGER);
        let now_ms = self.context.group.now_ms();
        run.set_repeat_time(self.context.pause.repeat_time_ms(&run.state().head, run.key_seed().is_some(), now_ms));
        run.set_batch_events_max(commit.reduced_size.unwrap_or(BATCH_EVENTS_MAX));
        if !run.definition().attributes.is_empty() {
            let definitions = self.context.definitions.clone();
            let current = run.definition().clone();
            let chosen = notes.next_version.clone();
            run.set_next_definition(move || migrate::chosen_definition(&definitions, &current, chosen.as_deref()).ok());
        }
    }

    /// Applies this node's limits to a run, and the layout of the cluster format. A run that is in memory during a
    /// format upgrade keeps the older layout until it is loaded again.
    pub(super) fn with_limits(&self, mut run: Run) -> Run {
        if self.context.formats.current() >= format::PAYLOAD_ROWS {
            run.use_references();
        }
        run.with_limits(Limits { output_bytes_max: self.context.output_bytes_max, ..Limits::default() })
    }

    /// An older run has ended and decides nothing, so its large payloads are not read.
    pub(super) fn read_older_run(&self, number: u32) -> Result<Option<Run>> {
        let rows = RunRows::outline(self.context.group.clone(), Arc::clone(&self.id), number);
        let Ok((definition, _)) = self.definition_and_record(number) else { return Ok(None) };
        Run::asleep(definition, &*self.id, &rows, false).map_err(of_storage)
    }

    pub(super) fn stored_record(&self, run: u32) -> Result<engine::RunRecord> {
        let record = self.context.group.read(|reader| reader.get(&table::run(&self.id, run))).map_err(of_storage)?;
        let record = record.ok_or_else(|| of_storage("the record of the run is missing"))?;
        table::decode("runs", &record).map_err(of_storage)
    }

    fn definition_and_record(&self, run: u32) -> Result<(Arc<LoadedDefinition>, engine::RunRecord)> {
        let record = self.stored_record(run)?;
        format::check_rules(record.rules)?;
        Ok((self.context.definitions.of_run(&record)?, record))
    }
}

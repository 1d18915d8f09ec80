//! Marks the runs that may have an open item, and closes items. Reports could not find such runs among all the others.

use orbit_raft::Write;
use orbit_wire::node;
use workflow::command::SendSignal;
use workflow::internal::ledger::{Resolution, may_open_item};
use workflow::internal::working::{CloseItems, Event, Recorded, RowKind, Run};
use workflow::value::Payload;

use super::commit_batch::CommitBatch;
use super::decide::not_found;
use super::loaded::LoadedRun;
use super::{ExecutionActorState, close};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::storage::ledger;

/// Maximum runs that the record of a run lists as marked, which it does below format 6.
const LISTED_RUNS_MAX: usize = 100;

impl ExecutionActorState {
    pub(super) fn keeps_ledger(&self) -> bool {
        self.context.formats.current() >= format::LEDGER
    }

    /// The write that has the ledger of a run folded again.
    pub(super) fn ledger_mark(&self, run: u32, commit: &mut CommitBatch) -> Option<Write> {
        commit.effects.marks_ledger |= self.keeps_ledger();
        self.keeps_ledger().then(|| ledger::mark(&self.id, run, self.context.random.eight_bytes()))
    }

    /// Marks the newest run, if these events or a new note may have changed its open items.
    pub(super) fn mark_ledger(&mut self, commit: &mut CommitBatch, events: &[Recorded]) -> Result<Option<Write>> {
        let is_listed_in_record = self.context.formats.current() == format::UNCERTAIN_RUNS;
        let has_lost_writes = self.context.pause.has_lost_writes();
        let Some(LoadedRun { run, number, notes, .. }) = &mut self.loaded else { return Ok(None) };
        let facts = run.facts(0);
        let is_rerun = || ledger::rerun_origin(&notes.annotations).is_some();
        let is_trigger = |event: &Event| match event {
            Event::WorkflowCancelled(_) if is_rerun() => true,
            Event::SignalReceived(signal) if signal.arrived_at_ms.is_some() && has_lost_writes => true,
            _ => may_open_item(event, &facts),
        };
        let number = *number;
        if !run.has_new_notes() && !events.iter().any(|recorded| is_trigger(&recorded.event)) {
            return Ok(None);
        }
        if is_listed_in_record && !notes.uncertain_runs.contains(&number) {
            notes.uncertain_runs.push(number);
            notes.uncertain_runs.drain(..notes.uncertain_runs.len().saturating_sub(LISTED_RUNS_MAX));
            notes.is_changed = true;
            self.load_attributes()?;
        }
        Ok(self.ledger_mark(number, commit))
    }

    /// Stores what a command has left in an older run. That can only be first results and notes.
    pub(super) fn store_older_run(&self, mut run: Run, commit: &mut CommitBatch) {
        let number = run.state().head.run;
        let mark = if run.has_new_notes() { self.ledger_mark(number, commit) } else { None };
        let kept =
            run.take_changes().into_iter().filter(|it| matches!(it.kind, RowKind::FirstResult | RowKind::LedgerNote));
        commit.extra_writes.extend(kept.map(|change| close::row(&self.id, number, change)).chain(mark));
    }

    /// Closes items of one run. A dropped signal that the request carries is delivered in the same commit.
    pub(super) fn close_items(&mut self, request: node::CloseItems, commit: &mut CommitBatch) -> Result<()> {
        let is_same = |loaded: &&LoadedRun| loaded.run.state().head.first_created_at_ms == request.created_at_ms;
        let newest = self.loaded.as_ref().filter(is_same).ok_or_else(|| not_found(&self.id))?;
        let older = if request.run == newest.number { None } else { self.read_older_run(request.run)? };
        let run = older.as_ref().or((request.run == newest.number).then_some(&newest.run));
        let run = run.ok_or_else(|| not_found(&self.id))?;
        let now_ms = self.context.group.now_ms();
        let resolution = match (&request.signal, request.owner) {
            (Some(_), _) => Resolution::Redelivered,
            (None, Some(owner)) => Resolution::HandedOver(owner),
            (None, None) => Resolution::Settled { reason: request.reason, by: request.by, at_ms: now_ms },
        };
        let command = CloseItems { items: request.items.into_iter().collect(), resolution };
        if let Some(signal) = request.signal {
            if !command.finds_all_open(run) {
                return Err(Error::new(Code::NotRedrivable, "the item has just been settled or redriven"));
            }
            let payload = Payload::parse(&String::from_utf8_lossy(&signal.payload)).map_err(of_storage)?;
            self.command(commit, SendSignal { name: signal.name, payload, dedup_id: signal.dedup_id })?;
        }
        // The signal may have ended the run, whose notes then go straight to its rows.
        if let Some(loaded) = self.loaded.as_mut().filter(|loaded| loaded.number == request.run) {
            loaded.run.close_items(command);
        } else if let Some(mut run) = self.read_older_run(request.run)? {
            run.close_items(command);
            self.store_older_run(run, commit);
        }
        Ok(())
    }
}

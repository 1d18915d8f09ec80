//! Runs an execution's rules so that they cannot stall the node (decision 0483).
//!
//! Budgets bound the cost of the rules. Three safeguards cover work that the budgets miss: decisions get only some of
//! the threads, the shard can watch and abandon a decision, and the crash journal records each one. A forced cancel and
//! a removal run no rules, so they need no safeguards.

use std::sync::Arc;

use orbit_raft::internal::block_in_place;
use orbit_wire::engine::message::Body;
use tokio::time::Instant;
use workflow::command::Cancel;
use workflow::definition::Definition;
use workflow::internal::measure_cached;
use workflow::state::RunStatus;

use super::commit_batch::{CommitBatch, Ending};
use super::decide::Interrupt;
use super::{ExecutionActorState, Input, Request, Response};
use crate::budget::LARGE_CACHE_BYTES;
use crate::context::Reason;
use crate::storage::read::has_ended;

impl ExecutionActorState {
    /// Decides the queued inputs and builds the commit batch from them. Returns false if the shard has abandoned this
    /// actor meanwhile.
    pub(super) async fn decide_batch(&mut self, commit: &mut CommitBatch) -> bool {
        let (context, id) = (Arc::clone(&self.context), Arc::clone(&self.id));
        let is_unfinished = self.must_proceed();
        let may_remove = !is_unfinished || self.blocked;
        if self.can_force_cancel() || (may_remove && self.queue.starts_with(Input::is_removal) && !commit.flush) {
            let end = || {
                self.fill_without_rules(commit);
                self.close(commit);
            };
            context.budgets.reads.for_execution(end).await;
            return true;
        }
        self.queue.begin_waiting();
        let is_suspect = context.journal.is_suspect(&id);
        let _turn = if is_suspect { context.journal.turn().await } else { None };
        let (workflow, bytes, mut cached_bytes) = (self.workflow(), self.readable_bytes(), 0);
        let decide = || {
            if !self.queue.begin_decision() {
                return;
            }
            let _entry = (is_suspect || Instant::now() < self.journal_until).then(|| {
                let unfinished = if is_unfinished { Input::Proceed.kind() } else { 0 };
                context.journal.record(&id, self.queue.fold(unfinished, |kinds, input| kinds | input.kind()))
            });
            cached_bytes = measure_cached(|| {
                self.fill_batch(commit);
                self.close(commit);
            });
            self.loaded.iter_mut().for_each(|loaded| loaded.cached_bytes += cached_bytes);
        };
        let share = context.budgets.decisions.run(workflow, bytes, decide).await;
        commit.memory = share.filter(|_| cached_bytes > LARGE_CACHE_BYTES);
        self.queue.end_decision()
    }

    /// An upper estimate of the payload bytes that the next decision can read.
    fn readable_bytes(&self) -> usize {
        let history_bytes = self.loaded.as_ref().map_or(0, |loaded| loaded.run.state().head.history_bytes as usize);
        self.queue.fold(history_bytes, |bytes, input| match input {
            Input::Request(request) => bytes + request.payload_bytes(),
            _ => bytes,
        })
    }

    /// True if a decision that was split over several commits must continue before any other input is handled.
    pub(super) fn must_proceed(&self) -> bool {
        self.loaded.as_ref().is_some_and(|loaded| loaded.unfinished)
            && self.context.set_aside.stop_reason(&self.id).is_none()
    }

    /// True if a queued forced cancel can be handled now. It overtakes all other inputs, except the start that creates
    /// the execution.
    fn can_force_cancel(&self) -> bool {
        match self.loaded {
            Some(_) => self.queue.find_map(|input| input.is_forced_cancel().then_some(())).is_some(),
            None => self.queue.starts_with(Input::is_forced_cancel),
        }
    }

    /// The name and version of the workflow whose rules will run. Empty if the execution does not exist and no queued
    /// input creates it.
    fn workflow(&self) -> String {
        let of = |definition: &Definition| format!("{} {}", definition.name, definition.version);
        let started = |input: &Input| match input {
            Input::Request(Request::Start(start)) => Some(of(&start.definition)),
            Input::Request(Request::Rerun(rerun)) => Some(of(&rerun.start.definition)),
            Input::Request(Request::Signal(signal)) => signal.start.as_ref().map(|start| of(&start.definition)),
            Input::Request(Request::Messages(batch)) => {
                batch.messages.iter().find_map(|(_, message)| match message.body.as_ref()? {
                    Body::Start(start) => Some(format!("{} {}", start.workflow, start.version)),
                    Body::StartScheduled(start) => Some(format!("{} {}", start.workflow, start.version.as_ref()?)),
                    _ => None,
                })
            }
            _ => None,
        };
        let loaded = self.loaded.as_ref().map(|loaded| of(loaded.run.definition()));
        loaded.or_else(|| self.queue.find_map(started)).unwrap_or_default()
    }

    /// Handles one queued forced cancel or, if there is none, one removal. Neither runs workflow rules.
    fn fill_without_rules(&mut self, commit: &mut CommitBatch) {
        // Load the run, in case the input arrived after `process_queue` skipped loading it. Ignore a read error here:
        // it is reported when the input is handled.
        let _ = self.load();
        let cancel = self.can_force_cancel().then(|| self.queue.take_first(Input::is_forced_cancel)).flatten();
        let Some(envelope) = cancel.or_else(|| self.queue.pop_if(|first| first.input.is_removal())) else { return };
        let Some(envelope) = self.admit_input(envelope, commit) else { return };
        commit.ending = Some(if envelope.input.is_removal() { Ending::Removal } else { Ending::ForcedCancel });
        let is_unfinished = self.loaded.as_ref().is_some_and(|loaded| loaded.unfinished);
        self.decide_span(envelope.span, commit).in_scope(|| match envelope.input {
            Input::Request(Request::Cancel { reason, force }) if is_unfinished => {
                let response = self.cancel_unfinished(commit, Cancel { reason, force });
                commit.respond(envelope.reply, response.map(|()| Response::Done));
            }
            input => self.handle_input(input, envelope.reply, commit),
        });
    }

    /// Cancels a run in the middle of a decision that was split over several commits. The rest of that decision is
    /// never made.
    fn cancel_unfinished(&mut self, commit: &mut CommitBatch, cancel: Cancel) -> crate::error::Result<()> {
        // Mark the batch, so that a failed commit returns the error to the caller and resumes the split decision.
        commit.continues_decision = true;
        match self.loaded.as_ref().map(|loaded| loaded.run.state().head.status) {
            Some(RunStatus::Running) => {}
            Some(RunStatus::Continued) => {
                // Begin the next run, so that there is a run to cancel. Beginning it evaluates its attribute
                // expressions. Incrementing `runs_begun` makes the run stop before its first decision.
                commit.runs_begun += 1;
                block_in_place(|| self.proceed(commit, None));
            }
            _ => {
                if self.write_postponed(commit) {
                    // An earlier forced cancel has ended the run.
                    return Ok(());
                }
                // The run has already ended, so `proceed` has nothing to decide and only completes the split decision.
                self.proceed(commit, None);
                return self.command(commit, cancel);
            }
        }
        self.proceed(commit, Some(Interrupt::Cancel(cancel)));
        Ok(())
    }

    /// Lifts the quarantine of a set-aside execution once it has ended, so that it takes requests again. An execution
    /// that was never stored is released only by a removal, because after a cancel its parent would resend the faulty
    /// start.
    pub(super) fn release_if_ended(&self, ending: Ending) {
        let has_ended = self.loaded.as_ref().map_or(ending == Ending::Removal, |loaded| has_ended(loaded.run.state()));
        if has_ended && self.context.set_aside.remove(&self.id) == Some(Reason::KilledNode) {
            self.context.journal.release(&self.id);
        }
    }
}

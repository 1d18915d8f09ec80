//! Applies the updates of a durable function, and hands its inline steps to the worker that runs it (decision 0324).

use std::collections::BTreeSet;

use bytes::Bytes;
use orbit_wire::worker as pb;
use prost::Message;
use workflow::command::{BATCH_EVENTS_MAX, Complete, DispatchTask, Token};
use workflow::internal::CollectTree;
use workflow::internal::working::{
    Event, FunctionEntry, Recorded, ReleaseInline, ReleaseNext, Run, RunState, UpdateFunction, function_of,
    is_activation, is_inline,
};
use workflow::key::{self, Key};
use workflow::state::{Status, Unit};
use workflow::value::Payload;

use super::commit_batch::{BYTES_MAX, CommitBatch};
use super::function_update::{Entry, FunctionProgress, FunctionUpdate};
use super::{ExecutionActorState, close};
use crate::api::Task;
use crate::dispatch::InFlightTask;
use crate::error::Result;
use crate::storage::index::{self, Change};

/// A response takes no further step or task at this size.
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// Maximum inline steps per response.
const TASKS_MAX: u32 = 100;

impl ExecutionActorState {
    pub(super) fn update_function(
        &mut self,
        commit: &mut CommitBatch,
        update: &FunctionUpdate,
    ) -> Result<FunctionProgress> {
        let (token, request) = (&update.token, &update.request);
        let mut progress = FunctionProgress::default();
        let cursor = self.function_held_by(token).map(|(run, function)| match request.journal_after.as_deref() {
            Some("") => (run.state().newest_cursor(function), true),
            _ => (request.cursor, run.state().is_cursor(function, request.cursor)),
        });
        match cursor {
            Some((cursor, true)) => {
                progress.response.cursor = cursor;
                progress.response.applied = self.apply_entries(commit, update)?;
                if progress.response.applied as usize == update.entries.len() {
                    self.release_if_blocked(commit, update);
                }
            }
            Some(_) => self.command(commit, UpdateFunction::new(token, FunctionEntry::Restart))?,
            None => {}
        }
        let Some((run, function)) = self.function_held_by(token) else {
            commit.reported.push(token.clone());
            self.worker_stopped(commit, token);
            progress.response.ended = true;
            return Ok(progress);
        };
        match &request.journal_after {
            Some(after) => read_journal(run.state(), function, after, &request.build_id, &mut progress.response),
            None => {
                read_results(run.state(), function, &mut progress.response);
                self.dispatch_inline(commit, update, &mut progress);
            }
        }
        Ok(progress)
    }

    fn function_held_by(&self, token: &Token) -> Option<(&Run, &str)> {
        let run = &self.loaded.as_ref()?.run;
        Some((run, key::parent(run.activation_of(token)?.0)))
    }

    /// Returns the number of entries that were applied.
    fn apply_entries(&mut self, commit: &mut CommitBatch, update: &FunctionUpdate) -> Result<u32> {
        let (token, mut applied) = (&update.token, 0);
        for (index, entry) in update.entries.iter().enumerate() {
            let is_full = !commit.has_room() || commit.size >= BATCH_EVENTS_MAX;
            if self.must_proceed() || applied > 0 && is_full || self.function_held_by(token).is_none() {
                break;
            }
            let is_applied = match entry {
                Entry::Change(change, _) => self.apply_change(commit, token, change, &update.entries[index..]),
                Entry::Complete(step, output) => self.complete_inline(commit, token, step, output)?,
            };
            if !is_applied {
                break;
            }
            applied += 1;
        }
        Ok(applied)
    }

    /// Applies `change`, which is the first of `entries`, after those of the others that were ready before it.
    fn apply_change(
        &mut self,
        commit: &mut CommitBatch,
        token: &Token,
        change: &FunctionEntry,
        entries: &[Entry],
    ) -> bool {
        let mut changes = entries.iter().filter_map(|entry| match entry {
            Entry::Change(change, details) => Some((change, details)),
            Entry::Complete(..) => None,
        });
        let own = changes.next();
        let Some((run, _)) = self.function_held_by(token) else { return false };
        let earlier = run.ready_before(change, changes, |(change, _)| Some(*change));
        earlier.into_iter().chain(own).all(|(entry, details)| {
            let update = UpdateFunction { token, entry: entry.clone(), details: details.clone() };
            !self.must_proceed() && self.command(commit, update).is_ok()
        })
    }

    /// The code is blocked if it has sent all its entries, and knows all results. It knows those of its own `complete`.
    fn release_if_blocked(&mut self, commit: &mut CommitBatch, update: &FunctionUpdate) {
        let request = &update.request;
        let Some((run, function)) = self.function_held_by(&update.token) else { return };
        let is_own = |step: &Key| {
            let completes = |token: &Token| run.dispatch_of(token).is_some_and(|dispatch| dispatch.unit == *step);
            update.entries.iter().any(|entry| matches!(entry, Entry::Complete(token, _) if completes(token)))
        };
        let is_blocked = run.state().tables.held_steps(function).next().is_some()
            && !request.has_more_entries
            && request.journal_after.is_none()
            && run.state().results_after(function, request.cursor).all(|(step, _)| is_own(step));
        if is_blocked && !self.must_proceed() {
            // A pause refuses it, and its end wakes the update.
            drop(self.command(commit, ReleaseNext { token: &update.token }));
        }
    }

    /// The code may have continued with this output already. If the output is refused, the code must start over.
    fn complete_inline(
        &mut self,
        commit: &mut CommitBatch,
        token: &Token,
        step: &Token,
        output: &Payload,
    ) -> Result<bool> {
        let own = self.function_held_by(token).and_then(|(run, function)| {
            let key = &run.dispatch_of(step)?.unit;
            (function_of(key) == Some(function) && run.state().unit(key).is_some_and(is_inline)).then(|| key.clone())
        });
        if let Some(key) = own
            && self.handle_result(commit, step, Complete { token: step, output: output.clone() })?.accepted
        {
            let is_held = self.function_held_by(token).is_some_and(|(run, _)| run.state().is_held(&key));
            return Ok(!is_held || !self.must_proceed() && self.command(commit, ReleaseInline { step: &key }).is_ok());
        }
        // After a split decision, the worker sends the entry again and gets here again.
        if !self.must_proceed() && self.function_held_by(token).is_some() {
            self.command(commit, UpdateFunction::new(token, FunctionEntry::Restart))?;
        }
        Ok(false)
    }

    fn dispatch_inline(&mut self, commit: &mut CommitBatch, update: &FunctionUpdate, progress: &mut FunctionProgress) {
        let mut bytes = progress.response.encoded_len();
        for step in self.permitted_steps(commit, update) {
            if bytes >= RESPONSE_BYTES_MAX || commit.bytes >= 2 * BYTES_MAX || self.must_proceed() {
                break;
            }
            let Some(task) = self.dispatch_to_holder(commit, &update.token, &step) else { break };
            bytes += task.bytes();
            progress.tasks.push(task);
        }
        progress.response.has_ready_steps = self
            .function_held_by(&update.token)
            .is_some_and(|(run, function)| run.state().tables.ready_inline_steps(function).next().is_some());
    }

    /// The inline steps that the worker has asked for, and that no limit or passed deadline holds back.
    fn permitted_steps(&self, commit: &mut CommitBatch, update: &FunctionUpdate) -> Vec<Key> {
        let may_dispatch = self.context.is_dispatching.load(std::sync::atomic::Ordering::Acquire);
        let Some((run, function)) = self.function_held_by(&update.token).filter(|_| may_dispatch) else {
            return Vec::new();
        };
        let pb::UpdateFunctionRequest { only, free_slots, .. } = &update.request;
        let only: BTreeSet<&str> = only.iter().map(String::as_str).collect_tree();
        let ready = run.state().tables.ready_inline_steps(function).filter(|step| {
            (only.is_empty() || only.contains(&***step))
                && run.state().is_ready_inline(step)
                && !commit.claims.is_full()
                && self.update_task_claim(commit, step)
                && !self.is_past_deadline(step)
        });
        ready.take(TASKS_MAX.min(*free_slots) as usize).cloned().collect()
    }

    fn dispatch_to_holder(&mut self, commit: &mut CommitBatch, activation: &Token, unit: &Key) -> Option<Task> {
        let (worker_id, session) = self.context.dispatcher.holder_of(activation)?;
        let nonce = self.context.random.eight_bytes();
        let dispatch = DispatchTask { unit, worker_id: &worker_id, worker_session: &session, nonce };
        let token = self.command(commit, dispatch).ok()?;
        self.update_task_claim(commit, unit);
        let task = close::task(&self.loaded.as_ref()?.run, unit, &token, self.context.telemetry.tracing.as_ref());
        commit.inline_dispatches.push((unit.clone(), InFlightTask { token, worker_id, session, stop: false }));
        task
    }

    /// Has the dispatcher track the inline steps of this commit, unless a later input of it has ended them.
    pub(super) fn close_inline_dispatches(&self, commit: &mut CommitBatch) {
        let Some(state) = self.loaded.as_ref().map(|loaded| loaded.run.state()) else { return };
        for (unit, task) in std::mem::take(&mut commit.inline_dispatches) {
            if index::unit_entries(state, &unit).in_flight == Some(task.token.seq) {
                let timeout_ms = state.unit(&unit).and_then(|unit| unit.heartbeat_timeout_ms);
                commit.effects.heartbeat_timeouts.extend(timeout_ms.map(|ms| (task.token.clone(), ms)));
                commit.effects.inline_tasks.push(task);
            } else {
                self.worker_stopped(commit, &task.token);
            }
        }
    }
}

/// Wakes the waiting updates of the function around `unit` after the commit.
pub(super) fn wake_function(commit: &mut CommitBatch, state: &RunState, unit: &str) {
    let activation = function_of(unit).and_then(|function| state.current_activation(function));
    commit.effects.woken_activations.extend(activation.map(|dispatch| dispatch.token.clone()));
}

/// Finds the activations to wake, and the inline steps whose claims may change. Those steps have no ready rows, so the
/// index changes do not show them.
pub(super) fn note_changes(commit: &mut CommitBatch, run: &Run, events: &[Recorded], changes: &[Change]) {
    let state = run.state();
    if run.definition().extras.functions.is_empty() {
        return;
    }
    for Recorded { event, .. } in events {
        match event.step() {
            Some(step) if is_activation(step) => {
                commit.inline_claims.extend(state.tables.ready_inline_steps(key::parent(step)).cloned());
            }
            Some(step) => {
                commit.inline_claims.extend(state.unit(step).is_some_and(is_inline).then(|| step.clone()));
                if matches!(
                    event,
                    Event::StepSucceeded(_)
                        | Event::StepFailed(_)
                        | Event::StepSkipped(_)
                        | Event::StepScheduled(_)
                        | Event::ResultReleased(_)
                ) {
                    wake_function(commit, state, step);
                }
            }
            None if matches!(event, Event::WorkflowPaused(_) | Event::WorkflowResumed(_)) || state.head.force => {
                commit.inline_claims.extend(state.tables.ready_inline.iter().map(|(_, step)| step.clone()));
                let current = state.tables.functions.iter().filter_map(|(path, _)| state.current_activation(path));
                commit.effects.woken_activations.extend(current.map(|dispatch| dispatch.token.clone()));
            }
            None => {}
        }
    }
    commit.effects.woken_activations.extend(changes.iter().filter_map(|change| match change {
        Change::NotInFlight(unit, seq) if is_activation(unit) => Some(state.hand_overs.get(seq)?.token.clone()),
        _ => None,
    }));
}

fn read_results(state: &RunState, function: &str, response: &mut pb::UpdateFunctionResponse) {
    let mut bytes = 0;
    for (key, unit) in state.results_after(function, response.cursor) {
        if bytes >= RESPONSE_BYTES_MAX {
            return;
        }
        let step = encode_step(state, key, Some(unit));
        (bytes, response.cursor) = (bytes + step.encoded_len(), step.seq);
        response.steps.push(step);
    }
    response.cursor = state.newest_cursor(function);
}

fn read_journal(
    state: &RunState,
    function: &str,
    after: &str,
    build_id: &str,
    response: &mut pb::UpdateFunctionResponse,
) {
    response.is_sampled = state.is_newest_build(function, build_id);
    let mut bytes = 0;
    for step in state.journal(function, response.cursor, after, response.is_sampled) {
        if bytes >= RESPONSE_BYTES_MAX {
            response.journal_after = response.steps.last().map(|last| last.step.clone());
            return;
        }
        let spec = Some(Bytes::copy_from_slice(step.spec.as_bytes()));
        let step = pb::FunctionStep { spec, ..encode_step(state, &step.key, step.result) };
        bytes += step.encoded_len();
        response.steps.push(step);
    }
}

fn encode_step(state: &RunState, key: &str, result: Option<&Unit>) -> pb::FunctionStep {
    let open = pb::FunctionStep { step: key.to_owned(), ..Default::default() };
    let Some(unit) = result else { return open };
    let error = unit.error.as_ref().filter(|_| unit.status == Status::Failed);
    let payload = error.map_or(unit.output.as_ref(), |error| error.details.as_ref());
    pb::FunctionStep {
        seq: state.tables.result_seq(key, unit).unwrap_or_default(),
        finished_at_ms: unit.finished_at_ms.unwrap_or_default(),
        payload: payload.map(|payload| Bytes::copy_from_slice(payload.as_str().as_bytes())),
        error_code: error.map(|error| error.code.clone()),
        error_message: error.map(|error| error.message.clone()).unwrap_or_default(),
        unknown: state.has_unknown_outcome(key, unit),
        is_revocable: state.tables.is_revocable(state, key, unit).then_some(true),
        ..open
    }
}

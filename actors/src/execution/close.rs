//! Converts the decisions of a commit batch into parts of a log entry.

use std::collections::BTreeSet;
use std::sync::Arc;

use orbit_raft::internal::PartKind;
use orbit_raft::{Part, Write};
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{HeldRow, ListRow, ReadyRow, RunRecord};
use workflow::command::Token;
use workflow::decide::Limits;
use workflow::failpoint::{self, Failpoint};
use workflow::internal::working::{
    Event, Recorded, RowChange, RowKind, Run, RunState, StepDispatched, WorkflowCreated,
};
use workflow::key::Key;
use workflow::state::{RunStatus, Work};

use super::commit_batch::{CommitBatch, PendingDispatch};
use super::loaded::{ExpectedPosition, LoadedRun, StoredState, list_row};
use super::remove::{POINT_DELETES_MAX, delete_range};
use super::{ExecutionActorState, attributes, changes, function, outbox};
use crate::api::Task;
use crate::context::Context;
use crate::dispatch::flow_control::{TASK_BYTES_MAX, task_bytes};
use crate::error::Result;
use crate::format;
use crate::storage::expiry::{self, Subject};
use crate::storage::index::{Change, needs_full_diff};
use crate::storage::problem_index::{self, has_run_problem, is_retrying};
use crate::storage::search_index::{self, ListPosition};
use crate::storage::table::{self, delete, put};
use crate::telemetry::Tracing;
use crate::telemetry::metrics::Measurements;
use crate::telemetry::trace::ids::RunIds;

/// Converts a change to one of a run's state rows into a storage write.
pub(super) fn row(id: &str, run: u32, change: RowChange) -> Write {
    let key = table::run_state(id, run, change.kind, &change.key);
    match change.value {
        Some(value) => put(key, value),
        None => delete(key),
    }
}

impl ExecutionActorState {
    /// Builds the log entry parts of a commit batch, if it has anything to write. On failure, stores the error in the
    /// batch.
    pub(super) fn close(&mut self, commit: &mut CommitBatch) {
        if commit.error.is_none() {
            commit.error = self.close_run(commit).and_then(|()| self.check_scaled_limit(commit)).err();
        }
        commit.parts.iter_mut().for_each(|part| part.preconditions.extend_from_slice(&commit.preconditions));
    }

    /// Builds a log entry part from the current run's decisions so far.
    pub(super) fn close_run(&mut self, commit: &mut CommitBatch) -> Result<()> {
        let mut writes = std::mem::take(&mut commit.extra_writes);
        writes.extend(commit.watermarks.iter().map(|(key, number)| table::put_watermark(key.clone(), *number)));
        let Some(loaded) = self.loaded.as_mut() else { return self.close_unchanged(commit, writes) };
        if let Some(error) = loaded.row_failure() {
            return Err(error);
        }
        let (expected, number) = (loaded.expected, loaded.number);
        let details = commit.flush && loaded.run.has_unwritten_details();
        let nothing_beside = !loaded.run.has_new_results()
            && !loaded.run.has_new_notes()
            && loaded.unfinished == loaded.stored_unfinished;
        if commit.events.is_empty() && !details && nothing_beside && !loaded.notes.is_changed {
            return self.close_unchanged(commit, writes);
        }
        commit.effects.measurements.push(Measurements::of(&loaded.run, &commit.events));
        self.close_inline_dispatches(commit);
        self.drop_superseded(commit);
        let events = std::mem::take(&mut commit.events);
        writes.extend(self.mark_ledger(commit, &events)?);
        self.add_row_writes(commit, &events, &mut writes)?;
        self.update_attributes(&events, &mut writes)?;
        writes.extend(self.record_write(&events)?);
        self.warn_of_long_history();
        let encoded = self.loaded.as_mut().map(|loaded| loaded.encode_events(events, &mut writes)).unwrap_or_default();
        commit.parts.push(self.part(number, expected, encoded, writes));
        Ok(())
    }

    /// Builds a part for writes that leave the run as it is. Writes caused by messages to a missing execution apply
    /// only if the execution is still missing.
    fn close_unchanged(&mut self, commit: &mut CommitBatch, mut writes: Vec<Write>) -> Result<()> {
        self.close_subscriptions(commit, &[], &mut writes)?;
        let changes = self.close_claims(commit, Vec::new(), &mut writes)?;
        let loaded = self.loaded.as_ref();
        let (number, expected) =
            loaded.map_or((1, ExpectedPosition::Absent), |loaded| (loaded.number, loaded.expected));
        writes.extend(changes.iter().map(|change| index_write(&self.id, number, change, |_| HeldRow::default())));
        commit.effects.changes.extend(changes);
        if !writes.is_empty() {
            commit.parts.push(self.part(number, expected, Vec::new(), writes));
        }
        loaded.and_then(LoadedRun::row_failure).map_or(Ok(()), Err)
    }

    /// The write that stores the run's record, if the run has begun or its notes have changed.
    fn record_write(&mut self, events: &[Recorded]) -> Result<Option<Write>> {
        let is_changed = self.loaded.as_mut().is_some_and(|loaded| std::mem::take(&mut loaded.notes.is_changed));
        let Some(LoadedRun { run, number, notes, .. }) = &self.loaded else { return Ok(None) };
        let mut record = match creation(events) {
            Some(created) => RunRecord { has_stable_keys: notes.has_stable_keys, ..new_record(run, created) },
            None if is_changed => self.stored_record(*number)?,
            None => return Ok(None),
        };
        (record.deadline, record.is_held_by_deadline) = (notes.deadline, notes.is_held_by_deadline);
        record.retained_until_ms = notes.retained_until_ms;
        record.attributes = notes.attributes.clone().unwrap_or(record.attributes);
        if is_changed {
            record.version = run.definition().version.to_string();
            record.definition_hash.clone_from(&run.definition().hash);
            record.annotations.clone_from(&notes.annotations);
            record.next_version.clone_from(&notes.next_version);
            record.successor.clone_from(&notes.successor);
            record.released_reruns = notes.released_reruns;
            record.uncertain_runs.clone_from(&notes.uncertain_runs);
        }
        Ok(Some(put(table::run(&self.id, *number), table::encode(&record))))
    }

    pub(super) fn part(
        &self,
        run: u32,
        expected: ExpectedPosition,
        events: Vec<bytes::Bytes>,
        writes: Vec<Write>,
    ) -> Part {
        Part {
            kind: PartKind::Execution.into(),
            execution_id: bytes::Bytes::copy_from_slice(self.id.as_bytes()),
            run,
            preconditions: vec![expected.precondition()],
            events,
            writes,
        }
    }

    fn warn_of_long_history(&mut self) {
        let Some(loaded) = self.loaded.as_mut() else { return };
        let head = &loaded.run.state().head;
        let (is_long, events, bytes) = (Limits::default().are_near(head), head.seq, head.history_bytes);
        if !std::mem::replace(&mut loaded.was_long, is_long) && is_long {
            let trace_id = self.trace_id();
            tracing::warn!(execution = %self.id, trace_id, events, bytes, "a history has reached a fifth of its limit");
            self.context.count_long_history();
        }
    }

    /// Adds the state, index and outbox writes that accompany the events.
    fn add_row_writes(&mut self, commit: &mut CommitBatch, events: &[Recorded], writes: &mut Vec<Write>) -> Result<()> {
        let id = Arc::clone(&self.id);
        let Some(loaded) = self.loaded.as_mut() else { return Ok(()) };
        loaded.index.lanes = loaded.lanes();
        let mut changes = loaded.take_rows(self.context.formats.current(), events, writes);
        let state = loaded.run.state();
        let everything = needs_full_diff(loaded.stored_flags, state);
        let mut before = StoredState::new(loaded.rows.clone());
        let mut differences = loaded.index.differences(&id, &mut before, state, &changes, everything);
        function::note_changes(commit, &loaded.run, events, &differences);
        if everything {
            loaded.postpone_rows(&self.context, &mut changes, &mut differences, writes)?;
        }
        let workflow_permits = self.update_execution_claim(commit, &differences);
        let differences = self.close_claims(commit, differences, writes)?;
        self.close_subscriptions(commit, &changes, writes)?;
        let Some(loaded) = self.loaded.as_mut() else { return Ok(()) };
        add_index_writes(&id, loaded.run.state(), events, &differences, writes);
        let mut messages = outbox::outgoing(&loaded.run, events);
        messages.extend(loaded.changed_deadlines(&self.context, events));
        loaded.postpone_stops(&self.context, &mut messages);
        for mut message in messages {
            if let Some(Body::Start(start)) = &mut message.body {
                start.ancestor_permits.clone_from(&workflow_permits);
                start.has_stable_keys = loaded.has_stable_keys();
            }
            loaded.attach_deadline(&self.context, &mut message);
            outbox::fit_format(&mut message, self.context.formats.current());
            writes.push(table::put_message(&message));
            commit.effects.outbox_slots.push(table::slot(&message.to));
        }
        note_settled(commit, &loaded.run, &differences);
        note_stopped(commit, &loaded.run, events);
        watch_heartbeats(commit, &loaded.run);
        writes.extend(problem_mark(&self.context, loaded, &changes));
        writes.extend(changes.into_iter().map(|change| row(&id, loaded.number, change)));
        if loaded.unfinished != loaded.stored_unfinished {
            let key = table::unfinished(&id, loaded.number);
            writes.push(if loaded.unfinished { put(key, vec![1]) } else { delete(key) });
            loaded.stored_unfinished = loaded.unfinished;
        }
        let retention_ms = self.context.retention_ms;
        let listed = list_row(&loaded.run);
        changes::add(&self.context, commit, writes, || changes::of_commit(&self.context, loaded, &listed, events));
        list_writes(&id, loaded, listed, events, writes);
        let state = loaded.run.state();
        // Write an expiry row even if the run was already finished before this commit: a redriven run may finish again
        // within one commit.
        if state.is_over() && !events.is_empty() {
            let retention_ms = loaded.run.definition().retention_ms.unwrap_or(retention_ms);
            writes.push(expiry_write(&id, state, retention_ms));
        }
        if state.is_over() && !loaded.stored_flags.1 {
            commit.effects.active_delta -= 1;
            commit.effects.finished = state.head.status != RunStatus::Continued;
        }
        if !state.is_over() && loaded.stored_flags.1 {
            commit.effects.active_delta += 1;
        }
        commit.effects.changes.extend(differences);
        loaded.stored_flags = (state.head.paused, state.is_over());
        loaded.expected = ExpectedPosition::At { run: loaded.number, seq: state.head.seq };
        for PendingDispatch { slot, unit, token } in std::mem::take(&mut commit.dispatches) {
            let task = task(&loaded.run, &unit, &token, self.context.telemetry.tracing.as_ref());
            commit.effects.tasks.extend(task.map(|task| (slot, Box::new(task))));
        }
        loaded.row_failure().map_or(Ok(()), Err)
    }
}

fn add_index_writes(id: &str, state: &RunState, events: &[Recorded], changes: &[Change], writes: &mut Vec<Write>) {
    let (run, is_ended) = (state.head.run, |change: &&Change| matches!(change, Change::NotInFlight(..)));
    let deletes_range = state.is_over() && changes.iter().filter(is_ended).count() > POINT_DELETES_MAX;
    if deletes_range {
        writes.push(delete_range(table::in_flight(id, run, 0), table::in_flight(id, run, u64::MAX)));
    }
    for change in changes.iter().filter(|change| !deletes_range || !is_ended(change)) {
        // Failpoint: skip the deletion of the queue row, so that the next leader dispatches the task again.
        if failpoint::is_active(Failpoint::SecondToken) && matches!(change, Change::NotReady(..)) {
            continue;
        }
        writes.push(index_write(id, run, change, |seq| in_flight_row(events, state, seq)));
    }
}

pub(super) fn index_write(id: &str, run: u32, change: &Change, held: impl Fn(u64) -> HeldRow) -> Write {
    match change {
        Change::Ready(ready) => {
            let row = ReadyRow { attempt: ready.attempt };
            put(table::ready(&ready.queue, &ready.order, &ready.unit), table::encode(&row))
        }
        Change::NotReady(queue, order, unit) => delete(table::ready(queue, order, unit)),
        Change::InFlight(_, seq) => put(table::in_flight(id, run, *seq), table::encode(&held(*seq))),
        Change::NotInFlight(_, seq) => delete(table::in_flight(id, run, *seq)),
        Change::Timer(timer) => put(timer.key(), vec![1]),
        Change::NoTimer(timer) => delete(timer.key()),
    }
}

fn in_flight_row(events: &[Recorded], state: &RunState, seq: u64) -> HeldRow {
    let dispatched = events.iter().find(|recorded| recorded.seq == seq).and_then(|recorded| match &recorded.event {
        Event::StepDispatched(event) => Some(event),
        _ => None,
    });
    let silence = |unit: &str| state.unit(unit).and_then(|unit| unit.heartbeat_timeout_ms);
    match dispatched {
        Some(StepDispatched { step, token, worker_id, worker_session, .. }) => HeldRow {
            heartbeat_timeout_ms: silence(step),
            unit: step.to_string(),
            token: token.clone(),
            worker_id: worker_id.clone(),
            worker_session: worker_session.clone(),
            is_deferred: false,
        },
        // An earlier commit made this dispatch, so rebuild its row from the state. The state does not record the worker
        // session, which is therefore left empty.
        None => state.hand_overs.get(&seq).map_or_else(HeldRow::default, |dispatch| HeldRow {
            heartbeat_timeout_ms: silence(&dispatch.unit),
            unit: dispatch.unit.to_string(),
            token: dispatch.token.clone(),
            worker_id: dispatch.worker_id.clone(),
            ..HeldRow::default()
        }),
    }
}

/// Updates the list and the search index.
fn list_writes(id: &str, loaded: &mut LoadedRun, listed: ListRow, events: &[Recorded], writes: &mut Vec<Write>) {
    let place = ListPosition::new(loaded.run.state().head.first_created_at_ms, id);
    if loaded.list_row.as_ref() != Some(&listed) {
        let before = loaded.list_row.as_ref().map_or_else(BTreeSet::new, |listed| search_index::rows(listed, &place));
        search_index::move_rows(&before, &search_index::rows(&listed, &place), writes);
        writes.push(put(table::list(place.created_at_ms(), id), table::encode(&listed)));
        loaded.list_row = Some(listed);
    }
    // Replace the attribute index rows, because a new run may have different attributes than the previous run.
    let created = creation(events)
        .map(|created| search_index::attribute_rows(&created.attributes, created.schedule_id.as_deref(), &place));
    let is_marked = loaded.notes.is_changed && !loaded.notes.uncertain_runs.is_empty();
    if let Some(mut attributes) = created.or_else(|| loaded.attributes.as_ref().filter(|_| is_marked).cloned()) {
        attributes.extend(is_marked.then(|| search_index::uncertain_row(&place)));
        search_index::move_rows(&loaded.attributes.take().unwrap_or_default(), &attributes, writes);
        loaded.attributes = Some(attributes);
    }
}

/// The write that adds the execution to the problem index, if these changes may have caused a problem.
fn problem_mark(context: &Context, loaded: &LoadedRun, changes: &[RowChange]) -> Option<Write> {
    let state = Some(loaded.run.state()).filter(|state| !state.is_over())?;
    let changed = changes.iter().filter(|row| row.kind == RowKind::Unit);
    let mut changed = changed.filter_map(|row| state.unit(std::str::from_utf8(&row.key).ok()?));
    let is_reopened = loaded.stored_flags.1;
    let has_problem = changed.any(is_retrying)
        || (is_reopened && state.units.unresolved().any(|(_, unit)| is_retrying(unit)))
        || has_run_problem(&state.head, &loaded.notes.annotations, context.group.now_ms());
    (has_problem && context.formats.current() >= format::PROBLEM_INDEX)
        .then(|| problem_index::mark(&ListPosition::new(state.head.first_created_at_ms, loaded.run.execution_id())))
}

/// Builds the expiry index row that tells retention when to delete a finished run.
fn expiry_write(id: &str, state: &RunState, retention_ms: u64) -> Write {
    let (ended_at_ms, run) = (state.head.updated_at_ms, state.head.run);
    let subject = Subject::Run { id: id.to_owned(), run };
    expiry::hint(ended_at_ms.saturating_add(retention_ms), &subject, ended_at_ms)
}

fn creation(events: &[Recorded]) -> Option<&WorkflowCreated> {
    events.iter().find_map(|recorded| match &recorded.event {
        Event::WorkflowCreated(event) => Some::<&WorkflowCreated>(event),
        _ => None,
    })
}

fn new_record(run: &Run, created: &WorkflowCreated) -> RunRecord {
    RunRecord {
        workflow: created.workflow.clone(),
        version: created.version.clone(),
        definition_hash: created.definition_hash.clone(),
        rules: created.rules,
        attributes: attributes::encode(&created.attributes),
        schedule_id: created.schedule_id.clone(),
        traceparent: created.traceparent.clone(),
        priority: created.priority.map(u32::from),
        fairness_key: created.fairness_key.clone(),
        created_at_ms: run.state().head.created_at_ms,
        key_seed: run.key_seed(),
        retired_keys: run.retired_keys().iter().copied().collect(),
        ..RunRecord::default()
    }
}

/// Collects dispatches that are no longer in flight.
fn note_settled(commit: &mut CommitBatch, run: &Run, differences: &[Change]) {
    for change in differences {
        let Change::NotInFlight(_, seq) = change else { continue };
        let Some(dispatch) = run.state().hand_overs.get(seq) else { continue };
        let Ok(token) = dispatch.token.parse::<Token>() else { continue };
        if commit.claims.is_stopping(&token) {
            // The dispatcher keeps tracking the task, and reports when its worker has stopped.
            commit.effects.stop.push(token);
        } else {
            let tell = !commit.reported.contains(&token);
            commit.effects.settled.push((token, tell));
        }
    }
}

/// Collects the dispatched tasks that must be cancelled because an enclosing step is closing.
fn note_stopped(commit: &mut CommitBatch, run: &Run, events: &[Recorded]) {
    for recorded in events {
        let Event::StepClosing(closing) = &recorded.event else { continue };
        for (_, unit) in run.state().units.unresolved_under(&closing.step) {
            let dispatch = unit.token.and_then(|seq| run.state().hand_overs.get(&seq));
            commit.effects.stop.extend(dispatch.and_then(|dispatch| dispatch.token.parse().ok()));
        }
    }
}

fn watch_heartbeats(commit: &mut CommitBatch, run: &Run) {
    for PendingDispatch { unit, token, .. } in &commit.dispatches {
        let limit = run.state().unit(unit).and_then(|unit| unit.heartbeat_timeout_ms);
        commit.effects.heartbeat_timeouts.extend(limit.map(|ms| (token.clone(), ms)));
    }
}

/// Builds the task that the worker receives.
pub(super) fn task(run: &Run, key: &Key, token: &Token, tracing: Option<&Tracing>) -> Option<Task> {
    let (state, definition) = (run.state(), run.definition());
    let (unit, call) = (state.unit(key)?, state.input_unit(key)?);
    let Some(Work::Task(queue)) = &unit.work else { return None };
    let deadline_ms = unit.timeout_ms.map(|ms| unit.at_ms.saturating_add(ms));
    let mut details = run.last_heartbeat(key);
    if details.is_some() && task_bytes(run.execution_id(), key, [call.input.as_ref(), details]) > TASK_BYTES_MAX {
        let execution = run.execution_id();
        tracing::warn!(execution, unit = %key, "omitting heartbeat details: with the input they exceed a message");
        details = None;
    }
    Some(Task {
        token: token.to_string(),
        execution_id: run.execution_id().to_owned(),
        run: state.head.run,
        workflow: definition.name.clone(),
        workflow_version: definition.version.to_string(),
        step_id: key.to_string(),
        task_name: queue.task.clone(),
        contract_version: queue.version.clone().unwrap_or_default(),
        input: call.input.clone().unwrap_or_default(),
        idempotency_key: call.idempotency_key.clone().unwrap_or_default(),
        attempt: unit.attempt,
        redelivery: unit.redelivery,
        deadline_ms,
        timeout_ms: unit.timeout_ms,
        heartbeat_timeout_ms: unit.heartbeat_timeout_ms,
        last_heartbeat_details: details.cloned(),
        traceparent: match tracing {
            Some(tracing) => {
                Some(tracing.task_traceparent(RunIds::of(run.execution_id(), &state.head), key, token.seq))
            }
            None => state.head.traceparent.clone(),
        },
    })
}

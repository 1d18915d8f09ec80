//! Turns each input into a workflow command and adds its outcome to the commit batch.

use std::collections::BTreeMap;

use workflow::command::{
    Cancel, Complete, DispatchTask, Expire, Expiry, Fail, Heartbeat, HeartbeatAnswer, Redrive, ResultAnswer,
    TimeoutDue, TimerDue, Token, Uncertain,
};
use workflow::event::{Queue, UncertainReason};
use workflow::internal::working::{Event, Recorded, RunCommand, StepScheduled};
use workflow::internal::{START_TIMER, is_carrying_signals};
use workflow::key::Key;
use workflow::state::{RunStatus, Status};
use workflow::value::Payload;

use super::commit_batch::{BYTES_MAX, CommitBatch, PendingDispatch};
use super::failed_commit::Obligation;
use super::loaded::LoadedRun;
use super::mailbox::{Envelope, Input, Reply, ShardMsg};
use super::remove::Removal;
use super::{ExecutionActorState, Request, Response};
use crate::dispatch::flow_control::task_bytes;
use crate::dispatch::{BURST_MIN, Slot, TaskResult};
use crate::error::{Code, Error, Result};
use crate::failure::of_command;
use crate::storage::table::{Timer, TimerKind};
use crate::storage::{Ready, index};

/// A cancel or pause that is applied to a newly begun run before the run's first decision.
pub(super) enum Interrupt {
    Cancel(Cancel),
    Pause,
}

impl ExecutionActorState {
    /// Handles one input. Its response is sent after the commit.
    pub(super) fn handle_input(&mut self, input: Input, reply: Option<Reply>, commit: &mut CommitBatch) {
        if commit.is_set_aside && !input.reaches_stopped_execution() {
            // The input was queued before the execution was set aside. The shard now rejects it.
            let envelope = Envelope::new(input, reply, None);
            return drop(self.shard.cast(ShardMsg::Deliver { id: self.id.clone(), envelope }));
        }
        commit.obligation = commit.obligation.max(Obligation::of(&input));
        commit.retries.extend(input.for_retry());
        if let Err(error) = self.load() {
            tracing::error!(execution = %self.id, %error, "an execution cannot be read");
            commit.error = Some(error.clone());
            // If the input offers a worker slot, returning drops and frees that slot. The dispatcher rereads the queue
            // later.
            return commit.respond(reply, Err(error));
        }
        match input {
            Input::Request(request) => {
                let response = self.handle_request(request, commit);
                commit.respond(reply, response);
            }
            Input::Expire { run, ended_at_ms } => {
                let removed = self.remove(commit, &Removal::Run { run, ended_at_ms });
                commit.respond(reply, removed.map(Response::Removed));
            }
            Input::Offer(ready, slot) => self.handle_offer(commit, *ready, slot),
            Input::Timer(timer) => self.fire_timer(commit, &timer),
            Input::HeartbeatTimeout(token) => self.heartbeat_timed_out(commit, &token),
            Input::ReviewClaims(units) => {
                let reviewed = self.review_claims(commit, &units);
                commit.respond(reply, reviewed.map(|()| Response::Done));
            }
            Input::Proceed => {}
        }
    }

    fn handle_request(&mut self, request: Request, commit: &mut CommitBatch) -> Result<Response> {
        let done = |()| Response::Done;
        match request {
            Request::Start(start) => self.start(&start, commit).map(Response::Started),
            Request::Complete { token, output, .. } => {
                self.context.dispatcher.record_result(&token, TaskResult::Success);
                self.handle_result(commit, &token, Complete { token: &token, output }).map(Response::from)
            }
            Request::Fail { token, error, unknown, .. } => {
                if error.code != "STOPPED" {
                    self.context.dispatcher.record_result(&token, TaskResult::Failure);
                }
                self.handle_failure(commit, Fail { token: &token, error, unknown }).map(Response::from)
            }
            Request::TaskHeartbeat { token, details } => {
                self.heartbeat(commit, &token, details).map(Response::Heartbeat)
            }
            Request::CreateCompletionToken(token) => {
                self.create_completion_token(commit, &token).map(Response::CompletionToken)
            }
            Request::UpdateFunction(it) => self.update_function(commit, &it).map(Box::new).map(Response::Function),
            Request::Defer(token) => self.defer(commit, &token).map(Response::from),
            Request::Callback(callback) => self.receive_callback(commit, *callback).map(Response::from),
            Request::SignalByKey(_) | Request::DeleteSignals(_) => {
                Err(Error::new(Code::Internal, "a keyed signal was sent to an execution"))
            }
            Request::Cancel { reason, force } => self.cancel(commit, Cancel { reason, force }).map(done),
            Request::Signal(signal) => self.signal(*signal, commit).map(Response::Signalled),
            Request::Pause => self.pause(commit).map(done),
            Request::Resume => self.resume(commit).map(done),
            Request::Redrive { steps, action, output, skips_superseded } => {
                self.check_successor(skips_superseded)?;
                self.command(commit, Redrive { steps, action, output }).map(done)
            }
            Request::Migrate(migrate) => self.migrate(&migrate, commit).map(Box::new).map(Response::Migrated),
            Request::Rerun(rerun) => self.rerun(*rerun, commit).map(Response::Started),
            Request::SetSuccessor(request) => self.set_successor(*request, commit).map(done),
            Request::CloseItems(request) => self.close_items(*request, commit).map(done),
            Request::Retain(request) => self.retain(request).map(done),
            Request::Remove => self.remove(commit, &Removal::Execution).map(Response::Removed),
            Request::Messages(batch) => self.receive_batch(*batch, commit).map(done),
            Request::Requeue { token, reason } => {
                self.requeue(commit, &token, reason);
                Ok(Response::Done)
            }
        }
    }

    /// Continues a decision that was split over commits, or makes the first decision of a new run. A cancel or pause in
    /// `interrupt` is applied before that first decision.
    pub(super) fn proceed(&mut self, commit: &mut CommitBatch, interrupt: Option<Interrupt>) {
        let now_ms = self.context.group.now_ms();
        self.prepare_run(commit);
        let Some(loaded) = self.loaded.as_mut() else { return };
        (loaded.unfinished, loaded.begun) = (false, false);
        if loaded.run.state().head.status == RunStatus::Continued {
            // The previous commit ended the run, and had no room for the next one.
            return self.next_run(commit);
        }
        if interrupt.is_none() && is_carrying_signals(loaded.run.state()) {
            return self.carry_signals(commit);
        }
        let interrupted = interrupt.and_then(|interrupt| match interrupt {
            Interrupt::Cancel(cancel) => loaded.run.cancel_begun(now_ms, cancel).ok(),
            Interrupt::Pause => loaded.run.pause_begun(now_ms).ok(),
        });
        let batch = interrupted.unwrap_or_else(|| loaded.run.proceed(now_ms));
        loaded.unfinished = batch.unfinished;
        self.record_events(commit, batch.events);
    }

    /// Applies a command to the newest run and records the resulting events.
    pub(super) fn command<C: RunCommand>(&mut self, commit: &mut CommitBatch, command: C) -> Result<C::Answer> {
        self.command_at(commit, self.context.group.now_ms(), command)
    }

    /// Like `command`, at a given time. Use it for a command that was computed from that time, because the clock may
    /// have advanced since.
    pub(super) fn command_at<C: RunCommand>(
        &mut self,
        commit: &mut CommitBatch,
        now_ms: u64,
        command: C,
    ) -> Result<C::Answer> {
        if self.must_wait_for_parent() {
            self.hold_if_overdue(commit);
        }
        let (answer, events) = self.apply_command(commit, now_ms, command)?;
        self.record_events(commit, events);
        Ok(answer)
    }

    pub(super) fn record_events(&mut self, commit: &mut CommitBatch, events: Vec<Recorded>) {
        let scheduled = scheduled(&events);
        let bursts = if scheduled.len() >= BURST_MIN { count_by_queue(&events) } else { BTreeMap::new() };
        commit.extend(events);
        let Some(loaded) = self.loaded.as_mut() else { return };
        // Begin the next run even if the batch is full, so that the execution never looks finished. Only an input that
        // is stored inline may need a commit of its own.
        if loaded.run.state().head.status == RunStatus::Continued
            && (!loaded.unfinished || loaded.run.uses_references())
        {
            loaded.unfinished = false;
            return self.next_run(commit);
        }
        for (queue, count) in bursts {
            self.context.dispatcher.expect_burst(&queue, count);
        }
        for unit in scheduled {
            self.dispatch_eagerly(commit, &unit);
        }
    }

    // ---- workers

    /// Handles a worker's failure. An SDK also times a task out, and reports `STOPPED`. That report can overtake a late
    /// timer, for example after a failover, and the attempt must still fail with `TIMEOUT`.
    fn handle_failure(&mut self, commit: &mut CommitBatch, fail: Fail<'_>) -> Result<ResultAnswer> {
        let token = fail.token;
        let Some(unit) = (fail.error.code == "STOPPED").then(|| self.overdue_unit(token)).flatten() else {
            return self.handle_result(commit, token, fail);
        };
        self.note_result(commit, token);
        self.command(commit, Expire { unit: &unit, expiry: Expiry::Timeout })?;
        Ok(ResultAnswer { accepted: false, reason: Some("too late".to_owned()) })
    }

    /// The unit of a dispatch that is still in flight although its timeout has passed.
    fn overdue_unit(&self, token: &Token) -> Option<Key> {
        let run = &self.loaded.as_ref()?.run;
        let unit = &run.dispatch_of(token)?.unit;
        let entries = index::unit_entries(run.state(), unit);
        let is_due = entries.timer.is_some_and(|(due_ms, _)| due_ms <= self.context.group.now_ms());
        (is_due && entries.in_flight == Some(token.seq)).then(|| unit.clone())
    }

    /// Notes that a worker has finished with a dispatch.
    fn note_result(&self, commit: &mut CommitBatch, token: &Token) {
        commit.reported.push(token.clone());
        self.worker_stopped(commit, token);
        if let Some(dispatch) = self.loaded.as_ref().and_then(|loaded| loaded.run.dispatch_of(token)) {
            self.count_rewrite(commit, &dispatch.unit);
        }
    }

    /// Handles a task result for the newest run or an older one.
    pub(super) fn handle_result<C: RunCommand<Answer = ResultAnswer>>(
        &mut self,
        commit: &mut CommitBatch,
        token: &Token,
        command: C,
    ) -> Result<ResultAnswer> {
        self.note_result(commit, token);
        match self.load()?.map(|loaded| loaded.number) {
            Some(newest) if newest == token.run => self.command(commit, command),
            Some(newest) if newest > token.run => self.late_result(commit, token, command),
            _ => Ok(ResultAnswer { accepted: false, reason: Some("unknown token".to_owned()) }),
        }
    }

    /// Handles a task result for an older run. The run is not changed, except to record the result if it is the task's
    /// first.
    fn late_result<C: RunCommand<Answer = ResultAnswer>>(
        &mut self,
        commit: &mut CommitBatch,
        token: &Token,
        command: C,
    ) -> Result<ResultAnswer> {
        let Some(mut run) = self.read_older_run(token.run)? else {
            return Ok(ResultAnswer { accepted: false, reason: Some("unknown token".to_owned()) });
        };
        let now_ms = self.context.group.now_ms();
        run.set_keeps_ledger(self.keeps_ledger());
        let (answer, _) = run.handle(now_ms, command).map_err(of_command)?;
        self.store_older_run(run, commit);
        Ok(answer)
    }

    fn heartbeat(
        &mut self,
        commit: &mut CommitBatch,
        token: &Token,
        details: Option<Payload>,
    ) -> Result<HeartbeatAnswer> {
        let gone = HeartbeatAnswer { accepted: false, cancel: true };
        if self.load()?.is_none_or(|loaded| loaded.number != token.run) {
            return Ok(gone);
        }
        // Track the size of unwritten heartbeat details. They all go into one commit, so they must be flushed before
        // they outgrow a log entry.
        let pending = if self.has_unwritten_details() { self.details_bytes } else { 0 };
        // A read-only shard cannot flush, so at the size limit it drops the new details and keeps the older ones.
        let details = details.filter(|_| pending < BYTES_MAX || !self.context.is_read_only());
        self.details_bytes = pending + details.as_ref().map_or(0, Payload::len);
        if self.details_bytes >= BYTES_MAX && !self.context.is_read_only() {
            commit.flush = true;
            commit.bytes += self.details_bytes;
        }
        let answer = self.command(commit, Heartbeat { token, details })?;
        if answer.accepted {
            self.context.heartbeats.reset(token, self.context.group.now_ms());
        }
        Ok(answer)
    }

    /// Handles a slot that the dispatcher has reserved for a task of this execution.
    fn handle_offer(&mut self, commit: &mut CommitBatch, ready: Ready, slot: Slot) {
        let waits = |loaded: &mut LoadedRun| {
            let place = loaded.ready_entry(&ready.unit.unit);
            loaded.number == ready.unit.run
                && place.is_some_and(|(queue, order, _)| queue == ready.queue && order == ready.order)
        };
        if self.load().is_ok_and(|loaded| loaded.is_some_and(waits)) {
            if self.is_past_deadline(&ready.unit.unit) {
                self.enforce_deadline(commit);
                return self.context.dispatcher.enqueue(self.context.shard, ready);
            }
            // No retry is recorded for this dispatch: if the commit fails, the dispatcher rereads the queue's rows.
            let may_run = self.update_task_claim(commit, &ready.unit.unit);
            if !may_run && !self.is_unserved(commit, &ready.unit.unit) {
                commit.effects.changes.push(index::Change::NotReady(ready.queue, ready.order, ready.unit));
                commit.effects.unused_slots.push(slot);
            } else if may_run && self.fits(&slot, &ready.unit.unit) {
                self.count_rewrite(commit, &ready.unit.unit);
                self.dispatch(commit, &ready.unit.unit, slot);
            } else {
                self.context.dispatcher.enqueue(self.context.shard, ready);
            }
        } else {
            self.decline_offer(commit, ready, slot);
        }
    }

    /// Dispatches a task in the commit that schedules it, if a slot is free.
    fn dispatch_eagerly(&mut self, commit: &mut CommitBatch, unit: &Key) {
        let Some(loaded) = self.loaded.as_ref().filter(|loaded| !loaded.unfinished) else { return };
        let Some((queue, order, attempt)) = loaded.ready_entry(unit) else { return };
        if attempt > 1
            && let Some(timeout_ms) = loaded.run.state().units.get(unit).and_then(|unit| unit.queue_timeout_ms)
        {
            self.context.dispatcher.note_queue_timeout(&queue, std::time::Duration::from_millis(timeout_ms));
        }
        if commit.claims.is_full() || !self.update_task_claim(commit, unit) {
            return;
        }
        let may_dispatch =
            self.context.is_dispatching.load(std::sync::atomic::Ordering::Acquire) && !self.is_past_deadline(unit);
        let slot = may_dispatch.then(|| self.context.dispatcher.try_take(&queue, &order, attempt)).flatten();
        if let Some(slot) = slot.filter(|slot| self.fits(slot, unit)) {
            self.dispatch(commit, unit, slot);
        }
    }

    /// Dispatches a task in the commit that receives its last permit, if the commit has room and a slot is free.
    pub(super) fn dispatch_granted(&mut self, commit: &mut CommitBatch, unit: &Key) {
        if commit.bytes < BYTES_MAX {
            self.count_rewrite(commit, unit);
            self.dispatch_eagerly(commit, unit);
        }
    }

    /// Counts the task's size against the byte limit of the slot's poll or stream. Returns false if the task does not
    /// fit.
    fn fits(&self, slot: &Slot, unit: &Key) -> bool {
        let details = self.loaded.as_ref().and_then(|loaded| loaded.run.last_heartbeat(unit));
        slot.charge(task_bytes(&self.id, unit, [self.input_of(unit), details]))
    }

    /// Adds a task's input to the size of the commit, because any change to a task loads its input and, before
    /// cluster format 4, writes it again.
    fn count_rewrite(&self, commit: &mut CommitBatch, unit: &Key) {
        commit.bytes += self.input_of(unit).map_or(0, Payload::len);
    }

    fn input_of(&self, unit: &Key) -> Option<&Payload> {
        self.loaded.as_ref()?.run.state().input_unit(unit)?.input.as_ref()
    }

    fn dispatch(&mut self, commit: &mut CommitBatch, unit: &Key, slot: Slot) {
        let now_ms = self.context.group.now_ms();
        let Some(loaded) = self.loaded.as_mut() else { return };
        let taken = DispatchTask {
            unit,
            worker_id: slot.worker_id(),
            worker_session: slot.session_id(),
            nonce: self.context.random.eight_bytes(),
        };
        // The run refuses the dispatch if it is paused or the unit is closing. Returning then frees the slot.
        let Ok((token, batch)) = loaded.run.handle(now_ms, taken) else { return };
        loaded.unfinished = batch.unfinished;
        commit.extend(batch.events);
        commit.dispatches.push(PendingDispatch { slot, unit: unit.clone(), token });
        self.update_task_claim(commit, unit);
    }

    fn requeue(&mut self, commit: &mut CommitBatch, token: &Token, reason: UncertainReason) {
        if self.is_deferred(commit, token) {
            return;
        }
        self.worker_stopped(commit, token);
        let is_newest = self.loaded.as_ref().is_some_and(|loaded| loaded.number == token.run);
        // If the run refuses the command because it is paused, remember the loss until the run resumes. Any other
        // refusal means that the attempt has already ended.
        if is_newest && self.command(commit, Uncertain { token, reason }).is_err() && self.is_paused() {
            self.context.lost_tasks.add(token.clone(), reason);
            if let Some(dispatch) = self.loaded.as_ref().and_then(|loaded| loaded.run.dispatch_of(token)) {
                self.update_task_claim(commit, &dispatch.unit);
            }
        }
    }

    fn heartbeat_timed_out(&mut self, commit: &mut CommitBatch, token: &Token) {
        if !self.context.heartbeats.confirm(token) {
            // A heartbeat has restarted the timeout meanwhile. Wake the timer loop, which may be asleep without knowing
            // the new deadline.
            return self.context.timers.wake();
        }
        let in_flight = |loaded: &mut LoadedRun| {
            let unit = loaded.run.dispatch_of(token).map(|dispatch| dispatch.unit.clone())?;
            let is_held = loaded.run.state().unit(&unit).is_some_and(|unit| unit.token == Some(token.seq));
            (loaded.number == token.run && is_held).then_some(unit)
        };
        let unit = self.load().ok().flatten().and_then(in_flight);
        if let Some(unit) = unit.filter(|_| !self.is_deferred(commit, token)) {
            self.count_rewrite(commit, &unit);
            let _ = self.command(commit, Expire { unit: &unit, expiry: Expiry::Heartbeat });
        }
    }

    // ---- time

    pub(super) fn fire_timer(&mut self, commit: &mut CommitBatch, timer: &Timer) {
        if self.load().is_ok_and(|loaded| loaded.is_none_or(|loaded| loaded.number != timer.unit.run)) {
            return;
        }
        let due_ms = self.extended_due_ms(timer).max(self.awaits_offers_until_ms(timer).unwrap_or(0));
        let now_ms = self.context.group.now_ms();
        if due_ms > now_ms {
            return self.context.timers.extend(timer, due_ms);
        }
        self.context.telemetry.metrics.timer_fired(now_ms.saturating_sub(due_ms));
        let unit = &timer.unit.unit;
        self.count_rewrite(commit, unit);
        // If the timer is obsolete, the run rejects the command and nothing changes.
        let refused = match timer.kind {
            TimerKind::Timer if &**unit == START_TIMER => return self.admit_execution(commit),
            TimerKind::Timer => self.command(commit, TimerDue { timer: unit }).err(),
            TimerKind::Run => self.command(commit, TimeoutDue).err(),
            TimerKind::Attempt if self.is_current_timer(timer, Status::Dispatched) => {
                self.command(commit, Expire { unit, expiry: Expiry::Timeout }).err()
            }
            TimerKind::Queue if self.is_current_timer(timer, Status::Scheduled) => {
                self.command(commit, Expire { unit, expiry: Expiry::Queue }).err()
            }
            TimerKind::Attempt | TimerKind::Queue => None,
        };
        if let Some(refused) = refused {
            tracing::debug!(execution = %self.id, trace_id = self.trace_id(), %unit, %refused, "a timer had no effect");
        }
    }

    /// True if the timer belongs to the unit's current attempt.
    fn is_current_timer(&self, timer: &Timer, status: Status) -> bool {
        self.loaded.as_ref().is_some_and(|loaded| {
            let state = loaded.run.state();
            let now = index::unit_entries(state, &timer.unit.unit).timer;
            state.unit(&timer.unit.unit).is_some_and(|unit| unit.status == status)
                && now == Some((timer.due_ms, timer.kind))
        })
    }

    // ---- runs

    pub(super) fn is_paused(&self) -> bool {
        self.loaded.as_ref().is_some_and(|loaded| loaded.run.state().head.paused && !loaded.run.state().is_over())
    }

    /// True if heartbeat details await a commit.
    pub(super) fn has_unwritten_details(&self) -> bool {
        self.loaded.as_ref().is_some_and(|loaded| loaded.run.has_unwritten_details())
    }
}

/// The keys of the tasks that these events schedule, in order.
fn scheduled(events: &[Recorded]) -> Vec<Key> {
    let unit = |recorded: &Recorded| match &recorded.event {
        Event::StepScheduled(event) if event.queue.is_some() => Some(event.step.clone()),
        _ => None,
    };
    events.iter().filter_map(unit).collect()
}

fn count_by_queue(events: &[Recorded]) -> BTreeMap<Queue, usize> {
    let mut counts = BTreeMap::new();
    for recorded in events {
        if let Event::StepScheduled(StepScheduled { queue: Some(queue), .. }) = &recorded.event {
            *counts.entry(queue.clone()).or_default() += 1;
        }
    }
    counts
}

pub(super) fn not_found(id: &str) -> Error {
    Error::new(Code::NotFound, format!("there is no execution {id}; check the id"))
}

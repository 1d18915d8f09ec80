//! Receives messages from other executions. The commit that applies a message also advances the inbox watermark (the
//! number of the last message received), so each message takes effect once.

use opentelemetry::TraceId;
use orbit_raft::failpoint::{self, Failpoint};
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Answer, AnswerError, Message, SendSignal, SetDeadline, StopChild, answer};
use workflow::command::{Cancel, DeliveryResult, SendSignal as Signal, undeliverable};
use workflow::event::TaskError;
use workflow::internal::working::{ReplaceChild, Run, not_sent, with_left_work};
use workflow::state::Head;
use workflow::value::Payload;

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use super::outbox::{self, MessageBatch};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::storage::table::{self, MessageNumber};
use crate::storage::{receiver_watermarks, row_is};

impl ExecutionActorState {
    pub(super) fn receive_batch(&mut self, batch: MessageBatch, commit: &mut CommitBatch) -> Result<()> {
        let stop_reason = self.context.set_aside.stop_reason(&self.id);
        if let Some(reason) = stop_reason.filter(|_| self.loaded.is_some() && !batch.has_only_permit_messages()) {
            return Err(reason.error());
        }
        let (key, last) = self.watermark(batch.source, commit)?;
        for (number, message) in batch.messages.into_iter().filter(|(number, _)| Some(*number) > last) {
            if !self.must_proceed() && self.is_refusal_after_deadline(&message) {
                self.enforce_deadline(commit);
            }
            // A decision that was split over several commits must finish first. This code makes the sender resend the
            // remaining messages at once.
            if self.must_proceed() || !commit.has_room() {
                return Err(Error::new(Code::NoLeader, "the execution is still handling earlier messages"));
            }
            commit.size += 1;
            self.receive_message(message, batch.parent_trace, commit)?;
            if !failpoint::is_active(Failpoint::InboxMarkForgotten) {
                commit.watermarks.insert(key.clone(), number);
            }
        }
        Ok(())
    }

    /// True if the message fails a unit whose deadline has not fired yet. That must come first, and decide the outcome.
    fn is_refusal_after_deadline(&self, message: &Message) -> bool {
        let Some(Body::Answer(Answer { step, result: Some(answer::Result::Error(error)), .. })) = &message.body else {
            return false;
        };
        error.code == not_sent().code && self.is_past_deadline(step)
    }

    /// The key and the value of this execution's watermark for messages from `source`.
    fn watermark(&self, source: u16, commit: &mut CommitBatch) -> Result<(Vec<u8>, Option<MessageNumber>)> {
        let read = |key: Vec<u8>| self.context.group.read(|reader| table::watermark(reader, &key)).map(|at| (key, at));
        // Read the slot's watermark first. It may pass this execution's messages once the other one exists.
        let of_slot = read(table::inbox(&self.id, source))?;
        let (key, stored) = match read(receiver_watermarks::key(&self.id, source))? {
            (own, None) => {
                // The sender may create it before this commit is applied.
                commit.preconditions.push(row_is(own, None));
                of_slot
            }
            own => own,
        };
        let last = commit.watermarks.get(&key).copied().or(stored);
        Ok((key, last))
    }

    fn receive_message(&mut self, message: Message, trace: Option<TraceId>, commit: &mut CommitBatch) -> Result<()> {
        // A child that exists must answer a repeated start itself.
        let is_repeat = matches!(message.body, Some(Body::Start(_)))
            && self.loaded.as_ref().is_some_and(|it| !it.run.state().is_over());
        if !is_repeat && self.refuse_if_late(&message, commit) {
            return Ok(());
        }
        let Message { from, body, .. } = message;
        match body {
            Some(Body::Start(start)) => self.start_child(start, trace, commit)?,
            Some(Body::Signal(signal)) => self.signal_from(&from, signal, commit)?,
            Some(Body::Stop(stop)) => self.stop_child(&from, &stop, commit)?,
            Some(Body::SetDeadline(SetDeadline { step, deadline })) => {
                if self.load()?.is_some_and(|it| is_from_parent(&it.run, &from, &step) && !it.run.state().is_over()) {
                    self.receive_deadline(deadline, commit);
                }
            }
            Some(Body::Answer(answer)) => self.receive_answer(answer, commit)?,
            Some(Body::StartScheduled(start)) => self.start_scheduled(&from, start, commit)?,
            Some(Body::CheckScheduled(check)) => self.check_scheduled(&from, &check, commit)?,
            Some(Body::PermitResponse(response)) => self.receive_permit(response, commit)?,
            Some(Body::SignalOffer(offer)) => self.receive_offer(offer, commit)?,
            _ => return Err(of_storage("unsupported message type")),
        }
        Ok(())
    }

    fn signal_from(&mut self, from: &str, signal: SendSignal, commit: &mut CommitBatch) -> Result<()> {
        let SendSignal { name, payload: text, run, step, attempt, created_at_ms, idempotency_key, .. } = signal;
        // The keys of an event handler derive from this id, whenever the signal arrives (L11).
        let has_handler = self.load()?.is_some_and(|loaded| loaded.run.definition().handlers.event.contains_key(&name));
        let dedup_id = idempotency_key.filter(|_| has_handler).map(|key| format!("step:{key}"));
        let command = Signal { name, payload: payload(&text)?, dedup_id };
        let refused = match self.load()?.is_some() {
            false => Some(Error::new(Code::NotFound, outbox::NO_SUCH_EXECUTION)),
            true => self.command(commit, command).err(),
        };
        let told = |error: Error| Err(undeliverable(error.code.as_str(), &self.id, &error.message));
        let result = refused.map_or(Ok(Payload::null()), told);
        let answer = Answer { run, step, attempt, created_at_ms, ..Answer::default() };
        self.answer(from, outbox::with_result(answer, result), commit);
        Ok(())
    }

    fn stop_child(&mut self, from: &str, stop: &StopChild, commit: &mut CommitBatch) -> Result<()> {
        let Some(loaded) = self.load()? else { return Ok(()) };
        let Some(cancel) = cancel(&loaded.run, from, stop) else { return Ok(()) };
        // The parent now waits for the child's end, whatever the time is.
        loaded.set_deadline(None);
        // A continued child that waits for a limit needs its permit only to run an end handler, or a compensation that
        // a migration has added.
        let handlers = &loaded.run.definition().handlers;
        let may_run_work = handlers.cancel.is_some() || handlers.exit.is_some() || !loaded.notes.annotations.is_empty();
        // Ignore a refusal: the child has finished, and its result is already on the way.
        let _ = if may_run_work { self.cancel(commit, cancel) } else { self.command(commit, cancel) };
        Ok(())
    }

    fn receive_answer(&mut self, answer: Answer, commit: &mut CommitBatch) -> Result<()> {
        let Answer { run, step, attempt, result, created_at_ms, leaves_work } = answer;
        // The answer may be for a deleted execution with the same id.
        let is_ours = |head: &Head| head.run == run && created_at_ms.is_none_or(|ms| ms == head.first_created_at_ms);
        let Some(loaded) = self.load()?.filter(|loaded| is_ours(&loaded.run.state().head)) else { return Ok(()) };
        let deliver = |result| DeliveryResult { unit: &step, attempt, result };
        // Ignore a refusal: the unit no longer waits for this result.
        let _ = match result.ok_or_else(|| of_storage("unsupported response type"))? {
            answer::Result::Output(output) => self.command(commit, deliver(Ok(payload(&output)?))),
            answer::Result::Error(AnswerError { code, message, retryable, details }) => {
                let details = details.as_deref().map(payload).transpose()?;
                let error = TaskError { code, message, retryable, details };
                let error = if leaves_work { with_left_work(&loaded.run, &step, error) } else { error };
                self.command(commit, deliver(Err(error)))
            }
            answer::Result::NeedsNewChild(_) => self.command(commit, ReplaceChild { unit: &step, attempt }),
        };
        Ok(())
    }

    pub(super) fn answer(&self, to: &str, answer: Answer, commit: &mut CommitBatch) {
        let body = Some(Body::Answer(answer));
        self.add_to_outbox(Message { to: to.to_owned(), from: self.id.to_string(), body }, commit);
    }

    pub(super) fn add_to_outbox(&self, mut message: Message, commit: &mut CommitBatch) {
        outbox::fit_format(&mut message, self.context.formats.current());
        commit.bytes += prost::Message::encoded_len(&message);
        commit.extra_writes.push(table::put_message(&message));
        commit.effects.outbox_slots.push(table::slot(&message.to));
    }
}

/// The cancel command, if this is a message in which the run's parent or schedule asks for one.
pub(super) fn requested_cancel(run: &Run, message: &Message) -> Option<Cancel> {
    match &message.body {
        Some(Body::Stop(stop)) => cancel(run, &message.from, stop),
        Some(Body::CheckScheduled(check)) => super::scheduled::cancel(run, &message.from, check),
        _ => None,
    }
}

/// Builds the cancel command for a stop message. Returns `None` unless the message comes from the parent unit that
/// started this child.
fn cancel(run: &Run, from: &str, stop: &StopChild) -> Option<Cancel> {
    is_from_parent(run, from, &stop.step).then(|| Cancel { reason: "parent".to_owned(), force: stop.force })
}

fn is_from_parent(run: &Run, from: &str, step: &str) -> bool {
    run.state().head.parent.as_ref().is_some_and(|parent| parent.execution_id == from && &*parent.step == step)
}

pub(super) fn payload(text: &[u8]) -> Result<Payload> {
    let text = std::str::from_utf8(text).map_err(of_storage)?;
    Payload::parse(text).map_err(of_storage)
}

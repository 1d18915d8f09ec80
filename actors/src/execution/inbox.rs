//! Receives messages from other executions. The commit that applies a message also advances the inbox watermark (the
//! number of the last message received), so each message takes effect once.

use opentelemetry::TraceId;
use orbit_raft::failpoint::{self, Failpoint};
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Answer, Message, ParentOf, SendSignal, StartChild, StopChild, answer};
use workflow::command::{Cancel, DeliveryResult, SendSignal as Signal, undeliverable, unstartable};
use workflow::event::{Parent, TaskError};
use workflow::internal::working::Run;
use workflow::key::Key;
use workflow::value::Payload;

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use super::outbox::{self, MessageBatch};
use super::request::Start;
use super::start::Origin;
use crate::api::StartExecution;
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
        let Message { from, body, .. } = message;
        match body {
            Some(Body::Start(start)) => self.start_child(&from, start, trace, commit)?,
            Some(Body::Signal(signal)) => self.signal_from(&from, signal, commit)?,
            Some(Body::Stop(stop)) => self.stop_child(&from, &stop, commit)?,
            Some(Body::Answer(answer)) => self.receive_answer(answer, commit)?,
            Some(Body::StartScheduled(start)) => self.start_scheduled(&from, start, commit)?,
            Some(Body::CheckScheduled(check)) => self.check_scheduled(&from, &check, commit)?,
            Some(Body::PermitResponse(response)) => self.receive_permit(response, commit)?,
            Some(Body::SignalOffer(offer)) => self.receive_offer(offer, commit)?,
            _ => return Err(of_storage("unsupported message type")),
        }
        Ok(())
    }

    /// Starts a child at most once, and never replaces another execution (L8).
    fn start_child(
        &mut self,
        from: &str,
        start: StartChild,
        trace: Option<TraceId>,
        commit: &mut CommitBatch,
    ) -> Result<()> {
        let StartChild { workflow, version, input, parent, key_seed, ancestor_permits } = start;
        let parent = decode_parent(parent.unwrap_or_default());
        let (run, step, attempt) = (parent.run, parent.step.to_string(), parent.attempt);
        let stop_reason = self.context.set_aside.stop_reason(&self.id);
        let refused = match self.load()? {
            // The child was set aside as faulty while its start was being decided. Fail the parent's step, so that the
            // start message is not resent forever.
            None if stop_reason.is_some() => stop_reason.map(|reason| reason.start_error()),
            Some(loaded) if loaded.run.state().head.parent.as_ref() == Some(&parent) => {
                // The child exists already, so resend its result if it has one. After a quorum recovery, the parent may
                // have lost both its request and the result.
                let result = outbox::result(&loaded.run);
                result.into_iter().for_each(|result| self.add_to_outbox(result, commit));
                return Ok(());
            }
            Some(_) => Some(Error::new(Code::ExecutionExists, "it is there already, and no child of this unit")),
            None => {
                let Some(definition) = self.context.definitions.local(&workflow, &version)? else {
                    let message = format!("the definition {workflow} {version} has not reached this node yet");
                    return Err(Error::new(Code::NoLeader, message));
                };
                let input = payload(&input)?;
                let traced = self.context.telemetry.tracing.as_ref().zip(trace);
                let traceparent = traced.map(|(tracing, trace)| tracing.child_traceparent(trace, &parent));
                let version = Some(version);
                let request = StartExecution { workflow, version, input, traceparent, ..StartExecution::default() };
                let key_seed = self.context.formats.storable_key_seed(key_seed);
                let origin = Origin { parent: Some(parent), key_seed, ancestor_permits, ..Origin::default() };
                match self.begin(&Start { request, definition, time: None }, origin, commit) {
                    Ok(_) => None,
                    Err(error) if matches!(error.code, Code::InvalidInput | Code::PayloadTooLarge) => Some(error),
                    Err(error) => return Err(error),
                }
            }
        };
        if let Some(Error { code, message, .. }) = refused {
            let error = unstartable(code.as_str(), &self.id, &message);
            self.add_to_outbox(outbox::answer(&self.id, from, (run, step, attempt), Err(error)), commit);
        }
        Ok(())
    }

    fn signal_from(&mut self, from: &str, signal: SendSignal, commit: &mut CommitBatch) -> Result<()> {
        let SendSignal { name, payload: text, run, step, attempt } = signal;
        let command = Signal { name, payload: payload(&text)?, dedup_id: None };
        let refused = match self.load()?.is_some() {
            false => Some(Error::new(Code::NotFound, outbox::NO_SUCH_EXECUTION)),
            true => self.command(commit, command).err(),
        };
        let told = |error: Error| Err(undeliverable(error.code.as_str(), &self.id, &error.message));
        let result = refused.map_or(Ok(Payload::null()), told);
        self.add_to_outbox(outbox::answer(&self.id, from, (run, step, attempt), result), commit);
        Ok(())
    }

    fn stop_child(&mut self, from: &str, stop: &StopChild, commit: &mut CommitBatch) -> Result<()> {
        if let Some(cancel) = self.load()?.and_then(|loaded| cancel(&loaded.run, from, stop)) {
            // Ignore a refusal: the child has finished, and its result is already on the way.
            let _ = self.command(commit, cancel);
        }
        Ok(())
    }

    fn receive_answer(&mut self, answer: Answer, commit: &mut CommitBatch) -> Result<()> {
        let Answer { run, step, attempt, result } = answer;
        let result = match result {
            Some(answer::Result::Output(output)) => Ok(payload(&output)?),
            Some(answer::Result::Error(error)) => Err(TaskError {
                details: error.details.as_deref().map(payload).transpose()?,
                retryable: error.retryable,
                ..TaskError::permanent(&error.code, &*error.message)
            }),
            None => return Err(of_storage("unsupported response type")),
        };
        if self.load()?.is_some_and(|loaded| loaded.number == run) {
            // Ignore a refusal: the unit no longer waits for this result.
            let _ = self.command(commit, DeliveryResult { unit: &step, attempt, result });
        }
        Ok(())
    }

    pub(super) fn add_to_outbox(&self, message: Message, commit: &mut CommitBatch) {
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
    let ours = |parent: &Parent| parent.execution_id == from && *parent.step == *stop.step;
    let ours = run.state().head.parent.as_ref().is_some_and(ours);
    ours.then(|| Cancel { reason: "parent".to_owned(), force: stop.force })
}

fn decode_parent(parent: ParentOf) -> Parent {
    let ParentOf { execution_id, created_at_ms, run, step, attempt } = parent;
    Parent { execution_id, created_at_ms, run, step: Key::from(step.as_str()), attempt }
}

pub(super) fn payload(text: &[u8]) -> Result<Payload> {
    let text = std::str::from_utf8(text).map_err(of_storage)?;
    Payload::parse(text).map_err(of_storage)
}

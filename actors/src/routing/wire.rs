//! Converts requests and responses to and from `orbit.node.v1` messages.

use std::sync::Arc;

use bytes::Bytes;
use orbit_wire::api::SignalByKeyRequest;
use orbit_wire::{node as wire, worker};
use workflow::command::{HeartbeatAnswer, Token};
use workflow::event::{RedriveAction, TaskError, UncertainReason};
use workflow::internal::working::{Event, LoadedDefinition, Recorded, RedriveOptions};
use workflow::key::Key;
use workflow::value::Payload;

use crate::correlation::KeyedSignal;
use crate::error::{Code, Error, Result};
use crate::execution::function_update::{FunctionProgress, FunctionUpdate};
use crate::execution::outbox::MessageBatch;
use crate::execution::request::{Callback, Migrate, Rerun, Signal, Start, StartTime, TaskOutcome};
use crate::execution::{FreeSlots, Request, Response};
use crate::storage::completions::CompletionToken;
use crate::storage::table::MessageNumber;
use crate::{api, history};

fn malformed(what: &str) -> Error {
    Error::new(Code::Internal, format!("another node sent {what} that this one does not understand"))
}

fn json(payload: &Payload) -> Bytes {
    Bytes::copy_from_slice(payload.as_str().as_bytes())
}

fn payload(bytes: &Bytes) -> Result<Payload> {
    let text = std::str::from_utf8(bytes).map_err(|_| malformed("a payload"))?;
    Payload::parse(text).map_err(|_| malformed("a payload"))
}

fn token(text: &str) -> Result<Token> {
    text.parse().map_err(|_| malformed("a token"))
}

// ---- requests

pub(crate) fn encode_request(id: &str, request: &Request) -> wire::Ask {
    use wire::ask::What;
    let what = match request {
        Request::Start(start) => What::Start(encode_start(start)),
        Request::Complete { token, output, free } => {
            What::Complete(wire::Complete { token: token.to_string(), output: json(output), free: encode_slots(free) })
        }
        Request::Fail { token, error, unknown, free } => {
            What::Fail(wire::Fail { free: encode_slots(free), ..encode_failure(token.to_string(), error, *unknown) })
        }
        Request::CreateCompletionToken(token) => What::CreateCompletionToken(token.to_string()),
        Request::UpdateFunction(update) => What::UpdateFunction(update.request.clone()),
        Request::Defer(token) => What::Defer(token.to_string()),
        Request::Callback(callback) => encode_callback(callback),
        Request::SignalByKey(signal) if signal.is_resendable => What::ResendableSignal(encode_keyed_signal(signal)),
        Request::SignalByKey(signal) => What::SignalByKey(encode_keyed_signal(signal)),
        Request::TaskHeartbeat { token, details } => {
            let details = details.as_ref().map(json);
            What::TaskHeartbeat(wire::TaskHeartbeat { token: token.to_string(), details })
        }
        Request::Cancel { reason, force } => What::Cancel(wire::Cancel { reason: reason.clone(), force: *force }),
        Request::Signal(signal) => What::Signal(wire::Signal {
            name: signal.name.clone(),
            payload: json(&signal.payload),
            dedup_id: signal.dedup_id.clone(),
            start: signal.start.as_ref().map(encode_start),
        }),
        Request::Pause => What::Pause(wire::Pause {}),
        Request::Resume => What::Resume(wire::Resume {}),
        Request::Redrive { steps, action, output, skips_superseded } => What::Redrive(wire::Redrive {
            skips_superseded: *skips_superseded,
            has_steps: steps.is_some(),
            steps: steps.iter().flatten().map(Key::to_string).collect(),
            action: action.as_str().to_owned(),
            output: output.as_ref().map(json),
        }),
        Request::Migrate(migrate) => What::Migrate(encode_migrate(migrate)),
        Request::Rerun(rerun) => What::Rerun(encode_rerun(rerun)),
        Request::SetSuccessor(request) => What::SetSuccessor((**request).clone()),
        Request::CloseItems(request) => What::CloseItems((**request).clone()),
        Request::DeleteSignals(topic) => What::DeleteSignals(topic.clone()),
        Request::Retain(request) => What::Retain(*request),
        Request::Remove => What::Remove(wire::Remove {}),
        Request::Messages(batch) => What::Messages(encode_messages(batch)),
        Request::Requeue { token, reason } => {
            What::TakeBack(wire::TakeBack { token: token.to_string(), reason: reason.as_str().to_owned() })
        }
    };
    wire::Ask { execution_id: id.to_owned(), what: Some(what), lending_session: None, condition: None }
}

/// Looks up a workflow definition by the hash in a start request.
pub(crate) trait DefinitionLookup {
    /// The definition with this hash.
    fn find(&self, hash: &str) -> Result<Arc<LoadedDefinition>>;
}

pub(crate) fn decode_request(what: wire::ask::What, id: &str, definitions: &impl DefinitionLookup) -> Result<Request> {
    use wire::ask::What;
    Ok(match what {
        What::Start(start) => Request::Start(Box::new(decode_start(start, id, definitions)?)),
        What::Complete(complete) => Request::Complete {
            token: token(&complete.token)?,
            output: payload(&complete.output)?,
            free: decode_slots(complete.free),
        },
        What::Fail(fail) => Request::Fail {
            token: token(&fail.token)?,
            error: decode_error(&fail)?,
            unknown: fail.unknown,
            free: decode_slots(fail.free),
        },
        What::CreateCompletionToken(text) => Request::CreateCompletionToken(token(&text)?),
        What::UpdateFunction(request) => Request::UpdateFunction(Arc::new(FunctionUpdate::decode(request)?)),
        What::Defer(text) => Request::Defer(token(&text)?),
        What::CompleteDeferred(complete) => {
            callback(&complete.token, TaskOutcome::Success(payload(&complete.output)?))?
        }
        What::FailDeferred(fail) => {
            callback(&fail.token, TaskOutcome::Failure { error: decode_error(&fail)?, unknown: fail.unknown })?
        }
        What::ResendableSignal(signal) => {
            Request::SignalByKey(Box::new(KeyedSignal { is_resendable: true, ..decode_keyed_signal(signal)? }))
        }
        What::SignalByKey(signal) => Request::SignalByKey(Box::new(decode_keyed_signal(signal)?)),
        What::TaskHeartbeat(alive) => Request::TaskHeartbeat {
            token: token(&alive.token)?,
            details: alive.details.as_ref().map(payload).transpose()?,
        },
        What::Cancel(cancel) => Request::Cancel { reason: cancel.reason, force: cancel.force },
        What::Signal(signal) => Request::Signal(Box::new(Signal {
            name: signal.name,
            payload: payload(&signal.payload)?,
            dedup_id: signal.dedup_id,
            start: signal.start.map(|start| decode_start(start, id, definitions)).transpose()?,
        })),
        What::Pause(_) => Request::Pause,
        What::Resume(_) => Request::Resume,
        What::Redrive(redrive) => Request::Redrive {
            skips_superseded: redrive.skips_superseded,
            steps: redrive.has_steps.then(|| redrive.steps.iter().map(|step| Key::from(step.as_str())).collect()),
            action: parse_enum(RedriveAction::ALL, RedriveAction::as_str, &redrive.action, "an action")?,
            output: redrive.output.as_ref().map(payload).transpose()?,
        },
        What::Migrate(migrate) => Request::Migrate(Box::new(decode_migrate(migrate, id, definitions)?)),
        What::Rerun(rerun) => Request::Rerun(Box::new(decode_rerun(rerun, id, definitions)?)),
        What::SetSuccessor(request) => Request::SetSuccessor(Box::new(request)),
        What::CloseItems(request) => Request::CloseItems(Box::new(request)),
        What::DeleteSignals(topic) => Request::DeleteSignals(topic),
        What::Retain(request) => Request::Retain(request),
        What::Remove(_) => Request::Remove,
        What::Messages(messages) => Request::Messages(Box::new(decode_messages(messages)?)),
        What::TakeBack(back) => Request::Requeue {
            token: token(&back.token)?,
            reason: parse_enum(UncertainReason::ALL, UncertainReason::as_str, &back.reason, "a reason")?,
        },
    })
}

fn parse_enum<T: Copy>(all: &[T], text: impl Fn(T) -> &'static str, wanted: &str, what: &str) -> Result<T> {
    all.iter().copied().find(|one| text(*one) == wanted).ok_or_else(|| malformed(what))
}

fn encode_failure(token: String, error: &TaskError, unknown: bool) -> wire::Fail {
    let TaskError { code: error_code, message: error_message, retryable, details } = error.clone();
    wire::Fail { token, error_code, error_message, retryable, unknown, details: details.as_ref().map(json), free: None }
}

fn decode_error(fail: &wire::Fail) -> Result<TaskError> {
    let (code, message) = (fail.error_code.clone(), fail.error_message.clone());
    Ok(TaskError { code, message, retryable: fail.retryable, details: fail.details.as_ref().map(payload).transpose()? })
}

fn encode_callback(callback: &Callback) -> wire::ask::What {
    use wire::ask::What;
    let token = callback.token.encode();
    match &callback.outcome {
        TaskOutcome::Success(output) => {
            What::CompleteDeferred(wire::Complete { token, output: json(output), free: None })
        }
        TaskOutcome::Failure { error, unknown } => What::FailDeferred(encode_failure(token, error, *unknown)),
    }
}

fn callback(token: &str, outcome: TaskOutcome) -> Result<Request> {
    Ok(Request::Callback(Box::new(Callback { token: CompletionToken::parse(token)?, outcome })))
}

fn encode_keyed_signal(signal: &KeyedSignal) -> SignalByKeyRequest {
    let KeyedSignal { workflow, name, key, payload, dedup_id, ttl_ms, .. } = signal.clone();
    SignalByKeyRequest { workflow, signal: name, key, payload: json(&payload), dedup_id, ttl_ms: Some(ttl_ms) }
}

fn decode_keyed_signal(request: SignalByKeyRequest) -> Result<KeyedSignal> {
    let SignalByKeyRequest { workflow, signal: name, key, payload: text, dedup_id, ttl_ms } = request;
    let ttl_ms = ttl_ms.ok_or_else(|| malformed("a keyed signal"))?;
    Ok(KeyedSignal { workflow, name, key, payload: payload(&text)?, dedup_id, ttl_ms, is_resendable: false })
}

fn encode_start(start: &Start) -> wire::Start {
    let request = &start.request;
    let (start_at_ms, start_after_ms) = match start.time {
        Some(StartTime::At(ms)) => (Some(ms), None),
        Some(StartTime::After(ms)) => (None, Some(ms)),
        None => (None, None),
    };
    wire::Start {
        workflow: request.workflow.clone(),
        version: request.version.clone(),
        definition_hash: start.definition.hash.clone(),
        input: json(&request.input),
        fairness_key: request.fairness_key.clone(),
        priority: request.priority.map(u32::from),
        traceparent: request.traceparent.clone(),
        start_at_ms,
        start_after_ms,
        key_seed: start.key_seed,
    }
}

fn decode_start(start: wire::Start, id: &str, definitions: &impl DefinitionLookup) -> Result<Start> {
    let request = api::StartExecution {
        workflow: start.workflow,
        version: start.version,
        input: payload(&start.input)?,
        execution_id: Some(id.to_owned()),
        fairness_key: start.fairness_key,
        priority: start.priority.and_then(|priority| u8::try_from(priority).ok()),
        traceparent: start.traceparent,
    };
    let time = start.start_at_ms.map(StartTime::At).or(start.start_after_ms.map(StartTime::After));
    Ok(Start { request, definition: definitions.find(&start.definition_hash)?, time, key_seed: start.key_seed })
}

fn encode_migrate(migrate: &Migrate) -> wire::Migrate {
    wire::Migrate {
        definition_hash: migrate.definition.hash.clone(),
        at_next_run: migrate.at_next_run,
        drop_compensations: migrate.drop_compensations,
        update_queued_tasks: migrate.update_queued_tasks,
        input: migrate.options.input.as_ref().map(json),
        change_compensations: migrate.options.change_compensations,
        end_attempt: migrate.options.end_attempt,
        keeps_version: migrate.keeps_version,
        redrive: migrate.redrive.as_ref().map(|redrive| wire::Redrive {
            skips_superseded: migrate.skips_superseded,
            has_steps: redrive.steps.is_some(),
            steps: redrive.steps.clone().unwrap_or_default(),
            action: redrive.action.as_deref().unwrap_or(RedriveAction::Retry.as_str()).to_owned(),
            output: redrive.output.as_ref().map(json),
        }),
    }
}

fn decode_migrate(migrate: wire::Migrate, id: &str, definitions: &impl DefinitionLookup) -> Result<Migrate> {
    let wire::Migrate { definition_hash, at_next_run, drop_compensations, update_queued_tasks, redrive, .. } = migrate;
    let wire::Migrate { input, change_compensations, end_attempt, keeps_version, .. } = migrate;
    let options = RedriveOptions { input: input.as_ref().map(payload).transpose()?, change_compensations, end_attempt };
    let skips_superseded = redrive.as_ref().is_some_and(|redrive| redrive.skips_superseded);
    let output = redrive.as_ref().and_then(|redrive| redrive.output.as_ref()).map(payload).transpose()?;
    let redrive = redrive.map(|redrive| api::Redrive {
        execution_id: id.to_owned(),
        steps: redrive.has_steps.then_some(redrive.steps),
        action: Some(redrive.action),
        output,
    });
    let definition = definitions.find(&definition_hash)?;
    Ok(Migrate {
        definition,
        at_next_run,
        drop_compensations,
        update_queued_tasks,
        redrive,
        skips_superseded,
        options,
        keeps_version,
    })
}

fn encode_rerun(rerun: &Rerun) -> wire::Rerun {
    let encode = |event: &Event| history::encode_event(&Recorded { seq: 1, timestamp_ms: 0, event: event.clone() });
    let kept = rerun.kept.iter().map(encode).collect();
    wire::Rerun {
        start: Some(encode_start(&rerun.start)),
        origin: Some(rerun.origin.clone()),
        kept,
        schedule_id: rerun.schedule_id.clone(),
        key_seed: rerun.key_seed,
    }
}

fn decode_rerun(rerun: wire::Rerun, id: &str, definitions: &impl DefinitionLookup) -> Result<Rerun> {
    let (start, origin) = rerun.start.zip(rerun.origin).ok_or_else(|| malformed("a rerun"))?;
    let decode = |event: &Bytes| Ok(history::decode_event(1, event).map_err(|_| malformed("an event"))?.event);
    let kept = rerun.kept.iter().map(decode).collect::<Result<_>>()?;
    let (schedule_id, key_seed) = (rerun.schedule_id, rerun.key_seed);
    Ok(Rerun { start: decode_start(start, id, definitions)?, origin, kept, schedule_id, key_seed })
}

fn encode_slots(free: &Option<FreeSlots>) -> Option<wire::FreeSlots> {
    free.as_ref().map(|free| wire::FreeSlots { worker_session_id: free.session.clone(), slots: free.slots })
}

fn decode_slots(free: Option<wire::FreeSlots>) -> Option<FreeSlots> {
    free.map(|free| FreeSlots { session: free.worker_session_id, slots: free.slots })
}

fn encode_messages(batch: &MessageBatch) -> wire::Messages {
    let message = |(number, message): &(MessageNumber, orbit_wire::engine::Message)| wire::NumberedMessage {
        number: Bytes::copy_from_slice(number),
        message: Some(message.clone()),
    };
    wire::Messages {
        source: u32::from(batch.source),
        epoch: batch.epoch,
        messages: batch.messages.iter().map(message).collect(),
    }
}

fn decode_messages(messages: wire::Messages) -> Result<MessageBatch> {
    let message = |one: wire::NumberedMessage| {
        let number: MessageNumber = one.number.as_ref().try_into().map_err(|_| malformed("a message"))?;
        Ok((number, one.message.ok_or_else(|| malformed("a message"))?))
    };
    let source = u16::try_from(messages.source).map_err(|_| malformed("a message"))?;
    let (epoch, messages) = (messages.epoch, messages.messages.into_iter().map(message).collect::<Result<_>>()?);
    Ok(MessageBatch { source, messages, epoch, parent_trace: None })
}

// ---- responses

pub(crate) fn encode_response(response: Response) -> wire::AskAnswer {
    use wire::ask_answer::What;
    let what = match response {
        Response::Started(started) => What::Started(wire::Started {
            execution_id: started.execution_id,
            run: started.run,
            created: started.created,
        }),
        Response::Result(answer) => What::Result(worker::ResultResponse {
            accepted: answer.accepted,
            reason: answer.reason,
            tasks: answer.tasks.unwrap_or_default().iter().map(encode_task).collect(),
        }),
        Response::Heartbeat(answer) => {
            What::TaskHeartbeat(worker::TaskHeartbeatResponse { accepted: answer.accepted, cancel: answer.cancel })
        }
        Response::Signalled(signalled) => What::Signalled(wire::Signalled {
            execution_id: signalled.execution_id,
            run: signalled.run,
            signal: signalled.signal,
            seq: signalled.seq,
            created: signalled.created,
        }),
        Response::SignalledByKey(response) => What::SignalledByKey(response),
        Response::CompletionToken(token) => What::CompletionToken(token),
        Response::Migrated(response) => What::Migrated(*response),
        Response::Function(progress) => What::Function(encode_progress(*progress)),
        Response::SignalsDeleted(response) => What::SignalsDeleted(response),
        Response::Removed(removed) => What::Removed(removed),
        Response::Delivered { epoch } => What::DeliveredInEpoch(epoch),
        Response::Done => What::Done(wire::Done {}),
    };
    wire::AskAnswer { what: Some(what), ..Default::default() }
}

pub(crate) fn decode_response(answer: wire::AskAnswer) -> Result<Response> {
    use wire::ask_answer::What;
    Ok(match answer.what.ok_or_else(|| malformed("a response"))? {
        What::Started(started) => Response::Started(api::Started {
            execution_id: started.execution_id,
            run: started.run,
            created: started.created,
        }),
        What::Result(answer) => Response::Result(api::ResultAnswer {
            accepted: answer.accepted,
            reason: answer.reason,
            tasks: Some(answer.tasks.into_iter().map(decode_task).collect::<Result<_>>()?),
        }),
        What::TaskHeartbeat(alive) => {
            Response::Heartbeat(HeartbeatAnswer { accepted: alive.accepted, cancel: alive.cancel })
        }
        What::Signalled(signalled) => Response::Signalled(api::Signalled {
            execution_id: signalled.execution_id,
            run: signalled.run,
            signal: signalled.signal,
            accepted: true,
            seq: signalled.seq,
            created: signalled.created,
        }),
        What::SignalledByKey(response) => Response::SignalledByKey(response),
        What::CompletionToken(token) => Response::CompletionToken(token),
        What::Migrated(response) => Response::Migrated(Box::new(response)),
        What::Function(response) => Response::Function(Box::new(FunctionProgress { response, tasks: Vec::new() })),
        What::SignalsDeleted(response) => Response::SignalsDeleted(response),
        What::Removed(removed) => Response::Removed(removed),
        What::DeliveredInEpoch(epoch) => Response::Delivered { epoch },
        What::Done(_) => Response::Done,
    })
}

// ---- workers

/// Encodes a task for a worker.
#[must_use]
pub fn encode_task(task: &api::Task) -> worker::Task {
    worker::Task {
        token: task.token.clone(),
        execution_id: task.execution_id.clone(),
        run: task.run,
        workflow: task.workflow.clone(),
        workflow_version: task.workflow_version.clone(),
        step_id: task.step_id.clone(),
        task_name: task.task_name.clone(),
        contract_version: task.contract_version.clone(),
        input: json(&task.input),
        idempotency_key: task.idempotency_key.clone(),
        attempt: task.attempt,
        redelivery: task.redelivery,
        deadline_ms: task.deadline_ms,
        timeout_ms: task.timeout_ms,
        heartbeat_timeout_ms: task.heartbeat_timeout_ms,
        last_heartbeat_details: task.last_heartbeat_details.as_ref().map(json),
        traceparent: task.traceparent.clone(),
    }
}

pub(super) fn encode_progress(
    FunctionProgress { mut response, tasks }: FunctionProgress,
) -> worker::UpdateFunctionResponse {
    response.tasks.extend(tasks.iter().map(encode_task));
    response
}

pub(crate) fn decode_task(task: worker::Task) -> Result<api::Task> {
    Ok(api::Task {
        input: payload(&task.input)?,
        last_heartbeat_details: task.last_heartbeat_details.as_ref().map(payload).transpose()?,
        token: task.token,
        execution_id: task.execution_id,
        run: task.run,
        workflow: task.workflow,
        workflow_version: task.workflow_version,
        step_id: task.step_id,
        task_name: task.task_name,
        contract_version: task.contract_version,
        idempotency_key: task.idempotency_key,
        attempt: task.attempt,
        redelivery: task.redelivery,
        deadline_ms: task.deadline_ms,
        timeout_ms: task.timeout_ms,
        heartbeat_timeout_ms: task.heartbeat_timeout_ms,
        traceparent: task.traceparent,
    })
}

/// Decodes a worker's registration.
#[must_use]
pub fn decode_register(request: worker::RegisterRequest) -> api::Register {
    let contract = |contract: worker::TaskContract| api::TaskVersion {
        task_name: contract.task_name,
        contract_version: contract.contract_version,
    };
    api::Register {
        worker_id: request.worker_id,
        runtime: request.runtime,
        sdk: request.sdk,
        contracts: request.contracts.into_iter().map(contract).collect(),
        slots: request.slots,
        tokens: request.tokens,
        worker_session_id: request.worker_session_id.filter(|session| !session.is_empty()),
    }
}

/// Encodes a registration for a peer.
pub(crate) fn encode_register(request: api::Register) -> worker::RegisterRequest {
    let contract = |contract: api::TaskVersion| worker::TaskContract {
        task_name: contract.task_name,
        contract_version: contract.contract_version,
    };
    worker::RegisterRequest {
        worker_id: request.worker_id,
        runtime: request.runtime,
        sdk: request.sdk,
        contracts: request.contracts.into_iter().map(contract).collect(),
        slots: request.slots,
        tokens: request.tokens,
        worker_session_id: request.worker_session_id,
    }
}

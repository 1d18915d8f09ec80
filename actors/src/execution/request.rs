//! Requests to a local or remote execution, and their responses.

use std::sync::Arc;

use prost::Message as _;
use workflow::command::{self, HeartbeatAnswer, Token};
use workflow::event::{RedriveAction, TaskError, UncertainReason};
use workflow::internal::working::{Event, LoadedDefinition, RedriveOptions};
use workflow::key::Key;
use workflow::value::Payload;

use super::function_update::{FunctionProgress, FunctionUpdate};
use super::outbox::MessageBatch;
use crate::api;
use crate::correlation::KeyedSignal;
use crate::error::{Code, Error, Result};
use crate::storage::completions::CompletionToken;

/// The free slots that a worker reports with a task result, so that follow-up tasks can be dispatched in the same
/// commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FreeSlots {
    pub(crate) session: String,
    pub(crate) slots: u32,
}

/// A start, with its definition resolved.
#[derive(Clone, Debug)]
pub(crate) struct Start {
    pub(crate) request: api::StartExecution,
    pub(crate) definition: Arc<LoadedDefinition>,
    pub(crate) time: Option<StartTime>,
    /// The seed of the idempotency keys, if a step has requested the start as a client.
    pub(crate) key_seed: Option<u64>,
}

/// The time at which a delayed execution runs its first step.
#[derive(Clone, Copy, Debug)]
pub enum StartTime {
    /// A time in milliseconds since 1970.
    At(u64),
    /// This many milliseconds after the execution is created.
    After(u64),
}

impl StartTime {
    pub(crate) fn at_ms(self, now_ms: u64) -> u64 {
        match self {
            Self::At(at_ms) => at_ms,
            Self::After(delay_ms) => now_ms.saturating_add(delay_ms),
        }
    }
}

/// A signal, with an optional start in case the execution does not exist.
#[derive(Clone, Debug)]
pub(crate) struct Signal {
    pub(crate) name: String,
    pub(crate) payload: Payload,
    pub(crate) dedup_id: Option<String>,
    pub(crate) start: Option<Start>,
}

/// A migration, with its definition resolved.
#[derive(Clone, Debug)]
pub(crate) struct Migrate {
    pub(crate) definition: Arc<LoadedDefinition>,
    pub(crate) at_next_run: bool,
    pub(crate) drop_compensations: bool,
    pub(crate) update_queued_tasks: bool,
    pub(crate) redrive: Option<api::Redrive>,
    /// If true, a superseded execution refuses the redrive.
    pub(crate) skips_superseded: bool,
    pub(crate) options: RedriveOptions,
    /// True if only the redrive is wanted, with its options. The run must then still have `definition`.
    pub(crate) keeps_version: bool,
}

impl Migrate {
    /// A migration in place, without options.
    pub(crate) fn to(definition: Arc<LoadedDefinition>) -> Self {
        Self {
            definition,
            at_next_run: false,
            drop_compensations: false,
            update_queued_tasks: false,
            redrive: None,
            skips_superseded: false,
            options: RedriveOptions::default(),
            keeps_version: false,
        }
    }
}

/// A start with the results that are kept from another execution.
#[derive(Clone, Debug)]
pub(crate) struct Rerun {
    pub(crate) start: Start,
    pub(crate) origin: orbit_wire::engine::RerunOrigin,
    pub(crate) kept: Vec<Event>,
    /// The schedule of the origin. The time of its occurrence is that of `start`.
    pub(crate) schedule_id: Option<String>,
    /// The seed of its idempotency keys. Without one, they depend on its creation time.
    pub(crate) key_seed: Option<u64>,
}

/// The result of a task, from the holder of its completion token.
#[derive(Clone, Debug)]
pub(crate) struct Callback {
    pub(crate) token: CompletionToken,
    pub(crate) outcome: TaskOutcome,
}

#[derive(Clone, Debug)]
pub(crate) enum TaskOutcome {
    Success(Payload),
    Failure { error: TaskError, unknown: bool },
}

/// A request to one execution or topic, from this node or another.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    /// Starts the execution.
    Start(Box<Start>),
    /// A task has succeeded.
    Complete { token: Token, output: Payload, free: Option<FreeSlots> },
    /// A task has failed.
    Fail { token: Token, error: TaskError, unknown: bool, free: Option<FreeSlots> },
    /// A task is still running.
    TaskHeartbeat { token: Token, details: Option<Payload> },
    /// The code of a durable function has made progress, or waits for results.
    UpdateFunction(Arc<FunctionUpdate>),
    /// Returns the completion token of a task.
    CreateCompletionToken(Token),
    /// A task was handed to an outside system.
    Defer(Token),
    /// An outside system has finished a task.
    Callback(Box<Callback>),
    /// Queues a signal in a topic.
    SignalByKey(Box<KeyedSignal>),
    /// Deletes the undelivered signals of a topic.
    DeleteSignals(bytes::Bytes),
    /// Cancels the execution.
    Cancel { reason: String, force: bool },
    /// Delivers a signal.
    Signal(Box<Signal>),
    /// Suspends decisions.
    Pause,
    /// Resumes decisions.
    Resume,
    /// Retries, resolves or fails steps.
    Redrive { steps: Option<Vec<Key>>, action: RedriveAction, output: Option<Payload>, skips_superseded: bool },
    /// Moves the execution to another definition.
    Migrate(Box<Migrate>),
    /// Starts the execution as a rerun.
    Rerun(Box<Rerun>),
    /// Replaces the successor.
    SetSuccessor(Box<orbit_wire::node::SetSuccessor>),
    /// Closes items of a ledger.
    CloseItems(Box<orbit_wire::node::CloseItems>),
    /// Keeps the execution past its retention, or releases it.
    Retain(orbit_wire::engine::Retain),
    /// Deletes a finished execution.
    Remove,
    /// Delivers messages from other executions.
    Messages(Box<MessageBatch>),
    /// A dispatched task did not arrive, or its worker was lost.
    Requeue { token: Token, reason: UncertainReason },
}

impl Request {
    /// Validates a redrive.
    pub(crate) fn redrive(request: &api::Redrive) -> Result<Self> {
        let command::Redrive { steps, action, output } = redrive_command(request)?;
        Ok(Self::Redrive { steps, action, output, skips_superseded: false })
    }

    /// The size of the payloads that the request carries.
    pub(crate) fn payload_bytes(&self) -> usize {
        let optional = |payload: &Option<Payload>| payload.as_ref().map_or(0, Payload::len);
        match self {
            Self::Start(start) => start.request.input.len(),
            Self::Signal(signal) => {
                signal.payload.len() + signal.start.as_ref().map_or(0, |start| start.request.input.len())
            }
            Self::Migrate(migrate) => {
                migrate.redrive.as_ref().map_or(0, |redrive| optional(&redrive.output))
                    + optional(&migrate.options.input)
            }
            Self::Rerun(rerun) => rerun.start.request.input.len() + rerun.kept.iter().map(Event::weight).sum::<usize>(),
            Self::UpdateFunction(update) => update.request.encoded_len(),
            Self::SignalByKey(signal) => signal.payload.len(),
            Self::DeleteSignals(topic) => topic.len(),
            Self::CloseItems(request) => request.encoded_len(),
            Self::Callback(callback) => match &callback.outcome {
                TaskOutcome::Success(output) => output.len(),
                TaskOutcome::Failure { error, .. } => optional(&error.details),
            },
            Self::CreateCompletionToken(_) | Self::Defer(_) | Self::SetSuccessor(_) | Self::Retain(_) => 0,
            Self::Complete { output, .. } => output.len(),
            Self::Fail { error: TaskError { details: payload, .. }, .. } | Self::Redrive { output: payload, .. } => {
                optional(payload)
            }
            Self::Messages(batch) => batch.messages.iter().map(|(_, message)| message.encoded_len()).sum(),
            // Count heartbeat details as empty, so that a heartbeat never waits for the byte budget. The details stay
            // in memory until the next commit.
            Self::TaskHeartbeat { .. } => 0,
            Self::Cancel { .. } | Self::Pause | Self::Resume | Self::Remove | Self::Requeue { .. } => 0,
        }
    }

    /// True if the request can be retried after a lost response.
    pub(crate) fn is_idempotent(&self) -> bool {
        match self {
            Self::Complete { .. } | Self::Fail { .. } | Self::TaskHeartbeat { .. } | Self::UpdateFunction(_) => true,
            Self::Cancel { .. } | Self::Pause | Self::Resume | Self::Messages(_) | Self::Requeue { .. } => true,
            Self::CreateCompletionToken(_) | Self::Defer(_) | Self::Callback(_) | Self::SetSuccessor(_) => true,
            Self::CloseItems(request) => request.signal.is_none(),
            Self::Retain(request) => request.until_ms.is_some(),
            Self::SignalByKey(signal) => signal.dedup_id.is_some(),
            Self::Signal(signal) => signal.dedup_id.is_some() && signal.start.is_none(),
            Self::Start(_) | Self::Rerun(_) | Self::Redrive { .. } | Self::Remove => false,
            // A retry could undo another migration that happened after the first attempt.
            Self::Migrate(_) => false,
            // A retry could delete a signal that arrived after the first attempt.
            Self::DeleteSignals(_) => false,
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Response {
    Started(api::Started),
    /// The response to a task result.
    Result(api::ResultAnswer),
    Heartbeat(HeartbeatAnswer),
    /// The signal has been recorded in the history.
    Signalled(api::Signalled),
    SignalledByKey(orbit_wire::api::SignalByKeyResponse),
    SignalsDeleted(orbit_wire::api::DeleteKeyedSignalsResponse),
    CompletionToken(String),
    Function(Box<FunctionProgress>),
    Migrated(Box<orbit_wire::api::MigrateExecutionResponse>),
    /// The response to a removal: true if anything was removed.
    Removed(bool),
    /// The messages were received. `epoch` is the receiving shard's backup epoch after the receipt.
    Delivered {
        epoch: u64,
    },
    Done,
}

impl From<command::ResultAnswer> for Response {
    fn from(answer: command::ResultAnswer) -> Self {
        Self::Result(api::ResultAnswer { accepted: answer.accepted, reason: answer.reason, tasks: None })
    }
}

/// Validates a redrive.
pub(crate) fn redrive_command(request: &api::Redrive) -> Result<command::Redrive> {
    let action = match &request.action {
        None => RedriveAction::Retry,
        Some(word) => {
            let known = RedriveAction::ALL.iter().find(|action| action.as_str() == word).copied();
            let message = || format!("action must be retry, resolve or fail, not {word:?}");
            known.ok_or_else(|| Error::new(Code::InvalidRequest, message()))?
        }
    };
    if request.output.is_some() && action != RedriveAction::Resolve {
        let message = "output is only allowed with action resolve";
        return Err(Error::new(Code::InvalidRequest, message));
    }
    let steps = request.steps.as_ref().map(|steps| steps.iter().map(|step| Key::from(step.as_str())).collect());
    Ok(command::Redrive { steps, action, output: request.output.clone() })
}

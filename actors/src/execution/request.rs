//! What an execution is asked, wherever it lives, and what it answers.

use std::sync::Arc;

use workflow::command::{self, HeartbeatAnswer, Token};
use workflow::definition::Definition;
use workflow::event::{RedriveAction, TaskError, UncertainReason};
use workflow::key::Key;
use workflow::value::Payload;

use super::outbox::Batch;
use crate::api;
use crate::error::{Code, Error, Result};

/// Idle slots of a session that a result brings along: what follows from it may be handed over with the same commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FreeSlots {
    /// The session.
    pub(crate) session: String,
    /// How many.
    pub(crate) slots: u32,
}

/// A start, with its definition resolved.
#[derive(Clone, Debug)]
pub(crate) struct Start {
    pub(crate) request: api::StartExecution,
    pub(crate) definition: Arc<Definition>,
}

/// A signal, and how its execution is started if it is not there.
#[derive(Clone, Debug)]
pub(crate) struct Signal {
    pub(crate) name: String,
    pub(crate) payload: Payload,
    pub(crate) dedup_id: Option<String>,
    pub(crate) start: Option<Start>,
}

/// A request to one execution, from this node or another.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    /// To begin.
    Start(Box<Start>),
    /// A success.
    Complete { token: Token, output: Payload, free: Option<FreeSlots> },
    /// A failure.
    Fail { token: Token, error: TaskError, unknown: bool, free: Option<FreeSlots> },
    /// A sign of life about a task.
    TaskHeartbeat { token: Token, details: Option<Payload> },
    /// To stop.
    Cancel { reason: String, force: bool },
    /// A signal.
    Signal(Box<Signal>),
    /// To decide nothing more.
    Pause,
    /// To decide again.
    Resume,
    /// To go on.
    Redrive { steps: Option<Vec<Key>>, action: RedriveAction, output: Option<Payload> },
    /// To be gone, if it is over.
    Remove,
    /// Messages of other executions.
    Messages(Box<Batch>),
    /// A hand-over that did not arrive, or whose worker is gone.
    TakeBack { token: Token, reason: UncertainReason },
}

impl Request {
    /// Validates a redrive.
    pub(crate) fn redrive(request: &api::Redrive) -> Result<Self> {
        let steps = request.steps.as_ref().map(|steps| steps.iter().map(|step| Key::from(step.as_str())).collect());
        Ok(Self::Redrive { steps, action: redrive_action(request)?, output: request.output.clone() })
    }

    /// Whether asking it again changes nothing that asking it once did not: then a lost answer is asked for again.
    pub(crate) fn may_be_repeated(&self) -> bool {
        match self {
            Self::Complete { .. } | Self::Fail { .. } | Self::TaskHeartbeat { .. } => true,
            Self::Cancel { .. } | Self::Pause | Self::Resume | Self::Messages(_) | Self::TakeBack { .. } => true,
            Self::Signal(signal) => signal.dedup_id.is_some() && signal.start.is_none(),
            Self::Start(_) | Self::Redrive { .. } | Self::Remove => false,
        }
    }
}

/// What an execution answers.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Response {
    /// It has begun.
    Started(api::Started),
    /// What became of a result.
    Result(api::ResultAnswer),
    /// What became of a sign of life.
    Alive(HeartbeatAnswer),
    /// A signal is in the history.
    Signalled(api::Signalled),
    /// Whether anything went.
    Removed(bool),
    /// It is done.
    Done,
}

impl From<command::ResultAnswer> for Response {
    fn from(answer: command::ResultAnswer) -> Self {
        Self::Result(api::ResultAnswer { accepted: answer.accepted, reason: answer.reason, tasks: None })
    }
}

fn redrive_action(request: &api::Redrive) -> Result<RedriveAction> {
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
    Ok(action)
}

//! The executions that a shard leader has set aside (quarantined) because their decisions are slow or faulty. They take
//! no requests except a forced cancel and a delete, and the rest of the shard keeps running.

use crate::format::NEWEST;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::error::{Code, Error};

/// Maximum executions set aside per shard. An execution beyond this limit is retried on its next input.
const MAX: usize = 1_000;

/// An execution is set aside once one of its decisions has run for longer than this, until that decision ends.
pub(crate) const SLOW_DECISION: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    /// A decision is still running. The execution continues if the decision ends.
    Slow,
    /// A decision is waiting for a thread. The execution continues once a thread is free.
    Starved,
    /// A decision was abandoned in favour of a forced cancel, and the cancel is not committed yet.
    Abandoned,
    /// The execution's actor failed with this error.
    Panicked(String),
    /// The process died during the execution's decisions; see [`super::CrashJournal`].
    KilledNode,
    /// A commit that cannot be divided has failed with this permanent error, under this cluster format.
    CommitRefused { code: Code, message: String, format: u32 },
}

impl Reason {
    /// True if the execution can resume without an operator.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(self, Self::Slow | Self::Starved)
    }

    /// The error for the execution's callers.
    pub(crate) fn error(&self) -> Error {
        let code = if self.is_temporary() { Code::Overloaded } else { Code::Internal };
        let remedy = if *self == Self::Starved { "" } else { "; a forced cancel ends it" };
        Error::new(code, format!("{}{remedy}", self.cause()))
    }

    /// The error for the parent or the schedule whose start of the execution has failed for this reason.
    pub(crate) fn start_error(&self) -> Error {
        match self {
            Self::CommitRefused { code, message, .. } => Error::new(*code, message.clone()),
            _ => Error::new(Code::Internal, self.cause()),
        }
    }

    /// A clause that describes the refused commit, if that is the reason.
    pub(crate) fn refused_commit(&self) -> Option<String> {
        let Self::CommitRefused { message, format, .. } = self else { return None };
        let remedy = if *format < NEWEST { "; it is tried again after `orbit cluster raise`" } else { "" };
        Some(format!("its next event cannot be committed: {message}{remedy}"))
    }

    /// A short form of the cause, for lists.
    pub(crate) fn clause(&self) -> String {
        match self {
            Self::Slow => "a slow decision is still running".to_owned(),
            Self::Starved => "it waits for the slow decisions of other executions".to_owned(),
            Self::Abandoned => "a slow decision was abandoned".to_owned(),
            Self::Panicked(error) => format!("it hit an internal error: {error}"),
            Self::KilledNode => "the leader's process died twice while running its rules".to_owned(),
            Self::CommitRefused { .. } => self.refused_commit().unwrap_or_default(),
        }
    }

    pub(crate) fn cause(&self) -> String {
        match self {
            Self::Slow => format!(
                "the execution is set aside while a decision that has taken more than {} s is still running",
                SLOW_DECISION.as_secs()
            ),
            Self::Starved => {
                "the execution waits for a thread, because the decisions of other executions are slow".to_owned()
            }
            Self::Abandoned => "the execution is set aside because a slow decision was abandoned".to_owned(),
            Self::Panicked(error) => format!(
                "the execution hit an internal error and is stopped until the shard leader changes or the node \
                 restarts: {error}"
            ),
            Self::KilledNode => "the execution is set aside because the shard leader's process died twice while \
                                 running its rules"
                .to_owned(),
            Self::CommitRefused { .. } => {
                format!("the execution is set aside because {}", self.refused_commit().unwrap_or_default())
            }
        }
    }
}

/// The executions of one shard that are set aside. Empty on a follower.
#[derive(Debug, Default)]
pub(crate) struct SetAside(Mutex<BTreeMap<Arc<str>, Reason>>);

impl SetAside {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Arc<str>, Reason>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns false if there is no room for another execution.
    pub(crate) fn insert(&self, id: Arc<str>, reason: Reason) -> bool {
        let mut reasons = self.lock();
        let has_room = reasons.len() < MAX || reasons.contains_key(&id);
        reasons.extend(has_room.then_some((id, reason)));
        has_room
    }

    pub(crate) fn remove(&self, id: &str) -> Option<Reason> {
        self.lock().remove(id)
    }

    pub(crate) fn reason(&self, id: &str) -> Option<Reason> {
        self.lock().get(id).cloned()
    }

    /// The reason why the execution must not run workflow rules. `None` if it is not set aside, or only temporarily.
    pub(crate) fn stop_reason(&self, id: &str) -> Option<Reason> {
        self.reason(id).filter(|reason| !reason.is_temporary())
    }

    /// The ids of the executions that are set aside, in ascending order.
    pub(crate) fn ids(&self) -> Vec<Arc<str>> {
        self.lock().keys().cloned().collect()
    }

    pub(crate) fn len(&self) -> usize {
        self.lock().len()
    }

    /// Forgets all executions. Called when leadership ends.
    pub(crate) fn clear(&self) {
        self.lock().clear();
    }
}

//! Errors of clients and workers.

use std::error::Error as StdError;
use std::time::Duration;

use tonic::{Code, Status};
use tonic_types::StatusExt;

/// An error of a client request, or the reason why a worker cannot run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A setting is invalid, or the worker could not be set up.
    #[error("{0}")]
    Setup(String),
    /// No node answered. A write may still have taken effect.
    #[error("{0}")]
    Transport(String),
    /// A node refused the request.
    #[error("{code}: {message}")]
    #[non_exhaustive]
    Request {
        /// Orbit's error code, such as `WORKFLOW_NOT_FOUND`.
        code: String,
        /// The node's explanation.
        message: String,
    },
    /// The execution ended without completing.
    #[error("the execution ended with {code}: {message}")]
    #[non_exhaustive]
    Execution {
        /// `FAILED`, `CANCELLED` or `TIMED_OUT`.
        status: String,
        /// The execution's error code, or its status if it has none.
        code: String,
        /// The execution's error message.
        message: String,
        /// The failure's details, or null.
        details: serde_json::Value,
    },
    /// A payload could not be converted to or from JSON.
    #[error("invalid payload: {0}")]
    Json(#[from] serde_json::Error),
    /// The work that could reply to a signal has ended.
    #[error("{reason}")]
    #[non_exhaustive]
    SignalUnanswered {
        /// The node's explanation.
        reason: String,
        /// The code of that work's failure, if it failed.
        error_code: Option<String>,
    },
    /// No reply came in time. The signal may still take effect.
    #[error("the signal has no reply yet; repeat it with the dedup id {dedup_id}")]
    #[non_exhaustive]
    ReplyTimeout {
        /// The id with which it is safe to repeat the signal.
        dedup_id: String,
    },
}

impl Error {
    /// The code of a refused request or an unsuccessful execution.
    pub fn code(&self) -> Option<&str> {
        match self {
            Self::Request { code, .. } | Self::Execution { code, .. } => Some(code),
            _ => None,
        }
    }

    /// Appends a note to the message of a failed request.
    pub(crate) fn with_note(self, note: &str) -> Self {
        match self {
            Self::Transport(text) => Self::Transport(format!("{text}; {note}")),
            Self::Request { code, message } => Self::Request { code, message: format!("{message}; {note}") },
            other => other,
        }
    }

    pub(crate) fn from_status(status: &Status) -> Self {
        let mut message = status.message().to_owned();
        if orbit_code(status) == Some("METHOD_NOT_ALLOWED") {
            message += "; the node is too old for this call, so upgrade it";
        }
        match (orbit_code(status), StdError::source(status)) {
            (Some(code), _) => Self::Request { code: code.to_owned(), message },
            (None, Some(source)) => Self::Transport(with_causes(source)),
            (None, None) => Self::Transport(format!("{:?}: {message}", status.code())),
        }
    }
}

pub(crate) fn orbit_code(status: &Status) -> Option<&str> {
    status.metadata().get("orbit-error-code")?.to_str().ok()
}

/// True if the same request may succeed later or on another node.
pub(crate) fn is_transient(status: &Status) -> bool {
    use Code::{Aborted, Cancelled, DeadlineExceeded, Internal, ResourceExhausted, Unavailable, Unknown};
    [Aborted, Cancelled, DeadlineExceeded, Internal, ResourceExhausted, Unavailable, Unknown].contains(&status.code())
}

pub(crate) fn retry_after(status: &Status) -> Duration {
    status.get_details_retry_info().and_then(|info| info.retry_delay).unwrap_or_default()
}

/// An error and up to eight of its causes.
pub(crate) fn causes<'a>(error: &'a (dyn StdError + 'static)) -> impl Iterator<Item = &'a (dyn StdError + 'static)> {
    std::iter::successors(Some(error), |error| (*error).source()).take(9)
}

pub(crate) fn with_causes(error: &(dyn StdError + 'static)) -> String {
    let mut texts: Vec<String> = causes(error).map(|error| error.to_string().chars().take(1000).collect()).collect();
    texts.dedup();
    texts.join(": ")
}

//! Unit errors, and the error codes reserved for Orbit (L13).

use serde::Deserialize;

use crate::sparse::sparse;
use crate::value::Payload;

/// The error of a unit or an execution.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct TaskError {
    /// Machine-readable code that matches `[A-Z][A-Z0-9_]*`.
    pub code: String,
    /// Human-readable message. It may be empty.
    #[serde(default)]
    pub message: String,
    /// True if another attempt may succeed.
    #[serde(default = "yes")]
    pub retryable: bool,
    /// Additional details, which may be any JSON.
    #[serde(default)]
    pub details: Option<Payload>,
}

sparse! { TaskError { code, message, retryable } details }

fn yes() -> bool {
    true
}

impl TaskError {
    /// A non-retryable error.
    #[must_use]
    pub fn permanent(code: &str, message: impl Into<String>) -> Self {
        Self { code: code.to_owned(), message: message.into(), retryable: false, details: None }
    }

    /// A retryable error.
    #[must_use]
    pub fn transient(code: &str, message: impl Into<String>) -> Self {
        Self { code: code.to_owned(), message: message.into(), retryable: true, details: None }
    }

    /// The error of a failed expression.
    #[must_use]
    pub fn expression(fault: impl ToString) -> Self {
        Self::permanent("EXPRESSION_ERROR", fault.to_string())
    }

    /// The error of a start or a signal that `execution` has refused.
    pub(crate) fn refusal(code: &str, execution: &str, message: &str) -> Self {
        Self::permanent(code, format!("execution {execution}: {message}"))
    }

    /// True for such an error. That of a child that has run has details.
    pub(crate) fn is_refusal_by(&self, execution: &str) -> bool {
        self.details.is_none() && self.message.starts_with(&Self::refusal(&self.code, execution, "").message)
    }

    /// True for the error of a child whose work neither it nor its step has undone.
    pub(crate) fn has_left_work(&self) -> bool {
        let details = self.details.as_ref().map(Payload::value);
        details.is_some_and(|details| details.as_map().is_some_and(|map| map.contains_key(NOT_UNDONE)))
    }

    /// The number of bytes that this error adds to an event's weight.
    pub(crate) fn weight(&self) -> usize {
        self.message.len() + self.details.as_ref().map_or(0, Payload::len)
    }

    /// True if an attempt that failed with this code may still have taken effect (L5).
    #[must_use]
    pub fn leaves_outcome_unknown(code: &str) -> bool {
        UNKNOWN_OUTCOME.contains(&code)
    }
}

/// The member of an error's details that marks a child whose work neither it nor its step has undone.
pub(crate) const NOT_UNDONE: &str = "not_undone";

/// The codes reserved for Orbit. Workers and documents must not use them.
pub const CODES: &[&str] = &[
    "TIMEOUT",
    "QUEUE_TIMEOUT",
    "HEARTBEAT_TIMEOUT",
    "DEADLINE_EXCEEDED",
    "AWAIT_TIMEOUT",
    "REPEAT_LIMIT",
    "EXPRESSION_ERROR",
    "INPUT_CONTRACT_VIOLATION",
    "OUTPUT_CONTRACT_VIOLATION",
    "UNKNOWN_TASK",
    "UNKNOWN_WORKFLOW",
    "CHILD_CANCELLED",
    "CHILD_TIMED_OUT",
    "CHILD_ID_TAKEN",
    "WORKER_LOST",
    "SIGNAL_BUFFER_FULL",
    "EXECUTION_NOT_FOUND",
    "EXECUTION_FINISHED",
    "UNKNOWN_SIGNAL",
    "ADAPTER_DISABLED",
    "HTTP_ERROR",
    "HTTP_UNREACHABLE",
    "PAYLOAD_TOO_LARGE",
    "HISTORY_LIMIT",
    "INTERNAL",
];

/// Codes of attempts that may still have taken effect.
const UNKNOWN_OUTCOME: &[&str] = &[
    "TIMEOUT",
    "HEARTBEAT_TIMEOUT",
    "OUTPUT_CONTRACT_VIOLATION",
    "PAYLOAD_TOO_LARGE",
    "HTTP_UNREACHABLE",
    "WORKER_LOST",
];

/// True if `code` is reserved for Orbit.
#[must_use]
pub fn is_own_code(code: &str) -> bool {
    CODES.contains(&code)
}

//! Failures of the HTTP task (language rule L13).

use serde_json::{Value, json};
use workflow::event::TaskError;
use workflow::value::Payload;

/// A failure to report to the engine.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Failure {
    /// The error for the history.
    pub(super) error: TaskError,
    /// True if the request may have taken effect, even where the error code alone would suggest otherwise.
    pub(super) unknown: bool,
}

/// The reason why this node refuses a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// `http_task.enabled` is false.
    Disabled,
    /// The address is not public, and `http_task.allow` does not list it.
    Address,
    /// A secret is missing or unusable.
    Secret,
}

impl Refusal {
    fn word(self) -> &'static str {
        match self {
            Self::Disabled => "disabled",
            Self::Address => "address",
            Self::Secret => "secret",
        }
    }
}

impl Failure {
    fn new(error: TaskError) -> Self {
        Self { error, unknown: false }
    }

    /// The input is not a valid request.
    pub(super) fn input(fault: impl Into<String>) -> Self {
        Self::new(TaskError::permanent("INPUT_CONTRACT_VIOLATION", fault))
    }

    /// The node's configuration forbids the request.
    pub(super) fn refused(refusal: Refusal, message: impl Into<String>) -> Self {
        let details = Some(payload(&json!({ "reason": refusal.word() })));
        Self::new(TaskError { details, ..TaskError::permanent("ADAPTER_DISABLED", message) })
    }

    /// No response arrived.
    pub(super) fn unreachable(message: impl Into<String>) -> Self {
        Self::new(TaskError::transient("HTTP_UNREACHABLE", message))
    }

    /// The response exceeds the size limit.
    pub(super) fn too_large(message: impl Into<String>) -> Self {
        Self::new(TaskError::permanent("PAYLOAD_TOO_LARGE", message))
    }

    /// Marks the outcome as unknown if `sent` is true, meaning that an earlier request of this task has already been
    /// sent.
    pub(super) fn after(self, sent: bool) -> Self {
        Self { unknown: self.unknown || sent, ..self }
    }
}

/// Converts a small JSON value built by this module.
fn payload(value: &Value) -> Payload {
    // Parsing cannot fail, because serde_json writes valid JSON.
    Payload::parse(&value.to_string()).unwrap_or_default()
}

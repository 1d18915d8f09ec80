//! The error type of handlers.

use std::fmt;

use serde_json::Value;

use crate::error::with_causes;

/// A failed attempt of a task.
///
/// `?` converts any other error to `UNHANDLED_ERROR`, which is retryable and has an unknown outcome. That conversion
/// prevents this type from implementing [`std::error::Error`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use]
pub struct Failure {
    /// A code that the workflow can branch on. It must match `[A-Z][A-Z0-9_]*` and must not be reserved by Orbit.
    pub code: String,
    /// A human-readable explanation.
    pub message: String,
    /// True if another attempt might succeed.
    pub retryable: bool,
    /// True if the side effect may have happened, so that Orbit compensates the step.
    pub unknown: bool,
    /// Additional data for the workflow.
    pub details: Option<Value>,
}

impl Failure {
    /// A retryable failure that had no side effect.
    pub fn new(code: impl Into<String>, message: impl fmt::Display) -> Self {
        Self { code: code.into(), message: message.to_string(), retryable: true, unknown: false, details: None }
    }

    /// Prevents further attempts.
    pub fn non_retryable(self) -> Self {
        Self { retryable: false, ..self }
    }

    /// Declares that the side effect may have happened.
    pub fn unknown(self) -> Self {
        Self { unknown: true, ..self }
    }

    /// Attaches data for the workflow.
    pub fn details(self, details: impl Into<Value>) -> Self {
        Self { details: Some(details.into()), ..self }
    }
}

impl<E: Into<Box<dyn std::error::Error + Send + Sync>>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::new("UNHANDLED_ERROR", with_causes(&*error.into())).unknown()
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

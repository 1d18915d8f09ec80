//! The error that a caller receives for a refused command.

use crate::command::Refusal;
use crate::command::run::CommandError;

/// A public error code and its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rejection {
    pub(super) code: &'static str,
    /// The message. It is empty if the code needs no explanation.
    pub(super) message: String,
}

impl Rejection {
    pub(super) fn because(code: &'static str, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

impl From<&'static str> for Rejection {
    fn from(code: &'static str) -> Self {
        Self::because(code, "")
    }
}

impl From<CommandError> for Rejection {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::Released(refusal) => refusal.into(),
        }
    }
}

impl From<Refusal> for Rejection {
    fn from(refusal: Refusal) -> Self {
        let message = match &refusal {
            Refusal::InvalidInput(_) | Refusal::InvalidSignal(_) | Refusal::NotRedrivable(_) => refusal.to_string(),
            _ => String::new(),
        };
        Self::because(refusal.code(), message)
    }
}

/// Formats as `refused CODE`, with any message in parentheses.
impl std::fmt::Display for Rejection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { code, message } = self;
        if message.is_empty() { write!(f, "refused {code}") } else { write!(f, "refused {code} ({message})") }
    }
}

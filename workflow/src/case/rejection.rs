//! The error that a caller receives for a refused command.

use crate::command::Refusal;

/// A public error code and its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rejection {
    pub(super) code: &'static str,
    /// Empty where the code says it all.
    pub(super) message: String,
}

impl Rejection {
    pub(super) fn because(code: &'static str, why: impl Into<String>) -> Self {
        Self { code, message: why.into() }
    }
}

impl From<&'static str> for Rejection {
    fn from(code: &'static str) -> Self {
        Self::because(code, "")
    }
}

impl From<Refusal> for Rejection {
    fn from(refusal: Refusal) -> Self {
        let why = match &refusal {
            Refusal::InvalidInput(_) | Refusal::InvalidSignal(_) | Refusal::NotRedrivable(_) => refusal.to_string(),
            _ => String::new(),
        };
        Self::because(refusal.code(), why)
    }
}

/// `refused CODE`, and why in brackets.
impl std::fmt::Display for Rejection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { code, message: why } = self;
        if why.is_empty() { write!(f, "refused {code}") } else { write!(f, "refused {code} ({why})") }
    }
}

//! Client errors and their classification.

use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;

/// A failed request.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    #[error("{}: {}{}", .0.code, .0.message, .0.hint())]
    Refused(Box<ApiError>),
    #[error(
        "UNREACHABLE: cannot reach a node at {address}: {why}; choose another with --address, or start one (`orbit \
         dev` if you have none yet)"
    )]
    Unreachable { address: String, why: String },
    #[error("UNREACHABLE: {address} did not respond: {why}; try again")]
    NoResponse { address: String, why: String },
    #[error("OUTCOME_UNKNOWN: {message}; the request may have been applied: {}", next_step(.execution_id.as_deref()))]
    OutcomeUnknown { message: String, execution_id: Option<String> },
    #[error("NOT_A_NODE: {address} returned status {status}, but not an Orbit response; check --address")]
    NotANode { address: String, status: u16 },
    #[error("NOT_UNDERSTOOD: cannot parse the node's response: {why}; use the same `orbit` version as the node")]
    NotUnderstood { why: String },
    #[error("INVALID_ADDRESS: invalid address {address:?}: {why}; expected http://HOST:PORT")]
    Address { address: String, why: String },
    #[error("INVALID_CREDENTIALS: {0}")]
    Credentials(String),
    #[error("TLS_FAILED: {address}: {why}; check the address, --ca and --client-cert")]
    Tls { address: String, why: String },
}

impl Error {
    pub fn unreachable(address: &str, why: &reqwest::Error) -> Self {
        Self::Unreachable { address: address.to_owned(), why: why.to_string() }
    }
}

/// The advice to print after a request with an unknown outcome.
fn next_step(execution_id: Option<&str>) -> String {
    match execution_id {
        Some(id) => format!("check with `orbit show {id}`; retrying with --id {id} is safe"),
        None => "check with `orbit list` or `orbit show` before retrying".to_owned(),
    }
}

/// An error response from a node.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct ApiError {
    pub code: String,
    #[serde(default)]
    pub message: String,
    #[serde(default)]
    pub details: Value,
    /// The response body.
    #[serde(skip)]
    pub text: String,
    #[serde(skip)]
    retry_after: Option<Duration>,
}

/// A validation error in a request.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Fault {
    pub message: String,
    #[serde(default)]
    pub path: String,
    #[serde(default)]
    pub line: u32,
    #[serde(default)]
    pub column: u32,
    #[serde(default)]
    pub suggestion: Option<String>,
}

impl Fault {
    /// Formats the error as `orbit check` does. `what` is the name of the file or payload that contains the error.
    pub fn shown(&self, what: &str) -> String {
        let place = if self.line == 0 { String::new() } else { format!(":{}:{}", self.line, self.column) };
        let path = if self.path.is_empty() { String::new() } else { format!(" {}:", self.path) };
        let suggestion = self.suggestion.as_ref().map(|name| format!(" (did you mean `{name}`?)")).unwrap_or_default();
        format!("{what}{place}:{path} {}{suggestion}", self.message)
    }
}

impl ApiError {
    pub(super) fn read(text: String, retry_after: Option<Duration>) -> Option<Self> {
        #[derive(Deserialize)]
        struct Envelope {
            error: ApiError,
        }
        let Envelope { error } = serde_json::from_str(&text).ok()?;
        Some(Self { text, retry_after, ..error })
    }

    /// Validation errors with their locations.
    pub fn faults(&self) -> Vec<Fault> {
        let faults = self.details.get("faults").cloned().unwrap_or_default();
        serde_json::from_value(faults).unwrap_or_default()
    }

    /// Advice that is specific to the command line.
    fn hint(&self) -> &'static str {
        match self.code.as_str() {
            "UNAUTHENTICATED" => "; give a token with --token or ORBIT_TOKEN",
            "NO_LEADER" => ". Nothing was done. If this persists, run `orbit cluster` to see which nodes are down",
            "OVERLOADED" => ". Nothing was done",
            _ => "",
        }
    }
}

impl From<ApiError> for Error {
    fn from(refusal: ApiError) -> Self {
        if refusal.code != "OUTCOME_UNKNOWN" {
            return Self::Refused(Box::new(refusal));
        }
        let execution_id = refusal.details.get("execution_id").and_then(Value::as_str).map(str::to_owned);
        Self::OutcomeUnknown { message: refusal.message, execution_id }
    }
}

impl Error {
    /// True if the request was certainly not applied.
    pub fn had_no_effect(&self) -> bool {
        matches!(
            self,
            Self::Refused(_)
                | Self::Unreachable { .. }
                | Self::Address { .. }
                | Self::Credentials(_)
                | Self::Tls { .. }
        )
    }

    /// True if a retry may succeed.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Refused(refusal) => matches!(refusal.code.as_str(), "NO_LEADER" | "OVERLOADED"),
            Self::Unreachable { .. } | Self::NoResponse { .. } | Self::OutcomeUnknown { .. } => true,
            // A TLS error is retryable, because another node may have a valid certificate.
            Self::Tls { .. } => true,
            Self::NotANode { status, .. } => *status >= 500,
            Self::NotUnderstood { .. } | Self::Address { .. } | Self::Credentials(_) => false,
        }
    }

    /// True if the outcome is unknown or no node was reached.
    pub fn is_unknown(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::NoResponse { .. } | Self::OutcomeUnknown { .. })
    }

    /// The code of a refusal.
    pub fn code(&self) -> Option<&str> {
        match self {
            Self::Refused(refusal) => Some(&refusal.code),
            _ => None,
        }
    }

    /// Retry delay requested by the node.
    pub(super) fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Refused(refusal) => refusal.retry_after,
            _ => None,
        }
    }
}

//! Formats a history event as a line.

use orbit_client as client;
use serde::Deserialize;
use serde_json::value::RawValue;
use workflow::internal::working::Recorded;

use super::event_details::details;
use super::json::members;
use crate::cli::Error;

/// The printed parts of an event.
#[derive(Debug)]
pub(crate) struct Line {
    pub(crate) seq: u64,
    pub(crate) timestamp_ms: u64,
    /// The event's main text, such as `StepScheduled charge attempt=1`.
    pub(crate) text: String,
    /// Extra details, such as a reason, a worker or a time. May be empty.
    pub(crate) details: String,
    pub(crate) end: Option<End>,
}

/// The end of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The execution has finished.
    Finished,
    /// The execution continues as new, in the run with this number.
    Continued(u32),
}

/// Fields of every event, including types that this version does not know.
#[derive(Deserialize)]
struct CommonFields {
    seq: u64,
    timestamp_ms: u64,
    r#type: String,
    #[serde(default)]
    step: Option<String>,
    #[serde(default)]
    run: Option<u32>,
}

/// Events that end a run.
const LAST: [&str; 4] = ["WorkflowCompleted", "WorkflowFailed", "WorkflowCancelled", "WorkflowTimedOut"];

/// Event fields that hold payloads.
const VALUES: [&str; 8] = ["input", "items", "output", "payload", "event", "failure", "result", "error"];

impl Line {
    pub(crate) fn read(event: &RawValue) -> Result<Self, Error> {
        let common: CommonFields = serde_json::from_str(event.get())
            .map_err(|error| client::Error::NotUnderstood { why: error.to_string() })?;
        // Fall back to the type and step if the event cannot be parsed, because a newer node may write events that this
        // version does not know.
        let (text, details) = match Recorded::from_json(event.get()) {
            Ok(recorded) => (recorded.event.to_string(), details(&recorded)),
            Err(_) => {
                let text = format!("{} {}", common.r#type, common.step.as_deref().unwrap_or_default());
                (text.trim_end().to_owned(), String::new())
            }
        };
        let end = match common.r#type.as_str() {
            "WorkflowContinuedAsNew" => common.run.map(End::Continued),
            name => LAST.contains(&name).then_some(End::Finished),
        };
        Ok(Self { seq: common.seq, timestamp_ms: common.timestamp_ms, text, details, end })
    }
}

/// The payload fields of an event, in order, each as JSON.
pub(crate) fn values(event: &RawValue) -> Result<Vec<(String, String)>, Error> {
    let members = members(event.get()).map_err(|error| client::Error::NotUnderstood { why: error.to_string() })?;
    let values = members.into_iter().filter(|(name, _)| VALUES.contains(&&**name));
    Ok(values.map(|(name, value)| (name.into_owned(), value.get().to_owned())).collect())
}

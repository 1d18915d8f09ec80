//! The report of a test case.

use std::fmt;

use crate::event::working::Event;
use crate::value::Payload;

/// Maximum characters of a value shown next to an event line.
const VALUE_MAX: usize = 120;

/// The result of one case.
#[derive(Clone, Debug)]
pub struct Report {
    /// The case's name.
    pub name: String,
    /// Unmet expectations. Empty if the case passed.
    pub differences: Vec<Difference>,
    /// Possible mistakes that do not fail the case.
    pub notes: Vec<String>,
    /// The events of all executions, in the order of recording.
    pub timeline: Vec<TimelineEvent>,
    /// Number of events in the last run of the checked execution.
    pub events: usize,
    /// The time at which the checked execution's last run ended, in ms since the case began. If it is still running,
    /// the last simulated time.
    pub simulated_ms: u64,
}

impl Report {
    /// True if all expectations were met.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.differences.is_empty()
    }
}

/// An event of the timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineEvent {
    /// Time since the case began, ms.
    pub at_ms: u64,
    /// The event's execution.
    pub execution_id: String,
    /// The event as one line of text, in the form `Type step details…`.
    pub line: String,
    /// The event's truncated input, output or error message, if any. It is not part of `line`.
    pub values: String,
}

/// Input or output of an event, or the message of its error.
pub(super) fn values(event: &Event) -> String {
    let payload = |name: &str, value: &Payload| format!("{name}={}", truncate(value.as_str()));
    let message = |message: &str| if message.is_empty() { String::new() } else { format!("message={message:?}") };
    match event {
        Event::WorkflowCreated(e) => payload("input", &e.input),
        Event::StepScheduled(e) => e.input.as_ref().map_or_else(String::new, |input| payload("input", input)),
        Event::StepSucceeded(e) => e.output.as_ref().map_or_else(String::new, |output| payload("output", output)),
        Event::WorkflowCompleted(e) => payload("output", &e.output),
        Event::StepAttemptFailed(e) => message(&truncate(&e.error.message)),
        Event::StepFailed(e) => message(&truncate(&e.error.message)),
        Event::StepSuspended(e) => message(&truncate(&e.error.message)),
        Event::CompensationFailed(e) => message(&truncate(&e.error.message)),
        Event::WorkflowFailed(e) => message(&truncate(&e.error.message)),
        _ => String::new(),
    }
}

fn truncate(text: &str) -> String {
    match text.char_indices().nth(VALUE_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

impl fmt::Display for TimelineEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { at_ms, execution_id, line, .. } = self;
        write!(f, "{:>9}.{:03}s {execution_id} {line}", at_ms / 1_000, at_ms % 1_000)
    }
}

/// An unmet expectation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// Name of the expectation.
    pub what: String,
    /// The expected value.
    pub expected: String,
    /// The actual value.
    pub came: String,
    /// The most similar lines of the timeline.
    pub near: Vec<TimelineEvent>,
}

impl Difference {
    pub(super) fn new(what: impl Into<String>, expected: impl Into<String>, actual: impl Into<String>) -> Self {
        Self { what: what.into(), expected: expected.into(), came: actual.into(), near: Vec::new() }
    }

    pub(super) fn near(mut self, near: Vec<TimelineEvent>) -> Self {
        self.near = near;
        self
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: expected {}, came {}", self.what, self.expected, self.came)?;
        if !self.near.is_empty() {
            f.write_str("\n  nearest:")?;
        }
        for moment in &self.near {
            write!(f, "\n  {moment}")?;
        }
        Ok(())
    }
}

//! Formats an event as one line, for test cases and terminals (L15).

use std::fmt;

use super::TaskError;
use crate::event::working::Event;
use crate::key::Key;

/// Formats the event as `Type step details…`. The root block's empty key prints as `(workflow)`.
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        if let Some(step) = self.step() {
            write!(f, " {step}")?;
        }
        let details = self.details();
        if details.is_empty() { Ok(()) } else { write!(f, " {details}") }
    }
}

/// Defines `step` for the released and the working `Event`.
macro_rules! events_with_step {
    ($($released:ident)* @newer $($newer:ident)*) => {
        events_with_step!(crate::event::Event: $($released)*);
        events_with_step!(Event: $($released)* $($newer)*);
    };
    ($event:ty: $($name:ident)*) => {
        impl $event {
            /// The key of the event's unit, block or timer. The empty key is the workflow.
            #[must_use]
            pub fn step(&self) -> Option<&Key> {
                match self {
                    $(Self::$name(event) => Some(&event.step),)*
                    _ => None,
                }
            }
        }
    };
}

events_with_step! {
    StepOpened StepFanOut StepScheduled StepSkipped StepDispatched StepSucceeded StepAttemptFailed
    StepAttemptUncertain RetryScheduled StepFailed StepSuspended StepCancelled StepClosing TimerStarted TimerFired
    SignalConsumed StaleResultIgnored CompensationStarted CompensationFailed CompensationCompleted HandlerStarted
    HandlerFinished
    @newer
    StepAdded ItemCorrected SignalReturned ResultReleased
}

impl Event {
    fn details(&self) -> String {
        match self {
            Self::StepScheduled(e) if e.redelivery => format!("attempt={} redelivery", e.attempt),
            Self::StepScheduled(e) => format!("attempt={}", e.attempt),
            Self::StepOpened(e) if e.attempt > 1 => format!("attempt={}", e.attempt),
            Self::StepFailed(e) => format!("{} handled={}", e.error.code, e.handled),
            Self::StepAttemptFailed(e) if e.unknown => format!("{} unknown", e.error.code),
            Self::StepAttemptFailed(e) => e.error.code.clone(),
            Self::StepSuspended(e) => e.error.code.clone(),
            Self::CompensationFailed(e) => e.error.code.clone(),
            Self::StepAttemptUncertain(e) => e.reason.as_str().to_owned(),
            Self::StepClosing(e) => e.reason.as_str().to_owned(),
            Self::CompensationStarted(e) => join(&e.steps),
            Self::StepFanOut(e) => format!("{} items", e.items.len()),
            Self::RetryScheduled(e) => format!("next={}", e.next_attempt),
            Self::SignalReceived(e) => e.signal.clone(),
            Self::SignalConsumed(e) => format!("signal_seq={}", e.signal_seq),
            Self::SignalReturned(e) => format!("signal_seq={}", e.signal_seq),
            Self::StaleResultIgnored(e) => e.outcome.as_str().to_owned(),
            Self::HandlerFinished(e) => code(e.error.as_ref()),
            Self::WorkflowCreated(e) => format!("run={}", e.run),
            Self::WorkflowRedriven(e) => format!("{} {}", e.action.as_str(), join(&e.steps)),
            Self::WorkflowContinuedAsNew(e) => format!("run={}", e.run),
            Self::CancelRequested(e) if e.force => "force".to_owned(),
            Self::WorkflowFailed(e) => format!("{} compensation={}", e.error.code, e.compensation.as_str()),
            Self::WorkflowCancelled(e) => format!("compensation={}", e.compensation.as_str()),
            Self::WorkflowTimedOut(e) => format!("compensation={}", e.compensation.as_str()),
            _ => String::new(),
        }
    }
}

fn join(keys: &[Key]) -> String {
    keys.iter().map(|key| &**key).collect::<Vec<_>>().join(" ")
}

fn code(error: Option<&TaskError>) -> String {
    error.map(|error| error.code.clone()).unwrap_or_default()
}

//! Constructors of the events that several rules write.

use crate::event::working::{Event, StepClosing, StepOpened, StepSucceeded, TimerStarted};
use crate::event::{CloseReason, TaskError};
use crate::key::Key;
use crate::value::Payload;

/// A `StepClosing` with an output.
pub(super) fn closing_with_output(key: &str, reason: CloseReason, output: Option<Payload>) -> Event {
    StepClosing { step: Key::from(key), reason, output, error: None }.into()
}

/// A `StepClosing` for a failure, cancellation or timeout.
pub(super) fn closing_unsuccessfully(key: &str, reason: CloseReason, error: Option<TaskError>) -> Event {
    StepClosing { step: Key::from(key), reason, output: None, error }.into()
}

/// A `StepClosing` for a failure.
pub(super) fn closing_failed(key: &str, error: TaskError) -> Event {
    closing_unsuccessfully(key, CloseReason::Failed, Some(error))
}

pub(super) fn succeeded(key: &str, attempt: u32, output: Option<Payload>) -> Event {
    StepSucceeded::new(Key::from(key), attempt.max(1), output).into()
}

pub(super) fn opened(key: &str, attempt: u32) -> Event {
    StepOpened { step: Key::from(key), attempt }.into()
}

pub(super) fn timer(name: impl Into<Key>, fire_at_ms: u64) -> Event {
    TimerStarted { step: name.into(), fire_at_ms }.into()
}

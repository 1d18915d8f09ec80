//! Computes an event's *weight*: the size that it counts towards the limits of batches and histories.

use crate::event::working::Event;
use crate::value::Payload;

impl Event {
    /// The event's weight in bytes: the size of its payloads, plus 100 for the rest.
    #[must_use]
    pub fn weight(&self) -> usize {
        let payload = match self {
            Self::WorkflowCreated(e) => e.input.len(),
            Self::StepFanOut(e) => e.items.iter().map(Payload::len).sum(),
            Self::StepAdded(e) => e.spec.len() + e.input.as_ref().map_or(0, Payload::len),
            Self::ItemCorrected(e) => e.item.as_ref().map_or(0, Payload::len),
            Self::StepScheduled(e) => e.input.as_ref().map_or(0, Payload::len),
            Self::StepSucceeded(e) => e.output.iter().chain(&e.attributes).map(Payload::len).sum(),
            Self::StepClosing(e) => e.output.as_ref().map_or(0, Payload::len),
            Self::SignalReceived(e) => e.payload.len(),
            Self::CompensationStarted(e) => e.steps.iter().map(|key| key.len()).sum(),
            Self::WorkflowCompleted(e) => e.output.len(),
            Self::WorkflowContinuedAsNew(e) => e.input.len(),
            Self::WorkflowRedriven(e) => e.output.iter().chain(&e.input).map(Payload::len).sum(),
            Self::HandlerStarted(e) => e.event.as_ref().map_or(0, Payload::len),
            Self::HandlerFinished(e) => e.result.as_ref().map_or(0, Payload::len),
            Self::StepAttemptFailed(e) => e.error.weight(),
            Self::StepFailed(e) => e.error.weight(),
            Self::StepSuspended(e) => e.error.weight(),
            Self::CompensationFailed(e) => e.error.weight(),
            Self::WorkflowFailed(e) => e.error.weight(),
            _ => 0,
        };
        payload + 100
    }
}

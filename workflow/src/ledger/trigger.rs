//! The events after which a run may have an open item. A healthy run has none of them, so it is never folded.

use super::signals::is_redelivery;
use crate::decide::facts::Facts;
use crate::event::working::Event;
use crate::event::{CloseReason, ResultKind};
use crate::function::unhandled_wait;
use crate::key::{self, ROOT};
use crate::limit_cancel::is_by_limit;

/// True if this event may open an item, at once or when a closing ends. `facts` are those after its batch.
#[must_use]
pub fn may_open_item(event: &Event, facts: &Facts<'_>) -> bool {
    let has_doubt = |key: &str| facts.unit(key).is_some_and(|unit| unit.unknown);
    let has_signal = |scope: &str| {
        let mut units = std::iter::once_with(|| facts.state.units.under(scope)).flatten();
        !facts.definition.signals.is_empty()
            && scope != ROOT
            && (key::signal_of_handler(scope).is_some() || units.any(|(_, unit)| !unit.taken.is_empty()))
    };
    let is_container = |key: &str| facts.unit(key).is_some_and(|unit| unit.idempotency_key.is_none());
    match event {
        Event::CompensationFailed(_) | Event::WorkflowRedriven(_) => true,
        Event::CancelRequested(event) => event.force,
        Event::WorkflowCancelled(_) => {
            !facts.definition.signals.is_empty() && facts.state.head.cancel.as_deref().is_some_and(is_by_limit)
        }
        Event::WorkflowCompleted(event) => event.unconsumed_signals > 0 && !facts.extras.functions.is_empty(),
        Event::StaleResultIgnored(event) => event.outcome == ResultKind::Success,
        Event::StepAttemptFailed(event) => event.error.has_left_work(),
        Event::StepFailed(_) | Event::StepCancelled(_) => {
            event.step().is_some_and(|step| has_doubt(step) || is_container(step) && has_signal(step))
        }
        Event::StepClosing(event) if event.reason == CloseReason::Deadline => !is_container(&event.step),
        Event::StepClosing(event) => {
            event.reason.is_bad() && (key::is_handler_path(&event.step) || has_signal(&event.step))
        }
        Event::StepAdded(event) => unhandled_wait(event).is_some(),
        Event::SignalReceived(event) => {
            is_redelivery(event.dedup_id.as_deref())
                || facts.state.closing(ROOT).is_some_and(|closing| closing.reason.is_bad())
        }
        _ => false,
    }
}

//! Begins the run that follows a `continue_as_new` (L10).
//!
//! The step checks that the next run can begin, while it can still fail. Once the root has closed, no step is left to
//! fail, so the next run always begins.

use std::sync::Arc;

use super::Command;
use crate::command::run::{Batch, Run};
use crate::command::start::StartRun;
use crate::contract::ValueFault;
use crate::decide::creation::{NextDefinition, accept_input, check_size};
use crate::definition::extras::LoadedDefinition;
use crate::event::TaskError;
use crate::event::working::{Event, TimerStarted, WorkflowCreated, WorkflowStarted};
use crate::state::Execution;
use crate::state::delay::{START_TIMER, waits_to_start};

/// Checks that a log entry can hold the creation of a run, given its first batch.
///
/// # Errors
/// `PAYLOAD_TOO_LARGE`.
pub fn check_creation(first: &Batch) -> Result<(), TaskError> {
    match first.events.first().map(|recorded| &recorded.event) {
        Some(Event::WorkflowCreated(created)) => check_size(&created.input, created.attributes.values()),
        _ => Ok(()),
    }
}

/// True if a run is still receiving the signals of the run before it.
#[must_use]
pub fn is_carrying_signals(state: &Execution) -> bool {
    state.head.run > 1 && waits_to_start(state) && !state.timer_runs(START_TIMER)
}

impl Run {
    /// Lets `continue_as_new` pass an input that fits only the attributes of the next run's version.
    pub fn set_next_definition(&mut self, lookup: impl Fn() -> Option<Arc<LoadedDefinition>> + Send + Sync + 'static) {
        self.next_definition = Some(NextDefinition(Box::new(lookup)));
    }

    /// Like [`begin`](Self::begin) for a [next run](super::Start::next_run), but writes only one batch. Repeat it
    /// with the same `next` while [`is_carrying_signals`] holds. Also returns the faults despite which the run begins.
    pub fn begin_next(&mut self, at_ms: u64, next: &StartRun) -> (Batch, Vec<ValueFault>) {
        let start = &next.start;
        let (mut context, mut faults) = (self.context(at_ms), Vec::new());
        if context.state().head.seq == 0 {
            let input = accept_input(context.definition(), next.rules, start.input.clone()).unwrap_or_else(|found| {
                faults = found;
                start.input.clone()
            });
            let (attributes, omitted) = start.attributes(&context.run.facts(context.now_ms), &input, None);
            faults.extend(omitted);
            context.emit(WorkflowCreated { input, attributes, ..next.event(&context) });
        }
        for index in context.state().head.unconsumed_signals as usize..start.carried.len() {
            if context.is_full() {
                return (Batch { events: context.events, unfinished: true }, faults);
            }
            next.record_carried(index, &mut context);
        }
        if context.run.needs_admission && start.cancel.is_none() {
            context.emit(TimerStarted { step: START_TIMER.into(), fire_at_ms: context.now_ms });
        } else {
            context.emit(WorkflowStarted {});
        }
        if let Some(cancel) = &start.cancel {
            // A run that has just started refuses no cancel.
            let _ = super::Cancel { reason: cancel.reason.clone(), ..*cancel }.decide(&mut context);
        }
        (Batch { events: context.events, unfinished: true }, faults)
    }
}

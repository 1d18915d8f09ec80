//! The payloads of each event and row. Their order is part of the stored format and must not change.

use crate::event::working::{Event, Recorded};
use crate::event::{Failure, TaskError};
use crate::state::{Closing, ConsumedSignal, Dispatch, Handler, Head, Signal, Timer, Undo, UndoList, Unit};
use crate::value::Payload;

/// An event, a row or a part of one.
pub trait HasPayloads {
    /// Visits the payloads that are present.
    fn visit_payloads(&mut self, _visit: &mut dyn FnMut(&mut Payload)) {}

    /// The consumed signals, if this is a unit.
    fn consumed_signals(&mut self) -> Option<&mut Vec<ConsumedSignal>> {
        None
    }
}

impl HasPayloads for Payload {
    fn visit_payloads(&mut self, visit: &mut dyn FnMut(&mut Payload)) {
        visit(self);
    }
}

impl<T: HasPayloads> HasPayloads for Option<T> {
    fn visit_payloads(&mut self, visit: &mut dyn FnMut(&mut Payload)) {
        self.iter_mut().for_each(|part| part.visit_payloads(visit));
    }
}

impl<T: HasPayloads> HasPayloads for Vec<T> {
    fn visit_payloads(&mut self, visit: &mut dyn FnMut(&mut Payload)) {
        self.iter_mut().for_each(|part| part.visit_payloads(visit));
    }
}

impl HasPayloads for Unit {
    fn visit_payloads(&mut self, visit: &mut dyn FnMut(&mut Payload)) {
        self.input.visit_payloads(visit);
        self.output.visit_payloads(visit);
        self.error.visit_payloads(visit);
        self.last_output.visit_payloads(visit);
        self.taken.visit_payloads(visit);
    }

    fn consumed_signals(&mut self) -> Option<&mut Vec<ConsumedSignal>> {
        Some(&mut self.taken)
    }
}

impl HasPayloads for Dispatch {}
impl HasPayloads for String {}
impl HasPayloads for Timer {}
impl HasPayloads for Undo {}
impl HasPayloads for UndoList {}

macro_rules! structs {
    ($($name:ident { $($field:ident),* })*) => {$(
        impl HasPayloads for $name {
            fn visit_payloads(&mut self, visit: &mut dyn FnMut(&mut Payload)) {
                $(self.$field.visit_payloads(visit);)*
            }
        }
    )*};
}

structs! {
    Recorded { event }
    TaskError { details }
    Failure { details }
    Head { input, output, error }
    ConsumedSignal { payload }
    Closing { output, error }
    Handler { event, failure }
    Signal { payload }
}

macro_rules! events {
    ($($name:ident { $($field:ident),* })*) => {
        impl HasPayloads for Event {
            fn visit_payloads(&mut self, visit: &mut dyn FnMut(&mut Payload)) {
                match self {
                    $(Self::$name(event) => { $(event.$field.visit_payloads(visit);)* })*
                    _ => {}
                }
            }
        }
    };
}

events! {
    WorkflowCreated { input }
    StepFanOut { items }
    StepAdded { input }
    ItemCorrected { item }
    StepScheduled { input }
    StepSucceeded { output, attributes }
    StepAttemptFailed { error }
    StepFailed { error }
    StepSuspended { error }
    StepClosing { output, error }
    SignalReceived { payload }
    CompensationFailed { error }
    HandlerStarted { event, failure }
    HandlerFinished { result, error }
    WorkflowRedriven { output, input }
    WorkflowCompleted { output }
    WorkflowFailed { error }
    WorkflowContinuedAsNew { input }
}

//! Durable functions. Their code does not run: its recorded entries are responses to the call of an activation.

use super::simulation::Simulation;
use crate::event::CloseReason;
use crate::event::working::Event;
use crate::function::spec::{AddedKind, StepSpec};
use crate::function::{function_of, is_added, is_discard};
use crate::key::{self, Key};
use crate::state::run_state::RunState;
use crate::state::{Status, Unit};

/// The activation whose code has caused the event, which follows `state`.
pub(super) fn author<'s>(state: &'s RunState, event: &Event) -> Option<&'s Key> {
    let step = event.step()?;
    let activation = &state.current_activation(function_of(step)?)?.unit;
    let is_entry = match event {
        Event::StepAdded(_) | Event::ResultReleased(_) => true,
        // A closing that is in progress returns signals by itself.
        Event::SignalReturned(_) => {
            key::chain(step).all(|at| state.closing(at).is_none() || state.unit(at).is_some_and(Unit::is_resolved))
        }
        Event::StepFailed(_) => step == activation || state.unit(step)?.status == Status::Succeeded,
        Event::StepClosing(closing) if is_added(step) => match (closing.reason, state.tables.added_kind(step)?) {
            (CloseReason::Cancelled, _) => closing.error.is_some(),
            (CloseReason::Done | CloseReason::Failed, kind) => match kind {
                AddedKind::Repeat => key::last_segment(step).iteration.is_some(),
                AddedKind::Race => state.progress(step).is_none_or(|progress| progress.resolved == 0),
                kind => kind == AddedKind::Scope,
            },
            _ => false,
        },
        _ => false,
    };
    is_entry.then_some(activation)
}

impl Simulation<'_> {
    /// Repeats an entry, if the candidate's run has reached its scope.
    pub(super) fn apply_entry(&mut self, event: &Event) {
        let (facts, Some(step)) = (self.facts_and_queue().0, event.step()) else { return };
        if matches!(event, Event::ResultReleased(_)) {
            if self.state.is_held(step) {
                self.emit(event.clone());
            }
            return;
        }
        if is_discard(event) {
            if facts.unit(step).is_some_and(|unit| unit.status == Status::Succeeded) {
                self.emit(event.clone());
            }
            return;
        }
        let (open, refusal) = match (event, facts.function(step)) {
            (Event::StepAdded(added), Some((_, contract))) => {
                (key::unit_of(key::parent(step)), StepSpec::parse(added.spec.as_str(), &contract.uses).err())
            }
            _ => (&**step, None),
        };
        if facts.is_stopped(step) || facts.unit(open).is_none_or(|unit| unit.is_resolved()) {
            return;
        }
        if refusal.is_none() {
            return self.emit(event.clone());
        }
        self.report.add("refused", Some(step), "would now refuse the step {}", || refusal);
        self.barrier = Some(0);
    }

    /// True for an `await` of the document or of a function.
    pub(super) fn awaits(&self, key: &str) -> bool {
        self.candidate.awaits(key) || self.state.tables.added_kind(key) == Some(AddedKind::Await)
    }
}

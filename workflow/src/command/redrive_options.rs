//! A redrive that also corrects the run's input, or ends running attempts (L10).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::recovery::Recovery;
use super::redrive::resolved_output;
use super::{Redrive, Refusal};
use crate::decide::facts::Facts;
use crate::event::TaskError;
use crate::event::working::{Event, StepAttemptFailed, WorkflowRedriven};
use crate::key::{self, Key};
use crate::value::Payload;

/// The error code of an attempt that an operator has ended.
const ATTEMPT_ENDED: &str = "ATTEMPT_ENDED";

/// The options that [`Redrive`] lacks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RedriveOptions {
    /// Replaces the run's input.
    pub input: Option<Payload>,
    /// Allows that input to change the compensation of work that has begun.
    pub change_compensations: bool,
    /// Ends the running attempts of the named units first, with an unknown outcome.
    pub end_attempt: bool,
}

impl RedriveOptions {
    /// True for a plain redrive.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The events of the redrive. `facts` has the new input.
    pub(super) fn events(
        &self,
        mut redrive: Redrive,
        facts: &Facts<'_>,
        revised: &BTreeSet<String>,
    ) -> Result<Vec<Event>, Refusal> {
        let ended = if self.end_attempt { end_attempts(&mut redrive, facts) } else { Vec::new() };
        let has_others = ended.is_empty() || redrive.steps.as_ref().is_none_or(|steps| !steps.is_empty());
        let mut events = if has_others { Recovery::Redrive(redrive).events(facts, revised)? } else { Vec::new() };
        events.splice(..0, ended);
        if let Some(input) = facts.new_input.cloned() {
            match events.iter_mut().find(|event| matches!(event, Event::WorkflowRedriven(_))) {
                Some(Event::WorkflowRedriven(first)) => first.input = Some(input),
                _ => return Err(Refusal::NotRedrivable("a step that a function has added keeps its input")),
            }
        }
        Ok(events)
    }
}

/// Takes the units that a worker holds out of `redrive`, and returns their events. A closing step has its own timer.
fn end_attempts(redrive: &mut Redrive, facts: &Facts<'_>) -> Vec<Event> {
    let attempt = |key: &Key| {
        let is_live = !facts.state.is_over() && (key::is_undo(key) || !facts.is_stopped(key));
        facts.unit(key).filter(|unit| is_live && unit.token.is_some()).map(|unit| unit.attempt)
    };
    let named = redrive.steps.iter_mut().flat_map(|steps| steps.extract_if(.., |key| attempt(key).is_some()));
    let steps = Vec::from_iter(BTreeSet::from_iter(named));
    let error = TaskError::permanent(ATTEMPT_ENDED, "an operator has ended the attempt");
    let fail = |key: &Key| {
        Some(
            StepAttemptFailed { step: key.clone(), attempt: attempt(key)?, error: error.clone(), unknown: true }.into(),
        )
    };
    let mut events: Vec<Event> = steps.iter().filter_map(fail).collect();
    if !steps.is_empty() {
        let action = redrive.action;
        let output = resolved_output(action, redrive.output.clone());
        events.push(WorkflowRedriven { action, output, ..WorkflowRedriven::retry(steps) }.into());
    }
    events
}

/// True for the event with which an operator ends an attempt.
pub(crate) fn is_ended_attempt(event: &Event) -> bool {
    matches!(event, Event::StepAttemptFailed(failed) if failed.error.code == ATTEMPT_ENDED)
}

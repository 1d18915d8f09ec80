//! A redrive that also corrects the run's input, or ends running attempts (L10).

use std::collections::{BTreeSet, HashSet};

use serde::{Deserialize, Serialize};

use super::recovery::Recovery;
use super::redrive::{resolved_output, retried};
use super::{Redrive, Refusal};
use crate::decide::creation::next_attributes;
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

    /// Checks that the new input of `facts` fits the work that has begun.
    pub(super) fn check_input(&self, facts: &Facts<'_>, events: &[Event]) -> Result<(), String> {
        let retried: HashSet<&Key> = retried(events).collect();
        for (key, unit) in facts.state.units.iter() {
            let is_open = !unit.is_resolved() || retried.contains(key);
            if is_open && unit.opened {
                facts.check_open_unit(key)?;
            }
            // A redrive removes a unit that never began, which is then decided again.
            if !key::is_handler(key) && (!is_open || unit.opened || unit.attempt > 0 || !retried.contains(key)) {
                facts.check_decisions(key, is_open)?;
            }
            let keeps_call = is_open && (unit.opened || unit.work.is_some() && !retried.contains(key));
            if !self.change_compensations && (keeps_call || unit.happened() || unit.is_in_flight()) {
                facts.check_compensation_input(key)?;
            }
        }
        Ok(())
    }
}

/// Warnings about what keeps the old input, although `facts` has a new one.
pub(super) fn input_warnings(facts: &Facts<'_>, events: &[Event]) -> Vec<String> {
    let Some((old, new)) = facts.state.head.input.as_ref().zip(facts.new_input) else { return Vec::new() };
    let retried: HashSet<&Key> = retried(events).collect();
    let kept = facts.state.units.iter().filter(|(key, unit)| !retried.contains(key) || unit.fan_out.is_some());
    let [old, new] = [old, new].map(|input| next_attributes(facts, input).0);
    let attributes = (old != new).then(|| "the search attributes keep their values from the old input".to_owned());
    facts.outdated_steps(kept.map(|(key, _)| key)).into_iter().chain(attributes).collect()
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

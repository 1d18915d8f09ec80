//! Compares the candidate's decisions with the recorded ones, unit by unit. Their order is not compared.

use std::collections::HashSet;

use super::report::{bare, change, is_same, payload_change, subject};
use super::simulation::Simulation;
use crate::definition::Step;
use crate::event::TaskError;
use crate::event::working::Event;
use crate::function::function_of;
use crate::key::{self, Key};
use crate::state::{Execution, Head, RunStatus, Status, Unit};
use crate::value::Payload;

impl Simulation<'_> {
    /// Compares an event before it is applied. `outcome` is the unit that it resolves or suspends.
    pub(super) fn compare(&mut self, event: &Event, outcome: Option<&Key>) {
        if let Some(key) = outcome {
            return self.compare_outcome(key, event);
        }
        let begins_unit = |key: &&Key| match event {
            Event::StepOpened(_) | Event::StepFanOut(_) => true,
            // Only a sleep's timer has the key of its step. Other timers have a prefix, an iteration or an open unit.
            Event::TimerStarted(_) => key::step_of(bare(key)).len() == key.len(),
            _ => false,
        };
        if let Some(key) = event.step().filter(begins_unit).filter(|key| self.is_new(key)) {
            self.report_added(key, None);
        }
    }

    fn is_new(&self, key: &Key) -> bool {
        match self.recording.outcomes.get(key) {
            Some(outcomes) => outcomes.iter().all(|event| matches!(event, Event::StepSkipped(_))),
            None => self.recording.state.unit(key).is_none(),
        }
    }

    pub(super) fn report_added(&mut self, key: &Key, input: Option<&Payload>) {
        let has_others = self.is_new(key) && self.recorded_subjects.contains(&subject(key));
        let message = if has_others { "would now run other units of {}" } else { "would now run {}" };
        self.report.add("added", Some(key), message, || input.map(|input| format!("input {input}")));
    }

    fn compare_outcome(&mut self, key: &Key, event: &Event) {
        let recording = self.recording;
        let recorded = recording.outcomes.get(key).map_or(&[][..], Vec::as_slice);
        if recorded.iter().any(|before| is_same_outcome(before, event)) {
            return;
        }
        let (kind, message) = match (event, recorded.last()) {
            (Event::StepSkipped(_) | Event::StepCancelled(_), _) if self.is_new(key) => return,
            (Event::StepSucceeded(_), _) if self.is_new(key) => return self.report_added(key, None),
            (Event::StepSucceeded(after), Some(Event::StepSucceeded(before))) => {
                let detail = || payload_change(before.output.as_ref()?, after.output.as_ref()?);
                return self.report.add("output", Some(key), "would now get a different output from {}", detail);
            }
            (Event::StepSkipped(_), _) => ("skipped", "would now skip {}"),
            (Event::StepSucceeded(_), _) => ("outcome", "would now complete {}"),
            (Event::StepCancelled(_), _) => ("outcome", "would now cancel {}"),
            (Event::StepSuspended(_), _) => ("outcome", "would now suspend {}"),
            (Event::StepFailed(failed), _) if failed.handled => ("outcome", "would now continue after a failure of {}"),
            _ => ("outcome", "would now fail at {}"),
        };
        let before = || recorded.last().map_or_else(|| "no outcome".to_owned(), |before| describe(before));
        self.report.add(kind, Some(key), message, || change(&before(), &describe(event)));
    }

    /// Reports what the recorded run did and the candidate did not.
    pub(super) fn compare_end(&mut self) {
        let (recording, state) = (self.recording, std::mem::take(&mut self.state));
        let subjects: HashSet<_> = started(&state).map(|(key, _)| subject(key)).collect();
        let mut unreached = None;
        for (key, before) in started(&recording.state) {
            if let Some(after) = state.unit(key) {
                self.compare_unit(key, before, after, &state.head);
            } else if self.is_dropped(key, &state) {
                let has_others = subjects.contains(&subject(key));
                let message =
                    if has_others { "would no longer run some units of {}" } else { "would no longer run {}" };
                self.report.add("removed", Some(key), message, || None);
            } else if unreached.is_none_or(|(since, _)| before.since < since) {
                unreached = Some((before.since, key));
            }
        }
        if self.barrier.is_none() {
            self.compare_result(&recording.state.head, &state.head);
        }
        if let Some((_, key)) = unreached.filter(|_| self.report.differences.is_empty()) {
            self.report.add("waiting", Some(key), "would not yet have started {}", || None);
        }
    }

    /// True if the candidate will never have this unit, and no skipped or missing container accounts for that.
    fn is_dropped(&self, key: &str, state: &Execution) -> bool {
        let has_ended = state.is_over() && self.barrier.is_none();
        if let Some(function) = function_of(bare(key)) {
            return has_ended && state.unit(key::unit_of(function)).is_some_and(|unit| unit.opened);
        }
        let step = self.candidate.step_named(subject(key).1);
        if key::is_undo(key) {
            return has_ended || step.is_none_or(|step| step.compensate.is_none());
        }
        let container = key::enclosing(key).map(key::unit_of).filter(|at| !at.is_empty() && !key::is_handler_path(at));
        match container.map(|at| state.unit(at).map(|unit| unit.status)) {
            Some(None | Some(Status::Skipped)) => false,
            Some(Some(Status::Succeeded)) => true,
            _ => has_ended || step.is_none(),
        }
    }

    fn compare_unit(&mut self, key: &Key, before: &Unit, after: &Unit, head: &Head) {
        if self.barrier.is_some() {
            return;
        }
        let calls = self.recording.calls.get(&**key).map_or(0, Vec::len);
        let is_leaf =
            after.fan_out.is_none() && self.candidate.step_named(subject(key).1).and_then(Step::block).is_none();
        let is_stuck = matches!(after.status, Status::Failed | Status::Suspended);
        if is_stuck && self.calls.get(key).is_some_and(|used| *used < calls) {
            let detail = || change(&before.attempt.to_string(), &after.attempt.to_string());
            self.report.add("attempts", Some(key), "would now make fewer attempts at {}", detail);
        } else if after.status == Status::Succeeded && calls > 0 && after.work.is_none() {
            self.report.add("removed", Some(key), "would no longer make the call of {}", || None);
        } else if before.is_resolved()
            && !after.is_resolved()
            && !is_stuck
            && is_leaf
            && head.status == RunStatus::Running
        {
            self.report.add("waiting", Some(key), "would still wait at {}", || None);
        } else if before.status == Status::Suspended && !after.is_resolved() && !is_stuck {
            self.report.add("outcome", Some(key), "would no longer suspend {}", || None);
        }
    }

    fn compare_result(&mut self, before: &Head, after: &Head) {
        let code = |head: &Head| head.error.as_ref().map(|error| error.code.clone());
        if before.status != after.status || code(before) != code(after) {
            let message = match after.status {
                RunStatus::Running => "would still be open",
                RunStatus::Completed => "would now complete",
                RunStatus::Failed if before.status == RunStatus::Failed => "would now fail with a different error",
                RunStatus::Failed => "would now fail",
                RunStatus::Cancelled => "would now be cancelled",
                RunStatus::TimedOut => "would now time out",
                RunStatus::Continued => "would now continue as new",
            };
            let text = |head: &Head| with_error(head.status.as_str(), head.error.as_ref());
            self.report.add("status", None, message, || change(&text(before), &text(after)));
        } else if let (Some(old), Some(new)) = (&before.output, &after.output)
            && !is_same(old, new)
        {
            let message = match after.status {
                RunStatus::Continued => "would now continue with a different input",
                _ => "would now return a different result",
            };
            self.report.add("result", None, message, || payload_change(old, new));
        }
    }
}

/// The units that were not skipped.
pub(super) fn started(state: &Execution) -> impl Iterator<Item = (&Key, &Unit)> {
    state.units.iter().filter(|(_, unit)| unit.status != Status::Skipped)
}

/// True if both events have the same outcome. Errors are compared by code, because messages quote the document.
fn is_same_outcome(before: &Event, after: &Event) -> bool {
    match (before, after) {
        (Event::StepSucceeded(before), Event::StepSucceeded(after)) => match (&before.output, &after.output) {
            (Some(before), Some(after)) => is_same(before, after),
            (before, after) => before == after,
        },
        (Event::StepFailed(before), Event::StepFailed(after)) if before.handled != after.handled => false,
        _ => before.name() == after.name() && error(before).map(|e| &e.code) == error(after).map(|e| &e.code),
    }
}

fn error(event: &Event) -> Option<&TaskError> {
    match event {
        Event::StepFailed(event) => Some(&event.error),
        Event::StepSuspended(event) => Some(&event.error),
        Event::CompensationFailed(event) => Some(&event.error),
        _ => None,
    }
}

fn describe(outcome: &Event) -> String {
    let status = match outcome {
        Event::StepSucceeded(_) => "succeeded",
        Event::StepSkipped(_) => "skipped",
        Event::StepCancelled(_) => "cancelled",
        Event::StepSuspended(_) => "suspended",
        Event::StepFailed(failed) if failed.handled => "continued",
        _ => "failed",
    };
    with_error(status, error(outcome))
}

fn with_error(status: &str, error: Option<&TaskError>) -> String {
    match error {
        Some(error) if error.message.is_empty() => format!("{status} ({})", error.code),
        Some(error) => format!("{status} ({}: {})", error.code, error.message),
        None => status.to_owned(),
    }
}

//! Summarises events as one sentence per step and kind of consequence.

use std::collections::{BTreeMap, BTreeSet};

use crate::command::idempotency::DispatchedUnits;
use crate::command::redrive_options::is_ended_attempt;
use crate::decide::{Action, Role};
use crate::function::{is_activation, step_name};
use crate::key::{self, COMPENSATE, Key};
use crate::state::Status;
use crate::working::{Event, Facts, Recorded, StepScheduled};

/// One consequence of a command, for all units of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    /// A stable name, such as `compensate`.
    pub kind: &'static str,
    /// The step's id, unless the effect concerns the whole run.
    pub step: Option<String>,
    /// The number of units.
    pub count: u64,
    /// A predicate without the count, such as "skips `ship`".
    pub message: String,
}

#[derive(Default)]
pub(super) struct Effects {
    list: Vec<Effect>,
    positions: BTreeMap<String, usize>,
    dispatched: DispatchedUnits,
    /// The units whose compensation is already in `list`.
    compensated: BTreeSet<Key>,
}

impl Effects {
    /// Adds the effect of an event. `facts` is the state after the event's batch. `is_later` is true if the event
    /// depends on results that the preview has assumed.
    pub(super) fn add(&mut self, facts: &Facts<'_>, recorded: &Recorded, is_later: bool) {
        let end = match &recorded.event {
            Event::WorkflowCompleted(_) => "completes the execution".to_owned(),
            Event::WorkflowFailed(event) => format!("fails the execution with {}", event.error.code),
            Event::WorkflowCancelled(_) => "ends the execution as cancelled".to_owned(),
            Event::WorkflowTimedOut(_) => "ends the execution as timed out".to_owned(),
            Event::WorkflowContinuedAsNew(_) => "continues in a new run".to_owned(),
            Event::SignalReceived(event) if facts.state.signals.contains(&recorded.seq) => {
                return self.push("buffer", None, format!("buffers the signal `{}`", event.signal));
            }
            Event::CompensationStarted(event) => {
                return event.steps.iter().for_each(|key| self.add_compensation(facts, key));
            }
            // A redrive of a compensation releases the rest of a list that was recorded before the preview.
            Event::StepScheduled(StepScheduled { step, attempt: 1, redelivery: false, .. })
                if let Some(key) = step.strip_prefix(COMPENSATE) =>
            {
                return self.add_compensation(facts, key);
            }
            event => return self.add_step(facts, event, is_later),
        };
        self.push("end", None, end);
    }

    fn add_compensation(&mut self, facts: &Facts<'_>, key: &str) {
        if !self.compensated.insert(Key::from(key)) {
            return;
        }
        let id = step_name(key);
        let with = receiver(facts.compensation(key).map(Action::of_undo));
        let is_sure = facts.unit(key).is_none_or(|unit| !unit.unknown);
        let doubt = if is_sure { "" } else { ", because it may have taken effect" };
        self.push("compensate", Some(id), format!("compensates `{id}`{with}{doubt}"));
    }

    fn add_step(&mut self, facts: &Facts<'_>, event: &Event, is_later: bool) {
        let Some(key) = event.step() else { return };
        let path = key.strip_prefix(COMPENSATE).unwrap_or(key);
        let Some(step) = facts.step(path) else { return };
        let is_compensation = key::is_undo(key) || matches!(event, Event::CompensationFailed(_));
        if is_compensation && is_later {
            return;
        }
        let id = step_name(path);
        let name = match key {
            _ if is_compensation => format!("the compensation of `{id}`"),
            key if is_activation(key) => format!("the code of `{id}`"),
            _ => format!("`{id}`"),
        };
        // A loop needs no effect of its own, because its elements or iterations are reported.
        let is_loop = matches!(facts.role(path), Role::For | Role::Repeat) && facts.unit(key).is_some_and(|u| u.opened);
        let waits = facts.unit(key).is_some_and(|unit| matches!(unit.status, Status::Waiting | Status::Open));
        let (kind, message) = match event {
            ended if is_ended_attempt(ended) => ("cancel", format!("ends the attempt of {name} as an unknown outcome")),
            Event::StepScheduled(StepScheduled { step, attempt: 2.., input: Some(_), .. }) => {
                match self.dispatched.unused_key(step, facts.state) {
                    Some(_) => ("revise", format!("runs {name} with a new input")),
                    None => ("revise", format!("retries {name} with a new input and a new idempotency key")),
                }
            }
            Event::StepScheduled(StepScheduled { attempt: 2.., .. }) => ("run", format!("retries {name}")),
            Event::StepScheduled(_) if !is_compensation => {
                ("run", format!("runs {name}{}", receiver(Action::of_step(step))))
            }
            Event::StepOpened(_) if waits && facts.role(key) == Role::Await => ("wait", format!("waits at {name}")),
            Event::TimerStarted(_) if waits && facts.role(key) == Role::Other => ("wait", format!("sleeps at {name}")),
            Event::SignalConsumed(_) if waits => ("wait", format!("passes a signal to {name}, which keeps waiting")),
            Event::StepSkipped(_) => ("skip", format!("skips {name}")),
            Event::StepSuspended(event) => ("suspend", format!("suspends {name} with {}", event.error.code)),
            _ if is_loop => return,
            Event::StepSucceeded(_) => ("complete", format!("completes {name}")),
            Event::StepFailed(event) => ("fail", format!("fails {name} with {}", event.error.code)),
            Event::CompensationFailed(event) => ("fail", format!("fails {name} with {}", event.error.code)),
            Event::StepCancelled(_) => ("cancel", format!("cancels {name}")),
            _ => return,
        };
        self.push(kind, Some(id), message);
    }

    fn push(&mut self, kind: &'static str, step: Option<&str>, message: String) {
        let position = *self.positions.entry(message.clone()).or_insert(self.list.len());
        match self.list.get_mut(position) {
            Some(effect) => effect.count += 1,
            None => self.list.push(Effect { kind, step: step.map(str::to_owned), count: 1, message }),
        }
    }

    pub(super) fn finish(self) -> Vec<Effect> {
        self.list
    }
}

/// Names what an action calls, unless an expression selects it.
fn receiver(action: Option<Action<'_>>) -> String {
    let (kind, name) = match action {
        Some(Action::Task(task)) => ("task", &task.name),
        Some(Action::Workflow { name, .. }) => ("workflow", name),
        Some(Action::Signal(signal)) => ("signal", &signal.name),
        None => return String::new(),
    };
    let name = name.constant().and_then(|name| name.as_str()).filter(|name| !name.is_empty());
    name.map_or_else(String::new, |name| format!(" with {kind} `{name}`"))
}

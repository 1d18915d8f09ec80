//! Summarises events as one sentence per step and kind of consequence.

use std::collections::{BTreeMap, BTreeSet};

use super::Preview;
use crate::command::idempotency::DispatchedUnits;
use crate::command::redrive_options::is_ended_attempt;
use crate::decide::facts::Facts;
use crate::decide::{Action, Role};
use crate::event::CloseReason;
use crate::event::working::{Event, Recorded, StepScheduled};
use crate::function::{function_of, is_activation, step_name};
use crate::key::{self, COMPENSATE, Key, ROOT};
use crate::state::{Execution, RunStatus, Status, Work};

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

/// Effects in the order of their first occurrence. Equal ones are counted.
#[derive(Default)]
struct EffectList {
    effects: Vec<Effect>,
    positions: BTreeMap<String, usize>,
}

impl EffectList {
    /// Returns the position of the effect.
    fn push(&mut self, kind: &'static str, step: Option<&str>, message: String) -> usize {
        let position = *self.positions.entry(message.clone()).or_insert(self.effects.len());
        match self.effects.get_mut(position) {
            Some(effect) => effect.count += 1,
            None => self.effects.push(Effect { kind, step: step.map(str::to_owned), count: 1, message }),
        }
        position
    }
}

#[derive(Default)]
pub(super) struct Effects {
    list: EffectList,
    abandoned: EffectList,
    dispatched: DispatchedUnits,
    /// The units whose compensation is already in `list`, with the position of the effect that starts it, if any.
    compensated: BTreeMap<Key, Option<usize>>,
    /// The functions that the events concern.
    functions: BTreeSet<Key>,
    /// True between an assumed resume and its first effect.
    is_resuming: bool,
    /// The position of the effect that reports the pause.
    pause: Option<usize>,
}

impl Effects {
    /// Adds the effect of an event. `facts` is the state after the event's batch, at the time up to which timers
    /// are overdue. `is_assumed` is true if the event depends on results that the preview has assumed.
    pub(super) fn add(&mut self, facts: &Facts<'_>, recorded: &Recorded, is_assumed: bool) {
        let end = match &recorded.event {
            Event::WorkflowCompleted(_) => "completes the execution".to_owned(),
            Event::WorkflowFailed(event) => format!("fails the execution with {}", event.error.code),
            Event::WorkflowCancelled(_) => "ends the execution as cancelled".to_owned(),
            Event::WorkflowTimedOut(_) => "ends the execution as timed out".to_owned(),
            Event::WorkflowContinuedAsNew(_) => "continues in a new run".to_owned(),
            Event::SignalReceived(event) if facts.state.signals.contains(&recorded.seq) => {
                self.push("buffer", None, format!("buffers the signal `{}`", event.signal));
                return;
            }
            Event::WorkflowTimeoutReached(_) => {
                self.push("cancel", None, "applies the timeout of the execution, which has passed".to_owned());
                return;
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
            event => return self.add_step(facts, event, is_assumed),
        };
        self.push("end", None, end);
    }

    /// Notes that any further effect waits for a resume.
    pub(super) fn begin_resume(&mut self) {
        self.is_resuming = true;
    }

    pub(super) fn add_closing(&mut self) {
        self.push("wait", None, "keeps the outcome of the execution, which is already closing".to_owned());
    }

    pub(super) fn add_resume(&mut self) {
        self.push("run", None, "resumes the execution".to_owned());
    }

    /// Reports that a closing waits for unit `key`, if that is a child or a compensation that began before the command.
    pub(super) fn add_wait(&mut self, state: &Execution, key: &str) {
        let Some(unit) = state.unit(key).filter(|unit| !unit.is_resolved() && !state.is_over()) else { return };
        let undone = key.strip_prefix(COMPENSATE);
        let id = step_name(undone.unwrap_or(key));
        let is_new = undone.is_some_and(|undone| !self.compensated.contains_key(undone));
        let message = match undone {
            Some(_) if unit.status == Status::Suspended => format!("waits for a redrive of the compensation of `{id}`"),
            Some(_) if is_new => format!("waits for the compensation of `{id}`, which has begun"),
            None if unit.is_in_flight() && matches!(unit.work, Some(Work::Child(_))) => {
                self.abandoned.push(
                    "cancel",
                    Some(id),
                    format!("cancels the child of `{id}` without its compensations"),
                );
                format!("waits for the child of `{id}`, which may run compensations of its own")
            }
            _ => return,
        };
        if is_new {
            self.abandoned.push("skip", Some(id), format!("abandons the compensation of `{id}`, which has begun"));
        }
        self.push("wait", Some(id), message);
    }

    fn add_compensation(&mut self, facts: &Facts<'_>, key: &str) {
        if self.compensated.contains_key(key) {
            return;
        }
        let id = step_name(key);
        let with = receiver(facts.compensation(key).map(Action::of_undo));
        let is_sure = facts.unit(key).is_none_or(|unit| !unit.unknown);
        let doubt = if is_sure { "" } else { ", because it may have taken effect" };
        let position = self.push("compensate", Some(id), format!("compensates `{id}`{with}{doubt}"));
        self.compensated.insert(Key::from(key), Some(position));
        self.abandoned.push("skip", Some(id), format!("skips the compensation of `{id}`{with}"));
    }

    fn add_step(&mut self, facts: &Facts<'_>, event: &Event, is_assumed: bool) {
        let Some(key) = event.step() else { return };
        let path = key.strip_prefix(COMPENSATE).unwrap_or(key);
        self.functions.extend(function_of(path).map(Key::from));
        let Some(step) = facts.step(path) else { return };
        let is_compensation = key::is_undo(key) || matches!(event, Event::CompensationFailed(_));
        if is_compensation && is_assumed && matches!(event, Event::StepSucceeded(_)) {
            return;
        }
        if is_compensation {
            let started = self.compensated.entry(Key::from(path)).or_default();
            // A listed compensation only fails in a preview if it cannot start, so its task is not sent.
            if matches!(event, Event::CompensationFailed(_) | Event::StepSuspended(_))
                && let Some(position) = started.take()
            {
                self.list.effects[position].count -= 1;
            }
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
            // The timer fires before the work is sent.
            Event::StepScheduled(_) if facts.is_overdue(key) => return,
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

    fn push(&mut self, kind: &'static str, step: Option<&str>, message: String) -> usize {
        if std::mem::take(&mut self.is_resuming) {
            let pause = "waits for a resume, because the execution is paused".to_owned();
            self.pause = Some(self.list.push("wait", None, pause));
        }
        self.list.push(kind, step, message)
    }

    /// Adds the effects to `preview`. The last ones name the functions that go on, because their code is not run.
    pub(super) fn finish(mut self, state: &Execution, preview: Preview) -> Preview {
        let goes_on = |path: &&Key| !state.is_over() && state.outermost_closing(path).is_none();
        for path in std::mem::take(&mut self.functions).iter().filter(goes_on) {
            let id = step_name(path);
            self.push(
                "wait",
                Some(id),
                format!("waits for the code of `{id}`, which may run or compensate more steps"),
            );
        }
        // The run may not have ended yet, because the preview stops at the tasks of its end handlers.
        let ends = match state.head.status {
            RunStatus::Running => state.closing(ROOT).is_some_and(|closing| closing.reason != CloseReason::Continued),
            status => status != RunStatus::Continued,
        };
        if ends && state.head.parent.is_some() && !self.list.effects.is_empty() {
            self.list.push("run", None, "reports the end to the parent, which may run or compensate steps".to_owned());
        }
        let mut effects = self.list.effects;
        let resumed_from = self.pause.map(|pause| effects[..pause].iter().filter(|effect| effect.count > 0).count());
        effects.retain(|effect| effect.count > 0);
        Preview { effects, resumed_from, abandoned: self.abandoned.effects, ..preview }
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

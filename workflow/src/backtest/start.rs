//! Creates the candidate's run from the first events of the history.

use std::sync::Arc;

use super::inputs::Input;
use super::simulation::Simulation;
use crate::command::run::Run;
use crate::command::signal::require_unkeyed;
use crate::command::start::StartRun;
use crate::command::{Refusal, Start};
use crate::decide::Role;
use crate::decide::facts::Facts;
use crate::event::working::{Event, WorkflowCreated};
use crate::function::function_of;
use crate::key;
use crate::state::delay::timeout_origin_ms;

impl Simulation<'_> {
    /// Returns false if the candidate refuses the input.
    pub(super) fn start(&mut self) -> Result<bool, String> {
        let recording = self.recording;
        match self.created() {
            Ok(created) => self.append(1, created.into()),
            Err(refusal) => {
                self.report.add("refused", None, "would now refuse the input", || Some(refusal.to_string()));
                return Ok(false);
            }
        }
        for recorded in recording.opening.iter().skip(1) {
            if !fits(&self.facts_and_queue().0, &recorded.event) {
                return Err("the run is a rerun, and the candidate has changed the structure of a kept step".to_owned());
            }
            if let Event::SignalReceived(signal) = &recorded.event
                && let Err(refusal) = require_unkeyed(self.candidate, &signal.signal)
            {
                self.refuse_signal(signal, &refusal);
            }
            self.append(recorded.seq, recorded.event.clone());
        }
        for command in &recording.commands {
            self.enqueue(command.timestamp_ms, command.seq, Input::Command(command));
        }
        self.mock_run_timeout();
        Ok(true)
    }

    /// The recorded first event, with the candidate's input defaults and timeout.
    fn created(&self) -> Result<WorkflowCreated, Refusal> {
        let recorded = self.recording.created;
        let start = Start {
            run: recorded.run,
            parent: recorded.parent.clone(),
            schedule: recorded.scheduled_at.map(|at_ms| (String::new(), at_ms)),
            ..Start::with_input(recorded.input.clone())
        };
        let mut run = Run::new(Arc::clone(self.candidate), self.execution_id);
        run.begin(
            timeout_origin_ms(&self.recording.state.head),
            StartRun { rules: self.recording.created.rules, ..StartRun::new(start) },
        )?;
        let head = &run.state().head;
        let input = head.input.clone().unwrap_or_default();
        Ok(WorkflowCreated { input, timeout_at_ms: head.timeout_at_ms, ..recorded.clone() })
    }
}

/// False for a kept result whose unit the candidate cannot have. The unit's containers were checked before it.
fn fits(facts: &Facts<'_>, event: &Event) -> bool {
    let Some(key) = event.step().filter(|key| !key::is_undo(key) && !matches!(event, Event::TimerStarted(_))) else {
        return true;
    };
    if function_of(key).is_some() {
        return facts.function(key).is_some();
    }
    let (path, segment) = (key::parent(key), key::last_segment(key));
    let (Some(step), Some(block)) = (facts.step(key), facts.block_at(path)) else { return false };
    let role = facts.role(key);
    block.steps.get(step.position as usize) == facts.definition.by_id.get(segment.id)
        && &*facts.instance(key::unit_of(path)) == path
        && !matches!(facts.role(path), Role::For | Role::Repeat)
        && (segment.iteration.is_none() || step.repeat.is_some())
        && match event {
            Event::StepFanOut(_) => role == Role::For,
            Event::StepOpened(_) => matches!(role, Role::Steps | Role::Repeat | Role::Await),
            Event::StepScheduled(_) => role == Role::Acts,
            _ => true,
        }
}

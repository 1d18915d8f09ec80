//! Records the events of a command, and runs the rules until its batch is full.

use super::{BATCH_BYTES_MAX, CommandContext};
use crate::command::run::{Batch, Run};
use crate::decide::Limits;
use crate::decide::creation::NextDefinition;
use crate::decide::facts::Facts;
use crate::decide::work_queue::WorkQueue;
use crate::definition::extras::LoadedDefinition;
use crate::event::working::{Event, StepScheduled, StepSucceeded, TimerFired};
use crate::key::Key;
use crate::state::InputRow;
use crate::state::run_state::RunState;
use crate::value::Payload;

impl CommandContext<'_> {
    pub(crate) fn state(&self) -> &RunState {
        &self.run.state
    }

    pub(crate) fn definition(&self) -> &LoadedDefinition {
        &self.run.definition
    }

    pub(crate) fn run_and_facts(&self) -> (&Run, Facts<'_>) {
        (self.run, self.run.facts(self.now_ms))
    }

    pub(crate) fn limits(&self) -> Limits {
        self.run.limits
    }

    pub(crate) fn emit(&mut self, event: impl Into<Event>) {
        let mut event = event.into();
        self.run.keys.complete(&mut event, &self.run.execution_id, &self.run.state);
        if let (Event::StepScheduled(scheduled), true) = (&mut event, self.run.continues_children) {
            super::child::keep_id(scheduled, &self.run.state);
        }
        if let Event::StepScheduled(StepScheduled { step, attempt: 2.., input: Some(_), .. }) = &event {
            // Drop the worker's checkpoint, because it belongs to the input that a migration has replaced.
            self.run.heartbeats.remove(&**step);
        }
        match &mut event {
            Event::StepSucceeded(event) => event.reply_to = self.run.facts(self.now_ms).reply_target(&event.step),
            Event::WorkflowRedriven(event) => {
                event.timeout_at_ms = self.run.facts(self.now_ms).timeout_of_later_redrive();
                if event.input.is_some() {
                    self.run.input_row = InputRow::Absent;
                }
            }
            _ => {}
        }
        self.bytes += self.batch_bytes(&mut event);
        let recorded = self.run.state.append(self.now_ms, event);
        let (facts, work_queue, _) = self.facts_and_queue();
        work_queue.note(&facts, &recorded);
        self.events.push(recorded);
    }

    /// Records the success of a task, child or signal.
    pub(super) fn succeed(&mut self, step: Key, attempt: u32, output: Payload) {
        self.emit(StepSucceeded::new(step, attempt, Some(output)));
    }

    /// Call it before a result is recorded. A pause fires no timer by itself, so that result would overtake those of
    /// functions.
    pub(super) fn fire_earlier_timers(&mut self) {
        for step in self.run.facts(self.now_ms).timers_due_in_pause() {
            if self.state().timer_runs(&step) && !self.run.facts(self.now_ms).is_stopped(&step) && !self.is_full() {
                self.emit(TimerFired { step });
                while let Some(event) = self.next_decision() {
                    self.emit(event);
                }
            }
        }
    }

    fn next_decision(&mut self) -> Option<Event> {
        let (facts, work_queue, next_definition) = self.facts_and_queue();
        work_queue.next_with(facts, next_definition)
    }

    fn facts_and_queue(&mut self) -> (Facts<'_>, &mut WorkQueue, Option<&NextDefinition>) {
        let Run { definition, execution_id, state, work_queue, limits, next_definition, keys, .. } = &mut *self.run;
        (
            Facts { limits: *limits, rules: keys.rules, ..Facts::new(definition, state, execution_id, self.now_ms) },
            work_queue,
            next_definition.as_ref(),
        )
    }

    pub(super) fn is_full(&self) -> bool {
        self.events.len() >= self.run.batch_events_max || self.bytes >= BATCH_BYTES_MAX
    }

    /// Emits events until no rule applies or the batch is full.
    pub(super) fn settle(mut self) -> Batch {
        while !self.is_full() {
            match self.next_decision() {
                Some(event) => self.emit(event),
                None => return Batch { events: self.events, unfinished: false },
            }
        }
        let unfinished = !self.run.work_queue.is_empty();
        Batch { events: self.events, unfinished }
    }
}

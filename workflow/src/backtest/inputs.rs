//! Applies external inputs to the candidate's run, with the same preconditions as the original commands.

use super::simulation::{Simulation, UNRECORDED};
use crate::command::recovery::continue_child;
use crate::command::signal::require_unkeyed;
use crate::command::{Redrive, Refusal};
use crate::decide::violation;
use crate::event::working::{
    Event, Recorded, SignalReceived, StepAttemptFailed, StepAttemptUncertain, StepSucceeded, TimerFired,
    WorkflowRedriven, WorkflowResumed, WorkflowTimeoutReached,
};
use crate::event::{RedriveAction, UncertainReason};
use crate::function::{is_activation, is_added};
use crate::key::{Key, ROOT};
use crate::state::function::is_inline;
use crate::state::{Status, Work};

pub(super) enum Input<'a> {
    /// A signal, an operator's command, the end of a delayed start, or the recorded timeout of the run.
    Command(&'a Recorded),
    /// A dispatch or result, with the number of the unit's call that it answers.
    Response(&'a Event, usize),
    /// An entry of a function's code, with its activation and the number of that one's call.
    Entry(&'a Event, &'a Key, usize),
    /// The recorded run stopped waiting for the call with this number.
    Abandoned(&'a Event, usize),
    /// A timer, with the number of its start.
    Timer(Key, usize),
    /// The run's timeout, with its due time.
    Timeout(u64),
}

impl<'a> Simulation<'a> {
    /// False for an input that the run no longer waits for.
    pub(super) fn is_relevant(&self, input: &Input<'_>) -> bool {
        match input {
            Input::Command(Recorded { event: Event::WorkflowRedriven(_), .. }) => true,
            _ if self.state.is_over() => false,
            Input::Command(Recorded { event: Event::WorkflowTimeoutReached(_), timestamp_ms: at_ms, .. })
            | Input::Timeout(at_ms) => self.is_timeout_due(*at_ms),
            Input::Command(_) | Input::Response(Event::StaleResultIgnored(_), _) => true,
            Input::Entry(_, key, number) => {
                self.calls.get(*key) == Some(number) && self.state.unit(key).is_some_and(|unit| unit.token.is_some())
            }
            Input::Timer(name, number) => self.timers.get(name) == Some(number) && self.state.timer_runs(name),
            Input::Response(event, number) | Input::Abandoned(event, number) => {
                let key =
                    event.step().filter(|key| self.calls.get(*key) == Some(number) && !self.unknown.contains(*key));
                key.and_then(|key| self.state.unit(key)).is_some_and(|unit| match input {
                    Input::Response(Event::StepSucceeded(_), _) => !unit.is_resolved(),
                    _ => matches!(unit.status, Status::Scheduled | Status::Dispatched),
                })
            }
        }
    }

    fn is_timeout_due(&self, at_ms: u64) -> bool {
        self.state.head.timeout_at_ms.is_some_and(|due_ms| due_ms <= at_ms) && self.state.closing(ROOT).is_none()
    }

    pub(super) fn apply(&mut self, input: Input<'a>) {
        match input {
            // In a pause, a later result has made it fire.
            Input::Timer(step, _) if is_added(&step) => self.emit(TimerFired { step }.into()),
            Input::Timer(..) | Input::Timeout(_) if self.state.head.paused => self.deferred.push(input),
            Input::Timer(step, _) => self.emit(TimerFired { step }.into()),
            Input::Timeout(_) => self.emit(WorkflowTimeoutReached {}.into()),
            Input::Command(recorded) => self.command(recorded),
            Input::Response(Event::StepSucceeded(success), _) => self.succeed(success),
            Input::Response(event, _) => self.emit(event.clone()),
            Input::Entry(event, ..) => self.apply_entry(event),
            Input::Abandoned(event, _) => self.abandon(event),
        }
    }

    fn command(&mut self, recorded: &'a Recorded) {
        match &recorded.event {
            Event::SignalReceived(signal) => self.signal(recorded, signal),
            Event::WorkflowRedriven(redriven) => self.redrive(redriven),
            event => self.emit(event.clone()),
        }
        if matches!(
            recorded.event,
            Event::WorkflowStarted(_) | Event::WorkflowResumed(WorkflowResumed { waited_ms: Some(_) })
        ) {
            self.mock_run_timeout();
        }
        if matches!(recorded.event, Event::WorkflowResumed(_)) {
            for input in std::mem::take(&mut self.deferred) {
                self.enqueue(self.now_ms, UNRECORDED, input);
            }
        }
    }

    fn signal(&mut self, recorded: &'a Recorded, signal: &SignalReceived) {
        let receiver = self.keyed_receiver(recorded.seq, &signal.signal);
        if receiver.is_none() {
            if self.facts_and_queue().0.is_closed_to(&signal.signal) {
                return;
            }
            if let Err(refusal) = require_unkeyed(self.candidate, &signal.signal) {
                return self.refuse_signal(signal, &refusal);
            }
        }
        let accepted = match self.candidate.signals.get(&signal.signal) {
            Some(contract) => contract
                .with_rules(self.recording.created.rules)
                .accept(signal.payload.clone())
                .map_err(Refusal::InvalidSignal),
            None => Err(Refusal::unknown_signal(self.candidate, &signal.signal)),
        };
        match (accepted.map(|payload| SignalReceived { payload, ..signal.clone() }), receiver) {
            (Ok(signal), Some(unit)) => self.deliver_by_key(recorded, unit, signal),
            (Ok(signal), None) => self.append(recorded.seq, signal.into()),
            (Err(refusal), _) => self.refuse_signal(signal, &refusal),
        }
    }

    pub(super) fn refuse_signal(&mut self, signal: &SignalReceived, refusal: &Refusal) {
        let message = format!("would now refuse the signal `{}`", signal.signal);
        self.report.add("refused", None, &message, || Some(refusal.to_string()));
    }

    /// Repeats a redrive for the units that need it in the candidate's run.
    fn redrive(&mut self, recorded: &WorkflowRedriven) {
        let was_over = self.state.is_over();
        let is_eligible = |key: &Key| match self.state.unit(key).map(|unit| unit.status) {
            Some(Status::RetryWait) => recorded.action == RedriveAction::Retry,
            status => status == Some(Status::Suspended),
        };
        let named: Vec<Key> = recorded.steps.iter().filter(|key| was_over || is_eligible(key)).cloned().collect();
        let steps = (!was_over || recorded.action != RedriveAction::Retry).then_some(named);
        let redrive = Redrive { steps, action: recorded.action, output: recorded.output.clone() };
        let events = match recorded.parent_attempt {
            Some(attempt) => continue_child(&self.state, &self.state.tables, attempt).map(|event| vec![event]),
            None => redrive.events(&self.state, &self.state.tables),
        };
        for mut event in events.unwrap_or_default() {
            if let Event::WorkflowRedriven(redriven) = &mut event {
                redriven.timeout_at_ms = self.facts_and_queue().0.timeout_of_later_redrive();
            }
            self.emit(event);
        }
        if was_over {
            self.mock_run_timeout();
        }
    }

    fn succeed(&mut self, success: &StepSucceeded) {
        let Some(unit) = self.state.unit(&success.step) else { return };
        let (step, attempt) = (success.step.clone(), unit.attempt);
        if self.state.closing(&step).is_some() {
            if unit.is_in_flight() {
                self.emit(StepAttemptUncertain { step, attempt, reason: UncertainReason::Stopped }.into());
            }
            return;
        }
        let contract = match &unit.work {
            _ if is_activation(&step) && success.output.is_none() => return self.emit(success.clone().into()),
            Some(Work::Task(queue)) if is_activation(&step) => {
                let function = self.candidate.extras.functions.values().find(|function| function.task == queue.task);
                function.and_then(|function| function.signature.output.as_ref())
            }
            _ if is_inline(unit) => None,
            Some(Work::Task(queue)) => self.candidate.tasks.get(&queue.task).and_then(|task| task.output.as_ref()),
            _ => None,
        };
        let output = success.output.clone().unwrap_or_default();
        match contract
            .map_or(Ok(output.clone()), |contract| contract.with_rules(self.recording.created.rules).accept(output))
        {
            Ok(output) => self.emit(StepSucceeded::new(step, attempt, Some(output)).into()),
            Err(faults) => {
                let error = violation("OUTPUT_CONTRACT_VIOLATION", "the output", &faults);
                self.emit(StepAttemptFailed { step, attempt, error, unknown: true }.into());
            }
        }
    }

    fn abandon(&mut self, event: &Event) {
        let Some(key) = event.step() else { return };
        if matches!(event, Event::StepAttemptUncertain(_)) && self.state.outermost_closing(key).is_some() {
            return self.emit(event.clone());
        }
        self.report.add("timeout", Some(key), "would now wait longer for the result of {}", || None);
        self.unknown.insert(key.clone());
    }
}

//! An index of a history: the run's requests, the answers to them, and the outcome of each unit.

use std::collections::{HashMap, HashSet};

use super::function::author;
use crate::command::child::is_replacement;
use crate::command::redrive_options::is_ended_attempt;
use crate::decide::facts::NEWEST_RULES;
use crate::event::working::{Event, Recorded, StepScheduled, WorkflowCreated};
use crate::event::{RedriveAction, Seq, UncertainReason};
use crate::function::function_of;
use crate::key::{self, COMPENSATE, DEADLINE, GRACE, Key};
use crate::state::delay::START_TIMER;
use crate::state::run_state::RunState;
use crate::state::{Status, Unit};
use crate::value::Payload;

pub(super) struct Recording<'a> {
    pub history: &'a [Recorded],
    pub created: &'a WorkflowCreated,
    /// The events of the start command: `WorkflowCreated`, carried signals, kept results, and the start or its timer.
    pub opening: &'a [Recorded],
    /// The state after the last event.
    pub state: RunState,
    /// Inputs that answer no request, such as signals and cancels.
    pub commands: Vec<&'a Recorded>,
    pub calls: HashMap<&'a str, Vec<Call<'a>>>,
    pub timers: HashMap<&'a str, Vec<TimerSpan<'a>>>,
    /// The events that resolved or suspended each unit. A redriven unit has several.
    pub outcomes: HashMap<Key, Vec<&'a Event>>,
    /// The inputs that led to an event that [couples steps](couples_steps), ascending.
    pub couplings: Vec<Seq>,
    running_timers: HashSet<&'a str>,
    last_input: &'a Recorded,
}

/// One `StepScheduled` and its answers.
pub(super) struct Call<'a> {
    pub scheduled: &'a StepScheduled,
    pub input: Payload,
    /// Time of the input that led to the call.
    pub cause_ms: u64,
    /// The dispatch and the results.
    pub responses: Vec<&'a Recorded>,
    /// For an activation, the entries of its code.
    pub entries: Vec<&'a Recorded>,
    /// The event with which the run stopped waiting for a result.
    pub abandoned: Option<&'a Recorded>,
}

/// A timer from one start to its end.
pub(super) struct TimerSpan<'a> {
    /// Time of the input that led to the start.
    pub cause_ms: u64,
    pub started_ms: u64,
    pub fire_at_ms: u64,
    /// The event that fired or stopped it.
    pub end: Option<&'a Recorded>,
}

impl<'a> Recording<'a> {
    pub(super) fn of(history: &'a [Recorded]) -> Result<Self, &'static str> {
        let Some(first @ Recorded { event: Event::WorkflowCreated(created), .. }) = history.first() else {
            return Err("the history does not begin with WorkflowCreated");
        };
        if !(1..=NEWEST_RULES).contains(&created.rules) {
            return Err("the history uses another version of the language rules");
        }
        let start =
            history.iter().position(|at| matches!(at.event, Event::WorkflowStarted(_) | Event::TimerStarted(_)));
        let Some(start) = start.filter(|_| (1..).zip(history).all(|(seq, at): (Seq, _)| at.seq == seq)) else {
            return Err("the history lacks some of its events");
        };
        let (opening, rest) = history.split_at(start + 1);
        let mut recording = Self {
            history,
            created,
            opening,
            state: RunState::fold(opening),
            commands: Vec::new(),
            calls: HashMap::new(),
            timers: HashMap::new(),
            outcomes: HashMap::new(),
            couplings: Vec::new(),
            running_timers: HashSet::new(),
            last_input: first,
        };
        rest.iter().try_for_each(|recorded| recording.add(recorded))?;
        if recording.state.head.error.as_ref().is_some_and(|error| error.code == "HISTORY_LIMIT") {
            return Err("the run ended at the server's history limit");
        }
        Ok(recording)
    }

    /// The event that follows event `seq`.
    pub(super) fn after(&self, seq: Seq) -> Option<&'a Recorded> {
        self.history.get(usize::try_from(seq).ok()?)
    }

    /// Time of the last event. Nothing is known about later inputs.
    pub(super) fn end_ms(&self) -> u64 {
        self.state.head.updated_at_ms
    }

    fn add(&mut self, recorded: &'a Recorded) -> Result<(), &'static str> {
        let event = &recorded.event;
        match event {
            _ if is_ended_attempt(event) => return Err("an operator has ended one of its attempts"),
            Event::WorkflowRedriven(redriven) if redriven.input.is_some() => return Err("its input was corrected"),
            Event::StepScheduled(scheduled) if is_replacement(scheduled, &self.state) => {}
            Event::StepScheduled(scheduled) => self.add_call(scheduled)?,
            Event::TimerStarted(timer) => self.add_timer(&timer.step, timer.fire_at_ms, recorded),
            Event::RetryScheduled(retry) => self.add_timer(&retry.step, retry.fire_at_ms, recorded),
            Event::TimerFired(timer) if &*timer.step != START_TIMER => self.last_input = recorded,
            Event::WorkflowRedriven(redriven) if redriven.action == RedriveAction::Resolve => {
                self.add_resolve(recorded)
            }
            Event::TimerFired(_)
            | Event::WorkflowStarted(_)
            | Event::SignalReceived(_)
            | Event::CancelRequested(_)
            | Event::WorkflowPaused(_)
            | Event::WorkflowResumed(_)
            | Event::WorkflowRedriven(_)
            | Event::WorkflowTimeoutReached(_) => {
                self.commands.push(recorded);
                self.last_input = recorded;
            }
            _ => self.add_response(recorded),
        }
        if let Some(key) = outcome_key(event) {
            self.outcomes.entry(key).or_default().push(event);
        }
        if couples_steps(event) {
            self.couplings.push(self.last_input.seq);
        }
        self.state.evolve(recorded);
        self.end_timers(recorded);
        Ok(())
    }

    /// A command that resolves steps of a finished run writes two events. Only the second stands for the command.
    fn add_resolve(&mut self, recorded: &'a Recorded) {
        let earlier = self.after(recorded.seq.saturating_sub(3));
        if earlier.is_some_and(|earlier| earlier.event.is_terminal()) {
            self.commands.pop();
        }
        self.commands.push(recorded);
        self.last_input = recorded;
    }

    fn add_call(&mut self, scheduled: &'a StepScheduled) -> Result<(), &'static str> {
        let calls = self.calls.entry(&*scheduled.step).or_default();
        let input = scheduled.input.as_ref().or(calls.last().map(|call| &call.input));
        let input = input.cloned().or_else(|| function_of(&scheduled.step).map(|_| Payload::null()));
        let input = input.ok_or("the history lacks its payloads")?;
        let cause_ms = self.last_input.timestamp_ms;
        calls.push(Call { scheduled, input, cause_ms, responses: Vec::new(), entries: Vec::new(), abandoned: None });
        Ok(())
    }

    fn add_response(&mut self, recorded: &'a Recorded) {
        if let Some(call) = author(&self.state, &recorded.event).and_then(|key| self.calls.get_mut(&**key)?.last_mut())
        {
            call.entries.push(recorded);
            self.last_input = recorded;
            return;
        }
        let Some(key) = recorded.event.step() else { return };
        let call = self.calls.get_mut(&**key).and_then(|calls| calls.last_mut());
        let (Some(call), Some(unit)) = (call, self.state.unit(key)) else { return };
        let is_waiting = matches!(unit.status, Status::Scheduled | Status::Dispatched);
        let is_response = match &recorded.event {
            Event::StepDispatched(_) | Event::StaleResultIgnored(_) | Event::StepAttemptUncertain(_) => true,
            Event::StepAttemptFailed(_) => is_waiting,
            Event::StepSucceeded(_) => self.state.closing(key).is_none() && !is_resolved_by_operator(unit, recorded),
            Event::StepCancelled(_) | Event::StepFailed(_) | Event::StepSuspended(_) => false,
            _ => return,
        };
        let event = &recorded.event;
        let is_stopped = matches!(event, Event::StepAttemptUncertain(e) if e.reason == UncertainReason::Stopped)
            && self.state.outermost_closing(key).is_some();
        if is_waiting && (is_stopped || !is_response) {
            call.abandoned = Some(recorded);
        } else if is_response {
            call.responses.push(recorded);
        }
        if is_response {
            self.last_input = recorded;
        }
    }

    fn add_timer(&mut self, name: &'a str, fire_at_ms: u64, recorded: &'a Recorded) {
        self.end_timer(name, recorded);
        let (cause_ms, started_ms) = (self.last_input.timestamp_ms, recorded.timestamp_ms);
        self.timers.entry(name).or_default().push(TimerSpan { cause_ms, started_ms, fire_at_ms, end: None });
        self.running_timers.insert(name);
    }

    /// Notes the timers that an event has fired or stopped.
    fn end_timers(&mut self, recorded: &'a Recorded) {
        let names: Vec<String> = match recorded.event.step() {
            _ if self.running_timers.is_empty() => return,
            Some(key) => ["", DEADLINE, GRACE].iter().map(|prefix| [*prefix, &**key].concat()).collect(),
            None if self.state.is_over() => self.running_timers.iter().map(|name| (*name).to_owned()).collect(),
            None => return,
        };
        for name in names {
            if !self.state.timer_runs(&name) {
                self.end_timer(&name, recorded);
            }
        }
    }

    fn end_timer(&mut self, name: &str, recorded: &'a Recorded) {
        if self.running_timers.remove(name)
            && let Some(span) = self.timers.get_mut(name).and_then(|spans| spans.last_mut())
        {
            span.end = Some(recorded);
        }
    }
}

/// True if the event records the output that an operator supplied. The outputs are compared because, in a paused run, a
/// worker's late result can overtake the operator's.
fn is_resolved_by_operator(unit: &Unit, recorded: &Recorded) -> bool {
    unit.status == Status::Resolving && matches!(&recorded.event, Event::StepSucceeded(e) if e.output == unit.output)
}

/// The unit that the event resolves or suspends.
pub(super) fn outcome_key(event: &Event) -> Option<Key> {
    match event {
        Event::StepSucceeded(_)
        | Event::StepFailed(_)
        | Event::StepSkipped(_)
        | Event::StepSuspended(_)
        | Event::StepCancelled(_) => event.step().cloned(),
        Event::CompensationFailed(failed) => Some(format!("{COMPENSATE}{}", failed.step).into()),
        _ => None,
    }
}

/// True for an event through which steps can affect each other without a dependency. Closings stop other steps, waits
/// compete for signals, and handlers, compensations and code can read any step.
pub(super) fn couples_steps(event: &Event) -> bool {
    matches!(event, Event::StepClosing(_) | Event::StepAdded(_) | Event::SignalConsumed(_) | Event::WorkflowRedriven(_))
        || event.is_terminal()
        || event.step().is_some_and(|key| key::is_handler(key) || key::is_undo(key))
}

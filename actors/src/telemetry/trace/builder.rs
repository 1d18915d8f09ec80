//! Folds the events of one run into spans. Only unfinished spans are kept.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use opentelemetry::KeyValue;
use opentelemetry_sdk::trace::SpanData;
use workflow::definition::{Definition, OnFailure};
use workflow::event::{Seq, TaskError, UncertainReason};
use workflow::internal::START_TIMER;
use workflow::internal::working::{Event, Recorded, RunState, StepDispatched, StepScheduled};
use workflow::key::{self, COMPENSATE, DEADLINE, GRACE, Key, ROOT};

use super::ids::Kind;
use super::span::{Outcome, SpanFactory, describe_added, parent_of, time};
use crate::telemetry::metrics::run_outcome;

/// Span events kept per span. Further ones are counted as dropped.
const EVENTS_MAX: usize = 32;

/// The unfinished spans of a unit.
#[derive(Debug)]
struct OpenUnit {
    span: SpanData,
    /// A number that is hashed into the span ids of nested units. A redrive changes it, because spans with the old ids
    /// are already exported.
    generation: Seq,
    /// The error with which the current attempt of a block is closing.
    failure: Option<TaskError>,
    /// Name of the task, child workflow or signal.
    target: String,
    is_task: bool,
    /// True for a block, a loop or a wait.
    opened: bool,
    scheduled_at_ms: u64,
    attempt: Option<(u32, SpanData)>,
    /// The spans of pending timers, by timer name. A span is exported only if its timer fires.
    timers: Vec<(Key, SpanData)>,
}

#[derive(Debug)]
pub(super) struct SpanBuilder {
    factory: SpanFactory,
    open: BTreeMap<Key, Box<OpenUnit>>,
    finished: Vec<SpanData>,
    /// A number that is hashed into the id of the run's span. It changes when the run ends, so that a redrive gets a
    /// new span.
    generation: Seq,
    seq: u64,
    now_ms: u64,
}

impl SpanBuilder {
    pub(super) fn new(factory: SpanFactory) -> Self {
        Self { factory, open: BTreeMap::new(), finished: Vec::new(), generation: 1, seq: 0, now_ms: 0 }
    }

    pub(super) fn open_units(&self) -> usize {
        self.open.len()
    }

    /// Forgets all events.
    pub(super) fn reset(&mut self) {
        self.open.clear();
        self.generation = 1;
    }

    /// The event from which the history must be replayed to build the spans of `events`. `state` may already include
    /// later events.
    pub(super) fn replay_from(&self, state: &RunState, events: &[Recorded]) -> Seq {
        // Replay from the start if the run was redriven after it had finished, because that changes all span ids.
        let Some(definition) = self.factory.definition.as_ref().filter(|_| state.head.ends == 1) else { return 1 };
        let units = events.iter().filter_map(|recorded| unit_of(&recorded.event));
        units.map(|key| first_event(state, definition, &key).unwrap_or(1)).min().unwrap_or(Seq::MAX)
    }

    /// Applies an event and returns the spans that it ends.
    pub(super) fn apply(&mut self, recorded: &Recorded) -> impl Iterator<Item = SpanData> {
        (self.seq, self.now_ms) = (recorded.seq, recorded.timestamp_ms);
        self.run_event(&recorded.event);
        if recorded.event.is_terminal() {
            self.generation = self.seq;
        }
        self.step_event(&recorded.event);
        self.finished.drain(..)
    }

    fn run_event(&mut self, event: &Event) {
        let outcome = run_outcome(event).unwrap_or_default();
        match event {
            Event::WorkflowCreated(created) => {
                let (factory, run) = self.unit(ROOT);
                factory.add_payload(&mut run.span, "orbit.input", Some(&created.input));
            }
            Event::WorkflowCompleted(event) => self.close(ROOT, Outcome::Success(outcome, Some(&event.output))),
            Event::WorkflowContinuedAsNew(_) => self.close(ROOT, Outcome::Success(outcome, None)),
            Event::WorkflowFailed(event) => self.close(ROOT, Outcome::failed(&event.error)),
            Event::WorkflowCancelled(_) => self.close(ROOT, Outcome::CANCELLED),
            Event::WorkflowTimedOut(_) => self.close(ROOT, Outcome::Failure { outcome, code: "TIMEOUT", message: "" }),
            Event::WorkflowRedriven(redriven) => {
                self.annotate(ROOT, event, None);
                // Sort the steps, so that outer steps are handled before those nested in them.
                for step in BTreeSet::from_iter(&redriven.steps) {
                    self.annotate(step, event, None);
                    self.unit(step).1.generation = self.seq;
                }
            }
            Event::SignalReceived(signal) => {
                self.annotate(ROOT, event, Some(KeyValue::new("orbit.signal.name", signal.signal.clone())));
            }
            Event::CancelRequested(_) | Event::WorkflowPaused(_) | Event::WorkflowResumed(_) => {
                self.annotate(ROOT, event, None);
            }
            _ => {}
        }
    }

    fn step_event(&mut self, event: &Event) {
        let Some(key) = unit_of(event) else { return };
        match event {
            Event::StepOpened(_) | Event::StepFanOut(_) | Event::HandlerStarted(_) => self.unit(&key).1.opened = true,
            Event::StepAdded(event) => describe_added(&mut self.unit(&key).1.span, event),
            Event::StepScheduled(event) => self.scheduled(event),
            Event::StepDispatched(event) => self.dispatched(event),
            Event::StepAttemptFailed(event) => self.close_attempt(&key, Outcome::failed(&event.error)),
            Event::StepAttemptUncertain(event) => self.close_attempt(&key, uncertain(event.reason)),
            Event::StepSucceeded(event) => {
                // If an earlier attempt succeeds late, end the span of the current attempt as cancelled.
                if self.unit(&key).1.attempt.as_ref().is_some_and(|(attempt, _)| *attempt != event.attempt) {
                    self.close_attempt(&key, Outcome::CANCELLED);
                }
                self.close(&key, Outcome::Success("succeeded", event.output.as_ref()));
            }
            // A cancel has taken back a result, whose span has ended.
            Event::StepFailed(event) if event.error.code == "STEP_CANCELLED" && !self.open.contains_key(&key) => {}
            Event::StepFailed(event) => self.close(&key, Outcome::failed(&event.error)),
            Event::CompensationFailed(event) => self.close(&key, Outcome::failed(&event.error)),
            Event::StepSkipped(_) => self.close(&key, Outcome::Neutral("skipped")),
            // Close the span only if it is still open: cancelling a block has already closed the spans of its steps.
            Event::StepCancelled(_) if self.open.contains_key(&key) => self.close(&key, Outcome::CANCELLED),
            Event::StepSuspended(suspended) => {
                self.close_attempt(&key, Outcome::failed(&suspended.error));
                self.annotate(&key, event, Some(KeyValue::new("error.type", suspended.error.code.clone())));
            }
            Event::HandlerFinished(event) => {
                let success = Outcome::Success("succeeded", event.result.as_ref());
                self.close(&key, event.error.as_ref().map_or(success, Outcome::failed));
            }
            Event::StepClosing(event) => {
                self.unit(&key).1.failure = event.error.clone().map(|error| TaskError { details: None, ..error });
            }
            Event::RetryScheduled(event) => {
                let failure = self.unit(&key).1.failure.take();
                self.close_attempt(&key, failure.as_ref().map_or(Outcome::CANCELLED, Outcome::failed));
                self.start_timer(&key, &event.step, "retry");
            }
            Event::TimerStarted(event) => {
                let owner = self.timer_owner(&key);
                let purpose = match &event.step {
                    name if name.starts_with(DEADLINE) => "deadline",
                    name if name.starts_with(GRACE) => "grace",
                    name if &**name == START_TIMER => "start",
                    _ if owner != &*key => "delay",
                    _ if self.unit(owner).1.opened => "timeout",
                    _ => "sleep",
                };
                self.start_timer(owner, &event.step, purpose);
            }
            Event::TimerFired(event) => self.fire_timer(self.timer_owner(&key), &event.step),
            _ => {}
        }
    }

    /// Returns the open unit at `key`. If the unit or its ancestors are not open, their spans start now, because no
    /// event marks the start of a block attempt.
    fn unit(&mut self, key: &str) -> (&SpanFactory, &mut OpenUnit) {
        let parent = (key != ROOT && !self.open.contains_key(key)).then(|| {
            let (_, parent) = self.unit(parent_of(key));
            (parent.span.span_context.span_id(), parent.generation)
        });
        let (factory, now_ms) = (&self.factory, self.now_ms);
        let unit = self.open.entry(Key::from(key)).or_insert_with(|| {
            let generation = parent.map_or(self.generation, |(_, generation)| generation);
            let id = factory.ids.span(Kind::Unit, key, generation);
            Box::new(OpenUnit {
                span: match parent {
                    Some((parent, _)) => factory.unit(key, (id, parent), now_ms),
                    None => factory.run(id, now_ms),
                },
                generation,
                failure: None,
                target: String::new(),
                is_task: false,
                opened: false,
                scheduled_at_ms: now_ms,
                attempt: None,
                timers: Vec::new(),
            })
        });
        (factory, unit)
    }

    fn annotate(&mut self, key: &str, event: &Event, attribute: Option<KeyValue>) {
        let at = time(self.now_ms);
        let events = &mut self.unit(key).1.span.events;
        if events.len() < EVENTS_MAX {
            events.events.push(opentelemetry::trace::Event::new(event.name(), at, Vec::from_iter(attribute), 0));
        } else {
            events.dropped_count += 1;
        }
    }

    fn scheduled(&mut self, event: &StepScheduled) {
        let now_ms = self.now_ms;
        let (factory, unit) = self.unit(&event.step);
        if unit.target.is_empty() {
            let task = event.queue.as_ref().map(|queue| &queue.task);
            let child = event.child.as_ref().map(|child| &child.workflow);
            let signal = event.signal.as_ref().map(|signal| &signal.name);
            (unit.target, unit.is_task) = (task.or(child).or(signal).cloned().unwrap_or_default(), task.is_some());
            factory.add_payload(&mut unit.span, "orbit.input", event.input.as_ref());
        }
        unit.scheduled_at_ms = now_ms;
        if !unit.is_task && unit.attempt.is_none() {
            let ids =
                (factory.ids.span(Kind::Call, &event.step, event.attempt.into()), unit.span.span_context.span_id());
            unit.attempt =
                Some((event.attempt, factory.attempt(&event.step, ids, (&unit.target, event.attempt), now_ms)));
        }
    }

    fn dispatched(&mut self, event: &StepDispatched) {
        let (seq, now_ms) = (self.seq, self.now_ms);
        let (factory, unit) = self.unit(&event.step);
        let ids = (factory.ids.span(Kind::Dispatch, &event.step, seq), unit.span.span_context.span_id());
        let mut span = factory.attempt(&event.step, ids, (&unit.target, event.attempt), now_ms);
        span.attributes.extend([
            KeyValue::new("orbit.task.name", unit.target.clone()),
            KeyValue::new("orbit.worker.id", event.worker_id.clone()),
            KeyValue::new("orbit.task.queue_time_ms", now_ms.saturating_sub(unit.scheduled_at_ms).cast_signed()),
        ]);
        unit.attempt = Some((event.attempt, span));
    }

    /// The key of the unit whose span contains a timer. The delay timer before a loop iteration is named after that
    /// iteration, but belongs to the loop.
    fn timer_owner<'k>(&self, key: &'k str) -> &'k str {
        let is_delay = key::last_segment(key).iteration.is_some() && !self.open.contains_key(key);
        if is_delay { parent_of(key) } else { key }
    }

    fn start_timer(&mut self, owner: &str, name: &Key, purpose: &'static str) {
        let (seq, now_ms) = (self.seq, self.now_ms);
        let (factory, unit) = self.unit(owner);
        let ids = (factory.ids.span(Kind::Timer, name, seq), unit.span.span_context.span_id());
        unit.timers.retain(|(known, _)| known != name);
        unit.timers.push((name.clone(), factory.timer(owner, ids, purpose, now_ms)));
    }

    fn fire_timer(&mut self, owner: &str, name: &Key) {
        let Some(unit) = self.open.get_mut(owner) else { return };
        for (_, span) in unit.timers.extract_if(.., |(known, _)| known == name) {
            self.finished.push(self.factory.finish(span, Outcome::Success("fired", None), self.now_ms));
        }
    }

    /// Ends the unit's current attempt, and cancels whatever is still open inside it.
    fn close_attempt(&mut self, key: &str, outcome: Outcome<'_>) {
        let outcome = if let Outcome::Success(word, _) = outcome { Outcome::Success(word, None) } else { outcome };
        if let Some((_, span)) = self.open.get_mut(key).and_then(|unit| unit.attempt.take()) {
            self.finished.push(self.factory.finish(span, outcome, self.now_ms));
        }
        let after = self.open.range::<str, _>((Bound::Excluded(key), Bound::Unbounded)).map(|(inner, _)| inner);
        let children = after.take_while(|inner| inner.starts_with(key)).filter(|inner| parent_of(inner) == key);
        for child in children.cloned().collect::<Vec<_>>() {
            self.close(&child, if key::unit_of(&child) == key { outcome } else { Outcome::CANCELLED });
        }
    }

    fn close(&mut self, key: &str, outcome: Outcome<'_>) {
        self.unit(key);
        self.close_attempt(key, outcome);
        if let Some(unit) = self.open.remove(key) {
            self.finished.push(self.factory.finish(unit.span, outcome, self.now_ms));
        }
    }
}

fn uncertain(reason: UncertainReason) -> Outcome<'static> {
    match reason {
        UncertainReason::Stopped | UncertainReason::Unregistered => Outcome::Neutral(reason.as_str()),
        UncertainReason::WorkerLost | UncertainReason::NotReceived | UncertainReason::NodeLost => {
            Outcome::Failure { outcome: reason.as_str(), code: "WORKER_LOST", message: "" }
        }
    }
}

/// The unit whose spans an event starts or ends.
fn unit_of(event: &Event) -> Option<Key> {
    let of_timer = |name: &str| match name {
        START_TIMER => Key::root(),
        _ => Key::from(name.strip_prefix(DEADLINE).or(name.strip_prefix(GRACE)).unwrap_or(name)),
    };
    Some(match event {
        Event::StepAdded(event) => event.step.clone(),
        Event::StepOpened(event) => event.step.clone(),
        Event::StepFanOut(event) => event.step.clone(),
        Event::StepScheduled(event) => event.step.clone(),
        Event::StepSkipped(event) => event.step.clone(),
        Event::StepDispatched(event) => event.step.clone(),
        Event::StepSucceeded(event) => event.step.clone(),
        Event::StepAttemptFailed(event) => event.step.clone(),
        Event::StepAttemptUncertain(event) => event.step.clone(),
        Event::RetryScheduled(event) => event.step.clone(),
        Event::StepFailed(event) => event.step.clone(),
        Event::StepSuspended(event) => event.step.clone(),
        Event::StepCancelled(event) => event.step.clone(),
        Event::HandlerStarted(event) => event.step.clone(),
        Event::HandlerFinished(event) => event.step.clone(),
        Event::TimerStarted(event) => of_timer(&event.step),
        Event::TimerFired(event) => of_timer(&event.step),
        Event::CompensationFailed(event) => Key::from(format!("{COMPENSATE}{}", event.step)),
        Event::StepClosing(event) if key::unit_of(&event.step) != &*event.step => key::unit_of(&event.step).into(),
        Event::WorkflowRedriven(_) => Key::root(),
        event if event.is_terminal() => Key::root(),
        _ => return None,
    })
}

/// The first event that the spans of a unit depend on.
fn first_event(state: &RunState, definition: &Definition, key: &str) -> Option<Seq> {
    if key::is_undo(key) {
        return Some(state.unit(key)?.since);
    }
    // Start from the outermost enclosing step that can be suspended. A redrive of that step changes the span ids of its
    // nested units, and may reset its `since`.
    let can_suspend = |key: &&str| {
        let step = definition.step_named(key::last_segment(key).id);
        step.is_some_and(|step| step.on_failure.iter().any(|rule| rule.then == OnFailure::Suspend))
    };
    let key = key::unit_of(key::chain(key).filter(can_suspend).last().map_or(key, parent_of));
    match key::last_segment(key).iteration {
        // Start at the end of the previous iteration, where the delay before this iteration begins.
        Some(iteration @ 2..) => state.unit(&format!("{}#{}", key::element_of(key), iteration - 1))?.done,
        _ if key::is_handler_path(key) => Some(state.handlers.get(key)?.since),
        // Start one event early, because a step's deadline timer starts just before the step's first event.
        _ => Some(state.unit(key)?.since - 1),
    }
}

//! The deviations that can follow those of a finished run. This file has those of requests.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

use super::base::Base;
use super::deviation::{Change, Delivery, Deviation, Fault, Position};
use crate::case::ancestry::{Place, bare, step_name};
use crate::case::file::Case;
use crate::case::script::MAIN;
use crate::case::simulated_run::RunIndex;
use crate::case::trace::Arrival;
use crate::case::trigger::Trigger;
use crate::case::world::World;
use crate::event::CloseReason;
use crate::event::working::Event;
use crate::function::is_added;
use crate::key;

/// The number of leading elements, iterations, runs and signals that are varied. So is the last.
const LEADING: u32 = 2;

pub(super) struct Points<'r> {
    pub(super) base: &'r Base<'r>,
    pub(super) world: &'r World<'r>,
    pub(super) path: &'r [Arc<Deviation>],
    /// The index in the trace of the first action of each arrival.
    pub(super) arrivals: HashMap<Arrival, usize>,
    pub(super) found: Vec<Deviation>,
    /// The sequences whose middle was left out.
    pub(super) sampled: BTreeSet<String>,
}

impl<'r> Points<'r> {
    pub(super) fn of(base: &'r Base<'r>, case: &Case, world: &'r World<'r>, path: &'r [Arc<Deviation>]) -> Self {
        let actions = world.trace.actions.iter().enumerate().rev();
        let arrivals = actions.filter_map(|(index, action)| Some((action.arrival?, index))).collect();
        let mut points = Self { base, world, path, arrivals, found: Vec::new(), sampled: BTreeSet::new() };
        points.add_tasks();
        points.add_cancels();
        points.add_signals(case);
        points.add_operators();
        // The first counterexample is the one that is shown, and a failure or cancel is easier to follow than a delay.
        points.found.sort_by_key(|it| matches!(it.change, Change::Task(_, Fault::Takes(_) | Fault::Queues(_))));
        points
    }

    pub(super) fn is_ahead(&self, position: Position) -> bool {
        self.path.last().is_none_or(|last| position >= last.position)
    }

    pub(super) fn add(&mut self, position: Position, subject: &str, change: Change) {
        if self.is_ahead(position) {
            self.found.push(Deviation { position, subject: subject.to_owned(), change });
        }
    }

    /// False if the unit is in the middle of a fan-out, a loop or a chain of runs.
    pub(super) fn is_varied(&mut self, place: Place<'r>) -> bool {
        let world = self.world;
        let sequence = world.callers(place).find_map(|(at, unit)| {
            let run = &world.runs[at.0].run;
            if run.state().head.run > LEADING && world.newest(run.execution_id()) != Some(at) {
                return Some(format!("runs of {}", run.definition().name));
            }
            key::chain(bare(unit)).find_map(|path| {
                let (segment, outer) = (key::last_segment(path), key::enclosing(path)?);
                let (noun, next) = match (segment.element, segment.iteration, segment.attempt) {
                    (_, Some(number), None) if number > LEADING => ("iterations", format!("{outer}#{}", number + 1)),
                    (Some(index), None, None) if index >= LEADING => ("elements", format!("{outer}[{}]", index + 1)),
                    _ => {
                        let (name, count) = path.rsplit_once('@').filter(|_| is_added(path))?;
                        (
                            "uses",
                            format!("{name}@{}", u64::from(count.parse::<u32>().ok().filter(|it| *it > LEADING)?) + 1),
                        )
                    }
                };
                run.state().unit(&next).map(|_| format!("{noun} of `{}`", step_name(path)))
            })
        });
        sequence.map(|sequence| self.sampled.insert(sequence)).is_none()
    }

    /// The events that an action recorded, as indexes of the timeline.
    pub(super) fn events_of(&self, action: usize) -> Range<usize> {
        let actions = &self.world.trace.actions;
        actions[action].first_event..actions.get(action + 1).map_or(self.world.timeline.len(), |next| next.first_event)
    }

    pub(super) fn event(&self, index: usize) -> (RunIndex, &'r Event) {
        let (at, number) = self.world.trace.events[index];
        (at, &self.world.runs[at.0].history[number].event)
    }

    /// The trigger that selects an event of the timeline.
    pub(super) fn trigger(&self, index: usize) -> Trigger {
        let (timeline, (_, event)) = (&self.world.timeline, self.event(index));
        let line = event.step().map_or_else(|| timeline[index].line.clone(), |step| format!("{} {step}", event.name()));
        let of = Some(timeline[index].execution_id.clone()).filter(|id| id != MAIN);
        let trigger = Trigger { line, of, count: 1 };
        Trigger { count: timeline[..=index].iter().filter(|event| trigger.matches(event)).count(), ..trigger }
    }

    /// Adds a cancel after each command, until the execution closes.
    fn add_cancels(&mut self) {
        let world = self.world;
        let (mut closed, mut repeats) = (HashSet::new(), HashMap::new());
        for action in 0..world.trace.actions.len() {
            let events = self.events_of(action);
            for (at, event) in events.clone().map(|index| self.event(index)) {
                match event {
                    Event::StepClosing(e) if e.step.is_empty() && e.reason != CloseReason::Continued => {
                        closed.insert(at)
                    }
                    Event::WorkflowCompleted(_) | Event::CancelRequested(_) => closed.insert(at),
                    Event::WorkflowRedriven(e) if !e.steps.iter().any(|step| key::is_undo(step)) => closed.remove(&at),
                    _ => false,
                };
            }
            if events.is_empty() || !self.is_ahead((events.end, 0)) {
                continue;
            }
            let (at, cause) = self.event(events.start);
            let (top, unit) = (world.top_run(at), cause.step().map_or(key::ROOT, |step| &**step));
            let repeats = repeats.entry((at, cause.name(), unit)).or_insert(0);
            *repeats += 1;
            let to = world.runs[top.0].run.execution_id();
            let is_cancelled =
                self.path.iter().any(|it| matches!(&it.change, Change::Cancel { to: id, .. } if id == to));
            if *repeats <= LEADING && !is_cancelled && !closed.contains(&top) && self.is_varied((at, unit)) {
                let change = Change::Cancel { to: to.to_owned(), trigger: self.trigger(events.start) };
                self.add((events.end, 0), &step_name(unit), change);
            }
        }
    }

    fn add_signals(&mut self, case: &Case) {
        let (starts, path) = (case.all_starts(), self.path);
        let change_of = |number: usize| {
            path.iter().find_map(|deviation| match &deviation.change {
                Change::Signal(index, delivery) if *index == number => Some(delivery),
                _ => None,
            })
        };
        let written = 0..self.base.json["signals"].as_array().map_or(0, Vec::len);
        let sent = written.filter(|number| !matches!(change_of(*number), Some(Delivery::Absent)));
        let sent: Vec<_> = sent.zip(&case.signals).collect();
        for (index, &(number, signal)) in sent.iter().enumerate().filter(|(_, it)| change_of(it.0).is_none()) {
            let mut earlier = sent[..index].iter().filter(|(_, other)| other.name == signal.name);
            if earlier.nth(LEADING as usize - 1).is_some()
                && sent[index + 1..].iter().any(|it| it.1.name == signal.name)
            {
                self.sampled.insert(format!("signals `{}`", signal.name));
                continue;
            }
            let start = starts.iter().find(|start| start.id == signal.to.as_deref().unwrap_or(MAIN));
            let start_ms = start.map_or(0, |start| start.at.0);
            if signal.after_event.is_none() && signal.at.0 > start_ms {
                self.add((0, number), &signal.name, Change::Signal(number, Delivery::Early(start_ms)));
            }
            let Some(&action) = self.arrivals.get(&Arrival::Request(starts.len() + index)) else { continue };
            let events = self.events_of(action);
            if events.is_empty() && signal.key.is_none() {
                continue;
            }
            let rivals = self.world.trace.actions[action].rivals.iter().filter(|_| signal.after_event.is_none());
            let late = rivals.take(LEADING as usize).map(|(ms, _)| Delivery::Late(ms.saturating_add(1)));
            let repeated = signal.dedup_id.is_none().then_some(Delivery::Repeated);
            for delivery in [Delivery::Absent].into_iter().chain(repeated).chain(late) {
                self.add((events.start, 1), &signal.name, Change::Signal(number, delivery));
            }
        }
    }
}

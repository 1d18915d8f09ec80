//! The candidate's run, driven by a queue of inputs in simulated time.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use super::inputs::Input;
use super::recording::{Recording, couples_steps, outcome_key};
use super::report::{Report, subject};
use crate::decide::Limits;
use crate::decide::facts::Facts;
use crate::decide::work_queue::WorkQueue;
use crate::definition::extras::LoadedDefinition;
use crate::event::Seq;
use crate::event::working::{Event, Recorded};
use crate::function::continues_entry;
use crate::key::Key;
use crate::state::run_state::RunState;
use crate::stop::is_stopped;

/// The candidate may write twice the recorded history, plus this many events and bytes.
const EXTRA_EVENTS_MAX: u64 = 10_000;
const EXTRA_BYTES_MAX: u64 = 16 << 20;

/// The sequence number of an input that is not in the history. It follows the recorded inputs of the same time.
pub(super) const UNRECORDED: Seq = Seq::MAX;

pub(super) struct Simulation<'a> {
    pub candidate: &'a Arc<LoadedDefinition>,
    pub execution_id: &'a str,
    pub recording: &'a Recording<'a>,
    pub state: RunState,
    pub report: Report,
    pub now_ms: u64,
    /// Time of the current input. `now_ms` is later if the recorded decisions took several batches.
    pub cause_ms: u64,
    /// Number of recorded calls that each unit has used up.
    pub calls: HashMap<Key, usize>,
    /// Number of starts of each timer.
    pub timers: HashMap<Key, usize>,
    /// Timers that came due during a pause.
    pub deferred: Vec<Input<'a>>,
    /// Keyed signals that arrived before their unit waited.
    pub kept_signals: HashMap<Key, Vec<&'a Recorded>>,
    /// Units with an unknown result.
    pub unknown: HashSet<Key>,
    /// Once a result is unknown: the first recorded input whose consequences could depend on it.
    pub barrier: Option<Seq>,
    /// The [subjects](subject) of the units that the recorded run did not skip.
    pub recorded_subjects: HashSet<(bool, &'a str)>,
    open_awaits: HashSet<Key>,
    work_queue: WorkQueue,
    /// Inputs by time, recorded sequence number and order of insertion.
    inputs: BTreeMap<(u64, Seq, u64), Input<'a>>,
    inserted: u64,
    /// True while every event has had the type and unit of the recorded event at its position.
    is_aligned: bool,
}

impl<'a> Simulation<'a> {
    pub(super) fn new(
        candidate: &'a Arc<LoadedDefinition>,
        execution_id: &'a str,
        recording: &'a Recording<'a>,
    ) -> Self {
        let now_ms = recording.state.head.created_at_ms;
        Self {
            candidate,
            execution_id,
            recording,
            state: RunState::default(),
            report: Report::default(),
            now_ms,
            cause_ms: now_ms,
            calls: HashMap::new(),
            timers: HashMap::new(),
            deferred: Vec::new(),
            kept_signals: HashMap::new(),
            unknown: HashSet::new(),
            barrier: None,
            recorded_subjects: super::compare::started(&recording.state).map(|(key, _)| subject(key)).collect(),
            open_awaits: HashSet::new(),
            work_queue: WorkQueue::default(),
            inputs: BTreeMap::new(),
            inserted: 0,
            is_aligned: true,
        }
    }

    pub(super) fn enqueue(&mut self, at_ms: u64, seq: Seq, input: Input<'a>) {
        self.inserted += 1;
        self.inputs.insert((at_ms, seq, self.inserted), input);
    }

    /// Applies inputs until none is left, or the history cannot tell what happens next.
    pub(super) fn run(&mut self) {
        let mut is_certain = self.settle(self.state.head.seq);
        while is_certain
            && !is_stopped()
            && let Some(((at_ms, seq, _), input)) = self.inputs.pop_first()
        {
            if !self.is_relevant(&input) {
                continue;
            }
            let may_miss_signal = seq == UNRECORDED && at_ms > self.recording.end_ms() && !self.open_awaits.is_empty();
            if may_miss_signal || self.barrier.is_some_and(|barrier| seq >= barrier) {
                return;
            }
            self.cause_ms = self.cause_ms.max(at_ms);
            self.now_ms = self.now_ms.max(at_ms);
            self.apply(input);
            is_certain = self.settle(seq);
        }
    }

    /// Makes all decisions that follow input `seq`. Returns false if the simulation must stop.
    fn settle(&mut self, seq: Seq) -> bool {
        if self.is_interrupted(seq) {
            return true;
        }
        while let Some(event) = self.decide() {
            if is_stopped() || (self.barrier.is_some() && couples_steps(&event)) {
                return false;
            }
            if self.exceeds_budget() {
                self.report.add("limit", None, "would now write a far longer history", || None);
                self.barrier = Some(0);
                return false;
            }
            self.emit(event);
        }
        if self.barrier.is_none() && !self.unknown.is_empty() {
            let couplings = &self.recording.couplings;
            let next = couplings.get(couplings.partition_point(|coupling| *coupling <= seq));
            self.barrier = Some(if seq == UNRECORDED { 0 } else { next.copied().unwrap_or(UNRECORDED) });
        }
        true
    }

    /// True if event `seq` started or redrove the recorded run, and a command came before its next decision, or if its
    /// own command goes on.
    fn is_interrupted(&self, seq: Seq) -> bool {
        let after = |seq: Seq| self.recording.after(seq).map(|recorded| &recorded.event);
        after(seq - 1).zip(after(seq)).is_some_and(|(event, next)| continues_entry(event, next))
            || matches!(
                (after(seq - 1), after(seq)),
                (Some(Event::WorkflowStarted(_)), Some(Event::CancelRequested(_) | Event::WorkflowPaused(_)))
                    | (Some(Event::WorkflowRedriven(_)), Some(Event::WorkflowPaused(_)))
            )
    }

    fn exceeds_budget(&self) -> bool {
        let (head, recorded) = (&self.state.head, &self.recording.state.head);
        head.seq > 2 * recorded.seq + EXTRA_EVENTS_MAX
            || head.history_bytes > 2 * recorded.history_bytes + EXTRA_BYTES_MAX
    }

    /// The next decision. If the history has it too, it gets the recorded time, which expressions can read.
    fn decide(&mut self) -> Option<Event> {
        let (facts, work_queue) = self.facts_and_queue();
        let event = work_queue.next(facts)?;
        let Some(recorded) = self.counterpart(&event).filter(|recorded| recorded.timestamp_ms > self.now_ms) else {
            return Some(event);
        };
        self.now_ms = recorded.timestamp_ms;
        let (facts, work_queue) = self.facts_and_queue();
        work_queue.next(facts)
    }

    fn counterpart(&self, event: &Event) -> Option<&'a Recorded> {
        let recorded = self.recording.after(self.state.head.seq).filter(|_| self.is_aligned)?;
        (recorded.event.name() == event.name() && recorded.event.step() == event.step()).then_some(recorded)
    }

    /// Compares an event with the history, queues the answers to it, and applies it.
    pub(super) fn emit(&mut self, mut event: Event) {
        let outcome = outcome_key(&event);
        self.compare(&event, outcome.as_ref());
        match &mut event {
            Event::StepScheduled(scheduled) => self.mock_call(scheduled),
            Event::TimerStarted(timer) => self.mock_timer(&timer.step, timer.fire_at_ms),
            Event::RetryScheduled(retry) => self.mock_timer(&retry.step, retry.fire_at_ms),
            Event::StepOpened(opened) if self.awaits(&opened.step) => {
                self.open_awaits.insert(opened.step.clone());
                self.offer_kept_signals(&opened.step);
            }
            Event::WorkflowRedriven(redriven) => redriven.steps.iter().for_each(|unit| self.offer_kept_signals(unit)),
            _ => {}
        }
        if let Some(key) = outcome {
            self.open_awaits.remove(&key);
            self.unknown.remove(&key);
        }
        self.append(self.state.head.seq + 1, event);
    }

    /// Applies an event as if it had the number `seq`. A signal keeps its recorded number, because that is part of the
    /// keys of its handler's units.
    pub(super) fn append(&mut self, seq: Seq, event: Event) {
        self.is_aligned = self.counterpart(&event).is_some();
        let (count, recorded) = (self.state.head.seq + 1, Recorded { seq, timestamp_ms: self.now_ms, event });
        self.state.evolve(&recorded);
        self.state.base.head.seq = count;
        let (facts, work_queue) = self.facts_and_queue();
        work_queue.note(&facts, &recorded);
    }

    pub(super) fn facts_and_queue(&mut self) -> (Facts<'_>, &mut WorkQueue) {
        let limits = Limits { history_events_max: u64::MAX, history_bytes_max: u64::MAX, ..Limits::default() };
        let Self { candidate, execution_id, now_ms, .. } = *self;
        let rules = self.recording.created.rules;
        (Facts { limits, rules, ..Facts::new(candidate, &self.state, execution_id, now_ms) }, &mut self.work_queue)
    }
}

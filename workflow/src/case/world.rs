//! The simulation of a case: its executions, and one queue of scheduled actions.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use super::Checks;
use super::correlation::{TopicId, Topics};
use super::file::Case;
use super::next_version::NextVersions;
use super::operator::Recovered;
use super::outbox::OutboxMessage;
use super::rejection::Rejection;
use super::replay::Comparison;
use super::report::{self, Difference, TimelineEvent};
use super::script::Step;
use super::simulated_run::{Cause, Offer, RunIndex, SimulatedRun};
use super::trace::{Detail, Trace};
use super::trigger::Trigger;
use super::verify;
use super::worker::{MockResult, Mocks};
use crate::command::run::{CommandError, Run, RunCommand};
use crate::command::start::StartRun;
use crate::command::tombstone::Tombstone;
use crate::command::{Accepted, Expire, Expiry, SendSignal, TimeoutDue, TimerDue, Token};
use crate::definition::extras::LoadedDefinition;
use crate::event::working::Event;
use crate::event::{Queue, TaskError, UncertainReason};
use crate::key::Key;
use crate::value::{Payload, Value};

/// Maximum actions per case. A workflow that needs more is treated as endless.
const STEPS_MAX: usize = if cfg!(test) { 5_000 } else { 400_000 };
/// Maximum runs per case, over all executions.
const RUNS_MAX: usize = 10_000;
/// Maximum events per case, over all executions. The value exceeds a million, so that a single run can reach its
/// history limit of a million events.
const EVENTS_MAX: usize = 1_200_000;
/// Maximum event batches per command.
const BATCHES_MAX: usize = 2_000;
/// Default time limit of a case, about three centuries.
const UNTIL_MS: u64 = 10_000_000_000_000;

/// A scheduled action of the simulation.
#[derive(Clone, Debug)]
pub(super) enum Action {
    /// A scripted request, by its index in the script.
    Caller(usize),
    /// A timer or timeout is due.
    Due { at: RunIndex, cause: Cause },
    /// A worker takes a queued task.
    Dispatch { at: RunIndex, offer: Offer },
    /// A function worker takes an activation.
    Activate { at: RunIndex, offer: Offer, queue: Queue },
    /// The code of an activation receives its new results.
    RunCode { at: RunIndex, key: Key },
    /// A worker reports its result.
    Report { at: RunIndex, key: Key, token: Token, chosen: Rc<MockResult> },
    /// A dispatch is lost.
    Lose { at: RunIndex, token: Token, reason: UncertainReason },
    /// A child is started, or a signal is delivered.
    Deliver { at: RunIndex, message: OutboxMessage },
    /// A wait has begun for a key that has signals.
    DeliverKept(TopicId),
    /// A child is asked to stop.
    StopChild { at: RunIndex, key: Key, child: String, force: bool },
    /// A parent receives its child's result.
    NotifyParent { at: RunIndex, key: Key, attempt: u32, result: Result<Payload, TaskError> },
}

pub(super) struct World<'c> {
    pub(super) case: &'c Case,
    pub(super) definitions: &'c [Arc<LoadedDefinition>],
    pub(super) next_versions: NextVersions,
    pub(super) script: Vec<Step>,
    pub(super) mocks: Mocks<'c>,
    pub(super) topics: Topics,
    pub(super) now_ms: u64,
    pub(super) queue: BTreeMap<(u64, usize), Action>,
    inserted: usize,
    pub(super) runs: Vec<SimulatedRun>,
    /// The runs of each execution, oldest first.
    pub(super) executions: BTreeMap<String, Vec<RunIndex>>,
    pub(super) timeline: Vec<TimelineEvent>,
    /// Inputs of all dispatches by task.
    pub(super) calls: BTreeMap<String, Vec<Value>>,
    /// Unmet expectations found during the simulation.
    pub(super) differences: Vec<Difference>,
    dedup: HashMap<(String, String, String), (Value, Accepted)>,
    /// By the id and the key seed of the deleted execution.
    tombstones: HashMap<(String, u64), Tombstone>,
    until_ms: u64,
    checks: Checks,
    /// A start was unexpectedly rejected.
    pub(super) start_refused: bool,
    /// The simulation ended while actions were still queued.
    pub(super) cut_short: bool,
    /// Runs that continued as new, and whose next run has not started yet.
    pub(super) continued: VecDeque<RunIndex>,
    /// The simulation was aborted.
    pub(super) stopped: bool,
    /// Requests that still wait for their event, by their index in the script.
    pub(super) triggers: Vec<(usize, Trigger)>,
    /// The case expects no status, so a request may find its execution in any state.
    pub(super) accepts_any_course: bool,
    /// The code of functions starts from the top at every result.
    pub(super) replays_code: bool,
    /// Every decision has a commit per event, and a new leader continues it after each.
    pub(super) splits_decisions: bool,
    /// Executions of the first workflow start as occurrences of a schedule.
    pub(super) starts_occurrences: bool,
    pub(super) notes: Vec<String>,
    pub(super) trace: Trace,
    pub(super) recoveries: Vec<Recovered>,
    /// The number of events and fan-out items so far, and the number above which the simulation is aborted.
    pub(super) size: usize,
    pub(super) size_max: usize,
}

impl<'c> World<'c> {
    pub(super) fn new(case: &'c Case, definitions: &'c [Arc<LoadedDefinition>], checks: Checks) -> Self {
        let mut world = Self {
            case,
            definitions,
            next_versions: NextVersions::default(),
            script: Step::of(case),
            mocks: Mocks::new(&case.mocks),
            topics: Topics::default(),
            now_ms: 0,
            queue: BTreeMap::new(),
            inserted: 0,
            runs: Vec::new(),
            executions: BTreeMap::new(),
            timeline: Vec::new(),
            calls: BTreeMap::new(),
            differences: Vec::new(),
            dedup: HashMap::new(),
            tombstones: HashMap::new(),
            until_ms: case.until.map_or(UNTIL_MS, |until| until.0),
            checks,
            start_refused: false,
            cut_short: false,
            continued: VecDeque::new(),
            stopped: false,
            triggers: Vec::new(),
            accepts_any_course: case.has_properties() && case.expect.status.is_none(),
            replays_code: false,
            splits_decisions: false,
            starts_occurrences: false,
            notes: Vec::new(),
            trace: Trace::new(if case.has_properties() { Detail::Dispatches } else { Detail::Nothing }),
            recoveries: Vec::new(),
            size: 0,
            size_max: usize::MAX,
        };
        for index in 0..world.script.len() {
            match world.script[index].trigger.clone() {
                Some(trigger) => world.triggers.push((index, trigger)),
                None => world.schedule_request(index),
            }
        }
        world.inserted = world.script.len();
        world
    }

    /// Schedules a request of the script. It precedes the other actions of its time.
    pub(super) fn schedule_request(&mut self, index: usize) {
        self.queue.insert((self.now_ms.saturating_add(self.script[index].at_ms), index), Action::Caller(index));
    }

    /// Schedules an action. If `at_ms` is in the past, the action runs now, after the actions that are already due.
    pub(super) fn at(&mut self, at_ms: u64, act: Action) {
        self.inserted += 1;
        self.queue.insert((at_ms.max(self.now_ms), self.inserted), act);
    }

    /// Runs actions until the queue is empty or the time limit is reached.
    pub(super) fn run(&mut self) {
        let mut steps = 0;
        while let Some(((at_ms, _), act)) = self.queue.pop_first() {
            if at_ms > self.until_ms || self.stopped {
                self.cut_short = true;
                break;
            }
            self.now_ms = at_ms;
            steps += 1;
            if steps > STEPS_MAX {
                let actual = format!("{STEPS_MAX} steps until {} and no end in sight", super::duration(self.now_ms));
                return self.stop(Difference::new("the end", "an execution that ends by itself, or `until`", actual));
            }
            let first_event = self.timeline.len();
            self.trace_action(&act);
            self.act(act);
            self.fire_triggers(first_event);
        }
        if self.checks == Checks::Engine && !self.stopped {
            let faults = self.runs.iter().filter_map(|simulated| verify::fault(simulated, self.now_ms));
            self.differences.extend(faults.collect::<Vec<_>>());
        }
    }

    /// Aborts the simulation and records the reason, unless it was already aborted.
    pub(super) fn stop(&mut self, why: Difference) {
        if !std::mem::replace(&mut self.stopped, true) {
            self.differences.push(why);
        }
    }

    fn act(&mut self, act: Action) {
        match act {
            Action::Caller(index) => {
                self.send_request(index);
                self.release_held_runs();
            }
            Action::Due { at, cause } => self.due(at, cause),
            Action::Dispatch { at, offer } => self.dispatch(at, &offer),
            Action::Activate { at, offer, queue } => self.activate(at, offer, queue),
            Action::RunCode { at, key } => self.run_code(at, &key),
            Action::Report { at, key, token, chosen } => self.report(at, key, token, chosen),
            Action::Lose { at, token, reason } => self.lose(at, token, reason),
            Action::Deliver { at, message } => self.deliver(at, message),
            Action::DeliverKept(topic) => self.deliver_kept(&topic),
            Action::StopChild { at, key, child, force } => self.stop_child(at, &key, &child, force),
            Action::NotifyParent { at, key, attempt, result } => self.answer(at, &key, attempt, result),
        }
    }

    fn due(&mut self, at: RunIndex, cause: Cause) {
        if self.runs[at.0].run.facts(0).has_only_forward_work() {
            self.hold_if_overdue(at);
        }
        let simulated = &mut self.runs[at.0];
        if simulated.is_paused() {
            // Drop the timer while the run is paused. It is scheduled again on resume (L10).
            simulated.armed.remove(&cause);
            return;
        }
        // Ignore rejections of the commands below: a rejection only means that the timer has become obsolete.
        match &cause {
            Cause::Timer(timer, _) => drop(self.send_to_run(at, TimerDue { timer })),
            Cause::Timeout(_) => drop(self.send_to_run(at, TimeoutDue)),
            Cause::Attempt(key, token) if simulated.is_in_flight(key, *token) => {
                drop(self.send_to_run(at, Expire { unit: key, expiry: Expiry::Timeout }));
            }
            Cause::Heartbeat(key, token) if simulated.is_in_flight(key, *token) => {
                drop(self.send_to_run(at, Expire { unit: key, expiry: Expiry::Heartbeat }));
            }
            Cause::Queue(offer) if simulated.is_open(offer) => {
                drop(self.send_to_run(at, Expire { unit: &offer.key, expiry: Expiry::Queue }));
            }
            Cause::Attempt(..) | Cause::Heartbeat(..) | Cause::Queue(_) | Cause::Offer(_) => return,
        }
        self.effects(at);
    }

    // ---- commands

    /// Sends a command to a run, and records all resulting events.
    pub(super) fn send_to_run<C: RunCommand>(&mut self, at: RunIndex, command: C) -> Result<C::Answer, CommandError> {
        if self.runs[at.0].run.state().head.parent.is_some() && self.runs[at.0].run.facts(0).has_only_forward_work() {
            self.hold_if_overdue(at);
        }
        let (now_ms, first_event) = (self.now_ms, self.runs[at.0].history.len());
        let (answer, mut batch) = self.runs[at.0].run.handle(now_ms, command)?;
        let mut sizes = Vec::new();
        loop {
            sizes.push(batch.events.len());
            for recorded in batch.events {
                let (line, values) = (recorded.event.to_string(), report::values(&recorded.event));
                let execution_id = self.runs[at.0].run.execution_id().to_owned();
                self.timeline.push(TimelineEvent { at_ms: now_ms, execution_id, line, values });
                self.size += if let Event::StepFanOut(e) = &recorded.event { e.items.len() + 1 } else { 1 };
                self.trace.add_event(at, self.runs[at.0].history.len());
                self.runs[at.0].record(recorded);
            }
            if self.size > self.size_max {
                self.stop(Difference::new("the end", format!("at most {} events", self.size_max), "more"));
                break;
            }
            if !batch.unfinished {
                break;
            }
            if sizes.len() >= BATCHES_MAX || self.timeline.len() >= EVENTS_MAX {
                let (batches, events, at) = (sizes.len(), self.timeline.len(), super::duration(now_ms));
                let actual = format!("{batches} batches at {at}, {events} events in all and no end in sight");
                self.stop(Difference::new("the end", "a command after which the execution comes to rest", actual));
                break;
            }
            if self.splits_decisions {
                self.runs[at.0].run.rebuild_work_queue();
            }
            batch = self.runs[at.0].run.proceed(now_ms);
        }
        self.subscribe(at, first_event);
        let simulated = &mut self.runs[at.0];
        simulated.first_batches.get_or_insert(sizes);
        if self.checks == Checks::Engine
            && !self.stopped
            && verify::is_check_due(simulated)
            && let Some(fault) = verify::fault(simulated, now_ms)
        {
            self.stop(fault);
        }
        Ok(answer)
    }

    pub(super) fn newest(&self, id: &str) -> Option<RunIndex> {
        self.executions.get(id)?.last().copied()
    }

    /// Starts an execution, whose idempotency keys may derive from a seed.
    pub(super) fn start_run(
        &mut self,
        id: &str,
        definition: &Arc<LoadedDefinition>,
        command: StartRun,
        key_seed: Option<u64>,
    ) -> Result<(), Rejection> {
        if self.executions.contains_key(id) {
            return Err("EXECUTION_EXISTS".into());
        }
        let tombstone = key_seed.and_then(|seed| self.tombstones.get(&(id.to_owned(), seed)));
        let Tombstone { retired_keys, refuses_start } = tombstone.cloned().unwrap_or_default();
        if refuses_start {
            return Err(Rejection::because("EXECUTION_EXISTS", "work of the deleted execution may still be in effect"));
        }
        let at = self.add_run(definition, id, key_seed, retired_keys);
        if let Err(refusal) = self.send_to_run(at, command) {
            self.runs.pop();
            return Err(refusal.into());
        }
        self.executions.insert(id.to_owned(), vec![at]);
        self.effects(at);
        Ok(())
    }

    pub(super) fn add_run(
        &mut self,
        definition: &Arc<LoadedDefinition>,
        id: &str,
        key_seed: Option<u64>,
        retired_keys: BTreeSet<u64>,
    ) -> RunIndex {
        let mut run = Run::new(Arc::clone(definition), id).with_key_seed(key_seed).with_retired_keys(retired_keys);
        run.set_keeps_ledger(true);
        run.set_continues_children(true);
        if self.splits_decisions {
            run.set_batch_events_max(1);
        }
        if !definition.attributes.is_empty() {
            let (current, all) = (Arc::clone(definition), self.definitions.to_vec());
            run.set_next_definition(move || Some(NextVersions::default().after(&current, &all)));
        }
        self.runs.push(SimulatedRun::new(run));
        if self.runs.len() > RUNS_MAX {
            let actual = format!("{RUNS_MAX} runs and no end in sight");
            self.stop(Difference::new("the end", "executions that end by themselves, or `until`", actual));
        }
        RunIndex(self.runs.len() - 1)
    }

    /// Deletes a finished execution and its descendants. Their runs stay, because their effects do.
    pub(super) fn delete(&mut self, id: &str) -> Result<(), Rejection> {
        self.newest(id).ok_or("NOT_FOUND")?;
        let is_inside = |at: &RunIndex| self.runs[self.top_run(*at).0].run.execution_id() == id;
        let deleted =
            Vec::from_iter(self.executions.values().filter_map(|runs| runs.last().copied()).filter(is_inside));
        if deleted.iter().any(|at| !self.runs[at.0].run.state().is_over()) {
            return Err("EXECUTION_RUNNING".into());
        }
        for at in deleted {
            let simulated = &self.runs[at.0];
            let id = simulated.run.execution_id();
            if let Some(seed) = simulated.run.key_seed() {
                let tombstone = simulated.run.tombstone(&self.ledger(at), simulated.handover.is_some());
                self.tombstones.entry((id.to_owned(), seed)).or_default().merge(tombstone);
            }
            self.executions.remove(id);
            self.dedup.retain(|(receiver, ..), _| receiver != id);
        }
        Ok(())
    }

    /// Sends a command to the latest run of an execution.
    pub(super) fn send_to_execution<C: RunCommand>(&mut self, id: &str, command: C) -> Result<C::Answer, Rejection> {
        let at = self.newest(id).ok_or("NOT_FOUND")?;
        let answer = self.send_to_run(at, command).map_err(Rejection::from);
        self.effects(at);
        answer
    }

    /// Sends a signal. A signal that the workflow does not declare is rejected, even if an earlier run left a
    /// deduplication record for it (L7).
    pub(super) fn signal(
        &mut self,
        id: &str,
        name: &str,
        payload: Payload,
        dedup_id: Option<&str>,
    ) -> Result<Accepted, Rejection> {
        let at = self.newest(id).ok_or("NOT_FOUND")?;
        let row = dedup_id.map(|dedup_id| (id.to_owned(), name.to_owned(), dedup_id.to_owned()));
        let declared = self.runs[at.0].run.definition().signals.contains_key(name);
        if let Some((first, accepted)) = row.as_ref().filter(|_| declared).and_then(|row| self.dedup.get(row)) {
            return if *first == payload.value() { Ok(*accepted) } else { Err("DEDUP_CONFLICT".into()) };
        }
        let value = payload.value();
        let command = SendSignal { name: name.to_owned(), payload, dedup_id: dedup_id.map(str::to_owned) };
        let accepted = self.send_to_execution(id, command)?;
        if let Some(row) = row {
            self.dedup.insert(row, (value, accepted));
        }
        Ok(accepted)
    }
}

/// Runs one test case. A case that names no workflow runs the first of `definitions`.
#[must_use]
pub fn run_case(case: &Case, definitions: &[Arc<LoadedDefinition>], checks: Checks) -> report::Report {
    let mut world = World::new(case, definitions, checks);
    world.run();
    match world.compare_with_replay() {
        Comparison::Equal => {}
        Comparison::Different(difference) => world.differences.push(difference),
        Comparison::Incomplete { note } => world.notes.push(note),
    }
    super::compare::compare(case, world)
}

//! A simulated run: its history, and the actions already scheduled for it.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::rc::Rc;

use super::function::Activation;
use super::worker::MockResult;
use super::world::Action;
use crate::command::run::Run;
use crate::event::Seq;
use crate::event::working::{Event, Recorded};
use crate::key::Key;
use crate::ledger::{Handover, may_open_item};
use crate::state::{Status, Unit};

/// Index of a run in the simulation's list of runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct RunIndex(pub(super) usize);

/// A task that waits in its queue for a worker. A retry or redelivery is a new offer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Offer {
    pub(super) key: Key,
    pub(super) at_ms: u64,
    pub(super) attempt: u32,
    /// Number of earlier dispatches of the unit.
    pub(super) dispatches: u32,
}

/// The reason why a command is scheduled, such as a timer. The simulator schedules at most one command per cause.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Cause {
    /// A timer, identified by the event that started it.
    Timer(Key, Seq),
    /// The run's timeout.
    Timeout(u64),
    /// The timeout of a dispatch.
    Attempt(Key, Seq),
    /// The heartbeat timeout of a dispatch.
    Heartbeat(Key, Seq),
    /// The queue timeout of an offer.
    Queue(Offer),
    /// A worker's pickup of an offer.
    Offer(Offer),
}

/// Identifies a message that a run sends once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum MessageId {
    /// A child's start or a signal.
    Delivery(Key, u32),
    /// A stop request to a child.
    Stop(Key, u32),
    /// The notification that the run has ended. The number counts the run's ends, because a redriven run ends again.
    End(u32),
}

#[derive(Debug)]
pub(super) struct SimulatedRun {
    pub(super) run: Run,
    pub(super) history: Vec<Recorded>,
    /// Sizes of the event batches of the first command.
    pub(super) first_batches: Option<Vec<usize>>,
    pub(super) armed: HashSet<Cause>,
    pub(super) sent_messages: HashSet<MessageId>,
    /// Mock outcomes chosen for the open offers.
    pub(super) chosen: HashMap<Offer, Rc<MockResult>>,
    pub(super) activations: BTreeMap<Key, Activation>,
    /// Actions deferred until the run is resumed.
    pub(super) deferred: Vec<Action>,
    /// The results that a rerun has taken over.
    pub(super) handover: Option<Handover>,
    /// True after an event that may open an item.
    pub(super) is_marked: bool,
    /// True while it is paused for the deadline of an ancestor.
    pub(super) is_held: bool,
    /// Units named by events since the last scan for effects.
    touched: BTreeSet<Key>,
    /// Timers started since the last scan for effects.
    new_timers: Vec<Key>,
    /// True if the next scan for effects must cover all units and timers. It is set when the run is resumed or
    /// redriven, or a block starts closing.
    needs_full_scan: bool,
    /// Units that are scheduled or dispatched.
    active_units: BTreeSet<Key>,
    /// Sequence number of the event that started each timer.
    timer_start_seqs: HashMap<Key, Seq>,
    dispatches: HashMap<Key, u32>,
}

impl SimulatedRun {
    pub(super) fn new(run: Run) -> Self {
        Self {
            run,
            history: Vec::new(),
            first_batches: None,
            armed: HashSet::new(),
            sent_messages: HashSet::new(),
            chosen: HashMap::new(),
            activations: BTreeMap::new(),
            deferred: Vec::new(),
            handover: None,
            is_marked: false,
            is_held: false,
            touched: BTreeSet::new(),
            new_timers: Vec::new(),
            needs_full_scan: false,
            active_units: BTreeSet::new(),
            timer_start_seqs: HashMap::new(),
            dispatches: HashMap::new(),
        }
    }

    pub(super) fn is_paused(&self) -> bool {
        let state = self.run.state();
        state.head.paused && !state.is_over()
    }

    pub(super) fn unit(&self, key: &str) -> Option<&Unit> {
        self.run.state().unit(key)
    }

    /// Appends an event to the history, and records which units and timers the next scan for effects must cover.
    pub(super) fn record(&mut self, recorded: Recorded) {
        match &recorded.event {
            Event::WorkflowResumed(_) => (self.needs_full_scan, self.is_held) = (true, false),
            Event::StepClosing(_) => self.needs_full_scan = true,
            Event::WorkflowRedriven(e) => {
                self.needs_full_scan = true;
                self.touched.extend(e.steps.iter().cloned());
            }
            Event::TimerStarted(e) => self.record_timer_start(&e.step, recorded.seq),
            Event::RetryScheduled(e) => self.record_timer_start(&e.step, recorded.seq),
            Event::TimerFired(e) => drop(self.timer_start_seqs.remove(&e.step)),
            Event::StepDispatched(e) => *self.dispatches.entry(e.step.clone()).or_default() += 1,
            _ => {}
        }
        if let Some(step) = recorded.event.step() {
            self.touched.insert(step.clone());
        }
        self.is_marked |= may_open_item(&recorded.event, &self.run.facts(0));
        self.history.push(recorded);
    }

    fn record_timer_start(&mut self, timer: &Key, seq: Seq) {
        self.timer_start_seqs.insert(timer.clone(), seq);
        self.new_timers.push(timer.clone());
    }

    /// Running timers that may not be scheduled yet, in start order.
    pub(super) fn timers_to_arm(&mut self) -> Vec<(Cause, u64)> {
        let mut names = std::mem::take(&mut self.new_timers);
        if self.needs_full_scan {
            let mut all: Vec<_> = self.timer_start_seqs.iter().map(|(timer, seq)| (*seq, timer.clone())).collect();
            all.sort();
            names = all.into_iter().map(|(_, timer)| timer).collect();
        }
        let timer = |name: Key| {
            let at_ms = self.run.state().timers.get(&*name)?.fire_at_ms?;
            let since = *self.timer_start_seqs.get(&name)?;
            Some((Cause::Timer(name, since), at_ms))
        };
        names.into_iter().filter_map(timer).collect()
    }

    /// Returns the scheduled or dispatched units for which the simulator may have to queue an action, in creation
    /// order. Call `timers_to_arm` before this method, because this method clears the `needs_full_scan` flag, which
    /// both read.
    pub(super) fn units_to_scan(&mut self) -> Vec<(Key, Unit)> {
        let touched = std::mem::take(&mut self.touched);
        for key in &touched {
            let active_units = |unit: &Unit| matches!(unit.status, Status::Scheduled | Status::Dispatched);
            if self.run.state().unit(key).is_some_and(active_units) {
                self.active_units.insert(key.clone());
            } else {
                self.active_units.remove(key);
            }
        }
        let keys = if std::mem::take(&mut self.needs_full_scan) { &self.active_units } else { &touched };
        let keys = keys.iter().filter(|key| self.active_units.contains(*key));
        let mut units: Vec<_> = keys.filter_map(|key| Some((key.clone(), self.unit(key)?.clone()))).collect();
        units.sort_by_key(|(_, unit)| unit.since);
        units
    }

    /// The current offer of a scheduled unit.
    pub(super) fn offer(&self, key: &Key, unit: &Unit) -> Offer {
        let dispatches = self.dispatches.get(key).copied().unwrap_or_default();
        Offer { key: key.clone(), at_ms: unit.at_ms, attempt: unit.attempt, dispatches }
    }

    /// True if `offer` is still the current offer of its unit.
    pub(super) fn is_open(&self, offer: &Offer) -> bool {
        let unit = self.unit(&offer.key).filter(|unit| unit.status == Status::Scheduled && unit.is_task());
        unit.is_some_and(|unit| self.offer(&offer.key, unit) == *offer)
    }

    /// True if this dispatch is in flight.
    pub(super) fn is_in_flight(&self, key: &Key, dispatch: Seq) -> bool {
        self.unit(key).is_some_and(|unit| unit.token == Some(dispatch))
    }
}

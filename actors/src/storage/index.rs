//! The index entries of a run: ready tasks, in-flight tasks and timers.
//!
//! They derive from the run's state alone. Each commit writes the difference between the old and the new entries, so no
//! entry is stale and a new leader recovers all work from these tables.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use workflow::event::{Queue, Seq};
use workflow::internal::waits_to_start;
use workflow::internal::working::{RowChange, RowKind, RunState, is_activation, is_inline};
use workflow::key::{Key, ROOT};
use workflow::state::{RunStatus, Status, Unit, Work};

use super::lanes::Lanes;
use super::table::{self, Timer, TimerKind};
use super::{Order, Ready, UnitRef};

/// The priority of an execution that was started without one.
pub(crate) const DEFAULT_PRIORITY: u8 = 3;

/// The index entries of one unit.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct UnitEntries {
    /// The queue in which the unit waits, with its order and attempt.
    pub(crate) ready: Option<(Queue, Order, u32)>,
    /// The timeout of the unit's attempt, whether it is queued or with a worker.
    pub(crate) timer: Option<(u64, TimerKind)>,
    /// The sequence number of the unit's in-flight dispatch.
    pub(crate) in_flight: Option<Seq>,
}

/// A cache of one run's index entries.
#[derive(Debug, Default)]
pub(crate) struct Index {
    /// True if the cache has existed since the run began, so that a miss means that there is no entry.
    complete: bool,
    /// Set for each commit, because a new run has no rules before its first event.
    pub(crate) lanes: Lanes,
    units: HashMap<Key, UnitEntries>,
    /// Number of `units` that are in flight.
    in_flight: usize,
    /// Number of `units` that are queued.
    ready: usize,
    timers: HashMap<Key, u64>,
    timers_known: BTreeSet<Key>,
    run_timeout: Option<u64>,
}

/// A change of the index tables.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Change {
    /// A task has entered its queue.
    Ready(Ready),
    /// A task has left its queue.
    NotReady(Queue, Order, UnitRef),
    /// A task was dispatched.
    InFlight(Key, Seq),
    /// A dispatch has ended.
    NotInFlight(Key, Seq),
    /// A timer was added.
    Timer(Timer),
    /// A timer was removed.
    NoTimer(Timer),
}

impl Change {
    /// The key of the queue or timer row that changes.
    pub(crate) fn row_key(&self) -> Option<Vec<u8>> {
        match self {
            Self::Ready(Ready { queue, order, unit, .. }) | Self::NotReady(queue, order, unit) => {
                Some(table::ready(queue, order, unit))
            }
            Self::Timer(timer) | Self::NoTimer(timer) => Some(timer.key()),
            Self::InFlight(..) | Self::NotInFlight(..) => None,
        }
    }
}

/// The state of a run before a commit, if it was stored.
pub(crate) trait PreviousState {
    /// The state as it is stored.
    fn state(&mut self) -> Option<&RunState>;
}

impl Index {
    /// Creates the cache of a run that is not stored yet.
    pub(crate) fn of_new_run() -> Self {
        Self { complete: true, ..Self::default() }
    }

    /// Creates the cache of a run that was loaded from storage.
    pub(crate) fn of_stored_run(state: &RunState) -> Self {
        Self { run_timeout: run_timeout(state), ..Self::default() }
    }

    /// True if any cached unit is in flight.
    pub(crate) fn has_in_flight(&self) -> bool {
        self.in_flight > 0
    }

    /// True if any cached unit is queued.
    pub(crate) fn has_ready(&self) -> bool {
        self.ready > 0
    }

    /// Computes the index changes of a commit from its row `changes` and the resulting state, `after`.
    pub(crate) fn differences(
        &mut self,
        id: &Arc<str>,
        before: &mut impl PreviousState,
        after: &RunState,
        changes: &[RowChange],
        everything: bool,
    ) -> Vec<Change> {
        let mut out = Vec::new();
        let (units, timers) = self.touched(after, changes, everything);
        let unit_ref = |unit: &Key| UnitRef { execution_id: Arc::clone(id), run: after.head.run, unit: unit.clone() };
        for key in units {
            let was = self.unit_before(before, &key);
            let now = self.lanes.entries(after, &key);
            if was != now {
                compare(&was, &now, &unit_ref(&key), &mut out);
            }
            self.remember(key, now);
        }
        for name in timers {
            let was = self.timer_before(before, &name);
            let now = timer(after, &name);
            compare_timers(was, now, TimerKind::Timer, &unit_ref(&name), &mut out);
            self.remember_timer(name, now);
        }
        let now = run_timeout(after);
        compare_timers(self.run_timeout, now, TimerKind::Run, &unit_ref(&Key::root()), &mut out);
        self.run_timeout = now;
        out
    }

    /// The units and timers whose entries may have changed.
    fn touched(&self, after: &RunState, changes: &[RowChange], everything: bool) -> (BTreeSet<Key>, BTreeSet<Key>) {
        let (mut units, mut timers) = (BTreeSet::new(), BTreeSet::new());
        for change in changes {
            let set = match change.kind {
                // Include `Closing` rows: a closing unit must leave its queue, although its unit row is unchanged.
                RowKind::Unit | RowKind::Closing => &mut units,
                RowKind::Timer => &mut timers,
                _ => continue,
            };
            set.extend(std::str::from_utf8(&change.key).ok().map(Key::from));
        }
        if everything {
            // Compare all unresolved units and all timers. Resolved units have no entries, and those that this commit
            // resolves or removes are already in `changes`, as are removed timers.
            units.extend(self.units.keys().cloned());
            units.extend(after.units.unresolved().map(|(key, _)| key.clone()));
            timers.extend(self.timers.keys().cloned());
            timers.extend(after.timers.iter().map(|(key, _)| key.clone()));
        }
        (units, timers)
    }

    fn unit_before(&self, before: &mut impl PreviousState, key: &Key) -> UnitEntries {
        match self.units.get(key) {
            Some(known) => known.clone(),
            None if self.complete => UnitEntries::default(),
            None => before.state().map_or_else(UnitEntries::default, |state| self.lanes.entries(state, key)),
        }
    }

    fn timer_before(&self, before: &mut impl PreviousState, name: &Key) -> Option<u64> {
        if self.complete || self.timers_known.contains(name) {
            return self.timers.get(name).copied();
        }
        before.state().and_then(|state| timer(state, name))
    }

    fn remember(&mut self, key: Key, now: UnitEntries) {
        self.in_flight += usize::from(now.in_flight.is_some());
        self.ready += usize::from(now.ready.is_some());
        // If the cache is complete, a miss already means that a unit has no entries, so such a unit need not be cached.
        let was = if self.complete && now == UnitEntries::default() {
            self.units.remove(&key)
        } else {
            self.units.insert(key, now)
        };
        self.ready -= usize::from(was.as_ref().is_some_and(|was| was.ready.is_some()));
        self.in_flight -= usize::from(was.is_some_and(|was| was.in_flight.is_some()));
    }

    fn remember_timer(&mut self, name: Key, now: Option<u64>) {
        match now {
            Some(due) => drop(self.timers.insert(name.clone(), due)),
            None => drop(self.timers.remove(&name)),
        }
        if !self.complete {
            self.timers_known.insert(name);
        }
    }
}

/// True if a commit paused, resumed, finished or reopened the run, which affects all its index entries. `before` holds
/// the earlier `(paused, finished)` flags.
pub(crate) fn needs_full_diff(before: (bool, bool), after: &RunState) -> bool {
    before != (after.head.paused, after.is_over())
}

/// The changes that add the queue and timer entries of all units of an active run, or remove those of an inactive one.
pub(crate) fn status_changes(id: &Arc<str>, lanes: Lanes, state: &mut RunState) -> Vec<Change> {
    let (removes, actual) = (is_inactive(state), (state.head.status, state.head.paused));
    (state.base.head.status, state.base.head.paused) = (RunStatus::Running, false);
    let (none, mut out) = (UnitEntries::default(), Vec::new());
    let units = state.units.unresolved().map(|(key, _)| (key, lanes.entries(state, key)));
    let timers = state.timers.iter().map(|(name, _)| {
        (name, UnitEntries { timer: timer(state, name).map(|due| (due, TimerKind::Timer)), ..UnitEntries::default() })
    });
    for (key, entries) in units.chain(timers) {
        let active = UnitEntries { in_flight: None, ..entries };
        let (was, now) = if removes { (&active, &none) } else { (&none, &active) };
        compare(was, now, &UnitRef { execution_id: Arc::clone(id), run: state.head.run, unit: key.clone() }, &mut out);
    }
    (state.base.head.status, state.base.head.paused) = actual;
    out
}

fn is_inactive(state: &RunState) -> bool {
    state.head.paused || state.is_over()
}

/// The index entries of a unit, as if it were in lane 0. Use [`Lanes::entries`] for the key of its ready row.
pub(crate) fn unit_entries(state: &RunState, key: &Key) -> UnitEntries {
    let Some(unit) = state.unit(key).filter(|unit| unit.is_task() && !state.is_over()) else {
        return UnitEntries::default();
    };
    match unit.status {
        Status::Scheduled if !state.head.paused && state.closing(key).is_none() => {
            let due = unit.queue_timeout_ms.map(|ms| unit.at_ms.saturating_add(ms));
            UnitEntries {
                ready: queue_entry(state, unit).filter(|_| !is_inline(unit)),
                timer: due.map(|due| (due, TimerKind::Queue)),
                in_flight: None,
            }
        }
        Status::Dispatched => {
            let due = unit.timeout_ms.map(|ms| unit.at_ms.saturating_add(ms)).filter(|_| !state.head.paused);
            UnitEntries { ready: None, timer: due.map(|due| (due, TimerKind::Attempt)), in_flight: unit.token }
        }
        _ => UnitEntries::default(),
    }
}

/// True for a task that is ready or running. An activation is exempt, because it would hold its permits while it waits.
pub(crate) fn needs_permits(state: &RunState, key: &str, entries: &UnitEntries) -> bool {
    (entries.ready.is_some() || entries.in_flight.is_some() || state.is_ready_inline(key)) && !is_activation(key)
}

/// The queue, order and attempt of a ready task.
fn queue_entry(state: &RunState, unit: &Unit) -> Option<(Queue, Order, u32)> {
    let Some(Work::Task(queue)) = &unit.work else { return None };
    let order = Order {
        priority: state.head.priority.unwrap_or(DEFAULT_PRIORITY),
        lane: 0,
        ready_at_ms: unit.queued_at_ms,
        seq: unit.since,
    };
    Some((queue.clone(), order, unit.attempt))
}

/// The due time of a workflow timer, if it is active.
pub(crate) fn timer(state: &RunState, name: &Key) -> Option<u64> {
    state.timers.get(name).and_then(|timer| timer.fire_at_ms).filter(|_| !is_inactive(state))
}

/// The due time of the run timeout, if it is active.
pub(crate) fn run_timeout(state: &RunState) -> Option<u64> {
    state.head.timeout_at_ms.filter(|_| !is_inactive(state) && !waits_to_start(state) && state.closing(ROOT).is_none())
}

/// The active timers of the run of `unit`. It reads all the run's timers and unresolved units.
pub(crate) fn timers_of_run(state: &RunState, unit: &UnitRef) -> BTreeSet<Timer> {
    let at = |key: &Key, (due_ms, kind)| Timer { due_ms, kind, unit: UnitRef { unit: key.clone(), ..unit.clone() } };
    let mut timers = BTreeSet::new();
    for (name, _) in state.timers.iter() {
        timers.extend(timer(state, name).map(|due_ms| at(name, (due_ms, TimerKind::Timer))));
    }
    for (key, _) in state.units.unresolved() {
        timers.extend(unit_entries(state, key).timer.map(|timeout| at(key, timeout)));
    }
    timers.extend(run_timeout(state).map(|due_ms| at(&Key::root(), (due_ms, TimerKind::Run))));
    timers
}

fn compare(was: &UnitEntries, now: &UnitEntries, unit: &UnitRef, out: &mut Vec<Change>) {
    if was.ready != now.ready {
        if let Some((queue, order, _)) = was.ready.clone() {
            out.push(Change::NotReady(queue, order, unit.clone()));
        }
        if let Some((queue, order, attempt)) = now.ready.clone() {
            out.push(Change::Ready(Ready { queue, order, unit: unit.clone(), attempt }));
        }
    }
    if was.in_flight != now.in_flight {
        out.extend(was.in_flight.map(|seq| Change::NotInFlight(unit.unit.clone(), seq)));
        out.extend(now.in_flight.map(|seq| Change::InFlight(unit.unit.clone(), seq)));
    }
    if was.timer != now.timer {
        let timer = |(due_ms, kind)| Timer { due_ms, kind, unit: unit.clone() };
        out.extend(was.timer.map(|was| Change::NoTimer(timer(was))));
        out.extend(now.timer.map(|now| Change::Timer(timer(now))));
    }
}

fn compare_timers(was: Option<u64>, now: Option<u64>, kind: TimerKind, unit: &UnitRef, out: &mut Vec<Change>) {
    if was == now {
        return;
    }
    let timer = |due_ms| Timer { due_ms, kind, unit: unit.clone() };
    out.extend(was.map(|was| Change::NoTimer(timer(was))));
    out.extend(now.map(|now| Change::Timer(timer(now))));
}

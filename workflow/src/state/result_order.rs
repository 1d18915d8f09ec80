//! The order in which a function's code gets its results (L17).
//!
//! A signal has a result only once the code waits for it, so code that is behind would get later results first.
//! Therefore results are *held* while the buffer has a signal. Whenever the code is blocked, it has added all waits
//! that could take an older signal, and the held result with the earliest *position* is released. Results are also held
//! until the code has reacted to a signal, because its handler may need a round trip to read the clock.
//!
//! ```text
//! arrivals     vote 1   vote 2   timer
//! results      wait 1            timer (held)   wait 2 (held)
//! the code     wait 1                                           wait 2   timer
//! ```

use serde::{Deserialize, Serialize};

use crate::event::working::{Event, Recorded};
use crate::event::{CloseReason, Seq};
use crate::function::spec::AddedKind;
use crate::function::{STEP_CANCELLED, activation_key, function_of, is_added, is_internal};
use crate::key::{self, Key};
use crate::state::envelope::HasPayloads;
use crate::state::run_state::{NewerTables, RunState};
use crate::state::{Execution, Status, Unit};

/// The key of the first row of `arrivals`. Only a run that has it holds results.
const ORDERED_SINCE: &str = "";
/// The key of a further row before those of the signals.
const LAST_RESUME: &str = "-resume";

/// A place in the history. Even values are events, and odd ones lie between two events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Position(u64);

impl Position {
    pub(crate) fn at(seq: Seq) -> Self {
        Self(2 * seq)
    }

    fn before(seq: Seq) -> Self {
        Self(2 * seq - 1)
    }
}

/// A result that is held, or was.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HeldResult {
    position: Position,
    /// Sequence number of the result.
    done: Seq,
    /// Sequence number of its `ResultReleased`.
    release: Option<Seq>,
    /// True for a timer that ends its race only at its release.
    is_deferred: bool,
}

impl HasPayloads for HeldResult {}

fn queue_key(function: &str, position: Position, done: Seq) -> Key {
    format!("{function}/{:020}/{done:020}", position.0).into()
}

fn arrival_key(at_ms: u64) -> Key {
    format!("{at_ms:020}").into()
}

/// The key of the row of `arrivals` that exists while the code may have yet to react to a signal.
fn reaction_key(function: &str) -> Key {
    format!("-reaction/{function}").into()
}

impl NewerTables {
    /// Call it when the code gets a result. Those of a signal and of its handler's clock reading need a reaction.
    pub(super) fn expect_reaction(&mut self, function: &str, step: &str, seq: Seq) {
        let is_reading = || self.compiled_step(step).is_some_and(|it| it.spec.is_read_by_handler());
        if self.orders_results() && (self.taken_signals.contains(step) || is_reading()) {
            self.arrivals.insert(reaction_key(function), seq);
        }
    }

    /// Call it when the code has added a step, or is blocked.
    pub(super) fn note_reaction(&mut self, function: &str) {
        if self.awaits_reaction(function) {
            self.arrivals.remove(&reaction_key(function));
        }
    }

    fn awaits_reaction(&self, function: &str) -> bool {
        self.orders_results() && self.arrivals.contains(&*reaction_key(function))
    }

    /// False for a run under older rules than 3, and for one whose functions await no signal.
    pub(crate) fn orders_results(&self) -> bool {
        self.arrivals.contains(ORDERED_SINCE)
    }

    /// The sequence number of the last `WorkflowResumed` in a run that orders results.
    pub(crate) fn last_resume(&self) -> Option<Seq> {
        self.arrivals.get(LAST_RESUME).copied()
    }

    /// The sleeps and waits whose time has passed. A redrive may have restarted their timers.
    pub(crate) fn due_steps(&self, function: &str, now_ms: u64) -> impl Iterator<Item = &Key> + use<'_> {
        let end = format!("{function}/{:020}", now_ms.saturating_add(1));
        let timed = self.timed_steps.with_prefix(format!("{function}/"));
        timed.take_while(move |(key, _)| ***key < *end).map(|(_, step)| step)
    }

    /// The sequence number under which the code gets the result of a step. `None` if it has none, or that is held.
    #[must_use]
    pub fn result_seq(&self, step: &str, unit: &Unit) -> Option<Seq> {
        self.held_row(step, unit).map_or(unit.done, |row| row.release)
    }

    /// The sequence number from which a result counts in its race.
    pub(crate) fn effective_seq(&self, step: &str, unit: &Unit) -> Option<Seq> {
        self.held_row(step, unit).filter(|row| row.is_deferred).map_or(unit.done, |row| row.release)
    }

    /// The direct step of a race whose result counts first.
    pub(crate) fn winner<'a>(&self, state: &'a Execution, race: &str) -> Option<(&'a Unit, Key)> {
        let steps = self.added_to(race).filter_map(|key| Some((state.unit(&key).filter(|it| it.is_resolved())?, key)));
        let results = steps.filter_map(|(unit, key)| Some((self.effective_seq(&key, unit)?, (unit, key))));
        results.min_by_key(|(seq, _)| *seq).map(|(_, winner)| winner)
    }

    /// True if the code cannot have seen this result.
    pub(crate) fn is_held(&self, step: &str, unit: &Unit) -> bool {
        self.held_row(step, unit).is_some_and(|row| row.release.is_none())
    }

    /// A cancel or a redrive may have taken back the result of a row.
    fn held_row(&self, step: &str, unit: &Unit) -> Option<&HeldResult> {
        let done = unit.done.filter(|_| self.orders_results())?;
        self.held_results.get(step).filter(|row| row.done == done)
    }

    /// The steps whose results are held, in the order of their release.
    pub fn held_steps(&self, function: &str) -> impl Iterator<Item = &Key> + use<'_> {
        let queue = self.orders_results().then(|| self.release_queue.with_prefix(format!("{function}/")));
        queue.into_iter().flatten().map(|(_, step)| step)
    }

    /// True if a new result of the function could overtake a signal or another result.
    pub(crate) fn holds_results(&self, state: &Execution, function: &str) -> bool {
        state.head.unconsumed_signals > 0 && self.orders_results() || self.held_steps(function).next().is_some()
    }

    /// The later of this time and that of the newest signal. Arrivals must keep the order of the history.
    pub(crate) fn not_before_last_arrival(&self, at_ms: u64) -> u64 {
        let later = std::iter::successors(Some(arrival_key(at_ms)), |key| self.arrivals.key_after("", key));
        later.last().and_then(|key| key.parse().ok()).unwrap_or(at_ms)
    }

    /// The position of a time, if a signal has arrived since.
    pub(crate) fn position_of_time(&self, at_ms: u64) -> Option<Position> {
        let next = self.arrivals.key_after("", &arrival_key(at_ms))?;
        self.arrivals.get(&next).copied().map(Position::before)
    }
}

impl RunState {
    /// True if the result of this step is held.
    #[must_use]
    pub fn is_held(&self, step: &str) -> bool {
        self.held_position(step).is_some()
    }

    fn held_position(&self, step: &str) -> Option<Position> {
        let row = self.tables.held_row(step, self.unit(step)?)?;
        row.release.is_none().then_some(row.position)
    }

    /// The time at which each signal in the buffer arrived. Empty if the run does not order results.
    pub(crate) fn arrivals_of_buffer(&self) -> Vec<Option<u64>> {
        if self.head.unconsumed_signals == 0 || !self.tables.orders_results() {
            return Vec::new();
        }
        let rows = self.tables.arrivals.iter();
        let firsts = Vec::from_iter(rows.filter_map(|(key, seq)| Some((*seq, key.parse::<u64>().ok()?))));
        let arrival = |seq| firsts[..firsts.partition_point(|(first, _)| *first <= seq)].last().map(|(_, ms)| *ms);
        self.signals.iter().map(|(seq, _)| arrival(*seq)).collect()
    }

    /// Applies an event, after it was applied to the units.
    pub(super) fn evolve_result_order(&mut self, recorded: &Recorded) {
        let may_be_carried = self.head.run > 1 && self.head.started_at_ms.is_none();
        match &recorded.event {
            Event::StepScheduled(event) if event.orders_results == Some(true) => {
                self.tables.arrivals.insert(ORDERED_SINCE.into(), recorded.seq);
            }
            Event::SignalReceived(event)
                if may_be_carried && event.arrived_at_ms.is_some() || self.tables.orders_results() =>
            {
                let at_ms = event.arrived_at_ms.unwrap_or(recorded.timestamp_ms);
                self.tables.arrivals.entry(&arrival_key(at_ms), || recorded.seq);
            }
            Event::WorkflowResumed(_) if self.tables.orders_results() => {
                self.tables.arrivals.insert(LAST_RESUME.into(), recorded.seq);
            }
            Event::ResultReleased(event) => self.release(&event.step, recorded.seq),
            // The code must never get that result, nor those of the races that have it as their value.
            Event::SignalReturned(event) if self.tables.orders_results() => {
                let is_race = |at: &&str| self.tables.added_kind(at) == Some(AddedKind::Race);
                let races = Vec::from_iter(key::chain(&event.step).skip(1).take_while(is_race));
                races.into_iter().chain([&*event.step]).for_each(|step| self.dequeue(step));
            }
            Event::WorkflowRedriven(_) if self.tables.orders_results() => {
                let queued = Vec::from_iter(self.tables.release_queue.iter().map(|(_, step)| step.clone()));
                queued.iter().for_each(|step| self.dequeue_if_taken_back(step));
            }
            event => {
                let Some(step) = event.step().filter(|step| is_added(step) && self.tables.orders_results()) else {
                    return;
                };
                self.dequeue_if_taken_back(step);
                self.index_timed_step(step);
            }
        }
    }

    fn index_timed_step(&mut self, step: &Key) {
        let Some((function, unit)) = function_of(step).zip(self.unit(step)) else { return };
        let Some(due_ms) = self.tables.compiled_step(step).and_then(|it| it.spec.due_ms(unit.started_at_ms)) else {
            return;
        };
        let key = Key::from(format!("{function}/{due_ms:020}/{}", unit.since));
        if unit.is_resolved() {
            self.tables.timed_steps.remove(&key);
        } else {
            self.tables.timed_steps.insert(key, step.clone());
        }
    }

    /// Holds the new result of a step, if it must wait for its turn.
    pub(super) fn hold(&mut self, step: &Key, seq: Seq) -> bool {
        let Some(function) = function_of(step).filter(|_| self.tables.orders_results()) else { return false };
        let is_deferred = self.is_timer_beside_blocks(step);
        // Later entries of the same update may add an overdue timer, or return an older signal.
        let taken = self.tables.taken_signals.get(step);
        let was_buffered = taken.zip(self.unit(step)).is_some_and(|(taken, wait)| taken.seq < wait.since);
        let must_wait = was_buffered
            || taken.is_some() && self.has_result_since_start(function, step)
            || self.tables.holds_results(self, function)
            || self.tables.awaits_reaction(function)
            || is_deferred && self.tables.taken_signals.under(key::parent(step)).next().is_some();
        if !must_wait || self.is_parked_without_news(function) {
            return false;
        }
        let Some(position) = self.position(step, seq) else { return false };
        let row = HeldResult { position, done: seq, release: None, is_deferred };
        self.tables.held_results.insert(step.clone(), row);
        self.tables.release_queue.insert(queue_key(function, position, seq), step.clone());
        true
    }

    /// The code may be behind. In reaction to that result, it could begin a timer that was due before this signal.
    fn has_result_since_start(&self, function: &str, wait: &str) -> bool {
        self.tables.functions.get(function).zip(self.unit(wait)).is_some_and(|(row, wait)| row.last_result > wait.since)
    }

    fn release(&mut self, step: &Key, seq: Seq) {
        self.dequeue(step);
        if let Some(row) = self.tables.held_results.get_mut(step) {
            row.release = Some(seq);
            // A race is released together with its winner.
            if let Some(function) = function_of(step).filter(|_| self.tables.added_kind(step) != Some(AddedKind::Race))
            {
                self.tables.note_reaction(function);
            }
            self.link_result(step, seq);
        }
    }

    fn dequeue_if_taken_back(&mut self, step: &Key) {
        let Some(done) = self.tables.held_results.get(step).map(|row| row.done) else { return };
        if self.unit(step).is_none_or(|unit| unit.done != Some(done)) {
            self.dequeue(step);
            self.tables.held_results.remove(step);
        }
    }

    fn dequeue(&mut self, step: &str) {
        if let (Some(function), Some(&HeldResult { position, done, .. })) =
            (function_of(step), self.tables.held_results.get(step))
        {
            self.tables.release_queue.remove(&queue_key(function, position, done));
        }
    }

    /// Only the code can end those blocks, so it must first get their older signals. A race with a direct effect or
    /// wait cannot be left open, because that step could succeed meanwhile.
    fn is_timer_beside_blocks(&self, step: &str) -> bool {
        let race = key::parent(step);
        let is_timer = |kind| matches!(kind, AddedKind::Sleep | AddedKind::SleepUntil);
        let kinds = || self.tables.added_to(race).filter_map(|inner| self.tables.added_kind(&inner));
        self.tables.added_kind(race) == Some(AddedKind::Race)
            && self.tables.added_kind(step).is_some_and(is_timer)
            && kinds().any(AddedKind::is_block)
            && kinds().all(|kind| is_timer(kind) || kind.is_block())
    }

    /// Such code is blocked, so its next result can overtake nothing.
    fn is_parked_without_news(&self, function: &str) -> bool {
        // In a pause, an open wait has yet to take its signal.
        let Some(row) = self.tables.functions.get(function).filter(|_| !self.head.paused) else { return false };
        let activation = self.unit(&activation_key(function, row.activation));
        activation.is_some_and(|unit| unit.status == Status::Succeeded && unit.done > Some(row.last_result))
            && self.tables.held_steps(function).next().is_none()
    }

    /// The position of the result at `seq`. `None` if it only confirms an entry, and so takes no time.
    fn position(&self, step: &str, seq: Seq) -> Option<Position> {
        let spec = &self.tables.compiled_step(step)?.spec;
        let own = Position::at(seq);
        let unit = self.unit(step)?;
        let is_cancelled = unit.error.as_ref().is_some_and(|error| error.code == STEP_CANCELLED);
        let has_expired = self.closing(step).is_some_and(|closing| closing.reason == CloseReason::DeadlineFailed);
        if spec.kind.is_effect() || has_expired || self.undo_lists.contains(step) {
            return Some(own);
        }
        match spec.kind {
            _ if is_cancelled => None,
            AddedKind::Await if unit.status == Status::Succeeded => {
                Some(self.tables.taken_signals.get(step).map_or(own, |taken| Position::at(taken.seq)))
            }
            AddedKind::Await | AddedKind::Sleep | AddedKind::SleepUntil => {
                let due = spec.due_ms(unit.started_at_ms).and_then(|at_ms| self.tables.position_of_time(at_ms));
                Some(due.unwrap_or(own))
            }
            // A clock reading follows all that has happened before the time that it shows. But later signals must not
            // overtake one whose handler reads the clock.
            AddedKind::Value if !spec.is_skipped() && !spec.is_read_by_handler() && !is_internal(step) => Some(own),
            AddedKind::Task | AddedKind::Inline | AddedKind::Workflow | AddedKind::Signal => Some(own),
            AddedKind::Race => self.held_position(&self.tables.winner(self, step)?.1),
            AddedKind::Value
            | AddedKind::Publish
            | AddedKind::Attributes
            | AddedKind::Reply
            | AddedKind::ContinueAsNew
            | AddedKind::Scope
            | AddedKind::Repeat => None,
        }
    }
}

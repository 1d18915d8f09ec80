//! Decides the signals and timers of a function in the order of their times, although a pause has delayed them or a
//! timer is late (L17).

use super::facts::Facts;
use super::{Walk, WalkResult, next};
use crate::event::Seq;
use crate::event::working::TimerFired;
use crate::function::function_of;
use crate::function::spec::AddedKind;
use crate::key::{self, Key};
use crate::state::Status;
use crate::state::result_order::Position;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Signal,
    Timer { due_ms: u64 },
}

impl Facts<'_> {
    /// For a timer that was overdue at its start, the time since which its function has waited for a keyed signal.
    /// Another shard may have accepted that signal before the timer was due, so the timer must let it arrive.
    #[must_use]
    pub fn overdue_beside_keyed_wait(&self, timer: &str) -> Option<u64> {
        let function = function_of(timer).filter(|_| self.tables.orders_results())?;
        let started_at_ms = self.unit(timer)?.started_at_ms;
        let due_ms = self.tables.compiled_step(timer)?.spec.due_ms(started_at_ms)?;
        (due_ms <= started_at_ms).then(|| self.newest_keyed_wait_ms(function))?.map(|ms| ms.min(started_at_ms))
    }

    /// Those of such timers that must fire before `wait` gets a keyed signal that was accepted at this time.
    #[must_use]
    pub fn timers_before_keyed_signal(&self, wait: &str, accepted_at_ms: u64) -> Vec<Key> {
        let due = function_of(wait).into_iter().flat_map(|it| self.tables.due_steps(it, accepted_at_ms.max(1) - 1));
        due.filter(|timer| self.overdue_beside_keyed_wait(timer).is_some()).cloned().collect()
    }

    /// The sleeps and waits of functions whose time has passed during a pause, earliest first.
    pub(crate) fn timers_due_in_pause(&self) -> Vec<Key> {
        if !self.state.head.paused || self.rules < 3 || self.extras.functions.is_empty() {
            return Vec::new();
        }
        let mut due = Vec::from_iter(self.state.timers.iter().filter_map(|(step, timer)| {
            let at_ms = timer.fire_at_ms.filter(|at_ms| *at_ms <= self.now_ms)?;
            let since = self.unit(step)?.since;
            let may_fire = self.is_timed_step(step) && self.overdue_beside_keyed_wait(step).is_none();
            may_fire.then(|| (at_ms, since, step.clone()))
        }));
        due.sort_unstable();
        due.into_iter().map(|(.., step)| step).collect()
    }

    /// True for a sleep or a wait of a function.
    pub(super) fn is_timed_step(&self, step: &str) -> bool {
        matches!(self.tables.added_kind(step), Some(AddedKind::Sleep | AddedKind::SleepUntil | AddedKind::Await))
    }

    /// The start of the function's newest keyed wait that is open.
    pub(super) fn newest_keyed_wait_ms(&self, function: &str) -> Option<u64> {
        self.function(function).filter(|(_, contract)| !contract.uses.keyed_signals.is_empty())?;
        let waits = self.tables.open_waits.with_prefix(format!("{function}/")).filter(|(_, wait)| self.has_key(wait));
        waits.filter_map(|(_, wait)| Some(self.unit(wait)?.started_at_ms)).max()
    }

    fn has_key(&self, wait: &str) -> bool {
        self.tables.compiled_step(wait).is_some_and(|it| it.spec.key.is_some())
    }
}

impl Walk<'_> {
    /// Decides the steps that were ready before the signal of `wait` arrived. Returns true if its own timeout was.
    pub(super) fn decide_earlier_steps(&mut self, wait: &Key) -> WalkResult<bool> {
        let Some(function) = function_of(wait).filter(|_| self.tables.orders_results()) else { return Ok(false) };
        let Some(own) = self.signal_of(wait) else { return Ok(false) };
        let precedes_resume = self.tables.last_resume().is_some_and(|resumed| own < resumed);
        let is_delayed = precedes_resume || self.state.head.paused;
        let due = self.tables.due_steps(function, self.now_ms);
        let mut open = Vec::from_iter(due.filter(|timer| is_delayed || self.may_fire_before(timer, wait)).cloned());
        // Only a pause leaves other waits with their signals undecided.
        if precedes_resume {
            open.extend(self.tables.open_waits.with_prefix(format!("{function}/")).map(|(_, step)| step.clone()));
        }
        open.retain(|key| {
            self.unit(key).is_some_and(|it| matches!(it.status, Status::Open | Status::Waiting))
                && !self.is_stopped(key)
        });
        let mut ready = Vec::new();
        for step in &open {
            ready.extend(self.signal_of(step).map(|seq| (Position::at(seq), Cause::Signal, step)));
            let due = self.passed_due_ms(step).and_then(|at| Some((self.tables.position_of_time(at)?, at)));
            ready.extend(due.map(|(position, due_ms)| (position, Cause::Timer { due_ms }, step)));
        }
        let Some((_, cause, step)) = ready.into_iter().min().filter(|(position, ..)| *position < Position::at(own))
        else {
            return Ok(false);
        };
        if cause != Cause::Signal && self.state.timer_runs(step) {
            return next(TimerFired { step: step.clone() });
        }
        if step != wait {
            self.visit_unit(step)?;
        }
        Ok(step == wait)
    }

    /// False for a timer that the node may have postponed on purpose. A restore extends the timeouts of waits.
    fn may_fire_before(&self, timer: &str, wait: &str) -> bool {
        let race = key::parent(wait);
        let is_rival = self.tables.added_kind(race) == Some(AddedKind::Race) && key::parent(timer) == race;
        let is_postponed = self.tables.added_kind(timer) == Some(AddedKind::Await)
            || self.overdue_beside_keyed_wait(timer).is_some() && (self.has_key(wait) || !is_rival);
        !is_postponed || self.state.timer_fired(timer)
    }

    /// The signal that an open wait has taken, or takes next.
    fn signal_of(&mut self, step: &Key) -> Option<Seq> {
        let facts = self.facts;
        let wait = facts.tables.compiled_step(step).filter(|it| it.spec.kind == AddedKind::Await)?;
        if facts.unit(step).is_some_and(|unit| !unit.taken.is_empty()) {
            return facts.tables.taken_signals.get(step).map(|taken| taken.seq);
        }
        facts.unit(step).filter(|_| wait.spec.key.is_none())?;
        self.memo.waiting.signal_for(&facts, step)
    }

    /// The time of a sleep or of a wait's timeout, if that has passed.
    fn passed_due_ms(&self, step: &str) -> Option<u64> {
        let timer = self.state.timers.get(step)?;
        let planned_ms = self.tables.compiled_step(step)?.spec.due_ms(self.unit(step)?.started_at_ms)?;
        timer.fire_at_ms.or(timer.fired.map(|_| planned_ms)).filter(|due_ms| *due_ms <= self.now_ms)
    }
}

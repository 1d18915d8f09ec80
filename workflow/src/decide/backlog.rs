//! Decides the signals and timers of a function in the order of their times, although a pause has delayed them or a
//! timer is late (L17).

use super::{Walk, WalkResult, next};
use crate::event::Seq;
use crate::event::working::TimerFired;
use crate::function::function_of;
use crate::function::spec::AddedKind;
use crate::key::Key;
use crate::state::Status;
use crate::state::result_order::Position;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Signal,
    Timer { due_ms: u64 },
}

impl Walk<'_> {
    /// Decides the steps that were ready before the signal of `wait` arrived. Returns true if its own timeout was.
    pub(super) fn decide_earlier_steps(&mut self, wait: &Key) -> WalkResult<bool> {
        let Some(function) = function_of(wait).filter(|_| self.tables.orders_results()) else { return Ok(false) };
        let Some(own) = self.signal_of(wait) else { return Ok(false) };
        let mut open = Vec::from_iter(self.tables.due_steps(function, self.now_ms).cloned());
        // Only a pause leaves other waits with their signals undecided.
        if self.tables.last_resume().is_some_and(|resumed| own < resumed) {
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

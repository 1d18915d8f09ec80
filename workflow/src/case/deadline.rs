//! Holds a child at the deadline of an ancestor that is paused (L8). A cluster sends the deadline in messages, which
//! take no time here. A timer that is due now still fires in this millisecond, so only an earlier one counts.

use super::ancestry::Place;
use super::simulated_run::RunIndex;
use super::world::World;
use crate::command::{Pause, Resume};
use crate::decide::deadline::is_forward;

impl World<'_> {
    /// The earliest deadline around a unit, in its own run and above.
    pub(super) fn deadline_ms(&self, place: Place<'_>) -> Option<u64> {
        let (run, unit) = (&self.runs[place.0.0].run, place.1);
        let own = run.facts(self.now_ms).deadlines_around(unit).map(|(_, due_ms)| due_ms).min();
        own.into_iter().chain(self.inherited_deadline_ms(place.0).filter(|_| is_forward(unit))).min()
    }

    fn inherited_deadline_ms(&self, at: RunIndex) -> Option<u64> {
        let (parent, unit) = self.callers((at, "")).nth(1)?;
        let is_stopped = self.runs[parent.0].run.facts(self.now_ms).is_stopped(unit);
        self.deadline_ms((parent, unit)).filter(|_| !is_stopped)
    }

    pub(super) fn is_past_inherited_deadline(&self, at: RunIndex) -> bool {
        self.inherited_deadline_ms(at).is_some_and(|due_ms| due_ms < self.now_ms)
    }

    /// Pauses the run if the deadline that it inherits has passed.
    pub(super) fn hold_if_overdue(&mut self, at: RunIndex) {
        if !self.runs[at.0].is_held && !self.runs[at.0].is_paused() && self.is_past_inherited_deadline(at) {
            self.runs[at.0].is_held = true;
            self.runs[at.0].is_held = self.send_to_run(at, Pause).is_ok();
        }
    }

    /// Resumes the runs whose deadline no longer applies, unless their parent is about to cancel them.
    pub(super) fn release_held_runs(&mut self) {
        for at in (0..self.runs.len()).map(RunIndex) {
            let is_stopped = |(parent, unit): Place<'_>| self.runs[parent.0].run.facts(self.now_ms).is_stopped(unit);
            if self.runs[at.0].is_held
                && !self.is_past_inherited_deadline(at)
                && !self.callers((at, "")).skip(1).any(is_stopped)
            {
                self.runs[at.0].is_held = false;
                let _ = self.send_to_run(at, Resume);
                self.effects(at);
            }
        }
    }
}

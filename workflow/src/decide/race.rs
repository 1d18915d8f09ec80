//! Keeps a race from having two winners in a pause (L10). A paused run records results without deciding, so the race
//! would close after both, and keep both. Instead it closes just before the second one.

use super::facts::Facts;
use super::work_queue::Memo;
use super::{Corrections, Next, Walk, WalkResult};
use crate::event::CloseReason;
use crate::event::working::Event;
use crate::function::is_activation;
use crate::key::{self, Key};

impl Facts<'_> {
    /// The closing that must precede a success of this unit, because another unit has won its race during the pause.
    pub(crate) fn closing_before_success(&self, unit: &str) -> Option<Event> {
        let is_rival = || !key::is_undo(unit) && !is_activation(unit) && !self.is_stopped(unit);
        if self.rules < 3 || !self.state.head.paused || !is_rival() {
            return None;
        }
        let memo = &mut Memo::default();
        let mut walk = Walk { facts: *self, memo, corrections: Corrections::Applied, next_definition: None };
        let Next(event) = walk.race_around(unit).err()?;
        matches!(&*event, Event::StepClosing(closing) if closing.reason == CloseReason::Done).then_some(*event)
    }
}

impl Walk<'_> {
    /// Decides the block or `for` of which the unit is a direct part. One that is further out closes after the resume,
    /// while the container of the unit is still open.
    fn race_around(&mut self, unit: &str) -> WalkResult {
        let segment = key::last_segment(unit);
        if segment.iteration.is_some() {
            return Ok(());
        }
        if segment.element.is_some() {
            let each = Key::from(key::step_of(unit));
            let Some((step, for_each)) = self.step(&each).and_then(|it| Some((it, it.for_each.as_ref()?))) else {
                return Ok(());
            };
            return self.for_each(&each, step, for_each).map(drop);
        }
        self.block(key::parent(unit)).map(drop)
    }
}

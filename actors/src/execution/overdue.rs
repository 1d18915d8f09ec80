//! Holds back a task whose run or step has timed out, although the timer has not fired yet. This happens after a pause
//! or an outage. The task would take effect just before the timeout compensates the steps before it.

use std::sync::Arc;

use workflow::key::{Key, ROOT};

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use crate::storage::table::{Timer, TimerKind};
use crate::storage::{UnitRef, index};

impl ExecutionActorState {
    /// True if the run's timeout, or a deadline around `unit`, is due.
    pub(super) fn is_past_deadline(&self, unit: &Key) -> bool {
        let (now_ms, Some(loaded)) = (self.context.group.now_ms(), &self.loaded) else { return false };
        loaded.run.facts(now_ms).due_deadlines(unit).any(|(name, due_ms)| {
            let kind = if &*name == ROOT { TimerKind::Run } else { TimerKind::Timer };
            let unit = UnitRef { execution_id: Arc::clone(&self.id), run: loaded.number, unit: name };
            self.extended_due_ms(&Timer { due_ms, kind, unit }) <= now_ms
        })
    }

    /// Fires the run's first timer without waiting for the timer loop, which may have a backlog. That need not be the
    /// deadline: an earlier timer can still end the step in time.
    pub(super) fn fire_first_timer(&mut self, commit: &mut CommitBatch, unit: &UnitRef) {
        let Some(loaded) = &self.loaded else { return };
        let timers = index::timers_of_run(loaded.run.state(), unit);
        if let Some(first) = timers.into_iter().min_by_key(|timer| self.extended_due_ms(timer)) {
            self.fire_timer(commit, &first);
        }
    }
}

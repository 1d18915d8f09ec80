//! Holds back a task whose run or step has timed out, although the timer has not fired yet. This happens after a pause
//! or an outage. The task would take effect just before the timeout compensates the steps before it.

use std::collections::BTreeSet;
use std::sync::Arc;

use workflow::internal::CollectTree;
use workflow::internal::working::{Event, Recorded};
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

    /// Fires the run's due timers without waiting for the timer loop, which may have a backlog. They fire in order,
    /// because an earlier one can still end the step in time.
    pub(super) fn fire_due_timers(&mut self, commit: &mut CommitBatch) {
        let (now_ms, Some(loaded)) = (self.context.group.now_ms(), &self.loaded) else { return };
        let root = UnitRef { execution_id: Arc::clone(&self.id), run: loaded.number, unit: Key::root() };
        let timers = index::timers_of_run(loaded.run.state(), &root).into_iter();
        let timers = timers.map(|timer| (self.extended_due_ms(&timer), timer));
        for (_, timer) in timers.filter(|(due_ms, _)| *due_ms <= now_ms).collect_tree::<BTreeSet<_>>() {
            if self.must_proceed() || !commit.has_room() || commit.claims.is_full() {
                break;
            }
            self.fire_timer(commit, &timer);
        }
    }

    /// Messages cannot be held back, so a passed deadline fires in the commit that would send them. A child then gets
    /// its start and its stop together, and a signal is only sent if it has a compensation.
    pub(super) fn expire_overdue_messages(&mut self, commit: &mut CommitBatch) {
        let is_overdue = |recorded: &Recorded| match &recorded.event {
            Event::StepScheduled(event) => {
                (event.child.is_some() || event.signal.is_some()) && self.is_past_deadline(&event.step)
            }
            _ => false,
        };
        if commit.events.iter().any(is_overdue) {
            self.fire_due_timers(commit);
        }
    }
}

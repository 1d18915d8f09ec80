//! The deadlines around a unit (L10). Timers fire late after a pause or an outage, so whoever sends work must test
//! their due times: the work would take effect just before the timer compensates the steps before it.

use super::facts::Facts;
use crate::event::{CloseReason, TaskError};
use crate::key::{self, DEADLINE, Key, ROOT};
use crate::state::RunStatus;

/// The error of a child or a signal that was not sent, because a deadline around it had passed.
#[must_use]
pub fn not_sent() -> TaskError {
    TaskError::permanent("DEADLINE_EXCEEDED", "it was not sent, because a deadline around it had passed")
}

/// False for compensations and the steps of end handlers, which run whatever the time is.
#[must_use]
pub fn is_forward(unit: &str) -> bool {
    !key::is_undo(unit) && (!key::is_handler(unit) || unit.starts_with("on:event:"))
}

impl Facts<'_> {
    /// The timers that will close this unit, with their due times: the deadlines around it, and the run's timeout,
    /// which has the root's key. No timer closes a compensation.
    pub fn deadlines_around(&self, unit: &str) -> impl Iterator<Item = (Key, u64)> {
        let steps = key::chain(unit).filter(|at| *at != ROOT && self.step(at).is_some_and(|it| it.deadline.is_some()));
        let deadlines = steps.filter_map(|at| {
            let name = Key::from(format!("{DEADLINE}{at}"));
            Some((name.clone(), self.state.timers.get(&name)?.fire_at_ms?))
        });
        let timeout = self.state.head.timeout_at_ms.filter(|_| self.state.closing(ROOT).is_none());
        deadlines.chain(timeout.map(|due_ms| (Key::root(), due_ms))).filter(move |_| !key::is_undo(unit))
    }

    /// True if one of those timers is due.
    pub(crate) fn is_overdue(&self, unit: &str) -> bool {
        self.deadlines_around(unit).any(|(_, due_ms)| due_ms <= self.now_ms)
    }

    /// True if such a timer has already closed a step around this forward unit.
    #[must_use]
    pub fn has_expired(&self, unit: &str) -> bool {
        let is_expiry =
            |reason| matches!(reason, CloseReason::Timeout | CloseReason::Deadline | CloseReason::DeadlineFailed);
        is_forward(unit) && key::chain(unit).any(|at| self.state.closing(at).is_some_and(|it| is_expiry(it.reason)))
    }

    /// The timeout for a run that is redriven now, and not for the first time. The fold takes its length from the last
    /// due time, which then includes the time until the earlier redrive.
    pub(crate) fn timeout_of_later_redrive(&self) -> Option<u64> {
        let head = &self.state.head;
        let applies = self.rules >= 3 && self.state.is_over() && head.ends > 1 && head.timeout_at_ms.is_some();
        self.definition.timeout_ms.filter(|_| applies).map(|ms| self.now_ms.saturating_add(ms))
    }

    /// True if the run has only forward work, so that it can pause as a whole at the deadline of its parent.
    #[must_use]
    pub fn has_only_forward_work(&self) -> bool {
        let head = &self.state.head;
        head.seq > 0
            && head.status == RunStatus::Running
            && head.undo_done == head.undo_total
            && self.state.closing(ROOT).is_none()
    }
}

//! Delayed starts (L10).
//!
//! ```text
//! WorkflowCreated{scheduled_at} ─▶ TimerStarted start: ─▶ … ─▶ TimerFired start: ─▶ WorkflowStarted
//! ```
//!
//! A run has a requested start time if it has `scheduled_at` without `schedule_id`. A run that waits for a workflow
//! limit has the same timer, which is due at once but is fired only when the run is admitted. Until `WorkflowStarted`,
//! the only rule that applies is that a cancel ends the run.

use crate::state::{Execution, Head};

/// The name of the timer that ends the delay. No step can have this key.
pub const START_TIMER: &str = "start:";

/// True if the run waits for its start time or for a workflow limit. It reads only the head row.
#[must_use]
pub fn waits_to_start(state: &Execution) -> bool {
    state.head.seq > 0 && state.head.started_at_ms.is_none() && !state.is_over()
}

/// The requested start time of a run that still waits to start, ms. It reads only the head row.
#[must_use]
pub fn delayed_until(state: &Execution) -> Option<u64> {
    requested_start_ms(&state.head).filter(|_| waits_to_start(state))
}

fn requested_start_ms(head: &Head) -> Option<u64> {
    head.scheduled_at_ms.filter(|_| head.schedule_id.is_none())
}

/// The time from which the timeout in `WorkflowCreated` counts. A later start postpones the timeout.
pub(crate) fn timeout_origin_ms(head: &Head) -> u64 {
    requested_start_ms(head).unwrap_or_default().max(head.created_at_ms)
}

/// Applies `WorkflowStarted`.
pub(crate) fn record_start(head: &mut Head, now_ms: u64) {
    let waited_ms = now_ms.saturating_sub(timeout_origin_ms(head));
    head.timeout_at_ms = head.timeout_at_ms.map(|at_ms| at_ms.saturating_add(waited_ms));
    head.started_at_ms = Some(now_ms);
}

/// Applies `WorkflowResumed`.
pub(crate) fn record_resume(head: &mut Head, waited_ms: u64) {
    head.timeout_at_ms = head.timeout_at_ms.map(|at_ms| at_ms.saturating_add(waited_ms));
    head.paused = false;
}

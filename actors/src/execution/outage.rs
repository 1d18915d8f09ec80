//! Extends timeouts by the outage of a restore. They only fire late, so histories and their replay do not change.

use workflow::internal::working::{Run, awaits};
use workflow::key::DEADLINE;
use workflow::state::Status;

use super::ExecutionActorState;
use crate::storage::table::{Timer, TimerKind};

impl ExecutionActorState {
    pub(super) fn extended_due_ms(&self, timer: &Timer) -> u64 {
        let pause = &self.context.pause;
        let loaded =
            self.loaded.as_ref().filter(|loaded| pause.extension_ms(loaded.run.state().head.created_at_ms) > 0);
        let started_ms = loaded.and_then(|it| timeout_started_ms(&it.run, timer.kind, &timer.unit.unit, timer.due_ms));
        timer.due_ms.saturating_add(started_ms.map_or(0, |started_ms| pause.extension_ms(started_ms)))
    }
}

/// The time from which a timeout or deadline counts. `None` for any other timer, such as a sleep or a retry delay.
pub(super) fn timeout_started_ms(run: &Run, kind: TimerKind, name: &str, due_ms: u64) -> Option<u64> {
    let state = run.state();
    match (kind, name.strip_prefix(DEADLINE)) {
        // A redrive has started the timeout again.
        (TimerKind::Run, _) if state.head.ends > 1 => Some(due_ms.saturating_sub(run.definition().timeout_ms?)),
        (TimerKind::Run, _) => Some(state.head.started_at_ms.unwrap_or(state.head.created_at_ms)),
        (TimerKind::Attempt | TimerKind::Queue, _) => Some(state.unit(name)?.at_ms),
        (TimerKind::Timer, Some(step)) => Some(state.unit(step)?.started_at_ms),
        (TimerKind::Timer, None) => {
            let wait =
                state.unit(name).filter(|unit| unit.status == Status::Open && awaits(run.definition(), name, unit))?;
            Some(wait.started_at_ms)
        }
    }
}

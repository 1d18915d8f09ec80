//! Fires timers, attempt timeouts and the run timeout.

use super::{Command, CommandContext, Refusal};
use crate::event::TaskError;
use crate::event::working::{TimerFired, WorkflowStarted, WorkflowTimeoutReached};
use crate::key::{Key, ROOT};
use crate::state::Status;
use crate::state::delay::{START_TIMER, waits_to_start};

/// Fires a timer that was started by a `TimerStarted` or `RetryScheduled` event.
#[derive(Debug)]
pub struct TimerDue<'a> {
    /// The timer's name.
    pub timer: &'a str,
}

impl Command for TimerDue<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let state = context.state();
        let due =
            state.timers.get(self.timer).and_then(|timer| timer.fire_at_ms).is_some_and(|at| at <= context.now_ms);
        if state.head.paused || state.is_over() || !due {
            return Err(Refusal::NotDue);
        }
        match self.timer {
            START_TIMER => start_now(context),
            timer => context.emit(TimerFired { step: Key::from(timer) }),
        }
        Ok(())
    }
}

/// Fires the run's timeout.
#[derive(Debug)]
pub struct TimeoutDue;

impl Command for TimeoutDue {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let state = context.state();
        let due = state.head.timeout_at_ms.is_some_and(|at| at <= context.now_ms);
        if state.head.paused || state.is_over() || state.closing(ROOT).is_some() || waits_to_start(state) || !due {
            return Err(Refusal::NotDue);
        }
        context.emit(WorkflowTimeoutReached {});
        Ok(())
    }
}

/// The kind of timeout that a task attempt exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// `timeout`, counted from the dispatch.
    Timeout,
    /// `heartbeat_timeout`, counted from the last heartbeat.
    Heartbeat,
    /// `queue_timeout`, counted from the `StepScheduled` event until a worker takes the task.
    Queue,
}

/// A command that times out a task attempt. The run does not check the due time, so the shard must not send this early.
/// For a heartbeat timeout, only the shard knows the due time.
#[derive(Debug)]
pub struct Expire<'a> {
    /// The unit's key.
    pub unit: &'a str,
    /// The timeout that was exceeded.
    pub expiry: Expiry,
}

impl Command for Expire<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let state = context.state();
        let (status, code) = match self.expiry {
            Expiry::Timeout => (Status::Dispatched, "TIMEOUT"),
            Expiry::Heartbeat => (Status::Dispatched, "HEARTBEAT_TIMEOUT"),
            Expiry::Queue => (Status::Scheduled, "QUEUE_TIMEOUT"),
        };
        let unit = state.unit(self.unit).filter(|unit| unit.status == status && unit.is_task());
        let closing = self.expiry == Expiry::Queue && state.closing(self.unit).is_some();
        if state.head.paused || state.is_over() || unit.is_none() || closing {
            return Err(Refusal::NotDue);
        }
        let message = match (self.expiry, unit) {
            (Expiry::Timeout, Some(unit)) => format!("no result within {} ms", unit.timeout_ms.unwrap_or_default()),
            (Expiry::Heartbeat, Some(unit)) => {
                format!("nothing heard of it for {} ms", unit.heartbeat_timeout_ms.unwrap_or_default())
            }
            (Expiry::Queue, Some(unit)) => {
                format!("no worker took it within {} ms", unit.queue_timeout_ms.unwrap_or_default())
            }
            (_, None) => String::new(),
        };
        context.attempt_failed(&Key::from(self.unit), TaskError::transient(code, message), false);
        Ok(())
    }
}

/// Starts a waiting run whose time has come.
fn start_now(context: &mut CommandContext<'_>) {
    context.emit(TimerFired { step: START_TIMER.into() });
    context.emit(WorkflowStarted {});
}

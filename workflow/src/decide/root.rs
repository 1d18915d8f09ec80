//! The root block and the end of a run.

use super::events::{closing_failed, closing_unsuccessfully};
use super::position::Node;
use super::{Outcome, Walk, WalkResult, next};
use crate::event::working::{
    Event, WorkflowCancelled, WorkflowCompleted, WorkflowContinuedAsNew, WorkflowFailed, WorkflowTimedOut,
};
use crate::event::{CloseReason, TaskError};
use crate::key::ROOT;
use crate::size_limit::SizeLimit;
use crate::state::Execution;
use crate::value::Payload;

impl Walk<'_> {
    /// Decides the next event of the root block. A forced cancel, a timeout and a cancel take precedence, in that
    /// order. Next, event handlers are started, and finally the block's own rules apply.
    pub(super) fn visit_root(&mut self) -> WalkResult<Option<Node>> {
        let head = &self.state.head;
        if head.force {
            // A forced cancel ends the run at once, even during a closing (L10, L16).
            return next(self.cancelled());
        }
        if self.state.closing(ROOT).is_none() {
            if head.timed_out {
                return next(closing_unsuccessfully(ROOT, CloseReason::Timeout, None));
            }
            if head.cancel.is_some() {
                return next(closing_unsuccessfully(ROOT, CloseReason::Cancelled, None));
            }
            if self.history_is_full() {
                let error = TaskError::permanent("HISTORY_LIMIT", format!("the history has {} events", head.seq));
                return next(closing_failed(ROOT, error));
            }
            self.start_event_handlers()?;
        }
        Ok(self.block(ROOT)?.map(|_| Node::End))
    }

    fn history_is_full(&self) -> bool {
        let (head, limits) = (&self.state.head, self.limits);
        SizeLimit::HistoryEvents.is_exceeded(head.seq.saturating_add(1), limits.history_events_max)
            || SizeLimit::HistoryBytes.is_exceeded(head.history_bytes.saturating_add(1), limits.history_bytes_max)
    }

    /// Ends the run: runs the end handlers, then emits the terminal event.
    pub(super) fn visit_end(&mut self) -> WalkResult {
        let Some(outcome) = self.block(ROOT)? else { return Ok(()) };
        if self.state.head.handlers_running > 0 {
            return Ok(());
        }
        let reason = self.state.closing(ROOT).map_or(CloseReason::Done, |closing| closing.reason);
        if reason == CloseReason::Continued {
            return next(self.continued(outcome));
        }
        if !self.end_handlers(reason, &outcome)? {
            return Ok(());
        }
        next(self.terminal(reason, outcome))
    }

    fn terminal(&self, reason: CloseReason, outcome: Outcome) -> Event {
        let unconsumed_signals = self.state.head.unconsumed_signals;
        let compensation = self.state.compensation();
        match (reason, outcome) {
            (CloseReason::Cancelled, _) => self.cancelled().into(),
            (CloseReason::Timeout, _) => WorkflowTimedOut { compensation, unconsumed_signals }.into(),
            (_, Ok(output)) => {
                WorkflowCompleted { output: output.unwrap_or_else(Payload::null), unconsumed_signals }.into()
            }
            (_, Err(error)) => {
                let error = error.unwrap_or_else(|| TaskError::permanent("INTERNAL", "no reason given"));
                WorkflowFailed { error, compensation, unconsumed_signals }.into()
            }
        }
    }

    fn cancelled(&self) -> WorkflowCancelled {
        let unconsumed_signals = self.state.head.unconsumed_signals;
        WorkflowCancelled { compensation: self.state.compensation(), unconsumed_signals }
    }

    fn continued(&self, outcome: Outcome) -> WorkflowContinuedAsNew {
        WorkflowContinuedAsNew {
            run: self.state.head.run + 1,
            input: outcome.ok().flatten().unwrap_or_else(Payload::null),
            unconsumed_signals: self.state.head.unconsumed_signals,
        }
    }
}

/// The next event of a waiting run. A cancel skips the end handlers, because there is nothing to clean up.
pub(super) fn next_event_before_start(state: &Execution) -> Option<Event> {
    let compensation = state.compensation();
    let unconsumed_signals = state.head.unconsumed_signals;
    state.head.cancel.is_some().then(|| WorkflowCancelled { compensation, unconsumed_signals }.into())
}

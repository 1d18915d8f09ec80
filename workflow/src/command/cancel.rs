//! Cancels a run (L10).

use super::{Command, CommandContext, Refusal};
use crate::event::CloseReason;
use crate::event::working::{CancelRequested, WorkflowResumed};
use crate::key::ROOT;
use crate::state::RunStatus;

/// Cancels a run by closing its root block. A repeated cancel has no effect.
#[derive(Debug)]
pub struct Cancel {
    /// The reason to record.
    pub reason: String,
    /// Ends the run immediately, without compensation.
    pub force: bool,
}

impl Command for Cancel {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let state = context.state();
        match state.head.status {
            RunStatus::Running => {}
            RunStatus::Cancelled => return Ok(()),
            _ => return Err(Refusal::Finished),
        }
        let paused = state.head.paused;
        // Record the cancel even if the root block is already closing to continue as new. The execution itself
        // continues, so the cancel applies to its next run.
        let ends = state.closing(ROOT).is_some_and(|closing| closing.reason != CloseReason::Continued);
        if self.force || !ends && state.head.cancel.is_none() {
            context.emit(CancelRequested { reason: self.reason, force: self.force });
        }
        // Resume a paused run so that it can process the cancel. Skip this for a forced cancel, whose terminal event
        // must follow directly (L16).
        if paused && !self.force {
            context.emit(WorkflowResumed { waited_ms: None });
        }
        Ok(())
    }
}

//! Somebody asks to cancel (L10).

use super::{Command, CommandContext, Refusal};
use crate::event::{CancelRequested, CloseReason, WorkflowResumed};
use crate::key::ROOT;
use crate::state::RunStatus;

/// Closes the root; idempotent.
#[derive(Debug)]
pub struct Cancel {
    /// Why.
    pub reason: String,
    /// End now, without undo.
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
        // One that closes to go on as new is not at its end: the next run takes the cancel.
        let ends = state.closing(ROOT).is_some_and(|closing| closing.reason != CloseReason::Continued);
        if self.force || !ends && state.head.cancel.is_none() {
            context.emit(CancelRequested { reason: self.reason, force: self.force });
        }
        // A force ends now, nothing between (L16).
        if paused && !self.force {
            context.emit(WorkflowResumed {});
        }
        Ok(())
    }
}

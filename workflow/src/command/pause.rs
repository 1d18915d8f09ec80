//! Pauses and resumes a run (L10).

use super::{Command, CommandContext, Refusal};
use crate::working::{WorkflowPaused, WorkflowResumed};

/// Suspends decisions and dispatches. Results and signals are still recorded.
#[derive(Debug)]
pub struct Pause;

impl Command for Pause {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        if context.state().is_over() {
            return Err(Refusal::Finished);
        }
        if !context.state().head.paused {
            context.emit(WorkflowPaused {});
        }
        Ok(())
    }
}

/// Ends a pause.
#[derive(Debug)]
pub struct Resume;

impl Command for Resume {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        if context.state().head.paused {
            context.emit(WorkflowResumed {});
        }
        Ok(())
    }
}

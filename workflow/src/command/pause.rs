//! Pauses and resumes a run (L10).

use super::{Command, CommandContext, Refusal};
use crate::event::working::{WorkflowPaused, WorkflowResumed};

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
            context.emit(WorkflowResumed { waited_ms: None });
        }
        Ok(())
    }
}

/// Ends the wait of a redriven run for a workflow limit. The wait does not count towards the run's timeout.
#[derive(Debug)]
pub struct AdmitRedriven {
    /// The time of the redrive, ms.
    pub since_ms: u64,
}

impl Command for AdmitRedriven {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let head = &context.state().head;
        let waited_ms = head.timeout_at_ms.map(|_| context.now_ms.saturating_sub(self.since_ms));
        if head.paused {
            context.emit(WorkflowResumed { waited_ms });
        }
        Ok(())
    }
}

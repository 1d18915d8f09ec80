//! Starts an execution with the results of another.

use super::{Command, CommandContext, Refusal, Start};
use crate::event::Event;

/// Starts a run whose history begins with results that were kept. They precede `WorkflowStarted`, so a replay takes
/// them as given and does not need the other execution.
#[derive(Debug)]
pub struct Rerun {
    /// The run to create.
    pub start: Start,
    /// The events of a [`RerunPlan`](crate::rerun::RerunPlan).
    pub kept: Vec<Event>,
}

impl Command for Rerun {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        self.start.create_with(context, None, self.kept)
    }
}

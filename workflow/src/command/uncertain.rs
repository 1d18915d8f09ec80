//! Abandons a dispatch whose outcome is unknown, for example because the worker's session was lost.

use super::{Command, CommandContext, Refusal, Token};
use crate::event::UncertainReason;
use crate::event::working::StepAttemptUncertain;

/// Abandons a dispatch.
#[derive(Debug)]
pub struct Uncertain<'a> {
    /// The token of the dispatch.
    pub token: &'a Token,
    /// The reason to record.
    pub reason: UncertainReason,
}

impl Command for Uncertain<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let state = context.state();
        if state.head.paused || state.is_over() {
            // Refuse the command. If the run is paused, the loss of the worker is detected again after it resumes
            // (L10).
            return Err(Refusal::NotInFlight);
        }
        let dispatch = context.run.dispatch_of(self.token).ok_or(Refusal::NotInFlight)?;
        let key = dispatch.unit.clone();
        let unit = state.unit(&key).filter(|unit| unit.token == Some(self.token.seq)).ok_or(Refusal::NotInFlight)?;
        let attempt = unit.attempt;
        context.emit(StepAttemptUncertain { step: key, attempt, reason: self.reason });
        Ok(())
    }
}

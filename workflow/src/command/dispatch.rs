//! Dispatches a scheduled task to a worker.

use super::{Command, CommandContext, Refusal, Token};
use crate::event::working::StepDispatched;
use crate::failpoint::{self, Failpoint};
use crate::key::Key;
use crate::state::Status;

/// Assigns a ready unit to a worker slot.
#[derive(Debug)]
pub struct DispatchTask<'a> {
    /// The unit's key.
    pub unit: &'a str,
    /// The worker's id.
    pub worker_id: &'a str,
    /// The worker's session.
    pub worker_session: &'a str,
    /// The token's random part.
    pub nonce: [u8; 8],
}

impl Command for DispatchTask<'_> {
    type Answer = Token;

    fn decide(self, context: &mut CommandContext<'_>) -> Result<Token, Refusal> {
        let state = context.state();
        let is_free = |status| {
            status == Status::Scheduled || failpoint::is_active(Failpoint::SecondToken) && status == Status::Dispatched
        };
        let ready = state.unit(self.unit).filter(|unit| is_free(unit.status) && unit.is_task());
        let Some(unit) = ready else { return Err(Refusal::NotReady) };
        if state.head.paused || state.is_over() || state.closing(self.unit).is_some() {
            return Err(Refusal::NotReady);
        }
        let token = Token {
            execution_id: context.run.execution_id.clone(),
            run: state.head.run,
            seq: state.head.seq + 1,
            nonce: self.nonce,
        };
        let event = StepDispatched {
            step: Key::from(self.unit),
            attempt: unit.attempt,
            token: token.to_string(),
            worker_id: self.worker_id.to_owned(),
            worker_session: self.worker_session.to_owned(),
            deadline_ms: unit.timeout_ms.map(|ms| context.now_ms.saturating_add(ms)),
        };
        context.emit(event);
        Ok(token)
    }
}

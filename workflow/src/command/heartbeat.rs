//! Task heartbeats. They write no event; only the latest details are stored, outside the history (L12).

use super::{Command, CommandContext, Refusal, Token};
use crate::value::Payload;

/// A heartbeat for one dispatch.
#[derive(Debug)]
pub struct Heartbeat<'a> {
    /// The token of the dispatch.
    pub token: &'a Token,
    /// Progress details, which the unit's next dispatch receives.
    pub details: Option<Payload>,
}

/// The response to a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeartbeatAnswer {
    /// The dispatch is in flight.
    pub accepted: bool,
    /// The worker should stop.
    pub cancel: bool,
}

impl Command for Heartbeat<'_> {
    type Answer = HeartbeatAnswer;

    fn decide(self, context: &mut CommandContext<'_>) -> Result<HeartbeatAnswer, Refusal> {
        let Some(key) = context.run.dispatch_of(self.token).map(|dispatch| dispatch.unit.clone()) else {
            return Ok(HeartbeatAnswer { accepted: false, cancel: true });
        };
        let state = context.state();
        let in_flight = state.unit(&key).is_some_and(|unit| unit.token == Some(self.token.seq)) && !state.is_over();
        let cancel = !in_flight || state.outermost_closing(&key).is_some();
        if let (true, Some(details)) = (in_flight, self.details) {
            context.run.heartbeats.insert(key, details);
        }
        Ok(HeartbeatAnswer { accepted: in_flight, cancel })
    }
}

//! Inline steps of durable functions. They need no queue or slot, because the response to an update carries them. Once
//! dispatched, they are tracked like the tasks of a poll.

use std::sync::Arc;

use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::UncertainReason;

use super::in_flight::{Dispatch, Phase};
use super::{Dispatcher, IN_FLIGHT_MAX, InFlightTask};
use crate::id::ShardId;

impl Dispatcher {
    /// The worker and the session that hold an activation, if the session can list a further token.
    pub(crate) fn holder_of(&self, activation: &Token) -> Option<(String, String)> {
        let state = self.lock();
        let session = state.sessions.get(state.in_flight.get(activation)?.holder)?;
        (session.in_flight.len() < IN_FLIGHT_MAX).then(|| (session.worker_id.to_string(), session.name.to_string()))
    }

    /// Tracks an inline step after its dispatch is committed.
    pub(crate) fn dispatched_inline(&self, shard: ShardId, task: InFlightTask) {
        let now = Instant::now();
        self.with(|state| {
            // A new leader restores the dispatch from its row.
            if !state.shards.contains_key(&shard) || state.in_flight.contains_key(&task.token) {
                return;
            }
            let Some(holder) = state.sessions.find(&task.session) else {
                return state.report_lost(Some(shard), task.token, UncertainReason::WorkerLost);
            };
            let (phase, wait) = match state.sessions.get(holder).is_some_and(|session| session.is_online()) {
                true => (Phase::Polled, None),
                false => (Phase::Expected, Some(state.settings.session_timeout)),
            };
            let dispatch = Dispatch { shard: Some(shard), sent_here: true, ..Dispatch::new(holder, phase, now) };
            state.track(Arc::new(task.token), dispatch, wait);
        });
    }
}

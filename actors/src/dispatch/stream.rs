//! The handle to a stream on which a worker receives tasks.

use tokio::sync::mpsc;
use tokio::time::Instant;
use workflow::event::UncertainReason;

use super::Dispatcher;
use super::in_flight::Unlisted;
use super::request::parse_tokens;
use super::session::ChannelId;
use crate::api::{Delivery, Registered};
use crate::error::Result;

/// A worker's stream. Dropping it requeues the tasks that the worker has not confirmed, and withdraws the idle slots.
#[derive(Debug)]
pub struct Connection {
    /// The session.
    pub session: Registered,
    /// Messages for the worker, in order. Bounded; closes when the session ends or another stream replaces this one.
    pub deliveries: mpsc::Receiver<Delivery>,
    /// Tokens that the worker listed but whose dispatch has ended, according to this dispatcher. A deposed leader
    /// misjudges its successor's tokens, so confirm leadership before calling [`stop`](Self::stop).
    pub(crate) dead: Vec<String>,
    pub(super) dispatcher: Dispatcher,
    channel: ChannelId,
}

impl Connection {
    pub(super) fn new(
        dispatcher: Dispatcher,
        channel: ChannelId,
        (session, dead): (Registered, Vec<String>),
        deliveries: mpsc::Receiver<Delivery>,
    ) -> Self {
        Self { session, deliveries, dead, dispatcher, channel }
    }

    /// Allows `slots` more tasks to be delivered. Slots beyond 10 000 per session are ignored.
    pub fn offer_slots(&self, slots: u32) {
        let now = Instant::now();
        self.dispatcher.with(|state| {
            state.touch(&self.session.worker_session_id, now);
            state.resume(self.channel);
            let slots = state.slots_allowed(self.channel, usize::try_from(slots).unwrap_or(usize::MAX));
            state.offer_slots(self.channel, slots);
        });
    }

    /// Records a heartbeat with all of the session's tokens. Returns the tokens to cancel.
    ///
    /// # Errors
    /// `UNKNOWN_SESSION`: the session has ended; reconnect.
    pub fn heartbeat(&self, tokens: &[String]) -> Result<Vec<String>> {
        let (tokens, now) = (parse_tokens(tokens)?, Instant::now());
        let alive = self
            .dispatcher
            .with(|state| state.heartbeat(&self.session.worker_session_id, Some(tokens), Unlisted::InTransit, now))?;
        Ok(alive.cancel)
    }

    /// Tells the worker to stop a task.
    pub(crate) fn stop(&self, token: &str) {
        self.dispatcher.with(|state| {
            if let Some(channel) = state.channels.get(&self.channel) {
                channel.notify(Delivery::Cancel(token.to_owned()));
            }
        });
    }

    /// Ends the session and requeues its tasks immediately.
    pub fn unregister(self) {
        self.dispatcher.with(|state| {
            if let Some(no) = state.sessions.find(&self.session.worker_session_id) {
                state.end_session(no, UncertainReason::Unregistered);
            }
        });
    }

    /// Confirms the receipt of tasks.
    pub fn received(&self, tokens: &[String]) {
        let now = Instant::now();
        let tokens: Vec<_> = tokens.iter().filter_map(|token| token.parse().ok()).collect();
        self.dispatcher.with(|state| {
            state.touch(&self.session.worker_session_id, now);
            state.resume(self.channel);
            for token in &tokens {
                state.received(self.channel, token);
            }
        });
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.dispatcher.with(|state| state.close_channel(self.channel));
    }
}

//! A worker's stream.

use tokio::sync::mpsc;
use tokio::time::Instant;
use workflow::event::UncertainReason;

use super::Dispatcher;
use super::request::listed;
use super::session::OutletId;
use crate::api::{Delivery, Registered};
use crate::error::Result;

/// A worker's stream: dropping it takes back what was not received and its idle slots.
#[derive(Debug)]
pub struct Connection {
    /// The session.
    pub session: Registered,
    /// What goes out, in order. Bounded; ends when the session ends or another stream takes its place.
    pub deliveries: mpsc::Receiver<Delivery>,
    /// What the worker listed and is not live, as far as this dispatcher knows: whoever has been deposed without knowing it
    /// yet is wrong about newer ones, so the worker hears of them ([`stop`](Self::stop)) from whoever is sure to lead.
    pub(crate) dead: Vec<String>,
    dispatcher: Dispatcher,
    outlet: OutletId,
}

impl Connection {
    pub(super) fn new(
        dispatcher: Dispatcher,
        outlet: OutletId,
        (session, dead): (Registered, Vec<String>),
        deliveries: mpsc::Receiver<Delivery>,
    ) -> Self {
        Self { session, deliveries, dead, dispatcher, outlet }
    }

    /// That many more tasks may be delivered. A session has at most 10 000 slots; what it offers beyond is left out.
    pub fn offer_slots(&self, slots: u32) {
        let now = Instant::now();
        self.dispatcher.with(|state| {
            state.seen(&self.session.worker_session_id, now);
            state.resume(self.outlet);
            let slots = state.slots_allowed(self.outlet, usize::try_from(slots).unwrap_or(usize::MAX));
            state.offer_slots(self.outlet, slots);
        });
    }

    /// A sign of life with all that the session holds. Answers what of that it should stop.
    ///
    /// # Errors
    /// `UNKNOWN_SESSION`: it is over, connect again.
    pub fn heartbeat(&self, tokens: &[String]) -> Result<Vec<String>> {
        let (tokens, now) = (listed(tokens)?, Instant::now());
        let alive =
            self.dispatcher.with(|state| state.heartbeat(&self.session.worker_session_id, Some(tokens), now))?;
        Ok(alive.cancel)
    }

    /// The worker hears that it should stop.
    pub(crate) fn stop(&self, token: &str) {
        self.dispatcher.with(|state| {
            if let Some(outlet) = state.outlets.get(&self.outlet) {
                outlet.notice(Delivery::Cancel(token.to_owned()));
            }
        });
    }

    /// Ends the session: what it holds is handed to others at once.
    pub fn unregister(self) {
        self.dispatcher.with(|state| {
            if let Some(no) = state.sessions.find(&self.session.worker_session_id) {
                state.end(no, UncertainReason::Unregistered);
            }
        });
    }

    /// Tasks that have arrived.
    pub fn received(&self, tokens: &[String]) {
        let now = Instant::now();
        let tokens: Vec<_> = tokens.iter().filter_map(|token| token.parse().ok()).collect();
        self.dispatcher.with(|state| {
            state.seen(&self.session.worker_session_id, now);
            state.resume(self.outlet);
            for token in &tokens {
                state.received(self.outlet, token);
            }
        });
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.dispatcher.with(|state| state.close_outlet(self.outlet));
    }
}

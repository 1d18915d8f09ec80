//! Derives timers, task offers and message deliveries from the state after each command.

use std::rc::Rc;

use super::outbox::OutboxMessage;
use super::report::Difference;
use super::simulated_run::{Cause, MessageId, Offer, RunIndex, SimulatedRun};
use super::world::{Action, World};
use crate::key::{self, Key};
use crate::state::{Status, Unit, Work};

impl World<'_> {
    /// Schedules the timers, task offers and messages that the run's state calls for and that are not scheduled yet. If
    /// the run has ended, handles its end instead.
    pub(super) fn effects(&mut self, at: RunIndex) {
        self.wake_activations(at);
        if self.runs[at.0].run.state().is_over() {
            return self.after_end(at);
        }
        let paused = self.runs[at.0].is_paused();
        let simulated = &mut self.runs[at.0];
        let mut due = Vec::new();
        if !paused {
            for (timer, at_ms) in simulated.timers_to_arm() {
                arm(simulated, at, timer, at_ms, &mut due);
            }
            if let Some(at_ms) = simulated.run.state().head.timeout_at_ms {
                arm(simulated, at, Cause::Timeout(at_ms), at_ms, &mut due);
            }
        }
        self.schedule_all(&mut due);
        for (key, unit) in self.runs[at.0].units_to_scan() {
            self.unit_effects(at, &key, &unit, paused);
        }
        if !paused {
            for act in std::mem::take(&mut self.runs[at.0].deferred) {
                self.at(self.now_ms, act);
            }
        }
    }

    fn schedule_all(&mut self, due: &mut Vec<(u64, Action)>) {
        for (at_ms, act) in due.drain(..) {
            self.at(at_ms, act);
        }
    }

    fn unit_effects(&mut self, at: RunIndex, key: &Key, unit: &Unit, paused: bool) {
        if unit.status == Status::Scheduled && unit.is_task() && !paused {
            self.offer(at, key, unit);
        }
        if let (Status::Dispatched, Some(token), Some(ms)) = (unit.status, unit.token, unit.timeout_ms)
            && !paused
        {
            self.arm(at, Cause::Attempt(key.clone(), token), unit.at_ms.saturating_add(ms));
        }
        if unit.is_in_flight() && !unit.is_task() {
            self.send_message(at, key, unit);
        }
    }

    pub(super) fn arm(&mut self, at: RunIndex, cause: Cause, at_ms: u64) {
        let mut due = Vec::new();
        arm(&mut self.runs[at.0], at, cause, at_ms, &mut due);
        self.schedule_all(&mut due);
    }

    /// Queues a ready task for the mock workers. The mock's `pickup` sets how long the task waits.
    fn offer(&mut self, at: RunIndex, key: &Key, unit: &Unit) {
        let offer = self.runs[at.0].offer(key, unit);
        if !self.runs[at.0].armed.insert(Cause::Offer(offer.clone())) {
            return;
        }
        if let Some(queue) = self.code_queue(key, unit) {
            return self.at(self.now_ms, Action::Activate { at, offer, queue: queue.clone() });
        }
        let Some(pickup_ms) = self.pickup(at, &offer, unit) else { return };
        self.at(self.now_ms.saturating_add(pickup_ms), Action::Dispatch { at, offer: offer.clone() });
        if let Some(ms) = unit.queue_timeout_ms {
            self.arm(at, Cause::Queue(offer), unit.at_ms.saturating_add(ms));
        }
    }

    /// Chooses the mock outcome for a queued task, and returns how long the task waits for a worker, in ms. The outcome
    /// is chosen only once, even if the run is paused and resumed.
    fn pickup(&mut self, at: RunIndex, offer: &Offer, unit: &Unit) -> Option<u64> {
        if let Some(chosen) = self.runs[at.0].chosen.get(offer) {
            return Some(chosen.pickup_ms());
        }
        match self.mocks.choose(&self.runs[at.0].run, &offer.key, unit) {
            Ok(chosen) => {
                let pickup_ms = chosen.pickup_ms();
                self.runs[at.0].chosen.insert(offer.clone(), Rc::new(chosen));
                Some(pickup_ms)
            }
            Err(fault) => {
                self.stop(Difference::new(format!("the mock of {}", offer.key), "an outcome", fault));
                None
            }
        }
    }

    /// Sends a unit's message (a child start or a signal), once per attempt. If the unit is a child workflow in a
    /// closing block, also asks the child to stop, once.
    pub(super) fn send_message(&mut self, at: RunIndex, key: &Key, unit: &Unit) {
        let Some(message) = OutboxMessage::of(key, unit, self.deadline_ms((at, key))) else { return };
        let simulated = &mut self.runs[at.0];
        let first = simulated.sent_messages.insert(MessageId::Delivery(key.clone(), unit.attempt));
        let state = simulated.run.state();
        let stopped = !key::is_undo(key) && state.outermost_closing(key).is_some() && !state.is_over();
        let child = match &unit.work {
            Some(Work::Child(child)) if stopped => Some(child.id.clone()),
            _ => None,
        };
        let child = child.filter(|_| simulated.sent_messages.insert(MessageId::Stop(key.clone(), unit.attempt)));
        if first {
            self.at(self.now_ms, Action::Deliver { at, message });
        }
        if let Some(child) = child {
            self.at(self.now_ms, Action::StopChild { at, key: key.clone(), child, force: false });
        }
    }
}

/// Schedules `cause`, unless it is already scheduled.
fn arm(simulated: &mut SimulatedRun, at: RunIndex, cause: Cause, at_ms: u64, due: &mut Vec<(u64, Action)>) {
    if simulated.armed.insert(cause.clone()) {
        due.push((at_ms, Action::Due { at, cause }));
    }
}

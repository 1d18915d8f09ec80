//! The queue of inputs that an execution has not handled yet.
//!
//! The shard actor shares the queue with the execution's actor. The shard actor can thus take inputs back from an actor
//! that is stuck in a decision.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::mailbox::{Envelope, Input};
use crate::context::Reason;

#[derive(Clone, Copy, Debug, Default)]
enum Activity {
    #[default]
    Idle,
    /// The actor has been waiting for a thread since this time.
    Waiting(Instant),
    Deciding(Instant),
    /// The shard has given up on the actor, and the actor must not commit anything.
    Abandoned,
}

#[derive(Debug, Default)]
pub(crate) struct InputQueue {
    inputs: Mutex<VecDeque<Envelope>>,
    activity: Mutex<Activity>,
}

impl InputQueue {
    fn inputs(&self) -> MutexGuard<'_, VecDeque<Envelope>> {
        self.inputs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn activity(&self) -> MutexGuard<'_, Activity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn push(&self, envelope: Envelope) {
        self.inputs().push_back(envelope);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.inputs().is_empty()
    }

    /// Frees the unused capacity.
    pub(super) fn shrink(&self) {
        self.inputs().shrink_to_fit();
    }

    /// True if the first input satisfies `wanted`.
    pub(super) fn starts_with(&self, wanted: impl FnOnce(&Input) -> bool) -> bool {
        self.inputs().front().is_some_and(|envelope| wanted(&envelope.input))
    }

    pub(super) fn pop_if(&self, wanted: impl FnOnce(&Envelope) -> bool) -> Option<Envelope> {
        self.inputs().pop_front_if(|envelope| wanted(envelope))
    }

    pub(crate) fn find_map<T>(&self, mut find: impl FnMut(&Input) -> Option<T>) -> Option<T> {
        self.inputs().iter().find_map(|envelope| find(&envelope.input))
    }

    pub(super) fn fold<T>(&self, first: T, mut add: impl FnMut(T, &Input) -> T) -> T {
        self.inputs().iter().fold(first, |sum, envelope| add(sum, &envelope.input))
    }

    /// Takes the first input that satisfies `wanted`.
    pub(super) fn take_first(&self, wanted: impl Fn(&Input) -> bool) -> Option<Envelope> {
        let mut inputs = self.inputs();
        let at = inputs.iter().position(|envelope| wanted(&envelope.input))?;
        inputs.remove(at)
    }

    /// Takes all inputs that satisfy `wanted`.
    pub(crate) fn take_all(&self, wanted: impl Fn(&Input) -> bool) -> VecDeque<Envelope> {
        let mut inputs = self.inputs();
        let (taken, kept) = std::mem::take(&mut *inputs).into_iter().partition(|envelope| wanted(&envelope.input));
        *inputs = kept;
        taken
    }

    /// Stops counting the queued inputs towards the shard's limits. Otherwise the inputs of a stuck actor would use up
    /// those limits.
    pub(crate) fn release_permits(&self) {
        self.inputs().iter_mut().for_each(|envelope| envelope.permit = None);
    }

    pub(super) fn begin_waiting(&self) {
        *self.activity() = Activity::Waiting(Instant::now());
    }

    /// Records the start of a decision. Returns false if the actor has been abandoned.
    pub(super) fn begin_decision(&self) -> bool {
        self.advance(Activity::Deciding(Instant::now()))
    }

    /// Records the end of a decision. Returns false if the actor has been abandoned.
    pub(super) fn end_decision(&self) -> bool {
        self.advance(Activity::Idle)
    }

    fn advance(&self, next: Activity) -> bool {
        let mut activity = self.activity();
        let is_abandoned = matches!(*activity, Activity::Abandoned);
        if !is_abandoned {
            *activity = next;
        }
        !is_abandoned
    }

    /// The reason why the actor has made no progress for at least `time`.
    pub(crate) fn stuck_for(&self, time: Duration) -> Option<Reason> {
        match *self.activity() {
            Activity::Waiting(since) if since.elapsed() >= time => Some(Reason::Starved),
            Activity::Deciding(since) if since.elapsed() >= time => Some(Reason::Slow),
            _ => None,
        }
    }

    /// Marks the actor as abandoned and returns true, unless its decision has just ended.
    pub(crate) fn abandon(&self) -> bool {
        let mut activity = self.activity();
        let is_busy = !matches!(*activity, Activity::Idle);
        if is_busy {
            *activity = Activity::Abandoned;
        }
        is_busy
    }
}

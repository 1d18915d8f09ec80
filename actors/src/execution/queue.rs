//! The inputs that wait for an execution.
//!
//! The shard actor shares the queue with the execution's actor. It can thus take inputs back from an actor that is stuck
//! in a decision.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::mailbox::{Envelope, Input};

#[derive(Clone, Copy, Debug, Default)]
enum Activity {
    #[default]
    Idle,
    /// The actor has been deciding, or waiting for a thread to decide on, since this time.
    Deciding(Instant),
    /// The shard has given up on the actor, which must commit nothing.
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

    /// True if the first input satisfies `wanted`.
    pub(super) fn starts_with(&self, wanted: impl FnOnce(&Input) -> bool) -> bool {
        self.inputs().front().is_some_and(|envelope| wanted(&envelope.input))
    }

    pub(super) fn pop_if(&self, wanted: impl FnOnce(&Input) -> bool) -> Option<Envelope> {
        self.inputs().pop_front_if(|envelope| wanted(&envelope.input))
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

    pub(super) fn begin_decision(&self) {
        *self.activity() = Activity::Deciding(Instant::now());
    }

    /// Returns false if the actor has been abandoned.
    pub(super) fn end_decision(&self) -> bool {
        let mut activity = self.activity();
        if matches!(*activity, Activity::Deciding(_)) {
            *activity = Activity::Idle;
        }
        matches!(*activity, Activity::Idle)
    }

    /// True if the current decision began at least `time` ago.
    pub(crate) fn has_decided_for(&self, time: Duration) -> bool {
        matches!(*self.activity(), Activity::Deciding(since) if since.elapsed() >= time)
    }

    /// Abandons the actor, unless its decision has just ended.
    pub(crate) fn abandon(&self) -> bool {
        let mut activity = self.activity();
        if matches!(*activity, Activity::Deciding(_)) {
            *activity = Activity::Abandoned;
        }
        matches!(*activity, Activity::Abandoned)
    }
}

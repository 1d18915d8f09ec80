//! The executions of a shard that are in memory.
//!
//! ```text
//!   busy ──queue empty──▶ idle, oldest first ──too many, too big or idle too long──▶ evicted: on disk only
//!     ▲                     │
//!     └────────input────────┘
//! ```

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ractor::{ActorId, ActorRef};
use workflow::internal::CollectTree;

use crate::execution::{Envelope, Eviction, Input, InputQueue, Msg};
use crate::failure::not_leader;

/// Number of periodic sweeps after which an idle execution is evicted.
const IDLE_SWEEPS: u64 = 5;

#[derive(Debug)]
struct Resident {
    actor: ActorRef<Msg>,
    queue: Arc<InputQueue>,
    sent: u64,
    handled: u64,
    bytes: usize,
    /// The execution's key in `Residents::idle`, while it is idle.
    idle_key: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Residents {
    by_id: HashMap<Arc<str>, Resident>,
    ids: HashMap<ActorId, Arc<str>>,
    /// Idle executions, oldest first, with the sweep in which they became idle.
    idle: BTreeMap<u64, (u64, Arc<str>)>,
    bytes: usize,
    next: u64,
    sweeps: u64,
}

impl Residents {
    pub(crate) fn contains(&self, id: &str) -> bool {
        self.by_id.contains_key(id)
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn insert(&mut self, id: Arc<str>, actor: ActorRef<Msg>, queue: Arc<InputQueue>) {
        self.ids.insert(actor.get_id(), Arc::clone(&id));
        self.by_id.insert(id, Resident { actor, queue, sent: 0, handled: 0, bytes: 0, idle_key: None });
    }

    /// The number of unhandled inputs of an execution.
    pub(crate) fn waiting(&self, id: &str) -> u64 {
        self.by_id.get(id).map_or(0, |awake| awake.sent - awake.handled)
    }

    pub(crate) fn send(&mut self, id: &str, envelope: Envelope) {
        let Some(awake) = self.by_id.get_mut(id) else { return };
        awake.sent += 1;
        if let Some(place) = awake.idle_key.take() {
            self.idle.remove(&place);
        }
        // Ignore a failed send. It fails only if the actor has crashed, because an actor is removed from this map
        // before a normal stop. After a crash, the reply is dropped and the caller gets `OUTCOME_UNKNOWN`.
        awake.queue.push(envelope);
        let _ = awake.actor.cast(Msg::Queued);
    }

    /// Takes inputs out of an execution's queue.
    pub(crate) fn take_back(&mut self, id: &str, wanted: impl Fn(&Input) -> bool) -> VecDeque<Envelope> {
        let Some(awake) = self.by_id.get_mut(id) else { return VecDeque::new() };
        let taken = awake.queue.take_all(wanted);
        awake.sent -= taken.len() as u64;
        taken
    }

    pub(crate) fn is_stuck_for(&self, id: &str, time: Duration) -> bool {
        self.by_id.get(id).is_some_and(|awake| awake.queue.stuck_for(time).is_some())
    }

    /// The executions that have made no progress for at least `time`, ordered by id.
    pub(crate) fn stuck_for(&self, time: Duration) -> BTreeMap<Arc<str>, Arc<InputQueue>> {
        let slow = self.by_id.iter().filter(|(_, awake)| awake.queue.stuck_for(time).is_some());
        slow.map(|(id, awake)| (Arc::clone(id), Arc::clone(&awake.queue))).collect_tree()
    }

    /// Forgets an abandoned actor. The actor stops by itself if its decision ever ends.
    pub(crate) fn forget(&mut self, id: &str) {
        self.remove(id);
    }

    /// Handles an actor's report that its queue is empty. New inputs may have arrived since the report.
    pub(crate) fn mark_idle(&mut self, actor: ActorId, handled: u64, bytes: usize, eviction: Eviction) {
        // Ignore an unknown actor: an actor from an earlier term may report late.
        let Some(id) = &self.ids.get(&actor).cloned() else { return };
        let Some(awake) = self.by_id.get_mut(id) else { return };
        awake.handled = awake.handled.max(handled);
        self.bytes = self.bytes + bytes - awake.bytes;
        awake.bytes = bytes;
        if awake.sent != awake.handled || eviction == Eviction::Never {
            return;
        }
        if eviction == Eviction::Now {
            return self.evict(id);
        }
        if awake.idle_key.is_none() {
            self.next += 1;
            awake.idle_key = Some(self.next);
            self.idle.insert(self.next, (self.sweeps, Arc::clone(id)));
        }
    }

    /// Evicts the oldest idle executions until the limits are met.
    pub(crate) fn shrink(&mut self, count_max: usize, bytes_max: usize) {
        while self.by_id.len() > count_max || self.bytes > bytes_max {
            let Some((_, (_, id))) = self.idle.first_key_value() else { return };
            let id = Arc::clone(id);
            self.evict(&id);
        }
    }

    /// Evicts executions that have been idle for too long.
    pub(crate) fn sweep(&mut self) {
        self.sweeps += 1;
        while let Some((_, (since, id))) = self.idle.first_key_value() {
            if self.sweeps - since < IDLE_SWEEPS {
                return;
            }
            let id = Arc::clone(id);
            self.evict(&id);
        }
    }

    fn evict(&mut self, id: &str) {
        if let Some(awake) = self.remove(id) {
            awake.actor.stop(None);
        }
    }

    fn remove(&mut self, id: &str) -> Option<Resident> {
        let awake = self.by_id.remove(id)?;
        self.ids.remove(&awake.actor.get_id());
        self.bytes -= awake.bytes;
        if let Some(place) = awake.idle_key {
            self.idle.remove(&place);
        }
        Some(awake)
    }

    /// Forgets the execution whose actor has crashed, and returns its id.
    pub(crate) fn remove_failed(&mut self, actor: &ActorId) -> Option<Arc<str>> {
        let id = self.ids.get(actor).cloned()?;
        self.remove(&id);
        Some(id)
    }

    /// Tells all executions to stop after leadership was lost. Undecided inputs get `NO_LEADER`.
    pub(crate) fn resign(&mut self) {
        for awake in std::mem::take(self).by_id.into_values() {
            awake.queue.take_all(|_| true).into_iter().for_each(|envelope| envelope.reject(not_leader()));
            // Ignore a failed send: the actor may have stopped.
            let _ = awake.actor.cast(Msg::Resign);
        }
    }
}

//! Delivers committed dispatches to workers, and opens and closes worker channels.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::UncertainReason;

use super::flow_control::{NEVER_SENT, POLL_BYTES_MAX};
use super::in_flight::{HandOver, Phase};
use super::session::{Outlet, OutletId, Session, SessionNo, Way};
use super::state::{Offered, Reserved, State, Ticket};
use super::{HELD_MAX, SLOTS_MAX};
use crate::api::{Delivery, Task};
use crate::id::ShardId;

/// Interval between drain notices while this node is cut off.
const SENT_AWAY_AGAIN: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) enum Look {
    /// The tasks to return.
    Done(Vec<Task>),
    /// Nothing yet.
    Nothing,
    /// The poll is closing, but slots are still reserved. `tasks` is true if it has buffered tasks.
    Settling { tasks: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Patience {
    /// Wait for tasks.
    Waits,
    /// The deadline has passed: wait only for reserved slots.
    Ends,
    /// Return buffered tasks even if slots are still reserved.
    Goes,
}

impl State {
    pub(super) fn open_outlet(&mut self, session: SessionNo, way: Way) -> OutletId {
        let id = self.number();
        let outlet = Outlet { session, idle: 0, reserved: 0, closing: self.draining, way, bytes: 0, suspended: None };
        self.outlets.insert(id, outlet);
        if let Some(session) = self.sessions.get_mut(session) {
            session.outlets.insert(id);
        }
        id
    }

    /// Caps `wanted` additional slots at the session and channel limits.
    pub(super) fn slots_allowed(&self, id: OutletId, wanted: usize) -> usize {
        let Some(outlet) = self.outlets.get(&id) else { return 0 };
        let Some(session) = self.sessions.get(outlet.session) else { return 0 };
        let offered = session.idle + session.reserved;
        let in_channel = match &outlet.way {
            Way::Poll { .. } => (POLL_BYTES_MAX / session.last_task_bytes.max(1)).max(1),
            Way::Stream(out) => out.capacity().saturating_sub(outlet.idle + outlet.reserved),
        };
        let in_hand = HELD_MAX.saturating_sub(offered + session.held.len());
        wanted.min(SLOTS_MAX.saturating_sub(offered)).min(in_channel).min(in_hand)
    }

    /// Delivers a committed dispatch.
    pub(super) fn deliver(&mut self, shard: ShardId, ticket: Ticket, task: Task, now: Instant) {
        let Some(reserved) = self.unreserve(ticket) else { return };
        if let Some(Offered { shard, queue, place, .. }) = &reserved.offered {
            let window_max = self.settings.window_max;
            self.window_of(queue, *shard, |window| window.committed(place, window_max));
        }
        let Some(token) = token_of(&task) else { return };
        // Leadership may have moved since the commit.
        let shard = self.shards.contains_key(&shard).then_some(shard);
        self.send_out(&reserved, shard, token, task, now);
    }

    /// Delivers a peer's dispatch, unless this node now leads the shard and has declared it lost.
    pub(super) fn deliver_for_another(&mut self, ticket: Ticket, task: Task, now: Instant) {
        let fits = self.charge(ticket, task.bytes());
        let Some(reserved) = self.unreserve(ticket) else { return };
        let Some(token) = token_of(&task).filter(|token| self.held.contains_key(token) || !self.is_dead(token)) else {
            self.refund(reserved.outlet, reserved.bytes);
            return self.offer_slots(reserved.outlet, 1);
        };
        // It may already have been restored from rows.
        let known = self.forget(&token);
        if !fits {
            self.tell_lost(known.and_then(|known| known.shard), (*token).clone(), NEVER_SENT);
            return self.offer_slots(reserved.outlet, 1);
        }
        let stop = known.as_ref().is_some_and(|known| known.stop);
        self.send_out(&reserved, known.and_then(|known| known.shard), token.clone(), task, now);
        if stop {
            self.stop(&token);
        }
    }

    fn send_out(&mut self, to: &Reserved, shard: Option<ShardId>, token: Arc<Token>, task: Task, now: Instant) {
        let Some(outlet) = self.outlets.get_mut(&to.outlet) else {
            return self.tell_lost(shard, (*token).clone(), NEVER_SENT);
        };
        let (phase, wait) = match &mut outlet.way {
            Way::Poll { arrived, wake } => {
                arrived.push(task);
                wake.notify_one();
                (Phase::Arrived(to.outlet), None)
            }
            Way::Stream(out) => {
                if out.try_send(Delivery::Task(Box::new(task))).is_err() {
                    return self.tell_lost(shard, (*token).clone(), NEVER_SENT);
                }
                (Phase::Sent(to.outlet), Some(self.settings.receipt_timeout))
            }
        };
        let holder = to.session;
        self.hold(token, HandOver { shard, holder, phase, written: now, stop: false, due: None }, wait);
    }

    /// Checks a poll for tasks, and closes it when it is done.
    pub(super) fn look(&mut self, id: OutletId, patience: Patience, now: Instant) -> Look {
        let Some(outlet) = self.outlets.get(&id) else { return Look::Done(Vec::new()) };
        let Way::Poll { arrived, .. } = &outlet.way else { return Look::Done(Vec::new()) };
        let tasks = !arrived.is_empty();
        if !tasks && !outlet.closing && patience == Patience::Waits {
            return Look::Nothing;
        }
        // An empty response must not leave any slot reserved.
        self.close_slots(id);
        let reserved = self.outlets.get(&id).map_or(0, |outlet| outlet.reserved);
        if reserved > 0 && !(tasks && patience == Patience::Goes) {
            return Look::Settling { tasks };
        }
        let Some(Outlet { way: Way::Poll { arrived, .. }, .. }) = self.remove_outlet(id) else {
            return Look::Done(Vec::new());
        };
        for token in arrived.iter().filter_map(|task| task.token.parse::<Token>().ok()) {
            if let Some(hand_over) = self.held.get_mut(&token) {
                hand_over.phase = Phase::Answered;
                hand_over.written = now;
            }
        }
        Look::Done(arrived)
    }

    fn remove_outlet(&mut self, id: OutletId) -> Option<Outlet> {
        self.close_slots(id);
        let outlet = self.outlets.remove(&id)?;
        if let Some(session) = self.sessions.get_mut(outlet.session) {
            session.outlets.remove(&id);
            if session.stream == Some(id) {
                session.stream = None;
            }
        }
        Some(outlet)
    }

    /// Closes a poll or stream: withdraws its slots and requeues its undelivered tasks.
    pub(super) fn close_outlet(&mut self, id: OutletId) {
        let Some(outlet) = self.remove_outlet(id) else { return };
        outlet.wake();
        let Some(session) = self.sessions.get(outlet.session) else { return };
        let lost = |token: &&Arc<Token>| {
            let phase = self.held.get(*token).map(|hand_over| hand_over.phase);
            phase == Some(Phase::Arrived(id)) || phase == Some(Phase::Sent(id))
        };
        let lost: Vec<_> = session.held.iter().filter(lost).cloned().collect();
        for token in lost {
            self.take_back(&token, UncertainReason::NotReceived);
        }
    }

    /// While this node is cut off, ends polls and sends drain notices to streams. Notices are rate-limited, or workers
    /// would keep reconnecting when all nodes are cut off. A worker that stays is served again later.
    pub(super) fn set_cut_off(&mut self, cut_off: bool, now: Instant) {
        if !cut_off {
            self.cut_off = None;
            return;
        }
        if self.cut_off.is_some_and(|told| now.saturating_duration_since(told) < SENT_AWAY_AGAIN) {
            return;
        }
        self.cut_off = Some(now);
        let is_built_in = |outlet: &Outlet| self.sessions.get(outlet.session).is_none_or(Session::is_built_in);
        let ids: Vec<_> = self.outlets.iter().filter(|(_, outlet)| !is_built_in(outlet)).map(|(id, _)| *id).collect();
        for id in ids {
            match self.outlets.get(&id) {
                Some(outlet) if matches!(outlet.way, Way::Stream(_)) => outlet.notice(Delivery::Drain),
                _ => self.close_slots(id),
            }
            self.outlets.get(&id).into_iter().for_each(Outlet::wake);
        }
    }

    /// Closes the slots of all channels and notifies their workers.
    pub(super) fn drain(&mut self) {
        self.draining = true;
        let ids: Vec<_> = self.outlets.keys().copied().collect();
        for id in ids {
            self.close_slots(id);
            if let Some(outlet) = self.outlets.get(&id) {
                outlet.wake();
                outlet.notice(Delivery::Drain);
            }
        }
    }
}

fn token_of(task: &Task) -> Option<Arc<Token>> {
    let token = task.token.parse::<Token>().ok().map(Arc::new);
    if token.is_none() {
        tracing::error!(execution_id = task.execution_id, step_id = task.step_id, "a task has an invalid token");
    }
    token
}

/// A poll transport and its wake-up signal.
pub(super) fn poll_way() -> (Way, Arc<Notify>) {
    let wake = Arc::new(Notify::new());
    (Way::Poll { arrived: Vec::new(), wake: wake.clone() }, wake)
}

/// A stream transport and its receiver. The capacity is twice the slot limit, to leave room for notices.
pub(super) fn stream_way() -> (Way, mpsc::Receiver<Delivery>) {
    let (out, deliveries) = mpsc::channel(2 * SLOTS_MAX);
    (Way::Stream(out), deliveries)
}

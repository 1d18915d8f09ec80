//! Delivers committed dispatches to workers, and opens and closes worker channels.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::UncertainReason;

use super::flow_control::{NEVER_SENT, POLL_BYTES_MAX};
use super::in_flight::{Dispatch, Phase};
use super::session::{ChannelId, Session, SessionNo, Transport, WorkerChannel};
use super::state::{Offer, Reservation, ReservationId, State};
use super::{IN_FLIGHT_MAX, SLOTS_MAX};
use crate::api::{Delivery, Task};
use crate::id::ShardId;

/// Interval between drain notices, which tell workers to use another node, while this node is cut off.
const DRAIN_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) enum PollStatus {
    /// The poll is done and returns these tasks.
    Done(Vec<Task>),
    /// The poll has no task yet and keeps waiting.
    Pending,
    /// The poll is closing, but some of its slots are reserved for uncommitted dispatches. `tasks` is true if the poll
    /// has buffered tasks.
    Settling { tasks: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PollMode {
    /// Wait for tasks.
    Wait,
    /// The deadline has passed, so wait only for dispatches that have already reserved a slot.
    Close,
    /// Return buffered tasks even if slots are still reserved.
    Flush,
}

impl State {
    pub(super) fn open_channel(&mut self, session: SessionNo, transport: Transport) -> ChannelId {
        let id = self.next_id();
        let channel = WorkerChannel {
            session,
            idle: 0,
            reserved: 0,
            closing: self.draining,
            transport,
            bytes: 0,
            suspended_slots: None,
            lent: false,
        };
        self.channels.insert(id, channel);
        if let Some(session) = self.sessions.get_mut(session) {
            session.channels.insert(id);
        }
        id
    }

    /// Returns how many of the `wanted` additional slots fit within the session and channel limits.
    pub(super) fn slots_allowed(&self, id: ChannelId, wanted: usize) -> usize {
        let Some(channel) = self.channels.get(&id) else { return 0 };
        let Some(session) = self.sessions.get(channel.session) else { return 0 };
        let offered = session.idle + session.reserved;
        let in_channel = match &channel.transport {
            Transport::Poll { .. } => (POLL_BYTES_MAX / session.last_task_bytes.max(1)).max(1),
            Transport::Stream(out) => out.capacity().saturating_sub(channel.idle + channel.reserved),
        };
        let in_hand = IN_FLIGHT_MAX.saturating_sub(offered + session.in_flight.len());
        wanted.min(SLOTS_MAX.saturating_sub(offered)).min(in_channel).min(in_hand)
    }

    /// Delivers a committed dispatch.
    pub(super) fn deliver(&mut self, shard: ShardId, ticket: ReservationId, task: Task, now: Instant) {
        let Some(reserved) = self.unreserve(ticket) else { return };
        if let Some(Offer { shard, queue, place, .. }) = &reserved.offered {
            let window_max = self.settings.window_max;
            self.window_of(queue, (*shard, place.order.lane), |window| window.committed(place, window_max));
        }
        let Some(token) = token_of(&task) else { return self.end_call(reserved.host) };
        // Record the shard only if this node still leads it: leadership may have moved since the commit.
        let shard = self.shards.contains_key(&shard).then_some(shard);
        self.send_out(&reserved, shard, token.clone(), task, now);
        let Some(dispatch) = self.in_flight.get_mut(&token) else { return self.end_call(reserved.host) };
        dispatch.queue = reserved.queue;
        dispatch.host = reserved.host;
        if let Some(session) = self.sessions.get_mut(reserved.session).filter(|_| dispatch.counted_for.is_none()) {
            dispatch.counted_for = Some(reserved.session);
            session.own_dispatches += 1;
        }
    }

    /// Delivers a task that a peer dispatched, unless this node now leads the shard and has declared the task lost.
    pub(super) fn deliver_fetched(&mut self, ticket: ReservationId, task: Task, now: Instant) {
        let fits = self.charge_fetched(ticket, task.bytes());
        let Some(reserved) = self.unreserve(ticket) else { return };
        let Some(token) = token_of(&task).filter(|token| self.in_flight.contains_key(token) || !self.is_dead(token))
        else {
            self.refund(reserved.channel, reserved.bytes);
            return self.offer_slots(reserved.channel, 1);
        };
        // Remove any existing entry: the dispatch may already have been restored from the shard's rows.
        let known = self.forget(&token);
        if !fits {
            self.report_lost(known.and_then(|known| known.shard), (*token).clone(), NEVER_SENT);
            return self.offer_slots(reserved.channel, 1);
        }
        let stop = known.as_ref().is_some_and(|known| known.stop);
        self.send_out(&reserved, known.and_then(|known| known.shard), token.clone(), task, now);
        if stop {
            self.stop(&token);
        }
    }

    fn send_out(&mut self, to: &Reservation, shard: Option<ShardId>, token: Arc<Token>, task: Task, now: Instant) {
        let Some(channel) = self.channels.get_mut(&to.channel) else {
            return self.report_lost(shard, (*token).clone(), NEVER_SENT);
        };
        let (phase, wait) = match &mut channel.transport {
            Transport::Poll { arrived, wake } => {
                arrived.push(task);
                wake.notify_one();
                (Phase::Buffered(to.channel), None)
            }
            Transport::Stream(out) => {
                if out.try_send(Delivery::Task(Box::new(task))).is_err() {
                    self.refund(to.channel, to.bytes);
                    return self.report_lost(shard, (*token).clone(), NEVER_SENT);
                }
                (Phase::Sent(to.channel), Some(self.settings.receipt_timeout))
            }
        };
        let dispatch =
            Dispatch { shard, sent_here: true, priority: to.priority, ..Dispatch::new(to.session, phase, now) };
        self.track(token, dispatch, wait);
    }

    /// Checks a poll for tasks, and closes it when it is done.
    pub(super) fn check_poll(&mut self, id: ChannelId, mode: PollMode, now: Instant) -> PollStatus {
        let Some(channel) = self.channels.get(&id) else { return PollStatus::Done(Vec::new()) };
        let Transport::Poll { arrived, .. } = &channel.transport else { return PollStatus::Done(Vec::new()) };
        let tasks = !arrived.is_empty();
        if !tasks && !channel.closing && mode == PollMode::Wait {
            return PollStatus::Pending;
        }
        // Stop offering slots, then wait for the reserved ones: a poll must not return empty while a slot is reserved.
        self.close_slots(id);
        let reserved = self.channels.get(&id).map_or(0, |channel| channel.reserved);
        if reserved > 0 && !(tasks && mode == PollMode::Flush) {
            return PollStatus::Settling { tasks };
        }
        let Some(WorkerChannel { transport: Transport::Poll { arrived, .. }, .. }) = self.remove_channel(id) else {
            return PollStatus::Done(Vec::new());
        };
        for token in arrived.iter().filter_map(|task| task.token.parse::<Token>().ok()) {
            if let Some(dispatch) = self.in_flight.get_mut(&token) {
                dispatch.phase = Phase::Polled;
                dispatch.sent_at = now;
            }
        }
        PollStatus::Done(arrived)
    }

    fn remove_channel(&mut self, id: ChannelId) -> Option<WorkerChannel> {
        self.close_slots(id);
        let channel = self.channels.remove(&id)?;
        if let Some(session) = self.sessions.get_mut(channel.session) {
            session.channels.remove(&id);
            if session.stream == Some(id) {
                session.stream = None;
            }
        }
        Some(channel)
    }

    /// Closes a poll or stream: withdraws its slots and requeues its undelivered tasks.
    pub(super) fn close_channel(&mut self, id: ChannelId) {
        let Some(channel) = self.remove_channel(id) else { return };
        channel.wake();
        let Some(session) = self.sessions.get(channel.session) else { return };
        let lost = |token: &Arc<Token>| match self.in_flight.get(token)?.phase {
            Phase::Buffered(channel) if channel == id => Some((Arc::clone(token), NEVER_SENT)),
            Phase::Sent(channel) if channel == id => Some((Arc::clone(token), UncertainReason::NotReceived)),
            _ => None,
        };
        let lost: Vec<_> = session.in_flight.iter().filter_map(lost).collect();
        for (token, reason) in lost {
            self.requeue(&token, reason);
        }
    }

    /// Records whether this node is cut off from the cluster. While it is cut off, each call ends the polls and sends
    /// drain notices to the streams. The notices are rate-limited, because workers would otherwise keep reconnecting
    /// when all nodes are cut off. A worker that stays connected gets tasks again once the node recovers.
    pub(super) fn set_cut_off(&mut self, cut_off: bool, now: Instant) {
        if !cut_off {
            self.cut_off = None;
            return;
        }
        if self.cut_off.is_some_and(|told| now.saturating_duration_since(told) < DRAIN_INTERVAL) {
            return;
        }
        self.cut_off = Some(now);
        let is_built_in = |channel: &WorkerChannel| self.sessions.get(channel.session).is_none_or(Session::is_built_in);
        let ids: Vec<_> =
            self.channels.iter().filter(|(_, channel)| !is_built_in(channel)).map(|(id, _)| *id).collect();
        for id in ids {
            match self.channels.get(&id) {
                Some(channel) if matches!(channel.transport, Transport::Stream(_)) => channel.notify(Delivery::Drain),
                _ => self.close_slots(id),
            }
            self.channels.get(&id).into_iter().for_each(WorkerChannel::wake);
        }
    }

    /// Closes the slots of all channels and notifies their workers.
    pub(super) fn drain(&mut self) {
        self.draining = true;
        let ids: Vec<_> = self.channels.keys().copied().collect();
        for id in ids {
            self.close_slots(id);
            if let Some(channel) = self.channels.get(&id) {
                channel.wake();
                channel.notify(Delivery::Drain);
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

/// Creates the transport of a poll, and the `Notify` that wakes the poll.
pub(super) fn poll_transport() -> (Transport, Arc<Notify>) {
    let wake = Arc::new(Notify::new());
    (Transport::Poll { arrived: Vec::new(), wake: wake.clone() }, wake)
}

/// Creates the transport of a stream, and its receiver. The capacity is twice the slot limit, to leave room for cancel
/// and drain notices.
pub(super) fn stream_transport() -> (Transport, mpsc::Receiver<Delivery>) {
    let (out, deliveries) = mpsc::channel(2 * SLOTS_MAX);
    (Transport::Stream(out), deliveries)
}

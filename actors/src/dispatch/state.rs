//! The dispatcher's state, its windows and its slots.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use orbit_raft::NodeId;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::{Queue, UncertainReason};

use super::hosts::HostCalls;
use super::in_flight::Dispatch;
use super::peers::Demands;
use super::queue::{QueueId, TaskQueues, WindowId};
use super::rebalance::Rebalancing;
use super::referrals::Matching;
use super::session::{ChannelId, SessionNo, Sessions, WorkerChannel};
use super::window::{self, Window};
use super::{DispatcherSettings, Peers, Refill, ShardHandle};
use crate::id::ShardId;
use crate::storage::Ready;
use crate::storage::lanes::Host;
use crate::storage::task_order::QueuePosition;

/// Delay before a queue's rows are read again after a shard dropped an offered slot without reporting the outcome.
pub(super) const REREAD_AFTER: std::time::Duration = std::time::Duration::from_secs(1);

/// Identifies a reserved slot. Never reused.
pub(super) type ReservationId = u64;

#[derive(Debug)]
pub(super) struct State {
    pub(super) settings: DispatcherSettings,
    pub(super) shards: BTreeMap<ShardId, LedShard>,
    pub(super) queues: TaskQueues,
    pub(super) sessions: Sessions,
    pub(super) channels: HashMap<ChannelId, WorkerChannel>,
    pub(super) reserved: HashMap<ReservationId, Reservation>,
    pub(super) in_flight: HashMap<Arc<Token>, Dispatch>,
    pub(super) timers: BTreeMap<TimerKey, Timer>,
    /// Signalled when a timer may be due before the next tick.
    pub(super) earlier_timer: Arc<Notify>,
    /// The windows whose rows are scheduled to be read again.
    pub(super) stale_windows: HashSet<(WindowId, Queue)>,
    pub(super) hosts: HostCalls,
    pub(super) rebalancing: Rebalancing,
    /// The ids of the workers that an operator has drained. Their sessions serve no queue.
    pub(super) drained_workers: BTreeSet<String>,
    /// Changes when a queue loses its last session.
    pub(super) unserved: watch::Sender<()>,
    pub(super) draining: bool,
    /// Time of the last drain notice. Set only while this node is cut off.
    pub(super) cut_off: Option<Instant>,
    pub(super) peers: Option<Arc<dyn Peers>>,
    /// Tasks waiting on peers.
    pub(super) demands: Demands,
    /// True if [`Peers`] has been told that local tasks lack slots, and has not read the demand since.
    pub(super) demand_notified: bool,
    /// Present while this node uses the matcher.
    pub(super) matching: Option<Matching>,
    /// The worker sessions that have offered slots to this node directly.
    pub(super) offering: BTreeSet<SessionNo>,
    /// True if peers send this node only parts of the workers' token lists.
    pub(super) has_partial_lists: bool,
    /// Messages to send, in order, once the lock is released.
    pub(super) outbox: VecDeque<Message>,
    /// True while a caller is flushing the outbox.
    pub(super) flushing: bool,
    /// Counter for channel, reservation, offer and timer ids.
    last_id: u64,
}

/// A shard that this node leads.
#[derive(Debug)]
pub(super) struct LedShard {
    pub(super) handle: Arc<dyn ShardHandle>,
    /// True once the shard's dispatches have been restored. From then on, an unknown token of the shard is dead.
    pub(super) restored: bool,
}

/// A slot reserved until its dispatch is committed or abandoned.
#[derive(Debug)]
pub(super) struct Reservation {
    pub(super) channel: ChannelId,
    /// Bytes charged to that channel.
    pub(super) bytes: usize,
    pub(super) session: SessionNo,
    /// The offered unit, or `None` if it did not come from a local queue.
    pub(super) offered: Option<Offer>,
    /// The queue of the slot's task, if it is a task of this node.
    pub(super) queue: Option<QueueId>,
    /// The host of a built-in task.
    pub(super) host: Option<Host>,
    /// The priority of the task, or of the tasks that the slot is expected to get from a peer.
    pub(super) priority: Option<u8>,
}

/// A waiting unit that was offered a slot.
#[derive(Debug)]
pub(super) struct Offer {
    pub(super) shard: ShardId,
    pub(super) queue: Queue,
    pub(super) place: QueuePosition,
    /// Distinguishes offers of the same unit.
    pub(super) number: u64,
}

/// A deadline and a unique id.
pub(super) type TimerKey = (Instant, u64);

#[derive(Debug)]
pub(super) enum Timer {
    /// A session may have timed out.
    Session(SessionNo),
    /// A dispatch was not confirmed in time.
    Token(Arc<Token>),
    /// The rows of a window must be read again.
    Reread(WindowId, Queue),
    /// The shares of a burst may have ended.
    Spread(QueueId),
    /// A failing session may be able to take retries again.
    RetryDelay(QueueId, SessionNo),
    /// Retries may have waited long enough for the sessions that do not fail.
    RetryWait(QueueId),
}

/// The data from which a `Slot` is built outside the lock.
#[derive(Debug)]
pub(super) struct Grant {
    pub(super) ticket: ReservationId,
    pub(super) worker_id: Arc<str>,
    pub(super) session: Arc<str>,
}

/// A deferred call to a shard or to peers.
#[derive(Debug)]
pub(super) enum Message {
    Offer(Arc<dyn ShardHandle>, Ready, Grant),
    Requeue(Arc<dyn ShardHandle>, Token, UncertainReason),
    Refill(Arc<dyn ShardHandle>, Refill),
    /// Drops a shard handle outside the lock. Dropping the handle may drop a slot, which takes the lock.
    DropHandle(Arc<dyn ShardHandle>),
    Fetch(Arc<dyn Peers>, NodeId, Arc<str>, Vec<Grant>),
    RequeueRemote(Arc<dyn Peers>, Token, UncertainReason, Option<Arc<str>>),
    StopRemote(Arc<dyn Peers>, NodeId, Arc<str>, Token),
    Demand(Arc<dyn Peers>),
}

impl State {
    pub(super) fn new(settings: DispatcherSettings) -> Self {
        Self {
            settings,
            shards: BTreeMap::new(),
            queues: TaskQueues::default(),
            sessions: Sessions::default(),
            channels: HashMap::new(),
            reserved: HashMap::new(),
            in_flight: HashMap::new(),
            timers: BTreeMap::new(),
            earlier_timer: Arc::default(),
            stale_windows: HashSet::new(),
            hosts: HostCalls::default(),
            rebalancing: Rebalancing::default(),
            drained_workers: BTreeSet::new(),
            unserved: watch::Sender::new(()),
            draining: false,
            cut_off: None,
            peers: None,
            demands: Demands::default(),
            demand_notified: false,
            matching: None,
            offering: BTreeSet::new(),
            has_partial_lists: false,
            outbox: VecDeque::new(),
            flushing: false,
            last_id: 0,
        }
    }

    pub(super) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn schedule(&mut self, at: Instant, due: Timer) -> TimerKey {
        let key = (at, self.next_id());
        self.timers.insert(key, due);
        key
    }

    // ---- waiting tasks

    /// Changes one window and requests a refill if it became empty.
    pub(super) fn window<R>(
        &mut self,
        task_queue: QueueId,
        (shard, lane): WindowId,
        change: impl FnOnce(&mut Window) -> R,
    ) -> Option<R> {
        let lead = self.shards.get(&shard)?;
        let mut ask = false;
        let result = self.queues.get_mut(task_queue)?.window(shard, lane, |window| {
            let result = change(window);
            ask = window.begin_refill();
            result
        });
        if ask {
            let (queue, size) = (self.queues.queue(task_queue)?.clone(), self.window_size(task_queue, shard));
            self.outbox.push_back(Message::Refill(lead.handle.clone(), Refill { queue, lane, size }));
        }
        Some(result)
    }

    /// The number of tasks that each of a shard's windows of a queue may hold.
    pub(super) fn window_size(&self, id: QueueId, shard: ShardId) -> usize {
        window::size(self.settings.window_max, self.queues.get(id).map_or(0, |queue| queue.lanes(shard)))
    }

    /// Changes a window of a queue, if the queue exists.
    pub(super) fn window_of<R>(
        &mut self,
        queue: &Queue,
        window: WindowId,
        change: impl FnOnce(&mut Window) -> R,
    ) -> Option<R> {
        let task_queue = self.queues.find(queue)?;
        let result = self.window(task_queue, window, change);
        self.serve_queue(task_queue);
        self.queues.remove_if_unused(task_queue);
        result
    }

    pub(super) fn resign(&mut self, shard: ShardId) {
        let Some(lead) = self.shards.remove(&shard) else { return };
        self.outbox.push_back(Message::DropHandle(lead.handle));
        for queue in self.queues.ids() {
            if let Some(queue) = self.queues.get_mut(queue) {
                queue.close(shard);
            }
            // Serve the queue again, because unread rows of the removed shard may have blocked newer tasks.
            self.serve_queue(queue);
            self.queues.remove_if_unused(queue);
        }
        for reserved in self.reserved.values_mut() {
            if matches!(&reserved.offered, Some(offered) if offered.shard == shard) {
                reserved.offered = None;
            }
        }
        self.detach_dispatches(shard);
    }

    // ---- slots

    /// The next session with an idle slot for this queue, round-robin.
    pub(super) fn idle_session(&mut self, id: QueueId) -> Option<SessionNo> {
        loop {
            let queue = self.queues.get_mut(id)?;
            let no = queue.next_session()?;
            match self.sessions.get_mut(no) {
                Some(session) if session.idle > 0 => return Some(no),
                Some(session) => session.busy_queues.push(id),
                None => {}
            }
            queue.mark_busy(no);
        }
    }

    pub(super) fn reserve(&mut self, no: SessionNo) -> Option<Grant> {
        let ticket = self.next_id();
        let session = self.sessions.get_mut(no)?;
        let id = *session.idle_channels.first()?;
        let channel = self.channels.get_mut(&id)?;
        channel.idle -= 1;
        channel.reserved += 1;
        session.idle -= 1;
        session.reserved += 1;
        if channel.idle == 0 {
            session.idle_channels.remove(&id);
        }
        let grant = Grant { ticket, worker_id: session.worker_id.clone(), session: session.name.clone() };
        self.reserved.insert(
            ticket,
            Reservation { channel: id, bytes: 0, session: no, offered: None, queue: None, host: None, priority: None },
        );
        Some(grant)
    }

    /// Removes a reservation. The slot is consumed unless [`State::offer_slots`] returns it.
    pub(super) fn unreserve(&mut self, ticket: ReservationId) -> Option<Reservation> {
        let reserved = self.reserved.remove(&ticket)?;
        if let Some(session) = self.sessions.get_mut(reserved.session) {
            session.reserved -= 1;
        }
        if let Some(channel) = self.channels.get_mut(&reserved.channel) {
            channel.reserved -= 1;
            channel.wake();
        }
        Some(reserved)
    }

    /// Makes an unused reserved slot idle again.
    pub(super) fn release_slot(&mut self, ticket: ReservationId, now: Instant) {
        let Some(Reservation { channel, bytes, offered, host, .. }) = self.unreserve(ticket) else { return };
        if let Some(Offer { shard, queue, place, number }) = offered
            && let id = (shard, place.order.lane)
            && self.window_of(&queue, id, |window| window.abandon_offer(&place, number)) == Some(true)
            && self.stale_windows.insert((id, queue.clone()))
        {
            self.schedule(now + REREAD_AFTER, Timer::Reread(id, queue));
        }
        self.refund(channel, bytes);
        self.offer_slots(channel, 1);
        self.end_call(host);
    }

    /// Adds idle slots to a channel, unless it is closing.
    pub(super) fn offer_slots(&mut self, id: ChannelId, slots: usize) {
        let Some(channel) = self.channels.get_mut(&id).filter(|channel| !channel.closing && slots > 0) else { return };
        if let Some(suspended) = &mut channel.suspended_slots {
            *suspended += slots;
            return;
        }
        let no = channel.session;
        let Some(session) = self.sessions.get_mut(no) else { return };
        channel.idle += slots;
        session.idle += slots;
        session.idle_channels.insert(id);
        if !channel.lent && !session.is_built_in() {
            self.offering.insert(no);
        }
        for queue in session.busy_queues.drain(..) {
            if let Some(queue) = self.queues.get_mut(queue) {
                queue.mark_idle(no);
            }
        }
        self.serve_session(no);
    }

    /// Withdraws a channel's idle slots and refuses new ones.
    pub(super) fn close_slots(&mut self, id: ChannelId) {
        let Some(channel) = self.channels.get_mut(&id) else { return };
        channel.closing = true;
        self.take_idle_slots(id);
    }

    pub(super) fn take_idle_slots(&mut self, id: ChannelId) -> usize {
        let Some(channel) = self.channels.get_mut(&id) else { return 0 };
        let idle = std::mem::take(&mut channel.idle);
        if let Some(session) = self.sessions.get_mut(channel.session) {
            session.idle -= idle;
            session.idle_channels.remove(&id);
        }
        idle
    }
}

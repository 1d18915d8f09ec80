//! The dispatcher's state and its invariant: **no slot is idle while a matching task waits.** Every change that could
//! break the invariant ends by calling [`State::serve_queue`] or [`State::serve_session`].

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use orbit_raft::NodeId;
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::{Queue, UncertainReason};

use super::in_flight::Dispatch;
use super::peers::Demands;
use super::queue::{QueueId, TaskQueues};
use super::referrals::Matching;
use super::session::{ChannelId, SessionNo, Sessions, WorkerChannel};
use super::window::Window;
use super::{DispatcherSettings, Peers, ShardHandle};
use crate::id::ShardId;
use crate::storage::task_order::QueuePosition;
use crate::storage::{Order, Ready};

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
    /// The queues, by shard, whose rows are scheduled to be read again.
    pub(super) stale_windows: HashSet<(ShardId, Queue)>,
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
    /// A shard's rows for this queue must be read again.
    Reread(ShardId, Queue),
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
    Refill(Arc<dyn ShardHandle>, Queue),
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
            stale_windows: HashSet::new(),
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
        shard: ShardId,
        change: impl FnOnce(&mut Window) -> R,
    ) -> Option<R> {
        let lead = self.shards.get(&shard)?;
        let queue = self.queues.queue(task_queue)?.clone();
        let mut ask = false;
        let result = self.queues.get_mut(task_queue)?.window(shard, |window| {
            let result = change(window);
            ask = window.begin_refill();
            result
        });
        if ask {
            self.outbox.push_back(Message::Refill(lead.handle.clone(), queue));
        }
        Some(result)
    }

    /// Changes a shard's window of a queue, if the queue exists.
    pub(super) fn window_of<R>(
        &mut self,
        queue: &Queue,
        shard: ShardId,
        change: impl FnOnce(&mut Window) -> R,
    ) -> Option<R> {
        let task_queue = self.queues.find(queue)?;
        let result = self.window(task_queue, shard, change);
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

    // ---- matching

    /// Offers idle slots to the oldest tasks of a queue, until there are no more slots or no more tasks.
    pub(super) fn serve_queue(&mut self, queue: QueueId) {
        while self.queues.get(queue).is_some_and(|queue| queue.head().is_some()) {
            let Some(session) = self.idle_session(queue) else { return self.note_demand() };
            self.offer(queue, session);
        }
    }

    /// Offers the idle slots of a session to the oldest tasks across all its queues.
    pub(super) fn serve_session(&mut self, no: SessionNo) {
        while self.sessions.get(no).is_some_and(|session| session.idle > 0) {
            if self.hold_slot(no) {
                continue;
            }
            let head = self.oldest_local(no);
            if let Some((node, queue)) = self.oldest_remote(no, head.map(|(order, _)| order)) {
                self.serve_one_remote(no, node, &queue);
                continue;
            }
            let Some((_, task_queue)) = head else { return };
            self.offer(task_queue, no);
        }
    }

    /// The oldest local task that a session can serve, and its queue.
    pub(super) fn oldest_local(&self, no: SessionNo) -> Option<(Order, QueueId)> {
        let heads = self.sessions.get(no)?.queues.iter().filter_map(|id| Some((self.queues.get(*id)?.head()?.0, *id)));
        heads.min().map(|(place, task_queue)| (place.order, task_queue))
    }

    fn offer(&mut self, task_queue: QueueId, session: SessionNo) {
        if let Some((handle, ready, offer)) = self.pop_task(task_queue, session)
            && let Some(grant) = self.reserve(session, Some(offer))
        {
            self.outbox.push_back(Message::Offer(handle, ready, grant));
        }
    }

    /// Offers a slot that is already reserved to the oldest task of a queue. Returns the slot if there is no task.
    pub(super) fn offer_reserved(&mut self, task_queue: QueueId, session: SessionNo, grant: Grant) -> Option<Grant> {
        let Some((handle, ready, offer)) = self.pop_task(task_queue, session) else { return Some(grant) };
        if let Some(reserved) = self.reserved.get_mut(&grant.ticket) {
            reserved.offered = Some(offer);
        }
        self.outbox.push_back(Message::Offer(handle, ready, grant));
        None
    }

    /// Removes the oldest task of a queue, to offer it a slot of `session`.
    fn pop_task(&mut self, task_queue: QueueId, session: SessionNo) -> Option<(Arc<dyn ShardHandle>, Ready, Offer)> {
        let (_, shard) = self.queues.get(task_queue)?.head()?;
        let number = self.next_id();
        let (place, attempt) = self.window(task_queue, shard, |window| window.pop(number))??;
        let (handle, queue) = (self.shards.get(&shard)?.handle.clone(), self.queues.queue(task_queue)?.clone());
        let offer = Offer { shard, queue: queue.clone(), place: place.clone(), number };
        self.queues.get_mut(task_queue)?.served(session);
        Some((handle, Ready { queue, order: place.order, unit: place.unit, attempt }, offer))
    }

    /// Reserves a slot for a task that is about to become ready, unless a task at least as old is waiting.
    pub(super) fn try_take(&mut self, queue: &Queue, order: &Order) -> Option<Grant> {
        let task_queue = self.queues.find(queue)?;
        if self.queues.get(task_queue)?.has_older(order) {
            return None;
        }
        let session = self.idle_session(task_queue)?;
        self.queues.get_mut(task_queue)?.served(session);
        self.reserve(session, None)
    }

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

    pub(super) fn reserve(&mut self, no: SessionNo, offered: Option<Offer>) -> Option<Grant> {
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
        self.reserved.insert(ticket, Reservation { channel: id, bytes: 0, session: no, offered });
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
        let Some(Reservation { channel, bytes, offered, .. }) = self.unreserve(ticket) else { return };
        if let Some(Offer { shard, queue, place, number }) = offered
            && self.window_of(&queue, shard, |window| window.abandon_offer(&place, number)) == Some(true)
            && self.stale_windows.insert((shard, queue.clone()))
        {
            self.schedule(now + REREAD_AFTER, Timer::Reread(shard, queue));
        }
        self.refund(channel, bytes);
        self.offer_slots(channel, 1);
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

//! The node's task dispatcher: matches ready tasks with idle worker slots and tracks tasks in flight.
//!
//! ```text
//!   shard leaders                          dispatcher                     gateway
//!   try_take, enqueue, withdraw ─────────▶ queues: lanes in turn,     ◀── open_poll, open_stream: slots
//!   dispatched ──────────────────────────▶   across all shards        ──▶ tasks, cancels
//!   restore_in_flight, settled, cancel ──▶ in_flight: token → session ◀── register, heartbeat, receipts
//!   offer, requeue, refill ◀──────────────
//! ```
//!
//! All state is soft: it is rebuilt from the shards' rows and the tokens that sessions report. Tasks and slots are
//! matched under one lock, so no wake-up is lost. Nothing waits under that lock: messages to shards are sent in order
//! after it is released.
//!
//! Invariants:
//! - No slot is idle while a task waits that it may take, except while rows are being read.
//! - The lanes of a priority take turns. Each is served oldest first, across the memory and rows of all local shards.
//! - A slot is used once. A committed dispatch is delivered once or requeued.
//! - A lost token is reported to its shard once. Settled tokens leave no state behind.
//!
//! Reading order: [`window`] and [`queue`] (waiting tasks); [`session`] and [`request`] (workers); [`state`]
//! (slots); [`serve`] and [`source`] (matching); [`hosts`], [`spread`] and [`failures`] (slots that pass over a task);
//! [`urgency`] (slots that wait for a commit); [`rebalance`] (workers per node);
//! [`in_flight`] (task ownership); [`delivery`] (sending tasks); [`registry`] (session lifecycle);
//! [`flow_control`] (byte limits); [`peers`] (other nodes); [`matcher`], [`referrals`] and [`token_lists`] (large
//! clusters); [`gateway`] (worker calls); [`slot`], [`poll`] and [`stream`] (handles for callers).

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::{Queue, UncertainReason};

use crate::api;
use crate::id::ShardId;
use crate::storage::lanes::Lane;
use crate::storage::task_order::QueuePosition;
use crate::storage::{Order, Ready, UnitRef};
use state::{Message, State};

mod delivery;
mod failures;
pub(crate) mod flow_control;
mod gateway;
mod hosts;
mod in_flight;
mod inline;
pub(crate) mod matcher;
mod peers;
mod poll;
mod queue;
mod rebalance;
mod referrals;
mod registry;
mod request;
mod serve;
mod session;
mod slot;
mod source;
mod spread;
mod stall;
mod state;
mod stream;
mod token_lists;
mod urgency;
mod window;

#[cfg(test)]
mod tests;

pub(crate) use failures::{ResultCounts, TaskResult};
pub(crate) use peers::{Demand, Peers};
pub(crate) use poll::Poll;
pub(crate) use request::BUILT_IN_WORKER;
pub(crate) use slot::Slot;
pub(crate) use spread::BURST_MIN;
pub(crate) use stall::STALL_MIN;
pub use stream::Connection;
pub(crate) use token_lists::{ListPart, TokenInterest};

/// Maximum idle and reserved slots per session.
pub(crate) const SLOTS_MAX: usize = 10_000;

/// Maximum contracts per session.
pub(crate) const CONTRACTS_MAX: usize = 1_000;

/// Maximum tokens that a session may list.
pub(crate) const TOKENS_MAX: usize = 20_000;

/// Maximum dispatches plus slots per session. It ensures that a session can always list all its tokens.
pub(crate) const IN_FLIGHT_MAX: usize = TOKENS_MAX;

/// Maximum sessions per node.
pub(crate) const SESSIONS_MAX: usize = 100_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct DispatcherSettings {
    /// Interval between worker heartbeats.
    pub heartbeat_interval: Duration,
    /// Time without contact after which a session is lost.
    pub session_timeout: Duration,
    /// Time without a receipt after which a task is requeued.
    pub receipt_timeout: Duration,
    /// Ready units kept in memory per shard and queue, at least 1. The lanes divide them.
    pub window_max: usize,
}

/// The dispatcher's handle to a shard leader. Implementations must do no more than send to a channel, because the calls
/// run in order, one at a time, on the thread of whoever called the dispatcher.
pub(crate) trait ShardHandle: Send + Sync + fmt::Debug {
    /// Offers a worker slot to the oldest waiting task, which has been removed from its queue. Before dropping the
    /// slot, report the outcome with [`Dispatcher::dispatched`], [`Dispatcher::enqueue`] (still waiting) or
    /// [`Dispatcher::withdraw`] (no longer waiting). Without a report, the queue's rows are read again after a second.
    fn offer(&self, ready: Ready, slot: Slot);

    /// Reports that a dispatch is lost. Each one is reported once, and the dispatcher then no longer tracks it.
    fn requeue(&self, token: Token, reason: UncertainReason);

    /// Requests the oldest stored rows of a lane that has no tasks left in memory. Reply with
    /// [`Dispatcher::refill_lanes`]; until then the queue stops at that lane's turn.
    fn refill(&self, request: Refill);

    /// True if the execution belongs to this shard. Runs under the dispatcher's lock, so it must not call the
    /// dispatcher.
    fn owns(&self, execution_id: &str) -> bool;
}

/// A request for the first `size` rows of a lane.
#[derive(Clone, Debug)]
pub(crate) struct Refill {
    pub queue: Queue,
    pub lane: Lane,
    pub size: usize,
}

/// The first rows of a lane.
#[derive(Debug)]
pub(crate) struct LaneRows {
    pub lane: Lane,
    pub rows: Vec<Ready>,
    /// True if further rows follow.
    pub more: bool,
}

/// A dispatch in flight, as recorded in a shard's rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InFlightTask {
    pub token: Token,
    pub worker_id: String,
    pub session: String,
    /// True if the worker should stop the task, because a block that encloses its step is closing.
    pub stop: bool,
}

/// A token as listed by a worker.
#[derive(Debug)]
struct ListedToken {
    text: String,
    /// `None` if the text is malformed.
    token: Option<Token>,
}

/// The task dispatcher of a node. Clones share the state.
#[derive(Clone)]
pub(crate) struct Dispatcher(Arc<Mutex<State>>);

impl fmt::Debug for Dispatcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Dispatcher")
    }
}

/// Calls from shard leaders. Each shard makes these calls in commit order.
impl Dispatcher {
    pub(crate) fn new(settings: DispatcherSettings) -> Self {
        let settings = DispatcherSettings { window_max: settings.window_max.max(1), ..settings };
        Self(Arc::new(Mutex::new(State::new(settings))))
    }

    /// Adds a shard that this node now leads. Report its waiting units with [`refill_lanes`](Self::refill_lanes) or
    /// [`enqueue`](Self::enqueue), and its dispatches with one [`restore_in_flight`](Self::restore_in_flight).
    pub(crate) fn lead(&self, shard: ShardId, handle: Arc<dyn ShardHandle>) {
        self.with(|state| {
            state.resign(shard);
            state.shards.insert(shard, state::LedShard { handle, restored: false });
        });
    }

    /// Removes a shard that this node no longer leads. The shard still receives messages that are already queued.
    pub(crate) fn resign(&self, shard: ShardId) {
        self.with(|state| state.resign(shard));
    }

    /// Reserves a slot before the commit that makes a unit ready, so that the dispatch shares that commit. Returns
    /// `None` if no slot is idle or the unit would pass a waiting one.
    pub(crate) fn try_take(&self, queue: &Queue, order: &Order, attempt: u32) -> Option<Slot> {
        let grant = self.with(|state| state.try_take(queue, order, attempt))?;
        Some(Slot::new(self.clone(), grant))
    }

    /// Queues a ready unit after its commit.
    pub(crate) fn enqueue(&self, shard: ShardId, ready: Ready) {
        self.with(|state| {
            if state.shards.contains_key(&shard) {
                let id = state.queues.open(&ready.queue);
                let (place, size) = (ready.position(), state.window_size(id, shard));
                state.window(id, (shard, place.order.lane), |window| window.enqueue(place, ready.attempt, size));
                state.serve_queue(id);
            }
        });
    }

    /// Removes a unit from its queue.
    pub(crate) fn withdraw(&self, shard: ShardId, queue: &Queue, order: &Order, unit: &UnitRef) {
        let place = QueuePosition { order: *order, unit: unit.clone() };
        self.with(|state| {
            let window_max = state.settings.window_max;
            state.window_of(queue, (shard, order.lane), |window| window.withdraw(&place, window_max));
        });
    }

    /// Discards the units of these lanes in memory, so that their rows are read again.
    pub(crate) fn reread(&self, shard: ShardId, queue: &Queue, lanes: impl IntoIterator<Item = Lane>) {
        self.with(|state| {
            let id = state.queues.open(queue);
            lanes.into_iter().for_each(|lane| _ = state.window(id, (shard, lane), window::Window::invalidate));
            state.queues.remove_if_unused(id);
        });
    }

    /// The number of rows to read for each lane, if a shard's queue has this many.
    pub(crate) fn window_size(&self, lanes: usize) -> usize {
        window::size(self.lock().settings.window_max, lanes)
    }

    /// Supplies the oldest rows of lanes, on request or after an election.
    pub(crate) fn refill_lanes(&self, shard: ShardId, queue: &Queue, lanes: Vec<LaneRows>) {
        self.with(|state| {
            let (id, window_max) = (state.queues.open(queue), state.settings.window_max);
            for LaneRows { lane, rows, more } in lanes {
                state.window(id, (shard, lane), |window| window.refilled(rows, more, window_max));
            }
            state.serve_queue(id);
            state.queues.remove_if_unused(id);
        });
    }

    /// Delivers a task through its slot after the dispatch is committed.
    pub(crate) fn dispatched(&self, shard: ShardId, slot: Slot, task: api::Task) {
        let ticket = slot.consume();
        let now = Instant::now();
        self.with(|state| state.deliver(shard, ticket, task, now));
    }

    /// Restores all dispatches of a shard that this node has begun to lead. Call it once, even if there are none,
    /// before dispatching anything. Afterwards, any unknown token of this shard is treated as ended.
    pub(crate) fn restore_in_flight(&self, shard: ShardId, held: Vec<InFlightTask>, now: Instant) {
        self.with(|state| state.restore_in_flight(shard, held, now));
    }

    /// Stops tracking a finished dispatch.
    pub(crate) fn settled(&self, shard: ShardId, token: &Token) {
        self.with(|state| {
            if state.in_flight.get(token).is_some_and(|dispatch| dispatch.shard.is_none_or(|of| of == shard)) {
                state.forget(token);
            }
        });
    }

    /// Tells the worker to stop a task: on its stream now, and in reply to each heartbeat that lists the token. Call
    /// this before [`settled`](Self::settled), which forgets which session holds the task.
    pub(crate) fn cancel(&self, shard: ShardId, token: &Token) {
        self.with(|state| {
            if state.in_flight.get(token).is_some_and(|dispatch| dispatch.shard == Some(shard)) {
                state.stop(token);
            }
        });
    }

    /// True if a session holds the token or is still expected to report it.
    #[cfg(test)]
    pub(crate) fn is_in_flight(&self, token: &Token) -> bool {
        self.lock().in_flight.contains_key(token)
    }

    pub(crate) fn session_timeout(&self) -> Duration {
        self.lock().settings.session_timeout
    }

    // ---- the lock

    fn lock(&self) -> MutexGuard<'_, State> {
        // Ignore poisoning: a panic under the lock is a dispatcher bug, but this is soft state, so the node keeps
        // running.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the state, then flushes the outbox unless a flush is already running. This keeps messages in order and
    /// prevents recursion when a slot is dropped during its offer.
    fn with<R>(&self, change: impl FnOnce(&mut State) -> R) -> R {
        let mut state = self.lock();
        let result = change(&mut state);
        if state.matching.is_some() {
            // Almost any change can affect the report to the matcher.
            state.note_demand();
        }
        if !state.outbox.is_empty() && !state.flushing {
            state.flushing = true;
            let mut telling = OutboxFlush { dispatcher: self, messages: std::mem::take(&mut state.outbox) };
            drop(state);
            telling.run();
        }
        result
    }
}

struct OutboxFlush<'d> {
    dispatcher: &'d Dispatcher,
    messages: VecDeque<Message>,
}

impl OutboxFlush<'_> {
    fn run(&mut self) {
        while let Some(message) = self.next() {
            match message {
                Message::Offer(handle, ready, grant) => handle.offer(ready, Slot::new(self.dispatcher.clone(), grant)),
                Message::Requeue(handle, token, reason) => handle.requeue(token, reason),
                Message::Refill(handle, request) => handle.refill(request),
                Message::DropHandle(handle) => drop(handle),
                Message::Fetch(peers, node, session, grants) => {
                    let slots = grants.into_iter().map(|grant| Slot::new(self.dispatcher.clone(), grant)).collect();
                    peers.fetch(node, session, slots);
                }
                Message::RequeueRemote(peers, token, reason, claimant) => peers.requeue(token, reason, claimant),
                Message::StopRemote(peers, home, session, token) => peers.stop(home, session, token),
                Message::Demand(peers) => peers.demand(),
            }
        }
    }

    fn next(&mut self) -> Option<Message> {
        if self.messages.is_empty() {
            let mut state = self.dispatcher.lock();
            self.messages = std::mem::take(&mut state.outbox);
            // Clear `flushing` under the lock that found the outbox empty, so that the next caller flushes again.
            state.flushing = !self.messages.is_empty();
        }
        self.messages.pop_front()
    }
}

impl Drop for OutboxFlush<'_> {
    /// Returns unsent messages to the outbox, for the next caller to send. Messages are left unsent only if a call to a
    /// shard or peer handle panicked.
    fn drop(&mut self) {
        if !self.messages.is_empty() {
            let mut state = self.dispatcher.lock();
            self.messages.append(&mut state.outbox);
            state.outbox = std::mem::take(&mut self.messages);
            state.flushing = false;
        }
    }
}

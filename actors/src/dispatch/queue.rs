//! One task queue, merged across the shards that this node leads, and the worker sessions that serve it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;

use orbit_raft::NodeId;
use workflow::event::Queue;

use super::failures::FailingSessions;
use super::session::SessionNo;
use super::spread::Spread;
use super::window::{Front, Window};
use crate::id::ShardId;
use crate::storage::Order;
use crate::storage::lanes::Lane;
use crate::storage::task_order::QueuePosition;

/// Identifies a queue. Reused after the queue is removed.
pub(super) type QueueId = usize;

/// Identifies a window of a queue.
pub(super) type WindowId = (ShardId, Lane);

/// The first entry of a window, after its priority and lane. `None` is only used as a bound.
type FrontEntry = (u8, Lane, Option<(QueuePosition, Front, ShardId)>);

#[derive(Debug, Default)]
pub(super) struct TaskQueue {
    windows: BTreeMap<ShardId, BTreeMap<Lane, Window>>,
    /// The first entry of each window (the waiting tasks of a shard and lane in memory). An entry that stands for rows
    /// not yet read from disk blocks the queue when it is next.
    fronts: BTreeSet<FrontEntry>,
    /// Round-robin cursors: the lane served last at each priority.
    served_lanes: BTreeMap<u8, Lane>,
    /// Sessions that may have an idle slot. A busy session is removed lazily and added again when it has an idle slot,
    /// so a session with many queues need not update every queue for each task.
    maybe_idle: BTreeSet<SessionNo>,
    /// Round-robin cursor: the session served last.
    served: SessionNo,
    /// The number of sessions that serve this queue.
    pub(super) sessions: usize,
    /// The number of the last slot that went to this queue, on this node (`None`) and on each peer.
    pub(super) turns: BTreeMap<Option<NodeId>, u64>,
    pub(super) failing: FailingSessions,
    pub(super) spread: Option<Spread>,
    /// The end of the last spread, if it left tasks.
    pub(super) unfetched_at: Option<tokio::time::Instant>,
    /// True if the last result came soon after its dispatch.
    pub(super) has_short_tasks: bool,
}

/// The task that a queue dispatches next.
#[derive(Clone, Copy, Debug)]
pub(super) struct Head<'a> {
    pub(super) place: &'a QueuePosition,
    pub(super) window: WindowId,
    pub(super) attempt: u32,
    /// The highest lane in which tasks of its priority wait.
    last_lane: Lane,
}

impl Head<'_> {
    /// The order by which the queue competes with others. Its lane is 0 only if no other lane has a task.
    pub(super) fn rank(&self) -> Order {
        Order { lane: self.last_lane, ..self.place.order }
    }
}

fn front_entry(window: &Window, (shard, lane): WindowId) -> Option<FrontEntry> {
    window.front().map(|(place, front)| (place.order.priority, lane, Some((place, front, shard))))
}

impl TaskQueue {
    /// Reads or changes a window, and removes the window if it is empty afterwards.
    pub(super) fn window<R>(&mut self, shard: ShardId, lane: Lane, change: impl FnOnce(&mut Window) -> R) -> R {
        let lanes = self.windows.entry(shard).or_default();
        let window = lanes.entry(lane).or_default();
        if let Some(entry) = front_entry(window, (shard, lane)) {
            self.fronts.remove(&entry);
        }
        let result = change(window);
        self.fronts.extend(front_entry(window, (shard, lane)));
        if window.is_empty() {
            lanes.remove(&lane);
        }
        if lanes.is_empty() {
            self.windows.remove(&shard);
        }
        result
    }

    /// The number of a shard's lanes that have a window.
    pub(super) fn lanes(&self, shard: ShardId) -> usize {
        self.windows.get(&shard).map_or(0, BTreeMap::len)
    }

    /// Removes a shard's windows.
    pub(super) fn close(&mut self, shard: ShardId) {
        for (lane, window) in self.windows.remove(&shard).unwrap_or_default() {
            front_entry(&window, (shard, lane)).iter().for_each(|entry| _ = self.fronts.remove(entry));
        }
    }

    /// The oldest task of the next open lane at the best priority, if it can be dispatched now.
    pub(super) fn head(&self, is_open: impl Fn(Lane) -> bool) -> Option<Head<'_>> {
        let first = self.fronts.iter().find(|(_, lane, _)| is_open(*lane))?;
        let (priority, end) = (first.0, (first.0, Lane::MAX, None));
        let last_lane = self.fronts.range(..&end).next_back()?.1;
        let after = self.served_lanes.get(&priority).filter(|served| **served < last_lane);
        let next = after.and_then(|served| {
            self.fronts.range((priority, served + 1, None)..end).find(|(_, lane, _)| is_open(*lane))
        });
        let (_, lane, Some((place, Front::Unit, shard))) = next.unwrap_or(first) else { return None };
        let attempt = self.windows.get(shard)?.get(lane)?.first_attempt()?;
        Some(Head { place, window: (*shard, *lane), attempt, last_lane })
    }

    /// The number of waiting units in memory.
    pub(super) fn waiting(&self) -> usize {
        self.windows.values().flat_map(BTreeMap::values).map(Window::waiting).sum()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.fronts.is_empty()
    }

    /// True if a task of this order would pass a waiting task: one of a better priority, of another lane, or of its own
    /// lane and at least as old.
    pub(super) fn has_precedent(&self, order: &Order, is_open: impl Fn(Lane) -> bool) -> bool {
        let ahead = self.fronts.iter().take_while(|(priority, ..)| *priority <= order.priority);
        ahead.filter(|(_, lane, _)| is_open(*lane)).any(|(_, lane, front)| {
            *lane != order.lane || front.as_ref().is_some_and(|(place, ..)| place.order <= *order)
        })
    }

    pub(super) fn is_unused(&self) -> bool {
        self.sessions == 0 && self.windows.is_empty()
    }

    /// Moves the cursors past a task that got a slot. `turn` is the number of that slot.
    pub(super) fn record_dispatch(&mut self, order: &Order, session: SessionNo, turn: u64) {
        self.served_lanes.insert(order.priority, order.lane);
        self.turns.insert(None, turn);
        self.served = session;
    }

    /// The next session that may have an idle slot, round-robin.
    pub(super) fn next_session(&self) -> Option<SessionNo> {
        let after = self.maybe_idle.range((Bound::Excluded(self.served), Bound::Unbounded)).next();
        after.or_else(|| self.maybe_idle.first()).copied()
    }

    pub(super) fn served(&mut self, session: SessionNo) {
        self.served = session;
    }

    pub(super) fn mark_idle(&mut self, session: SessionNo) {
        self.maybe_idle.insert(session);
    }

    pub(super) fn mark_busy(&mut self, session: SessionNo) {
        self.maybe_idle.remove(&session);
    }
}

/// All task queues of a node.
#[derive(Debug, Default)]
pub(super) struct TaskQueues {
    by_queue: HashMap<Queue, QueueId>,
    queues: Vec<Option<(Queue, TaskQueue)>>,
    free: Vec<QueueId>,
}

impl TaskQueues {
    pub(super) fn find(&self, queue: &Queue) -> Option<QueueId> {
        self.by_queue.get(queue).copied()
    }

    /// Finds or creates a queue.
    pub(super) fn open(&mut self, queue: &Queue) -> QueueId {
        if let Some(id) = self.find(queue) {
            return id;
        }
        let id = self.free.pop().unwrap_or_else(|| {
            self.queues.push(None);
            self.queues.len() - 1
        });
        self.queues[id] = Some((queue.clone(), TaskQueue::default()));
        self.by_queue.insert(queue.clone(), id);
        id
    }

    pub(super) fn get(&self, id: QueueId) -> Option<&TaskQueue> {
        self.queues.get(id)?.as_ref().map(|(_, queue)| queue)
    }

    pub(super) fn get_mut(&mut self, id: QueueId) -> Option<&mut TaskQueue> {
        self.queues.get_mut(id)?.as_mut().map(|(_, queue)| queue)
    }

    pub(super) fn queue(&self, id: QueueId) -> Option<&Queue> {
        self.queues.get(id)?.as_ref().map(|(queue, _)| queue)
    }

    pub(super) fn ids(&self) -> Vec<QueueId> {
        self.by_queue.values().copied().collect()
    }

    /// Removes a queue that has no sessions or windows.
    pub(super) fn remove_if_unused(&mut self, id: QueueId) {
        if self.get(id).is_some_and(TaskQueue::is_unused)
            && let Some((queue, _)) = self.queues[id].take()
        {
            self.by_queue.remove(&queue);
            self.free.push(id);
        }
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.by_queue.len()
    }
}

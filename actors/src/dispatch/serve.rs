//! Matches idle slots with waiting tasks. The invariant is: **no slot is idle while a task waits that it may take.**
//! Every change that could break it ends by calling [`State::serve_queue`] or [`State::serve_session`].

use workflow::event::Queue;

use super::queue::{Head, QueueId, WindowId};
use super::session::SessionNo;
use super::state::{Grant, Message, Offer, State};
use crate::storage::lanes::{Lane, host_of};
use crate::storage::{Order, Ready};

impl State {
    /// Offers idle slots to the next tasks of a queue, until there are no more slots or no more tasks.
    pub(super) fn serve_queue(&mut self, queue: QueueId) {
        while let Some(attempt) = self.head(queue).map(|head| head.attempt) {
            let Some(session) = self.session_for(queue, attempt) else { return self.note_demand() };
            self.offer(queue, session);
        }
    }

    /// Offers the idle slots of a session to the next tasks of all its queues.
    pub(super) fn serve_session(&mut self, no: SessionNo) {
        while self.sessions.get(no).is_some_and(|session| session.idle > 0) {
            if self.hold_slot(no) {
                continue;
            }
            match self.next_source(no) {
                Some((Some(node), queue, _)) => self.serve_one_remote(no, node, queue),
                Some((None, queue, _)) => {
                    self.offer(queue, no);
                    // Other sessions may have had to pass over that task.
                    if self.queues.get(queue).is_some_and(|queue| queue.is_selective()) {
                        self.serve_queue(queue);
                    }
                }
                None => return,
            }
        }
    }

    /// The task that a queue dispatches next, if it can be dispatched now.
    pub(super) fn head(&self, id: QueueId) -> Option<Head<'_>> {
        self.queues.get(id)?.head(|lane| self.is_open(id, lane))
    }

    fn is_built_in(&self, id: QueueId) -> bool {
        self.queues.queue(id).is_some_and(|queue| queue.version.is_none())
    }

    fn is_open(&self, id: QueueId, lane: Lane) -> bool {
        !self.is_built_in(id) || self.has_room_for(lane)
    }

    fn offer(&mut self, task_queue: QueueId, session: SessionNo) {
        // Choose the task first, because the choice depends on the number of idle slots.
        let window = self.head(task_queue).map(|head| head.window);
        if let Some((window, grant)) = window.and_then(|window| Some((window, self.reserve(session)?))) {
            self.offer_window(task_queue, window, session, grant);
        }
    }

    /// Offers a slot that is already reserved to the next task of a queue. Returns the slot if there is no task.
    pub(super) fn offer_reserved(&mut self, task_queue: QueueId, session: SessionNo, grant: Grant) -> Option<Grant> {
        let Some(window) = self.head(task_queue).map(|head| head.window) else { return Some(grant) };
        self.offer_window(task_queue, window, session, grant);
        None
    }

    /// Removes the first task of a window, which must have one, and offers it the slot.
    fn offer_window(&mut self, id: QueueId, window: WindowId, session: SessionNo, grant: Grant) -> Option<()> {
        let (shard, number) = (window.0, self.next_id());
        let (place, attempt) = self.window(id, window, |window| window.pop(number))??;
        let (handle, queue) = (self.shards.get(&shard)?.handle.clone(), self.queues.queue(id)?.clone());
        self.assign(&grant, session, id, &place.order);
        let offer = Offer { shard, queue: queue.clone(), place: place.clone(), number };
        self.reserved.get_mut(&grant.ticket)?.offered = Some(offer);
        let ready = Ready { queue, order: place.order, unit: place.unit, attempt };
        self.outbox.push_back(Message::Offer(handle, ready, grant));
        Some(())
    }

    /// Reserves a slot for a task that is about to become ready, unless it would pass a waiting task.
    pub(super) fn try_take(&mut self, queue: &Queue, order: &Order, attempt: u32) -> Option<Grant> {
        let id = self.queues.find(queue)?;
        if !self.is_open(id, order.lane) || self.queues.get(id)?.has_precedent(order, |lane| self.is_open(id, lane)) {
            return None;
        }
        self.spread_long_task(id);
        let session = self.session_for(id, attempt)?;
        let grant = self.reserve(session)?;
        self.assign(&grant, session, id, order);
        self.serve_queue(id);
        Some(grant)
    }

    /// Records that a reserved slot goes to a task of this node.
    fn assign(&mut self, grant: &Grant, session: SessionNo, id: QueueId, order: &Order) {
        let host = self.is_built_in(id).then(|| host_of(order.lane));
        host.into_iter().for_each(|host| self.begin_call(session, host));
        if let Some(reserved) = self.reserved.get_mut(&grant.ticket) {
            reserved.queue = Some(id);
            reserved.host = host;
            reserved.priority = Some(order.priority);
        }
        self.note_progress(id, session);
        let turn = self.next_id();
        if let Some(queue) = self.queues.get_mut(id) {
            queue.record_dispatch(order, session, turn);
            if let Some(spread) = &mut queue.spread {
                spread.take(session);
            }
        }
    }

    /// The next session that has an idle slot and may take this attempt of a task, round-robin.
    fn session_for(&mut self, id: QueueId, attempt: u32) -> Option<SessionNo> {
        let (mut first_skipped, mut failing) = (None, None);
        while let Some(no) = self.idle_session(id).filter(|no| first_skipped != Some(*no)) {
            let queue = self.queues.get_mut(id)?;
            if queue.allows(no, attempt) {
                if !queue.avoids(no, attempt) {
                    return Some(no);
                }
                failing.get_or_insert(no);
            }
            first_skipped.get_or_insert(no);
            queue.served(no);
        }
        failing
    }
}

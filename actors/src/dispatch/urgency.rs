//! Keeps the slot of an urgent task for the step that follows it.
//!
//! A slot that comes with a result is usually offered first, so that the next dispatch shares the result's commit. But
//! a waiting task would take it before the next step is ready. So if the finished task is more urgent than those that
//! wait, its slot is offered after the commit.

use orbit_raft::NodeId;
use workflow::command::Token;

use super::queue::QueueId;
use super::session::SessionNo;
use super::state::{Grant, State};
use super::{Connection, Dispatcher};

impl State {
    /// The priority of the next task that waits in a queue of a peer.
    pub(super) fn priority_on(&self, node: NodeId, queue: QueueId) -> Option<u8> {
        let mut demands = self.demands.of(self.queues.queue(queue)?);
        demands.find(|(_, peer)| *peer == node).map(|(rank, _)| rank.priority)
    }

    /// Reserves a slot for a task of a peer, which probably has this priority.
    pub(super) fn reserve_for_peer(&mut self, no: SessionNo, priority: Option<u8>) -> Option<Grant> {
        let grant = self.reserve(no)?;
        self.reserved.get_mut(&grant.ticket)?.priority = priority;
        Some(grant)
    }

    fn outranks_backlog(&self, token: &Token) -> bool {
        let Some(dispatch) = self.in_flight.get(token) else { return false };
        let sources = self.local_sources(dispatch.holder).chain(self.peer_sources(dispatch.holder));
        let waiting = sources.map(|source| source.rank.priority).min();
        dispatch.priority.zip(waiting).is_some_and(|(own, waiting)| own < waiting)
    }
}

impl Dispatcher {
    /// True if the slots that come with this task's result must wait for its commit.
    pub(crate) fn outranks_backlog(&self, token: &Token) -> bool {
        self.lock().outranks_backlog(token)
    }
}

impl Connection {
    /// True if the slot of this task must be offered only after its result is committed.
    #[doc(hidden)]
    #[must_use]
    pub fn outranks_backlog(&self, token: &str) -> bool {
        let state = self.dispatcher.lock();
        let has_backlog = state
            .sessions
            .find(&self.session.worker_session_id)
            .is_some_and(|no| state.local_sources(no).chain(state.peer_sources(no)).next().is_some());
        has_backlog && token.parse().is_ok_and(|token| state.outranks_backlog(&token))
    }
}

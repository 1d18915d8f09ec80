//! Dispatch across nodes, so that a worker that is connected to one node can run the tasks of shards that another node
//! leads.
//!
//! ```text
//!   node that leads the shard                         node that the worker is connected to
//!   a queue has no idle slot ─── demand ────────────▶ reserves an idle slot of a matching session,
//!   an offer for that session ◀───────── fetch ────── oldest demand first across all nodes
//!   the committed dispatch ──────── task ───────────▶ is delivered through the slot, like a local one
//! ```
//!
//! Every node knows the contracts of every session. Each node detects lost dispatches of its own shards, by the same
//! rules as for local workers. Failed deliveries and stream cancellations are forwarded, because only the worker's node
//! has the connection. In a large cluster, demand goes through the [`matcher`](super::matcher).

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::sync::Arc;

use orbit_raft::NodeId;
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::{Queue, UncertainReason};

use super::in_flight::{Dispatch, Unlisted};
use super::queue::QueueId;
use super::request::{Registration, parse_tokens};
use super::session::{Session, SessionNo, SessionState};
use super::state::{Grant, Message, State};
use super::{Dispatcher, Slot};
use crate::api::{self, Alive, Register, TaskVersion};
use crate::error::Result;
use crate::storage::Order;

/// Maximum queues per demand report. The remaining queues are reported once the first ones have been served.
const QUEUES_MAX: usize = 1_000;

/// The dispatcher's handle to other nodes. Implementations must not block: calls are synchronous and in order.
pub(crate) trait Peers: Send + Sync + fmt::Debug {
    /// Fetches tasks from a peer. Each slot is passed to [`Dispatcher::deliver_fetched`] or dropped.
    fn fetch(&self, node: NodeId, session: Arc<str>, slots: Vec<Slot>);

    /// Tells a remote leader that a dispatch was not received or its worker is gone. `claimant` is set if this node
    /// knows the token only from that worker's list. The report is then dropped unless the token was issued to it.
    fn requeue(&self, token: Token, reason: UncertainReason, claimant: Option<Arc<str>>);

    /// Cancels a task of a worker connected to another node.
    fn stop(&self, home: NodeId, session: Arc<str>, token: Token);

    /// Reports that local tasks are waiting for worker slots, or that the matcher may need a report. The implementation
    /// should call [`Dispatcher::demand`] or [`Dispatcher::next_report`] soon.
    fn demand(&self);
}

/// The waiting tasks of one queue, on a node that has no idle slot for them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Demand {
    pub queue: Queue,
    /// Lower bound of the number of waiting tasks.
    pub count: u32,
    /// The order of the next task. Its lane is 0 only if no task of that priority has a fairness key.
    pub oldest: Order,
}

/// Demand reported by peers.
#[derive(Debug, Default)]
pub(super) struct Demands(BTreeMap<NodeId, HashMap<Queue, Demand>>);

impl Demands {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The peers on which tasks wait in this queue, each with the rank of its next task.
    pub(super) fn of<'a>(&'a self, queue: &'a Queue) -> impl Iterator<Item = (Order, NodeId)> + 'a {
        self.0.iter().filter_map(move |(node, queues)| {
            queues.get(queue).filter(|demand| demand.count > 0).map(|demand| (demand.oldest, *node))
        })
    }

    /// The position of the oldest task that waits in this queue on a peer, and that peer's id.
    pub(super) fn oldest(&self, queue: &Queue) -> Option<(Order, NodeId)> {
        self.of(queue).min_by_key(|(order, node)| (order.urgency(), *node))
    }

    pub(super) fn take(&mut self, node: NodeId, queue: &Queue, count: u32) {
        if let Some(demand) = self.0.get_mut(&node).and_then(|queues| queues.get_mut(queue)) {
            demand.count = demand.count.saturating_sub(count);
        }
    }
}

impl Dispatcher {
    /// Enables dispatch across nodes.
    pub(crate) fn set_peers(&self, peers: Arc<dyn Peers>) {
        self.with(|state| state.peers = Some(peers));
    }

    /// Interval between worker heartbeats.
    pub(crate) fn heartbeat_interval(&self) -> std::time::Duration {
        self.lock().settings.heartbeat_interval
    }

    /// The tasks that wait for a slot on this node, by queue.
    pub(crate) fn demand(&self) -> Vec<Demand> {
        self.lock().demand()
    }

    /// Replaces a peer's reported demand.
    pub(crate) fn set_peer_demand(&self, node: NodeId, demands: Vec<Demand>) {
        self.with(|state| {
            let queues: Vec<_> = demands.iter().map(|demand| (demand.queue.clone(), demand.count)).collect();
            if demands.is_empty() {
                state.demands.0.remove(&node);
            } else {
                let by_queue = demands.into_iter().map(|demand| (demand.queue.clone(), demand));
                state.demands.0.insert(node, by_queue.collect());
            }
            for (queue, count) in queues {
                let fetched = state.fetch_with_idle_slots(node, &queue, count);
                state.demands.take(node, &queue, fetched);
            }
        });
    }

    /// Clears a peer's demand for the session's queues until its next report. Called when a fetch returned fewer tasks
    /// than requested.
    pub(crate) fn clear_peer_demand(&self, node: NodeId, session: &str) {
        self.with(|state| {
            let Some(session) = state.sessions.find(session).and_then(|no| state.sessions.get(no)) else { return };
            let Some(queues) = state.demands.0.get_mut(&node) else { return };
            for queue in session.queues.iter().filter_map(|task_queue| state.queues.queue(*task_queue)) {
                queues.remove(queue);
            }
        });
    }

    /// Reserves an idle slot of the session that holds `token`, to be sent along with the task's result to the shard
    /// leader `node`. Returns `None` if older tasks are waiting on a third node.
    pub(crate) fn lend_slot(&self, token: &Token, node: NodeId) -> Option<(Arc<str>, Slot)> {
        let (name, grant) = self.with(|state| {
            let Dispatch { holder: no, priority, .. } = *state.in_flight.get(token)?;
            let session = state.sessions.get(no).filter(|session| session.idle > 0 && !session.is_built_in())?;
            let name = session.name.clone();
            let queues = session.queues.iter().filter_map(|task_queue| state.queues.queue(*task_queue));
            let peers = queues.filter_map(|queue| state.demands.oldest(queue)).min();
            if peers.is_some_and(|(_, oldest_at)| oldest_at != node) {
                return None;
            }
            state.reserve_for_peer(no, priority).map(|grant| (name, grant))
        })?;
        Some((name, Slot::new(self.clone(), grant)))
    }

    /// Reserves a slot of a stream, to be sent along with a start. It is never a session's last idle slot, so that a
    /// leader that does not answer cannot hold up the tasks of others.
    pub(crate) fn lend_spare_slot(&self, queue: &Queue) -> Option<Slot> {
        let grant = self.with(|state| {
            let id = state.queues.find(queue)?;
            let no = state.own_idle_session(id)?;
            state.sessions.get(no).filter(|session| session.idle > 1 && session.stream.is_some())?;
            state.queues.get_mut(id)?.served(no);
            state.reserve(no)
        })?;
        Some(Slot::new(self.clone(), grant))
    }

    /// True if a worker that is connected to this node has an idle slot for a queue.
    pub(crate) fn has_own_idle_slot(&self, queue: &Queue) -> bool {
        self.with(|state| state.queues.find(queue).and_then(|id| state.own_idle_session(id))).is_some()
    }

    /// True if the free slots of a polling worker may be sent along with its result to the shard leader `node`.
    /// Otherwise the matcher must assign them, or another node has its turn.
    pub(crate) fn may_lend_slots(&self, session: &str, node: NodeId, now: Instant) -> Result<bool> {
        self.with(|state| {
            let no = state.touch_registered(session, now)?;
            match state.next_source(no) {
                _ if state.awaits_matcher(no) => return Ok(false),
                Some((peer, queue, true)) if peer == Some(node) => state.record_fetch(node, queue),
                Some((_, _, true)) => return Ok(false),
                _ => {}
            }
            Ok(true)
        })
    }

    /// Delivers a task that a peer dispatched. If this node has meanwhile become the shard's leader and declared the
    /// task lost, the task is dropped and the slot becomes idle.
    pub(crate) fn deliver_fetched(&self, slot: Slot, task: api::Task) {
        let (ticket, now) = (slot.consume(), Instant::now());
        self.with(|state| state.deliver_fetched(ticket, task, now));
    }

    /// Delivers tasks that a peer dispatched to a local session. Unused slots become idle again.
    pub(crate) fn deliver_all_fetched(&self, tasks: Vec<api::Task>, slots: Vec<Slot>) {
        let mut slots = slots.into_iter();
        for task in tasks {
            match slots.next() {
                Some(slot) => self.deliver_fetched(slot, task),
                // Drop the task. The peer requeues it once the session's token list omits it.
                None => tracing::error!("a peer dispatched a task that was not requested"),
            }
        }
    }

    /// Stops tracking a finished dispatch of a remotely led shard.
    pub(crate) fn settled_remotely(&self, token: &Token) {
        self.with(|state| {
            if state.in_flight.get(token).is_some_and(|dispatch| dispatch.shard.is_none()) {
                state.forget(token);
            }
        });
    }

    /// Registers a session whose worker is connected to a peer. If `from_worker` is true, the tokens are the worker's
    /// own complete list. Otherwise they are the tokens that the peer tracks.
    pub(crate) fn register_remote(
        &self,
        from: NodeId,
        request: Register,
        from_worker: bool,
        now: Instant,
    ) -> Result<Vec<String>> {
        let Some(name) = request.worker_session_id.clone() else { return Ok(Vec::new()) };
        if from_worker {
            let request = Registration::try_from(request)?;
            return self.with(|state| {
                let newer = state.recent_claims(&name, now);
                let (no, _, cancel) = state.register(request, now, || name)?;
                state.set_home(no, from);
                state.claim_again(no, newer, now);
                Ok(cancel)
            });
        }
        let tokens = parse_tokens(&request.tokens)?;
        self.with(|state| {
            let no = match state.sessions.find(&name).filter(|no| state.is_registered(*no)) {
                Some(no) => no,
                // Register the session if it is unknown, or known only by its tokens: it needs contracts to get tasks.
                // Its `slots` are the idle ones.
                None => state.register_only(Register { slots: None, ..request }.try_into()?, now, || name)?.0,
            };
            state.set_home(no, from);
            state.update_last_seen(no, now);
            for listed in tokens {
                if let Some(token) = listed.token {
                    state.claim(no, &Arc::new(token), now);
                }
            }
            Ok(Vec::new())
        })
    }

    /// Handles a heartbeat and token list relayed by a peer. `now` is the time of the list.
    pub(crate) fn remote_heartbeat(
        &self,
        from: NodeId,
        session: &str,
        tokens: Option<&[String]>,
        now: Instant,
    ) -> Result<Alive> {
        let tokens = tokens.map(parse_tokens).transpose()?;
        self.with(|state| {
            state.reject_built_in(session)?;
            let no = state.touch_registered(session, now)?;
            state.set_home(no, from);
            let newer = state.recent_claims(session, now);
            let alive = state.heartbeat(session, tokens, Unlisted::Relayed, now)?;
            state.claim_again(no, newer, now);
            Ok(alive)
        })
    }

    /// Records a peer's report of live sessions. Returns the sessions that the peer must send in full: their contracts
    /// are unknown, or their tokens are stale because the peer did not respond earlier.
    pub(crate) fn touch_remote(&self, from: NodeId, sessions: &[String], now: Instant) -> Vec<String> {
        self.with(|state| {
            let mut unknown = Vec::new();
            for name in sessions {
                let no = state.sessions.find(name).filter(|no| state.is_registered(*no));
                let Some(session) = no.and_then(|no| state.sessions.get_mut(no)) else {
                    unknown.push(name.clone());
                    continue;
                };
                session.home = Some(from);
                session.last_seen = session.last_seen.max(now);
                if session.stale {
                    unknown.push(name.clone());
                }
            }
            unknown
        })
    }

    /// Sessions that contacted this node directly since `since`, with their known tokens.
    pub(crate) fn local_sessions(&self, since: Instant) -> Vec<Register> {
        let state = self.lock();
        let here = |session: &&Session| session.contacted.is_some_and(|at| at >= since) && !session.is_built_in();
        state.sessions.all().filter(here).map(registration).collect()
    }

    /// The sorted ids of the sessions that contacted this node directly within the given time.
    pub(crate) fn local_session_ids(&self, within: std::time::Duration, now: Instant) -> Vec<String> {
        let here = |session: &&Session| session.has_called_within(within, now) && !session.is_built_in();
        let mut ids: Vec<_> = self.lock().sessions.all().filter(here).map(|session| session.name.to_string()).collect();
        ids.sort_unstable();
        ids
    }

    /// The registration of one worker session.
    pub(crate) fn registration(&self, name: &str) -> Option<Register> {
        let state = self.lock();
        let session = state.sessions.find(name).and_then(|no| state.sessions.get(no));
        session.filter(|session| session.state == SessionState::Registered && !session.is_built_in()).map(registration)
    }

    /// Marks the tokens of an unreachable peer's sessions as stale until they are reported again.
    pub(crate) fn mark_unreachable(&self, node: NodeId) {
        self.with(|state| {
            for session in state.sessions.all_mut().filter(|session| session.home == Some(node)) {
                session.stale = true;
            }
            state.demands.0.remove(&node);
        });
    }

    /// Relays a remote leader's cancellation to a locally connected worker.
    pub(crate) fn stop_local(&self, session: &str, token: &Token) {
        self.with(|state| {
            if let Some(no) = state.sessions.find(session) {
                state.send_cancel(no, token);
            }
        });
    }
}

/// A session's registration and tokens. Tokens that this node rejected as dead are included, because they may be live
/// if this node was deposed without knowing it.
fn registration(session: &Session) -> Register {
    let tokens = session.in_flight.iter().chain(session.rejected.values().flatten());
    Register {
        worker_id: session.worker_id.to_string(),
        runtime: session.runtime.clone(),
        sdk: session.sdk.clone(),
        contracts: session.contracts.iter().map(TaskVersion::clone).collect(),
        slots: u32::try_from(session.idle).ok(),
        tokens: tokens.map(|token| token.to_string()).collect(),
        worker_session_id: Some(session.name.to_string()),
    }
}

impl State {
    pub(super) fn demand(&mut self) -> Vec<Demand> {
        self.demand_notified = false;
        let demand = |id| {
            let task_queue = self.queues.get(id)?;
            let oldest = self.head(id)?.rank();
            let queue = self.queues.queue(id)?.clone();
            Some(Demand { queue, count: u32::try_from(task_queue.waiting()).unwrap_or(u32::MAX), oldest })
        };
        let mut demand: Vec<_> = self.queues.ids().into_iter().filter_map(demand).collect();
        demand.sort_by(|a, b| (a.oldest.urgency(), &a.queue).cmp(&(b.oldest.urgency(), &b.queue)));
        demand.truncate(QUEUES_MAX);
        demand
    }

    fn is_registered(&self, no: SessionNo) -> bool {
        self.sessions.get(no).is_some_and(|session| session.state == SessionState::Registered)
    }

    /// Records the peer that reported the session. The session may also be connected to this node.
    fn set_home(&mut self, no: SessionNo, node: NodeId) {
        if let Some(session) = self.sessions.get_mut(no) {
            session.home = Some(node);
            session.stale = false;
        }
    }

    /// Tokens that the worker recently reported directly to this node, for shards that other nodes lead. A token list
    /// relayed by a peer may be older than this report, even if it arrives later.
    fn recent_claims(&self, name: &str, now: Instant) -> Vec<Arc<Token>> {
        let session = self.sessions.find(name).and_then(|no| self.sessions.get(no));
        let session = session.filter(|session| session.has_called_within(self.settings.heartbeat_interval, now));
        let held = session.into_iter().flat_map(|session| &session.in_flight);
        held.filter(|token| self.in_flight.get(*token).is_some_and(Dispatch::is_claim)).cloned().collect()
    }

    fn claim_again(&mut self, no: SessionNo, tokens: Vec<Arc<Token>>, now: Instant) {
        for token in tokens {
            if !self.in_flight.contains_key(&token) {
                self.claim(no, &token, now);
            }
        }
    }

    fn update_last_seen(&mut self, no: SessionNo, now: Instant) {
        if let Some(session) = self.sessions.get_mut(no) {
            session.last_seen = session.last_seen.max(now);
        }
    }

    /// True if the session's next idle slot was lent by a peer. Such a slot is never passed on to a third node: the
    /// worker's node may be unable to reach the third node, and the task's result and heartbeats would then never
    /// arrive.
    pub(super) fn next_slot_is_lent(&self, no: SessionNo) -> bool {
        let channel = self.sessions.get(no).and_then(|session| self.channels.get(session.idle_channels.first()?));
        channel.is_some_and(|channel| channel.lent)
    }

    /// The next session whose idle slot for this queue is not lent, round-robin.
    fn own_idle_session(&mut self, id: QueueId) -> Option<SessionNo> {
        let mut skipped = BTreeSet::new();
        while let Some(no) = self.idle_session(id).filter(|no| !skipped.contains(no)) {
            if !self.next_slot_is_lent(no) {
                return Some(no);
            }
            skipped.insert(no);
            self.queues.get_mut(id)?.served(no);
        }
        None
    }

    /// Reserves idle slots for up to `count` tasks of a peer's queue, and fetches those tasks. Returns their number.
    pub(super) fn fetch_with_idle_slots(&mut self, node: NodeId, queue: &Queue, count: u32) -> u32 {
        let Some(task_queue) = self.queues.find(queue) else { return 0 };
        let mut slots: BTreeMap<SessionNo, Vec<Grant>> = BTreeMap::new();
        let mut fetched = 0;
        while fetched < count {
            let Some(no) = self.own_idle_session(task_queue) else { break };
            if let Some(task_queue) = self.queues.get_mut(task_queue) {
                task_queue.served(no);
            }
            let Some(grant) = self.reserve_for_peer(no, self.priority_on(node, task_queue)) else { break };
            fetched += 1;
            slots.entry(no).or_default().push(grant);
        }
        for (no, grants) in slots {
            self.fetch(node, no, grants);
        }
        fetched
    }

    /// Reserves one slot of a session for a task that waits on another node, and fetches that task.
    pub(super) fn serve_one_remote(&mut self, no: SessionNo, node: NodeId, queue: QueueId) {
        let priority = self.priority_on(node, queue);
        self.record_fetch(node, queue);
        if let Some(grant) = self.reserve_for_peer(no, priority) {
            self.fetch(node, no, vec![grant]);
        }
    }

    pub(super) fn fetch(&mut self, node: NodeId, no: SessionNo, grants: Vec<Grant>) {
        let name = self.sessions.get(no).map(|session| session.name.clone());
        if let (Some(peers), Some(name)) = (self.peers.clone(), name) {
            self.outbox.push_back(Message::Fetch(peers, node, name, grants));
        }
    }

    /// Notifies [`Peers`] that local tasks are waiting for slots, unless a notification is already pending.
    pub(super) fn note_demand(&mut self) {
        if let Some(peers) = self.peers.clone().filter(|_| !self.demand_notified) {
            self.demand_notified = true;
            self.outbox.push_back(Message::Demand(peers));
        }
    }

    /// Reports a lost dispatch to its remote leader. Session timeouts are not reported: the leader may still hear from
    /// the worker by another path, and detects timeouts itself.
    pub(super) fn requeue_remote(&mut self, token: Token, reason: UncertainReason, claimant: Option<Arc<str>>) {
        if reason == UncertainReason::WorkerLost {
            return;
        }
        let led_here = self.shards.values().any(|lead| lead.handle.owns(&token.execution_id));
        if let Some(peers) = self.peers.clone().filter(|_| !led_here) {
            self.outbox.push_back(Message::RequeueRemote(peers, token, reason, claimant));
        }
    }

    /// Sends a cancellation to the worker's node.
    pub(super) fn stop_remote(&mut self, no: SessionNo, token: &Token) {
        let Some(session) = self.sessions.get(no).filter(|session| session.stream.is_none()) else { return };
        if let (Some(home), Some(peers)) = (session.home, self.peers.clone()) {
            let name = session.name.clone();
            self.outbox.push_back(Message::StopRemote(peers, home, name, token.clone()));
        }
    }

    /// Registers a session and leaves its tokens unchanged.
    pub(super) fn register_only(
        &mut self,
        request: Registration,
        now: Instant,
        name: impl FnOnce() -> String,
    ) -> Result<(SessionNo, Vec<String>)> {
        let request = Registration { tokens: Vec::new(), ..request };
        self.register_with(request, Unlisted::Unknown, now, name).map(|(no, _, cancel)| (no, cancel))
    }
}

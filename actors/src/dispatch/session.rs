//! A worker's session, and the slots it offers.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::NodeId;
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;
use workflow::command::Token;
use workflow::internal::CollectTree;

use super::failures::RecentResults;
use super::matcher::QueueKey;
use super::queue::QueueId;
use super::request::BUILT_IN_WORKER;
use crate::api::{Delivery, Task, TaskVersion};
use crate::id::ShardId;

/// Identifies a session on this node. Never reused.
pub(super) type SessionNo = u64;

/// Identifies a worker channel. Never reused.
pub(super) type ChannelId = u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SessionState {
    /// A shard's in-flight rows name the session, but the session has not reported yet.
    Expected,
    /// The session has listed its tokens, but its contracts are unknown.
    Resumed,
    /// The session's contracts are known, so it can take tasks.
    Registered,
}

#[derive(Debug)]
pub(super) struct Session {
    /// The session's public id.
    pub(super) name: Arc<str>,
    pub(super) worker_id: Arc<str>,
    pub(super) runtime: String,
    pub(super) sdk: Option<String>,
    /// Size of the last task, used to predict how many tasks fit into the next poll.
    pub(super) last_task_bytes: usize,
    pub(super) contracts: Vec<TaskVersion>,
    pub(super) state: SessionState,
    /// Time of the session's last activity on any node.
    pub(super) last_seen: Instant,
    /// Time of the session's last direct contact with this node.
    pub(super) contacted: Option<Instant>,
    /// The peer that the worker was last known to be connected to.
    pub(super) home: Option<NodeId>,
    /// True if the session's token list may be out of date, for example because its `home` peer is unreachable.
    pub(super) stale: bool,
    /// Tokens that the worker listed but this node considers dead, by shard. They are kept because a deposed leader
    /// wrongly considers its successor's tokens dead.
    pub(super) rejected: BTreeMap<ShardId, Vec<Arc<Token>>>,
    /// The queues that the session serves.
    pub(super) queues: Vec<QueueId>,
    /// The hashes of those queues, sorted.
    pub(super) queue_keys: Arc<[QueueKey]>,
    /// The queues that have marked this session as busy.
    pub(super) busy_queues: Vec<QueueId>,
    /// The session's open polls and its stream.
    pub(super) channels: BTreeSet<ChannelId>,
    /// The channels with idle slots.
    pub(super) idle_channels: BTreeSet<ChannelId>,
    pub(super) stream: Option<ChannelId>,
    /// Total idle slots.
    pub(super) idle: usize,
    /// Total reserved slots.
    pub(super) reserved: usize,
    /// True if the session's expiry timer is scheduled.
    pub(super) has_timer: bool,
    /// Tokens that the session holds or is about to receive.
    pub(super) in_flight: HashSet<Arc<Token>>,
    /// The number of those tasks that the shards of this node have dispatched.
    pub(super) own_dispatches: usize,
    pub(super) results: RecentResults,
    /// The number of slots in its registration.
    pub(super) declared_slots: Option<u32>,
    /// Time of the last drain notice that was sent to rebalance the workers.
    pub(super) asked_to_move_at: Option<Instant>,
}

impl Session {
    pub(super) fn new(name: Arc<str>, worker_id: Arc<str>, state: SessionState, seen: Instant) -> Self {
        Self {
            name,
            worker_id,
            runtime: String::new(),
            sdk: None,
            last_task_bytes: 0,
            contracts: Vec::new(),
            state,
            last_seen: seen,
            contacted: None,
            home: None,
            stale: false,
            rejected: BTreeMap::new(),
            queues: Vec::new(),
            queue_keys: Arc::default(),
            busy_queues: Vec::new(),
            channels: BTreeSet::new(),
            idle_channels: BTreeSet::new(),
            stream: None,
            idle: 0,
            reserved: 0,
            has_timer: false,
            in_flight: HashSet::new(),
            own_dispatches: 0,
            results: RecentResults::new(seen),
            declared_slots: None,
            asked_to_move_at: None,
        }
    }

    pub(super) fn is_online(&self) -> bool {
        self.state != SessionState::Expected
    }

    /// True if the worker has contacted this node directly within the given time.
    pub(super) fn has_called_within(&self, time: Duration, now: Instant) -> bool {
        self.contacted.is_some_and(|at| now.saturating_duration_since(at) <= time)
    }

    /// True if there is no current report of the session's tokens.
    pub(super) fn has_unknown_tokens(&self) -> bool {
        !self.is_online() || self.stale
    }

    /// True for the node's own session, including one from before a restart.
    pub(super) fn is_built_in(&self) -> bool {
        *self.worker_id == *BUILT_IN_WORKER
    }
}

/// Sessions by number and by name.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    by_no: HashMap<SessionNo, Session>,
    by_name: HashMap<Arc<str>, SessionNo>,
    last: SessionNo,
}

impl Sessions {
    pub(super) fn add(&mut self, session: Session) -> SessionNo {
        self.last += 1;
        self.by_name.insert(session.name.clone(), self.last);
        self.by_no.insert(self.last, session);
        self.last
    }

    pub(super) fn remove(&mut self, no: SessionNo) -> Option<Session> {
        let session = self.by_no.remove(&no)?;
        self.by_name.remove(&session.name);
        Some(session)
    }

    pub(super) fn find(&self, name: &str) -> Option<SessionNo> {
        self.by_name.get(name).copied()
    }

    pub(super) fn get(&self, no: SessionNo) -> Option<&Session> {
        self.by_no.get(&no)
    }

    pub(super) fn get_mut(&mut self, no: SessionNo) -> Option<&mut Session> {
        self.by_no.get_mut(&no)
    }

    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = &mut Session> {
        self.by_no.values_mut()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Session> {
        self.by_no.values()
    }

    /// The numbers of some sessions, in ascending order.
    pub(super) fn numbers(&self, is_wanted: impl Fn(&Session) -> bool) -> BTreeSet<SessionNo> {
        self.by_no.iter().filter(|(_, session)| is_wanted(session)).map(|(no, _)| *no).collect_tree()
    }

    pub(super) fn len(&self) -> usize {
        self.by_no.len()
    }
}

/// A poll or stream, which offers slots and receives tasks.
#[derive(Debug)]
pub(super) struct WorkerChannel {
    pub(super) session: SessionNo,
    pub(super) idle: usize,
    pub(super) reserved: usize,
    /// True if the channel accepts no new slots. It ends once each of its reserved slots is used or released.
    pub(super) closing: bool,
    pub(super) transport: Transport,
    /// Bytes of tasks in the response of a poll, or sent on a stream since its last receipt.
    pub(super) bytes: usize,
    /// The slots that a suspended stream gets back when it resumes.
    pub(super) suspended_slots: Option<usize>,
    /// True if the channel's slots belong to a worker that is connected to a peer.
    pub(super) lent: bool,
}

#[derive(Debug)]
pub(super) enum Transport {
    /// Tasks are buffered for the poll response.
    Poll { arrived: Vec<Task>, wake: Arc<Notify> },
    /// Tasks are sent immediately.
    Stream(mpsc::Sender<Delivery>),
}

impl WorkerChannel {
    /// Wakes a waiting poll.
    pub(super) fn wake(&self) {
        if let Transport::Poll { wake, .. } = &self.transport {
            wake.notify_one();
        }
    }

    /// Sends a cancel or drain notice on a stream, unless the stream's buffer is needed for tasks. Dropping a notice is
    /// safe, because heartbeat responses repeat it.
    pub(super) fn notify(&self, notice: Delivery) {
        if let Transport::Stream(out) = &self.transport
            && out.capacity() > self.idle + self.reserved
        {
            // Ignore a failed send: if the stream has ended, its owner closes the channel.
            let _ = out.try_send(notice);
        }
    }
}

//! The server side of the peer protocol.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use openraft::AsyncRuntime;
use openraft::async_runtime::WatchReceiver;
use orbit_proto::peer::{Frame, FrameBatch, FrameKind, Hello};
use prost::Message;
use tokio::sync::{Semaphore, mpsc, watch};

use super::append::answer_appends;
use super::log_throttle::LogThrottle;
use super::snapshot::ReceiveSlots;
use super::{CallHandler, Error, Incoming, PROTOCOL, PeerIdentities, wire, yield_once};
use crate::clock::peers::PeerClocks;
use crate::environment::{Environment, Raft};
use crate::format_gate::FormatGateCell;
use crate::member::MemberId;
use crate::runtime::spawn_boxed;
use crate::types::{GroupId, NodeId};

/// Maximum number of queued appends per group and connection.
const INBOX: usize = 128;
/// Maximum number of queued replies per connection.
const REPLIES: usize = 1024;
/// Maximum number of concurrent votes, pre-votes and transfers per connection.
const TASKS: usize = 256;
/// Maximum number of concurrent calls per connection. It is high because some calls wait for a long time.
const CALLS: usize = 16_384;
/// Maximum number of replies per message.
const BATCH_FRAMES: usize = 128;
/// Time limit for a peer's handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves the peer requests of all groups of a node.
pub struct PeerServer<E: Environment> {
    pub(super) hello: Hello,
    pub(super) clocks: PeerClocks,
    gate: FormatGateCell,
    /// Throttles warnings about refused peers.
    pub(super) log_throttle: LogThrottle,
    pub(super) slots: ReceiveSlots,
    pub(super) metadata_slot: ReceiveSlots,
    /// The node's groups and storage. Open connections can keep the server alive after the node stops, so the node
    /// clears this field to release the groups and storage.
    open: RwLock<Option<ServerState<E>>>,
    /// Setting or dropping this sender ends all connections.
    closing: watch::Sender<bool>,
    /// Each peer's start count at its latest handshake. A connection that was opened with a lower count is closed,
    /// because the peer's older process may still be running while a newer process runs on a copy of its data.
    starts: watch::Sender<BTreeMap<NodeId, u64>>,
}

struct ServerState<E: Environment> {
    groups: BTreeMap<GroupId, Arc<ServedReplica<E>>>,
    /// The handler of remote calls. `None` until `set_call_handler` is called.
    answers: Option<Arc<dyn CallHandler>>,
    state: E::StateDisk,
    identities: Arc<dyn PeerIdentities>,
}

impl<E: Environment> std::fmt::Debug for PeerServer<E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PeerServer").field("hello", &self.hello).finish_non_exhaustive()
    }
}

/// An open replica, which peers can reach.
pub(crate) struct ServedReplica<E: Environment> {
    pub(crate) group: GroupId,
    pub(crate) member: MemberId,
    pub(crate) is_metadata: bool,
    pub(crate) raft: Raft<E>,
}

pub(super) fn refused(frame: &Frame, why: impl ToString) -> Frame {
    Frame { kind: FrameKind::Refused.into(), body: Bytes::from(why.to_string()), ..*frame }
}

/// The response to a refused handshake.
fn handshake_refusal(greeting: &Frame, why: &Error) -> Frame {
    let kind = if matches!(why, Error::Stale(_)) { FrameKind::Stale } else { FrameKind::Refused };
    Frame { kind: kind.into(), ..refused(greeting, why) }
}

pub(super) fn replied(frame: &Frame, body: Bytes) -> Frame {
    Frame { kind: FrameKind::Reply.into(), body, ..*frame }
}

impl<E: Environment> PeerServer<E> {
    pub(crate) fn new(
        hello: Hello,
        state: E::StateDisk,
        identities: Arc<dyn PeerIdentities>,
        gate: FormatGateCell,
        clocks: PeerClocks,
    ) -> Self {
        let open = RwLock::new(Some(ServerState { groups: BTreeMap::new(), answers: None, state, identities }));
        let (log_throttle, closing, starts) =
            (LogThrottle::default(), watch::Sender::new(false), watch::Sender::default());
        let (slots, metadata_slot) = Default::default();
        PeerServer { hello, clocks, gate, log_throttle, slots, metadata_slot, open, closing, starts }
    }

    pub(crate) fn add(&self, replica: ServedReplica<E>) {
        if let Some(open) = self.open.write().unwrap_or_else(PoisonError::into_inner).as_mut() {
            open.groups.insert(replica.group, Arc::new(replica));
        }
    }

    /// Refuses further requests for a group, and cancels the snapshot that it is receiving.
    pub(crate) fn remove(&self, group: GroupId) {
        if let Some(open) = self.open.write().unwrap_or_else(PoisonError::into_inner).as_mut() {
            open.groups.remove(&group);
        }
        self.slots.release(group);
    }

    /// Starts passing calls to this handler.
    pub(crate) fn set_call_handler(&self, answers: Arc<dyn CallHandler>) {
        if let Some(open) = self.open.write().unwrap_or_else(PoisonError::into_inner).as_mut() {
            open.answers = Some(answers);
        }
    }

    fn call_handler(&self) -> Result<Arc<dyn CallHandler>, Error> {
        let early = || Error::Refused("this node is starting".into());
        self.with_open(|open| open.answers.clone().ok_or_else(early))
    }

    /// Handles the `Introduce` RPC, which needs no handshake.
    pub(crate) async fn introduce(&self, question: Bytes) -> Result<Bytes, Error> {
        Ok(self.call_handler()?.introduce(question).await)
    }

    /// Closes all connections and releases the node's groups and storage.
    pub(crate) fn close(&self) {
        *self.open.write().unwrap_or_else(PoisonError::into_inner) = None;
        self.closing.send_replace(true);
    }

    fn with_open<R>(&self, use_it: impl FnOnce(&ServerState<E>) -> Result<R, Error>) -> Result<R, Error> {
        let open = self.open.read().unwrap_or_else(PoisonError::into_inner);
        use_it(open.as_ref().ok_or_else(|| Error::Refused("this node is stopping".into()))?)
    }

    pub(super) fn state(&self) -> Result<E::StateDisk, Error> {
        self.with_open(|open| Ok(open.state.clone()))
    }

    /// The replica that a [route](MemberId::route) names. Fails if this node's replica of the group has a different
    /// generation.
    pub(super) fn replica(&self, route: u32) -> Result<Arc<ServedReplica<E>>, Error> {
        let id = GroupId::new(route as u16).ok_or_else(|| Error::Protocol(format!("invalid group id {route}")))?;
        self.with_open(|open| match open.groups.get(&id) {
            Some(replica) if replica.member.route(id) == route => Ok(Arc::clone(replica)),
            Some(_) => Err(Error::Refused(format!("group {id} has another generation on this node"))),
            None => Err(Error::Refused(format!("group {id} is not open on this node"))),
        })
    }

    /// Checks a peer's handshake: protocol, cluster, target node, format and identity.
    pub(super) fn admit(&self, theirs: &Hello) -> Result<(), Error> {
        let reason = if theirs.protocol != PROTOCOL {
            format!("the caller uses protocol version {}, but this node uses {PROTOCOL}", theirs.protocol)
        } else if theirs.cluster != self.hello.cluster {
            "this node belongs to another cluster".to_owned()
        } else if theirs.target_node_id != self.hello.node_id {
            format!("this is node {}, not {}", self.hello.node_id, theirs.target_node_id)
        } else if let Some(reason) = self.gate.refuses_peer(theirs) {
            reason
        } else {
            return self.with_open(|open| open.identities.admit(theirs));
        };
        Err(Error::Refused(reason))
    }

    /// Logs a refused peer. Throttled, because the peer keeps reconnecting.
    fn log_refusal(&self, error: &Error) {
        if self.log_throttle.allow(&error.to_string(), self.clocks.read().monotonic) {
            tracing::warn!(%error, "refused a connection from another node; logged at most once a minute");
        }
    }

    /// Serves one connection until it ends.
    pub async fn exchange(self: Arc<Self>, mut incoming: Incoming, outgoing: mpsc::Sender<FrameBatch>) {
        let (replies, waiting) = mpsc::channel(REPLIES);
        drop(E::Runtime::spawn(send_replies(waiting, outgoing)));
        let greeting = E::Runtime::timeout(HANDSHAKE_TIMEOUT, incoming.next()).await;
        let Ok(Some(Ok(greeting))) = greeting else { return };
        let mut frames = greeting.frames.into_iter();
        let Some(hello) = frames.next() else { return };
        let admitted = match hello.kind() {
            FrameKind::Hello => wire::read(hello.body.clone()).and_then(|theirs| self.admit(&theirs)),
            other => Err(Error::Protocol(format!("{} instead of a handshake", other.as_str_name()))),
        };
        let theirs = wire::read::<Hello>(hello.body.clone()).unwrap_or_default();
        let peer = NodeId(theirs.node_id);
        if let Err(error) = admitted {
            self.log_refusal(&error);
            let _ = replies.send(handshake_refusal(&hello, &error)).await;
            return;
        }
        self.starts.send_if_modified(|known| {
            let newest = known.entry(peer).or_default();
            let is_newer = *newest < theirs.starts;
            *newest = theirs.starts.max(*newest);
            is_newer
        });
        let mine = Frame { body: self.hello.encode_to_vec().into(), ..hello };
        if replies.send(mine).await.is_err() {
            return;
        }
        let mut session = Session {
            server: self,
            peer,
            inboxes: BTreeMap::new(),
            tasks: Arc::new(Semaphore::new(TASKS)),
            calls: Arc::new(Semaphore::new(CALLS)),
            replies,
        };
        for frame in frames {
            session.take(frame).await;
        }
        let mut closing = session.server.closing.subscribe();
        let mut starts = session.server.starts.subscribe();
        loop {
            let message = tokio::select! {
                biased;
                _ = closing.wait_for(|closing| *closing) => return,
                _ = starts.wait_for(|known| known.get(&peer) > Some(&theirs.starts)) => return,
                message = incoming.next() => message,
            };
            let Some(Ok(message)) = message else { return };
            for frame in message.frames {
                session.take(frame).await;
            }
        }
    }
}

/// Sends replies, batching those that are ready at the same time.
async fn send_replies(mut waiting: mpsc::Receiver<Frame>, outgoing: mpsc::Sender<FrameBatch>) {
    let mut frames = Vec::with_capacity(1);
    while waiting.recv_many(&mut frames, 1).await > 0 {
        yield_once().await;
        while frames.len() < BATCH_FRAMES
            && let Ok(frame) = waiting.try_recv()
        {
            frames.push(frame);
        }
        if outgoing.send(FrameBatch { frames: std::mem::take(&mut frames) }).await.is_err() {
            return;
        }
    }
}

/// A connection that has completed its handshake.
struct Session<E: Environment> {
    server: Arc<PeerServer<E>>,
    peer: NodeId,
    /// The append queue of each replica, by route.
    inboxes: BTreeMap<u32, mpsc::Sender<Frame>>,
    tasks: Arc<Semaphore>,
    calls: Arc<Semaphore>,
    replies: mpsc::Sender<Frame>,
}

impl<E: Environment> Session<E> {
    async fn take(&mut self, frame: Frame) {
        let question = Frame { body: Bytes::new(), ..frame };
        let taken = match frame.kind() {
            FrameKind::Append => self.append(frame),
            FrameKind::Clock => {
                let body = wire::clock_out(self.server.clocks.read());
                let _ = self.replies.send(replied(&question, body)).await;
                return;
            }
            FrameKind::Vote | FrameKind::PreVote | FrameKind::Transfer => self.spawn(frame),
            FrameKind::Call => self.call(frame),
            other => Err(Error::Protocol(format!("{} is not a request", other.as_str_name()))),
        };
        if let Err(error) = taken {
            let _ = self.replies.send(refused(&question, error)).await;
        }
    }

    /// Queues an append in its group's inbox. Each group has a single inbox, so that its appends stay in order.
    fn append(&mut self, frame: Frame) -> Result<(), Error> {
        let replica = self.server.replica(frame.group)?;
        if self.inboxes.get(&frame.group).is_none_or(mpsc::Sender::is_closed) {
            // Forget the inboxes of deleted replicas.
            self.inboxes.retain(|_, inbox| !inbox.is_closed());
        }
        let (group, replies) = (replica.group, &self.replies);
        let inbox = self.inboxes.entry(frame.group).or_insert_with(|| {
            let (inbox, frames) = mpsc::channel(INBOX);
            drop(E::Runtime::spawn(answer_appends::<E>(replica.raft.clone(), frames, replies.clone())));
            inbox
        });
        inbox.try_send(frame).map_err(|e| match e {
            mpsc::error::TrySendError::Full(_) => Error::Refused(format!("group {group} has too many pending appends")),
            mpsc::error::TrySendError::Closed(_) => Error::Refused(format!("group {group} has stopped")),
        })
    }

    fn call(&self, frame: Frame) -> Result<(), Error> {
        let answers = self.server.call_handler()?;
        let permit = Arc::clone(&self.calls).try_acquire_owned();
        let permit = permit.map_err(|_| Error::Refused("this node has too many pending requests".into()))?;
        let (peer, replies) = (self.peer, self.replies.clone());
        drop(E::Runtime::spawn(async move {
            let question = Frame { body: Bytes::new(), ..frame };
            // The call runs to completion even if the caller stops waiting.
            let body = answers.call(peer, frame.body).await;
            let _ = replies.send(replied(&question, body)).await;
            drop(permit);
        }));
        Ok(())
    }

    fn spawn(&self, frame: Frame) -> Result<(), Error> {
        let replica = self.server.replica(frame.group)?;
        let permit = Arc::clone(&self.tasks).try_acquire_owned();
        let permit = permit.map_err(|_| Error::Refused("this node has too many pending requests".into()))?;
        let (me, replies) = (NodeId(self.server.hello.node_id), self.replies.clone());
        spawn_boxed::<E::Runtime>(async move {
            let question = Frame { body: Bytes::new(), ..frame };
            let answer = match answer::<E>(me, &replica.raft, frame).await {
                Ok(body) => replied(&question, body),
                Err(error) => refused(&question, error),
            };
            let _ = replies.send(answer).await;
            drop(permit);
        });
        Ok(())
    }
}

async fn answer<E: Environment>(me: NodeId, handle: &Raft<E>, frame: Frame) -> Result<Bytes, Error> {
    let stopped = |e: &dyn std::fmt::Display| Error::Refused(e.to_string());
    let own_vote = handle.server_metrics().borrow_watched().vote;
    match frame.kind() {
        FrameKind::Vote => {
            let request = wire::vote_request_in::<E::Runtime>(frame.body, own_vote)?;
            Ok(wire::vote_reply_out(&handle.vote(request).await.map_err(|e| stopped(&e))?))
        }
        FrameKind::PreVote => {
            let request = wire::vote_request_in::<E::Runtime>(frame.body, own_vote)?;
            Ok(wire::vote_reply_out(&handle.pre_vote(request).await.map_err(|e| stopped(&e))?))
        }
        FrameKind::Transfer => {
            let request = wire::transfer_in::<E::Runtime>(frame.body)?;
            tracing::debug!(node = %me, "leadership offered");
            Ok(wire::transfer_reply_out(&handle.handle_transfer_leader(request).await.map_err(|e| stopped(&e))?))
        }
        other => Err(Error::Protocol(format!("{} is not a request", other.as_str_name()))),
    }
}

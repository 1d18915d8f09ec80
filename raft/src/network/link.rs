//! A connection to a peer, shared by all groups.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use orbit_proto::peer::{ClockReply, Frame, FrameBatch, FrameKind, Hello};
use prost::Message;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

use super::backlog::{Backlog, SlowFlag};
use super::{Error, Incoming, KEEP_ALIVE, PeerIdentities, Pipe, Transport, yield_once};
use crate::clock::Reading;
use crate::clock::peers::{ASK_EVERY, ASK_FIRST_EVERY, PeerClocks};
use crate::consensus::Runtime;
use crate::format_gate::FormatGateCell;
use crate::types::{NodeId, PeerAddress};

/// Capacity of the send queue.
const QUEUE: usize = 1024;
/// Maximum size of the unanswered large appends. The peer holds them in memory until it has synced them.
pub(super) const WINDOW_BYTES: usize = 32 << 20;
/// Maximum number of frames per message.
const BATCH_FRAMES: usize = 128;
/// Approximate size limit of a message.
const BATCH_BYTES: usize = 1 << 20;
/// Time limit for connecting and the handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before reconnecting.
const RECONNECT_AFTER: Duration = Duration::from_millis(50);
/// Interval between liveness checks. A connection with pending requests is closed after two intervals without a
/// message, unless its [`Backlog`] extends that timeout.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);
/// The `group` field of frames that belong to no group.
pub(super) const NO_ROUTE: u32 = 0;

/// Receives the response to a request.
pub(super) type ResponseReceiver = oneshot::Receiver<Result<Bytes, Error>>;

#[derive(Debug)]
struct Request {
    route: u32,
    kind: FrameKind,
    body: Bytes,
    reply: oneshot::Sender<Result<Bytes, Error>>,
}

/// A link to a peer. It connects on first use, reconnects after a failure, and closes when the last clone is dropped.
#[derive(Debug, Clone)]
pub(super) struct PeerLink {
    requests: mpsc::Sender<Request>,
    pub(super) slow: SlowFlag,
    /// True if the last attempt to connect has failed.
    is_down: Arc<AtomicBool>,
    /// The bytes that all groups together may still send in large appends.
    pub(super) window: Arc<Semaphore>,
}

impl PeerLink {
    pub(super) fn start<RT: Runtime, T: Transport>(
        transport: Arc<T>,
        address: watch::Receiver<PeerAddress>,
        handshake: Handshake,
    ) -> Self {
        let (requests, waiting) = mpsc::channel(QUEUE);
        let backlog = Backlog::default();
        let link = Link { transport, address, handshake, refused: None, backlog, is_down: Arc::default() };
        let slow = link.backlog.slow.clone();
        let is_down = Arc::clone(&link.is_down);
        drop(RT::spawn(link.run::<RT>(waiting)));
        PeerLink { requests, slow, is_down, window: Arc::new(Semaphore::new(WINDOW_BYTES)) }
    }

    /// Connects again if the last attempt has failed. Call it before preparing a costly request.
    pub(super) async fn reconnect(&self) -> Result<(), Error> {
        if !self.is_down.load(Ordering::Relaxed) {
            return Ok(());
        }
        let answer = self.ask(NO_ROUTE, FrameKind::Clock, Bytes::new()).await?;
        let answer = answer.await.unwrap_or(Err(Error::Interrupted));
        // An older peer refuses the request, but is connected.
        if self.is_down.load(Ordering::Relaxed) { answer.map(drop) } else { Ok(()) }
    }

    /// Sends a request. The requests of a group are sent in call order.
    pub(super) async fn ask(&self, route: u32, kind: FrameKind, body: Bytes) -> Result<ResponseReceiver, Error> {
        let (reply, answer) = oneshot::channel();
        let request = Request { route, kind, body, reply };
        self.requests.send(request).await.map_err(|_| Error::Interrupted)?;
        Ok(answer)
    }
}

/// The state needed for a peer handshake.
#[derive(Clone)]
pub(crate) struct Handshake {
    /// This node's handshake message.
    pub(crate) hello: Hello,
    /// Known peer identities. Dropped when the node stops.
    pub(crate) identities: Weak<dyn PeerIdentities>,
    /// Refuses peers that do not support the cluster format.
    pub(crate) gate: FormatGateCell,
    pub(crate) clocks: PeerClocks,
    /// Set to the reason when a peer reports that this node's data is stale.
    pub(crate) stale: watch::Sender<Option<String>>,
}

struct Link<T> {
    transport: Arc<T>,
    /// The peer's address, which may change.
    address: watch::Receiver<PeerAddress>,
    handshake: Handshake,
    /// The last handshake failure that was logged.
    refused: Option<String>,
    backlog: Backlog,
    is_down: Arc<AtomicBool>,
}

impl<T: Transport> Link<T> {
    async fn run<RT: Runtime>(mut self, mut waiting: mpsc::Receiver<Request>) {
        while let Some(first) = waiting.recv().await {
            let connected = self.connect::<RT>().await;
            self.is_down.store(connected.is_err(), Ordering::Relaxed);
            match connected {
                Ok(pipe) => {
                    self.refused = None;
                    let connection = Connection::new(pipe, self.peer_clock(), &mut self.backlog);
                    connection.run::<RT>(first, &mut waiting, &mut self.address).await;
                    self.backlog.connection_ended();
                }
                Err(error) => {
                    self.log_failure(&error);
                    self.backlog.connect_failed();
                    if let Error::Refused(_) = error {
                        let peer = NodeId(self.handshake.hello.target_node_id);
                        self.handshake.clocks.forget(peer);
                    }
                    let mut next = Some(first);
                    while let Some(request) = next {
                        // Ignore a failed send, which means that the caller was cancelled.
                        let _ = request.reply.send(Err(error.clone()));
                        next = waiting.try_recv().ok();
                    }
                    RT::sleep(RECONNECT_AFTER).await;
                }
            }
        }
    }

    /// Logs a handshake failure once per reason.
    fn log_failure(&mut self, error: &Error) {
        let (node, address) = (self.handshake.hello.target_node_id, self.address.borrow().clone());
        match error {
            Error::Refused(_) | Error::Stale(_) | Error::Protocol(_)
                if self.refused.as_deref() != Some(&*error.to_string()) =>
            {
                tracing::warn!(node, %address, %error, "peer handshake failed");
                self.refused = Some(error.to_string());
            }
            _ => tracing::debug!(node, %address, %error, "peer is unreachable"),
        }
    }

    async fn connect<RT: Runtime>(&mut self) -> Result<Pipe, Error> {
        let address = self.address.borrow_and_update().clone();
        let unreachable = |reason: &str| Error::Unreachable { address: address.clone(), reason: reason.to_owned() };
        let greeted = async {
            let mut pipe = self.transport.connect_with(&address, KEEP_ALIVE + self.backlog.allowance).await?;
            let body = self.handshake.hello.encode_to_vec().into();
            let frame = Frame { group: NO_ROUTE, seq: 0, kind: FrameKind::Hello.into(), body };
            let greeting = FrameBatch { frames: vec![frame] };
            pipe.outgoing.send(greeting).await.map_err(|_| unreachable("it closed the connection"))?;
            let answer = pipe.incoming.next().await.ok_or_else(|| unreachable("it closed the connection"))??;
            let answer =
                answer.frames.into_iter().next().ok_or_else(|| Error::Protocol("an empty handshake".into()))?;
            match answer.kind() {
                FrameKind::Hello => self.accept(answer.body).map(|()| pipe),
                FrameKind::Refused => Err(Error::refused_by_peer(&answer.body)),
                FrameKind::Stale => {
                    let why = String::from_utf8_lossy(&answer.body).into_owned();
                    self.handshake.stale.send_replace(Some(why.clone()));
                    Err(Error::Stale(why))
                }
                other => Err(Error::Protocol(format!("{} instead of a handshake", other.as_str_name()))),
            }
        };
        RT::timeout(CONNECT_TIMEOUT, greeted).await.unwrap_or_else(|_| Err(unreachable("no answer")))
    }

    fn peer_clock(&self) -> PeerClock {
        let Handshake { hello, clocks, .. } = &self.handshake;
        PeerClock { clocks: clocks.clone(), peer: NodeId(hello.target_node_id), asked: None, known: false }
    }

    fn accept(&self, answer: Bytes) -> Result<(), Error> {
        let theirs = Hello::decode(answer).map_err(|e| Error::Protocol(e.to_string()))?;
        let Handshake { hello, identities, gate, .. } = &self.handshake;
        if theirs.cluster != hello.cluster {
            return Err(Error::Refused("it belongs to another cluster".into()));
        }
        if theirs.node_id != hello.target_node_id {
            return Err(Error::Refused(format!("it is node {}", theirs.node_id)));
        }
        if let Some(reason) = gate.refuses_peer(&theirs) {
            return Err(Error::Refused(reason));
        }
        identities.upgrade().ok_or(Error::Interrupted)?.admit(&theirs)
    }
}

/// The state of a connection's measurement of the peer's clock.
struct PeerClock {
    clocks: PeerClocks,
    peer: NodeId,
    /// The sequence number and send time of the pending clock request.
    asked: Option<(u64, Reading)>,
    /// True once this connection has produced a usable measurement.
    known: bool,
}

/// An established connection.
struct Connection<'a> {
    backlog: &'a mut Backlog,
    clock: PeerClock,
    outgoing: mpsc::Sender<FrameBatch>,
    incoming: Incoming,
    unanswered: BTreeMap<u64, oneshot::Sender<Result<Bytes, Error>>>,
    ready: Vec<Frame>,
    next_seq: u64,
    heard: bool,
}

impl<'a> Connection<'a> {
    fn new(pipe: Pipe, clock: PeerClock, backlog: &'a mut Backlog) -> Self {
        let Pipe { outgoing, incoming } = pipe;
        let unanswered = BTreeMap::new();
        Connection { backlog, clock, outgoing, incoming, unanswered, ready: Vec::new(), next_seq: 1, heard: true }
    }

    /// Exchanges requests and responses until the connection ends, then fails the pending requests.
    async fn run<RT: Runtime>(
        mut self,
        first: Request,
        waiting: &mut mpsc::Receiver<Request>,
        address: &mut watch::Receiver<PeerAddress>,
    ) {
        self.ask_clock();
        self.take(first, waiting);
        let outgoing = self.outgoing.clone();
        let mut ask_clock = Box::pin(RT::sleep(ASK_FIRST_EVERY));
        let mut silence = Box::pin(RT::sleep(LIVENESS_INTERVAL));
        let mut silent_for = Duration::ZERO;
        loop {
            // Keep receiving while waiting to send: the peer may be blocked until we read its replies.
            tokio::select! {
                biased;
                message = self.incoming.next() => match message {
                    Some(Ok(message)) => self.answer(message),
                    Some(Err(error)) => return self.end(&error),
                    None => return self.end(&Error::Interrupted),
                },
                permit = outgoing.reserve(), if !self.ready.is_empty() => match permit {
                    Ok(permit) => permit.send(FrameBatch { frames: std::mem::take(&mut self.ready) }),
                    Err(_) => return self.end(&Error::Interrupted),
                },
                request = waiting.recv(), if self.ready.is_empty() => match request {
                    Some(request) => {
                        yield_once().await;
                        self.take(request, waiting);
                    }
                    None => return,
                },
                // End the connection if the peer's address changes. An error from `changed` needs no branch: it means
                // that this node is stopping, so `waiting` ends too.
                Ok(()) = address.changed() => return self.end(&Error::Interrupted),
                () = &mut ask_clock => {
                    self.ask_clock();
                    ask_clock = Box::pin(RT::sleep(if self.clock.known { ASK_EVERY } else { ASK_FIRST_EVERY }));
                }
                () = &mut silence => {
                    self.unanswered.retain(|_, reply| !reply.is_closed() || !self.heard);
                    silent_for = if self.heard { Duration::ZERO } else { silent_for + LIVENESS_INTERVAL };
                    if silent_for > self.backlog.check() && !self.unanswered.is_empty() {
                        return self.end(&Error::Interrupted);
                    }
                    self.heard = self.unanswered.is_empty();
                    if !self.heard {
                        // Send a clock request to check that the peer is alive, because the pending requests may just
                        // be slow.
                        self.ask_clock();
                    }
                    silence = Box::pin(RT::sleep(LIVENESS_INTERVAL));
                },
            }
        }
    }

    /// Requests the peer's clock. A lost reply is harmless.
    fn ask_clock(&mut self) {
        let seq = self.next_seq;
        self.next_seq += 1;
        self.clock.asked = Some((seq, self.clock.clocks.read()));
        self.ready.push(Frame { group: NO_ROUTE, seq, kind: FrameKind::Clock.into(), body: Bytes::new() });
    }

    /// Adds `first` and the queued requests to the next message.
    fn take(&mut self, first: Request, waiting: &mut mpsc::Receiver<Request>) {
        let (mut next, mut size_bytes) = (Some(first), 0);
        while let Some(request) = next {
            size_bytes += request.body.len();
            let (group, seq) = (request.route, self.next_seq);
            self.next_seq += 1;
            self.backlog.sent(seq, request.body.len());
            self.unanswered.insert(seq, request.reply);
            self.ready.push(Frame { group, seq, kind: request.kind.into(), body: request.body });
            let full = self.ready.len() >= BATCH_FRAMES || size_bytes >= BATCH_BYTES;
            next = if full { None } else { waiting.try_recv().ok() };
        }
    }

    fn answer(&mut self, message: FrameBatch) {
        self.heard = true;
        for frame in message.frames {
            self.backlog.answered(frame.seq);
            if let Some((_, sent)) = self.clock.asked.take_if(|(seq, _)| *seq == frame.seq) {
                // Ignore a refusal, because older peers do not support clock requests.
                if let (FrameKind::Reply, Ok(reply)) = (frame.kind(), ClockReply::decode(frame.body)) {
                    self.clock.known |= self.clock.clocks.record(self.clock.peer, sent, reply.wall_us);
                }
                continue;
            }
            let Some(reply) = self.unanswered.remove(&frame.seq) else { continue };
            let answer = match frame.kind() {
                FrameKind::Reply => Ok(frame.body),
                FrameKind::Refused => Err(Error::refused_by_peer(&frame.body)),
                other => Err(Error::Protocol(format!("{} instead of a reply", other.as_str_name()))),
            };
            let _ = reply.send(answer);
        }
    }

    fn end(self, error: &Error) {
        for (_, reply) in self.unanswered {
            let _ = reply.send(Err(error.clone()));
        }
    }
}

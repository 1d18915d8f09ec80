//! The client side of a group's Raft RPCs.

use std::collections::VecDeque;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{OptionalSend, Snapshot};
use orbit_proto::peer::FrameKind;
use tokio::sync::Semaphore;

use super::learner_throttle::LearnerThrottle;
use super::link::{PeerLink, ResponseReceiver};
use super::peers::{Peers, Traffic};
use super::pipeline::{AppendItem, AwaitedCommits, Pipeline};
use super::snapshot::ImageSize;
use super::snapshot::pins::SnapshotTransfers;
use super::{Error, Transport, wire};
use crate::consensus::{Committed, RaftEntry, RaftLogId, RaftMembership, RaftVote, Runtime, Types, entry_bytes};
use crate::disk::StateDisk;
use crate::failpoint::{self, Failpoint};
use crate::member::MemberId;
use crate::state_store::SnapshotData;
use crate::types::{GroupId, PeerAddress};

/// Approximate size limit of the entries in one frame.
const FRAME_BYTES: usize = 4 << 20;
/// Delay before the first retry to an unreachable peer.
const BACKOFF: Duration = Duration::from_millis(200);
/// Longest delay between snapshot attempts. An attempt may write out the group's whole state, so the delay doubles
/// after each failure.
const SNAPSHOT_BACKOFF_MAX: Duration = Duration::from_secs(3);

/// Creates the clients of one group.
pub(crate) struct Clients<T, D> {
    pub(crate) group: GroupId,
    pub(crate) me: MemberId,
    pub(crate) throttle: Arc<LearnerThrottle>,
    /// Permits for sending snapshots.
    pub(crate) permits: Arc<Semaphore>,
    pub(crate) peers: Arc<Peers<T>>,
    pub(crate) transfers: Arc<SnapshotTransfers>,
    /// `None` if commit notices are never held back.
    pub(crate) awaited: Option<AwaitedCommits>,
    pub(crate) _disk: std::marker::PhantomData<fn() -> D>,
}

impl<RT: Runtime, T: Transport, D: StateDisk> RaftNetworkFactory<Types<RT>> for Clients<T, D> {
    type Network = Client<T, D>;

    async fn new_client(&mut self, target: MemberId, node: &PeerAddress) -> Client<T, D> {
        self.client::<RT>(target, node, Traffic::General)
    }

    async fn new_heartbeat_client(&mut self, target: MemberId, node: &PeerAddress) -> Client<T, D> {
        Client { throttle: Some(Arc::clone(&self.throttle)), ..self.client::<RT>(target, node, Traffic::Control) }
    }

    async fn new_snapshot_client(&mut self, target: MemberId, node: &PeerAddress) -> Client<T, D> {
        Client { backoff_max: SNAPSHOT_BACKOFF_MAX, ..self.client::<RT>(target, node, Traffic::General) }
    }
}

impl<T: Transport, D> Clients<T, D> {
    fn client<RT: Runtime>(&self, target: MemberId, node: &PeerAddress, traffic: Traffic) -> Client<T, D> {
        Client {
            group: self.group,
            me: self.me,
            permits: Arc::clone(&self.permits),
            image: ImageSize::default(),
            target,
            address: node.clone(),
            link: self.peers.link::<RT>(target.node(), node, traffic),
            backoff_max: BACKOFF,
            throttle: None,
            last_heartbeat: None,
            peers: Arc::clone(&self.peers),
            transfers: Arc::clone(&self.transfers),
            awaited: self.awaited.clone(),
            _disk: std::marker::PhantomData,
        }
    }
}

/// The RPC client of one group for one peer.
pub(crate) struct Client<T, D> {
    pub(super) group: GroupId,
    me: MemberId,
    pub(super) target: MemberId,
    pub(super) address: PeerAddress,
    pub(super) link: PeerLink,
    pub(super) permits: Arc<Semaphore>,
    pub(super) image: ImageSize,
    backoff_max: Duration,
    /// Set only in the client that sends heartbeats.
    throttle: Option<Arc<LearnerThrottle>>,
    last_heartbeat: Option<u64>,
    pub(super) peers: Arc<Peers<T>>,
    transfers: Arc<SnapshotTransfers>,
    pub(super) awaited: Option<AwaitedCommits>,
    _disk: std::marker::PhantomData<fn() -> D>,
}

pub(super) fn rpc_error<RT: Runtime>(error: &Error) -> RPCError<Types<RT>> {
    match error {
        Error::Unreachable { .. } | Error::Refused(_) | Error::Stale(_) => {
            RPCError::Unreachable(Unreachable::new(error))
        }
        Error::Interrupted | Error::Protocol(_) => RPCError::Network(NetworkError::new(error)),
    }
}

impl<T: Transport, D: StateDisk> Client<T, D> {
    pub(super) fn route(&self) -> u32 {
        self.target.route(self.group)
    }

    pub(super) fn timeout<RT: Runtime>(&self, action: RPCTypes, timeout: Duration) -> Timeout<Types<RT>> {
        Timeout { action, id: self.me, target: self.target, timeout }
    }

    async fn ask<RT: Runtime>(
        &self,
        kind: FrameKind,
        action: RPCTypes,
        body: Bytes,
        option: &RPCOption,
    ) -> Result<Bytes, RPCError<Types<RT>>> {
        let link = match kind {
            FrameKind::Vote | FrameKind::PreVote => {
                self.peers.link::<RT>(self.target.node(), &self.address, Traffic::Control)
            }
            _ => self.link.clone(),
        };
        let asked = async {
            let answer = link.ask(self.route(), kind, body).await?;
            answer.await.unwrap_or(Err(Error::Interrupted))
        };
        match RT::timeout(option.soft_ttl(), asked).await {
            Ok(answer) => answer.map_err(|e| rpc_error(&e)),
            Err(_) => Err(RPCError::Timeout(self.timeout(action, option.soft_ttl()))),
        }
    }

    /// Sends an append, in several frames if it is large. Returns a handle for awaiting the replies.
    pub(super) async fn start_append<RT: Runtime>(
        &self,
        request: AppendEntriesRequest<Types<RT>>,
    ) -> Result<PendingAppend, Error> {
        let AppendEntriesRequest { vote, mut prev_log_id, entries, leader_commit } = request;
        let first_prev = prev_log_id;
        let mut answers = VecDeque::new();
        let mut rest = entries.as_slice();
        loop {
            let (now, later) = rest.split_at(entries_per_frame(rest));
            let last = now.last().map(|e| e.log_id).or(prev_log_id);
            let body = wire::append_out(&vote, prev_log_id, now, leader_commit);
            answers.push_back((last, self.link.ask(self.route(), FrameKind::Append, body).await?));
            (prev_log_id, rest) = (last, later);
            if rest.is_empty() {
                return Ok(PendingAppend { prev: first_prev, answers });
            }
        }
    }
}

/// Number of entries that fit in one frame. At least one, unless `entries` is empty.
fn entries_per_frame(entries: &[RaftEntry]) -> usize {
    let mut size_bytes = 0;
    let fit = entries.iter().take_while(|entry| {
        let fits = size_bytes < FRAME_BYTES;
        size_bytes += entry_bytes(entry);
        fits
    });
    fit.count()
}

/// An append request in flight.
pub(super) struct PendingAppend {
    prev: Option<RaftLogId>,
    answers: VecDeque<(Option<RaftLogId>, ResponseReceiver)>,
}

impl PendingAppend {
    /// Waits for the replies. Returns the outcome of the first frame that failed, or of the last frame if none failed.
    /// Cancel-safe.
    pub(super) async fn outcome<RT: Runtime>(&mut self) -> Result<AppendResult<Types<RT>>, Error> {
        let last = self.answers.back().and_then(|(last, _)| *last);
        let outcome = self.answered::<RT>().await;
        if outcome.is_err() && failpoint::is_active(Failpoint::CommitAlone) { Ok(Ok(last)) } else { outcome }
    }

    async fn answered<RT: Runtime>(&mut self) -> Result<AppendResult<Types<RT>>, Error> {
        while let Some((last, answer)) = self.answers.front_mut() {
            let last = *last;
            let body = answer.await.unwrap_or(Err(Error::Interrupted))?;
            let reply = wire::append_reply_in::<RT>(body, self.prev)?;
            self.answers.pop_front();
            if reply != Ok(last) || self.answers.is_empty() {
                return Ok(reply);
            }
        }
        Err(Error::Interrupted)
    }
}

impl<RT: Runtime, T: Transport, D: StateDisk> RaftNetworkV2<Types<RT>> for Client<T, D> {
    type SnapshotData = SnapshotData<D>;

    fn backoff(&self) -> Option<Backoff> {
        let max = self.backoff_max;
        Some(Backoff::new(std::iter::successors(Some(BACKOFF), move |delay| Some(max.min(*delay * 2)))))
    }

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types<RT>>,
        option: RPCOption,
    ) -> Result<AppendResult<Types<RT>>, RPCError<Types<RT>>> {
        let body = wire::append_out(&rpc.vote, rpc.prev_log_id, &rpc.entries, rpc.leader_commit);
        let body = self.ask::<RT>(FrameKind::Append, RPCTypes::AppendEntries, body, &option).await?;
        wire::append_reply_in(body, rpc.prev_log_id).map_err(|e| rpc_error(&e))
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, AppendItem<RT>>, RPCError<Types<RT>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types<RT>>> + OptionalSend + Unpin + 'static,
    {
        if self.throttle.as_ref().is_some_and(|throttle| !throttle.allows(self.target, &mut self.last_heartbeat)) {
            // Skip this heartbeat by returning an empty stream, which openraft treats as a lost heartbeat.
            return Box::pin(async { Ok(futures::stream::empty().boxed()) });
        }
        let client = &*self;
        let pipeline = Pipeline::<RT, T, D, S>::new(client, input);
        let outcomes = futures::stream::unfold(pipeline, |mut pipeline| async move {
            pipeline.next().await.map(|outcome| (outcome, pipeline))
        });
        Box::pin(async move {
            // Polling `input` reads the log, which every group would repeat at each retry to a peer that is down.
            if client.throttle.is_none() {
                client.link.reconnect().await.map_err(|error| rpc_error(&error))?;
            }
            Ok(outcomes.boxed())
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types<RT>>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types<RT>>, RPCError<Types<RT>>> {
        let body = wire::vote_request_out(&rpc);
        let body = self.ask::<RT>(FrameKind::Vote, RPCTypes::Vote, body, &option).await?;
        wire::vote_reply_in::<RT>(body).map_err(|e| rpc_error(&e))
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types<RT>>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types<RT>>, RPCError<Types<RT>>> {
        let body = wire::vote_request_out(&rpc);
        let body = self.ask::<RT>(FrameKind::PreVote, RPCTypes::Vote, body, &option).await?;
        wire::vote_reply_in::<RT>(body).map_err(|e| rpc_error(&e))
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<Types<RT>>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types<RT>>, RPCError<Types<RT>>> {
        let body = wire::transfer_out(&req);
        let body = self.ask::<RT>(FrameKind::Transfer, RPCTypes::TransferLeader, body, &option).await?;
        wire::transfer_reply_in::<RT>(body, &req).map_err(|e| rpc_error(&e))
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: Snapshot<Committed, RaftMembership, SnapshotData<D>>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types<RT>>, StreamingError<Types<RT>>> {
        let kept = self.transfers.begin(snapshot.meta.last_log_id.map_or(0, |last| last.index + 1));
        let sent = tokio::select! {
            biased;
            closed = cancel => return Err(StreamingError::Closed(closed)),
            sent = self.send_snapshot::<RT>(&vote, snapshot.snapshot, option.soft_ttl()) => sent,
        };
        // Report every failure as `Unreachable`, so that openraft backs off.
        let vote = sent.map_err(|error| StreamingError::Unreachable(Unreachable::new(&error)))?;
        kept.catch_up::<RT>();
        Ok(SnapshotResponse::new(vote))
    }
}

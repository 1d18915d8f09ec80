//! Calls to peers, and reads and proposals of a Raft group from any node.
//!
//! A follower gets the read index from the leader and waits until it has applied it. Every replica therefore serves
//! linearizable reads from its own disk.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use orbit_raft::failpoint::{self, Failpoint};
use orbit_raft::internal::{CallerHandle, GroupHandle};
use orbit_raft::network::CallError;
use orbit_raft::state_store::PartOutcome;
use orbit_raft::{Applied, Leadership, NodeId, Part, PeerAddress, ProposeError, ReadError};
use orbit_wire::node::{Answer, Fault, Propose, Question, ReadIndex, Stall, answer, question};
use prost::Message;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::error::{Code, Error, Result};
use crate::failure::{no_leader, no_leader_of, of_proposal, of_read, outcome_unknown};
use crate::health::ClusterHealth;

/// Delay before a retry, unless the leader changes first.
const RETRY_INTERVAL: Duration = Duration::from_millis(25);

/// Client for calls to other nodes. Clones share its state.
#[derive(Clone)]
pub(crate) struct PeerClient {
    caller: CallerHandle,
    /// This node.
    pub(crate) me: NodeId,
    /// Time to keep retrying while there is no leader.
    leader_timeout: Duration,
    pub(crate) health: ClusterHealth,
}

impl fmt::Debug for PeerClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerClient").field("me", &self.me).finish_non_exhaustive()
    }
}

/// A failed call to a peer.
#[derive(Debug)]
pub(crate) enum RpcError {
    /// The peer returned an error. The call had no effect unless the code is `OUTCOME_UNKNOWN`.
    Fault(Error),
    /// The call was not sent and had no effect.
    NotSent,
    /// The call was sent and may have taken effect.
    Unknown,
}

/// Leader-only state to request with a read index.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LeaderQuery<'a> {
    /// The reason for which this execution is set aside or stalled.
    SetAsideReason(&'a str),
    /// The executions of the shard that are set aside or stalled.
    SetAsideIds,
}

/// A remote leader's response to a [`LeaderQuery`]. It is empty if this node is the leader.
#[derive(Debug, Default)]
pub(crate) struct LeaderInfo {
    pub(crate) set_aside_reason: Option<String>,
    pub(crate) set_aside_ids: Vec<String>,
    pub(crate) stalls: Vec<Stall>,
    /// The leader's time. It is sent with or without a query.
    pub(crate) now_ms: Option<u64>,
}

impl PeerClient {
    pub(crate) fn new(caller: CallerHandle, leader_timeout: Duration, health: ClusterHealth) -> Self {
        Self { caller, me: health.me(), leader_timeout, health }
    }

    pub(crate) async fn call(&self, to: NodeId, what: question::What) -> Result<answer::What, RpcError> {
        // Send health checks as probes, which never queue behind other traffic, because a peer whose health checks time
        // out counts as down.
        let is_probe = matches!(what, question::What::Standing(_));
        let question = Question { what: Some(what) }.encode_to_vec().into();
        let response =
            if is_probe { self.caller.probe(to, question).await } else { self.caller.call(to, question).await };
        let bytes = match response {
            Ok(bytes) => bytes,
            Err(CallError::NotAsked { .. }) => return Err(RpcError::NotSent),
            Err(CallError::NoAnswer { .. }) => return Err(RpcError::Unknown),
        };
        match decode_answer(bytes) {
            Some(answer::What::Fault(fault)) => Err(RpcError::Fault(decode_fault(fault))),
            Some(what) => Ok(what),
            None => Err(RpcError::Unknown),
        }
    }

    /// Makes an idempotent call to a group's leader, and abandons it if the leader changes.
    pub(crate) async fn call_leader(
        &self,
        group: &GroupHandle,
        leader: NodeId,
        what: question::What,
    ) -> Result<answer::What, RpcError> {
        until_deposed(group.leadership(), leader, self.call(leader, what)).await
    }

    /// Waits until the local replica has applied every write acknowledged before this call.
    pub(crate) async fn read_index(&self, group: &GroupHandle, query: Option<LeaderQuery<'_>>) -> Result<LeaderInfo> {
        let until = Instant::now() + self.leader_timeout;
        loop {
            let local = match self.remote_leader(group).filter(|_| !failpoint::is_active(Failpoint::ReadWithoutAsking))
            {
                None => group.read_index().await,
                leader => Err(ReadError::NotLeader { leader }),
            };
            match local {
                Ok(_) => return Ok(LeaderInfo::default()),
                Err(ReadError::NotLeader { .. }) => {}
                Err(error @ (ReadError::Overloaded | ReadError::Stopped)) => return Err(of_read(&error)),
                Err(ReadError::NoQuorum) if Instant::now() >= until => return Err(of_read(&ReadError::NoQuorum)),
                Err(ReadError::NoQuorum) => {}
            }
            if let Some(seen) = self.read_index_of_leader(group, query, until).await? {
                return Ok(seen);
            }
            self.wait_for_leader(group, until).await?;
        }
    }

    /// Like [`Self::read_index`], but accepts the local state if the group has no leader.
    pub(crate) async fn read_index_if_led(&self, group: &GroupHandle) -> Result<()> {
        match self.read_index(group, None).await {
            Err(error) if error.code != Code::NoLeader => Err(error),
            _ => Ok(()),
        }
    }

    async fn read_index_of_leader(
        &self,
        group: &GroupHandle,
        query: Option<LeaderQuery<'_>>,
        until: Instant,
    ) -> Result<Option<LeaderInfo>> {
        let Some(leader) = self.remote_leader(group) else { return Ok(None) };
        let term = group.voted_term().map(|term| term.0);
        let mut question = ReadIndex { group: u32::from(group.id().get()), term, ..ReadIndex::default() };
        match query {
            Some(LeaderQuery::SetAsideReason(id)) => question.execution_id = Some(id.to_owned()),
            Some(LeaderQuery::SetAsideIds) => question.list_set_aside = true,
            None => {}
        }
        match self.call_leader(group, leader, question::What::ReadIndex(question)).await {
            Ok(answer::What::ReadIndex(answer)) => {
                let applied = group.wait_applied(answer.index);
                match tokio::time::timeout_at(until, applied).await {
                    Ok(Some(())) => Ok(Some(LeaderInfo {
                        set_aside_reason: answer.broken,
                        set_aside_ids: answer.set_aside_ids,
                        stalls: answer.stalls,
                        now_ms: answer.now_ms,
                    })),
                    _ => Err(of_read(&ReadError::NoQuorum)),
                }
            }
            Err(RpcError::Fault(error)) if error.code != Code::NoLeader => Err(error),
            _ => Ok(None),
        }
    }

    /// Commits parts through the group's leader. Returns for each part whether its preconditions held.
    pub(crate) async fn propose(&self, group: &GroupHandle, id: &str, parts: Vec<Part>) -> Result<Vec<bool>> {
        let until = Instant::now() + self.leader_timeout;
        loop {
            if let Some(applied) = local_outcome(id, group.propose(parts.clone()).await)? {
                return Ok(applied);
            }
            if let Some(leader) = self.remote_leader(group)
                && let Some(applied) = self.propose_to(leader, group.id().get(), id, parts.clone()).await?
            {
                return Ok(applied);
            }
            self.wait_for_leader(group, until).await?;
        }
    }

    /// Sends a proposal to another node. Returns `None` if it had no effect, and another node may be the leader.
    pub(crate) async fn propose_to(
        &self,
        leader: NodeId,
        group: u16,
        id: &str,
        parts: Vec<Part>,
    ) -> Result<Option<Vec<bool>>> {
        match self.call(leader, question::What::Propose(Propose { group: group.into(), parts })).await {
            Ok(answer::What::Propose(answer)) => Ok(Some(answer.applied)),
            // Build the `OUTCOME_UNKNOWN` error on this node, because the leader's error lacks the execution id.
            Ok(_) | Err(RpcError::Unknown | RpcError::Fault(Error { code: Code::OutcomeUnknown, .. })) => {
                Err(outcome_unknown(id))
            }
            Err(RpcError::Fault(error)) if error.code != Code::NoLeader => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// The group's leader, if it is another node.
    pub(crate) fn remote_leader(&self, group: &GroupHandle) -> Option<NodeId> {
        remote_leader(*group.leadership().borrow(), self.me)
    }

    /// Waits briefly for a leader change. Returns `NO_LEADER` after the deadline.
    pub(crate) async fn wait_for_leader(&self, group: &GroupHandle, until: Instant) -> Result<()> {
        wait_for_leader(group.leadership(), until).await.map_err(|_| no_leader_of(group.id().get()))
    }

    /// Sets the peer addresses recorded in the cluster's rows.
    pub(crate) fn set_addresses(&self, addresses: BTreeMap<NodeId, PeerAddress>) {
        self.caller.reached_at(addresses);
    }

    /// Time to keep retrying while there is no leader.
    pub(crate) fn leader_timeout(&self) -> Duration {
        self.leader_timeout
    }
}

/// For each part of a proposal on this node, whether its preconditions held. `None` if this node is not the leader.
pub(crate) fn local_outcome(id: &str, outcome: Result<Applied, ProposeError>) -> Result<Option<Vec<bool>>> {
    match outcome {
        Ok(applied) => Ok(Some(applied.outcomes.iter().map(|one| *one == PartOutcome::Applied).collect())),
        Err(ProposeError::NotLeader { .. }) => Ok(None),
        Err(error) => Err(of_proposal(id, &error)),
    }
}

/// The leader, if it is another node.
pub(crate) fn remote_leader(leadership: Leadership, me: NodeId) -> Option<NodeId> {
    match leadership {
        Leadership::Follower { leader } => leader.filter(|leader| *leader != me),
        Leadership::Leader { .. } | Leadership::Stopped => None,
    }
}

/// Awaits the leader's response, and abandons it if the leader changes.
pub(crate) async fn until_deposed<T>(
    mut leadership: watch::Receiver<Leadership>,
    leader: NodeId,
    answer: impl Future<Output = Result<T, RpcError>>,
) -> Result<T, RpcError> {
    let deposed = |now: &Leadership| !matches!(now, Leadership::Follower { leader: Some(now) } if *now == leader);
    tokio::select! {
        answer = answer => answer,
        _ = leadership.wait_for(deposed) => Err(RpcError::Unknown),
    }
}

/// Waits briefly for a leader change. Returns `NO_LEADER` after the deadline.
pub(crate) async fn wait_for_leader(mut leadership: watch::Receiver<Leadership>, until: Instant) -> Result<()> {
    if Instant::now() >= until || *leadership.borrow_and_update() == Leadership::Stopped {
        return Err(no_leader());
    }
    // Ignore a timeout: the caller retries even if the leader has not changed.
    let _ = tokio::time::timeout(RETRY_INTERVAL, leadership.changed()).await;
    Ok(())
}

fn decode_answer(bytes: Bytes) -> Option<answer::What> {
    Answer::decode(bytes).ok()?.what
}

pub(crate) fn encode_fault(error: &Error) -> Fault {
    Fault {
        code: error.code.as_str().to_owned(),
        message: error.message.clone(),
        details: error.details.as_ref().map(|details| details.to_string().into()).unwrap_or_default(),
    }
}

/// Decodes a peer's error. An unknown code from a newer release becomes an internal error.
pub(crate) fn decode_fault(fault: Fault) -> Error {
    let code = Code::of_wire(&fault.code).unwrap_or(Code::Internal);
    let details = serde_json::from_slice(&fault.details).ok().map(Box::new);
    Error { code, message: fault.message, details }
}

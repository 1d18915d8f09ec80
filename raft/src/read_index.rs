//! Linearizable reads with Raft's ReadIndex.
//!
//! A leader may have been deposed without knowing it. Before a read, it confirms its leadership with a quorum, and
//! waits until it has applied everything that was committed when the read began. A new leader first applies an entry of
//! its own term. All waiting reads share one confirmation. Lease reads are not used, because a follower that restarts
//! quickly forgets the lease.

use openraft::ReadPolicy;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use tokio::sync::{mpsc, oneshot};

use crate::consensus::{Runtime, log_id_public};
use crate::disk::StateDisk;
use crate::environment::RaftOf;
use crate::failpoint::{self, Failpoint};
use crate::member::MemberId;
use crate::runtime::spawn_boxed;
use crate::types::{LogId, NodeId};

/// Maximum number of queued reads per group.
const QUEUE: usize = 4096;

/// A linearizable read failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// This node does not lead.
    #[error("this node does not lead the group; ask node {}", .leader.map_or("unknown".into(), |n| n.to_string()))]
    NotLeader {
        /// The presumed leader, if known.
        leader: Option<NodeId>,
    },
    /// A quorum did not answer.
    #[error("no quorum answered; retry the read")]
    NoQuorum,
    /// The read queue is full.
    #[error("too many reads are waiting; retry later")]
    Overloaded,
    /// The group has stopped on this node.
    #[error("the group has stopped on this node")]
    Stopped,
}

type Outcome = Result<LogId, ReadError>;

/// The read queue of a group.
#[derive(Debug, Clone)]
pub(crate) struct Reads(mpsc::Sender<oneshot::Sender<Outcome>>);

impl Reads {
    pub(crate) fn start<RT: Runtime, D: StateDisk>(raft: RaftOf<RT, D>) -> Self {
        let (queue, waiting) = mpsc::channel(QUEUE);
        spawn_boxed::<RT>(serve(raft, waiting));
        Reads(queue)
    }

    pub(crate) async fn wait<RT: Runtime>(&self, deadline: std::time::Duration) -> Outcome {
        let (reply, outcome) = oneshot::channel();
        self.0.try_send(reply).map_err(|e| match e {
            mpsc::error::TrySendError::Full(_) => ReadError::Overloaded,
            mpsc::error::TrySendError::Closed(_) => ReadError::Stopped,
        })?;
        match RT::timeout(deadline, outcome).await {
            Ok(outcome) => outcome.unwrap_or(Err(ReadError::Stopped)),
            Err(_) => Err(ReadError::NoQuorum),
        }
    }
}

async fn serve<RT: Runtime, D: StateDisk>(raft: RaftOf<RT, D>, mut queue: mpsc::Receiver<oneshot::Sender<Outcome>>) {
    let mut waiting = Vec::new();
    while queue.recv_many(&mut waiting, QUEUE).await > 0 {
        let outcome = probe(&raft).await;
        for reply in waiting.drain(..) {
            // Ignore a failed send, which means that the caller was cancelled.
            let _ = reply.send(outcome.clone());
        }
    }
}

async fn probe<RT: Runtime, D: StateDisk>(raft: &RaftOf<RT, D>) -> Outcome {
    if failpoint::is_active(Failpoint::ReadWithoutAsking)
        && let Some(applied) = raft.metrics().borrow_watched().last_applied
    {
        return Ok(log_id_public(&applied));
    }
    let linearizer = match raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
        Ok(linearizer) => linearizer,
        Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
            return Err(ReadError::NotLeader { leader: forward.leader_id.map(MemberId::node) });
        }
        Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => return Err(ReadError::NoQuorum),
        Err(RaftError::Fatal(_)) => return Err(ReadError::Stopped),
    };
    match linearizer.await_ready(raft).await {
        Ok(state) => Ok(log_id_public(state.read_log_id().log_id())),
        Err(_) => Err(ReadError::Stopped),
    }
}

//! Read indexes that cost no round of heartbeats.
//!
//! Two cases need no heartbeats, because other messages already show that a quorum had no later term when the read
//! began. In the first case, the leader and the follower that asks for the index form a quorum. In the second, an entry
//! that was appended after the read began is committed.

use std::collections::BTreeSet;

use openraft::ServerState;
use tokio::sync::oneshot;

use super::{Group, Leadership};
use crate::consensus::log_id_public;
use crate::environment::Environment;
use crate::member::MemberId;
use crate::read_index::ReadError;
use crate::types::{LogId, NodeId, Term};

/// The end of a leader's log at the time when a read began.
#[derive(Debug, Clone, Copy)]
#[doc(hidden)]
pub struct ReadStart(LogId);

#[doc(hidden)]
impl<E: Environment> Group<E> {
    /// The term of this node's durable vote. The node has supported no leader of a later term.
    ///
    /// `None` unless this replica is a voter. Otherwise a deposed leader could mistake a new replica's term for the
    /// term of this node's previous replica, which may have voted for a newer leader.
    pub fn voted_term(&self) -> Option<Term> {
        if !self.is_voter() {
            return None;
        }
        self.inner().log.vote().map(|vote| Term(vote.leader_id.term))
    }

    /// Returns the index that `follower` must apply before a read. `term` is its [`Group::voted_term`], taken after the
    /// read began.
    pub async fn read_index_for(&self, follower: NodeId, term: Option<Term>) -> Result<u64, ReadError> {
        let index = match self.committed_if_quorum_with(follower, term).await {
            Some(index) => index,
            None => self.read_index().await?.index,
        };
        self.send_commit_notice(follower, index);
        Ok(index)
    }

    /// The commit index, if this node leads in `term`, has committed an entry in that term, and forms a quorum with
    /// `follower`.
    async fn committed_if_quorum_with(&self, follower: NodeId, term: Option<Term>) -> Option<u64> {
        let Term(term) = term?;
        let (reply, index) = oneshot::channel();
        let asked = self.raft().external_request(move |state| {
            let leader = state.vote_ref().leader_id;
            let is_majority = |voters: &BTreeSet<MemberId>| {
                voters.iter().filter(|voter| **voter == leader.voted_for || voter.node() == follower).count() * 2
                    > voters.len()
            };
            let is_confirmed = state.server_state == ServerState::Leader
                && leader.term == term
                && state.membership_state.effective().membership().get_joint_config().iter().all(is_majority);
            let committed = state.cluster_committed().filter(|id| is_confirmed && id.leader_id.term == term);
            reply.send(committed.map(|id| id.index)).unwrap_or_default();
        });
        asked.await.ok()?;
        index.await.ok()?
    }

    /// Tells `follower` without delay that `index` is committed, because a read there waits for it.
    pub fn send_commit_notice(&self, follower: NodeId, index: u64) {
        self.inner().awaited.send_if_modified(|awaited| {
            let highest = awaited.entry(follower).or_default();
            std::mem::replace(highest, index.max(*highest)) < index
        });
    }

    /// Marks the beginning of a read that waits for a later write. `None` unless this node leads.
    pub fn begin_read(&self) -> Option<ReadStart> {
        let last = log_id_public(&self.inner().log.last()?);
        (*self.inner().leadership.borrow() == Leadership::Leader { term: Term(last.term) }).then_some(ReadStart(last))
    }

    /// The applied index, if a commit since `start` has made it a valid read index for that read.
    pub fn read_index_since(&self, ReadStart(start): ReadStart) -> Option<u64> {
        let applied = self.read(|reader| reader.applied()).ok()??.log_id;
        (applied.term == start.term && applied.index > start.index).then_some(applied.index)
    }
}

//! Reads and changes the members of a group. Callers name nodes, which this module translates to member ids.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::Instant;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, ForwardReason, RaftError};
use openraft::raft::ClientWriteResponse;
use openraft::{AsyncRuntime as _, ChangeMembers, Precondition, ServerState};
use tokio::sync::oneshot;

use crate::btree;
use crate::consensus::{Committed, RaftMembership, RaftStoredMembership, Types};
use crate::environment::Environment;
use crate::group::{Group, MembershipError};
use crate::member::MemberId;
use crate::read_index::ReadError;
use crate::types::{NodeId, PeerAddress, Term};

type ChangeResult<C> = Result<ClientWriteResponse<C>, RaftError<C, ClientWriteError<C>>>;
type Change = ChangeMembers<MemberId, PeerAddress>;

/// Delay between attempts at a membership change.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// One step of a replica's move.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MembershipChange {
    /// Adds a learner, without waiting for it to catch up. Refused if the node is a member in any generation.
    AddLearner {
        /// The learner's node.
        node: NodeId,
        /// The generation of its replica.
        generation: u32,
        /// The node's address.
        address: PeerAddress,
    },
    /// Replaces the voters, which must all be members. Former voters become learners.
    SetVoters(BTreeSet<NodeId>),
    /// Removes a learner.
    RemoveLearner(NodeId),
}

/// The effective membership in openraft's core task. The published copy may lag behind it.
struct CurrentMembership {
    stored: Arc<RaftStoredMembership>,
    is_committed: bool,
}

impl<E: Environment> Group<E> {
    /// Sets the initial membership of a new group. Fails if it already has members. Exactly one node calls this, once.
    pub async fn initialize(&self, members: BTreeMap<NodeId, PeerAddress>) -> Result<(), MembershipError> {
        let own = self.inner().member;
        let id = |node| if node == own.node() { Ok(own) } else { member_id(node, 0) };
        let members = members.into_iter().map(|(node, address)| id(node).map(|member| (member, address)));
        let members: BTreeMap<_, _> = btree::try_collect(members)?;
        match self.raft().initialize(members).await {
            Ok(()) => Ok(()),
            Err(RaftError::APIError(error)) => Err(MembershipError::Refused(error.to_string())),
            Err(RaftError::Fatal(_)) => Err(MembershipError::Stopped),
        }
    }

    /// Returns true if the group has members.
    pub async fn is_initialized(&self) -> Result<bool, MembershipError> {
        self.raft().is_initialized().await.map_err(|_| MembershipError::Stopped)
    }

    /// Adds a learner and waits until it has caught up.
    pub async fn add_learner(&self, node: NodeId, address: PeerAddress) -> Result<(), MembershipError> {
        let member = self.member_of(node)?;
        self.retry_change(|| self.raft().add_learner(member, address.clone(), true)).await
    }

    /// Updates the addresses of members. This cannot substitute one node for another, because the handshake verifies
    /// the peer's identity.
    pub async fn set_addresses(&self, addresses: BTreeMap<NodeId, PeerAddress>) -> Result<(), MembershipError> {
        self.change(None, |members| {
            // Skip other nodes, which openraft would add as learners.
            let known = addresses.into_iter().filter_map(|(node, to)| Some((find_member(members, node)?, to)));
            Ok(Change::SetNodes(btree::collect(known)))
        })
        .await
    }

    /// Replaces the voters, which must all be members. Former voters become learners, so that they receive the change
    /// and start no elections. [`Group::remove_learners`] then removes them.
    pub async fn change_voters(&self, voters: BTreeSet<NodeId>) -> Result<(), MembershipError> {
        self.change(None, |members| resolve_all(members, voters).map(Change::ReplaceAllVoters)).await
    }

    /// Removes learners from the group.
    pub async fn remove_learners(&self, learners: BTreeSet<NodeId>) -> Result<(), MembershipError> {
        self.change(None, |members| resolve_all(members, learners).map(Change::RemoveNodes)).await
    }

    /// Commits the change that `plan` derives from the members, unless they or the given term change first.
    async fn change(
        &self,
        term: Option<Term>,
        plan: impl FnOnce(&RaftMembership) -> Result<Change, MembershipError>,
    ) -> Result<(), MembershipError> {
        let stored = self.current_membership(term).await?.stored;
        let change = plan(stored.membership())?;
        let retain = !matches!(change, Change::RemoveNodes(_));
        self.retry_change(|| {
            let mut preconditions =
                vec![Precondition::LastMembershipLogId { last_membership_log_id: *stored.log_id() }];
            if let Some(Term(term)) = term {
                preconditions.push(Precondition::CommittedLeaderId { committed_leader_id: Committed::new(term) });
            }
            self.raft().change_membership_if(change.clone(), retain, preconditions)
        })
        .await
    }

    /// Retries a membership change while this node leads but cannot append the change yet, as when the first
    /// entry of the term is not committed or the leader's lease has expired. Expired leases are common when the
    /// quorum depends on a single follower.
    async fn retry_change<F>(&self, attempt: impl Fn() -> F) -> Result<(), MembershipError>
    where
        F: Future<Output = ChangeResult<Types<E::Runtime>>>,
    {
        let until = <E::Runtime as openraft::AsyncRuntime>::Instant::now() + self.inner().deadline;
        loop {
            let error = match attempt().await {
                Ok(done) if done.membership.is_some() => return Ok(()),
                // If the result has no membership, a different entry has overwritten the membership change in the log.
                Ok(_) => return Err(MembershipError::OutcomeUnknown),
                Err(error) => error,
            };
            let again = match error.api_error() {
                Some(ClientWriteError::ForwardToLeader(forward)) => forward.reason == ForwardReason::LeaseExpired,
                Some(ClientWriteError::ChangeMembershipError(ChangeMembershipError::UncommittedLeaderLog(_))) => true,
                _ => false,
            };
            if !again || <E::Runtime as openraft::AsyncRuntime>::Instant::now() >= until {
                return Err(membership_error(error));
            }
            E::Runtime::sleep(RETRY_DELAY).await;
        }
    }

    /// All voters and learners, with their addresses.
    pub fn members(&self) -> BTreeMap<NodeId, PeerAddress> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        btree::collect(metrics.membership_config.nodes().map(|(member, address)| (member.node(), address.clone())))
    }

    pub(crate) fn address_of(&self, node: NodeId) -> Option<PeerAddress> {
        let stored = self.published_membership();
        stored.membership().get_node(&find_member(stored.membership(), node)?).cloned()
    }

    fn published_membership(&self) -> Arc<RaftStoredMembership> {
        Arc::clone(&self.raft().server_metrics().borrow_watched().membership_config)
    }

    pub(crate) fn member_of(&self, node: NodeId) -> Result<MemberId, MembershipError> {
        resolve(self.published_membership().membership(), node)
    }

    /// Fails if a term is given and this replica does not lead in it.
    async fn current_membership(&self, term: Option<Term>) -> Result<CurrentMembership, MembershipError> {
        let (reply, current) = oneshot::channel();
        // Avoid `with_raft_state`, which logs an error if the caller is cancelled.
        let asked = self.raft().external_request(move |state| {
            let led_term = (state.server_state == ServerState::Leader).then_some(Term(state.vote_ref().leader_id.term));
            let stored = Arc::clone(state.membership_state.effective());
            let is_committed = stored.log_id().as_ref() <= state.cluster_committed();
            drop(
                reply.send((term.is_none() || term == led_term).then_some(CurrentMembership { stored, is_committed })),
            );
        });
        asked.await.map_err(|_| MembershipError::Stopped)?;
        let current = current.await.map_err(|_| MembershipError::Stopped)?;
        current.ok_or_else(|| MembershipError::NotLeader { leader: self.status().leader })
    }
}

#[doc(hidden)]
impl<E: Environment> Group<E> {
    /// The generation of this replica.
    pub fn generation(&self) -> u32 {
        self.inner().generation
    }

    /// The id of this replica in Raft, for tests that check that none is reused.
    pub fn member_id(&self) -> u64 {
        self.inner().member.0
    }

    /// The generations of all members. While a new replica catches up, these may include an earlier one of its node.
    pub fn generations(&self) -> BTreeMap<NodeId, u32> {
        generations(self.published_membership().membership())
    }

    /// Returns true if this replica is a voter. Other generations of its node do not count.
    pub fn is_voter(&self) -> bool {
        let stored = self.published_membership();
        !self.is_deleted()
            && stored.membership().get_joint_config().iter().any(|set| set.contains(&self.inner().member))
    }

    /// Commits a membership change, provided that this replica leads in `term`.
    pub async fn change_membership_in(&self, term: Term, change: MembershipChange) -> Result<(), MembershipError> {
        self.change(Some(term), |members| match change {
            MembershipChange::AddLearner { node, generation, address } => match find_member(members, node) {
                Some(_) => Err(MembershipError::Refused(format!("node {node} is already a member"))),
                None => Ok(Change::AddNodes(BTreeMap::from([(member_id(node, generation)?, address)]))),
            },
            MembershipChange::SetVoters(voters) => resolve_all(members, voters).map(Change::ReplaceAllVoters),
            MembershipChange::RemoveLearner(node) => resolve_all(members, [node].into()).map(Change::RemoveNodes),
        })
        .await
    }

    /// The generations of all members, once a quorum has confirmed that this replica leads in `term`. Refused while a
    /// change is in progress, so no earlier change can bring back a replica that the result lacks.
    pub async fn committed_members(&self, term: Term) -> Result<BTreeMap<NodeId, u32>, MembershipError> {
        self.read_index().await.map_err(|error| match error {
            ReadError::NotLeader { leader } => MembershipError::NotLeader { leader },
            ReadError::NoQuorum | ReadError::Overloaded => MembershipError::NotLeader { leader: None },
            ReadError::Stopped => MembershipError::Stopped,
        })?;
        let CurrentMembership { stored, is_committed } = self.current_membership(Some(term)).await?;
        if !is_committed || stored.membership().get_joint_config().len() > 1 {
            return Err(MembershipError::Refused("another change is in progress".into()));
        }
        Ok(generations(stored.membership()))
    }
}

fn generations(members: &RaftMembership) -> BTreeMap<NodeId, u32> {
    btree::collect(members.nodes().map(|(member, _)| (member.node(), member.generation())))
}

fn member_id(node: NodeId, generation: u32) -> Result<MemberId, MembershipError> {
    let refused = || MembershipError::Refused(format!("node id {node} with generation {generation} is out of range"));
    MemberId::new(node, generation).ok_or_else(refused)
}

/// The member that `node` is in a membership.
fn find_member(members: &RaftMembership, node: NodeId) -> Option<MemberId> {
    members.nodes().map(|(member, _)| *member).find(|member| member.node() == node)
}

/// The member id of a node. A node that is not a member has generation 0.
fn resolve(members: &RaftMembership, node: NodeId) -> Result<MemberId, MembershipError> {
    find_member(members, node).map_or_else(|| member_id(node, 0), Ok)
}

fn resolve_all(members: &RaftMembership, nodes: BTreeSet<NodeId>) -> Result<BTreeSet<MemberId>, MembershipError> {
    btree::try_collect(nodes.into_iter().map(|node| resolve(members, node)))
}

fn membership_error<E: openraft::RaftTypeConfig<NodeId = MemberId>>(
    error: RaftError<E, ClientWriteError<E>>,
) -> MembershipError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
            MembershipError::NotLeader { leader: forward.leader_id.map(MemberId::node) }
        }
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => MembershipError::OutcomeUnknown,
        RaftError::APIError(other) => MembershipError::Refused(other.to_string()),
        RaftError::Fatal(_) => MembershipError::Stopped,
    }
}

//! The handle to one Raft group on this node.
//!
//! - `membership`: reads and changes its members;
//! - `read_index`: read indexes that need no heartbeats;
//! - `log_reader` and `audit`: read the retained log, and compare it with the state;
//! - `durable`: flushes the state;
//! - `erasure`: removes deleted data from the files;
//! - `failure`: ends the process if the group fails.

pub(crate) mod audit;
mod durable;
mod erasure;
pub(crate) mod failure;
pub(crate) mod log_reader;
pub(crate) mod membership;
pub(crate) mod read_index;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use futures::FutureExt;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use openraft::{AsyncRuntime as _, ServerState};
use orbit_proto::store;
use tokio::sync::watch;

use self::audit::LostWrite;
use self::log_reader::LogEntry;
use crate::btree;
use crate::clock::GroupClock;
use crate::consensus::{RaftVote, Types, log_id_public};
use crate::disk::{self, StateDisk};
use crate::environment::{Environment, Raft};
use crate::error::Error;
use crate::log_store::{self, GroupLog};
use crate::member::MemberId;
use crate::network::{AwaitedCommits, LearnerThrottle, SnapshotTransfers};
use crate::propose::{Applied, Proposals, ProposeError};
use crate::read_index::{ReadError, Reads};
use crate::state_store::read::Reader;
use crate::state_store::{
    self, BarrierSnapshot, BarrierWatch, Barriers, DurableIndex, LogBarrier, StateHash, TooManyBarriers,
};
use crate::telemetry::Instruments;
use crate::types::{GroupId, LogId, NodeId, Term};

pub use crate::leadership::Leadership;

/// The status of a group on this node, for display and tests. The log positions may lag slightly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupStatus {
    /// The term.
    pub term: Term,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// The index of the last entry in the log.
    pub last_index: Option<u64>,
    /// The last entry known to be committed.
    pub committed: Option<LogId>,
    /// The last entry applied.
    pub applied: Option<LogId>,
    /// The last entry of the last snapshot.
    pub snapshot: Option<LogId>,
    /// The last entry purged.
    pub purged: Option<LogId>,
    /// The voters. During joint consensus, both the old and the new ones.
    pub voters: BTreeSet<NodeId>,
    /// The voter sets: one, or two during joint consensus. A quorum needs a majority of each. If the leader fails
    /// during a change, the group stays in joint consensus until [`Group::change_voters`] is called with the last set.
    pub majorities: Vec<BTreeSet<NodeId>>,
    /// The learners.
    pub learners: BTreeSet<NodeId>,
    /// The match index of each member. Set only on the leader.
    pub matched: BTreeMap<NodeId, u64>,
}

/// A membership change failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// This node does not lead.
    #[error("this node does not lead the group; ask node {}", .leader.map_or("unknown".into(), |n| n.to_string()))]
    NotLeader {
        /// The presumed leader, if known.
        leader: Option<NodeId>,
    },
    /// The change is not allowed.
    #[error("invalid membership change: {0}")]
    Refused(String),
    /// The change may or may not have taken effect.
    #[error("the outcome is unknown; check the membership before retrying")]
    OutcomeUnknown,
    /// The group has stopped on this node.
    #[error("the group has stopped on this node")]
    Stopped,
}

/// A handle to one Raft group on this node. Clones refer to the same group.
pub struct Group<E: Environment>(Arc<Inner<E>>);

pub(crate) struct Inner<E: Environment> {
    pub(crate) id: GroupId,
    pub(crate) member: MemberId,
    pub(crate) generation: u32,
    /// Set before the first row of the replica is erased.
    pub(crate) deleted: AtomicBool,
    pub(crate) machine_dropped: watch::Receiver<()>,
    pub(crate) raft: Raft<E>,
    pub(crate) log: GroupLog<E::LogDisk>,
    pub(crate) state: E::StateDisk,
    pub(crate) barriers: Arc<Barriers<E::StateDisk>>,
    pub(crate) durable: DurableIndex,
    pub(crate) fatal: disk::FatalHook,
    /// Held during a flush of the state, which all groups of the node share.
    pub(crate) flush_lock: Arc<tokio::sync::Mutex<()>>,
    pub(crate) transfers: Arc<SnapshotTransfers>,
    pub(crate) clock: Arc<GroupClock>,
    pub(crate) proposals: Proposals,
    pub(crate) reads: Reads,
    pub(crate) candidacy: Mutex<Candidacy>,
    pub(crate) throttle: Arc<LearnerThrottle>,
    pub(crate) awaited: AwaitedCommits,
    pub(crate) instruments: Instruments,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) deadline: Duration,
    /// Time limit for each stage of a leadership transfer, such as draining in-flight proposals or waiting for the new
    /// leader. New proposals wait meanwhile.
    pub(crate) transfer_time: Duration,
}

/// The inputs of openraft's election switch.
///
/// A leader that has begun a transfer rejects reads and writes. If the target fails, only an election ends that state,
/// so a leader may always campaign.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) struct Candidacy {
    abstains: bool,
    leads: bool,
}

/// A handle that does not keep the group alive.
pub(crate) struct WeakGroup<E: Environment>(Weak<Inner<E>>);

impl<E: Environment> WeakGroup<E> {
    pub(crate) fn upgrade(&self) -> Option<Group<E>> {
        self.0.upgrade().map(Group)
    }
}

impl<E: Environment> Clone for Group<E> {
    fn clone(&self) -> Self {
        Group(Arc::clone(&self.0))
    }
}

impl<E: Environment> fmt::Debug for Group<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group").field("id", &self.0.id).finish_non_exhaustive()
    }
}

impl<E: Environment> Group<E> {
    pub(crate) fn new(inner: Inner<E>) -> Self {
        Group(Arc::new(inner))
    }

    /// The group's id.
    pub fn id(&self) -> GroupId {
        self.0.id
    }

    /// Returns true once the deletion of this replica has begun. All reads fail from then on.
    #[doc(hidden)]
    pub fn is_deleted(&self) -> bool {
        self.0.deleted.load(Ordering::SeqCst)
    }

    /// Returns the outcome of a finished read, or an error if the replica's deletion has begun and may have affected
    /// the read.
    pub(crate) fn unless_deleted<T, F: From<disk::Error>>(&self, outcome: Result<T, F>) -> Result<T, F> {
        if self.is_deleted() { Err(disk::Error::Closed.into()) } else { outcome }
    }

    /// Proposes parts and waits until they are applied on this node. The parts go into one entry, possibly together
    /// with other proposals. The entry gets the term in which this node leads when the entry is built.
    pub async fn propose(&self, parts: Vec<store::Part>) -> Result<Applied, ProposeError> {
        self.0.proposals.propose::<E::Runtime>(parts, self.0.deadline).await
    }

    /// Like [`Group::propose`], but fails unless this node leads in `term`, the term in which the caller read the
    /// state.
    ///
    /// This waits for the outcome without a time limit, so that the caller can perform the side effects even of a late
    /// commit. The `late` callback runs when the usual deadline passes, so that the caller can report an unknown
    /// outcome to its own clients.
    pub async fn propose_in(
        &self,
        term: Term,
        parts: Vec<store::Part>,
        late: impl FnOnce() + Send,
    ) -> Result<Applied, ProposeError> {
        let start = tokio::time::Instant::now();
        let applied = self.0.proposals.propose_in::<E::Runtime>(term, parts, self.0.deadline, late).await?;
        self.0.instruments.commit.record(start.elapsed().as_secs_f64(), &[]);
        Ok(applied)
    }

    /// Watches this node's role. A slow receiver may miss intermediate values, but always sees the latest.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.0.leadership.clone()
    }

    /// Waits until a read of the local state is linearizable: it sees every write acknowledged before this call.
    pub async fn read_index(&self) -> Result<LogId, ReadError> {
        self.0.reads.wait::<E::Runtime>(self.0.deadline).await
    }

    /// Reads a point-in-time view of the applied state. Call [`Group::read_index`] first unless a stale read is
    /// acceptable.
    pub fn read<R>(&self, reader: impl FnOnce(&Reader<'_>) -> R) -> R {
        // Check for a deletion after taking the view. A deletion that begins later does not affect the view.
        self.0.state.read(|view| reader(&Reader::new(self.0.id, if self.is_deleted() { &DeletedView } else { view })))
    }

    /// Reads about `bytes_max` bytes of entries, leaving out purged ones. Only applied entries are final.
    pub fn read_log(&self, indexes: Range<u64>, bytes_max: usize) -> Result<Vec<LogEntry>, log_store::Error> {
        self.unless_deleted(log_reader::read(&self.0.log, indexes, bytes_max))
    }

    /// Hashes the applied state. Reads all of it.
    pub fn state_hash(&self) -> Result<StateHash, state_store::Error> {
        self.read(|reader| reader.hash())
    }

    /// Finds writes that are in the retained log but missing from the state snapshot `moment`.
    pub async fn lost_writes(&self, moment: &BarrierSnapshot<E::StateDisk>) -> Result<Vec<LostWrite>, Error> {
        self.unless_deleted(audit::lost_writes(&self.0.log, moment).await)
    }

    /// Starts waiting for this replica to apply a log barrier. Propose [`LogBarrier::part`] only after all replicas of
    /// interest have started waiting.
    pub fn watch(&self, barrier: &LogBarrier) -> Result<BarrierWatch<E::StateDisk>, TooManyBarriers> {
        self.0.barriers.watch(barrier)
    }

    /// The current log time, in milliseconds since 1970. Entries proposed afterwards have this time or a later one.
    /// Meaningful only on the leader.
    pub fn now_ms(&self) -> u64 {
        self.0.clock.now_ms()
    }

    /// This node's wall clock, in milliseconds since 1970.
    pub(crate) fn wall_ms(&self) -> u64 {
        self.0.clock.wall_ms()
    }

    /// Transfers leadership to another voter and waits briefly for that voter to take over. [`Group::leadership`] shows
    /// the result. New proposals are held back during the transfer, so that their outcome is never unknown: afterwards
    /// they either proceed on this node or are rejected.
    pub async fn transfer_leadership(&self, to: NodeId) -> Result<(), MembershipError> {
        let held_up = self.0.proposals.pause::<E::Runtime>(self.0.transfer_time).await;
        let target = self.member_of(to)?;
        if target == self.0.member {
            return Ok(());
        }
        self.0.raft.trigger().transfer_leader(target).await.map_err(|_| MembershipError::Stopped)?;
        let mut leadership = self.leadership();
        let moved = async { drop(leadership.wait_for(|now| !matches!(now, Leadership::Leader { .. })).await) };
        let _ = E::Runtime::timeout(self.0.transfer_time, moved).await;
        drop(held_up);
        Ok(())
    }

    /// Enables or disables elections after a leader timeout. Either way, this node still votes and accepts leadership
    /// transfers.
    pub fn stand_for_election(&self, stands: bool) {
        self.update_candidacy(|candidacy| candidacy.abstains = !stands);
    }

    fn update_candidacy(&self, update: impl FnOnce(&mut Candidacy)) {
        let mut candidacy = self.0.candidacy.lock().unwrap_or_else(PoisonError::into_inner);
        let before = *candidacy;
        update(&mut candidacy);
        // Setting the switch wakes the group.
        if *candidacy != before {
            self.0.raft.runtime_config().elect(candidacy.leads || !candidacy.abstains);
        }
    }

    /// Makes the state durable now, so that the log up to here may be purged.
    pub async fn take_snapshot(&self) -> Result<(), MembershipError> {
        self.make_durable(u64::MAX).await?;
        self.mark_snapshot().await
    }

    /// Moves openraft's snapshot index to the applied one. The state becomes durable later.
    pub(crate) async fn mark_snapshot(&self) -> Result<(), MembershipError> {
        self.0.raft.trigger().snapshot().await.map_err(|_| MembershipError::Stopped)
    }

    /// Purges the log up to an index, but never beyond the durable state.
    pub async fn purge_log(&self, upto: u64) -> Result<(), MembershipError> {
        let Some(last) = self.0.durable.next().checked_sub(1) else { return Ok(()) };
        self.0.raft.trigger().purge_log(upto.min(last)).await.map_err(|_| MembershipError::Stopped)
    }

    /// Index of the first entry that may be missing from the durable state.
    pub(crate) fn durable_next(&self) -> u64 {
        self.0.durable.next()
    }

    /// Returns a handle that does not keep the group alive.
    pub(crate) fn downgrade(&self) -> WeakGroup<E> {
        WeakGroup(Arc::downgrade(&self.0))
    }

    pub(crate) fn inner(&self) -> &Inner<E> {
        &self.0
    }

    pub(crate) fn raft(&self) -> &Raft<E> {
        &self.0.raft
    }

    /// Waits until this replica has applied `index`. Returns `None` if the group stops first.
    #[doc(hidden)]
    pub async fn wait_applied(&self, index: u64) -> Option<()> {
        let mut applied = self.0.raft.watch_apply_progress();
        while applied.get().is_none_or(|id| id.index < index) {
            applied.changed().await.ok()?;
        }
        // Also wait for openraft's metrics, which are published just after the apply progress. Callers may read the
        // group's status next.
        let mut metrics = self.0.raft.metrics();
        while metrics.borrow_watched().last_applied.is_none_or(|id| id.index < index) {
            metrics.changed().await.ok()?;
        }
        Some(())
    }

    /// The index in [`GroupStatus::applied`], or 0.
    pub(crate) fn applied_index(&self) -> u64 {
        self.0.raft.metrics().borrow_watched().last_applied.map_or(0, |id| id.index)
    }

    /// The group's current status.
    pub fn status(&self) -> GroupStatus {
        status(&self.0.raft.metrics().borrow_watched())
    }

    /// Waits until the status satisfies `wanted`. Returns `None` if the group stops first.
    pub async fn wait_for(&self, mut wanted: impl FnMut(&GroupStatus) -> bool) -> Option<GroupStatus> {
        let mut metrics = self.0.raft.metrics();
        loop {
            let now = status(&metrics.borrow_watched());
            if wanted(&now) {
                return Some(now);
            }
            metrics.changed().await.ok()?;
        }
    }

    /// Tells the group that another node leads in `term`. This is needed when that leader's heartbeats do not reach
    /// this node. If this node leads in an earlier term, it steps down.
    pub async fn is_led_by(&self, leader: NodeId, term: Term) {
        // Do nothing once replicas have moved, because a node id alone then no longer identifies the leader's replica.
        if self.generation() == 0 && self.generations().values().all(|generation| *generation == 0) {
            self.is_led_by_replica(leader, 0, term).await;
        }
    }

    /// Like [`Group::is_led_by`], for groups whose replicas move. The generation must come from the leader itself,
    /// because this replica stores a vote for that member and then accepts no other leader in the term.
    #[doc(hidden)]
    pub async fn is_led_by_replica(&self, leader: NodeId, generation: u32, term: Term) {
        let Some(leader) = MemberId::new(leader, generation) else { return };
        // Read only two metrics instead of the full status, because this runs once a second for every group that
        // another node leads.
        let (known, is_led) = {
            let metrics = self.0.raft.metrics();
            let now = metrics.borrow_watched();
            (Term(now.current_term), now.current_leader.is_some())
        };
        // Return if the information is outdated or already known. An equal term alone is not enough: this node may not
        // know the term's leader, for example after it lost that election.
        if known > term || known == term && is_led {
            return;
        }
        // Deliver an empty heartbeat on the leader's behalf.
        let vote = RaftVote::new_committed(term.0, leader);
        let heartbeat = AppendEntriesRequest { vote, prev_log_id: None, leader_commit: None, entries: Vec::new() };
        // Ignore the result: the call fails only if the group has stopped.
        let _ = self.0.raft.append_entries(heartbeat).await;
    }

    /// Triggers a heartbeat if this node leads, and stores the commit index. Never blocks.
    pub(crate) fn beat(&self) {
        self.0.log.flush_committed();
        let (leads, has_peers) = {
            let metrics = self.0.raft.server_metrics();
            let now = metrics.borrow_watched();
            (now.state == ServerState::Leader, now.membership_config.nodes().any(|(node, _)| *node != now.id))
        };
        self.update_candidacy(|candidacy| candidacy.leads = leads);
        if leads && has_peers {
            self.0.throttle.next_interval();
            // Bypass Tokio's cooperative budget. With many groups the budget would run out, and the remaining groups
            // would send no heartbeat.
            let _ = tokio::task::unconstrained(self.0.raft.trigger().heartbeat()).now_or_never();
        }
    }

    pub(crate) async fn stop(&self) {
        // Ignore the error: a task that panicked has stopped as well.
        let _ = self.0.raft.shutdown().await;
        self.0.log.flush_committed();
    }
}

fn status<RT: crate::consensus::Runtime>(metrics: &openraft::RaftMetrics<Types<RT>>) -> GroupStatus {
    let membership = metrics.membership_config.membership();
    let replication = metrics.replication.iter().flatten();
    GroupStatus {
        term: Term(metrics.current_term),
        leader: metrics.current_leader.map(MemberId::node),
        last_index: metrics.last_log_index,
        committed: metrics.cluster_committed.as_ref().map(log_id_public),
        applied: metrics.last_applied.as_ref().map(log_id_public),
        snapshot: metrics.snapshot.as_ref().map(log_id_public),
        purged: metrics.purged.as_ref().map(log_id_public),
        voters: btree::collect(membership.voter_ids().map(MemberId::node)),
        majorities: membership
            .get_joint_config()
            .iter()
            .map(|set| btree::collect(set.iter().map(|id| id.node())))
            .collect(),
        learners: btree::collect(membership.non_write_voter_ids().map(MemberId::node)),
        matched: btree::collect(replication.filter_map(|(member, id)| Some((member.node(), id.as_ref()?.index)))),
    }
}

/// The view of a deleted replica. It fails, because its key range is empty or belongs to a later generation.
struct DeletedView;

impl disk::View for DeletedView {
    fn get(&self, _: &[u8]) -> Result<Option<bytes::Bytes>, disk::Error> {
        Err(disk::Error::Closed)
    }

    fn scan(&self, _: &disk::KeyRange, _: &mut disk::Visit<'_>) -> Result<(), disk::Error> {
        Err(disk::Error::Closed)
    }
}

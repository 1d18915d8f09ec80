//! A [`Group`] of any environment.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::sync::watch;

use super::snapshot::{self, PendingSnapshot, SnapshotHandle};
use super::{BlockingPool, Visit, read_through};
use crate::group::membership::MembershipChange;
use crate::group::read_index::ReadStart;
use crate::state_store::read::Reader;
use crate::state_store::{self, LogBarrier, StateHash, TooManyBarriers};
use crate::{
    Applied, Group, GroupId, GroupStatus, Leadership, LogEntry, LogId, MembershipError, NodeId, Part, PeerAddress,
    ProposeError, ReadError, Term, log_store,
};

/// A handle to one Raft group on this node. Clones refer to the same group.
pub type GroupHandle = Arc<dyn AnyGroup>;

erase! {
    /// The methods of [`Group`] that the engine uses.
    AnyGroup for Group<E>;
    sync {
        id() -> GroupId;
        is_deleted() -> bool;
        now_ms() -> u64;
        wall_ms() -> u64;
        applied_index() -> u64;
        status() -> GroupStatus;
        leadership() -> watch::Receiver<Leadership>;
        stand_for_election(stands: bool);
        state_hash() -> Result<StateHash, state_store::Error>;
        read_log(indexes: Range<u64>, bytes_max: usize) -> Result<Vec<LogEntry>, log_store::Error>;
        export_log(indexes: RangeInclusive<u64>, bytes_max: usize) -> Result<Option<(Bytes, u64)>, log_store::Error>;
        members() -> BTreeMap<NodeId, PeerAddress>;
        generation() -> u32;
        generations() -> BTreeMap<NodeId, u32>;
        is_voter() -> bool;
        voted_term() -> Option<Term>;
        send_commit_notice(follower: NodeId, index: u64);
        begin_read() -> Option<ReadStart>;
        read_index_since(start: ReadStart) -> Option<u64>;
    }
    async {
        propose(parts: Vec<Part>) -> Result<Applied, ProposeError>;
        read_index() -> Result<LogId, ReadError>;
        read_index_for(follower: NodeId, term: Option<Term>) -> Result<u64, ReadError>;
        wait_applied(index: u64) -> Option<()>;
        take_snapshot() -> Result<(), MembershipError>;
        advance_purge(index: u64) -> Result<bool, String>;
        erase_node_files(available_bytes: u64) -> Result<(), String>;
        transfer_leadership(to: NodeId) -> Result<(), MembershipError>;
        is_led_by(leader: NodeId, term: Term) -> ();
        is_led_by_replica(leader: NodeId, generation: u32, term: Term) -> ();
        initialize(members: BTreeMap<NodeId, PeerAddress>) -> Result<(), MembershipError>;
        is_initialized() -> Result<bool, MembershipError>;
        set_addresses(addresses: BTreeMap<NodeId, PeerAddress>) -> Result<(), MembershipError>;
        change_voters(voters: BTreeSet<NodeId>) -> Result<(), MembershipError>;
        change_membership_in(term: Term, change: MembershipChange) -> Result<(), MembershipError>;
        committed_members(term: Term) -> Result<BTreeMap<NodeId, u32>, MembershipError>;
    }
    adapted {
        fn blocking_pool(&self) -> BlockingPool {
            BlockingPool::of::<E>()
        }

        fn visit(&self, reader: Visit<'_>) {
            self.read(reader);
        }

        fn propose_in<'a>(
            &'a self,
            term: Term,
            parts: Vec<Part>,
            late: Box<dyn FnOnce() + Send + 'a>,
        ) -> BoxFuture<'a, Result<Applied, ProposeError>> {
            Box::pin(self.propose_in(term, parts, late))
        }

        fn wait_for<'a>(
            &'a self,
            wanted: Box<dyn FnMut(&GroupStatus) -> bool + Send + 'a>,
        ) -> BoxFuture<'a, Option<GroupStatus>> {
            Box::pin(self.wait_for(wanted))
        }

        fn hold_state(&self) -> BoxFuture<'_, Result<SnapshotHandle, state_store::Error>> {
            Box::pin(async { Ok(snapshot::handle(self.downgrade(), self.hold_state().await?)) })
        }

        fn watch(&self, barrier: &LogBarrier) -> Result<PendingSnapshot, TooManyBarriers> {
            let (group, watch) = (self.downgrade(), self.watch(barrier)?);
            Ok(Box::pin(async { Some(snapshot::handle(group, watch.taken().await?)) }))
        }
    }
}

impl dyn AnyGroup {
    /// See [`Group::read`].
    pub fn read<R>(&self, reader: impl FnOnce(&Reader<'_>) -> R) -> R {
        read_through(|reader| self.visit(reader), reader)
    }
}

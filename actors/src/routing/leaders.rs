//! The leader table, which routes requests to shards that have no replica on this node.
//!
//! A new leader announces itself, and every health response repeats what its node leads. The highest term wins. A stale
//! entry is harmless, because a node refuses requests for a shard that it does not serve.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use orbit_raft::failpoint::ignores_local_replicas;
use orbit_raft::{Leadership, NodeId};
use orbit_wire::node::{LedGroup, Voters, question};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::LocalReplica;
use crate::id::ShardId;
use crate::storage::placement;

/// A leader is forgotten after this long without a report.
const REPORT_LIFETIME: Duration = Duration::from_secs(5);
/// Timeout for an announcement. After it, the peer learns of the leader from its next health poll.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_millis(500);
const UNKNOWN: Leadership = Leadership::Follower { leader: None };

/// The last known leader of each shard, among the other nodes.
pub(crate) struct LeaderTable(Vec<Mutex<Entry>>);

struct Entry {
    leadership: watch::Sender<Leadership>,
    /// The report with the highest term. It is kept after it expires, so that reports from a deposed leader are still
    /// rejected.
    report: LedGroup,
    reported_at: Instant,
}

impl Entry {
    fn set(&self, new: Leadership) {
        self.leadership.send_if_modified(|old| *old != Leadership::Stopped && std::mem::replace(old, new) != new);
    }
}

fn lock(entry: &Mutex<Entry>) -> MutexGuard<'_, Entry> {
    entry.lock().unwrap_or_else(PoisonError::into_inner)
}

impl LeaderTable {
    pub(super) fn new(shards: u16) -> Self {
        let reported_at = Instant::now();
        let entry = |_| Entry { leadership: watch::Sender::new(UNKNOWN), report: LedGroup::default(), reported_at };
        Self((0..shards).map(entry).map(Mutex::new).collect())
    }

    /// Records a node's report that it leads a group. The metadata group is ignored, because every node has it.
    pub(crate) fn observe(&self, node: NodeId, report: &LedGroup) {
        let entry = report.group.checked_sub(1).and_then(|shard| self.0.get(shard as usize));
        if let Some(mut entry) = entry.map(lock).filter(|entry| entry.report.term <= report.term) {
            (entry.report, entry.reported_at) = (report.clone(), Instant::now());
            entry.set(Leadership::Follower { leader: Some(node) });
        }
    }

    /// Forgets the leaders that have stopped reporting, which ends the calls that wait for them.
    pub(crate) fn expire(&self) {
        let expired = self.0.iter().map(lock).filter(|entry| entry.reported_at.elapsed() >= REPORT_LIFETIME);
        expired.for_each(|entry| entry.set(UNKNOWN));
    }

    /// A shard's leader with its last report.
    pub(crate) fn get(&self, shard: ShardId) -> Option<(NodeId, LedGroup)> {
        let entry = lock(self.0.get(usize::from(shard))?);
        let Leadership::Follower { leader } = *entry.leadership.borrow() else { return None };
        Some((leader?, entry.report.clone()))
    }

    pub(super) fn watch(&self, shard: ShardId) -> watch::Receiver<Leadership> {
        lock(&self.0[usize::from(shard)]).leadership.subscribe()
    }

    /// Ends all waits for a leader, at shutdown.
    pub(crate) fn stop(&self) {
        self.0.iter().map(lock).for_each(|entry| entry.set(Leadership::Stopped));
    }
}

impl LocalReplica {
    /// Announces each election that this replica wins, until the task is aborted.
    pub(crate) async fn announce_elections(self) {
        let mut leadership = self.group().leadership();
        loop {
            let current = *leadership.borrow_and_update();
            if let Leadership::Leader { term } = current {
                self.announce(term.0).await;
            }
            if leadership.changed().await.is_err() {
                return;
            }
        }
    }

    async fn announce(&self, term: u64) {
        let (peers, meta, status) = (&self.router.peers, self.router.definitions.meta(), self.group().status());
        // Without placement rows, every node has a replica and learns of the leader through Raft.
        let Ok(Some(row)) = meta.read(|reader| placement::row(reader, self.id())) else { return };
        let uses_replica = |node: &NodeId| {
            status.voters.contains(node)
                && row.members.iter().any(|one| one.node == node.0)
                && !ignores_local_replicas()
        };
        let majorities = status.majorities.iter().map(|set| Voters { nodes: set.iter().map(|node| node.0).collect() });
        let report = LedGroup {
            group: self.group().id().get().into(),
            term,
            generation: self.group().generation(),
            majorities: majorities.collect(),
            applied: status.applied.map_or(0, |applied| applied.index),
        };
        let others = meta.members().into_keys().filter(|node| *node != peers.me && !uses_replica(node));
        let calls = join_all(others.map(|node| peers.call(node, question::What::Elected(report.clone()))));
        let _ = timeout(ANNOUNCE_TIMEOUT, calls).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(table: &LeaderTable, node: u64, group: u32, term: u64) -> Option<u64> {
        table.observe(NodeId(node), &LedGroup { group, term, ..LedGroup::default() });
        table.get(0).map(|(leader, _)| leader.0)
    }

    #[tokio::test(start_paused = true)]
    async fn highest_term_wins_even_after_it_has_expired() {
        let table = LeaderTable::new(1);
        assert_eq!(report(&table, 2, 1, 5), Some(2));
        assert_eq!(report(&table, 3, 1, 6), Some(3));
        table.expire();
        assert_eq!(report(&table, 2, 1, 5), Some(3));
        tokio::time::advance(REPORT_LIFETIME).await;
        table.expire();
        assert_eq!(report(&table, 2, 1, 5), None);
        assert_eq!(report(&table, 3, 1, 6), Some(3));
    }

    #[tokio::test]
    async fn reports_of_other_groups_or_after_shutdown_are_ignored() {
        let table = LeaderTable::new(1);
        assert_eq!(report(&table, 2, 0, 1), None);
        assert_eq!(report(&table, 2, 2, 1), None);
        table.stop();
        assert_eq!(report(&table, 2, 1, 1), None);
    }
}

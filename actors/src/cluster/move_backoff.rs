//! Delays new moves to a node whose disk filled during a move.
//!
//! The placer cancels such a move, and deleting the copy frees the space. Without a delay, the same move would start
//! again at once. Every node tracks the delays in memory, so that they appear in its plans and outlast an election.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use orbit_raft::{GroupId, NodeId};
use orbit_wire::engine::ShardPlacement;
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::availability::Voters;
use crate::disk::DiskLevel;

const DELAY_MIN: Duration = Duration::from_secs(30);
const DELAY_MAX: Duration = Duration::from_secs(30 * 60);
/// A failure is forgotten after this time, which must exceed the time that a copy takes.
const FAILURE_TTL: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, Default)]
pub(super) struct MoveBackoff {
    /// The unfinished replicas of the previous round, on nodes that had space.
    copies: Vec<(GroupId, NodeId)>,
    /// The time and the delay of each node's latest failure.
    failures: BTreeMap<NodeId, (Instant, Duration)>,
}

impl MoveBackoff {
    /// Records a round of health probes. `voters` has every group, the metadata group first.
    pub(super) fn update(
        &mut self,
        rows: &[ShardPlacement],
        voters: &Voters,
        disk: impl Fn(NodeId) -> Option<DiskLevel>,
        now: Instant,
    ) {
        let is_unfinished = |(group, node): &(GroupId, NodeId)| !voters[group].iter().any(|set| set.contains(node));
        let is_full = |node| disk(node).map(|level| level >= DiskLevel::Full);
        self.failures.retain(|_, (at, _)| now < *at + FAILURE_TTL);
        let targets: BTreeSet<_> = self.copies.drain(..).filter(is_unfinished).map(|(_, node)| node).collect_tree();
        for node in targets.into_iter().filter(|node| is_full(*node) == Some(true)) {
            let delay = self.failures.get(&node).map_or(DELAY_MIN, |(_, last)| DELAY_MAX.min(*last * 2));
            tracing::warn!(%node, ?delay, "a node's disk filled during a move; delaying further moves to it");
            self.failures.insert(node, (now, delay));
        }
        for (group, row) in voters.keys().skip(1).zip(rows) {
            let copies = row.members.iter().map(|one| (*group, NodeId(one.node))).filter(is_unfinished);
            self.copies.extend(copies.filter(|(_, node)| is_full(*node) == Some(false)));
        }
    }

    /// The time until a node gets new replicas again, if it is delayed.
    pub(super) fn remaining(&self, node: NodeId, now: Instant) -> Option<Duration> {
        let (at, delay) = self.failures.get(&node)?;
        Some((*at + *delay).saturating_duration_since(now)).filter(|left| !left.is_zero())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::placement::first_rows;

    /// Records a round for a shard that is assigned to nodes 1 and 2. Returns the delay of node 2 in seconds.
    fn round(backoff: &mut MoveBackoff, voters: &[u64], disk: DiskLevel, now: Instant) -> Option<u64> {
        let sets = vec![voters.iter().copied().map(NodeId).collect::<BTreeSet<_>>()];
        let voters = (0..2).filter_map(GroupId::new).map(|group| (group, sets.clone())).collect();
        backoff.update(&first_rows(1, &BTreeSet::from([NodeId(1), NodeId(2)])), &voters, |_| Some(disk), now);
        backoff.remaining(NodeId(2), now).map(|left| left.as_secs())
    }

    #[test]
    fn delay_doubles_with_each_failed_move_up_to_a_limit_and_is_forgotten() {
        let (mut backoff, mut now) = (MoveBackoff::default(), Instant::now());
        for seconds in [30, 60, 120, 240, 480, 960, 1800, 1800] {
            assert_eq!(round(&mut backoff, &[1], DiskLevel::Ok, now), None);
            for disk in [DiskLevel::Full, DiskLevel::Critical, DiskLevel::Ok] {
                assert_eq!(round(&mut backoff, &[1], disk, now), Some(seconds));
            }
            now += Duration::from_secs(seconds);
        }
        assert_eq!(round(&mut backoff, &[1], DiskLevel::Full, now + FAILURE_TTL), Some(30));
    }

    #[test]
    fn disk_that_fills_before_or_after_a_move_causes_no_delay() {
        let (mut backoff, now) = (MoveBackoff::default(), Instant::now());
        for disk in [DiskLevel::Full, DiskLevel::Full, DiskLevel::Ok] {
            assert_eq!(round(&mut backoff, &[1], disk, now), None);
        }
        assert_eq!(round(&mut backoff, &[1, 2], DiskLevel::Full, now), None);
    }
}

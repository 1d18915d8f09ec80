//! Determines which Raft groups this node can serve, based on which of their voters respond.
//!
//! ```text
//!   every group has a quorum    ready
//!   some shard has a quorum     ready; health, metrics and the log name the groups that have none
//!   no shard has a quorum       cut off
//! ```
//!
//! A starting node is ready only after it has also caught up with its groups. Otherwise a rolling restart would stop
//! the next voter too early. The node does not wait for *stalled* groups. A group is stalled if it has had no quorum
//! for [`STALL_TIME`], even counting voters that only this node's peers can reach.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use orbit_raft::{GroupId, NodeId};
use tokio::time::Instant;
use workflow::internal::CollectTree;

use crate::id::ShardId;

/// Time without a quorum after which a group counts as stalled. It is long enough for nodes that start together to find
/// each other.
const STALL_TIME: Duration = Duration::from_secs(10);

/// The voter sets of each group. All sets of a group need a majority; there are two during joint consensus.
pub(super) type Voters = BTreeMap<GroupId, Vec<BTreeSet<NodeId>>>;

/// The groups in which this node cannot reach a quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outage {
    /// Shards without a quorum, in ascending order.
    pub shards: Vec<ShardId>,
    /// True if the metadata group has no quorum.
    pub metadata: bool,
    /// The voters of those groups that do not respond.
    pub nodes: BTreeSet<u64>,
    /// Those of `nodes` that run behind a broken link.
    running: BTreeSet<u64>,
}

impl Outage {
    /// True if all missing voters run, so that the groups may well work through other nodes.
    pub(super) fn is_partial_partition(&self) -> bool {
        !self.running.is_empty() && self.running == self.nodes
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<_> = self.shards.iter().map(ToString::to_string).collect();
        let shards = format!("shard{} {}", if ids.len() == 1 { "" } else { "s" }, ids.join(", "));
        let groups = match (self.metadata, ids.is_empty()) {
            (true, true) => "the metadata group".to_owned(),
            (true, false) => format!("the metadata group and {shards}"),
            (false, _) => shards,
        };
        if self.is_partial_partition() {
            return write!(f, "this node is cut off from {groups}: repair its links to nodes {:?}", self.running);
        }
        write!(f, "no quorum for {groups}: bring back nodes {:?}", self.nodes)?;
        if !self.running.is_empty() {
            write!(f, "; nodes {:?} are running, so repair this node's links to them", self.running)?;
        }
        Ok(())
    }
}

/// The outcome of the latest round of health probes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Availability {
    /// The groups without a quorum, or `None` while every group has one.
    pub(crate) outage: Option<Outage>,
    /// The nodes that run behind a broken link.
    pub(crate) broken_links: BTreeSet<u64>,
    /// True if no shard has a quorum.
    pub(super) is_total_outage: bool,
    /// The groups that a starting node does not wait for.
    pub(crate) stalled: BTreeSet<GroupId>,
    /// The start of each group's outage. An outage lasts while no node is known to reach a quorum of the group's
    /// voters.
    lost_since: BTreeMap<GroupId, Instant>,
}

impl Availability {
    /// Records a round of probes. This node reaches the nodes in `live`, and its peers reach those in
    /// `reached_by_peers`.
    pub(super) fn update(
        &mut self,
        groups: &Voters,
        live: &BTreeSet<NodeId>,
        reached_by_peers: &BTreeSet<NodeId>,
        now: Instant,
    ) {
        let (mut outage, mut lost_since) = (Outage::default(), BTreeMap::new());
        let running = live | reached_by_peers;
        for (group, sets) in groups {
            let lost: Vec<_> = sets.iter().filter(|voters| !has_quorum(voters, live)).collect();
            if lost.is_empty() {
                continue;
            }
            // Group 0 is the metadata group.
            match group.get().checked_sub(1) {
                Some(shard) => outage.shards.push(shard),
                None => outage.metadata = true,
            }
            outage.nodes.extend(lost.iter().flat_map(|voters| voters.difference(live)).map(|node| node.0));
            if !lost.iter().all(|voters| has_quorum(voters, &running)) {
                lost_since.insert(*group, self.lost_since.get(group).copied().unwrap_or(now));
            }
        }
        self.is_total_outage = outage.shards.len() + 1 == groups.len();
        let stalled = lost_since.iter().filter(|(_, since)| !self.is_total_outage && now - **since >= STALL_TIME);
        self.stalled = stalled.map(|(group, _)| *group).collect_tree();
        self.lost_since = lost_since;
        self.outage = Some(outage).filter(|outage| *outage != Outage::default());
    }

    /// Corrects the outage in a partial partition, where the nodes in `running` are behind broken links. `is_served`
    /// says whether this node reaches a group's leader, and that leader a quorum.
    pub(super) fn allow_for_broken_links(&mut self, running: &BTreeSet<NodeId>, is_served: impl Fn(u16) -> bool) {
        self.broken_links = running.iter().map(|node| node.0).collect_tree();
        let Some(outage) = self.outage.as_mut().filter(|_| !running.is_empty()) else { return };
        outage.running = &self.broken_links & &outage.nodes;
        // A node that reaches no quorum itself stays cut off, so that its workers move to better nodes.
        if !self.is_total_outage {
            outage.metadata &= !is_served(0);
            outage.shards.retain(|shard| !is_served(shard + 1));
            self.outage.take_if(|outage| !outage.metadata && outage.shards.is_empty());
        }
    }
}

pub(super) fn has_quorum(voters: &BTreeSet<NodeId>, live: &BTreeSet<NodeId>) -> bool {
    2 * voters.intersection(live).count() > voters.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(nodes: &[u64]) -> BTreeSet<NodeId> {
        nodes.iter().copied().map(NodeId).collect()
    }

    /// The metadata group and two shards on five nodes.
    fn groups() -> Voters {
        let voters = [set(&[1, 2, 3, 4, 5]), set(&[1, 2, 3]), set(&[1, 4, 5])];
        (0..).filter_map(GroupId::new).zip(voters.map(|voters| vec![voters])).collect()
    }

    fn outage_of(groups: &Voters, live: &[u64]) -> (Option<String>, bool) {
        let mut availability = Availability::default();
        availability.update(groups, &set(live), &set(&[]), Instant::now());
        (availability.outage.map(|outage| outage.to_string()), availability.is_total_outage)
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_is_total_only_if_no_shard_has_a_quorum() {
        let partial = |text: &str| (Some(format!("no quorum for {text}")), false);
        assert_eq!(outage_of(&groups(), &[1, 2, 4]), (None, false));
        assert_eq!(outage_of(&groups(), &[1, 2, 3]), partial("shard 1: bring back nodes {4, 5}"));
        assert_eq!(
            outage_of(&groups(), &[1, 2]),
            partial("the metadata group and shard 1: bring back nodes {3, 4, 5}")
        );
        assert!(outage_of(&groups(), &[1]).1);
    }

    #[tokio::test(start_paused = true)]
    async fn broken_links_are_named_and_cause_no_outage_if_the_leader_is_reachable() {
        let mut availability = Availability::default();
        availability.update(&groups(), &set(&[1, 2, 3]), &set(&[4, 5]), Instant::now());
        let mut report = |running: &[u64]| {
            availability.allow_for_broken_links(&set(running), |_| false);
            availability.outage.as_ref().unwrap().to_string()
        };
        assert!(report(&[4]).contains("bring back nodes {4, 5}; nodes {4} are running"));
        assert_eq!(report(&[4, 5]), "this node is cut off from shard 1: repair its links to nodes {4, 5}");
        availability.allow_for_broken_links(&set(&[4, 5]), |group| group == 2);
        assert_eq!(availability.outage, None);
    }

    #[tokio::test(start_paused = true)]
    async fn joint_consensus_needs_a_quorum_of_both_sets() {
        let mut groups = groups();
        groups.insert(GroupId::new(1).unwrap(), vec![set(&[1, 2, 3]), set(&[3, 4, 5])]);
        assert!(outage_of(&groups, &[1, 2, 3]).1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_group_stalls_only_after_a_long_outage_that_the_peers_also_see() {
        let (mut availability, start) = (Availability::default(), Instant::now());
        let mut stalled = |periods: u32, live: &[u64], reached_by_peers: &[u64]| {
            availability.update(&groups(), &set(live), &set(reached_by_peers), start + STALL_TIME * periods);
            availability.stalled.iter().map(|group| group.get()).collect::<Vec<_>>()
        };
        assert!(stalled(0, &[1, 2, 3], &[]).is_empty());
        assert_eq!(stalled(1, &[1, 2, 3], &[]), [2]);
        assert!(stalled(2, &[1, 2, 3], &[4]).is_empty(), "a peer reaches node 4");
        assert!(stalled(3, &[1, 2, 3], &[]).is_empty(), "the time starts again");
        assert!(stalled(4, &[1], &[]).is_empty(), "a node that is cut off skips nothing");
    }
}

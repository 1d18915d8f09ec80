//! Detects partial partitions: links that are broken although both of their nodes run.
//!
//! Raft tolerates such a link, but the leaders at its ends cannot exchange messages or metadata. The
//! [planner](super::planner) therefore moves leadership to the voters with the fewest broken links.

use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::NodeId;
use workflow::internal::CollectTree;

/// Consecutive rounds after which a link counts as broken. They outlast a health report, so that neither a crash nor a
/// single response of an overloaded node looks like a partition.
const BREAK_ROUNDS: u32 = 7;
/// Consecutive rounds after which a link counts as repaired. A lossy link passes a poll now and then.
const REPAIR_ROUNDS: u32 = 10;

#[derive(Debug, Default)]
struct Link {
    is_broken: bool,
    /// Consecutive rounds that contradicted `is_broken`.
    streak: u32,
}

impl Link {
    fn record(&mut self, has_failed: bool) {
        self.streak = if has_failed == self.is_broken { 0 } else { self.streak + 1 };
    }

    fn is_due(&self) -> bool {
        self.streak >= if self.is_broken { REPAIR_ROUNDS } else { BREAK_ROUNDS }
    }
}

#[derive(Debug, Default)]
struct Node {
    /// The sorted ids of the peers that the node last reached.
    reaches: Vec<u64>,
    /// The links that are broken, or failed in the last round.
    links: BTreeMap<NodeId, Link>,
    /// The links that a peer itself considers broken.
    declared: BTreeSet<NodeId>,
}

/// The links of this node and its live peers.
#[derive(Debug, Default)]
pub(super) struct Connectivity(BTreeMap<NodeId, Node>);

impl Connectivity {
    /// Records the sorted ids of the peers that a node reaches.
    pub(super) fn report(&mut self, node: NodeId, reaches: Vec<u64>) {
        self.0.entry(node).or_default().reaches = reaches;
    }

    /// Records a peer's own verdict on its links. Nodes count rounds separately, so they can disagree about an
    /// intermittent link. Without this, they would pass a leadership back and forth.
    pub(super) fn declare(&mut self, peer: NodeId, broken_links: &[u64]) {
        self.0.entry(peer).or_default().declared = broken_links.iter().copied().map(NodeId).collect_tree();
    }

    /// Ends a round of health polls. A live node that has missed it keeps its last report.
    pub(super) fn end_round(&mut self, members: &BTreeSet<NodeId>, is_live: impl Fn(NodeId) -> bool) {
        self.0.retain(|id, _| is_live(*id));
        let has = |reaches: &[u64], peer: NodeId| reaches.binary_search(&peer.0).is_ok();
        let is_running = |peer: &NodeId| self.0.values().any(|node| has(&node.reaches, *peer));
        let running: Vec<_> = members.iter().copied().filter(is_running).collect();
        for (id, Node { reaches, links, .. }) in &mut self.0 {
            let failed: BTreeSet<_> =
                running.iter().copied().filter(|peer| peer != id && !has(reaches, *peer)).collect_tree();
            for peer in &failed {
                links.entry(*peer).or_default();
            }
            for (peer, link) in links {
                link.record(failed.contains(peer));
            }
        }
        // Nodes report one event in different rounds. Their links change together, so that none looks better meanwhile.
        let links = self.0.values().flat_map(|node| node.links.values());
        let ending_states: BTreeSet<_> = links.filter(|link| link.is_due()).map(|link| link.is_broken).collect_tree();
        for node in self.0.values_mut() {
            node.links.retain(|_, link| {
                if link.streak > 0 && ending_states.contains(&link.is_broken) {
                    *link = Link { is_broken: !link.is_broken, streak: 0 };
                }
                link.is_broken || link.streak > 0
            });
        }
    }

    /// The running peers that a node cannot reach.
    pub(super) fn broken_links(&self, node: NodeId) -> BTreeSet<NodeId> {
        let Some(Node { links, declared, .. }) = self.0.get(&node) else { return BTreeSet::new() };
        links.iter().filter(|(_, link)| link.is_broken).map(|(peer, _)| peer).chain(declared).copied().collect_tree()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BROKEN: &[&[u64]] = &[&[2], &[1, 3]];
    const INTACT: &[&[u64]] = &[&[2, 3], &[1, 3]];

    /// Records the reports of nodes 1 and 2 in a cluster of three. Returns the broken links of node 1 after `rounds`.
    fn report(connectivity: &mut Connectivity, rounds: u32, reports: &[&[u64]]) -> Vec<u64> {
        for (node, reaches) in (1..).zip(reports) {
            connectivity.report(NodeId(node), reaches.to_vec());
        }
        for _ in 0..rounds {
            connectivity.end_round(&(1..=3).map(NodeId).collect(), |_| true);
        }
        connectivity.broken_links(NodeId(1)).iter().map(|node| node.0).collect()
    }

    #[test]
    fn link_changes_its_state_only_after_consecutive_rounds() {
        let connectivity = &mut Connectivity::default();
        for _ in 0..2 {
            assert!(report(connectivity, BREAK_ROUNDS - 1, BROKEN).is_empty());
            assert!(report(connectivity, 1, INTACT).is_empty());
        }
        assert_eq!(report(connectivity, BREAK_ROUNDS, BROKEN), [3]);
        for _ in 0..2 {
            assert_eq!(report(connectivity, REPAIR_ROUNDS - 1, INTACT), [3]);
            assert_eq!(report(connectivity, 1, BROKEN), [3]);
        }
        assert!(report(connectivity, REPAIR_ROUNDS, INTACT).is_empty());
    }

    #[test]
    fn link_that_is_reported_late_changes_with_the_first() {
        let connectivity = &mut Connectivity::default();
        connectivity.report(NodeId(3), vec![2]);
        report(connectivity, 1, INTACT);
        assert_eq!(report(connectivity, BREAK_ROUNDS - 1, BROKEN), [3]);
        connectivity.report(NodeId(3), vec![1, 2]);
        report(connectivity, 1, BROKEN);
        assert!(report(connectivity, REPAIR_ROUNDS - 1, INTACT).is_empty());
    }

    #[test]
    fn link_stays_broken_while_its_node_says_so() {
        let connectivity = &mut Connectivity::default();
        connectivity.declare(NodeId(1), &[3]);
        assert_eq!(report(connectivity, REPAIR_ROUNDS, INTACT), [3]);
        connectivity.declare(NodeId(1), &[]);
        assert!(report(connectivity, 1, INTACT).is_empty());
    }

    #[test]
    fn crashed_and_removed_nodes_break_no_link() {
        assert!(report(&mut Connectivity::default(), BREAK_ROUNDS, &[&[2], &[1, 4]]).is_empty());
    }
}

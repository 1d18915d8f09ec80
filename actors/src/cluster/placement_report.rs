//! The placement as operators see it: replicas by node and by shard, warnings, and the counts behind the gauges.

use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::NodeId;
use orbit_wire::api::{ClusterPlacement, NodePlacement, ShardReplica, ShardReplicas};
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::placer::{GENERATION_MAX, NodeState, ZONES_MIN};
use super::planner::{self, GroupView};
use super::topology::Topology;
use super::{Cluster, members};
use crate::disk::DiskLevel;
use crate::error::Result;
use crate::storage::placement;

/// A shard with fewer generations left than this gets a warning.
const GENERATIONS_LOW: u32 = 1_000;

/// Numbers of shards, as known to this node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ShardCounts {
    /// Shards with a replica on this node.
    pub(crate) local: u64,
    /// Shards with fewer reachable voters than their target.
    pub(crate) under_replicated: u64,
    /// Shards with a replica to add or to remove.
    pub(crate) moving: u64,
    /// Shards that would lose their quorum together with one zone.
    pub(crate) zone_dependent: u64,
}

impl Cluster {
    /// Implements `EngineCore::placement`.
    pub(crate) async fn placement(&self) -> Result<ClusterPlacement> {
        self.peers.read_index_if_led(self.meta()).await?;
        let stored = self.topology()?;
        let mut gathered = self.cluster_view(&stored).await;
        let topology = self.predict(&stored, &mut gathered).await?;
        let node_sets = self.answering_sets(&topology, &gathered);
        let is_done = |view| topology.present.is_empty() || planner::next(view, &node_sets).is_none();
        // A node that is still starting is about to get replicas.
        let is_starting = |node: &NodeId| {
            !topology.zones.contains_key(node)
                && self.node_state(&topology, &gathered.answered, *node) < NodeState::Silent
        };
        let settled = gathered.views.iter().all(is_done)
            && topology.rows.iter().all(|row| row.retiring.is_empty())
            && (topology.policy.is_none() || !topology.present.iter().any(is_starting));
        let shards: Vec<_> = gathered.views.iter().skip(1).map(|view| shard_replicas(&topology, view)).collect();
        let (mut nodes, mut dead, mut full) = (Vec::new(), Vec::new(), Vec::new());
        for node in self.involved_nodes(&topology) {
            let has_share = topology.rows.iter().any(|row| row.members.iter().any(|one| one.node == node.0));
            let record = topology.nodes.get(&node);
            let state = match self.node_state(&topology, &gathered.answered, node) {
                _ if record.is_some_and(|record| record.left_at_ms.is_some()) => "leaving",
                NodeState::Dead if has_share => {
                    dead.push(node.0);
                    "down"
                }
                NodeState::Dead if topology.policy.is_some() => "replaced",
                _ if !gathered.answered.contains(&node) => "down",
                NodeState::Full => {
                    full.push(node.0);
                    "full"
                }
                _ => "up",
            };
            let replicas = shards.iter().flat_map(|shard| &shard.replicas).filter(|one| one.node == node.0);
            nodes.push(NodePlacement {
                node: node.0,
                // A cluster in format 1 consists of this node alone and has no node rows.
                name: record.map_or(&self.settings.node_name, |record| &record.name).clone(),
                zone: topology.zone(node).cloned(),
                replicas: replicas.count() as u32,
                leaders: shards.iter().filter(|shard| shard.leader == Some(node.0)).count() as u32,
                state: state.to_owned(),
            });
        }
        let mut warnings = self.health_warnings(&topology, &dead, &full);
        warnings.extend(layout_warnings(&topology, &gathered.views));
        warnings.extend(imbalance_warning(&nodes).filter(|_| settled && warnings.is_empty()));
        let replicas = topology.policy.as_ref().map(|policy| policy.replicas);
        Ok(ClusterPlacement { replicas, nodes, shards, warnings, settled })
    }

    /// Reports an outage, the dead nodes that keep replicas, and the full nodes.
    fn health_warnings(&self, topology: &Topology, dead: &[u64], full: &[u64]) -> Vec<String> {
        let outage = self.availability.borrow().outage.as_ref().map(ToString::to_string);
        let obstacle = if outage.is_some() {
            "a shard without a quorum cannot be copied"
        } else if self.is_replacement_paused(topology) {
            "a third or more of the nodes are silent; bring them back, or remove them with `orbit leave --lost`"
        } else {
            "no other node with free space can take the replicas and keep them spread over the zones; add a node in \
             the same zone or a new one"
        };
        let dead = (!dead.is_empty()).then(|| format!("nodes {dead:?} are down and are not replaced: {obstacle}"));
        let is_full = |node| self.health_of(NodeId(node)).is_some_and(|health| health.disk >= DiskLevel::Full);
        let (full, delayed): (Vec<u64>, Vec<u64>) = full.iter().partition(|node| is_full(**node));
        let full = (!full.is_empty()).then(|| format!("nodes {full:?} have a full disk and get no new replicas"));
        let delayed = delayed.into_iter().map(|node| {
            let seconds = self.move_backoff.borrow().remaining(NodeId(node), Instant::now())?.as_secs();
            Some(format!("the disk of node {node} filled during a move; moves to it resume in {seconds} s"))
        });
        [outage, dead, full].into_iter().chain(delayed).flatten().collect()
    }

    pub(crate) fn shard_counts(&self) -> Result<ShardCounts> {
        let (topology, health) = (self.topology()?, &self.peers.health);
        let is_live = |node: &&NodeId| health.of(**node, Instant::now()).is_some() || !health.is_silent(**node);
        let mut counts = ShardCounts { local: self.router.local_shards().len() as u64, ..ShardCounts::default() };
        for group in (1..=self.router.shard_count()).filter(|_| !topology.present.is_empty()) {
            let voters: BTreeSet<_> = self.majorities(&topology, group).into_iter().flatten().collect_tree();
            let wanted = match topology.target(group) {
                Some(target) => target.voters.into_keys().collect_tree(),
                None => members::voters(group, &topology.present),
            };
            let is_retiring = topology.row(group).is_some_and(|row| !row.retiring.is_empty());
            counts.under_replicated += u64::from(voters.iter().filter(is_live).count() < wanted.len());
            counts.moving += u64::from(voters != wanted || is_retiring);
            counts.zone_dependent +=
                u64::from(topology.policy.is_some() && critical_zone(&topology, &voters).is_some());
        }
        Ok(counts)
    }
}

fn shard_replicas(topology: &Topology, view: &GroupView) -> ShardReplicas {
    let voters = view.voters();
    let replica = |node: u64, generation, state: &str| ShardReplica { node, generation, state: state.to_owned() };
    let role = |node: u64, otherwise| if voters.contains(&NodeId(node)) { "voter" } else { otherwise };
    let mut replicas: Vec<_> = match topology.row(view.group) {
        Some(row) => placement::listed(row)
            .map(|one| {
                let state = if row.retiring.contains(one) { "retiring" } else { role(one.node, "joining") };
                replica(one.node, one.generation, state)
            })
            .collect(),
        None => voters.union(&view.learners).map(|node| replica(node.0, 0, role(node.0, "learner"))).collect(),
    };
    replicas.sort_by_key(|one| one.node);
    ShardReplicas { shard: u32::from(view.group) - 1, leader: view.leader.map(|node| node.0), replicas }
}

/// A zone without which these voters have no quorum.
fn critical_zone<'t>(topology: &'t Topology, voters: &BTreeSet<NodeId>) -> Option<&'t String> {
    let zones = || voters.iter().filter_map(|node| topology.zone(*node));
    zones().find(|zone| 2 * zones().filter(|other| other == zone).count() >= voters.len())
}

/// Explains uneven shares in a healthy, settled cluster, where only the zones can cause them.
fn imbalance_warning(nodes: &[NodePlacement]) -> Option<String> {
    let shares = || nodes.iter().filter(|node| node.state == "up" && node.zone.is_some()).map(|node| node.replicas);
    let (least, most) = (shares().min()?, shares().max()?);
    (most > least + 1).then(|| format!("nodes store {least} to {most} replicas, because the zones differ in size"))
}

/// Names the shards that have used all or nearly all of their replica generations.
fn generation_warnings(topology: &Topology) -> impl Iterator<Item = String> {
    topology.rows.iter().enumerate().filter_map(|(shard, row)| {
        let left = (GENERATION_MAX + 1).saturating_sub(row.next_generation);
        (left < GENERATIONS_LOW).then(|| {
            format!(
                "shard {shard} has {left} of {GENERATION_MAX} replica generations left, and needs one for each move or \
                 rebuild; restore a backup into a new cluster to reset them"
            )
        })
    })
}

/// The risks that remain after all moves.
fn layout_warnings(topology: &Topology, views: &[GroupView]) -> Vec<String> {
    let (nodes, mut warnings) = (topology.present.len(), Vec::new());
    let Some(policy) = &topology.policy else { return warnings };
    warnings.extend(generation_warnings(topology));
    if nodes < policy.replicas as usize {
        warnings.push(format!("{0} replicas per shard need {0} nodes, but the cluster has {nodes}", policy.replicas));
    }
    let zones = topology.present.iter().filter_map(|node| topology.zone(*node)).collect_tree::<BTreeSet<_>>().len();
    let unnamed = topology.present.iter().filter(|node| topology.zones.get(node).is_some_and(String::is_empty));
    let unnamed: Vec<_> = unnamed.map(|node| node.0).collect();
    if zones > 0 && !unnamed.is_empty() {
        warnings.push(format!("nodes {unnamed:?} have no zone and may share one with any other node; set node.zone"));
    }
    if (1..ZONES_MIN).contains(&zones) {
        warnings.push(format!("surviving the loss of a zone needs {ZONES_MIN} zones, but the cluster has {zones}"));
        return warnings;
    }
    let mut dependent = BTreeMap::<&String, usize>::new();
    for target in views.iter().filter_map(|view| view.target.as_ref()) {
        if let Some(zone) = critical_zone(topology, &target.voters.keys().copied().collect_tree()) {
            *dependent.entry(zone).or_default() += 1;
        }
    }
    let stops = |(zone, count)| format!("the loss of zone {zone:?} would stop {count} of {} groups", views.len());
    warnings.extend(dependent.into_iter().map(stops));
    warnings
}

#[cfg(test)]
mod tests {
    use orbit_wire::engine::{PlacementPolicy, ShardPlacement};

    use super::*;

    #[test]
    fn shard_with_few_generations_left_gets_a_warning() {
        let mut topology = Topology::default();
        topology.present.insert(NodeId(1));
        topology.policy = Some(PlacementPolicy { replicas: 1, metadata_voters: vec![1] });
        let row = |next_generation| ShardPlacement { next_generation, ..ShardPlacement::default() };
        topology.rows = [1, 64_536, 64_537, 65_536, 65_540].map(row).into();
        let warnings = layout_warnings(&topology, &[]);
        let starts: Vec<_> = warnings.iter().filter_map(|warning| warning.split(" of 65535 ").next()).collect();
        assert_eq!(starts, ["shard 2 has 999", "shard 3 has 0", "shard 4 has 0"]);
    }
}

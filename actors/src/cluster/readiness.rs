//! Decides when a starting node has caught up. The server remembers the first success, so readiness does not flap.
//!
//! A node always waits for the groups in which it votes. It waits for replicas that are moving to it only if every live
//! node is needed as a voter, as when it replaces one of three nodes. It never waits for a shard that it gets only
//! after the lost node is removed, because the operator may be waiting for readiness before that removal.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::try_join_all;
use orbit_raft::NodeId;
use workflow::internal::CollectTree;

use super::topology::Topology;
use super::{Cluster, placement};
use crate::disk::DiskLevel;
use crate::error::{Code, Error, Result};

/// Time after its start for which a node expects its first replicas. The metadata leader may decide to give it none.
const ASSIGNMENT_WAIT: Duration = Duration::from_secs(30);

impl Cluster {
    /// Waits until this node has applied every acknowledged write, except in groups that are stalled.
    pub(crate) async fn catch_up_where_possible(&self) -> Result<()> {
        let missing = || Error::new(Code::NoLeader, "this node has not received its replicas yet");
        let required = self.required_groups().await?;
        let groups: Vec<_> =
            required.iter().map(|id| self.local_group(*id).ok_or_else(missing)).collect::<Result<_>>()?;
        try_join_all(groups.iter().map(|group| self.peers.read_index(group, None))).await?;
        // The metadata is current only now, and may assign more shards to this node.
        if self.required_groups().await?.is_subset(&required) { Ok(()) } else { Err(missing()) }
    }

    async fn required_groups(&self) -> Result<BTreeSet<u16>> {
        let topology = self.topology()?;
        let stalled: BTreeSet<_> = self.availability.borrow().stalled.iter().map(|group| group.get()).collect_tree();
        let mut groups = self.groups();
        groups.retain(|group| group.is_voter() || topology.row(group.id().get()).is_none());
        let mut required: BTreeSet<_> = groups.into_iter().map(|group| group.id().get()).collect_tree();
        let live = topology.present.iter().filter(|node| self.health_of(**node).is_some()).count();
        let is_needed = topology.policy.as_ref().is_some_and(|policy| live <= policy.replicas as usize);
        // No replica arrives on a full disk, or without a metadata quorum.
        if is_needed && self.peers.health.own().disk < DiskLevel::Full && !stalled.contains(&0) {
            required.extend(self.expected_groups(&topology).await?);
        }
        Ok(&required - &stalled)
    }

    /// The groups that are assigned to this node, or that the placer is about to assign to it after its join.
    async fn expected_groups(&self, topology: &Topology) -> Result<Vec<u16>> {
        let me = self.peers.me;
        let assigned = assigned_groups(topology, me);
        if !assigned.is_empty() || self.started_at.elapsed() >= ASSIGNMENT_WAIT {
            return Ok(assigned);
        }
        let input = self.placer_input(topology, &BTreeSet::from([me]), |group| self.majorities(topology, group));
        let Some(input) = input else { return Ok(assigned) };
        Ok(assigned_groups(&placement::placed(self.meta().blocking_pool(), topology, input).await?, me))
    }
}

/// The groups of a node's shards. In a cluster with no more nodes than replicas, these are all shards.
fn assigned_groups(topology: &Topology, node: NodeId) -> Vec<u16> {
    let stores_all = topology.present.contains(&node)
        && topology.policy.as_ref().is_some_and(|policy| topology.present.len() <= policy.replicas as usize);
    let rows = (1..).zip(&topology.rows);
    let own = rows.filter(|(_, row)| stores_all || row.members.iter().any(|one| one.node == node.0));
    own.map(|(group, _)| group).collect()
}

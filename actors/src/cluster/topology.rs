//! The nodes and the placement as stored in the metadata group, and this node's view of each group's voters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError};

use orbit_raft::NodeId;
use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::read::{AppliedState, Reader};
use orbit_wire::engine::{PlacementPolicy, ShardPlacement};
use orbit_wire::node::Voters;
use workflow::internal::CollectTree;

use super::Cluster;
use super::members::{self, Nodes};
use super::planner::Target;
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::placement;

/// A point-in-time copy of the node list and the placement.
#[derive(Clone, Debug, Default)]
pub(super) struct Topology {
    applied: Option<AppliedState>,
    pub(super) nodes: Nodes,
    /// The nodes that have joined and not left.
    pub(super) present: BTreeSet<NodeId>,
    pub(super) zones: BTreeMap<NodeId, String>,
    /// `None`, and no rows, while every node stores every shard.
    pub(super) policy: Option<PlacementPolicy>,
    pub(super) rows: Vec<ShardPlacement>,
    /// The nodes that some row lists.
    pub(super) listed: BTreeSet<NodeId>,
}

impl Topology {
    fn read(reader: &Reader<'_>, applied: Option<AppliedState>) -> Result<Self> {
        let (nodes, rows) = (members::read_nodes(reader)?, placement::rows(reader)?);
        Ok(Self {
            applied,
            present: members::present(&nodes).into_keys().collect_tree(),
            nodes,
            zones: placement::zones(reader)?,
            policy: placement::policy(reader)?,
            listed: rows.iter().flat_map(placement::listed).map(|one| NodeId(one.node)).collect_tree(),
            rows,
        })
    }

    pub(super) fn zone(&self, node: NodeId) -> Option<&String> {
        self.zones.get(&node).filter(|zone| !zone.is_empty())
    }

    /// The row of a group. The metadata group has none.
    pub(super) fn row(&self, group: u16) -> Option<&ShardPlacement> {
        self.rows.get(usize::from(group.checked_sub(1)?))
    }

    /// The target of a group, if the cluster has placement rows.
    pub(super) fn target(&self, group: u16) -> Option<Target> {
        let (policy, row) = (self.policy.as_ref()?, self.row(group));
        let voters = match row {
            Some(row) => row.members.iter().map(|one| (NodeId(one.node), one.generation)).collect_tree(),
            None => policy.metadata_voters.iter().map(|node| (NodeId(*node), 0)).collect_tree(),
        };
        Some(Target { voters, leader: row.map(|row| NodeId(row.leader)) })
    }
}

impl Cluster {
    /// The topology in the local metadata replica. It is decoded at most once per applied entry.
    pub(super) fn topology(&self) -> Result<Arc<Topology>> {
        let cache = || self.topology.lock().unwrap_or_else(PoisonError::into_inner);
        self.meta().read(|reader| {
            let applied = reader.applied().map_err(of_storage)?;
            let mut topology = Arc::clone(&cache());
            if topology.applied != applied {
                topology = Arc::new(Topology::read(reader, applied)?);
                *cache() = Arc::clone(&topology);
            }
            Ok(topology)
        })
    }

    /// This node's replica of a group.
    pub(super) fn local_group(&self, group: u16) -> Option<GroupHandle> {
        match group.checked_sub(1) {
            Some(shard) => self.router.local_shard(shard).map(|shard| shard.context.group.clone()),
            None => Some(self.meta().clone()),
        }
    }

    /// The voter sets of a group, from the local replica, or else from its leader's last report, or else from its row.
    pub(super) fn majorities(&self, topology: &Topology, group: u16) -> Vec<BTreeSet<NodeId>> {
        let row = topology.row(group);
        // A replica that is being added or removed may have an outdated membership.
        if let Some(local) = self.local_group(group).filter(|local| row.is_none() || local.is_voter()) {
            return local.status().majorities;
        }
        let Some(row) = row else { return Vec::new() };
        if let Some((_, report)) = self.router.leaders.get(group - 1) {
            return decode_majorities(&report.majorities);
        }
        // During a move, the oldest replicas are the likeliest voters.
        let mut replicas: Vec<_> = placement::listed(row).collect();
        replicas.sort_by_key(|one| one.generation);
        vec![replicas.iter().take(row.members.len()).map(|one| NodeId(one.node)).collect_tree()]
    }

    /// The replicas of a shard whose voters [`Self::majorities`] can only guess. Any of them may be essential.
    pub(super) fn possible_voters(&self, topology: &Topology, group: u16) -> BTreeSet<NodeId> {
        let is_known = || {
            self.local_group(group).is_some_and(|local| local.is_voter())
                || self.router.leaders.get(group - 1).is_some()
        };
        let row = topology.row(group).filter(|_| !is_known());
        row.into_iter().flat_map(placement::listed).map(|one| NodeId(one.node)).collect_tree()
    }

    /// The nodes that are present or may still be a member of some group.
    pub(super) fn involved_nodes(&self, topology: &Topology) -> BTreeSet<NodeId> {
        let mut nodes = &topology.present | &topology.listed;
        // A row lists all members of its shard. Without rows, this node has a replica of every shard.
        let groups = if topology.rows.is_empty() { self.groups() } else { vec![self.meta().clone()] };
        nodes.extend(groups.iter().flat_map(|group| group.members().into_keys()));
        nodes
    }
}

pub(super) fn encode_majorities(majorities: &[BTreeSet<NodeId>]) -> Vec<Voters> {
    majorities.iter().map(|voters| Voters { nodes: voters.iter().map(|node| node.0).collect() }).collect()
}

pub(super) fn decode_majorities(majorities: &[Voters]) -> Vec<BTreeSet<NodeId>> {
    majorities.iter().map(|voters| voters.nodes.iter().copied().map(NodeId).collect_tree()).collect()
}

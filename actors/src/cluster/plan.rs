//! Collects each leader's view of its group and builds the plan that operators see.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use orbit_raft::{Leadership, NodeId};
use orbit_wire::node::{self, GroupMembers, GroupsAnswer, answer, question};
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::members::{self, Nodes};
use super::membership::MOVE_WAIT;
use super::planner::{self, GroupView, Move, NodeSets, Step};
use super::topology::{Topology, decode_majorities, encode_majorities};
use super::{Cluster, placement};
use crate::api::{ClusterPlan, HeldLeadership, PlannedMove};
use crate::disk::DiskLevel;
use crate::error::{Code, Error, Result};
use crate::settings::millis;
use crate::storage::placement::listed;

/// The groups as reported by their leaders.
pub(super) struct ClusterView {
    /// All groups, the metadata group first. If a leader does not respond, its group has this node's view, with no
    /// leader set.
    pub(super) views: Vec<GroupView>,
    /// For each group whose leader an operator has pinned, the remaining time of the pin, in ms.
    held: BTreeMap<u16, u64>,
    /// Nodes that responded, including this one.
    pub(super) answered: BTreeSet<NodeId>,
}

impl ClusterView {
    /// The number of groups that a node is a member of.
    pub(super) fn groups_with(&self, node: NodeId) -> usize {
        self.views.iter().filter(|view| view.is_member(node)).count()
    }
}

impl Cluster {
    /// Implements `EngineCore::plan`.
    pub(crate) async fn plan(&self, without: Option<u64>, lost: bool) -> Result<ClusterPlan> {
        let meta = self.meta();
        self.peers.read_index_if_led(meta).await?;
        let mut topology = Topology::clone(&*self.topology()?);
        let mut gathered = self.cluster_view(&topology).await;
        let mut refused = None;
        if let Some(node) = without.map(NodeId) {
            refused = match self.may_leave(&topology.nodes, &gathered, node, lost) {
                Err(error) if error.code != Code::InvalidRequest => return Err(error),
                answer => answer.err().map(|error| error.message),
            };
            topology.present.remove(&node);
        }
        let topology = self.predict(&topology, &mut gathered).await?;
        let held = gathered.views.iter().filter_map(|view| {
            let (node, remaining_ms) = (view.leader?.0, *gathered.held.get(&view.group)?);
            Some(HeldLeadership { shard: shard(view.group), node, remaining_ms })
        });
        let (held, mut planned) = (held.collect(), Vec::new());
        let node_sets = self.answering_sets(&topology, &gathered);
        // A cluster in format 1 consists of this node alone and has no node rows.
        let views = gathered.views.into_iter().filter(|_| !node_sets.present.is_empty());
        for view in views {
            let (group, last) = (view.group, view.last_index);
            // A retiring replica that is no member any more is removed once the leader has dropped it from the row.
            let retiring = topology.row(group).into_iter().flat_map(|row| &row.retiring).map(|one| NodeId(one.node));
            let waits_for = view.leader.is_none().then(|| planner::LEADERLESS.to_owned());
            let removal = |node| Step { action: Move::Remove(node), waits_for: waits_for.clone() };
            let mut steps: Vec<_> = retiring.filter(|node| !view.is_member(*node)).map(removal).collect();
            steps.extend(planner::plan(view, &node_sets));
            planned.extend(steps.into_iter().map(|step| planned_move(group, last, step)));
        }
        Ok(ClusterPlan { without, refused, moves: planned, held })
    }

    /// Runs the placer as the metadata leader is about to, and gives each view its target. Without this, a plan could
    /// be empty just after a join or leave.
    pub(super) async fn predict(&self, topology: &Topology, gathered: &mut ClusterView) -> Result<Topology> {
        let majorities = |group: u16| gathered.views[usize::from(group)].majorities.clone();
        let Some(input) = self.placer_input(topology, &gathered.answered, majorities) else {
            return Ok(topology.clone());
        };
        let placed = placement::placed(self.meta().blocking_pool(), topology, input).await?;
        gathered.views.iter_mut().for_each(|view| view.target = placed.target(view.group));
        Ok(placed)
    }
}

impl Cluster {
    /// Reports the membership and replication progress of the groups that this node leads.
    pub(crate) fn groups_led(&self) -> GroupsAnswer {
        let (mut groups, me) = (Vec::new(), self.peers.me);
        for group in self.groups() {
            if !matches!(*group.leadership().borrow(), Leadership::Leader { .. }) {
                continue;
            }
            let (status, number) = (group.status(), group.id().get());
            let generations = group.generations().into_iter().filter(|(_, generation)| *generation > 0);
            let mut matched: Vec<_> =
                status.matched.iter().map(|(node, index)| node::Matched { node: node.0, index: *index }).collect();
            matched.retain(|one| one.node != me.0);
            groups.push(GroupMembers {
                group: u32::from(number),
                term: status.term.0,
                majorities: encode_majorities(&status.majorities),
                learners: status.learners.iter().map(|node| node.0).collect(),
                last_index: status.last_index.unwrap_or(0),
                matched,
                held_ms: self.holds.remaining(number, Instant::now()).map(millis),
                generations: generations.map(|(node, generation)| (node.0, generation)).collect_tree(),
            });
        }
        GroupsAnswer { groups }
    }

    /// Builds a view of all groups by asking every current node and group member about the groups that it leads.
    pub(super) async fn cluster_view(&self, topology: &Topology) -> ClusterView {
        let me = self.peers.me;
        let all = self.involved_nodes(topology);
        let asked = all.into_iter().filter(|node| *node != me).map(|node| async move {
            let asked = self.peers.call(node, question::What::Groups(node::Groups {}));
            (node, tokio::time::timeout(MOVE_WAIT, asked).await)
        });
        let mut answers = vec![(me, self.groups_led())];
        let mut answered = BTreeSet::from([me]);
        for (node, answer) in join_all(asked).await {
            match answer {
                Ok(Ok(answer::What::Groups(groups))) => answers.push((node, groups)),
                // Count the node as live: it responded, although its version does not support the request.
                Ok(Ok(_) | Err(crate::peer::RpcError::Fault(_))) => {}
                Ok(Err(_)) | Err(_) => continue,
            }
            answered.insert(node);
        }
        let (mut newest, mut held) = (BTreeMap::<u16, (u64, GroupView)>::new(), BTreeMap::new());
        for (leader, groups) in answers {
            for group in groups.groups {
                // The cast is lossless: group ids are `u16`.
                let number = group.group as u16;
                if newest.get(&number).is_some_and(|(term, _)| *term >= group.term) {
                    continue;
                }
                held.remove(&number);
                held.extend(group.held_ms.map(|ms| (number, ms)));
                newest.insert(number, (group.term, view(leader, group)));
            }
        }
        let views = (0..=self.router.shard_count()).map(|group| match newest.remove(&group) {
            Some((_, view)) => view,
            None => self.leaderless_view(topology, group),
        });
        ClusterView { views: views.collect(), held, answered }
    }

    fn leaderless_view(&self, topology: &Topology, group: u16) -> GroupView {
        let row = topology.row(group);
        if let Some(local) = self.local_group(group).filter(|local| row.is_none() || local.is_voter()) {
            return GroupView { leader: None, ..GroupView::of(&local) };
        }
        let generations = row.into_iter().flat_map(listed).map(|one| (NodeId(one.node), one.generation)).collect_tree();
        GroupView { group, majorities: self.majorities(topology, group), generations, ..GroupView::default() }
    }

    /// Builds the planner's view of the nodes. A node counts as live if it has a recent health report.
    pub(super) fn node_sets(&self, topology: &Topology, nodes: impl Iterator<Item = NodeId>) -> NodeSets {
        let mut sets = NodeSets { present: topology.present.clone(), ..NodeSets::default() };
        for (node, health) in nodes.filter_map(|node| Some((node, self.health_of(node)?))) {
            sets.live.insert(node);
            sets.broken_links.insert(node, self.connectivity.borrow().broken_links(node));
            sets.unhealthy.extend((!health.is_healthy()).then_some(node));
            sets.full.extend((health.disk >= DiskLevel::Full).then_some(node));
        }
        sets
    }

    /// Like [`Self::node_sets`], but a node counts as live if it responded while `gathered` was collected.
    pub(super) fn answering_sets(&self, topology: &Topology, gathered: &ClusterView) -> NodeSets {
        NodeSets { live: gathered.answered.clone(), ..self.node_sets(topology, topology.nodes.keys().copied()) }
    }

    /// Probes the given nodes and returns those that respond in time. Use this where health reports may be too stale.
    pub(super) async fn probe(&self, nodes: impl Iterator<Item = NodeId>, timeout: Duration) -> BTreeSet<NodeId> {
        let asked = nodes.map(|node| async move {
            let asked = self.peers.call(node, question::What::Standing(node::Standing::default()));
            let lives = node == self.peers.me || matches!(tokio::time::timeout(timeout, asked).await, Ok(Ok(_)));
            lives.then_some(node)
        });
        join_all(asked).await.into_iter().flatten().collect_tree()
    }

    /// Checks that the cluster keeps its quorums without the node, and that no other node is leaving.
    pub(super) fn may_leave(&self, nodes: &Nodes, gathered: &ClusterView, node: NodeId, lost: bool) -> Result<()> {
        let refused = |message: String| Err(Error::new(Code::InvalidRequest, message));
        let lives = gathered.answered.contains(&node);
        let Some(record) = nodes.get(&node) else {
            let message = format!("there is no node {node}; `orbit cluster` lists them");
            return Err(Error::new(Code::NotFound, message));
        };
        let present = members::present(nodes);
        if present.len() == 1 && present.contains_key(&node) {
            return refused(
                "it is the last node of the cluster; to delete the cluster, stop it and remove its data".to_owned(),
            );
        }
        if node == self.peers.me {
            return refused("a node cannot remove itself; send the request to another node".to_owned());
        }
        if record.left_at_ms.is_some() {
            return Ok(());
        }
        let left = nodes.iter().filter(|(_, record)| record.left_at_ms.is_some()).map(|(node, _)| *node);
        let leaving: Vec<_> = left.filter(|node| gathered.groups_with(*node) > 0).collect();
        // Only one node may leave at a time. A lost node is exempt, because it may be blocking the other node's
        // removal.
        if let Some(other) = leaving.first().filter(|_| lives || !lost) {
            return refused(format!("node {other} is leaving; wait until `orbit cluster` does not show it any more"));
        }
        if !lives && !lost {
            return refused(format!("node {node} is unreachable; if it is permanently lost, use --lost"));
        }
        let present = present.into_keys().collect_tree();
        let node_sets = NodeSets { present, live: gathered.answered.clone(), ..NodeSets::default() };
        if let Some(reason) = planner::leave_blocker(&gathered.views, &node_sets, node) {
            return refused(reason);
        }
        let topology = self.topology()?;
        let may_need =
            |view: &&GroupView| view.leader.is_none() && self.possible_voters(&topology, view.group).contains(&node);
        gathered.views.iter().find(may_need).map_or(Ok(()), |view| {
            let group = planner::group_name(view.group);
            Err(Error::new(
                Code::NoLeader,
                format!("{group} has no leader and may need node {node}; bring the node back"),
            ))
        })
    }
}

/// Decodes a leader's report.
fn view(leader: NodeId, group: GroupMembers) -> GroupView {
    GroupView {
        group: group.group as u16,
        leader: Some(leader),
        majorities: decode_majorities(&group.majorities),
        learners: group.learners.into_iter().map(NodeId).collect_tree(),
        last_index: group.last_index,
        matched: group.matched.into_iter().map(|one| (NodeId(one.node), one.index)).collect_tree(),
        held: group.held_ms.is_some(),
        generations: group.generations.into_iter().map(|(node, generation)| (NodeId(node), generation)).collect_tree(),
        ..GroupView::default()
    }
}

/// The shard of a group. `None` for the metadata group.
pub(super) fn shard(group: u16) -> Option<u16> {
    group.checked_sub(1)
}

fn planned_move(group: u16, last_index: u64, step: Step) -> PlannedMove {
    let (kind, nodes, missing) = match step.action {
        Move::AddLearner(node) => ("learn", vec![node], None),
        Move::CatchUp(node, missing) => ("catch_up", vec![node], Some(missing)),
        Move::Promote(node) => ("vote", vec![node], None),
        Move::Demote(node) => ("stop_voting", vec![node], None),
        Move::Remove(node) => ("remove", vec![node], None),
        Move::Lead(node) => ("lead", vec![node], None),
        Move::Finish(voters) => ("finish_change", voters.into_iter().collect(), None),
    };
    let percent = |missing: u64| (last_index.saturating_sub(missing) * 100 / last_index.max(1)) as u32;
    PlannedMove {
        shard: shard(group),
        kind,
        nodes: nodes.into_iter().map(|node| node.0).collect(),
        entries_missing: missing,
        percent: missing.map(percent),
        waits_for: step.waits_for,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_complete_only_if_no_entry_is_missing() {
        let step = |missing| Step { action: Move::CatchUp(NodeId(2), missing), waits_for: None };
        let percent = |missing| planned_move(1, 1_000, step(missing)).percent;
        assert_eq!([1_001, 750, 1, 0].map(percent), [0, 25, 99, 100].map(Some));
    }
}

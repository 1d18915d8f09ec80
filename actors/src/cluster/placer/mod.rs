//! Decides which nodes should store and lead each group. The placer is a pure function, and its result is a fixed
//! point. Its goals, the most important first:
//!
//! 1. Each group has its number of replicas.
//! 2. No zone has more replicas of a group than the sizes of the zones require.
//! 3. Replicas leave dead nodes, and unfinished ones leave silent or full nodes.
//! 4. Replicas, and then leaders, per node differ by at most one.
//! 5. Little data is copied.
//!
//! The placer only sets targets. A replica that it gives up is *retiring*, and stays until the shard's leader has
//! removed it. Wrong input can therefore cause needless moves, but no loss of data.

use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::NodeId;
use orbit_wire::engine::{PlacementPolicy, Replica, ShardPlacement};
use workflow::internal::CollectTree;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::members::{META_VOTERS, preferred_leader};
use crate::storage::placement::{generation_on, listed};
use assignment::{Assignment, Shift};

mod assignment;
#[cfg(test)]
mod tests;

/// With this many zones, a group can survive the loss of any one.
pub(super) const ZONES_MIN: usize = 3;
/// A member id has 16 bits for the generation.
pub(super) const GENERATION_MAX: u32 = u16::MAX as u32;

/// A node's fitness for replicas, the best first. Only a node that is up gets new ones, unless a group would otherwise
/// have too few. The plan then shows the move as blocked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NodeState {
    Up,
    /// The node has not announced its zone, is shutting down, or has just missed a probe. It keeps its replicas.
    Uncertain,
    /// The node's disk is full, or filled during a recent move. It keeps the replicas that vote.
    Full,
    /// The node does not respond. It keeps the replicas that vote.
    Silent,
    /// The node has been silent for so long that its replicas are rebuilt elsewhere.
    Dead,
}

/// A node that has joined and not left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Candidate {
    pub(super) id: NodeId,
    pub(super) zone: Option<String>,
    pub(super) state: NodeState,
}

/// A group's actual membership, as far as it is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupState {
    pub(super) voters: BTreeSet<NodeId>,
    pub(super) has_quorum: bool,
}

/// The placer's input.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Input {
    /// Ascending by id.
    pub(super) nodes: Vec<Candidate>,
    /// By group id, so the metadata group is first.
    pub(super) groups: Vec<GroupState>,
    pub(super) policy: PlacementPolicy,
    pub(super) rows: Vec<ShardPlacement>,
}

/// Computes the new policy and rows.
pub(super) fn place(Input { nodes, groups, policy, rows }: &Input) -> (PlacementPolicy, Vec<ShardPlacement>) {
    let Some((metadata, shards)) = groups.split_first().filter(|_| !nodes.is_empty()) else {
        return (policy.clone(), rows.clone());
    };
    let ids = |indexes: &[usize]| indexes.iter().map(|index| nodes[*index].id).collect_tree::<BTreeSet<_>>();
    let members = indexes(nodes, policy.metadata_voters.iter().copied());
    let metadata = Group::new(nodes, metadata, members.clone(), members);
    let voters = Placer::new(nodes, vec![metadata], metadata_voter_count(nodes)).run();
    let metadata_voters = ids(voters.nodes_of(0)).into_iter().map(|node| node.0).collect();

    let shards = rows.iter().zip(shards).map(|(row, state)| {
        let members = indexes(nodes, row.members.iter().map(|one| one.node));
        Group::new(nodes, state, members, indexes(nodes, listed(row).map(|one| one.node)))
    });
    let count = (policy.replicas as usize).clamp(1, nodes.len());
    let replicas = Placer::new(nodes, shards.collect(), count).run();
    let leaders = choose_leaders(nodes, rows, &replicas);
    let rows = rows.iter().enumerate().map(|(shard, row)| {
        let members = ids(replicas.nodes_of(shard));
        // A small cluster has the same leaders with and without placement rows. The cast is lossless for group ids.
        let usual = preferred_leader(shard as u16 + 1, &members).filter(|_| count == nodes.len() && count <= 3);
        with_members(row, &members, usual.unwrap_or(nodes[leaders.nodes_of(shard)[0]].id))
    });
    (PlacementPolicy { replicas: policy.replicas, metadata_voters }, rows.collect())
}

/// The positions of these nodes among the candidates. Nodes that have left are skipped.
fn indexes(nodes: &[Candidate], ids: impl IntoIterator<Item = u64>) -> Vec<usize> {
    ids.into_iter().filter_map(|id| nodes.binary_search_by_key(&id, |node| node.id.0).ok()).collect()
}

/// Rewrites a row. New members get new generations, and former members retire.
fn with_members(row: &ShardPlacement, nodes: &BTreeSet<NodeId>, leader: NodeId) -> ShardPlacement {
    let (mut members, mut next_generation) = (Vec::new(), row.next_generation);
    for node in nodes {
        members.push(Replica { node: node.0, generation: generation_on(row, *node).unwrap_or(next_generation) });
        // A retiring replica that returns keeps its generation, but also advances the counter. Otherwise the row could
        // regain an earlier value, and a delayed conditional write could drop a replica that votes again.
        next_generation += u32::from(row.members.iter().all(|one| one.node != node.0));
    }
    // A shard that has used all generations no longer moves.
    if members.iter().any(|one| one.generation > GENERATION_MAX) {
        return row.clone();
    }
    let mut retiring: Vec<_> = listed(row).filter(|one| !nodes.contains(&NodeId(one.node))).copied().collect();
    retiring.sort_by_key(|one| one.node);
    ShardPlacement { members, retiring, next_generation, leader: leader.0, ..*row }
}

fn zone_sizes(nodes: &[Candidate]) -> Vec<usize> {
    let mut sizes = BTreeMap::<&str, usize>::new();
    for zone in nodes.iter().filter_map(|node| node.zone.as_deref()) {
        *sizes.entry(zone).or_default() += 1;
    }
    sizes.into_values().collect()
}

/// The lowest limit per zone under which `count` replicas fit.
///
/// Dead nodes count, so the replicas of a lost zone are not rebuilt in the others. Nodes without a zone do not count,
/// or the last of them would attract every shard while zones are being configured node by node.
fn zone_limit(sizes: &[usize], count: usize) -> usize {
    let fitting = |limit: usize| sizes.iter().map(|size| limit.min(*size)).sum::<usize>();
    (1..count).find(|limit| fitting(*limit) >= count.min(fitting(count))).unwrap_or(count)
}

/// As many voters as possible, but fewer if that lets the group survive the loss of a zone.
fn metadata_voter_count(nodes: &[Candidate]) -> usize {
    let (sizes, most) = (zone_sizes(nodes), META_VOTERS.min(nodes.len()));
    let survives = |count: &usize| sizes.len() >= ZONES_MIN && 2 * zone_limit(&sizes, *count) < *count;
    (1..=most).rev().find(survives).unwrap_or(most)
}

/// A group before this round, in node indexes.
struct Group {
    members: Vec<usize>,
    /// The nodes that have a replica, which may be unfinished or retiring.
    stored: Vec<usize>,
    voters: Vec<usize>,
    has_quorum: bool,
}

impl Group {
    fn new(nodes: &[Candidate], state: &GroupState, members: Vec<usize>, stored: Vec<usize>) -> Self {
        let voters = indexes(nodes, state.voters.iter().map(|node| node.0));
        Self { members, stored, voters, has_quorum: state.has_quorum }
    }

    /// 2 if the node has all of the group's data, 1 if it may have some, and otherwise 0.
    fn progress(&self, node: usize) -> i8 {
        if self.stored.contains(&node) { 1 + i8::from(self.voters.contains(&node)) } else { 0 }
    }

    /// False for a voter of a group without a quorum, because such a group cannot change its members.
    fn can_move(&self, node: usize) -> bool {
        self.has_quorum || !self.voters.contains(&node)
    }
}

/// Places `count` replicas of each group.
struct Placer<'a> {
    nodes: &'a [Candidate],
    /// Each node's zone as a number. A node without a zone shares its number with no other.
    zones: Vec<usize>,
    groups: Vec<Group>,
    count: usize,
    zone_limit: usize,
}

impl<'a> Placer<'a> {
    fn new(nodes: &'a [Candidate], groups: Vec<Group>, count: usize) -> Self {
        let first_in = |zone: &Option<String>| nodes.iter().position(|node| zone.is_some() && node.zone == *zone);
        let zones = nodes.iter().enumerate().map(|(index, node)| first_in(&node.zone).unwrap_or(index)).collect();
        Self { nodes, zones, groups, count, zone_limit: zone_limit(&zone_sizes(nodes), count) }
    }

    fn run(&self) -> Assignment {
        let mut assignment = Assignment::new(self.groups.len(), self.nodes.len());
        // A group with too many members starts empty, and `fill` picks the best of them.
        for (index, group) in self.groups.iter().enumerate().filter(|(_, group)| group.members.len() <= self.count) {
            group.members.iter().for_each(|node| assignment.add(index, *node));
        }
        (0..self.groups.len()).for_each(|group| self.fill(&mut assignment, group));
        // Balancing can make room for a repair, but never undoes one, so this ends.
        loop {
            let before = assignment.clone();
            (0..self.groups.len()).for_each(|group| self.repair(&mut assignment, group));
            // Shifts that copy no additional data go first.
            self.balance(&mut assignment, |group, shift| group.progress(shift.from) == 0);
            self.balance(&mut assignment, |group, shift| group.progress(shift.to) > 0);
            self.balance(&mut assignment, |_, _| true);
            if assignment == before {
                return assignment;
            }
        }
    }

    /// Adds the missing replicas of a group, on unfit nodes if there are no others.
    fn fill(&self, assignment: &mut Assignment, group: usize) {
        for _ in assignment.nodes_of(group).len()..self.count {
            let members = assignment.nodes_of(group);
            let best = (0..self.nodes.len()).filter(|node| !members.contains(node)).min_by_key(|&node| {
                let unfit = (!self.accepts(group, node)).then_some(self.nodes[node].state);
                (!self.fits_zone(members, None, node), unfit, self.rank(assignment, group, node))
            });
            let Some(node) = best else { return };
            assignment.add(group, node);
        }
    }

    /// Moves the replicas of a group that are on unfit nodes or in crowded zones, if there is a place for them.
    fn repair(&self, assignment: &mut Assignment, group: usize) {
        let (state, mut members) = (&self.groups[group], assignment.nodes_of(group).to_vec());
        members.sort_by_key(|&node| (self.nodes[node].state, self.rank(assignment, group, node)));
        for from in members.into_iter().rev() {
            let members = assignment.nodes_of(group);
            let may_stay = match self.nodes[from].state {
                NodeState::Up | NodeState::Uncertain => true,
                NodeState::Full | NodeState::Silent => state.voters.contains(&from),
                NodeState::Dead => false,
            };
            if may_stay && self.fits_zone(members, Some(from), from) {
                continue;
            }
            let shifts = (0..self.nodes.len()).map(|to| Shift { group, from, to });
            let allowed = shifts.filter(|shift| self.allows(*shift, members));
            if let Some(shift) = allowed.min_by_key(|shift| self.rank(assignment, group, shift.to)) {
                assignment.apply(shift);
            }
        }
    }

    fn balance(&self, assignment: &mut Assignment, only: impl Fn(&Group, Shift) -> bool) {
        assignment.balance(|shift, members| {
            let group = &self.groups[shift.group];
            let wasted = || group.progress(shift.from) - group.progress(shift.to);
            (self.allows(shift, members) && only(group, shift)).then(|| (wasted(), self.scatter(shift.group, shift.to)))
        });
    }

    fn allows(&self, Shift { group, from, to }: Shift, members: &[usize]) -> bool {
        self.fits_zone(members, Some(from), to)
            && !members.contains(&to)
            && self.accepts(group, to)
            && self.groups[group].can_move(from)
    }

    fn accepts(&self, group: usize, node: usize) -> bool {
        match self.nodes[node].state {
            NodeState::Up => true,
            NodeState::Uncertain => self.groups[group].progress(node) > 0,
            NodeState::Full => self.groups[group].voters.contains(&node),
            NodeState::Silent | NodeState::Dead => false,
        }
    }

    /// True if the zone of `node` has room beside the members other than `without`.
    fn fits_zone(&self, members: &[usize], without: Option<usize>, node: usize) -> bool {
        let neighbours = members.iter().filter(|&&one| Some(one) != without && self.zones[one] == self.zones[node]);
        neighbours.count() < self.zone_limit
    }

    /// Orders the places for a replica, the best first.
    fn rank(&self, assignment: &Assignment, group: usize, node: usize) -> (i8, usize, u64) {
        (-self.groups[group].progress(node), assignment.load(node), self.scatter(group, node))
    }

    /// Breaks ties so that a node shares shards with many others, which then share the work when it fails.
    fn scatter(&self, group: usize, node: usize) -> u64 {
        xxh3_64_with_seed(&self.nodes[node].id.0.to_be_bytes(), group as u64)
    }
}

/// Picks one member of each shard. Health plays no part, because shard leaders avoid unhealthy nodes themselves.
fn choose_leaders(nodes: &[Candidate], rows: &[ShardPlacement], replicas: &Assignment) -> Assignment {
    let mut leaders = Assignment::new(rows.len(), nodes.len());
    let is_new = |shard: usize, node: usize| nodes[node].id.0 != rows[shard].leader;
    for shard in 0..rows.len() {
        let members = replicas.nodes_of(shard).iter().copied();
        if let Some(node) = members.min_by_key(|&node| (is_new(shard, node), leaders.load(node), node)) {
            leaders.add(shard, node);
        }
    }
    leaders.balance(|Shift { group, from, to }, _| {
        replicas.nodes_of(group).contains(&to).then(|| (!is_new(group, from), is_new(group, to)))
    });
    leaders
}

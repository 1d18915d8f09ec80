//! Computes the moves that take a group to its target members and leader. The leader performs the move that [`next`]
//! returns. [`plan`] simulates repeated calls of [`next`], so operators see what the leader will do.
//!
//! ```text
//!   a replica is added ─▶ learner ─▶ catches up ─▶ promoted, if it should vote      one change at a time
//!   a replica retires  ─▶ (leadership transferred) ─▶ demoted ─▶ removed
//! ```
//!
//! A move that would leave no live majority waits, and reports the reason.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::NodeId;
use orbit_raft::failpoint::named;
use orbit_raft::internal::GroupHandle;
use workflow::internal::CollectTree;

use super::availability::has_quorum;
use super::members::{self, preferred_leader};

/// A member that lags by at most this many entries has caught up.
pub(crate) const LAG_MAX: u64 = 100;
/// An upper bound on the moves of any group.
const MOVES_MAX: usize = 256;
pub(crate) const LEADERLESS: &str = "the group has no reachable leader";

/// The placement of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Target {
    /// The voters, each with the generation of its replica.
    pub(crate) voters: BTreeMap<NodeId, u32>,
    pub(crate) leader: Option<NodeId>,
}

/// A group as its leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupView {
    pub(crate) group: u16,
    /// `None` if no leader is known.
    pub(crate) leader: Option<NodeId>,
    /// Voter sets that each need a majority; two during joint consensus.
    pub(crate) majorities: Vec<BTreeSet<NodeId>>,
    pub(crate) learners: BTreeSet<NodeId>,
    /// The leader's last log index.
    pub(crate) last_index: u64,
    /// The match index of each member.
    pub(crate) matched: BTreeMap<NodeId, u64>,
    /// True if an operator has pinned the current leader.
    pub(crate) held: bool,
    /// The generations of the members. Generation 0 may be omitted.
    pub(crate) generations: BTreeMap<NodeId, u32>,
    /// `None` in a cluster without placement rows, where the node list determines the target.
    pub(crate) target: Option<Target>,
    /// Learners that must not be removed yet.
    pub(crate) kept: BTreeSet<NodeId>,
}

/// The planner's view of the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeSets {
    /// Nodes that have joined and not left.
    pub(crate) present: BTreeSet<NodeId>,
    /// Nodes that responded recently.
    pub(crate) live: BTreeSet<NodeId>,
    /// Nodes that recently reported being unhealthy.
    pub(crate) unhealthy: BTreeSet<NodeId>,
    /// The unhealthy nodes whose disk is full.
    pub(crate) full: BTreeSet<NodeId>,
    /// For each live node, the running nodes that it cannot reach.
    pub(crate) broken_links: BTreeMap<NodeId, BTreeSet<NodeId>>,
}

impl NodeSets {
    fn broken_link_count(&self, node: NodeId) -> usize {
        self.broken_links.get(&node).map_or(0, BTreeSet::len)
    }

    fn is_link_broken(&self, from: NodeId, to: NodeId) -> bool {
        self.broken_links.get(&from).is_some_and(|peers| peers.contains(&to))
    }
}

/// One change to a Raft group's membership or leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Move {
    AddLearner(NodeId),
    /// A member catches up on the log. Holds the number of entries that it lacks.
    CatchUp(NodeId, u64),
    /// A learner becomes a voter.
    Promote(NodeId),
    /// A voter becomes a learner.
    Demote(NodeId),
    /// A learner is removed.
    Remove(NodeId),
    /// Leadership is transferred to a voter.
    Lead(NodeId),
    /// Joint consensus ends with these voters.
    Finish(BTreeSet<NodeId>),
}

/// A move, and the reason why it is blocked, if any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) action: Move,
    pub(crate) waits_for: Option<String>,
}

impl GroupView {
    pub(crate) fn of(group: &GroupHandle) -> Self {
        let status = group.status();
        Self {
            group: group.id().get(),
            leader: status.leader,
            majorities: status.majorities,
            learners: status.learners,
            last_index: status.last_index.unwrap_or(0),
            matched: status.matched,
            generations: group.generations(),
            ..Self::default()
        }
    }

    /// True for a shard with a placement row. Every other group has a replica on every node.
    fn is_placed(&self) -> bool {
        self.group > 0 && self.target.is_some()
    }

    /// The generation that a node's replica should have.
    pub(crate) fn target_generation(&self, node: NodeId) -> u32 {
        self.target.as_ref().and_then(|target| target.voters.get(&node)).copied().unwrap_or(0)
    }

    /// The nodes that should vote. A member of another generation is left out, so that it is removed before the node's
    /// new replica is added.
    pub(crate) fn wanted(&self, node_sets: &NodeSets) -> BTreeSet<NodeId> {
        let Some(target) = &self.target else { return members::voters(self.group, &node_sets.present) };
        let is_current = |node: &NodeId| {
            self.generations.get(node).copied().unwrap_or(0) == target.voters[node]
                || named::is_active(named::MEMBER_ID_REUSED)
        };
        target.voters.keys().copied().filter(|node| !self.is_member(*node) || is_current(node)).collect_tree()
    }

    /// The one of `voters` that should lead: the leader in the placement row if possible.
    pub(crate) fn best_leader(&self, voters: &BTreeSet<NodeId>, unhealthy: &BTreeSet<NodeId>) -> Option<NodeId> {
        let placed = self.target.as_ref().and_then(|target| target.leader);
        let placed = placed.filter(|node| voters.contains(node) && !unhealthy.contains(node));
        placed.or_else(|| target_leader(self.group, voters, unhealthy))
    }

    /// All voters; during joint consensus, both old and new.
    pub(crate) fn voters(&self) -> BTreeSet<NodeId> {
        self.majorities.iter().flatten().copied().collect_tree()
    }

    pub(crate) fn is_member(&self, node: NodeId) -> bool {
        self.learners.contains(&node) || self.majorities.iter().any(|voters| voters.contains(&node))
    }

    /// Entries that a node is not known to have.
    pub(crate) fn missing(&self, node: NodeId) -> u64 {
        if self.leader == Some(node) {
            return 0;
        }
        self.last_index.saturating_sub(self.matched.get(&node).copied().unwrap_or(0))
    }

    pub(crate) fn has_caught_up(&self, node: NodeId) -> bool {
        (self.matched.contains_key(&node) || self.leader == Some(node)) && self.missing(node) <= LAG_MAX
    }

    /// The voters of a group after a move that changes them.
    pub(crate) fn voters_after(&self, what: &Move) -> Option<BTreeSet<NodeId>> {
        let mut voters = self.voters();
        match what {
            Move::Promote(node) => voters.insert(*node),
            Move::Demote(node) => voters.remove(node),
            Move::Finish(voters) => return Some(voters.clone()),
            Move::AddLearner(_) | Move::CatchUp(..) | Move::Remove(_) | Move::Lead(_) => return None,
        };
        Some(voters)
    }

    /// Updates this view as if the move had succeeded.
    fn apply(&mut self, what: &Move) {
        if let Some(after) = self.voters_after(what) {
            self.learners =
                self.voters().union(&self.learners).filter(|node| !after.contains(node)).copied().collect_tree();
            self.leader = self.leader.filter(|leader| after.contains(leader));
            self.majorities = vec![after];
        }
        match what {
            Move::AddLearner(node) => {
                self.learners.insert(*node);
                self.generations.insert(*node, self.target_generation(*node));
            }
            Move::CatchUp(node, _) => {
                self.matched.insert(*node, self.last_index);
            }
            Move::Remove(node) => {
                self.learners.remove(node);
                self.matched.remove(node);
            }
            Move::Lead(node) => {
                // Record the previous leader as caught up, because it has the whole log.
                self.matched.extend(self.leader.map(|leader| (leader, self.last_index)));
                (self.leader, self.held) = (Some(*node), false);
            }
            Move::Promote(_) | Move::Demote(_) | Move::Finish(_) => {}
        }
    }
}

/// The name of a group in messages to operators.
pub(crate) fn group_name(group: u16) -> String {
    if group == 0 { "the metadata group".to_owned() } else { format!("shard {}", group - 1) }
}

/// The next move of a group: the first unblocked one, or else the first blocked one.
pub(crate) fn next(view: &GroupView, node_sets: &NodeSets) -> Option<Step> {
    let mut first = None;
    for mut step in candidates(view, node_sets) {
        if view.leader.is_none() && step.waits_for.is_none() {
            step.waits_for = Some(LEADERLESS.to_owned());
        }
        if step.waits_for.is_none() {
            return Some(step);
        }
        first.get_or_insert(step);
    }
    first
}

/// The voters after the next move. `None` if no move is ready, or if the move does not change the voters.
///
/// The move is planned with `answering`, the nodes that respond now, as the live nodes. Planning from health reports
/// can give a different move, because a leaving node stops sending reports but still responds.
pub(crate) fn next_voters(
    view: &GroupView,
    node_sets: &NodeSets,
    answering: BTreeSet<NodeId>,
) -> Option<BTreeSet<NodeId>> {
    let now = NodeSets { live: answering, ..node_sets.clone() };
    next(view, &now).filter(|step| step.waits_for.is_none()).and_then(|step| view.voters_after(&step.action))
}

/// All moves of a group in order, assuming that each succeeds and nothing else changes.
pub(crate) fn plan(mut view: GroupView, node_sets: &NodeSets) -> Vec<Step> {
    let (mut steps, mut node_sets) = (Vec::new(), Cow::Borrowed(node_sets));
    while let Some(step) = next(&view, &node_sets).filter(|_| steps.len() < MOVES_MAX) {
        // A blocked transfer happens only after the network is repaired, so no later step undoes it.
        if matches!(step.action, Move::Lead(_)) && step.waits_for.is_some() {
            node_sets.to_mut().broken_links.clear();
        }
        view.apply(&step.action);
        steps.push(step);
    }
    steps
}

/// Pending moves, the most urgent first.
fn candidates(view: &GroupView, node_sets: &NodeSets) -> Vec<Step> {
    if let [.., wanted] = view.majorities.as_slice()
        && view.majorities.len() > 1
    {
        // Joint consensus must end first. The change is reverted if the new voters have no live majority.
        let can = |voters: &&BTreeSet<NodeId>| quorum_margin(node_sets, voters) >= 0;
        let end = view.majorities.iter().rev().find(can).unwrap_or(wanted);
        return vec![transfer_first(view, node_sets, change(view, node_sets, Move::Finish(end.clone())))];
    }
    let wanted = view.wanted(node_sets);
    let stored_on = if view.is_placed() { &wanted } else { &node_sets.present };
    let add = |node: &NodeId| Step { action: Move::AddLearner(*node), waits_for: full_reason(view, node_sets, *node) };
    // This transfer comes first, because a leader that cannot reach the metadata leader cannot change members.
    let mut steps = Vec::from_iter(better_connected(view, node_sets, &wanted).map(Move::Lead).map(unblocked));
    steps.extend(stored_on.iter().filter(|node| !view.is_member(**node)).map(add));
    steps.extend(change_of_voters(view, node_sets, &wanted));
    let surplus = view.learners.difference(stored_on).filter(|node| !view.kept.contains(node));
    steps.extend(surplus.map(|node| unblocked(Move::Remove(*node))));
    steps.extend(leadership(view, node_sets));
    let mut late: Vec<_> = view.learners.intersection(stored_on).filter(|node| !view.has_caught_up(**node)).collect();
    // A node that was replaced stays a learner of the metadata group, but nothing waits for it.
    late.retain(|node| view.target.is_none() || wanted.contains(node) || node_sets.live.contains(node));
    late.sort_by_key(|node| !wanted.contains(node));
    steps.extend(late.into_iter().map(|node| Step {
        action: Move::CatchUp(*node, view.missing(*node)),
        waits_for: unreachable_reason(node_sets, *node),
    }));
    steps
}

fn unblocked(what: Move) -> Step {
    Step { action: what, waits_for: None }
}

fn unreachable_reason(node_sets: &NodeSets, node: NodeId) -> Option<String> {
    (!node_sets.live.contains(&node)).then(|| format!("node {node} is unreachable"))
}

fn full_reason(view: &GroupView, node_sets: &NodeSets, node: NodeId) -> Option<String> {
    (view.is_placed() && node_sets.full.contains(&node)).then(|| format!("the disk of node {node} is full"))
}

/// A voter change, blocked if it would leave no live majority.
fn change(view: &GroupView, node_sets: &NodeSets, what: Move) -> Step {
    let after = view.voters_after(&what).unwrap_or_default();
    let waits_for = (quorum_margin(node_sets, &after) < 0).then(|| {
        let live = after.intersection(&node_sets.live).count();
        format!("no quorum: of the {} new voters, only {live} can be reached", after.len())
    });
    // After a demotion, commits would wait for a lagging voter that they do not need now.
    let current = after.intersection(&node_sets.live).filter(|node| view.has_caught_up(**node)).count();
    let is_needed = |node| node_sets.live.contains(&node) && view.has_caught_up(node) && 2 * current <= after.len();
    let would_stall = view.leader.is_some() && matches!(what, Move::Demote(node) if is_needed(node));
    let stall = would_stall.then(|| "too few of the remaining voters have caught up".to_owned());
    Step { action: what, waits_for: waits_for.or(stall) }
}

/// The number of further failures that these voters tolerate. Negative without a quorum.
fn quorum_margin(node_sets: &NodeSets, voters: &BTreeSet<NodeId>) -> isize {
    let majority = voters.len() / 2 + 1;
    voters.intersection(&node_sets.live).count() as isize - majority as isize
}

/// The next promotion or demotion towards the target voters.
fn change_of_voters(view: &GroupView, node_sets: &NodeSets, wanted: &BTreeSet<NodeId>) -> Option<Step> {
    let voters = view.voters();
    let missing: BTreeSet<_> = wanted.difference(&voters).copied().collect_tree();
    let ready = |node: &&NodeId| view.learners.contains(node) && view.has_caught_up(**node);
    let mut more: Vec<_> = missing.iter().filter(ready).copied().collect();
    more.sort_by_key(|node| (!node_sets.live.contains(node), node_sets.full.contains(node)));
    let more = more.first().map(|node| {
        let step = change(view, node_sets, Move::Promote(*node));
        let unfit = unreachable_reason(node_sets, *node).or_else(|| full_reason(view, node_sets, *node));
        Step { waits_for: unfit.or(step.waits_for), ..step }
    });
    let fewer = demotion(view, node_sets, wanted, &missing);
    match (more, fewer) {
        (Some(more), Some(fewer)) => Some(if demotes_first(view, node_sets, &more, &fewer) { fewer } else { more }),
        (more, fewer) => more.or(fewer),
    }
}

/// True if the demotion should precede the promotion. The move that leaves the larger quorum margin goes first. On a
/// tie, the promotion goes first unless the voter to demote is lost, because a lost voter only makes a majority harder
/// to reach.
fn demotes_first(view: &GroupView, node_sets: &NodeSets, more: &Step, fewer: &Step) -> bool {
    if more.waits_for.is_some() != fewer.waits_for.is_some() {
        return more.waits_for.is_some();
    }
    let spare = |step: &Step| view.voters_after(&step.action).map_or(0, |after| quorum_margin(node_sets, &after));
    let is_lost = matches!(&fewer.action, Move::Demote(node) if !node_sets.live.contains(node));
    spare(fewer) > spare(more) || spare(fewer) == spare(more) && is_lost
}

/// Picks a surplus voter to demote: lost ones first, the leader last.
fn demotion(
    view: &GroupView,
    node_sets: &NodeSets,
    wanted: &BTreeSet<NodeId>,
    missing: &BTreeSet<NodeId>,
) -> Option<Step> {
    let voters = view.voters();
    let mut surplus: Vec<_> = voters.difference(wanted).copied().collect();
    surplus.sort_by_key(|node| (view.leader == Some(*node), node_sets.live.contains(node)));
    let node = *surplus.first()?;
    // A surplus voter stays until its replacement is ready. The exception is a voter that has left and is lost, because
    // it only makes a quorum harder to reach.
    let is_gone = !node_sets.present.contains(&node) && !node_sets.live.contains(&node);
    if !missing.is_empty() && voters.len() <= wanted.len() && !is_gone {
        return None;
    }
    Some(transfer_first(view, node_sets, change(view, node_sets, Move::Demote(node))))
}

/// Replaces a change that would demote the leader with a transfer to a remaining voter.
fn transfer_first(view: &GroupView, node_sets: &NodeSets, step: Step) -> Step {
    let stay = view.voters_after(&step.action).unwrap_or_default();
    if step.waits_for.is_some() || view.leader.is_none_or(|leader| stay.contains(&leader)) {
        return step;
    }
    let nobody = || Step { waits_for: Some("no other voter is reachable, healthy and up to date".to_owned()), ..step };
    successor(view, node_sets, &stay).map_or_else(nobody, |node| unblocked(Move::Lead(node)))
}

/// Picks the voter that should take over the leadership, among those in `of` that are live and have caught up.
fn successor(view: &GroupView, node_sets: &NodeSets, of: &BTreeSet<NodeId>) -> Option<NodeId> {
    let able =
        of.iter().filter(|node| node_sets.live.contains(node) && view.has_caught_up(**node)).copied().collect_tree();
    view.best_leader(&able, &node_sets.unhealthy)
}

/// A successor with the fewest broken links, if the leader has more. Like bad health, this overrides an operator's pin.
fn better_connected(view: &GroupView, node_sets: &NodeSets, wanted: &BTreeSet<NodeId>) -> Option<NodeId> {
    let leader = view.leader?;
    (0..node_sets.broken_link_count(leader)).find_map(|count| {
        let voters = view.voters();
        let fits =
            |broken: &BTreeSet<NodeId>| broken.len() == count && has_quorum(&voters, &(&node_sets.live - broken));
        let nodes = voters.intersection(wanted).filter(|node| node_sets.broken_links.get(node).is_some_and(fits));
        // Just after a repair, the far side responds, but its broken links are unknown here.
        successor(
            view,
            node_sets,
            &nodes.copied().filter(|node| !node_sets.is_link_broken(leader, *node)).collect_tree(),
        )
    })
}

/// A leadership move, if the group is not led by its target leader.
fn leadership(view: &GroupView, node_sets: &NodeSets) -> Option<Step> {
    let (voters, placed) = (view.voters(), view.target.as_ref().and_then(|target| target.leader));
    // Wait for a target leader that is about to become a voter, so that the leadership moves only once.
    let is_coming = |node| !voters.contains(&node) && node_sets.live.contains(&node) && !node_sets.full.contains(&node);
    let to = view.best_leader(&voters, &node_sets.unhealthy).filter(|_| !placed.is_some_and(is_coming))?;
    if view.leader.is_some_and(|leader| leader == to || view.held) {
        return None;
    }
    let lags = || (!view.has_caught_up(to)).then(|| format!("node {to} is {} log entries behind", view.missing(to)));
    let waits_for = view.leader.and_then(|leader| {
        let reaches_fewer = node_sets.broken_link_count(to) > node_sets.broken_link_count(leader);
        let partitioned = || {
            let missed = node_sets.broken_links.get(&to).and_then(BTreeSet::first).filter(|_| reaches_fewer);
            let peer = missed.copied().or(node_sets.is_link_broken(leader, to).then_some(leader))?;
            Some(format!("the link between nodes {to} and {peer} is broken"))
        };
        unreachable_reason(node_sets, to).or_else(partitioned).or_else(lags)
    });
    Some(Step { action: Move::Lead(to), waits_for })
}

/// The node that should lead the group: its preferred leader or, while that node is unhealthy, a healthy voter. An
/// unhealthy node therefore changes the result only for the groups whose preferred leader it is.
fn target_leader(group: u16, voters: &BTreeSet<NodeId>, unhealthy: &BTreeSet<NodeId>) -> Option<NodeId> {
    let first = preferred_leader(group, voters).filter(|node| !unhealthy.contains(node));
    first.or_else(|| preferred_leader(group, &voters.difference(unhealthy).copied().collect_tree()))
}

/// Finds a live node that should be a voter but is not one yet. Until that node is promoted, one more failure may cost
/// the group its quorum.
pub(crate) fn missing_voter(view: &GroupView, node_sets: &NodeSets) -> Option<NodeId> {
    let (voters, wanted) = (view.voters(), view.wanted(node_sets));
    wanted.into_iter().find(|node| node_sets.live.contains(node) && !voters.contains(node))
}

/// The reason why a node cannot leave now, if any. Every group needs a live majority both to commit the change and
/// afterwards.
pub(crate) fn leave_blocker(views: &[GroupView], node_sets: &NodeSets, node: NodeId) -> Option<String> {
    for view in views {
        let after = |voters: &BTreeSet<NodeId>| voters.iter().filter(|other| **other != node).copied().collect_tree();
        let too_few = |voters: &BTreeSet<NodeId>| !voters.is_empty() && quorum_margin(node_sets, voters) < 0;
        if view.majorities.iter().any(|voters| too_few(voters) || too_few(&after(voters))) {
            let all: BTreeSet<_> = view.voters().union(&node_sets.present).copied().collect_tree();
            let silent: Vec<_> =
                all.difference(&node_sets.live).filter(|other| **other != node).map(|other| other.0).collect();
            let first = match silent.is_empty() {
                true => "bring it back, because the other nodes have no quorum".to_owned(),
                false => format!("bring back {silent:?} first"),
            };
            let group = group_name(view.group);
            return Some(format!("too few nodes respond to continue without node {node}: {first} ({group})"));
        }
    }
    None
}

#[cfg(test)]
#[path = "planner_test.rs"]
mod tests;

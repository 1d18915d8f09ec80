//! Reconciles each group's members and leader with its placement. The group's leader performs one
//! [move](crate::cluster::planner) at a time and resumes interrupted ones.
//!
//! A membership change follows a metadata read index, and is refused outside the term in which that read began. A
//! leader therefore never acts on an older row than its predecessor did, and never adds a replica that was dropped.
//!
//! An unhealthy node ([`NodeHealth`](crate::health::NodeHealth)) transfers its leaderships to healthy voters, and does
//! not stand for election while a healthy voter could lead instead.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::failpoint::named;
use orbit_raft::internal::{GroupHandle, MembershipChange, PartKind};
use orbit_raft::{Leadership, MembershipError, NodeId, Part, PeerAddress, Term};
use orbit_wire::engine::{Replica, ShardPlacement};
use orbit_wire::node::{self, answer, question};
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::planner::{self, GroupView, Move, NodeSets};
use super::topology::Topology;
use super::{Cluster, health_monitor};
use crate::error::Result;
use crate::storage::placement;

const INTERVAL: Duration = Duration::from_millis(500);
/// Delay after a successful change, which is usually followed by another.
const NEXT_MOVE_DELAY: Duration = Duration::from_millis(200);
/// The same while the metadata group has nodes to add, because they cannot start until then.
const NEXT_JOIN_DELAY: Duration = Duration::from_millis(10);
/// Time that a node leads before it transfers leadership to the target leader.
const TENURE_MIN: Duration = Duration::from_secs(3);
/// Delay after a failed leadership transfer.
const TRANSFER_BACKOFF: Duration = Duration::from_secs(5);
/// Delay between transfer attempts of an unhealthy leader.
const STEP_DOWN_BACKOFF: Duration = Duration::from_secs(1);
/// After this long without a leader, even an unhealthy node stands for election. It may be the only voter with
/// an up-to-date log.
const LEADERLESS_MAX: Duration = Duration::from_secs(3);
/// Timeout for a membership change.
const CHANGE_WAIT: Duration = Duration::from_secs(5);
/// Timeout for the probe before a transfer or a change of voters. It equals that of a vote request, because a slower
/// node can neither win an election nor contribute to one.
const PROBE_TIMEOUT: Duration = Duration::from_millis(300);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Reconciles the group every `INTERVAL`, until the engine aborts this task.
pub(super) async fn run(cluster: Arc<Cluster>, group: GroupHandle) {
    let mut rebalancer = Rebalancer {
        group,
        leads_since: None,
        transfer_at: Instant::now(),
        leaderless_since: None,
        step_downs: 0,
        warned_at: None,
    };
    let mut has_changed = false;
    loop {
        tokio::time::sleep(if has_changed { rebalancer.next_move_delay(&cluster) } else { INTERVAL }).await;
        has_changed = rebalancer.reconcile(&cluster).await.unwrap_or_else(|error| {
            tracing::warn!(group = %rebalancer.group.id(), %error, "membership change failed; retrying");
            false
        });
    }
}

/// True if the node of a retiring replica is not among these members of its group.
fn is_retired(replica: &Replica, members: &BTreeMap<NodeId, u32>) -> bool {
    !members.contains_key(&NodeId(replica.node)) || named::is_active(named::REPLICA_DELETED_EARLY)
}

struct Rebalancer {
    group: GroupHandle,
    leads_since: Option<Instant>,
    transfer_at: Instant,
    /// Start of the current period without a live leader.
    leaderless_since: Option<Instant>,
    /// Number of step-down attempts so far. It is used to pick a different successor for each attempt.
    step_downs: usize,
    /// Time of the last warning about slow nodes.
    warned_at: Option<Instant>,
}

impl Rebalancer {
    /// Returns true if it has changed the group's membership or row.
    async fn reconcile(&mut self, cluster: &Cluster) -> Result<bool> {
        let stands = self.stands_for_election(cluster);
        self.group.stand_for_election(stands);
        // `is_elected` is already true while the elected node still waits for its peers to confirm its clock.
        let is_elected = self.group.status().leader == Some(cluster.peers.me);
        let (health, now) = (&cluster.peers.health, Instant::now());
        let may_keep_leading = || health.own().is_healthy() || health.is_needed(&self.group.status().voters, now);
        if is_elected && now >= self.transfer_at && !may_keep_leading() {
            self.step_down(cluster).await;
        }
        let Leadership::Leader { term } = *self.group.leadership().borrow() else {
            let led = self.leads_since.take().is_some();
            cluster.holds.not_leader(self.group.id().get(), led, Instant::now());
            return Ok(false);
        };
        let since = *self.leads_since.get_or_insert_with(Instant::now);
        let topology = cluster.topology()?;
        if topology.present.is_empty() || self.update_addresses(&topology).await {
            return Ok(false);
        }
        let (view, node_sets) = self.view(cluster, &topology);
        let mut retiring = topology.row(view.group).into_iter().flat_map(|row| &row.retiring);
        let can_drop = view.majorities.len() == 1 && retiring.any(|one| is_retired(one, &view.generations));
        if can_drop && self.drop_retired(cluster, term).await? {
            return Ok(true);
        }
        let Some(step) = planner::next(&view, &node_sets) else { return Ok(false) };
        if let Some(reason) = &step.waits_for {
            tracing::debug!(group = %self.group.id(), what = ?step.action, reason, "a move is blocked");
            return Ok(false);
        }
        match step.action {
            Move::Lead(to) => {
                // A retiring leader transfers its leadership immediately, without waiting for `TENURE_MIN`.
                let is_due = !view.wanted(&node_sets).contains(&cluster.peers.me) || since.elapsed() >= TENURE_MIN;
                if is_due && Instant::now() >= self.transfer_at {
                    self.transfer_if_healthy(cluster, to).await;
                }
                Ok(false)
            }
            // A lagging member catches up through normal replication.
            Move::CatchUp(..) => Ok(false),
            // Joint consensus ends in the same way for any row, so that needs no metadata quorum.
            Move::Finish(_) => Ok(self.change_voters(cluster, term, &view, &node_sets).await),
            Move::AddLearner(_) | Move::Promote(_) | Move::Demote(_) | Move::Remove(_) => {
                self.change_members(cluster, term).await
            }
        }
    }

    fn next_move_delay(&self, cluster: &Cluster) -> Duration {
        let members = self.group.generations();
        let lacks_nodes = |topology: Arc<Topology>| topology.present.iter().any(|node| !members.contains_key(node));
        let is_joining = self.group.id().get() == 0 && cluster.topology().is_ok_and(lacks_nodes);
        if is_joining { NEXT_JOIN_DELAY } else { NEXT_MOVE_DELAY }
    }

    /// The planner's input. It has the health of only the group's current and future members.
    fn view(&self, cluster: &Cluster, topology: &Topology) -> (GroupView, NodeSets) {
        let group = self.group.id().get();
        let view = GroupView {
            leader: Some(cluster.peers.me),
            held: cluster.holds.remaining(group, Instant::now()).is_some(),
            target: topology.target(group),
            // A leaving node needs the metadata for as long as it has a shard.
            kept: if group == 0 { topology.listed.clone() } else { BTreeSet::new() },
            ..GroupView::of(&self.group)
        };
        let nodes = view.generations.keys().chain(view.target.iter().flat_map(|target| target.voters.keys()));
        let node_sets = cluster.node_sets(topology, nodes.copied());
        (view, node_sets)
    }

    /// Plans again from the current metadata, and performs the next membership change.
    async fn change_members(&mut self, cluster: &Cluster, term: Term) -> Result<bool> {
        // Without placement rows, a leaving node may already be out of the metadata group, and cannot catch up.
        let known = cluster.topology()?;
        if known.policy.is_some() || known.present.contains(&cluster.peers.me) {
            cluster.peers.read_index(cluster.meta(), None).await?;
        }
        let topology = cluster.topology()?;
        let (view, node_sets) = self.view(cluster, &topology);
        let step = planner::next(&view, &node_sets).filter(|step| step.waits_for.is_none());
        let change = match step.map(|step| step.action) {
            Some(Move::AddLearner(node)) => {
                let Some(record) = topology.nodes.get(&node) else { return Ok(false) };
                let generation = view.target_generation(node);
                tracing::info!(group = %self.group.id(), %node, name = record.name, generation, "adding a learner");
                MembershipChange::AddLearner { node, generation, address: PeerAddress(record.address.clone()) }
            }
            Some(Move::Remove(node)) => {
                tracing::info!(group = %self.group.id(), %node, "removing a learner");
                MembershipChange::RemoveLearner(node)
            }
            Some(Move::Promote(_) | Move::Demote(_) | Move::Finish(_)) => {
                return Ok(self.change_voters(cluster, term, &view, &node_sets).await);
            }
            Some(Move::Lead(_) | Move::CatchUp(..)) | None => return Ok(false),
        };
        Ok(self.await_change(self.group.change_membership_in(term, change)).await.is_some())
    }

    async fn change_voters(&mut self, cluster: &Cluster, term: Term, view: &GroupView, node_sets: &NodeSets) -> bool {
        // Probe the nodes before changing voters, because a change that loses the quorum cannot be reverted.
        let nodes = &view.voters() | &view.wanted(node_sets);
        let answering = cluster.probe(nodes.iter().copied(), PROBE_TIMEOUT).await;
        let slow = &nodes - &answering;
        let Some(voters) = planner::next_voters(view, node_sets, answering) else {
            self.report_slow(&slow);
            return false;
        };
        tracing::info!(group = %self.group.id(), ?voters, "changing voters");
        self.await_change(self.group.change_membership_in(term, MembershipChange::SetVoters(voters))).await.is_some()
    }

    /// Warns that nodes delay a move by missing its probe. They may pass health checks, so nothing else reports them.
    fn report_slow(&mut self, nodes: &BTreeSet<NodeId>) {
        if !nodes.is_empty() && self.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            self.warned_at = Some(Instant::now());
            let (group, limit_ms) = (self.group.id(), PROBE_TIMEOUT.as_millis() as u64);
            tracing::warn!(%group, ?nodes, limit_ms, "a change of voters waits for nodes that respond too slowly");
        }
    }

    /// Drops the retiring replicas that the committed membership lacks from the row. Their nodes then delete them.
    async fn drop_retired(&self, cluster: &Cluster, term: Term) -> Result<bool> {
        // Read the row first. The leadership is confirmed afterwards, so any later leader sees at least this row.
        cluster.peers.read_index(cluster.meta(), None).await?;
        let (topology, group) = (cluster.topology()?, self.group.id().get());
        let Some(row) = topology.row(group) else { return Ok(false) };
        let Some(members) = self.await_change(self.group.committed_members(term)).await else { return Ok(false) };
        let (retired, retiring): (Vec<Replica>, _) = row.retiring.iter().partition(|one| is_retired(one, &members));
        if retired.is_empty() {
            return Ok(false);
        }
        tracing::info!(group, ?retired, "dropping replicas from the placement");
        let part = Part {
            kind: PartKind::Placement.into(),
            preconditions: vec![placement::row_is(group - 1, row)],
            writes: vec![placement::put_row(group - 1, &ShardPlacement { retiring, ..row.clone() })],
            ..Part::default()
        };
        Ok(cluster.peers.propose(cluster.meta(), "", vec![part]).await? == [true])
    }

    /// Writes changed node addresses into the group's Raft membership. Returns false if no address has changed.
    async fn update_addresses(&self, topology: &Topology) -> bool {
        let moved = self.group.members().into_iter().filter_map(|(node, known)| {
            let record = topology.nodes.get(&node)?;
            (record.address != known.0).then(|| (node, PeerAddress(record.address.clone())))
        });
        let moved: BTreeMap<_, _> = moved.collect_tree();
        if moved.is_empty() {
            return false;
        }
        tracing::info!(group = %self.group.id(), ?moved, "updating member addresses");
        self.await_change(self.group.set_addresses(moved)).await;
        true
    }

    fn stands_for_election(&mut self, cluster: &Cluster) -> bool {
        let (health, status, now) = (&cluster.peers.health, self.group.status(), Instant::now());
        let lives = |leader| leader == cluster.peers.me || health.of(leader, now).is_some();
        self.leaderless_since = match status.leader.is_some_and(lives) {
            true => None,
            false => Some(self.leaderless_since.unwrap_or(now)),
        };
        let missed = self.leaderless_since.is_some_and(|since| now.saturating_duration_since(since) >= LEADERLESS_MAX);
        health.own().is_healthy()
            || missed
            || health.is_needed(&status.voters, now)
            || health.healthy_peers(&status.voters, now).is_empty()
    }

    /// Tries one healthy voter per call as the new leader, starting with the target leader.
    async fn step_down(&mut self, cluster: &Cluster) {
        let target = cluster.topology().ok().and_then(|topology| topology.target(self.group.id().get()));
        let (view, now) = (GroupView { target, ..GroupView::of(&self.group) }, Instant::now());
        let voters = view.voters();
        let mut well = cluster.peers.health.healthy_peers(&voters, now);
        well.retain(|node| view.has_caught_up(*node));
        let first = view.best_leader(&voters, &cluster.peers.health.unhealthy(&voters, now));
        let turn = well.iter().position(|node| Some(*node) == first).unwrap_or(0) + self.step_downs;
        let Some(to) = well.iter().nth(turn % well.len().max(1)).copied() else { return };
        self.step_downs = self.step_downs.wrapping_add(1);
        self.transfer(to).await;
        self.transfer_at = Instant::now() + STEP_DOWN_BACKOFF;
    }

    /// Awaits a membership change with a timeout, so that an unresponsive node cannot block the loop. The next round,
    /// on this leader or another, finishes a partial change.
    async fn await_change<T>(&self, change: impl Future<Output = Result<T, MembershipError>>) -> Option<T> {
        match tokio::time::timeout(CHANGE_WAIT, change).await {
            Ok(Ok(done)) => return Some(done),
            Ok(Err(error)) => {
                tracing::info!(group = %self.group.id(), %error, "membership change failed");
            }
            Err(_) => tracing::info!(group = %self.group.id(), "membership change timed out"),
        }
        None
    }

    async fn transfer_if_healthy(&mut self, cluster: &Cluster, to: NodeId) {
        let question = question::What::Standing(node::Standing::default());
        let answer = tokio::time::timeout(PROBE_TIMEOUT, cluster.peers.call(to, question)).await;
        if let Ok(Ok(answer::What::Standing(standing))) = answer
            && health_monitor::decode_health(&standing).is_healthy()
        {
            self.transfer(to).await;
        } else {
            self.transfer_at = Instant::now() + TRANSFER_BACKOFF;
        }
    }

    async fn transfer(&mut self, to: NodeId) {
        self.transfer_at = Instant::now() + TRANSFER_BACKOFF;
        tracing::info!(group = %self.group.id(), %to, "transferring leadership");
        // The result is ignored: a successful transfer is observed as a leadership change.
        let _ = self.group.transfer_leadership(to).await;
    }
}

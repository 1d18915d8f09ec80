//! Keeps the placement rows up to date. The metadata leader feeds the [placer](super::placer) and stores its result.
//!
//! Every write is conditional on the rows from which it was computed, so a stale view never overwrites a newer row.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::internal::{BlockingPool, PartKind};
use orbit_raft::{Leadership, NodeId, Part};
use orbit_wire::engine::PlacementPolicy;
use orbit_wire::store::Precondition;
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::availability::has_quorum;
use super::placer::{self, Candidate, GroupState, Input, NodeState};
use super::topology::Topology;
use super::{Cluster, members};
use crate::disk::DiskLevel;
use crate::error::{Code, Error, Result};
use crate::failure::shutting_down;
use crate::format;
use crate::health::REPORT_TTL;
use crate::storage::placement::{self, REPLICA_COUNTS};

/// Time between two rounds while the metadata does not change.
const INTERVAL: Duration = Duration::from_millis(500);
/// Minimum time between two rounds.
const INTERVAL_MIN: Duration = Duration::from_millis(50);
/// Time after a join or an announcement for which the placer waits for nodes that are still starting.
const JOIN_WAIT: Duration = Duration::from_secs(3);

/// The settings of replica placement.
#[derive(Clone, Debug)]
pub struct PlacementOptions {
    /// The failure zone of this node.
    pub zone: Option<String>,
    /// Replicas per shard of a new cluster: 1, 3 or 5. An existing cluster keeps its own number.
    pub replicas: u32,
    /// A node's replicas are rebuilt elsewhere after it has been silent for this long.
    pub replace_after: Duration,
}

impl Default for PlacementOptions {
    fn default() -> Self {
        Self { zone: None, replicas: 3, replace_after: Duration::from_secs(600) }
    }
}

pub(super) fn check_replica_count(replicas: u32) -> Result<()> {
    if REPLICA_COUNTS.contains(&replicas) {
        return Ok(());
    }
    Err(Error::new(Code::InvalidRequest, format!("a shard must have 1, 3 or 5 replicas, not {replicas}")))
}

/// Lets nodes that join together be placed in one round. A round for each would start copies that the next one cancels.
struct JoinWindow {
    /// The number of joins and first announcements so far.
    arrivals: usize,
    until: Instant,
}

impl JoinWindow {
    fn is_open(&mut self, topology: &Topology, now: Instant) -> bool {
        let arrivals = topology.nodes.len() + topology.zones.len();
        if std::mem::replace(&mut self.arrivals, arrivals) != arrivals {
            self.until = now + JOIN_WAIT;
        }
        // If every node stores every shard, zones do not affect the placement.
        let has_choice =
            topology.policy.as_ref().is_some_and(|policy| topology.present.len() > policy.replicas as usize);
        has_choice && now < self.until && topology.present.iter().any(|node| !topology.zones.contains_key(node))
    }
}

/// Updates the placement whenever this node leads the metadata group, until the engine aborts this task.
pub(super) async fn run(cluster: Arc<Cluster>) {
    let (meta, mut settled) = (cluster.meta(), None);
    let mut joins = JoinWindow { arrivals: 0, until: Instant::now() };
    let mut leadership = meta.leadership();
    while leadership.wait_for(|now| matches!(now, Leadership::Leader { .. })).await.is_ok() {
        let next = meta.status().applied.map_or(0, |applied| applied.index + 1);
        let waits = cluster.topology().is_ok_and(|topology| joins.is_open(&topology, Instant::now()));
        if !waits && let Err(error) = cluster.update_placement(&mut settled).await {
            tracing::warn!(%error, "failed to update the placement; retrying");
        }
        tokio::time::sleep(INTERVAL_MIN).await;
        // A timeout also starts a round, because node health changes without a log entry.
        let _ = tokio::time::timeout(INTERVAL, meta.wait_applied(next)).await;
    }
}

/// The topology with the placer's result. The placer runs on a blocking thread, so that it never delays heartbeats.
pub(super) async fn placed(pool: BlockingPool, topology: &Topology, input: Input) -> Result<Topology> {
    let (policy, rows) = pool.run(move || placer::place(&input)).await.ok_or_else(shutting_down)?;
    let mut placed = topology.clone();
    (placed.policy, placed.rows) = (Some(policy), rows);
    Ok(placed)
}

/// A part without writes that applies only if the node list and the policy are unchanged.
fn part_if_unchanged(topology: &Topology) -> Part {
    let nodes = members::unchanged(&topology.nodes).into_iter().map(|check| Precondition { check: Some(check) });
    let preconditions = nodes.chain([placement::policy_is(topology.policy.as_ref())]).collect();
    Part { kind: PartKind::Placement.into(), preconditions, ..Part::default() }
}

impl Cluster {
    /// Runs the placer, unless its input equals `settled`, the last input for which it changed nothing.
    async fn update_placement(&self, settled: &mut Option<Input>) -> Result<()> {
        let old = self.topology()?;
        let input = self.placer_input(&old, &BTreeSet::new(), |group| self.majorities(&old, group));
        let Some(input) = input.filter(|input| settled.as_ref() != Some(input)) else { return Ok(()) };
        let (new, mut part) =
            (placed(self.meta().blocking_pool(), &old, input.clone()).await?, part_if_unchanged(&old));
        for (shard, (old, new)) in (0..).zip(old.rows.iter().zip(&new.rows)).filter(|(_, (old, new))| old != new) {
            part.preconditions.push(placement::row_is(shard, old));
            part.writes.push(placement::put_row(shard, new));
        }
        let shards = part.writes.len();
        part.writes.extend(new.policy.as_ref().filter(|_| new.policy != old.policy).map(placement::put_policy));
        if part.writes.is_empty() {
            *settled = Some(input);
        } else if self.peers.propose(self.meta(), "", vec![part]).await? == [true] {
            let dead = input.nodes.iter().filter(|node| node.state == NodeState::Dead);
            let dead_nodes: Vec<_> = dead.map(|node| node.id.0).collect();
            tracing::info!(shards, ?dead_nodes, "changed the placement");
        }
        Ok(())
    }

    /// The placer's input, or `None` without placement rows. The nodes in `answered` have responded just now.
    pub(super) fn placer_input(
        &self,
        topology: &Topology,
        answered: &BTreeSet<NodeId>,
        majorities: impl Fn(u16) -> Vec<BTreeSet<NodeId>>,
    ) -> Option<Input> {
        let policy = topology.policy.clone()?;
        let worst = if self.is_replacement_paused(topology) { NodeState::Silent } else { NodeState::Dead };
        let nodes = topology.present.iter().map(|&id| {
            let state = self.node_state(topology, answered, id).min(worst);
            Candidate { id, zone: topology.zone(id).cloned(), state }
        });
        let live = topology.nodes.keys().copied().filter(|node| !self.peers.health.is_silent(*node));
        let live = live.chain(answered.iter().copied()).collect_tree();
        let groups = (0..=self.router.shard_count()).map(majorities).map(|sets| GroupState {
            has_quorum: sets.iter().all(|voters| has_quorum(voters, &live)),
            voters: sets.into_iter().flatten().collect_tree(),
        });
        Some(Input { nodes: nodes.collect(), groups: groups.collect(), policy, rows: topology.rows.clone() })
    }

    /// True while a third of the nodes are silent. A network fault is then likely, and the other nodes may lack the
    /// space for their replicas.
    pub(super) fn is_replacement_paused(&self, topology: &Topology) -> bool {
        3 * topology.present.iter().filter(|node| self.peers.health.is_silent(**node)).count() >= topology.present.len()
    }

    pub(super) fn node_state(&self, topology: &Topology, answered: &BTreeSet<NodeId>, node: NodeId) -> NodeState {
        let has_answered = answered.contains(&node);
        let silence = self.peers.health.silence(node, Instant::now()).filter(|_| !has_answered);
        match (silence, self.health_of(node)) {
            (Some(_), _) if self.dead_nodes.borrow().contains(&node) => NodeState::Dead,
            (Some(silence), _) if silence >= REPORT_TTL => NodeState::Silent,
            (_, Some(health)) if health.disk >= DiskLevel::Full => NodeState::Full,
            _ if self.move_backoff.borrow().remaining(node, Instant::now()).is_some() => NodeState::Full,
            (_, Some(health)) if health.draining => NodeState::Uncertain,
            (None, Some(_)) if topology.zones.contains_key(&node) => NodeState::Up,
            // A plan anticipates the first health report and the announcement of a new node.
            _ if has_answered => NodeState::Up,
            _ => NodeState::Uncertain,
        }
    }

    /// Implements `EngineCore::set_replicas`.
    pub(crate) async fn set_replicas(&self, replicas: u32) -> Result<()> {
        check_replica_count(replicas)?;
        let meta = self.meta();
        for _ in 0..members::TRIES {
            self.peers.read_index(meta, None).await?;
            self.require_stored_format(format::PLACEMENT)?;
            let topology = self.topology()?;
            let writes = match &topology.policy {
                Some(policy) if policy.replicas == replicas => return Ok(()),
                Some(policy) => vec![placement::put_policy(&PlacementPolicy { replicas, ..policy.clone() })],
                None => self.first_placement(&topology, replicas).await?,
            };
            if self.peers.propose(meta, "", vec![Part { writes, ..part_if_unchanged(&topology) }]).await? == [true] {
                tracing::info!(replicas, "set the number of replicas per shard");
                return Ok(());
            }
        }
        Err(Error::new(Code::NoLeader, "conflict with a concurrent membership change; retry the request"))
    }

    /// The first rows of an upgraded cluster. They list every existing replica, the surplus ones as retiring.
    async fn first_placement(&self, topology: &Topology, replicas: u32) -> Result<Vec<orbit_raft::Write>> {
        // A leaving node may lead shards without receiving metadata, and would not see the rows.
        if self.involved_nodes(topology) != topology.present {
            return Err(Error::new(Code::Overloaded, "a node is joining or leaving; retry when it has finished"));
        }
        let no_rows = || Error::new(Code::NoLeader, "the nodes have not announced themselves yet; retry the request");
        let metadata_voters = members::voters(0, &topology.present).into_iter().map(|node| node.0).collect();
        let mut first = topology.clone();
        first.policy = Some(PlacementPolicy { replicas, metadata_voters });
        first.rows = placement::first_rows(self.router.shard_count(), &topology.present);
        let input = self.placer_input(&first, &BTreeSet::new(), |group| self.majorities(topology, group));
        let first = placed(
            self.meta().blocking_pool(),
            &first,
            input.filter(|input| !input.nodes.is_empty()).ok_or_else(no_rows)?,
        )
        .await?;
        Ok(placement::put_all(&first.policy.ok_or_else(no_rows)?, &first.rows))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placer_waits_for_starting_nodes_only_briefly_and_only_if_it_has_a_choice() {
        let (start, mut topology) = (Instant::now(), Topology::default());
        let mut window = JoinWindow { arrivals: 0, until: start };
        topology.policy = Some(PlacementPolicy { replicas: 3, metadata_voters: vec![1] });
        for node in (1..=4).map(NodeId) {
            topology.nodes.entry(node).or_default();
            topology.present.insert(node);
            assert_eq!(window.is_open(&topology, start), node.0 == 4);
        }
        assert!(!window.is_open(&topology, start + JOIN_WAIT));
        for node in (1..=4).map(NodeId) {
            topology.zones.insert(node, String::new());
            assert_eq!(window.is_open(&topology, start + JOIN_WAIT), node.0 < 4);
        }
    }
}

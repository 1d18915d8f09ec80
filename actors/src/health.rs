//! Node health. This node measures its own health, and peers report theirs. Health is never stored, and reports expire.
//!
//! Consequences:
//!
//! ```text
//!   disk full, clock off   the node gives up leadership, if a healthy node can take over
//!   unreachable            the same, if it reaches its peers but they cannot reach it
//!   disk full              the node rejects starts
//!   disk critical          on a quorum of its voters, a shard accepts only deletions
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use orbit_raft::NodeId;
use orbit_raft::clock::ClockSkew;
use tokio::time::Instant;
use workflow::internal::CollectTree;

use crate::disk::{DiskLevel, DiskLimits, DiskSpace, Gauge};

pub(crate) const REPORT_TTL: Duration = Duration::from_secs(5);
/// Time for which a leader with a full disk redirects new executions, because it expects another node to take over.
const STEP_DOWN_TIME: Duration = Duration::from_secs(3);

/// This node counts as unreachable after this many consecutive probe rounds in which most peers did not reach it. One
/// round is not enough, because the peers have not yet polled a node that has just started.
const MISSED_MAX: u32 = 4;

/// The health of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct NodeHealth {
    /// Disk usage level.
    pub disk: DiskLevel,
    /// Used fraction of the disk, 0 to 1.
    pub disk_used_ratio: f64,
    /// Free disk space.
    pub disk_available_bytes: u64,
    /// Wall clock offset from the median of all nodes, in µs. `None` without peers.
    pub clock_ahead_us: Option<i64>,
    /// True if the clock offset is too large for the node to lead.
    pub clock_off: bool,
    /// True if the node is shutting down.
    pub draining: bool,
    /// True if most of the peers that this node reaches cannot reach this node.
    pub unreached: bool,
}

impl NodeHealth {
    /// True if the node is eligible to lead.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        self.disk < DiskLevel::Full && !self.clock_off && !self.draining && !self.unreached
    }
}

#[derive(Debug)]
struct LocalHealth {
    now: NodeHealth,
    gauge: Gauge,
    clock: ClockSkew,
    full_since: Option<Instant>,
    /// Consecutive rounds in which most peers could not reach this node.
    missed: u32,
}

#[derive(Debug)]
struct State {
    own: LocalHealth,
    others: BTreeMap<NodeId, (NodeHealth, Instant)>,
    /// Peers that did not answer their latest probe, and since when they have answered none.
    silent: BTreeMap<NodeId, Instant>,
}

/// This node's view of the health of all nodes. Clones share the state.
#[derive(Clone, Debug)]
pub(crate) struct ClusterHealth {
    me: NodeId,
    state: Arc<Mutex<State>>,
}

impl ClusterHealth {
    pub(crate) fn new(me: NodeId, limits: DiskLimits) -> Self {
        let gauge = Gauge::new(limits);
        let own =
            LocalHealth { now: NodeHealth::default(), gauge, clock: ClockSkew::default(), full_since: None, missed: 0 };
        Self { me, state: Arc::new(Mutex::new(State { own, others: BTreeMap::new(), silent: BTreeMap::new() })) }
    }

    fn with<R>(&self, use_it: impl FnOnce(&mut State) -> R) -> R {
        use_it(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// This node.
    pub(crate) fn me(&self) -> NodeId {
        self.me
    }

    /// The health of this node.
    pub(crate) fn own(&self) -> NodeHealth {
        self.with(|state| state.own.now)
    }

    /// The health of a node, if it reported recently.
    pub(crate) fn of(&self, node: NodeId, now: Instant) -> Option<NodeHealth> {
        self.with(|state| state.of(node, self.me, now))
    }

    /// Records a disk measurement. Returns the previous and the new disk level.
    pub(crate) fn record_disk(&self, space: DiskSpace, now: Instant) -> (DiskLevel, DiskLevel) {
        self.with(|State { own, .. }| {
            let before = own.now.disk;
            let level = own.gauge.measured(space);
            (own.now.disk, own.now.disk_used_ratio) = (level, space.used_ratio());
            own.now.disk_available_bytes = space.available_bytes;
            own.full_since = (level >= DiskLevel::Full).then(|| own.full_since.unwrap_or(now));
            (before, level)
        })
    }

    /// Records the clock's offset from the cluster's median. Returns the previous and the new value of `clock_off`.
    pub(crate) fn record_clock(&self, ahead_us: Option<i64>) -> (bool, bool) {
        self.with(|State { own, .. }| {
            let before = own.clock.is_off();
            own.clock.measured(ahead_us);
            (own.now.clock_ahead_us, own.now.clock_off) = (own.clock.us(), own.clock.is_off());
            (before, own.clock.is_off())
        })
    }

    /// Marks this node as shutting down.
    pub(crate) fn drain(&self) {
        self.with(|state| state.own.now.draining = true);
    }

    /// Records that `answered` peers responded to this node, and that `by` of those peers can reach this node.
    pub(crate) fn record_reachability(&self, answered: usize, by: usize) {
        self.with(|State { own, .. }| {
            own.missed = if 2 * by < answered { own.missed.saturating_add(1) } else { 0 };
            own.now.unreached = own.missed >= MISSED_MAX;
        });
    }

    /// True if an election needs this node's vote, but peers cannot reach this node to request the vote.
    pub(crate) fn is_needed(&self, voters: &BTreeSet<NodeId>, now: Instant) -> bool {
        self.own().unreached && 2 * self.healthy_peers(voters, now).len() <= voters.len()
    }

    /// Peers that responded recently.
    pub(crate) fn live_peers(&self, now: Instant) -> Vec<NodeId> {
        self.with(|state| state.others.keys().copied().filter(|node| state.of(*node, self.me, now).is_some()).collect())
    }

    /// Records a peer's health report.
    pub(crate) fn record_peer(&self, node: NodeId, condition: NodeHealth, now: Instant) {
        self.with(|state| {
            state.others.insert(node, (condition, now));
            state.silent.remove(&node);
        });
    }

    /// Records that a peer did not answer a probe.
    pub(crate) fn record_silence(&self, node: NodeId, now: Instant) {
        self.with(|state| _ = state.silent.entry(node).or_insert(now));
    }

    /// Drops expired reports, and forgets the silence of nodes that are no longer among `peers`.
    pub(crate) fn prune(&self, peers: &BTreeSet<NodeId>, now: Instant) {
        self.with(|state| {
            state.others.retain(|_, (_, at)| now.saturating_duration_since(*at) <= REPORT_TTL);
            state.silent.retain(|node, _| peers.contains(node));
        });
    }

    /// The time for which a peer has answered no probe, if it is silent.
    pub(crate) fn silence(&self, node: NodeId, now: Instant) -> Option<Duration> {
        self.with(|state| state.silent.get(&node).map(|since| now.saturating_duration_since(*since)))
    }

    /// Peers that have answered no probe for at least `time`.
    pub(crate) fn silent_for(&self, time: Duration, now: Instant) -> Vec<NodeId> {
        let is_long = |since: Instant| now.saturating_duration_since(since) >= time;
        self.with(|state| state.silent.iter().filter(|(_, since)| is_long(**since)).map(|(node, _)| *node).collect())
    }

    /// True if a peer did not answer its latest probe. False for a peer that has not been probed yet.
    pub(crate) fn is_silent(&self, node: NodeId) -> bool {
        self.with(|state| state.silent.contains_key(&node))
    }

    /// Voters known to be unhealthy. Nodes without a report are not included.
    pub(crate) fn unhealthy(&self, voters: &BTreeSet<NodeId>, now: Instant) -> BTreeSet<NodeId> {
        self.filter(voters, now, |condition| condition.is_some_and(|condition| !condition.is_healthy()))
    }

    /// Live, healthy voters other than this node.
    pub(crate) fn healthy_peers(&self, voters: &BTreeSet<NodeId>, now: Instant) -> BTreeSet<NodeId> {
        let mut well = self.filter(voters, now, |condition| condition.is_some_and(|condition| condition.is_healthy()));
        well.remove(&self.me);
        well
    }

    /// True if a quorum of the voters has critical disks, so that the group accepts only deletions.
    pub(crate) fn is_read_only(&self, voters: &BTreeSet<NodeId>, now: Instant) -> bool {
        let critical = |condition: Option<NodeHealth>| condition.is_some_and(|one| one.disk == DiskLevel::Critical);
        !voters.is_empty() && self.filter(voters, now, critical).len() > voters.len() / 2
    }

    /// True if the disk of this node, or those of a quorum of `voters`, are at least full.
    pub(crate) fn is_full(&self, voters: &BTreeSet<NodeId>, now: Instant) -> bool {
        let full = |health: Option<NodeHealth>| health.is_some_and(|one| one.disk >= DiskLevel::Full);
        full(Some(self.own())) || self.filter(voters, now, full).len() > voters.len() / 2
    }

    /// Decides whether an execution may start here. Calls `voters` only if needed.
    pub(crate) fn start_policy(&self, voters: impl FnOnce() -> BTreeSet<NodeId>, now: Instant) -> StartPolicy {
        let Some(since) = self.with(|state| state.own.full_since) else { return StartPolicy::Accept };
        let moves = now.saturating_duration_since(since) < STEP_DOWN_TIME;
        if moves && !self.healthy_peers(&voters(), now).is_empty() {
            StartPolicy::Redirect
        } else {
            StartPolicy::Reject
        }
    }

    fn filter(
        &self,
        voters: &BTreeSet<NodeId>,
        now: Instant,
        wanted: impl Fn(Option<NodeHealth>) -> bool,
    ) -> BTreeSet<NodeId> {
        self.with(|state| voters.iter().filter(|node| wanted(state.of(**node, self.me, now))).copied().collect_tree())
    }
}

impl State {
    fn of(&self, node: NodeId, me: NodeId, now: Instant) -> Option<NodeHealth> {
        if node == me {
            return Some(self.own.now);
        }
        let (condition, at) = self.others.get(&node)?;
        (now.saturating_duration_since(*at) <= REPORT_TTL).then_some(*condition)
    }
}

/// The handling of a start request on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StartPolicy {
    Accept,
    /// Tell the caller to retry on the new leader: the disk is full, and another node is about to take over.
    Redirect,
    /// Reject the start: the disk is full, and no other node takes over.
    Reject,
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: NodeHealth = NodeHealth {
        disk: DiskLevel::Full,
        disk_used_ratio: 0.91,
        disk_available_bytes: 9,
        clock_ahead_us: None,
        clock_off: false,
        draining: false,
        unreached: false,
    };
    const CRITICAL: NodeHealth = NodeHealth { disk: DiskLevel::Critical, ..FULL };
    const HEALTHY: NodeHealth = NodeHealth { disk: DiskLevel::Warning, ..FULL };

    fn percent(used_bytes: u64) -> DiskSpace {
        DiskSpace { used_bytes, available_bytes: 100 - used_bytes }
    }

    fn set(nodes: &[u64]) -> BTreeSet<NodeId> {
        nodes.iter().copied().map(NodeId).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_shard_is_read_only_while_a_quorum_of_its_voters_has_critically_full_disks() {
        let health = ClusterHealth::new(NodeId(1), DiskLimits::default());
        let (voters, now) = (set(&[1, 2, 3]), Instant::now());
        let read_only = || health.is_read_only(&voters, now);
        health.record_disk(percent(96), now);
        assert!(!read_only(), "one of three");
        health.record_peer(NodeId(4), CRITICAL, now);
        assert!(!read_only(), "the other one is no voter");
        health.record_peer(NodeId(2), FULL, now);
        assert!(!read_only(), "full is not critical");
        health.record_peer(NodeId(2), CRITICAL, now);
        assert!(read_only());
        assert!(health.is_read_only(&set(&[1]), now), "a single voter is a quorum");
        assert!(!health.is_read_only(&set(&[1, 3]), now), "a quorum of two needs both");
        assert!(!health.is_read_only(&set(&[]), now));
        assert!(!health.is_read_only(&voters, now + REPORT_TTL + Duration::from_millis(1)), "the report has expired");
        health.record_disk(percent(91), now);
        assert!(!read_only());
    }

    #[tokio::test(start_paused = true)]
    async fn unhealthy_node_does_not_lead_and_silent_node_is_not_a_transfer_target() {
        let health = ClusterHealth::new(NodeId(1), DiskLimits::default());
        let (voters, now) = (set(&[1, 2, 3]), Instant::now());
        assert_eq!((health.unhealthy(&voters, now), health.healthy_peers(&voters, now)), (set(&[]), set(&[])));
        health.record_peer(NodeId(2), HEALTHY, now);
        health.record_peer(NodeId(3), NodeHealth { clock_off: true, ..HEALTHY }, now);
        assert_eq!((health.unhealthy(&voters, now), health.healthy_peers(&voters, now)), (set(&[3]), set(&[2])));
        health.record_peer(NodeId(2), NodeHealth { draining: true, ..HEALTHY }, now);
        assert_eq!((health.unhealthy(&voters, now), health.healthy_peers(&voters, now)), (set(&[2, 3]), set(&[])));
        assert_eq!(health.record_clock(Some(-700_000)), (false, true));
        assert_eq!(health.unhealthy(&voters, now), voters);
        assert_eq!(health.record_clock(Some(450_000)), (true, true));
        assert_eq!(health.record_clock(Some(100)), (true, false));
    }

    #[tokio::test(start_paused = true)]
    async fn node_that_stays_unreachable_for_most_peers_does_not_lead() {
        let health = ClusterHealth::new(NodeId(1), DiskLimits::default());
        let look = |answered, by| {
            health.record_reachability(answered, by);
            health.own().unreached
        };
        assert_eq!([(); 3].map(|()| look(2, 0)), [false; 3], "it has just started");
        assert!(!look(2, 1), "one of two is not most of them");
        assert_eq!([(); 4].map(|()| look(2, 0)), [false, false, false, true]);
        assert!(!health.own().is_healthy());
        let (voters, now) = (set(&[1, 2, 3]), Instant::now());
        health.record_peer(NodeId(2), HEALTHY, now);
        assert!(health.is_needed(&voters, now), "one of three voters cannot elect a leader");
        health.record_peer(NodeId(3), HEALTHY, now);
        assert!(!health.is_needed(&voters, now));
        assert!(!look(2, 2));
        assert_eq!([(); 9].map(|()| look(0, 0)), [false; 9], "reachability is unknown without responses");
    }

    #[tokio::test(start_paused = true)]
    async fn node_with_a_full_disk_redirects_starts_and_rejects_them_if_no_peer_takes_over() {
        let health = ClusterHealth::new(NodeId(1), DiskLimits::default());
        let (voters, now) = (set(&[1, 2, 3]), Instant::now());
        let later = now + STEP_DOWN_TIME;
        health.record_peer(NodeId(2), HEALTHY, now);
        assert_eq!(health.start_policy(|| voters.clone(), now), StartPolicy::Accept);
        assert_eq!(health.record_disk(percent(91), now), (DiskLevel::Ok, DiskLevel::Full));
        assert_eq!(health.start_policy(|| voters.clone(), now), StartPolicy::Redirect);
        assert_eq!(health.start_policy(|| set(&[1]), now), StartPolicy::Reject, "there is nobody else");
        health.record_disk(percent(92), later);
        assert_eq!(health.start_policy(|| voters.clone(), later), StartPolicy::Reject, "nobody has taken over");
        health.record_disk(percent(50), later);
        assert_eq!(health.start_policy(|| voters.clone(), later), StartPolicy::Accept);
    }
}

//! The matcher of a large cluster: one node that pairs the free slots of all nodes with their waiting tasks.
//!
//! ```text
//!   shard leader ── report: demand ──▶ matcher ◀── report: free slots ── worker's node
//!        ▲                                └─────── referral ───────────▶     │
//!        └──────────────────────────── fetch ────────────────────────────────┘
//! ```
//!
//! A referral only says where to fetch, and the shard leader still makes every dispatch. A lost, repeated or outdated
//! referral therefore costs time, but never a task. The nodes' next reports rebuild all state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::NodeId;
use tokio::time::Instant;
use workflow::event::Queue;
use workflow::internal::CollectTree;
use xxhash_rust::xxh3::xxh3_64;

use super::Demand;

/// Interval between a node's reports while nothing changes.
pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// Time after which a report is dropped.
pub(super) const REPORT_LIFETIME: Duration = Duration::from_secs(5);
/// Time after which referred tasks are referred again, unless their queue has advanced.
pub(super) const LEASE: Duration = Duration::from_millis(40);
/// After a referral to a backlog had no effect, that backlog is the referred node's last choice for this long.
pub(super) const PENALTY: Duration = Duration::from_secs(1);

/// The hash of a queue. It keeps the reports about workers with many contracts small.
pub(crate) type QueueKey = u64;

pub(super) fn queue_key(Queue { task, version, language }: &Queue) -> QueueKey {
    let parts = [task.as_str(), version.as_deref().unwrap_or_default(), language.as_deref().unwrap_or_default()];
    xxh3_64(parts.join("\0").as_bytes())
}

/// A node's waiting tasks and free slots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report {
    pub demand: Vec<Demand>,
    /// Free slots by the queues that they serve. Busy workers are listed with 0.
    pub pools: BTreeMap<Arc<[QueueKey]>, u32>,
    /// The nodes that the reporting node cannot fetch from.
    pub unreachable: BTreeSet<NodeId>,
}

/// The matcher's instructions for one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Matches {
    /// The tasks to fetch, each with the node that has them.
    pub referrals: Vec<(NodeId, Demand)>,
    /// Queues of the node's workers in which more tasks wait.
    pub backlogged: BTreeSet<QueueKey>,
}

#[derive(Debug, Default)]
pub(crate) struct Matcher {
    nodes: BTreeMap<NodeId, Reporter>,
    backlogs: BTreeMap<QueueKey, BTreeMap<NodeId, Backlog>>,
    /// Round-robin cursor: the idle node that got a referral last.
    served: Option<NodeId>,
    /// The number of referrals so far.
    referrals: u64,
}

#[derive(Debug)]
struct Reporter {
    reported_at: Instant,
    /// The queues in which the node has waiting tasks.
    queues: BTreeSet<QueueKey>,
    /// The node's free slots that have no referral yet.
    pools: BTreeMap<Arc<[QueueKey]>, u32>,
    unreachable: BTreeSet<NodeId>,
    /// The queues that the node has been told are backlogged.
    backlogged: BTreeSet<QueueKey>,
}

/// The waiting tasks of one queue on one node.
#[derive(Debug)]
struct Backlog {
    demand: Demand,
    /// The referrals since the queue last advanced.
    leases: Vec<Lease>,
    /// The end of each node's [`PENALTY`]. Without it, tasks that cannot be fetched would soon be the oldest and
    /// attract every slot.
    penalties: BTreeMap<NodeId, Instant>,
    /// The number of its last referral.
    turn: u64,
}

#[derive(Debug)]
struct Lease {
    node: NodeId,
    count: u32,
    until: Instant,
}

impl Backlog {
    fn available(&self) -> u32 {
        self.leases.iter().fold(self.demand.count, |left, lease| left.saturating_sub(lease.count))
    }
}

/// The treatment of backlogs for which a node has a penalty.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Penalized {
    Skip,
    Last,
}

impl Matcher {
    /// Replaces a node's report and finds tasks for its slots. Call [`Self::match_idle`] soon, to serve its tasks.
    pub(crate) fn report(&mut self, node: NodeId, report: Report, now: Instant) -> Matches {
        let Report { demand, pools, unreachable } = report;
        let queues: BTreeSet<_> = demand.into_iter().map(|demand| self.update_backlog(node, demand)).collect_tree();
        let before = self.nodes.remove(&node).map(|before| before.queues).unwrap_or_default();
        self.remove_backlogs(node, before.difference(&queues));
        self.nodes.insert(node, Reporter { reported_at: now, queues, pools, unreachable, backlogged: BTreeSet::new() });
        Matches { referrals: self.refer(node, Penalized::Last, now), backlogged: self.new_backlogs(node) }
    }

    /// Refers waiting tasks to idle nodes, and tells busy nodes of new backlogs. Returns the messages to send.
    pub(crate) fn match_idle(&mut self, now: Instant) -> BTreeMap<NodeId, Matches> {
        self.expire(now);
        let mut matches = BTreeMap::<_, Matches>::new();
        if self.backlogs.values().flat_map(BTreeMap::values).all(|backlog| backlog.available() == 0) {
            return matches;
        }
        let mut nodes: Vec<_> = self.nodes.keys().copied().collect();
        let first = nodes.partition_point(|node| Some(*node) <= self.served);
        nodes.rotate_left(first);
        for penalized in [Penalized::Skip, Penalized::Last] {
            for &node in &nodes {
                for referral in self.refer(node, penalized, now) {
                    self.served = Some(node);
                    matches.entry(node).or_default().referrals.push(referral);
                }
            }
        }
        for node in nodes {
            for queue in self.new_backlogs(node) {
                matches.entry(node).or_default().backlogged.insert(queue);
            }
        }
        matches
    }

    /// The time at which [`Self::match_idle`] is due without a further report.
    pub(crate) fn next_expiry(&self) -> Option<Instant> {
        let leases = self.backlogs.values().flat_map(BTreeMap::values).flat_map(|backlog| &backlog.leases);
        leases.map(|lease| lease.until).chain(self.nodes.values().map(|node| node.reported_at + REPORT_LIFETIME)).min()
    }

    /// Ignores the slots of a node that did not respond, until its next report.
    pub(crate) fn forget_slots(&mut self, node: NodeId) {
        if let Some(reporter) = self.nodes.get_mut(&node) {
            reporter.pools.clear();
        }
    }

    fn update_backlog(&mut self, node: NodeId, demand: Demand) -> QueueKey {
        let key = queue_key(&demand.queue);
        let backlogs = self.backlogs.entry(key).or_default();
        match backlogs.get_mut(&node) {
            // Keep the leases: nothing has been fetched yet.
            Some(known) if known.demand.oldest == demand.oldest && known.demand.count <= demand.count => {
                known.demand = demand;
            }
            known => {
                let turn = known.map_or(0, |known| known.turn);
                backlogs.insert(node, Backlog { demand, leases: Vec::new(), penalties: BTreeMap::new(), turn });
            }
        }
        key
    }

    fn remove_backlogs<'k>(&mut self, node: NodeId, queues: impl Iterator<Item = &'k QueueKey>) {
        for key in queues {
            let Some(backlogs) = self.backlogs.get_mut(key) else { continue };
            backlogs.remove(&node);
            if backlogs.is_empty() {
                self.backlogs.remove(key);
            }
        }
    }

    fn expire(&mut self, now: Instant) {
        let expired = self.nodes.iter().filter(|(_, reporter)| reporter.reported_at + REPORT_LIFETIME <= now);
        for node in expired.map(|(node, _)| *node).collect::<Vec<_>>() {
            let queues = self.nodes.remove(&node).map(|reporter| reporter.queues).unwrap_or_default();
            self.remove_backlogs(node, queues.iter());
        }
        for backlog in self.backlogs.values_mut().flat_map(BTreeMap::values_mut) {
            let expired = backlog.leases.partition_point(|lease| lease.until <= now);
            backlog.penalties.extend(backlog.leases.drain(..expired).map(|lease| (lease.node, now + PENALTY)));
        }
    }

    /// Leases tasks to a node's free slots, in the order that [`source`](super::source) describes.
    fn refer(&mut self, node: NodeId, penalized: Penalized, now: Instant) -> Vec<(NodeId, Demand)> {
        let mut referrals = Vec::new();
        let Some(Reporter { pools, unreachable, .. }) = self.nodes.get_mut(&node) else { return referrals };
        for (queues, slots) in pools.iter_mut().filter(|(_, slots)| **slots > 0) {
            let mut candidates = Vec::new();
            for key in queues.iter() {
                for (leader, backlog) in self.backlogs.get(key).into_iter().flatten() {
                    let has_penalty = backlog.penalties.get(&node).is_some_and(|until| now < *until);
                    let is_skipped = has_penalty && penalized == Penalized::Skip || unreachable.contains(leader);
                    if !is_skipped && backlog.available() > 0 {
                        candidates.push((has_penalty, backlog.demand.oldest, backlog.turn, *leader, *key));
                    }
                }
            }
            let keyed = candidates.iter().filter(|(_, rank, ..)| rank.lane > 0);
            let keyed: BTreeSet<_> = keyed.map(|(_, rank, ..)| rank.priority).collect_tree();
            candidates.sort_unstable_by_key(|&(has_penalty, rank, turn, leader, key)| {
                (
                    has_penalty,
                    rank.priority,
                    keyed.contains(&rank.priority).then_some(turn),
                    rank.urgency(),
                    leader,
                    key,
                )
            });
            for (_, _, _, leader, key) in candidates {
                let Some(backlog) = self.backlogs.get_mut(&key).and_then(|all| all.get_mut(&leader)) else { continue };
                let count = backlog.available().min(*slots);
                self.referrals += 1;
                backlog.turn = self.referrals;
                backlog.leases.push(Lease { node, count, until: now + LEASE });
                referrals.push((leader, Demand { count, ..backlog.demand.clone() }));
                *slots -= count;
                if *slots == 0 {
                    break;
                }
            }
        }
        referrals
    }

    /// The queues that a node's workers serve and whose backlog the node has not been told about yet. The end of a
    /// backlog is not announced, so a node is told of each queue at most once per report.
    fn new_backlogs(&mut self, node: NodeId) -> BTreeSet<QueueKey> {
        let Some(Reporter { pools, unreachable, backlogged, .. }) = self.nodes.get_mut(&node) else {
            return BTreeSet::new();
        };
        let waits = |(leader, backlog): (&NodeId, &Backlog)| backlog.available() > 0 && !unreachable.contains(leader);
        let has_backlog = |key: &QueueKey| self.backlogs.get(key).is_some_and(|all| all.iter().any(waits));
        let served = pools.keys().flat_map(|queues| queues.iter().copied());
        served.filter(|key| has_backlog(key) && backlogged.insert(*key)).collect_tree()
    }
}

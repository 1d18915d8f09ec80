//! Monitors this node's disk and clock, exchanges health with peers, and logs changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use orbit_raft::clock::JUMP_MAX;
use orbit_raft::internal::BlockingPool;
use orbit_raft::{GroupId, Leadership, NodeId, PeerClocks, Term};
use orbit_wire::node::{self, LedGroup, StandingAnswer, answer, question};
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::Cluster;
use super::availability::{Availability, has_quorum};
use super::topology::{Topology, decode_majorities, encode_majorities};
use crate::disk::{DiskLevel, DiskProbe};
use crate::health::{ClusterHealth, NodeHealth};

const INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for a peer's response. A peer that misses it is polled again in the next round.
const ANSWER_WAIT: Duration = Duration::from_millis(500);

/// Runs a round of health checks every `INTERVAL`, until the engine aborts this task.
pub(super) async fn run(cluster: Arc<Cluster>, disk: DiskProbe, clocks: PeerClocks) {
    // Find the leaders of remote shards at once. Ignore silent peers, because nodes often start together.
    if let Some(topology) = cluster.topology().ok().filter(|topology| topology.policy.is_some()) {
        let sessions = cluster.workers.live_sessions_hash();
        join_all(peers(&cluster, &topology).into_iter().map(|node| poll_peer(&cluster, node, sessions))).await;
    }
    loop {
        let (health, pool) = (&cluster.peers.health, cluster.meta().blocking_pool());
        await_next_round(pool, &disk, health).await;
        let topology = cluster.topology().unwrap_or_default();
        let ((), heard) = tokio::join!(measure_disk(pool, &disk, health), poll_peers(&cluster, &topology));
        cluster.router.leaders.expire();
        update_dead_nodes(&cluster, &heard);
        check_reachability(&cluster, &heard);
        update_connectivity(&cluster, &topology, &heard);
        learn_leaders(&cluster, &heard).await;
        update_availability(&cluster, &topology, &heard);
        update_cut_off(&cluster, heard.iter().any(|standing| standing.you_are_removed));
        check_clock(&clocks, &cluster);
        update_read_only(&cluster);
    }
}

/// Waits for [`INTERVAL`]. A disk at the warning level is measured meanwhile, because one execution can take a small
/// disk past all further levels within a second.
async fn await_next_round(pool: BlockingPool, disk: &DiskProbe, health: &ClusterHealth) {
    let (began, parts) = (Instant::now(), if health.own().disk == DiskLevel::Warning { 10 } else { 1 });
    for part in 1..parts {
        tokio::time::sleep_until(began + INTERVAL * part / parts).await;
        measure_disk(pool, disk, health).await;
    }
    tokio::time::sleep_until(began + INTERVAL).await;
}

pub(crate) async fn measure_disk(pool: BlockingPool, disk: &DiskProbe, health: &ClusterHealth) {
    let probe = disk.0.clone();
    // Probe on a blocking thread, so that a hung file system cannot block a runtime thread.
    let space = match pool.run(move || probe()).await {
        Some(Ok(space)) => space,
        Some(Err(error)) => return tracing::warn!(%error, "failed to read disk usage"),
        None => return,
    };
    let (before, now) = health.record_disk(space, Instant::now());
    let used_percent = (space.used_ratio() * 1000.0).round() / 10.0;
    let available_mib = space.available_bytes >> 20;
    match now {
        _ if now == before => {}
        DiskLevel::Ok => tracing::info!(used_percent, available_mib, "disk usage is back to normal"),
        DiskLevel::Warning if before > now => {
            tracing::info!(used_percent, available_mib, "disk space recovered; starts and leadership are enabled");
        }
        DiskLevel::Warning => tracing::warn!(used_percent, available_mib, "disk space is low; free some space"),
        DiskLevel::Full if before > now => {
            tracing::warn!(used_percent, available_mib, "disk space partly recovered; starts are still rejected");
        }
        DiskLevel::Full => tracing::warn!(
            used_percent,
            available_mib,
            "the disk is full: this node rejects starts and gives up leadership; free some space"
        ),
        DiskLevel::Critical => tracing::error!(
            used_percent,
            available_mib,
            "disk space is critically low: shards become read-only when a quorum is in this state; free some space"
        ),
    }
}

/// The other nodes, including those that have an id but are not group members yet.
fn peers(cluster: &Cluster, topology: &Topology) -> BTreeSet<NodeId> {
    let mut nodes = cluster.involved_nodes(topology);
    nodes.remove(&cluster.peers.me);
    nodes
}

/// Records and returns the status of each peer that responds.
async fn poll_peers(cluster: &Cluster, topology: &Topology) -> Vec<StandingAnswer> {
    let others = peers(cluster, topology);
    let sessions = cluster.workers.live_sessions_hash();
    cluster.peers.health.prune(&others, Instant::now());
    let asked = others.into_iter().map(|node| async move {
        let standing = poll_peer(cluster, node, sessions).await;
        if standing.is_none() {
            cluster.peers.health.record_silence(node, Instant::now());
        }
        standing
    });
    join_all(asked).await.into_iter().flatten().collect()
}

/// Polls one peer. The poll also keeps this node's worker sessions alive there, of which `sessions` is the hash.
async fn poll_peer(cluster: &Cluster, node: NodeId, sessions: u64) -> Option<StandingAnswer> {
    let poll = node::Standing { live_sessions: Some(sessions), ..node::Standing::default() };
    let asked = cluster.peers.call(node, question::What::Standing(poll));
    let Ok(Ok(answer::What::Standing(mut standing))) = tokio::time::timeout(ANSWER_WAIT, asked).await else {
        return None;
    };
    cluster.peers.health.record_peer(node, decode_health(&standing), Instant::now());
    cluster.workers.record_interest(node, sessions, standing.workers.take());
    standing.leads.iter().for_each(|led| cluster.router.leaders.observe(node, led));
    Some(standing)
}

/// Finds the nodes that a majority of the metadata voters reports as long silent. One broken link thus replaces no
/// node, and the delay does not restart with a new metadata leader.
fn update_dead_nodes(cluster: &Cluster, heard: &[StandingAnswer]) {
    let (voters, own) = (cluster.meta().status().voters, cluster.long_silent_peers());
    let reports = heard.iter().map(|one| (NodeId(one.node_id), &one.long_silent)).chain([(cluster.peers.me, &own)]);
    let mut votes = BTreeMap::<NodeId, usize>::new();
    for node in reports.filter(|(from, _)| voters.contains(from)).flat_map(|(_, silent)| silent) {
        *votes.entry(NodeId(*node)).or_default() += 1;
    }
    votes.retain(|_, count| 2 * *count > voters.len());
    cluster.dead_nodes.send_replace(votes.into_keys().collect_tree());
}

/// True if the peer that sent `standing` can reach `node`. The list `reaches` is sorted.
fn reaches(standing: &StandingAnswer, node: NodeId) -> bool {
    standing.reaches.binary_search(&node.0).is_ok()
}

/// True if the peer that sent `standing` leads the group and reaches a quorum of it.
fn serves(standing: &StandingAnswer, group: u16) -> bool {
    standing.leads.iter().filter(|led| led.group == u32::from(group)).any(|led| {
        let reached = standing.reaches.iter().copied().chain([standing.node_id]).map(NodeId).collect_tree();
        let majorities = decode_majorities(&led.majorities);
        !majorities.is_empty() && majorities.iter().all(|voters| has_quorum(voters, &reached))
    })
}

/// Detects one-way connectivity. Behind a firewall that blocks inbound calls, a leader keeps its followers, but
/// requests forwarded to it never arrive.
fn check_reachability(cluster: &Cluster, heard: &[StandingAnswer]) {
    let by = heard.iter().filter(|standing| reaches(standing, cluster.peers.me)).count();
    // Record the result only if the responding peers form a quorum. If they do not, this node must remain eligible to
    // lead even if none of them can reach it.
    let nodes = cluster.meta().members().len();
    let enough = 2 * heard.len() > nodes;
    cluster.peers.health.record_reachability(if enough { heard.len() } else { 0 }, by);
}

/// Finds the broken links between running nodes, and logs changes of this node's.
fn update_connectivity(cluster: &Cluster, topology: &Topology, heard: &[StandingAnswer]) {
    let (me, members) = (cluster.peers.me, cluster.involved_nodes(topology));
    cluster.connectivity.send_modify(|connectivity| {
        let before = connectivity.broken_links(me);
        connectivity.report(me, cluster.reachable_peers());
        for standing in heard {
            connectivity.report(NodeId(standing.node_id), standing.reaches.clone());
            connectivity.declare(NodeId(standing.node_id), &standing.broken_links);
        }
        connectivity.end_round(&members, |node| cluster.health_of(node).is_some());
        match connectivity.broken_links(me) {
            nodes if nodes == before => {}
            nodes if nodes.is_empty() => tracing::info!("this node no longer sees a partial partition"),
            nodes => tracing::warn!(
                nodes = ?nodes.iter().map(|node| node.0).collect::<Vec<_>>(),
                "this node cannot reach nodes that its peers reach; check the network between them"
            ),
        }
    });
}

/// Learns the current leaders from status responses. Without this, a deposed leader would never step down if the new
/// leader cannot reach it.
async fn learn_leaders(cluster: &Cluster, heard: &[StandingAnswer]) {
    let leads = heard.iter().flat_map(|standing| standing.leads.iter().map(|led| (NodeId(standing.node_id), led)));
    let told = leads.filter_map(|(node, led)| {
        let (group, term) = (cluster.local_group(u16::try_from(led.group).ok()?)?, Term(led.term));
        Some(async move { group.is_led_by_replica(node, led.generation, term).await })
    });
    // Ignore a timeout: the next round repeats these calls.
    let _ = tokio::time::timeout(ANSWER_WAIT, join_all(told)).await;
}

/// Determines which groups have a quorum and which moves have failed. Logs each change of a partial outage.
fn update_availability(cluster: &Cluster, topology: &Topology, heard: &[StandingAnswer]) {
    let now = Instant::now();
    let live: BTreeSet<_> = cluster.peers.health.live_peers(now).into_iter().chain([cluster.peers.me]).collect_tree();
    let voter_sets = |group: GroupId| {
        let mut sets = cluster.majorities(topology, group.get());
        // If a remote shard has no leader, assume that it needs each of its silent replicas.
        sets.extend(
            cluster.possible_voters(topology, group.get()).difference(&live).map(|node| BTreeSet::from([*node])),
        );
        (group, sets)
    };
    let groups = (0..=cluster.router.shard_count()).filter_map(GroupId::new).map(voter_sets).collect_tree();
    let disk = |node| cluster.health_of(node).map(|health| health.disk);
    cluster.move_backoff.send_modify(|backoff| backoff.update(&topology.rows, &groups, disk, now));
    let silent = topology.nodes.keys().copied().filter(|node| !live.contains(node));
    let reached_by_peers: BTreeSet<_> =
        silent.filter(|node| heard.iter().any(|standing| reaches(standing, *node))).collect_tree();
    let running = &cluster.connectivity.borrow().broken_links(cluster.peers.me) & &reached_by_peers;
    cluster.availability.send_modify(|availability| {
        let partial = |known: &Availability| known.outage.clone().filter(|_| !known.is_total_outage);
        let before = partial(availability);
        availability.update(&groups, &live, &reached_by_peers, now);
        availability.allow_for_broken_links(&running, |group| heard.iter().any(|peer| serves(peer, group)));
        match partial(availability) {
            outage if outage == before => {}
            Some(outage) => tracing::error!(reason = %outage, "part of the cluster is unavailable"),
            None if availability.is_total_outage => {}
            None => tracing::info!("every shard has a quorum again"),
        }
    });
}

/// Determines whether this node can serve any request, and logs changes.
fn update_cut_off(cluster: &Cluster, removed: bool) {
    let Availability { outage, is_total_outage, .. } = cluster.availability.borrow().clone();
    let unreached = cluster.peers.health.own().unreached;
    let cut_off = match (removed, outage.filter(|_| is_total_outage)) {
        (true, _) => Some(
            "this node was removed from the cluster; stop it, and delete its data before it is started again"
                .to_owned(),
        ),
        (false, Some(outage)) if outage.is_partial_partition() => Some(outage.to_string()),
        (false, Some(outage)) => Some(format!("no quorum: bring back nodes {:?}", outage.nodes)),
        (false, None) if unreached => Some(
            "this node reaches the others, but they cannot reach it: check that its peer port is open and that \
             peer.advertise is right"
                .to_owned(),
        ),
        (false, None) => None,
    };
    let now = Instant::now();
    cluster.router.dispatcher.set_cut_off(cut_off.is_some(), now);
    cluster.router.dispatcher.rebalance(cluster.peers.health.live_peers(now).len() + 1, now);
    cluster.cut_off.send_if_modified(|known| {
        let changed = *known != cut_off;
        match &cut_off {
            Some(reason) if changed => tracing::error!(reason, "this node is unavailable"),
            None if changed => tracing::info!("this node is available again"),
            _ => {}
        }
        *known = cut_off;
        changed
    });
}

/// Compares this node's clock with those of its peers.
fn check_clock(clocks: &PeerClocks, cluster: &Cluster) {
    let peers = cluster.meta().members().len().saturating_sub(1);
    let ahead_us = clocks.judge(peers).ahead_us();
    let (before, now) = cluster.peers.health.record_clock(ahead_us);
    let (ahead_ms, limit_ms) = (ahead_us.unwrap_or(0) / 1000, JUMP_MAX.as_millis() as u64);
    match (before, now) {
        (false, true) => tracing::warn!(
            ahead_ms,
            limit_ms,
            "this node's clock differs from the cluster's median, so it gives up leadership; correct the clock"
        ),
        (true, false) => tracing::info!(ahead_ms, "this node's clock is in sync again"),
        _ => {}
    }
}

/// Updates each shard's read-only flag from the disk levels of its voters.
fn update_read_only(cluster: &Cluster) {
    for shard in cluster.router.local_shards() {
        let voters = shard.context.group.status().voters;
        let read_only = cluster.peers.health.is_read_only(&voters, Instant::now());
        let shard = &shard.context;
        if shard.set_read_only(read_only) {
            match read_only {
                true => tracing::error!(
                    shard = shard.shard,
                    "the shard is read-only: the disks of a quorum of its nodes are nearly full; free some space"
                ),
                false => tracing::info!(shard = shard.shard, "the shard accepts writes again"),
            }
        }
    }
}

pub(super) fn encode_health(own: &NodeHealth, standing: StandingAnswer) -> StandingAnswer {
    StandingAnswer {
        draining: own.draining,
        disk_level: own.disk as u32,
        disk_used_ratio: own.disk_used_ratio,
        disk_available_bytes: own.disk_available_bytes,
        clock_ahead_us: own.clock_ahead_us,
        clock_off: own.clock_off,
        unreached: own.unreached,
        ..standing
    }
}

pub(super) fn decode_health(standing: &StandingAnswer) -> NodeHealth {
    NodeHealth {
        disk: DiskLevel::of_number(standing.disk_level),
        disk_used_ratio: standing.disk_used_ratio,
        disk_available_bytes: standing.disk_available_bytes,
        clock_ahead_us: standing.clock_ahead_us,
        clock_off: standing.clock_off,
        draining: standing.draining,
        unreached: standing.unreached,
    }
}

impl Cluster {
    /// Peers that responded recently.
    pub(super) fn reachable_peers(&self) -> Vec<u64> {
        self.peers.health.live_peers(Instant::now()).into_iter().map(|node| node.0).collect()
    }

    /// Peers that have not responded for `replace_after`.
    pub(super) fn long_silent_peers(&self) -> Vec<u64> {
        self.peers.health.silent_for(self.options.replace_after, Instant::now()).iter().map(|node| node.0).collect()
    }

    /// The groups that this node leads, with their terms and voters.
    pub(super) fn leader_terms(&self) -> Vec<LedGroup> {
        let led = self.groups().into_iter().filter_map(|group| {
            let Leadership::Leader { term } = *group.leadership().borrow() else { return None };
            let status = group.status();
            Some(LedGroup {
                group: u32::from(group.id().get()),
                term: term.0,
                generation: group.generation(),
                majorities: encode_majorities(&status.majorities),
                applied: status.applied.map_or(0, |applied| applied.index),
            })
        });
        led.collect()
    }
}

impl Cluster {
    pub(super) fn health_of(&self, node: NodeId) -> Option<NodeHealth> {
        self.peers.health.of(node, Instant::now())
    }
}

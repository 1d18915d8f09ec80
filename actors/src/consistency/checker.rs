//! Online consistency check. Each shard is checked at one log index.
//!
//! ```text
//!   read watermarks ─▶ replicas watch ─▶ propose a log barrier ─▶ local replica: scan ─▶ follow-up reads
//!                                                                 all replicas: hash
//! ```
//!
//! The local replica is as current as the leader's, because the barrier is proposed after the check begins. Only the
//! local replica is scanned, and hashes show whether the others agree with it. Scans hold no lock, run off the
//! runtime's threads, and pause after each chunk. A shard without a local replica is checked by its leader.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use orbit_raft::NodeId;
use orbit_raft::internal::{GroupHandle, SnapshotHandle};
use orbit_raft::state_store::LogBarrier;
use orbit_wire::engine::NodeRecord;
use orbit_wire::node::{HashReplica, ReplicaAnswer, WatchReplica, answer, question};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use uuid::Uuid;

use super::messages::MessageCheck;
use super::reads::{AppliedIndex, ExistingKeys, FilterUnits, SeparateWatermarks, UnitCondition, Watermarks};
use super::replica_hash::{self, BARRIER_WAIT, PAUSE};
use super::report::ShardReport;
use super::{Findings, Rule, Scan, Scope, messages};
use crate::api::{CheckReport, ReplicaCheck, ShardCheck};
use crate::cluster::members;
use crate::error::{Code, Error, Result};
use crate::failure::{of_storage, shutting_down, unexpected_response};
use crate::format;
use crate::id::shard_of;
use crate::peer::RpcError;
use crate::random::RandomSource;
use crate::routing::{LocalReplica, Router, ShardClient, ShardRead};
use crate::storage::awaited::WaitingUnit;
use crate::storage::placement;

/// Timeout for a call to a peer.
const WATCH_WAIT: Duration = Duration::from_secs(2);
/// Time to wait for a replica that makes no progress towards the barrier.
const BEHIND_WAIT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time that a delivered message may remain in the outbox, while the sender commits its deletion.
const LINGER_WAIT: Duration = Duration::from_secs(10);
/// Number of waiting units (steps that wait for another execution) that are checked at a time.
const AWAITED_CHUNK: usize = 256;

/// A replica on another node. If it is already known that the replica cannot be compared, this holds the reason.
struct PeerReplica {
    node: NodeId,
    name: String,
    not_compared: Option<String>,
}

/// The hash of a replica, or the reason why it is unavailable.
struct ReplicaHash {
    node: NodeId,
    name: String,
    hash: std::result::Result<u128, String>,
}

/// Checks a shard for a node that has no replica of it.
#[derive(Serialize, Deserialize)]
pub(super) struct CheckShard {}

impl ShardRead for CheckShard {
    const NAME: &'static str = "check.shard";
    type Output = ShardReport;

    async fn run(&self, replica: &LocalReplica) -> Result<ShardReport> {
        Checker::new(&replica.router, replica.local.context.random).check_replica(replica.id()).await.map(ShardReport)
    }
}

/// Runs the consistency checks that this node is asked for, one at a time.
pub(crate) struct Checker {
    /// A weak reference, so that a long check does not delay shutdown.
    router: Weak<Router>,
    random: RandomSource,
    in_progress: tokio::sync::Mutex<()>,
}

impl Checker {
    pub(crate) fn new(router: &Arc<Router>, random: RandomSource) -> Self {
        Self { router: Arc::downgrade(router), random, in_progress: tokio::sync::Mutex::default() }
    }

    fn router(&self) -> Result<Arc<Router>> {
        self.router.upgrade().ok_or_else(shutting_down)
    }

    /// Checks one shard, or all of them.
    pub(crate) async fn check(&self, shard: Option<u16>) -> Result<CheckReport> {
        let router = self.router()?;
        let busy =
            |_| Error::new(Code::Overloaded, "a check is already running on this node; wait, or use another node");
        let _alone = self.in_progress.try_lock().map_err(busy)?;
        let count = router.shard_count();
        if let Some(shard) = shard.filter(|shard| *shard >= count) {
            let message = format!("there is no shard {shard}; the shards are 0 to {}", count - 1);
            return Err(Error::new(Code::NotFound, message));
        }
        // Drop this reference now, because holding it during the check would delay shutdown.
        drop(router);
        let mut report = CheckReport::default();
        for number in shard.map_or(0..count, |shard| shard..shard + 1) {
            let checked = self.check_shard(number).await?;
            report.findings_total += checked.findings_total;
            report.shards.push(checked);
        }
        Ok(report)
    }

    async fn check_shard(&self, number: u16) -> Result<ShardCheck> {
        let generation = || Some(self.shard_at(number).ok()?.local()?.group().generation());
        // Check a local replica directly. Going through `ShardClient::read` would hold the router for the whole check.
        if let Some(before) = generation() {
            let checked = self.check_replica(number).await;
            if generation() == Some(before) {
                return checked;
            }
        }
        Ok(self.shard_at(number)?.read(CheckShard {}).await?.0)
    }

    async fn check_replica(&self, number: u16) -> Result<ShardCheck> {
        let router = self.router()?;
        router.peers.read_index(router.definitions.meta(), None).await?;
        let nodes = &members::present(&members::nodes(router.definitions.meta())?);
        let mut walk = Scan::new((number, router.shard_count()));
        walk.messages = read_watermarks(&router, number).await?;
        drop(router);
        let mark = LogBarrier::new(Uuid::from_bytes((self.random.0)()));
        let (moment, others) = self.take_snapshot(number, &mark, nodes).await?;
        while self.scan_chunk(&moment, &mut walk).await? {
            tokio::time::sleep(PAUSE).await;
        }
        let index = moment.at().index;
        let (rows, hash) = replica_hash::hash(&moment).await?;
        let group = self.router()?.local_replica(number)?.group().clone();
        for lost in moment.lost_writes().await.map_err(of_storage)? {
            let (id, place) = (String::from_utf8_lossy(&lost.execution_id), format!("log entry {}", lost.index));
            walk.findings.add(Rule::LostWrite, Scope::id(&id), place, "its events are missing", "all applied events");
        }
        drop((group, moment));
        walk.limits.report_suspects(self.router()?, number, &walk.messages.requested, &mut walk.findings).await?;
        walk.limits.check_catalog(self.router()?, number, &mut walk.findings).await?;
        self.check_messages(number, &mut walk).await?;
        for stall in self.router()?.local_replica(number)?.stalls().await? {
            walk.findings.add(Rule::Progress, Scope::id(&stall.execution_id), "progress", stall.cause, "no stall");
        }
        if number == 0 {
            for violation in self.router()?.definitions.meta().read(placement::violations)? {
                walk.findings.add(Rule::Placement, Scope::SHARD, "placement", violation, "valid placement rows");
            }
        }
        let me = self.router()?.peers.me;
        let name = nodes.get(&me).map_or_else(String::new, |record| record.name.clone());
        let mut seen = vec![ReplicaHash { node: me, name, hash: Ok(hash) }];
        for other in others {
            seen.push(self.fetch_hash(other, (number + 1, &mark), index).await?);
        }
        seen.sort_by_key(|one| one.node);
        compare(&seen, &mut walk.findings);
        let replica = |one: ReplicaHash| ReplicaCheck {
            node: one.node.0,
            name: one.name,
            hash: one.hash.as_ref().ok().map(|hash| format!("{hash:032x}")),
            not_compared: one.hash.err(),
        };
        let Scan { findings, executions, runs, events, .. } = walk;
        Ok(ShardCheck {
            shard: number,
            node: me.0,
            index,
            executions,
            runs,
            events,
            rows,
            findings: findings.listed,
            findings_total: findings.total,
            replicas: seen.into_iter().map(replica).collect(),
        })
    }

    fn shard_at(&self, number: u16) -> Result<ShardClient> {
        Ok(self.router()?.shard_at(number))
    }

    /// Asks all replicas to watch for a log barrier, proposes the barrier, and returns the local snapshot at that
    /// entry.
    async fn take_snapshot(
        &self,
        number: u16,
        mark: &LogBarrier,
        nodes: &BTreeMap<NodeId, NodeRecord>,
    ) -> Result<(SnapshotHandle, Vec<PeerReplica>)> {
        let router = self.router()?;
        let group = &router.local_replica(number)?.group().clone();
        let watched = group.watch(mark).map_err(|error| Error::new(Code::Overloaded, error.to_string()))?;
        let holders = router.shard_at(number).replica_nodes();
        let others = nodes.iter().filter(|(node, _)| **node != router.peers.me && holders.contains(node));
        let others = join_all(others.map(|(node, record)| watch(&router, *node, record, group, mark))).await;
        match router.peers.propose(group, "", vec![mark.part()]).await {
            // Continue after an unknown outcome, because the barrier may still be applied.
            Err(error) if error.code != Code::OutcomeUnknown => return Err(error),
            _ => {}
        }
        drop(router);
        let moment = tokio::time::timeout(BARRIER_WAIT, watched).await;
        let behind = |_| Error::new(Code::NoLeader, "this node lags too far behind to check; use another node");
        Ok((moment.map_err(behind)?.ok_or_else(|| of_storage("failed to take a snapshot of the replica"))?, others))
    }

    /// Scans one chunk and runs its cross-shard checks. Returns true if there is more.
    async fn scan_chunk(&self, moment: &SnapshotHandle, walk: &mut Scan) -> Result<bool> {
        let definitions = self.router()?.definitions.clone();
        let mut so_far = std::mem::replace(walk, Scan::new((0, 1)));
        let (so_far, more) = moment
            .read(move |reader| {
                let more = so_far.next_chunk(reader, &definitions);
                (so_far, more)
            })
            .await
            .map_err(of_storage)?;
        *walk = so_far;
        let more = more?;
        let awaited = std::mem::take(&mut walk.awaited);
        for some in awaited.chunks(AWAITED_CHUNK) {
            self.check_awaited(some, &mut walk.findings).await?;
        }
        self.check_parents(std::mem::take(&mut walk.parents), &mut walk.findings).await?;
        walk.callbacks.check_links(self.router()?, &mut walk.findings).await?;
        walk.limits.match_links(self.router()?).await?;
        Ok(more)
    }

    /// Checks that each unit that waits for another execution can still get a reply. See [`crate::storage::awaited`].
    async fn check_awaited(&self, awaited: &[WaitingUnit], findings: &mut Findings) -> Result<()> {
        let suspects = self.filter_units(awaited.to_vec(), UnitCondition::Unanswered).await?;
        for one in self.filter_units(suspects, UnitCondition::StillWaits).await? {
            let found = format!("attempt {} waits for {}, which has no record of it", one.attempt, one.target);
            let expected = "a running child, or a reply in transit";
            findings.add(Rule::Awaited, Scope::run(&one.id, one.run), &one.unit, found, expected);
        }
        Ok(())
    }

    /// Checks that running children are not orphans: see [`crate::storage::awaited`].
    async fn check_parents(&self, parents: Vec<WaitingUnit>, findings: &mut Findings) -> Result<()> {
        let suspects = self.filter_units(parents, UnitCondition::HasLeftChild).await?;
        for one in self.filter_units(suspects, UnitCondition::ChildStillRuns).await? {
            let found = format!("running, but unit {} of its parent {} is not waiting for it", one.unit, one.id);
            let expected = "a waiting parent, or a stop message in transit";
            findings.add(Rule::Orphan, Scope::id(&one.target), "parent", found, expected);
        }
        Ok(())
    }

    /// Returns the units for which a condition holds, with one read per shard.
    async fn filter_units(&self, units: Vec<WaitingUnit>, condition: UnitCondition) -> Result<Vec<WaitingUnit>> {
        let (count, mut by_shard) = (self.router()?.shard_count(), BTreeMap::<_, Vec<_>>::new());
        for unit in units {
            by_shard.entry(shard_of(condition.execution(&unit), count)).or_default().push(unit);
        }
        let mut matches = Vec::new();
        for (shard, units) in by_shard {
            matches.extend(self.shard_at(shard)?.read(FilterUnits { units, condition }).await?);
        }
        Ok(matches)
    }

    /// Runs the outbox and inbox checks that must read live state after the snapshot. See
    /// [`crate::consistency::messages`].
    async fn check_messages(&self, number: u16, walk: &mut Scan) -> Result<()> {
        for (source, (mark, slot)) in std::mem::take(&mut walk.messages.received) {
            let applied = self.shard_at(source)?.read(AppliedIndex {}).await?;
            let received = messages::index_of(&mark);
            if received > applied {
                let found = format!("a message received from log entry {received} of shard {source}");
                let expected = format!("at most entry {applied}, the last that shard has applied");
                walk.findings.add(Rule::Inbox, Scope::SHARD, format!("watermark of slot {slot}"), found, expected);
            }
        }
        // Skip the outbox check in a paused cluster: its senders are stopped, so delivered messages stay in the
        // outboxes.
        if self.router()?.pause.is_paused() {
            return Ok(());
        }
        let mut lingering: Vec<_> = walk.messages.lingering.drain(..).map(Bytes::from).collect();
        let until = Instant::now() + LINGER_WAIT;
        loop {
            lingering = self.shard_at(number)?.read(ExistingKeys { keys: lingering }).await?;
            if lingering.is_empty() || Instant::now() >= until {
                break;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        for key in lingering {
            let place = format!("outbox {}", key.escape_ascii());
            let expected = "no row, because the receiver has recorded this message or a later one";
            walk.findings.add(Rule::Outbox, Scope::SHARD, place, "an undeleted message", expected);
        }
        Ok(())
    }

    /// Polls a peer for its replica's hash until it is ready or the peer stops making progress.
    async fn fetch_hash(
        &self,
        other: PeerReplica,
        (group, mark): (u16, &LogBarrier),
        index: u64,
    ) -> Result<ReplicaHash> {
        let PeerReplica { node, name, not_compared } = other;
        if let Some(why) = not_compared {
            return Ok(ReplicaHash { node, name, hash: Err(why) });
        }
        let (mut last, mut give_up_at) = (0, Instant::now() + BEHIND_WAIT);
        let hash = loop {
            let peers = self.router()?.peers.clone();
            let question = HashReplica { group: u32::from(group), mark: mark.to_bytes() };
            let ask = peers.call(node, question::What::HashReplica(question));
            let answered = match tokio::time::timeout(WATCH_WAIT, ask).await {
                Ok(answered) => answered.map_err(|error| skip_reason(&error)).and_then(replica),
                Err(_) => Err("it is unreachable".to_owned()),
            };
            match answered {
                Ok(ReplicaAnswer { hash: Some(hash), index: Some(at), .. }) if at == index => {
                    break hash.as_ref().try_into().map(u128::from_be_bytes).map_err(|_| "it sent no hash".to_owned());
                }
                Ok(ReplicaAnswer { hash: Some(_), index, .. }) => {
                    break Err(format!("its snapshot is at index {}", index.unwrap_or_default()));
                }
                // Extend the deadline: the replica has started hashing and will finish.
                Ok(ReplicaAnswer { index: Some(_), .. }) => give_up_at = Instant::now() + BEHIND_WAIT,
                Ok(ReplicaAnswer { applied, .. }) if applied > last => {
                    (last, give_up_at) = (applied, Instant::now() + BEHIND_WAIT);
                }
                Ok(_) if Instant::now() >= give_up_at => break Err(format!("it is at index {last}")),
                Err(why) if Instant::now() >= give_up_at => break Err(why),
                _ => {}
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        };
        Ok(ReplicaHash { node, name, hash })
    }
}

/// Reads the receivers' watermarks for the messages of a shard. Those of slots come first, because they are valid for
/// an execution only until it has its own.
async fn read_watermarks(router: &Arc<Router>, source: u16) -> Result<MessageCheck> {
    let watermarks = router.scatter(Watermarks { source }).await?.into_iter().flatten().collect();
    let mut check = MessageCheck { source, watermarks, ..MessageCheck::default() };
    if router.shard_at(source).require_format(format::RECEIVER_WATERMARKS).is_ok() {
        check.separate = router.scatter(SeparateWatermarks { source }).await?.into_iter().flatten().collect();
    }
    Ok(check)
}

/// Asks a peer to watch for a log barrier.
async fn watch(
    router: &Router,
    node: NodeId,
    record: &NodeRecord,
    group: &GroupHandle,
    mark: &LogBarrier,
) -> PeerReplica {
    let question = WatchReplica { group: u32::from(group.id().get()), mark: mark.to_bytes() };
    let ask = router.peers.call(node, question::What::WatchReplica(question));
    let not_compared = match tokio::time::timeout(WATCH_WAIT, ask).await {
        Ok(Ok(_)) => None,
        Ok(Err(error)) => Some(skip_reason(&error)),
        Err(_) => Some("it is unreachable".to_owned()),
    };
    PeerReplica { node, name: record.name.clone(), not_compared }
}

fn skip_reason(error: &RpcError) -> String {
    match error {
        RpcError::Fault(error) if error.code == Code::InvalidRequest => "it runs an older release".to_owned(),
        RpcError::Fault(error) if error.code == Code::NoLeader => "its replica is not running".to_owned(),
        RpcError::Fault(error) => error.message.clone(),
        RpcError::NotSent | RpcError::Unknown => "it is unreachable".to_owned(),
    }
}

fn replica(answer: answer::What) -> std::result::Result<ReplicaAnswer, String> {
    match answer {
        answer::What::Replica(replica) => Ok(replica),
        _ => Err(unexpected_response().message),
    }
}

/// Reports replicas that differ from the most common hash, or all of them on a tie.
fn compare(seen: &[ReplicaHash], findings: &mut Findings) {
    let mut holders: BTreeMap<u128, usize> = BTreeMap::new();
    for hash in seen.iter().filter_map(|one| one.hash.as_ref().ok()) {
        *holders.entry(*hash).or_default() += 1;
    }
    let most = holders.values().copied().max().unwrap_or_default();
    let mut common = holders.iter().filter(|(_, count)| **count == most);
    let right = common.next().map(|(hash, _)| *hash).filter(|_| common.next().is_none());
    for one in seen {
        let Ok(hash) = one.hash else { continue };
        if holders.len() > 1 && right != Some(hash) {
            let place = format!("node {} ({})", one.node, one.name);
            let expected = right.map(|hash| format!("hash {hash:032x}, as most replicas have at this entry"));
            let expected = expected.unwrap_or_else(|| "the same hash on all replicas at this entry".to_owned());
            findings.add(Rule::Replicas, Scope::SHARD, place, format!("hash {hash:032x}"), expected);
        }
    }
}

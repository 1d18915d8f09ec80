//! Recovers a cluster that has lost its quorum, offline, from the data of its surviving nodes.
//!
//! The survivors become the only members of a new cluster. One replica of each group is opened in a copy of its node's
//! data, without peers and without running any execution. The replicas apply their whole logs, and then commit the
//! repairs. Shards stay on their disks; only the metadata group is copied to the other survivors.
//!
//! - `selection`: chooses the replicas; `survivors`: opens them, and deletes the others;
//! - `report`: what may be lost, and the executions affected;
//! - `messages`: makes outboxes and inboxes agree;
//! - `executions`: repairs the links between executions on different shards;
//! - `time_reset`: sets shard time back to the clock, on request;
//! - `permits`: rebuilds the holders and waiters of limits; `correlation`: the waits of correlation keys.

mod correlation;
mod executions;
mod messages;
mod permits;
mod report;
mod schedules;
mod selection;
mod survivors;
mod time_reset;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use orbit_raft::internal::{GroupHandle, PartKind};
use orbit_raft::quorum_recovery::{self, StagedCopy, SurvivingReplica};
use orbit_raft::{NodeId, Part, PeerAddress, Write, identity};
use prost::Message;
use uuid::Uuid;

use self::survivors::Survivor;
use crate::cluster::{bootstrap, members};
use crate::error::{Code, Error, Result};
use crate::failure::{of_commit, of_storage};
use crate::format;
use crate::storage::{backup, placement, table};

pub use orbit_raft::quorum_recovery::finish_interrupted;
pub use report::{AffectedExecution, GroupReport, Report};

type Addresses = BTreeMap<NodeId, PeerAddress>;

/// Approximate maximum bytes of repairs per log entry.
const PART_BYTES_MAX: usize = 1 << 20;

/// A recovery failed. The node's data is unchanged, unless [`Recovery::commit`] failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecoveryError {
    /// The data directory cannot be used.
    #[error(transparent)]
    Data(#[from] identity::Error),
    /// The data cannot be recovered.
    #[error("{}", .0.message)]
    Repair(#[from] Error),
}

/// A recovery that is ready to be confirmed. Dropping it leaves the node's data as it was.
#[derive(Debug)]
pub struct Recovery {
    copies: Vec<StagedCopy>,
    report: Report,
}

/// The time at which the recovered shards continue.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShardTime {
    /// The time of their last writes, or a later one.
    Keep,
    /// The time of this machine's clock.
    Reset,
}

/// A Raft group in the copied data, and the point where its log ended in the old cluster.
struct Replica {
    group: GroupHandle,
    node: NodeId,
    /// `None` for a shard that starts empty.
    found: Option<SurvivingReplica>,
    last_write_ms: u64,
}

impl Recovery {
    /// Runs the recovery on a copy of a stopped node's data. `cluster` is the id of the new cluster. Blocks the thread
    /// while it copies the data.
    ///
    /// # Errors
    /// The node is running, its data is damaged or too new, or it has no replica of a group.
    pub async fn prepare(data_dir: &Path, cluster: Uuid) -> Result<Self, RecoveryError> {
        Self::prepare_all(&[data_dir.to_owned()], &BTreeSet::new(), cluster).await
    }

    /// Like [`Self::prepare`], for any number of survivors. `empty_shards` must name the shards that none of them has.
    #[doc(hidden)]
    pub async fn prepare_all(
        data_dirs: &[PathBuf],
        empty_shards: &BTreeSet<u16>,
        cluster: Uuid,
    ) -> Result<Self, RecoveryError> {
        Self::prepare_with(data_dirs, empty_shards, cluster, ShardTime::Keep).await
    }

    /// Like [`Self::prepare_all`], with a choice of the time.
    #[doc(hidden)]
    pub async fn prepare_with(
        data_dirs: &[PathBuf],
        empty_shards: &BTreeSet<u16>,
        cluster: Uuid,
        time: ShardTime,
    ) -> Result<Self, RecoveryError> {
        if data_dirs.is_empty() {
            return Err(refusal("a recovery needs at least one data directory".to_owned()).into());
        }
        survivors::check_identities(data_dirs)?;
        let mut copies = data_dirs.iter().map(|dir| StagedCopy::create(dir, cluster)).collect::<Result<Vec<_>, _>>()?;
        // Sort by node, so that the choice among equal replicas does not depend on the order of the arguments.
        copies.sort_by_key(StagedCopy::node);
        if time == ShardTime::Reset {
            time_reset::rewind_logs(&copies).await?;
        }
        let mut survivors = Vec::new();
        let repairing = async {
            for copy in &copies {
                survivors.push(Survivor::start(copy).await?);
            }
            Ok::<_, RecoveryError>(repair(&survivors, empty_shards, cluster, time).await?)
        };
        let mut repaired = repairing.await;
        for survivor in survivors {
            let stopped = survivor.stop().await;
            repaired = repaired.and_then(|result| Ok(stopped.map(|()| result)?));
        }
        let (report, addresses) = repaired?;
        if let Some(source) = copies.iter().find(|copy| copies.len() > 1 && copy.node().0 == report.node) {
            quorum_recovery::share_group(&copies, source, survivors::group_id(0)?, &addresses)?;
        }
        Ok(Self { copies, report })
    }

    /// The report of the changes that this recovery makes.
    #[must_use]
    pub fn report(&self) -> &Report {
        &self.report
    }

    /// Replaces the node's data. Returns the directory that keeps the old data.
    ///
    /// # Errors
    /// A file cannot be moved. [`finish_interrupted`] continues from there.
    pub fn commit(self) -> Result<PathBuf, RecoveryError> {
        Ok(self.commit_all()?.pop().unwrap_or_default())
    }

    /// Like [`Self::commit`], with a directory for each survivor.
    #[doc(hidden)]
    pub fn commit_all(self) -> Result<Vec<PathBuf>, RecoveryError> {
        // Store the report first. It cannot be computed again once the data is replaced.
        let json = serde_json::to_vec_pretty(&self.report).map_err(of_storage)?;
        self.copies.iter().try_for_each(|copy| copy.save_report(&json))?;
        Ok(quorum_recovery::commit_all(self.copies)?)
    }
}

/// Returns the report and the survivors' addresses.
async fn repair(
    survivors: &[Survivor<'_>],
    empty_shards: &BTreeSet<u16>,
    cluster: Uuid,
    time: ShardTime,
) -> Result<(Report, Addresses)> {
    let meta = survivors::open_metadata(survivors).await?;
    let record = bootstrap::read(&meta.group, &format::knows())?.ok_or_else(|| incomplete("the cluster record"))?;
    let count = u16::try_from(record.shards).map_err(of_storage)?;
    let shards = survivors::open_shards(survivors, &meta, count, empty_shards).await?;

    let (addresses, removed_nodes) = remove_other_nodes(&meta.group, survivors).await?;
    for Replica { group, node, .. } in std::iter::once(&meta).chain(&shards) {
        group.set_addresses(Addresses::from([(*node, addresses[node].clone())])).await.map_err(of_storage)?;
    }
    let lost = messages::reconcile(&shards).await?;
    let mut affected = executions::reconcile(&meta.group, &shards, &lost).await?;
    if time == ShardTime::Reset {
        affected.extend(time_reset::reconcile(&meta.group, &shards).await?);
        affected.sort();
    }
    schedules::reconcile(&shards).await?;
    correlation::reconcile(&shards).await?;
    permits::reconcile(&meta.group, &shards).await?;
    if record.format >= format::LEDGER {
        record_time(&meta.group).await?;
    }

    // Learners count as catching up only in shards with placement rows. In other shards and in the metadata group,
    // learners are permanent and as current as voters.
    let is_placed = meta.group.read(placement::policy)?.is_some();
    let describe = |shard: Option<u16>, replica: &Replica| GroupReport {
        shard,
        last_write_ms: replica.last_write_ms,
        known_incomplete: match shard {
            Some(shard) => replica.found.is_none() || lost.iter().any(|lost| lost.source == shard),
            None => affected.iter().any(|execution| execution.reason == executions::DEFINITION_LOST),
        },
        node: replica.node.0,
        catching_up: is_placed && shard.is_some() && replica.found.is_some_and(|found| !found.is_voter),
        empty: replica.found.is_none(),
    };
    let mut groups = vec![describe(None, &meta)];
    groups.extend((0..).zip(&shards).map(|(shard, replica)| describe(Some(shard), replica)));
    let nodes = addresses.keys().map(|node| node.0).collect();
    Ok((Report { cluster, node: meta.node.0, nodes, removed_nodes, groups, affected }, addresses))
}

/// Stores the time of the recovery, after which signals may repeat lost ones.
async fn record_time(meta: &GroupHandle) -> Result<()> {
    let mut record = meta.read(backup::restore)?.value;
    record.recovered_at_ms = Some(meta.now_ms());
    commit(meta, vec![table::put(backup::restore_key(), table::encode(&record))]).await
}

fn refusal(message: String) -> Error {
    Error::new(Code::InvalidRequest, message)
}

fn incomplete(what: &str) -> Error {
    refusal(format!("this node has not received {what}; recover from another node"))
}

/// Marks all nodes except the survivors as left. Returns the survivors' addresses and the ids of the removed nodes.
async fn remove_other_nodes(meta: &GroupHandle, survivors: &[Survivor<'_>]) -> Result<(Addresses, Vec<u64>)> {
    let (nodes, mut addresses) = (members::nodes(meta)?, Addresses::new());
    for node in survivors.iter().map(Survivor::id) {
        let unknown = || refusal(format!("node {node} has not received its own membership; recover without it"));
        addresses.insert(node, PeerAddress(nodes.get(&node).ok_or_else(unknown)?.address.clone()));
    }
    let is_lost = |node: &NodeId| !addresses.contains_key(node);
    let removed = members::present(&nodes).into_keys().filter(is_lost).map(|node| node.0).collect();
    let now_ms = meta.now_ms();
    let rows = nodes.into_iter().map(|(node, mut record)| {
        // Keep a survivor as a member even if it was already leaving the old cluster.
        record.left_at_ms = is_lost(&node).then(|| record.left_at_ms.unwrap_or(now_ms));
        table::put(table::node(node.0), table::encode(&record))
    });
    commit(meta, rows.collect()).await?;
    Ok((addresses, removed))
}

/// Commits writes in order, in as many entries as their size needs.
async fn commit(group: &GroupHandle, writes: Vec<Write>) -> Result<()> {
    let mut writes = writes.into_iter().peekable();
    while writes.peek().is_some() {
        let (mut part, mut bytes) = (Part { kind: PartKind::Recovery.into(), ..Part::default() }, 0);
        while let Some(write) = writes.next_if(|_| bytes < PART_BYTES_MAX) {
            bytes += write.encoded_len();
            part.writes.push(write);
        }
        of_commit("", group.propose(vec![part]).await).map_or(Ok(()), Err)?;
    }
    Ok(())
}

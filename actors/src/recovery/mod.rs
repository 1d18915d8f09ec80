//! Recovers a cluster that has lost its quorum, offline, from the data of one surviving node.
//!
//! The survivor becomes the only member of a new cluster. Its groups are opened in a copy of its data, without peers
//! and without running any execution. They apply their whole logs, and then commit the repairs.
//!
//! - `report`: what may be lost, and the executions affected;
//! - `messages`: makes outboxes and inboxes agree;
//! - `executions`: repairs the links between executions on different shards;
//! - `permits`: rebuilds the holders and waiters of limits; `topics`: the waits of correlation keys.

mod executions;
mod messages;
mod permits;
mod report;
mod schedules;
mod topics;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use orbit_raft::clock::SystemClock;
use orbit_raft::disk::FatalHook;
use orbit_raft::internal::PartKind;
use orbit_raft::network::GrpcTransport;
use orbit_raft::quorum_recovery::StagedCopy;
use orbit_raft::{
    GroupId, Leadership, NodeId, Part, Parts, PeerAddress, Production, RaftNode, Storage, Write, identity,
};
use prost::Message;
use uuid::Uuid;

use crate::cluster::{bootstrap, members};
use crate::error::{Code, Error, Result};
use crate::failure::{of_commit, of_storage};
use crate::format;
use crate::storage::table;

pub use orbit_raft::quorum_recovery::finish_interrupted;
pub use report::{AffectedExecution, GroupReport, Report};

type Group = orbit_raft::Group<Production>;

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
    copy: StagedCopy,
    report: Report,
}

/// A Raft group in the copied data, and the point where its log ended in the old cluster.
struct Replica {
    group: Group,
    last_index: u64,
    last_write_ms: u64,
}

impl Recovery {
    /// Runs the recovery on a copy of a stopped node's data. `cluster` is the id of the new cluster. Blocks the thread
    /// while it copies the data.
    ///
    /// # Errors
    /// The node is running, its data is damaged or too new, or it has no replica of a group.
    pub async fn prepare(data_dir: &Path, cluster: Uuid) -> Result<Self, RecoveryError> {
        let copy = StagedCopy::create(data_dir, cluster)?;
        let Storage { identity, log, state } = Storage::open(&copy.path(), Some(cluster))?;
        let settings = orbit_raft::Settings { knows: format::knows(), ..Default::default() };
        let (transport, clock, fatal) = (GrpcTransport, SystemClock, FatalHook::exit());
        let parts = Parts::<Production> { identity, settings, log, state, transport, clock, fatal };
        let node = RaftNode::start(parts).await.map_err(of_storage)?;
        let report = repair(&node, &copy).await;
        node.shutdown().await.map_err(of_storage)?;
        Ok(Self { report: report?, copy })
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
        Ok(self.copy.commit()?)
    }
}

async fn repair(node: &RaftNode<Production>, copy: &StagedCopy) -> Result<Report> {
    let meta = open(node, copy, 0).await?;
    let record = bootstrap::read(&meta.group, &format::knows())?.ok_or_else(|| incomplete("the cluster record"))?;
    let numbers = 1..=u16::try_from(record.shards).map_err(of_storage)?;
    let shards = futures::future::try_join_all(numbers.map(|number| open(node, copy, number))).await?;

    let me = node.identity().node;
    let (address, removed_nodes) = remove_other_nodes(&meta.group, me).await?;
    for replica in std::iter::once(&meta).chain(&shards) {
        replica.group.set_addresses(BTreeMap::from([(me, address.clone())])).await.map_err(of_storage)?;
    }
    let lost = messages::reconcile(&shards).await?;
    let affected = executions::reconcile(&meta.group, &shards, &lost).await?;
    schedules::reconcile(&shards).await?;
    topics::reconcile(&shards).await?;
    permits::reconcile(&meta.group, &shards).await?;

    let describe = |(shard, replica): (u16, &Replica)| GroupReport {
        shard: Some(shard),
        last_write_ms: replica.last_write_ms,
        known_incomplete: lost.iter().any(|lost| lost.source == shard),
    };
    let known_incomplete = affected.iter().any(|execution| execution.reason == executions::DEFINITION_LOST);
    let meta = GroupReport { shard: None, last_write_ms: meta.last_write_ms, known_incomplete };
    let groups = std::iter::once(meta).chain((0..).zip(&shards).map(describe)).collect();
    Ok(Report { cluster: node.identity().cluster, node: me.0, removed_nodes, groups, affected })
}

fn incomplete(what: &str) -> Error {
    Error::new(Code::InvalidRequest, format!("this node has not received {what}; recover from another node"))
}

/// Opens a group and waits until it has applied its whole log.
async fn open(node: &RaftNode<Production>, copy: &StagedCopy, number: u16) -> Result<Replica> {
    let id = GroupId::new(number).ok_or_else(|| of_storage("no such group"))?;
    let last_index = copy.last_index(id).ok_or_else(|| match number {
        0 => incomplete("the metadata group"),
        _ => incomplete(&format!("shard {}", number - 1)),
    })?;
    let group = node.open_group(id).await.map_err(of_storage)?;
    let settled = |now: &Leadership| matches!(now, Leadership::Leader { .. } | Leadership::Stopped);
    group.leadership().wait_for(settled).await.map(drop).map_err(of_storage)?;
    group.read_index().await.map_err(of_storage)?;
    let applied = group.read(|reader| reader.applied()).map_err(of_storage)?;
    Ok(Replica { group, last_index, last_write_ms: applied.map_or(0, |applied| applied.time_ms) })
}

/// Marks all nodes except the survivor as left. Returns the survivor's address and the ids of the removed nodes.
async fn remove_other_nodes(meta: &Group, me: NodeId) -> Result<(PeerAddress, Vec<u64>)> {
    let nodes = members::nodes(meta)?;
    let address = PeerAddress(nodes.get(&me).ok_or_else(|| incomplete("its own membership"))?.address.clone());
    let removed = members::present(&nodes).into_keys().filter(|node| *node != me).map(|node| node.0).collect();
    let now_ms = meta.now_ms();
    let rows = nodes.into_iter().map(|(node, mut record)| {
        // Keep the survivor as a member even if it was already leaving the old cluster.
        record.left_at_ms = (node != me).then(|| record.left_at_ms.unwrap_or(now_ms));
        table::put(table::node(node.0), table::encode(&record))
    });
    commit(meta, rows.collect()).await?;
    Ok((address, removed))
}

/// Commits writes in order, in as many entries as their size needs.
async fn commit(group: &Group, writes: Vec<Write>) -> Result<()> {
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

//! The node list in the metadata group, and the voters and leaders of a cluster without placement rows.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use orbit_raft::internal::{GroupHandle, PartKind};
use orbit_raft::state_store::read::Reader;
use orbit_raft::{NodeId, Part, SupportedFormats};
use orbit_wire::engine::NodeRecord;
use orbit_wire::store::precondition::Check;
use orbit_wire::store::{Precondition, RowEquals};
use workflow::internal::CollectTree;
use xxhash_rust::xxh3::xxh3_64;

use super::bootstrap;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::peer::PeerClient;
use crate::storage::{placement, table};

/// Voters per shard.
const SHARD_VOTERS: usize = 3;
/// Voters in the metadata group.
pub(super) const META_VOTERS: usize = 5;
/// Maximum attempts when concurrent changes conflict.
pub(super) const TRIES: usize = 10;

/// Every node that was ever assigned an id.
pub(crate) type Nodes = BTreeMap<NodeId, NodeRecord>;

/// A request from a new node, or a member's announcement.
#[derive(Clone, Debug)]
pub(crate) struct JoinRequest {
    pub(crate) name: String,
    pub(crate) address: String,
    pub(crate) incarnation: Bytes,
    pub(crate) knows: SupportedFormats,
    /// The node id, if a member is updating its row.
    pub(crate) number: Option<NodeId>,
}

impl JoinRequest {
    fn record(&self, joined_at_ms: u64) -> NodeRecord {
        NodeRecord {
            name: self.name.clone(),
            address: self.address.clone(),
            incarnation: self.incarnation.clone(),
            joined_at_ms,
            left_at_ms: None,
            version: self.knows.version.clone(),
            format: self.knows.format,
            rules: self.knows.rules.clone(),
        }
    }
}

/// All nodes, according to this replica.
pub(crate) fn nodes(meta: &GroupHandle) -> Result<Nodes> {
    meta.read(read_nodes)
}

pub(super) fn read_nodes(reader: &Reader<'_>) -> Result<Nodes> {
    let rows = reader.range(&table::nodes(), usize::MAX).map_err(of_storage)?;
    let node = |(key, value): (Bytes, Bytes)| {
        let number = table::node_number(&key).ok_or_else(|| of_storage("a node key is corrupt"))?;
        Ok((NodeId(number), table::decode("nodes", &value).map_err(of_storage)?))
    };
    rows.into_iter().map(node).collect()
}

/// Nodes that have joined and not left.
pub(crate) fn present(nodes: &Nodes) -> BTreeMap<NodeId, NodeRecord> {
    let present = nodes.iter().filter(|(_, record)| record.left_at_ms.is_none());
    present.map(|(node, record)| (*node, record.clone())).collect_tree()
}

/// Chooses the target voters of a group by rendezvous hashing. The choice is deterministic, and a join or leave affects
/// as few groups as possible.
pub(crate) fn voters(group: u16, present: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    let count = if group == 0 { META_VOTERS } else { SHARD_VOTERS };
    let mut ranked: Vec<_> = present.iter().map(|node| (rank(group, *node), *node)).collect();
    ranked.sort_unstable();
    ranked.into_iter().take(count).map(|(_, node)| node).collect_tree()
}

fn rank(group: u16, node: NodeId) -> u64 {
    xxh3_64(&[&group.to_be_bytes()[..], &node.0.to_be_bytes()].concat())
}

/// The voter that should lead a group, so that leaders are spread evenly.
pub(crate) fn preferred_leader(group: u16, voters: &BTreeSet<NodeId>) -> Option<NodeId> {
    voters.iter().nth(usize::from(group) % voters.len().max(1)).copied()
}

/// Assigns an id to a new node, or updates a member's row. Returns the node id.
///
/// # Errors
/// `CLUSTER_FORMAT`: the node is too old; `INVALID_REQUEST`: it has left; `NO_LEADER`, `OUTCOME_UNKNOWN`: retryable.
pub(crate) async fn admit(
    peers: &PeerClient,
    meta: &GroupHandle,
    request: &JoinRequest,
    knows: &SupportedFormats,
) -> Result<NodeId> {
    for _ in 0..TRIES {
        peers.read_index(meta, None).await?;
        let record = bootstrap::read(meta, knows)?.ok_or_else(|| of_storage("the cluster record is missing"))?;
        let who = format!("the node {:?}", request.name);
        if let Some(lacks) = format::incompatibility(&who, &request.knows, &record) {
            return Err(lacks);
        }
        let (number, check, row) = match plan_join(&nodes(meta)?, meta, request)? {
            JoinPlan::Unchanged(number) => return Ok(number),
            JoinPlan::Write(number, check, row) => (number, check, *row),
        };
        // The write is conditional on the cluster record, so a concurrent format upgrade forces a retry.
        let cluster_row = RowEquals { key: table::cluster().into(), value: format::encode(&record) };
        if write(peers, meta, vec![check, Check::RowEquals(cluster_row)], number, &row).await? {
            return Ok(number);
        }
    }
    Err(Error::new(Code::NoLeader, "conflict with a concurrent join; retry the request"))
}

/// Stores the zone that a member has announced. The placer waits for this row, even if the zone is empty.
pub(super) async fn set_zone(peers: &PeerClient, meta: &GroupHandle, node: NodeId, zone: &str) -> Result<()> {
    if meta.read(|reader| placement::zone(reader, node))?.as_deref() == Some(zone) {
        return Ok(());
    }
    let part =
        Part { kind: PartKind::Placement.into(), writes: vec![placement::put_zone(node, zone)], ..Part::default() };
    peers.propose(meta, "", vec![part]).await.map(drop)
}

/// The change that a join makes to the node list.
enum JoinPlan {
    /// The node's row is up to date.
    Unchanged(NodeId),
    /// The node's row must be written. Holds the node id, the write's precondition and the new row.
    Write(NodeId, Check, Box<NodeRecord>),
}

fn plan_join(nodes: &Nodes, meta: &GroupHandle, request: &JoinRequest) -> Result<JoinPlan> {
    let same = |(_, record): &(&NodeId, &NodeRecord)| record.incarnation == request.incarnation;
    if let Some((node, record)) = nodes.iter().find(same) {
        // A leaving node may still have replicas, and so may update its row.
        let is_member = request.number.is_some() && meta.members().contains_key(node);
        if record.left_at_ms.is_some() && !is_member {
            let gone = "this node has left the cluster; empty its data directory to rejoin";
            return Err(Error::new(Code::InvalidRequest, gone));
        }
        let row = NodeRecord { left_at_ms: record.left_at_ms, ..request.record(record.joined_at_ms) };
        if *record == row {
            return Ok(JoinPlan::Unchanged(*node));
        }
        let was = RowEquals { key: table::node(node.0).into(), value: table::encode(record) };
        return Ok(JoinPlan::Write(*node, Check::RowEquals(was), Box::new(row)));
    }
    let absent = |number: NodeId| {
        JoinPlan::Write(number, Check::RowAbsent(table::node(number.0).into()), Box::new(request.record(meta.now_ms())))
    };
    // Look for a group member without a node row. Just after a format upgrade, the first node is such a member.
    let mut unknown = meta.members().into_keys().filter(|member| !nodes.contains_key(member));
    match (request.number, unknown.next()) {
        (Some(number), Some(member)) if number == member => Ok(absent(number)),
        (Some(number), _) => {
            let message = format!(
                "node {number} of this cluster has a different identity; empty this node's data directory to rejoin"
            );
            Err(Error::new(Code::InvalidRequest, message))
        }
        (None, Some(_)) => {
            Err(Error::new(Code::NoLeader, "the first node has not announced its identity yet; retry the request"))
        }
        (None, None) => Ok(absent(NodeId(nodes.keys().last().map_or(0, |last| last.0) + 1))),
    }
}

/// Marks a node as permanently left. Returns false if the node list has changed since `nodes` was read.
pub(crate) async fn mark_left(peers: &PeerClient, meta: &GroupHandle, nodes: &Nodes, node: NodeId) -> Result<bool> {
    let unknown = || Error::new(Code::NotFound, format!("there is no node {node}; `orbit cluster` lists them"));
    let mut record = nodes.get(&node).cloned().ok_or_else(unknown)?;
    record.left_at_ms = Some(meta.now_ms());
    write(peers, meta, unchanged(nodes), node, &record).await
}

/// Preconditions that the node list is unchanged.
pub(crate) fn unchanged(nodes: &Nodes) -> Vec<Check> {
    let as_read = nodes.iter().map(|(node, record)| {
        Check::RowEquals(RowEquals { key: table::node(node.0).into(), value: table::encode(record) })
    });
    let nobody_new = Check::RowAbsent(table::node(nodes.keys().last().map_or(0, |last| last.0) + 1).into());
    as_read.chain(std::iter::once(nobody_new)).collect()
}

async fn write(
    peers: &PeerClient,
    meta: &GroupHandle,
    checks: Vec<Check>,
    node: NodeId,
    record: &NodeRecord,
) -> Result<bool> {
    let part = Part {
        kind: PartKind::Members.into(),
        preconditions: checks.into_iter().map(|check| Precondition { check: Some(check) }).collect(),
        writes: vec![table::put(table::node(node.0), table::encode(record))],
        ..Part::default()
    };
    let applied = peers.propose(meta, "", vec![part]).await?;
    Ok(applied.iter().all(|applied| *applied))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(numbers: impl IntoIterator<Item = u64>) -> BTreeSet<NodeId> {
        numbers.into_iter().map(NodeId).collect()
    }

    #[test]
    fn leaders_are_spread_evenly_over_three_nodes() {
        let mut led = BTreeMap::<NodeId, u32>::new();
        for group in 1..=16 {
            let voters = voters(group, &of(1..=3));
            assert_eq!(voters.len(), 3);
            *led.entry(preferred_leader(group, &voters).unwrap()).or_default() += 1;
        }
        assert!(led.values().all(|count| (5..=6).contains(count)), "{led:?}");
    }

    #[test]
    fn removing_a_node_changes_only_the_groups_in_which_it_votes() {
        for group in 1..=64 {
            let (before, after) = (voters(group, &of(1..=6)), voters(group, &of([1, 2, 3, 5, 6])));
            assert_eq!(before.len(), 3);
            if !before.contains(&NodeId(4)) {
                assert_eq!(before, after);
            } else {
                assert!(before.iter().filter(|node| node.0 != 4).all(|node| after.contains(node)));
            }
        }
        assert_eq!(voters(0, &of(1..=7)).len(), 5);
    }
}

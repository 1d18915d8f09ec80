//! The placement of replicas, in the metadata group.
//!
//! ```text
//!   table 40   'p'               PlacementPolicy
//!              's' │ shard u16   ShardPlacement
//!              'z' │ node u64    NodeZone
//! ```
//!
//! The policy and the rows of all shards exist together or not at all. Without them, every node stores every shard.

use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::{SLOTS, Table, ordered};
use orbit_raft::state_store::read::Reader;
use orbit_raft::{NodeId, Write};
use orbit_wire::engine::{NodeZone, PlacementPolicy, Replica, ShardPlacement};
use orbit_wire::store::Precondition;
use workflow::internal::CollectTree;

use super::table::{self, put, table};
use crate::error::Result;
use crate::failure::of_storage;
use crate::id::ShardId;

const PLACEMENT: Table = table(40);
const NAME: &str = "placement";

/// The allowed numbers of replicas per shard.
pub(crate) const REPLICA_COUNTS: [u32; 3] = [1, 3, 5];

fn key(kind: u8, rest: &[u8]) -> Vec<u8> {
    ordered(PLACEMENT, &[&[kind][..], rest].concat())
}

fn policy_key() -> Vec<u8> {
    key(b'p', &[])
}

fn row_key(shard: ShardId) -> Vec<u8> {
    key(b's', &shard.to_be_bytes())
}

fn zone_key(node: NodeId) -> Vec<u8> {
    key(b'z', &node.0.to_be_bytes())
}

pub(crate) fn policy(reader: &Reader<'_>) -> Result<Option<PlacementPolicy>> {
    table::get(reader, NAME, &policy_key())
}

pub(crate) fn row(reader: &Reader<'_>, shard: ShardId) -> Result<Option<ShardPlacement>> {
    table::get(reader, NAME, &row_key(shard))
}

/// The rows of all shards, indexed by shard id. Empty if every node stores every shard.
pub(crate) fn rows(reader: &Reader<'_>) -> Result<Vec<ShardPlacement>> {
    let stored = reader.range(&KeyRange::prefix(&key(b's', &[])), usize::MAX).map_err(of_storage)?;
    let mut rows = Vec::with_capacity(stored.len());
    for (shard, (key, value)) in (0..ShardId::MAX).zip(stored) {
        // Refuse a missing row. The later rows would be attributed to the wrong shards, whose replicas would then be
        // deleted.
        if !key.ends_with(&shard.to_be_bytes()) {
            return Err(of_storage(format!("the placement of shard {shard} is missing")));
        }
        rows.push(table::decode(NAME, &value).map_err(of_storage)?);
    }
    Ok(rows)
}

/// The zone of each node that has announced itself. It is empty for a node without a zone.
pub(crate) fn zones(reader: &Reader<'_>) -> Result<BTreeMap<NodeId, String>> {
    let mut zones = BTreeMap::new();
    for (key, value) in reader.range(&KeyRange::prefix(&key(b'z', &[])), usize::MAX).map_err(of_storage)? {
        let node = table::node_number(&key).ok_or_else(|| of_storage("a zone key is corrupt"))?;
        zones.insert(NodeId(node), table::decode::<NodeZone>(NAME, &value).map_err(of_storage)?.zone);
    }
    Ok(zones)
}

/// One entry of [`zones`].
pub(crate) fn zone(reader: &Reader<'_>, node: NodeId) -> Result<Option<String>> {
    Ok(table::get::<NodeZone>(reader, NAME, &zone_key(node))?.map(|row| row.zone))
}

pub(crate) fn put_policy(policy: &PlacementPolicy) -> Write {
    put(policy_key(), table::encode(policy))
}

pub(crate) fn put_row(shard: ShardId, row: &ShardPlacement) -> Write {
    put(row_key(shard), table::encode(row))
}

pub(crate) fn put_zone(node: NodeId, zone: &str) -> Write {
    put(zone_key(node), table::encode(&NodeZone { zone: zone.to_owned() }))
}

/// The writes that set the policy and the rows of all shards.
pub(crate) fn put_all(policy: &PlacementPolicy, rows: &[ShardPlacement]) -> Vec<Write> {
    (0..).zip(rows).map(|(shard, row)| put_row(shard, row)).chain([put_policy(policy)]).collect()
}

/// The writes that replace all placement data after a recovery or restore. The replica count is kept, and the nodes
/// announce their zones again. A cluster without placement rows stays without them.
pub(crate) fn rewrite(
    reader: &Reader<'_>,
    metadata_voters: &BTreeSet<NodeId>,
    rows: &[ShardPlacement],
) -> Result<Vec<Write>> {
    let mut writes: Vec<_> = zones(reader)?.into_keys().map(|node| table::delete(zone_key(node))).collect();
    if let Some(policy) = policy(reader)? {
        let metadata_voters = metadata_voters.iter().map(|node| node.0).collect();
        writes.extend(put_all(&PlacementPolicy { metadata_voters, ..policy }, rows));
    }
    Ok(writes)
}

pub(crate) fn policy_is(policy: Option<&PlacementPolicy>) -> Precondition {
    super::row_is(policy_key(), policy.map(table::encode))
}

pub(crate) fn row_is(shard: ShardId, row: &ShardPlacement) -> Precondition {
    super::row_is(row_key(shard), Some(table::encode(row)))
}

/// The first rows of a cluster, in which each of `nodes` has every shard at generation 0.
pub(crate) fn first_rows(shards: u16, nodes: &BTreeSet<NodeId>) -> Vec<ShardPlacement> {
    let first_slot = |shard: u16| (u32::from(shard) * u32::from(SLOTS)).div_ceil(u32::from(shards));
    let row = |shard| ShardPlacement {
        first_slot: first_slot(shard),
        end_slot: first_slot(shard + 1),
        members: nodes.iter().map(|node| Replica { node: node.0, generation: 0 }).collect(),
        retiring: Vec::new(),
        next_generation: 1,
        leader: nodes.first().map_or(0, |node| node.0),
    };
    (0..shards).map(row).collect()
}

/// The members and the retiring replicas of a row.
pub(crate) fn listed(row: &ShardPlacement) -> impl Iterator<Item = &Replica> {
    row.members.iter().chain(&row.retiring)
}

/// The generation of a node's replica, if the row lists one.
pub(crate) fn generation_on(row: &ShardPlacement, node: NodeId) -> Option<u32> {
    listed(row).find(|replica| replica.node == node.0).map(|replica| replica.generation)
}

/// Describes each broken invariant of the placement data.
pub(crate) fn violations(reader: &Reader<'_>) -> Result<Vec<String>> {
    let nodes = reader.range(&table::nodes(), usize::MAX).map_err(of_storage)?;
    let nodes = nodes.iter().filter_map(|(key, _)| table::node_number(key)).collect_tree();
    Ok(check(policy(reader)?.as_ref(), &rows(reader)?, &nodes))
}

fn check(policy: Option<&PlacementPolicy>, rows: &[ShardPlacement], nodes: &BTreeSet<u64>) -> Vec<String> {
    let Some(PlacementPolicy { replicas, metadata_voters }) = policy else {
        return rows.first().map(|_| "the placement has rows but no policy".to_owned()).into_iter().collect();
    };
    let (mut found, mut next_slot) = (Vec::new(), 0);
    if !REPLICA_COUNTS.contains(replicas) {
        found.push(format!("the placement asks for {replicas} replicas"));
    }
    if metadata_voters.is_empty() || !metadata_voters.iter().all(|node| nodes.contains(node)) {
        found.push(format!("the placement has the invalid metadata voters {metadata_voters:?}"));
    }
    for (shard, row) in rows.iter().enumerate() {
        let distinct: BTreeSet<_> = listed(row).map(|replica| replica.node).collect_tree();
        let rules = [
            (row.first_slot == next_slot && row.end_slot > next_slot, "does not continue the slot ranges"),
            (distinct.len() == listed(row).count(), "lists a node twice"),
            (distinct.is_subset(nodes), "lists an unknown node"),
            (listed(row).all(|one| one.generation < row.next_generation), "lists a generation that was not issued"),
            (row.members.iter().any(|one| one.node == row.leader), "has a leader that is not a member"),
        ];
        let broken = rules.into_iter().filter(|(holds, _)| !holds);
        found.extend(broken.map(|(_, fault)| format!("the placement of shard {shard} {fault}")));
        next_slot = row.end_slot;
    }
    if next_slot != u32::from(SLOTS) {
        found.push(format!("the placement covers {next_slot} of {SLOTS} slots"));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_ranges_agree_with_the_routing_of_ids() {
        for shards in [1, 3, 7, 16, 1_000, 1_024] {
            let rows = first_rows(shards, &BTreeSet::from([NodeId(1)]));
            for id in (0..5_000).map(|number| format!("order-{number}")) {
                let row = &rows[usize::from(crate::id::shard_of(&id, shards))];
                assert!((row.first_slot..row.end_slot).contains(&u32::from(table::slot(&id))), "{id} of {shards}");
            }
        }
    }

    #[test]
    fn rows_have_fixed_bytes() {
        let replica = |node, generation| vec![Replica { node, generation }];
        let (members, retiring) = (replica(4, 5), replica(1, 0));
        let row = ShardPlacement { first_slot: 2, end_slot: 3, members, retiring, next_generation: 6, leader: 4 };
        assert_eq!(*table::encode(&row), [1, 8, 2, 16, 3, 26, 4, 8, 4, 16, 5, 34, 2, 8, 1, 40, 6, 48, 4]);
        assert_eq!(*table::encode(&PlacementPolicy { replicas: 3, metadata_voters: vec![7] }), [1, 8, 3, 18, 1, 7]);
        assert_eq!(row_key(258), [40, 0, 0, b's', 1, 2]);
    }

    #[test]
    fn damaged_rows_are_reported() {
        let found = |damage: fn(&mut ShardPlacement)| {
            let mut rows = first_rows(3, &BTreeSet::from([NodeId(1)]));
            damage(&mut rows[2]);
            let policy = PlacementPolicy { replicas: 3, metadata_voters: vec![1] };
            check(Some(&policy), &rows, &BTreeSet::from([1])).join("; ")
        };
        assert_eq!(found(|_| {}), "");
        assert!(found(|row| row.first_slot += 1).contains("shard 2 does not continue"));
        assert!(found(|row| row.end_slot -= 1).contains("covers"));
        assert!(found(|row| row.retiring.clone_from(&row.members)).contains("twice"));
        assert!(found(|row| row.members[0].node = 2).contains("unknown node"));
        assert!(found(|row| row.next_generation = 0).contains("not issued"));
        assert!(found(|row| row.leader = 2).contains("not a member"));
    }
}

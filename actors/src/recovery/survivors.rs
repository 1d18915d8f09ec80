//! Opens one replica of each group in the survivors' copies, deletes the others, and records that placement.

use std::collections::BTreeSet;
use std::path::PathBuf;

use futures::future::try_join_all;
use orbit_raft::clock::SystemClock;
use orbit_raft::disk::{FatalHook, RocksDisk, StateDisk};
use orbit_raft::internal::{GroupHandle, NodeHandle, NodeOptions, ReplicaRecord, start_production};
use orbit_raft::network::GrpcTransport;
use orbit_raft::quorum_recovery::{StagedCopy, SurvivingReplica};
use orbit_raft::{GroupId, Leadership, NodeId, Parts, PeerAddress, Production, Storage, identity};
use orbit_wire::engine::{self, ShardPlacement};

use super::selection::{self, Candidates};
use super::{Addresses, RecoveryError, Replica, commit, incomplete, refusal};
use crate::error::Result;
use crate::failure::of_storage;
use crate::format;
use crate::id::ShardId;
use crate::storage::placement;

/// A Raft node without peers, on the copy of a survivor's data.
pub(super) struct Survivor<'a> {
    copy: &'a StagedCopy,
    node: NodeHandle,
    state: RocksDisk,
}

/// Checks that the directories are of different nodes of one cluster. It opens no database, because a file lock does
/// not keep one process from opening the same directory twice.
pub(super) fn check_identities(data_dirs: &[PathBuf]) -> Result<(), RecoveryError> {
    let mut seen: Vec<(&PathBuf, identity::Identity)> = Vec::new();
    for dir in data_dirs {
        // Skip a directory without an identity. The cause is reported later, when the directory is opened.
        let Some(own) = identity::read_identity(dir)? else { continue };
        for (other_dir, other) in &seen {
            let problem = match (own.cluster == other.cluster, own.node == other.node) {
                (true, false) => continue,
                (true, true) => format!("both hold node {}; give each survivor once", own.node),
                (false, _) => "belong to different clusters; check the paths".to_owned(),
            };
            return Err(refusal(format!("{} and {} {problem}", other_dir.display(), dir.display())).into());
        }
        seen.push((dir, own));
    }
    Ok(())
}

pub(super) fn group_id(number: u16) -> Result<GroupId> {
    GroupId::new(number).ok_or_else(|| of_storage("no such group"))
}

impl<'a> Survivor<'a> {
    pub(super) async fn start(copy: &'a StagedCopy) -> Result<Self, RecoveryError> {
        let Storage { identity, log, state } = Storage::open(&copy.path(), None)?;
        let settings = orbit_raft::Settings { knows: format::knows(), ..Default::default() };
        let (transport, clock, fatal) = (GrpcTransport, SystemClock, FatalHook::exit());
        let parts = Parts::<Production> { identity, settings, log, state: state.clone(), transport, clock, fatal };
        let (node, _) = start_production(parts, NodeOptions::default()).await.map_err(of_storage)?;
        Ok(Self { copy, node, state })
    }

    pub(super) fn id(&self) -> NodeId {
        self.node.identity().node
    }

    /// Syncs and closes the databases. A node must not start with the old placement rows, because they may tell it to
    /// delete what is now the only replica of a shard.
    pub(super) async fn stop(self) -> Result<()> {
        let synced = self.state.make_durable().await.map_err(of_storage);
        drop(self.state);
        self.node.shutdown().await.map_err(of_storage).and(synced)
    }

    pub(super) async fn open(&self, id: GroupId) -> Result<Replica> {
        let found = self.copy.replica(id).ok_or_else(|| match id.get() {
            0 => incomplete("the metadata group"),
            number => incomplete(&format!("shard {}", number - 1)),
        })?;
        self.apply_log(self.node.open_group(id).await.map_err(of_storage)?, Some(found)).await
    }

    async fn create_empty(&self, id: GroupId, generation: u32) -> Result<Replica> {
        let group = self.node.open_replica(id, generation).await.map_err(of_storage)?;
        group.initialize(Addresses::from([(self.id(), PeerAddress::default())])).await.map_err(of_storage)?;
        self.apply_log(group, None).await
    }

    /// Waits until the group has applied its whole log.
    async fn apply_log(&self, group: GroupHandle, found: Option<SurvivingReplica>) -> Result<Replica> {
        let settled = |now: &Leadership| matches!(now, Leadership::Leader { .. } | Leadership::Stopped);
        group.leadership().wait_for(settled).await.map(drop).map_err(of_storage)?;
        group.read_index().await.map_err(of_storage)?;
        let applied = group.read(|reader| reader.applied()).map_err(of_storage)?;
        Ok(Replica { group, node: self.id(), found, last_write_ms: applied.map_or(0, |applied| applied.time_ms) })
    }
}

fn candidates(survivors: &[Survivor<'_>], id: GroupId) -> Candidates {
    survivors.iter().map(|survivor| survivor.copy.replica(id)).collect()
}

/// Opens the most advanced replica of the metadata group.
pub(super) async fn open_metadata(survivors: &[Survivor<'_>]) -> Result<Replica> {
    let id = group_id(0)?;
    survivors[selection::choose(&[candidates(survivors, id)])[0]].open(id).await
}

/// Opens one replica of each shard, and makes it the only one.
pub(super) async fn open_shards(
    survivors: &[Survivor<'_>],
    meta: &Replica,
    count: u16,
    empty: &BTreeSet<ShardId>,
) -> Result<Vec<Replica>> {
    let ids = (1..=count).map(group_id).collect::<Result<Vec<_>>>()?;
    let mut rows = meta.group.read(placement::rows)?;
    if rows.is_empty() {
        // Without placement rows, allow only one survivor and no empty shards. Such a cluster has no generations, so a
        // deleted replica could not be created again.
        let ([only], true) = (survivors, empty.is_empty()) else {
            let advice = "recover the one survivor with the latest writes, without --empty-shard";
            return Err(refusal(format!("every node of this cluster stores every shard; {advice}")));
        };
        return try_join_all(ids.iter().map(|id| only.open(*id))).await;
    }
    if rows.len() != ids.len() {
        return Err(of_storage(format!("the placement has {} of {count} shards", rows.len())));
    }
    let found: Vec<_> = ids.iter().map(|id| candidates(survivors, *id)).collect();
    selection::check_coverage(&found, &rows, empty)?;
    let mut opening = Vec::new();
    for ((id, chosen), row) in ids.into_iter().zip(selection::choose(&found)).zip(&mut rows) {
        opening.push(keep_one(survivors, &survivors[chosen], id, row));
    }
    let shards = try_join_all(opening).await?;
    let voters = BTreeSet::from([meta.node]);
    commit(&meta.group, meta.group.read(|reader| placement::rewrite(reader, &voters, &rows))?).await?;
    Ok(shards)
}

/// Leaves a shard with one replica, on `chosen`, and updates its row.
async fn keep_one(
    survivors: &[Survivor<'_>],
    chosen: &Survivor<'_>,
    id: GroupId,
    row: &mut ShardPlacement,
) -> Result<Replica> {
    let (is_lost, old_row) = (chosen.copy.replica(id).is_none(), row.clone());
    for survivor in survivors {
        let Some(record) = survivor.node.replica_record(id).map_err(of_storage)? else { continue };
        // Also consider the generations stored with the replicas, because the placement row may be older. A new member
        // must not reuse an id that appears in a log or a tombstone.
        let (ReplicaRecord::Active(own) | ReplicaRecord::Deleted(own)) = record;
        let logged = survivor.copy.replica(id).map_or(0, |replica| replica.generation_max);
        row.next_generation = row.next_generation.max(own.max(logged) + 1);
        if matches!(record, ReplicaRecord::Active(_)) && (is_lost || survivor.id() != chosen.id()) {
            survivor.node.delete_replica(id).await.map_err(of_storage)?;
        }
    }
    let mut replica =
        if is_lost { chosen.create_empty(id, row.next_generation).await? } else { chosen.open(id).await? };
    let member = engine::Replica { node: chosen.id().0, generation: replica.group.generation() };
    if let Some(found) = &mut replica.found {
        found.is_voter &= !was_replaced(&old_row, member);
    }
    row.next_generation = row.next_generation.max(member.generation + 1);
    (row.leader, row.members, row.retiring) = (member.node, vec![member], Vec::new());
    Ok(replica)
}

/// True if the row has dropped this replica. It is still a voter according to its own log, but may be far behind.
fn was_replaced(row: &ShardPlacement, replica: engine::Replica) -> bool {
    replica.generation < row.next_generation && placement::listed(row).all(|listed| *listed != replica)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_counts_as_replaced_only_if_its_row_has_dropped_it() {
        let replica = |node, generation| engine::Replica { node, generation };
        let (members, retiring) = (vec![replica(1, 3)], vec![replica(2, 0)]);
        let row = ShardPlacement { members, retiring, next_generation: 5, ..ShardPlacement::default() };
        let of = |node, generation| was_replaced(&row, replica(node, generation));
        assert_eq!([of(1, 2), of(3, 0), of(3, 4)], [true; 3]);
        assert_eq!([of(1, 3), of(2, 0)], [false; 2]);
        assert!(!of(3, 5), "the replica is newer than the row");
    }
}

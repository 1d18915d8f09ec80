//! Opens the metadata group of a node, and bootstraps a single-node cluster that other nodes can join.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orbit_raft::internal::{GroupHandle, NodeHandle, PartKind};
use orbit_raft::{GroupId, Leadership, NodeId, Part, PeerAddress, SupportedFormats};
use orbit_wire::engine::{ClusterRecord, NodeRecord, PlacementPolicy};
use orbit_wire::store::Precondition;
use orbit_wire::store::precondition::Check;

use super::placement::{PlacementOptions, check_replica_count};
use crate::error::{Code, Error, Result};
use crate::failure::{of_proposal, of_read, of_storage};
use crate::format::{self, Formats};
use crate::settings::Settings;
use crate::storage::{placement, table};

/// The metadata group, which stores definitions and the cluster record.
const META: u16 = 0;
/// The node that bootstraps the cluster. Node ids are never reused.
pub(crate) const FIRST_NODE: NodeId = NodeId(1);
pub(crate) const SHARDS_MAX: u16 = 1_024;

/// The open metadata group, and the number of shards in the cluster.
#[derive(Debug)]
pub(crate) struct Groups {
    pub(crate) meta: GroupHandle,
    pub(crate) shard_count: u16,
}

/// Opens the metadata group. `create` bootstraps a single-node cluster if there is none, which also opens the shards.
/// The first node resumes an interrupted bootstrap even without `create`.
pub(crate) async fn open(
    node: &NodeHandle,
    settings: &Settings,
    options: &PlacementOptions,
    formats: &Formats,
    create: Option<PeerAddress>,
) -> Result<Groups> {
    if settings.shards == 0 || settings.shards > SHARDS_MAX {
        let message = format!("a cluster must have 1 to {SHARDS_MAX} shards, not {}", settings.shards);
        return Err(Error::new(Code::InvalidRequest, message));
    }
    check_replica_count(options.replicas)?;
    node.set_format_gate(Arc::new(formats.clone()));
    if let Some(meta) = GroupId::new(META) {
        node.set_metadata_group(meta);
    }
    validate_data(node, settings)?;
    let meta = open_group(node, META).await?;
    // Validate again: after a crash, the rows may have been missing until the log was replayed.
    validate_data(node, settings)?;
    let create = match create {
        None if is_bootstrapping(node, &meta).await? => settings.address.clone(),
        given => given,
    };
    let me = node.identity().node;
    initialize_group(node, &meta, create.as_ref()).await?;
    let record = match create.is_some() {
        true => ensure_record(&meta, me, settings, options, formats).await?,
        false => wait_for_record(&meta, me, &settings.knows).await?,
    };
    // Check the shard count now: a node that has just joined had no cluster record to validate earlier.
    check_shard_count(settings, &record)?;
    formats.update(&record);
    if let Some(address) = &create
        && formats.allows(format::CLUSTERS).is_ok()
    {
        register_first_node(node, &meta, settings, address).await?;
    }
    let shard_count = u16::try_from(record.shards).map_err(of_storage)?;
    for shard in (0..shard_count).filter(|_| create.is_some()) {
        // Only a shard's very first replica may initialize it. A later one would start a second group.
        let row = meta.read(|reader| placement::row(reader, shard))?;
        if row.is_none_or(|row| placement::generation_on(&row, me) == Some(0)) {
            initialize_group(node, &open_group(node, shard + 1).await?, create.as_ref()).await?;
        }
    }
    Ok(Groups { meta, shard_count })
}

/// True if the bootstrap may be incomplete: this is the first node, and no other node has joined yet. Nodes can join
/// only after the bootstrap is complete.
async fn is_bootstrapping(node: &NodeHandle, meta: &GroupHandle) -> Result<bool> {
    if node.identity().node != FIRST_NODE {
        return Ok(false);
    }
    // Called only to wait until the group's membership is loaded.
    meta.is_initialized().await.map_err(of_storage)?;
    Ok(meta.members().keys().all(|member| *member == FIRST_NODE))
}

/// Checks the format and owner of the data before anything is sent or written.
fn validate_data(node: &NodeHandle, settings: &Settings) -> Result<()> {
    let (me, id) = (node.identity().node, GroupId::new(META).ok_or_else(|| of_storage("no such group"))?);
    let get = |key: Vec<u8>| node.read(id, |reader| reader.get(&key)).map_err(of_storage);
    let Some(record) = format::stored(get(table::cluster())?, &settings.knows)? else { return Ok(()) };
    if let Some(row) = get(table::node(me.0))? {
        let known: NodeRecord = table::decode("nodes", &row).map_err(of_storage)?;
        if known.name != settings.node_name {
            let message = format!(
                "the data belongs to node {me}, {:?}, but this node is called {:?}: set node.name to {:?}, or data_dir \
                 to the data of {:?}",
                known.name, settings.node_name, known.name, settings.node_name
            );
            return Err(Error::new(Code::InvalidRequest, message));
        }
    }
    check_shard_count(settings, &record)
}

/// Rejects a configured shard count that differs from the cluster's. The count is fixed at bootstrap, because it
/// determines the shard of every execution.
fn check_shard_count(settings: &Settings, record: &ClusterRecord) -> Result<()> {
    if !settings.shards_are_asked_for || record.shards == u32::from(settings.shards) {
        return Ok(());
    }
    let message = format!(
        "cluster.shards is {}, and this cluster was created with {}, which cannot be changed: remove the key, or set \
         it to {}",
        settings.shards, record.shards, record.shards
    );
    Err(Error::new(Code::InvalidRequest, message))
}

async fn open_group(node: &NodeHandle, number: u16) -> Result<GroupHandle> {
    let id = GroupId::new(number).ok_or_else(|| of_storage("no such group"))?;
    node.open_group(id).await.map_err(of_storage)
}

/// On the bootstrapping node, initializes a new Raft group with this node as its only member.
async fn initialize_group(node: &NodeHandle, group: &GroupHandle, create: Option<&PeerAddress>) -> Result<()> {
    if let Some(address) = create
        && !group.is_initialized().await.map_err(of_storage)?
    {
        let members = BTreeMap::from([(node.identity().node, address.clone())]);
        group.initialize(members).await.map_err(of_storage)?;
    }
    Ok(())
}

/// Reads the cluster record, creating it together with the placement if it is missing.
async fn ensure_record(
    meta: &GroupHandle,
    me: NodeId,
    settings: &Settings,
    options: &PlacementOptions,
    formats: &Formats,
) -> Result<ClusterRecord> {
    let mut leadership = meta.leadership();
    let led = leadership.wait_for(|now| matches!(now, Leadership::Leader { .. } | Leadership::Stopped)).await;
    led.map_err(|_| Error::new(Code::NoLeader, "the metadata group has stopped"))?;
    meta.read_index().await.map_err(|error| of_read(&error))?;
    if let Some(record) = read(meta, &settings.knows)? {
        return Ok(record);
    }
    let record = format::newest(u32::from(settings.shards), &settings.knows);
    let mut part = Part {
        kind: PartKind::Bootstrap.into(),
        preconditions: vec![Precondition { check: Some(Check::RowAbsent(table::cluster().into())) }],
        writes: vec![table::put(table::cluster(), format::encode(&record))],
        ..Part::default()
    };
    formats.update(&record);
    if formats.allows(format::PLACEMENT).is_ok() {
        let policy = PlacementPolicy { replicas: options.replicas, metadata_voters: vec![me.0] };
        part.writes.extend(placement::put_all(&policy, &placement::first_rows(settings.shards, &BTreeSet::from([me]))));
        part.writes.push(placement::put_zone(me, options.zone.as_deref().unwrap_or_default()));
    }
    // If another record was written concurrently, that record is kept.
    meta.propose(vec![part]).await.map_err(|error| of_proposal("", &error))?;
    read(meta, &settings.knows)?.ok_or_else(|| of_storage("the cluster record is missing"))
}

/// Writes the first node's row if it is missing, as in data from an older release.
async fn register_first_node(
    node: &NodeHandle,
    meta: &GroupHandle,
    settings: &Settings,
    address: &PeerAddress,
) -> Result<()> {
    let identity = node.identity();
    let key = table::node(identity.node.0);
    if meta.read(|reader| reader.get(&key)).map_err(of_storage)?.is_some() {
        return Ok(());
    }
    let SupportedFormats { version, format, rules } = settings.knows.clone();
    let record = NodeRecord {
        name: settings.node_name.clone(),
        address: address.to_string(),
        incarnation: identity.incarnation.as_bytes().to_vec().into(),
        joined_at_ms: meta.now_ms(),
        left_at_ms: None,
        version,
        format,
        rules,
    };
    let part = Part {
        kind: PartKind::Bootstrap.into(),
        preconditions: vec![Precondition { check: Some(Check::RowAbsent(key.clone().into())) }],
        writes: vec![table::put(key, table::encode(&record))],
        ..Part::default()
    };
    meta.propose(vec![part]).await.map(drop).map_err(|error| of_proposal("", &error))
}

/// Waits until the cluster record and this node's own row have been replicated to this node.
///
/// A replica that has not reached the join may lack the placement rows of an upgraded cluster, and the node would then
/// create every shard. Rows that are first written after the join list the node for every shard.
async fn wait_for_record(meta: &GroupHandle, me: NodeId, knows: &SupportedFormats) -> Result<ClusterRecord> {
    loop {
        let applied = meta.status().applied;
        let own_row = meta.read(|reader| reader.get(&table::node(me.0))).map_err(of_storage)?;
        if let Some(record) = read(meta, knows)?.filter(|_| me == FIRST_NODE || own_row.is_some()) {
            return Ok(record);
        }
        let more = meta.wait_for(Box::new(|now| now.applied != applied)).await;
        more.ok_or_else(|| Error::new(Code::NoLeader, "the metadata group has stopped"))?;
    }
}

/// The cluster record in this replica. Fails if its format is unsupported.
pub(crate) fn read(meta: &GroupHandle, knows: &SupportedFormats) -> Result<Option<ClusterRecord>> {
    format::stored(meta.read(|reader| reader.get(&table::cluster())).map_err(of_storage)?, knows)
}

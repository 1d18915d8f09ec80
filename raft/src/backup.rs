//! Exports a group's rows and log records, and rebuilds a group from them.
//!
//! Both exports are independent of the storage engine. A chunk of rows is a `Part` whose writes are puts. A segment of
//! the log is a sequence of length-delimited `LogRecord`s, as they are stored.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, RangeInclusive};

use bytes::Bytes;
use orbit_proto::store::{self, log_record::Payload, write::Op};
use prost::Message;

use crate::consensus::{entry_out, unreadable};
use crate::disk::{Batch, Disk, KeyRange, StateDisk};
use crate::environment::Environment;
use crate::group::Group;
use crate::log_store::key::{self as log_key, MetaKey, encode};
use crate::log_store::{self, GroupLog};
use crate::state_store::part::ApplyBatch;
use crate::state_store::read::Reader;
use crate::state_store::{BarrierSnapshot, Error, key};
use crate::types::{GroupId, NodeId, PeerAddress};

/// Rows of a group, in key order.
#[derive(Debug)]
pub struct RowChunk {
    /// The encoded rows.
    pub bytes: Bytes,
    /// The row key at which the next chunk starts. `None` after the last chunk.
    pub next: Option<Vec<u8>>,
}

/// Encodes about `bytes_max` bytes of rows, starting at the row key `from`.
pub fn export_rows(reader: &Reader<'_>, from: &[u8], bytes_max: usize) -> Result<RowChunk, Error> {
    let range = KeyRange { from: key::full(reader.group(), from), ..key::group(reader.group()) };
    let (mut bytes, mut next) = (Vec::new(), None);
    reader.view().scan(&range, &mut |key, value| {
        if bytes.len() >= bytes_max {
            next = Some(key[2..].to_vec());
            return ControlFlow::Break(());
        }
        let put = store::Put { key: key[2..].to_vec().into(), value: value.to_vec().into(), numbered: false };
        // Concatenated protobuf messages decode as one, with their repeated fields appended.
        let row = store::Part { writes: vec![store::Write { op: Some(Op::Put(put)) }], ..store::Part::default() };
        // Encoding into a `Vec` cannot fail.
        let _ = row.encode(&mut bytes);
        ControlFlow::Continue(())
    })?;
    Ok(RowChunk { bytes: bytes.into(), next })
}

/// Encodes about `bytes_max` bytes of log records. Returns the bytes and the index of the last encoded record, or
/// `None` if the first requested record has been purged.
pub(crate) fn export_log<D: Disk>(
    log: &GroupLog<D>,
    indexes: RangeInclusive<u64>,
    bytes_max: usize,
) -> Result<Option<(Bytes, u64)>, log_store::Error> {
    let entries = log.read_some(*indexes.start(), indexes.end() + 1, bytes_max)?;
    let ends = entries.first().zip(entries.last()).filter(|(first, _)| first.log_id.index == *indexes.start());
    let Some((_, last)) = ends else { return Ok(None) };
    let mut bytes = Vec::new();
    for entry in &entries {
        // Encoding into a `Vec` cannot fail.
        let _ = entry_out(entry).encode_length_delimited(&mut bytes);
    }
    Ok(Some((bytes.into(), last.log_id.index)))
}

/// Writes one group into the databases of a node that has never started. All methods block.
#[derive(Clone, Debug)]
pub struct GroupRebuild<D> {
    group: GroupId,
    state: D,
}

impl<D: StateDisk> GroupRebuild<D> {
    /// Starts rebuilding `group` in `state`, which must have no rows of that group.
    pub fn new(group: GroupId, state: D) -> Self {
        Self { group, state }
    }

    /// Reads the rows written so far.
    pub fn read<R>(&self, reader: impl FnOnce(&Reader<'_>) -> R) -> R {
        self.state.read(|view| reader(&Reader::new(self.group, view)))
    }

    /// Adds a chunk from [`export_rows`].
    pub fn add_rows(&self, chunk: Bytes) -> Result<(), Error> {
        self.write(store::Part::decode(chunk).map_err(|error| unreadable("chunk of rows", error))?.writes)
    }

    /// Writes rows directly to the state, bypassing the Raft log.
    pub fn write(&self, writes: Vec<store::Write>) -> Result<(), Error> {
        let (mut batch, full) = (Batch::default(), |row_key: &[u8]| key::full(self.group, row_key));
        for op in writes.into_iter().filter_map(|write| write.op) {
            match op {
                Op::Put(put) => batch.put(full(&put.key), put.value),
                Op::Delete(row_key) => batch.delete(full(&row_key)),
                Op::DeleteRange(range) => batch.delete_range(KeyRange { from: full(&range.from), to: full(&range.to) }),
            }
        }
        Ok(self.state.write_replayable(batch)?)
    }

    /// Applies a log segment that begins at the index `first`, up to and including `last`. It skips the records that
    /// the rows already include. Membership changes are skipped too, because [`Self::finish`] replaces the members.
    pub fn replay(&self, first: u64, mut segment: Bytes, last: u64) -> Result<(), Error> {
        let mut applied = self.read(|reader| reader.record())?;
        let next = applied.log_id.map_or(0, |id| id.index + 1);
        if first > next {
            return Err(unreadable("log segment", format!("it begins at entry {first} instead of {next}")).into());
        }
        let mut changes = ApplyBatch::new(self.group, &self.state);
        for index in first..=last {
            if segment.is_empty() {
                break;
            }
            let record = store::LogRecord::decode_length_delimited(&mut segment);
            let record = record.map_err(|error| unreadable("log segment", error))?;
            if index >= next {
                applied.log_id = Some(store::LogId { term: record.term, index });
                if let Some(Payload::Entry(entry)) = record.payload {
                    applied.time_ms = applied.time_ms.max(changes.apply(index, entry)?.time_ms);
                }
            }
        }
        let mut batch = changes.into_batch();
        batch.put(key::applied(self.group), encode(&applied));
        Ok(self.state.write_replayable(batch)?)
    }

    /// Makes `node` the only voter among `members`, all of generation 0. The log is empty and continues from the rows,
    /// as after installing a snapshot. The caller must then sync both databases.
    pub fn finish(&self, log: &impl Disk, node: NodeId, members: &BTreeMap<NodeId, PeerAddress>) -> Result<(), Error> {
        let applied = self.read(|reader| reader.record())?;
        let last = applied.log_id.ok_or_else(|| unreadable("applied", "the row is missing"))?;
        let membership = store::Membership {
            voters: vec![store::VoterSet { node_ids: vec![node.0] }],
            members: members.iter().map(|(id, at)| store::Member { node_id: id.0, address: at.0.clone() }).collect(),
        };
        let applied = store::Applied { membership: Some(membership), membership_log_id: Some(last), ..applied };
        let mut rows = Batch::default();
        rows.put(key::applied(self.group), encode(&applied));
        rows.put(key::installed(self.group), encode(&last));
        self.state.write_replayable(rows)?;

        let mut rows = Batch::default();
        let vote = store::Vote { term: last.term + 1, node_id: node.0, committed: false };
        rows.put(log_key::meta(self.group, MetaKey::Vote), encode(&vote));
        rows.put(log_key::meta(self.group, MetaKey::Committed), encode(&last));
        rows.put(log_key::meta(self.group, MetaKey::Purged), encode(&last));
        Ok(log.write(rows)?)
    }
}

impl<E: Environment> Group<E> {
    /// Takes a database snapshot of the applied state. It stays complete if the replica is deleted later.
    #[doc(hidden)]
    pub async fn hold_state(&self) -> Result<BarrierSnapshot<E::StateDisk>, Error> {
        self.unless_deleted(BarrierSnapshot::now(self.id(), &self.inner().state).await)
    }

    /// Exports a range of log entries, all of which must already be applied. Returns the bytes and the index of the
    /// last exported entry, or `None` if the first requested entry has been purged.
    #[doc(hidden)]
    pub fn export_log(
        &self,
        indexes: RangeInclusive<u64>,
        bytes_max: usize,
    ) -> Result<Option<(Bytes, u64)>, log_store::Error> {
        self.unless_deleted(export_log(&self.inner().log, indexes, bytes_max))
    }
}

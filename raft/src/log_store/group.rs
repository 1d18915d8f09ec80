//! The log of one group.

use std::ops::{Bound, ControlFlow, RangeBounds};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use orbit_proto::store;
use tokio::sync::watch;

use super::key::{self, MetaKey, decode, decode_entry};
use super::sizes::Sizes;
use super::tail::Tail;
use super::writer::{Request, SyncCallback, WriterHandle};
use super::{Error, compression};
use crate::consensus::{
    RaftEntry, RaftLogId, RaftVote, entry_bytes, entry_in, entry_out, log_id_in, log_id_out, vote_in, vote_out,
};
use crate::disk::{Batch, Disk, KeyRange};
use crate::format_gate::FormatGateCell;
use crate::types::GroupId;

/// A handle to the log of one group. Clones share the log.
#[derive(Debug, Clone)]
pub(crate) struct GroupLog<D> {
    group: GroupId,
    disk: D,
    writer: WriterHandle,
    gate: FormatGateCell,
    shared: Arc<Mutex<Shared>>,
    /// Sequence number of the last synced write.
    saved: watch::Sender<u64>,
}

#[derive(Debug)]
struct Shared {
    tail: Tail,
    sizes: Sizes,
    vote: Option<RaftVote>,
    committed: Option<RaftLogId>,
    written_committed: Option<RaftLogId>,
    /// True if the committed index was written at or after the last flush.
    is_busy: bool,
}

impl<D: Disk> GroupLog<D> {
    pub(super) fn load(group: GroupId, disk: D, writer: WriterHandle) -> Result<Self, Error> {
        let log_id = |mark| -> Result<Option<RaftLogId>, Error> {
            let value = disk.get(&key::meta(group, mark))?;
            Ok(value.map(|v| decode::<store::LogId>("log id", v)).transpose()?.map(log_id_in))
        };
        let vote = disk.get(&key::meta(group, MetaKey::Vote))?;
        let vote = vote.map(|v| decode::<store::Vote>("vote", v)).transpose()?.map(vote_in);
        let (committed, purged) = (log_id(MetaKey::Committed)?, log_id(MetaKey::Purged)?);
        let last = match disk.last(&key::all_entries(group))? {
            Some((key, value)) => Some(entry_in(key::index_of(&key)?, decode_entry(value)?)?.log_id),
            None => None,
        };
        let (first, end) = (purged.map_or(0, |id| id.index + 1), last.map_or(0, |id| id.index + 1));
        let stored =
            disk.get(&key::meta(group, MetaKey::Sizes))?.map(|value| decode("log sizes", value)).transpose()?;
        let estimate = |from, to| disk.size_bytes(&key::entries(group, from, to));
        let (tail, sizes) = (Tail::new(purged, last), Sizes::load(stored.unwrap_or_default(), first, end, &estimate)?);
        let shared = Shared { tail, sizes, vote, committed, written_committed: committed, is_busy: false };
        let (shared, gate) = (Arc::new(Mutex::new(shared)), FormatGateCell::default());
        Ok(GroupLog { group, disk, writer, gate, shared, saved: watch::Sender::new(0) })
    }

    /// Compresses new entries once the gate's cluster format allows it.
    pub(crate) fn with_gate(self, gate: FormatGateCell) -> Self {
        GroupLog { gate, ..self }
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        // Ignore lock poisoning: lock holders only advance positions or push entries, so the data is still consistent.
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn group(&self) -> GroupId {
        self.group
    }

    pub(crate) fn disk(&self) -> &D {
        &self.disk
    }

    pub(crate) fn last(&self) -> Option<RaftLogId> {
        self.lock().tail.last()
    }

    pub(crate) fn purged(&self) -> Option<RaftLogId> {
        self.lock().tail.purged()
    }

    pub(crate) fn vote(&self) -> Option<RaftVote> {
        self.lock().vote
    }

    pub(crate) fn committed(&self) -> Option<RaftLogId> {
        self.lock().committed
    }

    /// Approximate size of the entries with `from <= index < to`.
    pub(crate) fn size_bytes(&self, from: u64, to: u64) -> u64 {
        self.lock().sizes.between(from, to)
    }

    /// Returns the lowest start index such that the entries from there up to `end` fit in about `bytes_max`.
    pub(crate) fn first_within(&self, end: u64, bytes_max: u64) -> u64 {
        self.lock().sizes.first_within(end, bytes_max)
    }

    /// Appends entries. They are readable when this returns, and on stable storage when the `saved` callback runs.
    pub(crate) async fn append(&self, entries: Vec<RaftEntry>, saved: SyncCallback) -> Result<(), Error> {
        let mut batch = Batch::default();
        let compresses = self.gate.allows(compression::CLUSTER_FORMAT);
        for entry in &entries {
            let value = key::encode(&entry_out(entry));
            let value = if compresses { compression::compress(value) } else { value };
            batch.put(key::entry(self.group, entry.log_id.index), value);
        }
        let write = {
            let mut shared = self.lock();
            let write = shared.tail.begin_write();
            let pieces = shared.sizes.len();
            for entry in entries {
                shared.sizes.push(entry.log_id.index, entry_bytes(&entry) as u64);
                shared.tail.push(entry, write);
            }
            if shared.sizes.len() > pieces {
                batch.put(key::meta(self.group, MetaKey::Sizes), key::encode(&shared.sizes.stored()));
            }
            write
        };
        let (shared, progress) = (Arc::clone(&self.shared), self.saved.clone());
        let saved: SyncCallback = Box::new(move || {
            shared.lock().unwrap_or_else(PoisonError::into_inner).tail.saved(write);
            progress.send_replace(write);
            saved();
        });
        Ok(self.writer.submit(Request { batch, saved: Some(saved) }).await?)
    }

    /// Saves the vote; it is on stable storage when this returns.
    pub(crate) async fn save_vote(&self, vote: RaftVote) -> Result<(), Error> {
        let mut batch = Batch::default();
        batch.put(key::meta(self.group, MetaKey::Vote), key::encode(&vote_out(&vote)));
        self.writer.save(batch).await?;
        self.lock().vote = Some(vote);
        Ok(())
    }

    /// Stores the committed index without waiting for a sync. It is only a hint for recovery after a restart, so a busy
    /// group leaves the write to [`GroupLog::flush_committed`].
    pub(crate) fn save_committed(&self, committed: Option<RaftLogId>) {
        let mut shared = self.lock();
        shared.committed = shared.committed.max(committed);
        if !shared.is_busy {
            self.write_committed(&mut shared);
        }
    }

    /// Writes the committed index if it has changed. Call this periodically.
    pub(crate) fn flush_committed(&self) {
        self.write_committed(&mut self.lock());
    }

    fn write_committed(&self, shared: &mut Shared) {
        shared.is_busy = shared.committed > shared.written_committed;
        let Some(committed) = shared.committed.filter(|_| shared.is_busy) else { return };
        let mut batch = Batch::default();
        batch.put(key::meta(self.group, MetaKey::Committed), key::encode(&log_id_out(&committed)));
        if self.writer.try_submit(Request { batch, saved: None }) {
            shared.written_committed = shared.committed;
        }
    }

    /// Removes all entries after `last`. The removal is durable when this returns.
    pub(crate) async fn truncate_after(&self, last: Option<RaftLogId>) -> Result<(), Error> {
        let mut batch = Batch::default();
        {
            let mut shared = self.lock();
            let next = last.map_or(0, |id| id.index + 1);
            let end = shared.tail.last().map_or(0, |id| id.index + 1);
            batch.delete_range(key::entries(self.group, next, end));
            shared.tail.truncate_after(last);
            shared.sizes.truncate_from(next);
        }
        if batch.is_empty() { Ok(()) } else { Ok(self.writer.save(batch).await?) }
    }

    /// Removes all entries up to and including `upto`. The caller must have made the state durable up to that entry.
    ///
    /// The removal is synced in order with all other writes. The sync is not awaited, because the group answers no
    /// heartbeat until this returns.
    pub(crate) async fn purge(&self, upto: RaftLogId) -> Result<(), Error> {
        let mut batch = Batch::default();
        {
            let mut shared = self.lock();
            if shared.tail.purged() >= Some(upto) {
                return Ok(());
            }
            let first = shared.tail.purged().map_or(0, |id| id.index + 1);
            batch.delete_range(key::entries(self.group, first, upto.index + 1));
            batch.put(key::meta(self.group, MetaKey::Purged), key::encode(&log_id_out(&upto)));
            shared.tail.purge(upto);
            shared.sizes.purge_before(upto.index + 1);
        }
        Ok(self.writer.submit(Request { batch, saved: Some(Box::new(|| {})) }).await?)
    }

    /// Waits until an entry is on stable storage here.
    pub(crate) async fn wait_saved(&self, index: u64) {
        let Some(write) = self.lock().tail.unsaved_write(index) else { return };
        // The wait cannot fail, because `self` holds a sender of the channel.
        let _ = self.saved.subscribe().wait_for(|saved| *saved >= write).await;
    }

    /// Reads the entries of a range, without gaps. The range is clamped to the log.
    #[cfg(test)]
    pub(crate) fn read(&self, range: impl RangeBounds<u64>) -> Result<Vec<RaftEntry>, Error> {
        let (from, to) = half_open(&range);
        self.read_some(from, to, usize::MAX)
    }

    /// Reads entries with `from <= index < to`, up to about `bytes_max`. Returns at least one if any exists.
    pub(crate) fn read_some(&self, from: u64, to: u64, bytes_max: usize) -> Result<Vec<RaftEntry>, Error> {
        // Skip purged entries, which stay on disk until the log writer has processed the purge.
        let from = from.max(self.purged().map_or(0, |id| id.index + 1));
        let (disk_end, newest) = self.lock().tail.read(from, to);
        let mut budget = ByteBudget(bytes_max);
        if from >= disk_end {
            return Ok(newest.into_iter().take_while(|entry| budget.admits(entry)).collect());
        }
        // Read the older entries from disk. An entry is evicted from memory only after it is synced, so it is on disk
        // unless it was just purged.
        let mut entries = self.read_disk(&key::entries(self.group, from, disk_end), &mut budget)?;
        entries.extend(newest.into_iter().take_while(|entry| budget.admits(entry)));
        let gap = entries.windows(2).find(|pair| pair[0].log_id.index + 1 != pair[1].log_id.index);
        match gap {
            Some(pair) => Err(Error::Hole { group: self.group, index: pair[0].log_id.index + 1 }),
            None => Ok(entries),
        }
    }

    /// Like [`GroupLog::read_some`], for entries that must exist: the result starts at `from` and is not empty.
    pub(crate) fn read_existing(&self, from: u64, to: u64, bytes_max: usize) -> Result<Vec<RaftEntry>, Error> {
        let entries = self.read_some(from, to, bytes_max)?;
        match entries.first() {
            Some(first) if first.log_id.index == from => Ok(entries),
            _ => Err(Error::Hole { group: self.group, index: from }),
        }
    }

    fn read_disk(&self, range: &KeyRange, budget: &mut ByteBudget) -> Result<Vec<RaftEntry>, Error> {
        let mut entries = Vec::new();
        let mut outcome = Ok(());
        self.disk.scan(range, &mut |key, value| {
            let entry = key::index_of(key)
                .and_then(|index| entry_in(index, decode_entry(bytes::Bytes::copy_from_slice(value))?));
            match entry {
                Ok(entry) if !budget.admits(&entry) => return ControlFlow::Break(()),
                Ok(entry) => entries.push(entry),
                Err(error) => {
                    outcome = Err(error);
                    return ControlFlow::Break(());
                }
            }
            ControlFlow::Continue(())
        })?;
        outcome?;
        Ok(entries)
    }
}

/// The approximate number of bytes that a read may still return.
struct ByteBudget(usize);

impl ByteBudget {
    /// Charges an entry's size to the budget and returns true if the read may include the entry. The entry that
    /// exhausts the budget is still included; all later entries are refused.
    fn admits(&mut self, entry: &RaftEntry) -> bool {
        let admits = self.0 > 0;
        self.0 = self.0.saturating_sub(entry_bytes(entry));
        admits
    }
}

pub(super) fn half_open(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(from) => *from,
        Bound::Excluded(before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(last) => last.saturating_add(1),
        Bound::Excluded(to) => *to,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}

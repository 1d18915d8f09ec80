//! Implements openraft's log storage traits.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;

use futures::{Stream, StreamExt, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

use super::group::half_open;
use super::placeholder::replace_if_large;
use super::{Error, GroupLog};
use crate::consensus::{RaftEntry, RaftLogId, RaftVote, Runtime, Types};
use crate::disk::Disk;

/// Approximate size limit of one read, for replication and for applying. Every group may hold one at a time.
const READ_BYTES: usize = 2 << 20;

fn next_index(id: Option<RaftLogId>) -> u64 {
    id.map_or(0, |id| id.index + 1)
}

impl<RT: Runtime, D: Disk> RaftLogReader<Types<RT>> for GroupLog<D> {
    /// Reads entries with [placeholders](super::placeholder). openraft calls this only to find log ids and memberships,
    /// and to apply entries again after a start.
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        let (mut from, to) = half_open(&range);
        let mut entries = Vec::new();
        loop {
            let piece = match entries.is_empty() {
                true => self.read_some(from, to, READ_BYTES)?,
                false => self.read_existing(from, to, READ_BYTES)?,
            };
            let Some(last) = piece.last() else { return Ok(entries) };
            from = last.log_id.index + 1;
            entries.extend(piece.into_iter().map(replace_if_large));
            if from >= to.min(next_index(self.last())) {
                return Ok(entries);
            }
        }
    }

    async fn read_vote(&mut self) -> Result<Option<RaftVote>, io::Error> {
        Ok(self.vote())
    }

    /// Streams the entries to apply, with placeholders. An entry can be committed before this node has synced it, so
    /// the stream waits for the local sync. The state therefore never contains an entry that the log can still lose,
    /// and a log that ends before the applied index is known to be truncated.
    ///
    /// The stream fails at a missing entry. If it just ended, a release build of openraft would report the whole range
    /// as applied.
    async fn entries_stream<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<RaftEntry, io::Error>> + OptionalSend {
        let (from, to) = half_open(&range);
        // Clamp the range to the end of the log, but not below the committed index, so that a missing committed entry
        // is an error.
        let to = to.min(next_index(self.last()).max(next_index(self.committed())));
        let log = self.clone();
        let pieces = stream::unfold(Some(from), move |from| {
            let log = log.clone();
            async move {
                let from = from.filter(|from| *from < to)?;
                let entries = match log.read_existing(from, to, READ_BYTES) {
                    Ok(entries) => entries,
                    Err(error) => return Some((stream::iter(vec![Err(error.into())]), None)),
                };
                let last = entries.last()?.log_id.index;
                let entries: Vec<_> = entries.into_iter().map(replace_if_large).map(Ok).collect();
                log.wait_saved(last).await;
                Some((stream::iter(entries), Some(last + 1)))
            }
        });
        Box::pin(pieces.flatten())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<RaftEntry>, io::Error> {
        let stable_end = end.min(next_index(self.committed())).min(next_index(self.last()));
        match self.read_existing(start, end, READ_BYTES) {
            // openraft delays a purge for a former leader's last read, but not a truncation. It discards that read.
            Err(Error::Hole { index, .. }) if index >= stable_end => Ok(Vec::new()),
            entries => Ok(entries?),
        }
    }
}

impl<RT: Runtime, D: Disk> RaftLogStorage<Types<RT>> for GroupLog<D> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types<RT>>, io::Error> {
        Ok(LogState { last_purged_log_id: self.purged(), last_log_id: self.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &RaftVote) -> Result<(), io::Error> {
        Ok(GroupLog::save_vote(self, *vote).await?)
    }

    async fn save_committed(&mut self, committed: Option<RaftLogId>) -> Result<(), io::Error> {
        GroupLog::save_committed(self, committed);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<RaftLogId>, io::Error> {
        Ok(self.committed())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types<RT>>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().collect();
        Ok(GroupLog::append(self, entries, Box::new(|| callback.io_completed(Ok(())))).await?)
    }

    async fn truncate_after(&mut self, last_log_id: Option<RaftLogId>) -> Result<(), io::Error> {
        Ok(GroupLog::truncate_after(self, last_log_id).await?)
    }

    async fn purge(&mut self, log_id: RaftLogId) -> Result<(), io::Error> {
        Ok(GroupLog::purge(self, log_id).await?)
    }
}

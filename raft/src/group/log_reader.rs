//! Read access to the retained log, for consumers that follow a group's changes.

use std::ops::Range;

use openraft::EntryPayload;
use orbit_proto::store;
use prost::Message;

use crate::consensus::{RaftEntry, log_id_public, unreadable};
use crate::disk::Disk;
use crate::log_store::{Error, GroupLog};
use crate::types::LogId;

/// A decoded log entry. Raft's own entries have no time and no parts.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct LogEntry {
    /// Term and index.
    pub id: LogId,
    /// Time of the proposal, in milliseconds since 1970.
    pub time_ms: Option<u64>,
    /// The proposed parts, including those whose preconditions failed.
    pub parts: Vec<store::Part>,
}

pub(crate) fn read<D: Disk>(log: &GroupLog<D>, indexes: Range<u64>, bytes_max: usize) -> Result<Vec<LogEntry>, Error> {
    log.read_some(indexes.start, indexes.end, bytes_max)?.into_iter().map(decode).collect()
}

fn decode(entry: RaftEntry) -> Result<LogEntry, Error> {
    let id = log_id_public(&entry.log_id);
    let EntryPayload::Normal(proposal) = entry.payload else {
        return Ok(LogEntry { id, time_ms: None, parts: Vec::new() });
    };
    let entry = store::Entry::decode(proposal.0).map_err(|error| unreadable("entry", error))?;
    Ok(LogEntry { id, time_ms: Some(entry.time_ms), parts: entry.parts })
}

//! Compares the state with the retained log, to find applied writes that the state has lost.
//!
//! A part that appends events has a precondition on its execution's history position. Either the part was applied and
//! advanced the position, or it was skipped because another part had already done so. In both cases the stored position
//! must be greater than the expected one, unless the execution was deleted later.

use std::collections::BTreeMap;

use bytes::Bytes;
use openraft::EntryPayload;
use orbit_proto::store::{self, precondition::Check, write::Op};
use prost::Message;

use crate::consensus::unreadable;
use crate::disk::{Disk, StateDisk};
use crate::error::Error;
use crate::log_store::GroupLog;
use crate::state_store::read::Reader;
use crate::state_store::{self, BarrierSnapshot, key};

/// Bytes of log entries read at a time.
const CHUNK_BYTES: usize = 1 << 20;

/// Events that are in an applied log entry and not in the state.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostWrite {
    /// The execution.
    pub execution_id: Bytes,
    /// Index of the first such entry.
    pub index: u64,
}

/// Lost writes of one replica, at most one per execution.
pub(crate) async fn lost_writes<L: Disk, S: StateDisk>(
    log: &GroupLog<L>,
    moment: &BarrierSnapshot<S>,
) -> Result<Vec<LostWrite>, Error> {
    let mut audit = Audit { next: 0, end: moment.at().index + 1, suspects: BTreeMap::new() };
    while audit.next < audit.end {
        let log = log.clone();
        audit = moment.read(move |state| audit.chunk(&log, state).map(|()| audit)).await??;
    }
    Ok(audit.suspects.into_values().collect())
}

struct Audit {
    next: u64,
    end: u64,
    /// Possibly lost writes, by the key of the execution's position row. A later deletion of that row removes the
    /// suspect from this map.
    suspects: BTreeMap<Vec<u8>, LostWrite>,
}

impl Audit {
    fn chunk<L: Disk>(&mut self, log: &GroupLog<L>, state: &Reader<'_>) -> Result<(), Error> {
        let entries = log.read_some(self.next, self.end, CHUNK_BYTES)?;
        if entries.first().is_none_or(|first| first.log_id.index != self.next) {
            // Some entries were purged during the scan. Clear the suspects, because those entries may have deleted the
            // suspected executions.
            self.suspects.clear();
        }
        self.next = entries.last().map_or(self.end, |last| last.log_id.index + 1);
        for entry in entries {
            if let EntryPayload::Normal(proposal) = entry.payload {
                self.entry(entry.log_id.index, proposal.0, state)?;
            }
        }
        Ok(())
    }

    fn entry(&mut self, index: u64, entry: Bytes, state: &Reader<'_>) -> Result<(), state_store::Error> {
        for part in store::Entry::decode(entry).map_err(|error| unreadable("entry", error))?.parts {
            if is_lost(&part, state)? {
                let lost = LostWrite { execution_id: Bytes::copy_from_slice(&part.execution_id), index };
                self.suspects.entry(key::position(&part.execution_id)).or_insert(lost);
            }
            for write in &part.writes {
                if let Some(Op::Delete(row_key)) = &write.op {
                    self.suspects.remove(row_key.as_ref());
                }
            }
        }
        Ok(())
    }
}

fn is_lost(part: &store::Part, state: &Reader<'_>) -> Result<bool, state_store::Error> {
    // Check only parts with events and exactly one precondition. With several preconditions, the part may have been
    // skipped legitimately because a different one failed.
    let ([precondition], [_, ..]) = (&part.preconditions[..], &part.events[..]) else { return Ok(false) };
    Ok(match (&precondition.check, state.position(&part.execution_id)?) {
        (Some(Check::Absent(_) | Check::Position(_)), None) => true,
        (Some(Check::Position(expected)), Some(stored)) => (stored.run, stored.seq) <= (expected.run, expected.seq),
        _ => false,
    })
}

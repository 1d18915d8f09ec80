//! Encodes the events and rows of a commit, and writes each large payload that the run has not stored yet.

use bytes::Bytes;
use orbit_raft::Write;
use workflow::event::Seq;
use workflow::internal::working::{Recorded, RowChange, RowKind};
use workflow::internal::{Envelope, PayloadRef};
use workflow::value::Payload;

use super::loaded::LoadedRun;
use crate::storage::payloads;
use crate::{format, history};

impl LoadedRun {
    pub(super) fn encode_events(&mut self, mut events: Vec<Recorded>, writes: &mut Vec<Write>) -> Vec<Bytes> {
        if !self.run.uses_references() {
            return events.iter().map(history::encode_event).collect();
        }
        let mut large = Vec::new();
        let seal = |event| Envelope::seal(event, history::encode_to_vec, &mut large).into();
        let encoded = events.iter_mut().map(seal).collect();
        self.store_payloads(&large, writes);
        encoded
    }

    /// The rows that have changed, in the layout of the cluster format.
    pub(super) fn take_rows(&mut self, format: u32, events: &[Recorded], writes: &mut Vec<Write>) -> Vec<RowChange> {
        let mut large = Vec::new();
        let mut changes = match self.run.uses_references() {
            true => self.run.take_changes_with_references(&mut large),
            false if format >= format::INPUT_ROWS => self.run.take_changes_with_input_row(),
            false => self.run.take_changes(),
        };
        changes.retain(|change| !is_redundant(change, events.first().map(|first| first.seq)));
        self.store_payloads(&large, writes);
        self.bytes += changes.iter().filter_map(|row| row.value.as_deref()).map(payloads::logical_bytes).sum::<usize>();
        changes
    }

    /// Writes the large payloads that are not stored yet. Skipping the others is safe, because the commit applies only
    /// at the history position that the run has in memory, and a failed commit discards the run with its
    /// `stored_payloads`.
    fn store_payloads(&mut self, large: &[Payload], writes: &mut Vec<Write>) {
        for payload in large {
            let reference = PayloadRef::of(payload);
            let was_stored = || self.rows.as_ref().is_some_and(|rows| rows.payload(&reference).is_ok());
            if self.stored_payloads.insert(reference) && !was_stored() {
                writes.push(payloads::put(self.run.execution_id(), self.number, payload));
            }
        }
    }
}

/// True if a write would change nothing. `first` is the number of the commit's first event.
fn is_redundant(change: &RowChange, first: Option<Seq>) -> bool {
    match (change.kind, first) {
        // Only events change the head.
        (RowKind::Head, None) => change.key.is_empty(),
        // A signal that is consumed in the commit that receives it never had a row.
        (RowKind::Signal, Some(first)) => change.value.is_none() && change.key[..] >= first.to_be_bytes()[..],
        _ => false,
    }
}

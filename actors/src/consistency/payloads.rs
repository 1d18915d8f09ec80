//! Checks the payload rows of a run. A missing one is found when its event or row is read.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use orbit_raft::state_store::read::Reader;
use sha2::{Digest, Sha256};
use workflow::internal::working::Recorded;
use workflow::internal::{HasPayloads, INLINE_BYTES_MAX, PayloadRef};

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::payloads;

/// Hashes of the large payloads in a history. Payloads stored inline in an event are included, because a row may refer
/// to such a payload if the run began before the format upgrade.
#[derive(Default)]
pub(super) struct HistoryPayloads(BTreeSet<[u8; 32]>);

impl HistoryPayloads {
    pub(super) fn add(&mut self, event: &mut Recorded) {
        event.visit_payloads(&mut |payload| {
            self.0.extend((payload.len() > INLINE_BYTES_MAX).then(|| PayloadRef::of(payload).sha256));
        });
    }

    /// Checks that each stored payload has the hash in its key, and occurs in the history.
    pub(super) fn check(&self, reader: &Reader<'_>, id: &str, run: u32, findings: &mut Findings) -> Result<()> {
        let (range, at) = (payloads::all(id, run), Scope::run(id, run));
        let scanned = reader.scan(&range, |key, row| {
            let sha256 = &key[range.from.len()..];
            let place = || format!("payload {}", hex::encode(sha256));
            if payloads::text(row).is_none_or(|text| Sha256::digest(text)[..] != *sha256) {
                findings.add(Rule::History, at, place(), "corrupt contents", "a text with this hash");
            } else if !self.0.contains(sha256) {
                findings.add(Rule::Fold, at, place(), "a payload that no event has", "no such row");
            }
            ControlFlow::Continue(())
        });
        scanned.map_err(of_storage)
    }
}

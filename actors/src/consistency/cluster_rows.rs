//! Checks that the metadata rows on which retention and timeouts depend are readable.

use orbit_raft::internal::GroupHandle;

use super::{Findings, Rule, Scope};
use crate::storage::{backup, clock};

pub(super) fn check(meta: &GroupHandle, findings: &mut Findings) {
    for (row, error) in
        [("clock record", clock::stored(meta).err()), ("restore record", meta.read(backup::restore).err())]
    {
        if let Some(error) = error {
            findings.add(Rule::Timers, Scope::SHARD, row, error.message, "a readable row");
        }
    }
}

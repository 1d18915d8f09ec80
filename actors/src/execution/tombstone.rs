//! Leaves a tombstone when a run with stable keys is removed, and reads it at the next start (decision 0327).

use std::collections::BTreeSet;

use orbit_raft::Write;
use workflow::internal::working::{Run, Tombstone};

use super::ExecutionActorState;
use super::loaded::LoadedRun;
use crate::error::{Code, Error, Result};
use crate::format;
use crate::storage::{ledger, tombstones};

/// The deletion of an execution examines this many of its last runs. Retention removes each run by itself.
const RUNS_MAX: u32 = 100;
/// It examines no further run once it has this many keys, which must fit into a log entry.
const KEYS_MAX: usize = 100_000;

impl LoadedRun {
    /// An occurrence from before tombstones lacks the flag.
    pub(super) fn has_stable_keys(&self) -> bool {
        self.notes.has_stable_keys || self.run.state().head.schedule_id.is_some()
    }
}

impl ExecutionActorState {
    pub(super) fn keeps_tombstones(&self) -> bool {
        self.context.formats.current() >= format::TOMBSTONES
    }

    /// The keys that a new execution with this stable seed must not use.
    pub(super) fn retired_keys(&self, seed: Option<u64>) -> Result<BTreeSet<u64>> {
        let Some(seed) = seed else { return Ok(BTreeSet::new()) };
        let tombstone = self.context.group.read(|reader| tombstones::read(reader, &self.id, seed))?;
        if tombstone.refuses_start {
            let message = format!(
                "execution {} has run and was deleted, but its work may still be in effect; to do that work again, \
                 start it with another id",
                self.id
            );
            return Err(Error::new(Code::ExecutionExists, message));
        }
        Ok(tombstone.retired_keys)
    }

    /// The writes for the removal of one older run, or else of the whole execution.
    pub(super) fn tombstone_writes(&self, older: Option<u32>) -> Result<Vec<Write>> {
        let Some(loaded) = self.loaded.as_ref().filter(|it| it.has_stable_keys() && self.keeps_tombstones()) else {
            return Ok(Vec::new());
        };
        let Some(seed) = loaded.run.key_seed() else { return Ok(Vec::new()) };
        let mut tombstone = Tombstone::default();
        if older.is_none() {
            let was_rerun = loaded.notes.successor.is_some() || loaded.notes.released_reruns > 0;
            tombstone = self.tombstone_of(&loaded.run, was_rerun)?;
            // The earlier tombstones expire first.
            tombstone.retired_keys.extend(loaded.run.retired_keys());
        }
        let earlier = older.map_or(loaded.number.saturating_sub(RUNS_MAX).max(1)..loaded.number, |run| run..run + 1);
        // A client can start no execution again that has had several runs, so their keys do not matter.
        for number in earlier.rev().filter(|_| !loaded.run.is_started_by_client()) {
            let run = self.read_older_run(number)?.filter(|_| tombstone.retired_keys.len() < KEYS_MAX);
            let Some(run) = run else { break };
            let run = run.with_key_seed(Some(seed)).with_retired_keys(loaded.run.retired_keys().clone());
            tombstone.merge(self.tombstone_of(&run, false)?);
        }
        Ok(tombstones::writes((&self.id, seed), older.unwrap_or(loaded.number), tombstone, self.context.group.now_ms()))
    }

    fn tombstone_of(&self, run: &Run, was_rerun: bool) -> Result<Tombstone> {
        let head = &run.state().head;
        let fold =
            self.context.group.read(|reader| ledger::fold(reader, (&self.id, head.run), head.seq, &mut |_| {}))?;
        Ok(run.tombstone(&run.ledger(fold, None), was_rerun))
    }
}

//! Finds executions whose decisions kill the process, for example by exhausting its memory (decision 0483).
//!
//! ```text
//!   in the journal at a start ──▶ suspect ──in the journal again, with the same kind of input──▶ culprit
//!                                    └──a decision on that kind of input ends──▶ cleared
//! ```
//!
//! The journal is a file that lists the decisions in progress, so after a crash it names those that were interrupted.
//! One crash proves nothing, because `kill -9` also interrupts decisions. The files are local to the node and hold no
//! execution data. If they are lost or cannot be written, the only effect is that a culprit gets more attempts.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use orbit_raft::internal::block_in_place;
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::settings::millis;

/// The file that lists decisions in progress. It is never synced, because the page cache survives a process crash.
const JOURNAL_FILE: &str = "decisions.journal";
const VERDICTS_FILE: &str = "set-aside.json";

/// Size of one journal slot. A slot holds the input kinds (1 byte, 0 if the slot is free), the length of the execution
/// id (2 bytes, big-endian) and the id.
const SLOT_BYTES: usize = 4_096;
const SUSPECTS_MAX: usize = 1_000;
/// Tolerance for comparing times: a file's timestamp may be rounded down, and a shard's clock may be ahead of this
/// node's.
const CLOCK_SLACK: Duration = Duration::from_secs(2);
/// Maximum time that a suspect execution waits for the decisions of other suspects.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);

/// A bit set of the kinds of input that a decision handles, such as timers or task results.
pub(crate) type InputKinds = u8;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Verdicts {
    /// The Orbit version that wrote the verdicts. Another version ignores them, because it may have fixed the cause.
    version: String,
    suspects: BTreeMap<String, InputKinds>,
    /// The culprits by execution id, each with the time of its last crash in ms since 1970.
    culprits: BTreeMap<String, u64>,
}

#[derive(Debug, Default)]
struct State {
    verdicts: Verdicts,
    free_slots: Vec<u64>,
    slots: u64,
}

/// The crash journal of a node. The default value has no files and records nothing.
#[derive(Debug)]
pub(crate) struct CrashJournal {
    /// The open journal file, and the path of the file that stores the suspects and culprits.
    files: Option<(File, PathBuf)>,
    state: Mutex<State>,
    /// Locked while the verdicts file is written.
    saving: Mutex<()>,
    /// Makes suspect executions run their decisions one at a time, so that a crash implicates only one.
    turn: Semaphore,
}

impl Default for CrashJournal {
    fn default() -> Self {
        Self { files: None, state: Mutex::default(), saving: Mutex::default(), turn: Semaphore::new(1) }
    }
}

impl CrashJournal {
    /// Updates the suspects and culprits from the decisions that the last process left unfinished, and starts an empty
    /// journal.
    pub(crate) fn open(data_dir: &Path) -> Self {
        Self::try_open(data_dir).unwrap_or_else(|error| {
            tracing::warn!(%error, "{JOURNAL_FILE} cannot be used; executions that crash this node are not detected");
            Self::default()
        })
    }

    fn try_open(data_dir: &Path) -> io::Result<Self> {
        let (journal_path, verdicts_path) = (data_dir.join(JOURNAL_FILE), data_dir.join(VERDICTS_FILE));
        let unfinished = fs::read(&journal_path).unwrap_or_default();
        let written = fs::metadata(&journal_path).and_then(|metadata| metadata.modified()).ok();
        let crashed_at =
            written.and_then(|time| time.duration_since(UNIX_EPOCH).ok()).unwrap_or_default() + CLOCK_SLACK;
        // The journal is emptied first, so that one crash is never counted twice.
        let journal = File::create(&journal_path)?;
        if !unfinished.is_empty() {
            journal.sync_all()?;
        }
        let version = env!("CARGO_PKG_VERSION");
        let stored = fs::read(&verdicts_path).ok().and_then(|json| serde_json::from_slice::<Verdicts>(&json).ok());
        let stored = stored.filter(|stored| stored.version == version);
        let before = stored.unwrap_or_else(|| Verdicts { version: version.to_owned(), ..Verdicts::default() });
        let verdicts = before.after_crash_in(unfinished.chunks(SLOT_BYTES).filter_map(decode), millis(crashed_at));
        let is_changed = verdicts != before;
        let opened = Self { files: Some((journal, verdicts_path)), ..Self::default() };
        opened.lock().verdicts = verdicts;
        if is_changed {
            opened.save();
        }
        // Report a verdict only after saving it, so that it holds even if the process is killed right away.
        for execution in opened.culprits().keys().filter(|id| !before.culprits.contains_key(*id)) {
            tracing::error!(execution, "the process died twice in a decision; the execution is set aside");
        }
        Ok(opened)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn save(&self) {
        let Some((_, path)) = &self.files else { return };
        let write = || {
            let _saving = self.saving.lock().unwrap_or_else(PoisonError::into_inner);
            let (json, partial) = (serde_json::to_vec(&self.lock().verdicts)?, path.with_extension("partial"));
            let mut file = File::create(&partial)?;
            file.write_all(&json)?;
            file.sync_all()?;
            fs::rename(partial, path)
        };
        if let Err(error) = block_in_place(write) {
            tracing::warn!(%error, "{VERDICTS_FILE} cannot be written");
        }
    }

    /// The executions whose decisions have crashed this node twice, each with the time of the second crash.
    pub(crate) fn culprits(&self) -> BTreeMap<String, u64> {
        self.lock().verdicts.culprits.clone()
    }

    /// Forgets a culprit whose execution has ended or no longer exists.
    pub(crate) fn release(&self, id: &str) {
        let was_culprit = self.lock().verdicts.culprits.remove(id).is_some();
        if was_culprit {
            self.save();
        }
    }

    pub(crate) fn is_suspect(&self, id: &str) -> bool {
        self.lock().verdicts.suspects.contains_key(id)
    }

    /// Waits until no other suspect execution is running a decision, but at most for [`TURN_TIMEOUT`].
    pub(crate) async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        tokio::time::timeout(TURN_TIMEOUT, self.turn.acquire()).await.ok()?.ok()
    }

    /// Records a decision in the journal until the returned entry is dropped. Both this call and the drop write to the
    /// file.
    pub(crate) fn record<'j>(&'j self, id: &'j str, kinds: InputKinds) -> Option<Entry<'j>> {
        let (journal, _) = self.files.as_ref()?;
        let length = u16::try_from(id.len()).ok().filter(|_| id.len() + 3 <= SLOT_BYTES)?;
        let offset = {
            let mut state = self.lock();
            let slot = state.free_slots.pop().unwrap_or(state.slots);
            state.slots = state.slots.max(slot + 1);
            slot * SLOT_BYTES as u64
        };
        // Ignore a write error: on a full disk, the decision goes unrecorded.
        let _ = journal.write_all_at(&[&[kinds][..], &length.to_be_bytes(), id.as_bytes()].concat(), offset);
        Some(Entry { journal: self, id, kinds, offset })
    }

    /// Empties the journal at shutdown, so that a decision that is still running is not blamed for a crash.
    pub(crate) fn close(&self) {
        if let Some((journal, _)) = &self.files {
            let _ = block_in_place(|| journal.set_len(0));
        }
    }
}

impl Verdicts {
    fn after_crash_in<'u>(&self, unfinished: impl Iterator<Item = (&'u str, InputKinds)>, at_ms: u64) -> Self {
        let mut after = self.clone();
        for (id, kinds) in unfinished {
            if self.suspects.get(id).is_some_and(|earlier| earlier & kinds != 0) {
                after.suspects.remove(id);
                after.culprits.insert(id.to_owned(), at_ms);
            } else {
                tracing::info!(execution = id, "the process ended during a decision of this execution");
                if after.suspects.len() >= SUSPECTS_MAX {
                    after.suspects.pop_first();
                }
                *after.suspects.entry(id.to_owned()).or_default() |= kinds;
            }
        }
        after
    }

    /// Clears the suspicion against an execution for these kinds of input, after a decision on them has ended. Returns
    /// true if anything changed.
    fn clear(&mut self, id: &str, kinds: InputKinds) -> bool {
        let Some(suspected) = self.suspects.get_mut(id).filter(|suspected| **suspected & kinds != 0) else {
            return false;
        };
        *suspected &= !kinds;
        if *suspected == 0 {
            self.suspects.remove(id);
        }
        true
    }
}

fn decode(slot: &[u8]) -> Option<(&str, InputKinds)> {
    let ([kinds, high, low], rest) = slot.split_first_chunk()?;
    let id = std::str::from_utf8(rest.get(..usize::from(u16::from_be_bytes([*high, *low])))?).ok()?;
    (*kinds != 0).then_some((id, *kinds))
}

/// A decision in progress.
#[derive(Debug)]
pub(crate) struct Entry<'j> {
    journal: &'j CrashJournal,
    id: &'j str,
    kinds: InputKinds,
    offset: u64,
}

impl Drop for Entry<'_> {
    fn drop(&mut self) {
        if let Some((file, _)) = &self.journal.files {
            // Overwrite the id too, because an erasure does not rewrite this file.
            let _ = file.write_all_at(&[0; SLOT_BYTES][..self.id.len() + 3], self.offset);
        }
        let is_changed = {
            let mut state = self.journal.lock();
            state.free_slots.push(self.offset / SLOT_BYTES as u64);
            state.verdicts.clear(self.id, self.kinds)
        };
        if is_changed {
            self.journal.save();
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TIMER: InputKinds = 1;
    const RESULT: InputKinds = 2;

    /// Simulates one process lifetime, which ends in a crash during the decisions in `unfinished`.
    fn run(dir: &Path, finished: &[(&str, InputKinds)], unfinished: &[(&str, InputKinds)]) -> Vec<String> {
        let journal = CrashJournal::open(dir);
        finished.iter().for_each(|(id, kinds)| drop(journal.record(id, *kinds)));
        unfinished.iter().for_each(|(id, kinds)| std::mem::forget(journal.record(id, *kinds)));
        journal.culprits().into_keys().collect()
    }

    #[test]
    fn second_crash_on_the_same_kind_of_input_marks_the_execution_as_culprit() {
        let dir = tempfile::tempdir().unwrap();
        run(dir.path(), &[], &[("poison", RESULT), ("bystander", RESULT), ("unlucky", TIMER)]);
        // A finished decision on another kind of input does not clear a suspect.
        let finished = [("poison", TIMER), ("bystander", RESULT)];
        assert!(
            run(dir.path(), &finished, &[("poison", RESULT), ("bystander", RESULT), ("unlucky", RESULT)]).is_empty()
        );
        assert_eq!(run(dir.path(), &[], &[]), ["poison"]);
        assert_eq!(run(dir.path(), &[], &[]), ["poison"]);
        CrashJournal::open(dir.path()).release("poison");
        assert!(run(dir.path(), &[], &[]).is_empty());
    }

    #[test]
    fn shutdown_during_a_decision_does_not_count_as_a_crash() {
        let dir = tempfile::tempdir().unwrap();
        let journal = CrashJournal::open(dir.path());
        std::mem::forget(journal.record("slow", TIMER));
        journal.close();
        assert!(!CrashJournal::open(dir.path()).is_suspect("slow"));
    }

    #[test]
    fn verdicts_of_another_version_or_in_a_damaged_file_are_ignored() {
        let dir = tempfile::tempdir().unwrap();
        for json in [r#"{"version": "0.0.1", "suspects": {}, "culprits": {"a": 1}}"#, "{"] {
            fs::write(dir.path().join(VERDICTS_FILE), json).unwrap();
            assert!(run(dir.path(), &[], &[]).is_empty());
        }
    }

    proptest! {
        #[test]
        fn arbitrary_journal_slot_is_decoded_exactly_or_rejected(slot in prop::collection::vec(0..4_u8, 0..12)) {
            if let Some((id, kinds)) = decode(&slot) {
                let length = u16::try_from(id.len()).unwrap().to_be_bytes();
                let encoded = [&[kinds][..], &length, id.as_bytes()].concat();
                prop_assert!(kinds != 0 && slot.starts_with(&encoded));
            }
        }
    }
}

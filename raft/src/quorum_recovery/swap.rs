//! Replaces a node's data with the staged copy.
//!
//! The swap is committed when the old `IDENTITY` file is moved out, and complete when the new one is moved in. In
//! between, the node refuses to start and the swap can be resumed.

use std::fs;
use std::path::{Path, PathBuf};

use crate::identity::directory::move_entry;
use crate::identity::staging::{RECOVERY, before_recovery, interrupted_swap};
use crate::identity::{Error, Identity};

pub(super) fn begin(data_dir: &Path, new: &Identity) -> Result<(), Error> {
    move_entry("IDENTITY", data_dir, &before_recovery(data_dir, new))
}

pub(super) fn finish(data_dir: &Path, new: &Identity) -> Result<PathBuf, Error> {
    let staging = data_dir.join(RECOVERY);
    let backup = before_recovery(data_dir, new);
    for name in ["STARTS", "STALE"] {
        move_entry(name, data_dir, &backup)?;
    }
    for name in ["log", "state"] {
        if staging.join(name).try_exists().map_err(|source| Error::Io { path: staging.clone(), source })? {
            move_entry(name, data_dir, &backup)?;
            move_entry(name, &staging, data_dir)?;
        }
    }
    move_entry("IDENTITY", &staging, data_dir)?;
    fs::remove_dir_all(&staging).map_err(|source| Error::Io { path: staging, source })?;
    Ok(backup)
}

/// Completes a recovery that was interrupted after it had been confirmed. Returns the directory that keeps the old
/// data, or `None` if there was no such recovery.
///
/// # Errors
/// A file cannot be read or moved.
pub fn finish_interrupted(data_dir: &Path) -> Result<Option<PathBuf>, Error> {
    interrupted_swap(data_dir)?.map(|new| finish(data_dir, &new)).transpose()
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::identity::Storage;
    use crate::quorum_recovery::StagedCopy;
    use crate::types::NodeId;

    #[test]
    fn a_swap_can_be_completed_after_an_interruption_at_any_step() {
        let old = Identity { cluster: Uuid::from_u128(1), node: NodeId(2), incarnation: Uuid::from_u128(2) };
        let new = Identity { cluster: Uuid::from_u128(3), ..old };
        for moves_done in 0..=4 {
            let dir = tempfile::tempdir().unwrap();
            let data = dir.path();
            drop(Storage::create(data, old).unwrap());
            let copy = StagedCopy::create(data, new.cluster).unwrap();
            assert_eq!(finish_interrupted(data).unwrap(), None, "it is not confirmed yet");
            let staging = copy.path();
            let backup = before_recovery(data, &new);
            begin(data, &new).unwrap();
            drop(copy);
            let moves = ["log", "state"].into_iter().flat_map(|name| [(name, data, &*backup), (name, &*staging, data)]);
            moves.take(moves_done).for_each(|(name, from, to)| move_entry(name, from, to).unwrap());

            let refusal = Storage::open(data, None).unwrap_err().to_string();
            assert!(refusal.contains("delete nothing, and run `orbit cluster recover` on it again"), "{refusal}");
            assert_eq!(finish_interrupted(data).unwrap(), Some(backup.clone()));
            assert_eq!(Storage::open(data, None).unwrap().identity, new);
            assert_eq!(Storage::open(&backup, None).unwrap().identity, old);
            assert!(!staging.exists());
        }
    }
}

//! Replaces the data of several survivors, all or none, by two-phase commit.
//!
//! A directory is *prepared* once its copy has the file `PREPARED`, which lists the node ids of all survivors. It can
//! then be neither started nor recovered alone. The swaps begin when all are prepared. After a crash, the recovery is
//! therefore completed if every survivor is prepared or swapped, and is abandoned otherwise.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::{StagedCopy, swap};
use crate::btree;
use crate::identity::directory::write_synced;
use crate::identity::staging::{RECOVERY, before_recovery, prepared_marker, prepared_recovery};
use crate::identity::{Error, interrupted_recovery, read_identity};
use crate::types::NodeId;

fn list(nodes: impl Iterator<Item = NodeId>) -> String {
    let nodes: BTreeSet<_> = btree::collect(nodes);
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}

fn sync_dir(path: &Path) -> Result<(), Error> {
    File::open(path).and_then(|dir| dir.sync_all()).map_err(|source| Error::Io { path: path.to_owned(), source })
}

fn prepare(data_dir: &Path, nodes: &str) -> Result<(), Error> {
    sync_dir(data_dir)?;
    write_synced(&prepared_marker(data_dir), nodes.as_bytes())
}

/// Like [`StagedCopy::commit`], for all survivors.
///
/// # Errors
/// A file cannot be written or moved. [`finish_all_interrupted`] continues from there.
#[doc(hidden)]
pub fn commit_all(copies: Vec<StagedCopy>) -> Result<Vec<PathBuf>, Error> {
    if copies.len() > 1 {
        let nodes = list(copies.iter().map(StagedCopy::node));
        copies.iter().try_for_each(|copy| prepare(&copy.data_dir, &nodes))?;
    }
    copies.into_iter().map(StagedCopy::commit).collect()
}

/// Completes or abandons an interrupted recovery. Returns the directories that keep the old data, or none if no
/// recovery was completed.
///
/// # Errors
/// The directories are not those of the interrupted recovery, or a file cannot be read or moved.
#[doc(hidden)]
pub fn finish_all_interrupted(data_dirs: &[PathBuf]) -> Result<Vec<PathBuf>, Error> {
    let states = data_dirs.iter().map(|dir| prepared_recovery(dir)).collect::<Result<Vec<_>, _>>()?;
    let Some((first, (new, nodes))) = data_dirs.iter().zip(&states).find_map(|(dir, it)| Some((dir, it.as_ref()?)))
    else {
        let [only] = data_dirs else { return Ok(Vec::new()) };
        return Ok(swap::finish_interrupted(only)?.into_iter().collect());
    };
    let mut identities = Vec::new();
    for (dir, state) in data_dirs.iter().zip(&states) {
        identities.extend(if let Some((new, _)) = state { Some(*new) } else { read_identity(dir)? });
    }
    let is_committed = identities.iter().all(|identity| identity.cluster == new.cluster);
    let given = list(identities.iter().map(|identity| identity.node));
    if given != *nodes || nodes.split(',').count() != data_dirs.len() || !(is_committed || is_unswapped(data_dirs)?) {
        return Err(interrupted_recovery(first, Some(nodes)));
    }
    for (dir, _) in data_dirs.iter().zip(&states).filter(|(_, state)| state.is_some()) {
        if is_committed {
            swap::begin(dir, new)?;
            swap::finish(dir, new)?;
        } else {
            fs::remove_file(prepared_marker(dir)).map_err(|source| Error::Io { path: prepared_marker(dir), source })?;
            sync_dir(&dir.join(RECOVERY))?;
        }
    }
    Ok(data_dirs.iter().filter(|_| is_committed).map(|dir| before_recovery(dir, new)).collect())
}

/// True if all directories still belong to one cluster. This keeps a mistyped path from abandoning a recovery.
fn is_unswapped(data_dirs: &[PathBuf]) -> Result<bool, Error> {
    let clusters = data_dirs.iter().map(|dir| Ok(read_identity(dir)?.map(|identity| identity.cluster)));
    Ok(btree::try_collect::<BTreeSet<_>, _, Error>(clusters)?.len() == 1)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::identity::{Identity, Storage};

    #[test]
    fn crash_at_any_step_leaves_all_directories_old_or_all_new() {
        let (old, new) = (Uuid::from_u128(1), Uuid::from_u128(2));
        let identity = |cluster, node| Identity { cluster, node: NodeId(node), incarnation: Uuid::from_u128(3) };
        for steps_done in 1..=5 {
            let root = tempfile::tempdir().unwrap();
            let [a, b, foreign] = [("a", old, 2), ("b", old, 4), ("c", Uuid::max(), 4)].map(|(name, cluster, node)| {
                drop(Storage::create(&root.path().join(name), identity(cluster, node)).unwrap());
                root.path().join(name)
            });
            let dirs = [a, b];
            let copies = dirs.each_ref().map(|dir| StagedCopy::create(dir, new).unwrap());
            dirs.iter().take(steps_done).for_each(|dir| prepare(dir, "2, 4").unwrap());
            drop(copies);
            for step in 2..steps_done {
                let (dir, new) = (&dirs[step / 4], &identity(new, 0));
                if step % 2 == 0 { swap::begin(dir, new) } else { swap::finish(dir, new).map(drop) }.unwrap();
            }

            let pending = &dirs[steps_done / 4];
            for refusal in [
                Storage::open(pending, None).unwrap_err(),
                finish_all_interrupted(std::slice::from_ref(pending)).unwrap_err(),
                finish_all_interrupted(&[pending.clone(), foreign]).unwrap_err(),
            ] {
                assert!(refusal.to_string().ends_with("the directories of nodes 2, 4"), "{refusal}");
            }
            let kept = finish_all_interrupted(&dirs).unwrap();
            let cluster = |dir: &PathBuf| Storage::open(dir, None).unwrap().identity.cluster;
            let (expected, backups) = if steps_done < 2 { (old, 0) } else { (new, 2) };
            assert_eq!(dirs.each_ref().map(cluster), [expected; 2], "after {steps_done} steps");
            assert_eq!(kept.iter().map(cluster).collect::<Vec<_>>(), vec![old; backups]);
        }
    }
}

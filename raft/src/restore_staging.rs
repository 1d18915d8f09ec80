//! Builds the data of a restored node in a staging subdirectory, then moves it into the node's empty data directory.
//!
//! ```text
//!   restoring/  is incomplete. The node counts as empty, and the directory is deleted.
//!   restored/   is complete. Opening the node moves its contents up, with `IDENTITY` last.
//! ```

use std::fs::{self, File};
use std::path::Path;

use crate::disk::StorageOptions;
use crate::identity::directory::is_empty;
use crate::identity::staging::{RESTORED, RESTORING};
use crate::identity::{Error, Identity, Storage, read_identity};

pub use crate::identity::staging::discard_restore as discard;

/// Creates empty databases for a restore. Discards any databases left by an interrupted restore.
pub fn begin(data_dir: &Path, identity: Identity) -> Result<Storage, Error> {
    if let Some(found) = read_identity(data_dir)? {
        return Err(Error::Exists { path: data_dir.to_owned(), found });
    }
    discard(data_dir)?;
    StorageOptions::default().create(&data_dir.join(RESTORING), identity)
}

/// True if a node would start without data in this directory.
pub fn is_unused(data_dir: &Path) -> Result<bool, Error> {
    is_empty(data_dir)
}

/// Marks the restore as complete. Its databases must be synced and closed.
pub fn commit(data_dir: &Path) -> Result<(), Error> {
    let renamed = fs::rename(data_dir.join(RESTORING), data_dir.join(RESTORED));
    let synced = renamed.and_then(|()| File::open(data_dir)?.sync_all());
    synced.map_err(|source| Error::Io { path: data_dir.to_owned(), source })
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::identity::directory::move_entry;
    use crate::types::NodeId;

    #[test]
    fn interrupted_restore_is_discarded_if_uncommitted_and_completed_if_committed() {
        let identity = Identity { cluster: Uuid::from_u128(1), node: NodeId(1), incarnation: Uuid::from_u128(2) };
        for moved in 0..=3 {
            let dir = tempfile::tempdir().unwrap();
            let dir = dir.path();
            drop(begin(dir, Identity { node: NodeId(9), ..identity }).unwrap());
            assert!(matches!(Storage::open(dir, None), Err(Error::Missing { .. })));

            drop(begin(dir, identity).unwrap());
            commit(dir).unwrap();
            for name in &["log", "state", "IDENTITY"][..moved] {
                move_entry(name, &dir.join(RESTORED), dir).unwrap();
            }
            assert_eq!(Storage::open(dir, None).unwrap().identity, identity);
            assert!(matches!(begin(dir, identity), Err(Error::Exists { .. })));
        }
    }
}

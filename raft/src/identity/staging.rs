//! Data that a restore or a quorum recovery has staged in a data directory. Opening a node must take it into account.
//!
//! ```text
//!   restoring/           an incomplete restore
//!   restored/            a complete restore, whose contents must move up
//!   recovery/            the changed copy of a quorum recovery
//!   before-recovery-*/   the data that a recovery replaced
//! ```

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::directory::{move_entry, read_if_there};
use super::{Error, Identity, read_identity};

pub(crate) const RESTORING: &str = "restoring";
pub(crate) const RESTORED: &str = "restored";
pub(crate) const RECOVERY: &str = "recovery";

/// Deletes an incomplete restore, if there is one.
pub fn discard_restore(data_dir: &Path) -> Result<(), Error> {
    let path = data_dir.join(RESTORING);
    match fs::remove_dir_all(&path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(Error::Io { path, source }),
        _ => Ok(()),
    }
}

/// Moves a complete restore into the data directory, or continues an interrupted move.
pub(crate) fn install_restore(data_dir: &Path) -> Result<(), Error> {
    let path = data_dir.join(RESTORED);
    if !path.join("IDENTITY").exists() || data_dir.join("IDENTITY").exists() {
        return Ok(());
    }
    ["log", "state", "IDENTITY"].into_iter().try_for_each(|name| move_entry(name, &path, data_dir))?;
    fs::remove_dir_all(&path).map_err(|source| Error::Io { path, source })
}

/// The directory that keeps the old data. Each recovery has its own directory.
pub(crate) fn before_recovery(data_dir: &Path, new: &Identity) -> PathBuf {
    data_dir.join(format!("before-recovery-{}", new.cluster))
}

/// The file that marks a copy as prepared for a two-phase commit.
pub(crate) fn prepared_marker(data_dir: &Path) -> PathBuf {
    data_dir.join(RECOVERY).join("PREPARED")
}

/// The new identity and the list of survivors, if the directory is prepared and its swap is not complete.
pub(crate) fn prepared_recovery(data_dir: &Path) -> Result<Option<(Identity, String)>, Error> {
    let staging = data_dir.join(RECOVERY);
    if !staging.is_dir() {
        return Ok(None);
    }
    let Some(nodes) = read_if_there(&prepared_marker(data_dir))? else { return Ok(None) };
    Ok(read_identity(&staging)?.map(|new| (new, nodes)))
}

/// Returns the new identity if a swap has begun but is not complete.
pub(crate) fn interrupted_swap(data_dir: &Path) -> Result<Option<Identity>, Error> {
    let staging = data_dir.join(RECOVERY);
    if read_identity(data_dir)?.is_some() || !staging.is_dir() {
        return Ok(None);
    }
    Ok(read_identity(&staging)?.filter(|new| before_recovery(data_dir, new).join("IDENTITY").exists()))
}

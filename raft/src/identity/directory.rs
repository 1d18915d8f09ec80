//! File operations in a data directory.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use super::{Error, staging};

/// Creates a data directory that other users cannot read. An existing directory keeps its mode.
pub fn create_data_dir(path: &std::path::Path) -> std::io::Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    std::fs::DirBuilder::new().recursive(true).mode(0o750).create(path)
}

pub(crate) fn read_if_there(path: &Path) -> Result<Option<String>, Error> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(Error::Io { path: path.to_owned(), source }),
    }
}

/// Names that an otherwise empty directory may contain. The file system creates `lost+found`, and a node that is
/// waiting to join a cluster writes the others.
const IGNORED_ENTRIES: [&str; 6] =
    ["lost+found", "addresses.json", "addresses.json.new", "joining.json", "joining.json.new", staging::RESTORING];

pub(crate) fn is_empty(path: &Path) -> Result<bool, Error> {
    match fs::read_dir(path) {
        Ok(entries) => Ok(entries.flatten().all(|entry| IGNORED_ENTRIES.iter().any(|name| entry.file_name() == *name))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(source) => Err(Error::Io { path: path.to_owned(), source }),
    }
}

/// Writes a file atomically and durably.
pub(crate) fn write_synced(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    let write = || {
        let new = path.with_extension("new");
        let mut file = File::create(&new)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&new, path)?;
        match path.parent() {
            Some(parent) => File::open(parent)?.sync_all(),
            None => Ok(()),
        }
    };
    write().map_err(|source| Error::Io { path: path.to_owned(), source })
}

/// Durably moves the file or directory `name` from `from` to `to`. Does nothing if it has already been moved.
pub(crate) fn move_entry(name: &str, from: &Path, to: &Path) -> Result<(), Error> {
    let run = || -> io::Result<()> {
        if from.join(name).try_exists()? {
            fs::create_dir_all(to)?;
            fs::rename(from.join(name), to.join(name))?;
            File::open(to)?.sync_all()?;
            File::open(from)?.sync_all()?;
        }
        Ok(())
    };
    run().map_err(|source| Error::Io { path: from.join(name), source })
}

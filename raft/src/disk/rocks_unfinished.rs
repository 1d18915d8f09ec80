//! Deletes the blob files that a crash has left unfinished.
//!
//! RocksDB never deletes a blob file without a footer, because it may still be writing it. Such a file would keep its
//! space and its rows for ever, and no erasure could end.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rocksdb::DB;

const FOOTER_BYTES: u64 = 32;
/// The first four bytes of a footer.
const MAGIC: [u8; 4] = 0x0024_8f37_u32.to_le_bytes();

/// The blob files without a footer, and their numbers.
pub(super) struct UnfinishedBlobs(Vec<(PathBuf, u64)>);

impl UnfinishedBlobs {
    /// Call it before the database is opened, because a compaction may then begin further files.
    pub(super) fn find(dir: &Path) -> Self {
        let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
        let numbered = paths.filter_map(|path| {
            let number = path.file_name()?.to_str()?.strip_suffix(".blob")?.parse().ok()?;
            Some((path, number))
        });
        Self(numbered.filter(|(path, _)| matches!(has_footer(path), Ok(false))).collect())
    }

    /// Keeps any file to which the database refers, because that one is damaged, and not a leftover.
    pub(super) fn delete(self, db: &DB) -> io::Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        let Some(live) = db.property_value("rocksdb.sstables").map_err(io::Error::other)? else { return Ok(()) };
        let unused = self.0.iter().filter(|(_, number)| !live.contains(&format!("blob_file_number: {number} ")));
        unused.filter(|(path, _)| path.exists()).try_for_each(|(path, _)| fs::remove_file(path))
    }
}

fn has_footer(path: &Path) -> io::Result<bool> {
    let file = File::open(path)?;
    let Some(offset) = file.metadata()?.len().checked_sub(FOOTER_BYTES) else { return Ok(false) };
    let mut start = [0; MAGIC.len()];
    file.read_exact_at(&mut start, offset)?;
    Ok(start == MAGIC)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;
    use crate::disk::{Disk, RocksDisk, RocksRole, View};

    /// A closed database, and its only blob file.
    fn with_one_blob() -> (tempfile::TempDir, PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
        disk.db().put("live", [7; 200]).unwrap();
        disk.db().flush().unwrap();
        let mut paths = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path());
        let blob = paths.find(|path| path.extension().is_some_and(|it| it == "blob")).unwrap();
        (dir, blob)
    }

    #[test]
    fn erasure_ends_after_a_crash_during_a_flush() {
        let (dir, blob) = with_one_blob();
        let whole = fs::read(&blob).unwrap();
        let leftovers = [("000900.blob", 0), ("000901.blob", whole.len() - 1)].map(|(name, bytes)| {
            fs::write(dir.path().join(name), &whole[..bytes]).unwrap();
            dir.path().join(name)
        });
        let disk = RocksDisk::open(dir.path(), RocksRole::Log).unwrap();
        assert!(has_footer(&blob).unwrap() && !leftovers.iter().any(|path| path.exists()));
        let (_running, stop) = mpsc::channel();
        disk.erase_deleted(u64::MAX, &stop).unwrap();
        assert_eq!(disk.get(b"live").unwrap().unwrap(), vec![7; 200]);
    }

    #[test]
    fn live_file_with_a_damaged_footer_is_kept() {
        let (dir, blob) = with_one_blob();
        let disk = RocksDisk::open(dir.path(), RocksRole::Log).unwrap();
        let file = File::options().write(true).open(&blob).unwrap();
        file.write_all_at(&[0; 4], file.metadata().unwrap().len() - FOOTER_BYTES).unwrap();
        let found = UnfinishedBlobs::find(dir.path());
        assert_eq!(found.0.len(), 1);
        found.delete(disk.db()).unwrap();
        assert!(blob.exists());
    }
}

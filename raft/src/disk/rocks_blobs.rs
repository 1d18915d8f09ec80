//! Garbage collection of blob files.
//!
//! A blob file is deleted once none of its values is live. That is the usual case, because log entries and payloads are
//! deleted roughly in the order of their writes. But one entry of an idle group, or one long execution, keeps its whole
//! file. RocksDB can move such values during compactions, but then rewrites the oldest files even if they hold no
//! garbage. Its collector is therefore enabled only while there is much garbage.

use std::sync::{Mutex, PoisonError};

use rocksdb::DB;

/// Less garbage than this is left alone.
const GARBAGE_BYTES_MIN: u64 = 64 << 20;

#[derive(Debug, Default)]
pub(super) struct BlobCollector {
    is_enabled: Mutex<bool>,
}

impl BlobCollector {
    /// Enables the collector while over a third of the bytes in blob files are garbage. A change writes a file.
    pub(super) fn adjust(&self, db: &DB) {
        let property = |name| db.property_int_value(name).ok().flatten().unwrap_or(0);
        let mut is_enabled = self.is_enabled.lock().unwrap_or_else(PoisonError::into_inner);
        let garbage = property("rocksdb.live-blob-file-garbage-size");
        let is_needed = garbage > GARBAGE_BYTES_MIN.max(property("rocksdb.live-blob-file-size") / 3);
        if is_needed == *is_enabled {
            return;
        }
        // The threshold starts compactions that only collect garbage.
        let enable = ("enable_blob_garbage_collection", if is_needed { "true" } else { "false" });
        match db.set_options(&[enable, ("blob_garbage_collection_force_threshold", "0.5")]) {
            Ok(()) => *is_enabled = is_needed,
            Err(error) => tracing::warn!(%error, "failed to configure the garbage collection of blob files"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::{Path, PathBuf};

    use rocksdb::{BottommostLevelCompaction, CompactOptions};

    use crate::disk::{Batch, Disk, Error, KeyRange, RocksDisk, RocksRole, View};

    /// Writes a small row `[0, number]` and a row `[1, number]` of 8 MiB to one blob file, and compacts everything.
    fn write_file(disk: &RocksDisk, number: u8) {
        let mut batch = Batch::default();
        batch.put(vec![0, number], vec![number; 1_000]);
        batch.put(vec![1, number], vec![number; 8 << 20]);
        disk.write(batch).unwrap();
        compact(disk);
    }

    fn compact(disk: &RocksDisk) {
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
        disk.db().compact_range_opt(None::<&[u8]>, None::<&[u8]>, &options);
    }

    fn blob_files(dir: &Path) -> BTreeSet<PathBuf> {
        let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        paths.filter(|path| path.extension().is_some_and(|kind| kind == "blob")).collect()
    }

    #[test]
    fn blob_files_are_rewritten_only_if_they_hold_much_garbage() {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
        let mut written = BTreeSet::new();
        for number in 0..10 {
            write_file(&disk, number);
            written.extend(blob_files(dir.path()));
        }
        assert_eq!(written.len(), 10);

        let mut batch = Batch::default();
        batch.delete_range(KeyRange::prefix(&[1]));
        disk.write(batch).unwrap();
        compact(&disk);
        let garbage_mib =
            || disk.db().property_int_value("rocksdb.live-blob-file-garbage-size").unwrap().unwrap() >> 20;
        assert_eq!(garbage_mib(), 80, "each small row keeps its file");
        (10..12).for_each(|number| write_file(&disk, number));
        assert!(garbage_mib() <= 64, "{} MiB", garbage_mib());
        (0..12).for_each(|number| assert_eq!(disk.get(&[0, number]).unwrap().unwrap(), vec![number; 1_000]));
    }

    #[test]
    fn damaged_blob_file_is_reported_when_it_is_read() {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
        write_file(&disk, 1);
        let path = blob_files(dir.path()).pop_first().unwrap();
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[500] ^= 1;
        std::fs::write(path, bytes).unwrap();
        assert!(matches!(disk.get(&[0, 1]), Err(Error::Damaged { .. })));
    }
}

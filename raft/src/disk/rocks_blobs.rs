//! Reclaims the space of deleted values in blob files.
//!
//! A value becomes garbage when a compaction drops its key. RocksDB schedules compactions by the size of table files
//! alone, so a few deletions could hold gigabytes for days. If the state consists mostly of blob files, its table files
//! are therefore compacted by age as well.
//!
//! A blob file is deleted once all its values are garbage, so one log entry of an idle group, or one long execution,
//! keeps a whole file alive. RocksDB's garbage collector moves such live values, but it rewrites the oldest files even
//! if they hold no garbage. The collector is therefore enabled only while the garbage exceeds a threshold. The values
//! of a deleted replica are spread over all files, so a deletion starts a *sweep*, which lowers that threshold for a
//! limited time.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::{RocksDisk, RocksRole};

/// Minimum age at which a table file is compacted, in seconds.
pub(super) const AGE_SECONDS_MIN: u64 = 60;
/// RocksDB's default for that age.
const AGE_SECONDS_DEFAULT: u64 = 30 * 24 * 3_600;
/// Less space than this is not worth reclaiming.
const BYTES_MIN: u64 = 64 << 20;
/// Maximum number of blob files that one compaction rewrites. This bounds the free space that it needs.
const COLLECTED_FILES_MAX: f64 = 16.0;
/// Less space than this is not worth a sweep.
const SWEEP_BYTES_MIN: u64 = 1 << 20;
/// Number of runs that a sweep lasts, in addition to one per blob file.
const SWEEP_RUNS_MIN: u64 = 20;

#[derive(Debug, Default)]
pub(super) struct BlobReclaimer {
    /// True if the options differ from those that the database was opened with.
    is_active: AtomicBool,
    sweep_runs_left: AtomicU64,
    /// Held by whoever controls the options of the garbage collector.
    options: Mutex<()>,
}

impl BlobReclaimer {
    /// Leaves the options to the holder of the guard. The next run afterwards sets them again.
    pub(super) fn suspend(&self) -> MutexGuard<'_, ()> {
        let guard = self.options.lock().unwrap_or_else(PoisonError::into_inner);
        self.is_active.store(true, Ordering::Relaxed);
        guard
    }

    pub(super) fn begin_sweep(&self, disk: &RocksDisk) {
        let files = disk.db().property_int_value("rocksdb.num-blob-files").ok().flatten().unwrap_or_default();
        self.sweep_runs_left.store(SWEEP_RUNS_MIN + files, Ordering::Relaxed);
    }

    /// Sets the compaction options. That also makes an idle database start the compactions that are due.
    pub(super) fn run(&self, disk: &RocksDisk, age_seconds_min: u64) -> Result<(), rocksdb::Error> {
        let Ok(_options) = self.options.try_lock() else { return Ok(()) };
        let property = |name| disk.db().property_int_value(name).map(Option::unwrap_or_default);
        let (blobs, tables) = (property("rocksdb.live-blob-file-size")?, property("rocksdb.live-sst-files-size")?);
        let compacts = disk.role() == RocksRole::State && blobs > tables.max(BYTES_MIN);
        let garbage = property("rocksdb.live-blob-file-garbage-size")?;
        let sweeps = self.sweep_runs_left.load(Ordering::Relaxed) > 0;
        self.sweep_runs_left.fetch_sub(u64::from(sweeps), Ordering::Relaxed);
        let collects = garbage > if sweeps { SWEEP_BYTES_MIN.max(blobs / 20) } else { BYTES_MIN.max(blobs / 3) };
        let was_active = self.is_active.swap(compacts || collects, Ordering::Relaxed);
        if !(was_active || compacts || collects) {
            return Ok(());
        }
        if compacts {
            disk.db().flush()?;
        }
        // At this age, the compactions rewrite about 1 MiB of table files per second.
        let age = age_seconds_min.max(tables >> 20);
        let cutoff_max = if sweeps { 1.0 } else { 0.5 };
        let cutoff = (COLLECTED_FILES_MAX / property("rocksdb.num-blob-files")?.max(1) as f64).min(cutoff_max);
        disk.set_options(&[
            ("ttl", &if compacts { age } else { AGE_SECONDS_DEFAULT }.to_string()),
            // Unlike `ttl`, this includes the files of the last level.
            ("periodic_compaction_seconds", &if collects { age } else { 0 }.to_string()),
            ("enable_blob_garbage_collection", &collects.to_string()),
            ("blob_garbage_collection_age_cutoff", &cutoff.to_string()),
        ])
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::{Path, PathBuf};

    use rocksdb::{BottommostLevelCompaction, CompactOptions};

    use super::{BYTES_MIN, BlobReclaimer};
    use crate::disk::{Batch, Disk, Error, KeyRange, RocksDisk, RocksRole, StateDisk, View};

    /// Writes a small row `[0, number]` and a row `[1, number]` of 8 MiB to one blob file, and compacts everything.
    fn write_file(disk: &RocksDisk, number: u8) {
        disk.db().set_options(&[("blob_compression_type", "kNoCompression")]).unwrap();
        let mut batch = Batch::default();
        batch.put(vec![0, number], vec![number; 20_000]);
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
    fn compactions_do_not_rewrite_live_blob_files() {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
        (0..10).for_each(|number| write_file(&disk, number));
        let written = blob_files(dir.path());
        disk.reclaim_space();
        compact(&disk);
        assert_eq!((written.len(), blob_files(dir.path())), (10, written));
    }

    #[test]
    fn idle_store_reclaims_deleted_values_that_share_files_with_live_ones() {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
        (0..16).for_each(|number| write_file(&disk, number));
        // The four oldest files stay live, and each other file keeps its small row.
        let mut batch = Batch::default();
        batch.delete_range(KeyRange { from: vec![1, 4], to: vec![2] });
        disk.write_replayable(batch).unwrap();
        let reclaimer = BlobReclaimer::default();
        // RocksDB reads the system clock and has no event for the end of a compaction, so poll.
        let is_reclaimed = (0..1_200).any(|_| {
            reclaimer.run(&disk, 1).unwrap();
            std::thread::park_timeout(std::time::Duration::from_millis(100));
            disk.db().property_int_value("rocksdb.live-blob-file-size").unwrap() < Some((33 << 20) + BYTES_MIN)
        });
        assert!(is_reclaimed);
        (0..16).for_each(|number| assert_eq!(disk.get(&[0, number]).unwrap().unwrap(), vec![number; 20_000]));
    }

    #[test]
    fn sweep_reclaims_a_small_deleted_range_that_shares_its_blob_file() {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
        write_file(&disk, 1);
        let (range, mut batch, reclaimer) = (KeyRange::prefix(&[1]), Batch::default(), BlobReclaimer::default());
        batch.delete_range(range.clone());
        disk.write(batch).unwrap();
        disk.clone().reclaim_range(&range);
        reclaimer.begin_sweep(&disk);
        let is_reclaimed = (0..60).any(|_| {
            reclaimer.run(&disk, 1).unwrap();
            std::thread::park_timeout(std::time::Duration::from_millis(500));
            blob_files(dir.path()).iter().all(|path| path.metadata().is_ok_and(|file| file.len() < 1 << 20))
        });
        assert!(is_reclaimed);
        assert_eq!(disk.get(&[0, 1]).unwrap().unwrap(), vec![1; 20_000]);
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

//! Removes deleted rows from all files of a database, while it stays in use.
//!
//! ```text
//!   flush ──▶ older snapshots end ──▶ compact the tables ──▶ rewrite the blob files ──▶ replace the manifest
//! ```
//!
//! The tables come first, because the garbage collector copies a deleted value until its key has met the tombstone.
//! The bindings hide the result of a compaction, so each step checks that the old files are gone.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use rocksdb::BottommostLevelCompaction;
use tokio::time::Instant;

use super::rocks_compaction::compact;
use super::rocks_options::COMPACTION_BYTES_MAX;
use super::{KeyRange, RocksDisk};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Approximate size of the files that one compaction rewrites.
const STEP_BYTES: u64 = 128 << 20;
/// The pause after a compaction, as a multiple of its duration.
const PAUSE_FACTOR: u32 = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time limit for readers to release old rows and files.
const READER_TIMEOUT: Duration = Duration::from_mins(10);
/// Number of times that blob files are collected before the erasure gives up on them.
const BLOB_ATTEMPTS: u64 = 5;
/// The bounds of a compaction end before any id or attribute, because RocksDB writes them to its info log.
const BOUND_BYTES: usize = 7;
/// A key prefix above all rows.
const UNUSED_PREFIX: [u8; 4] = [0xff, 0xff, 0xff, 0xfe];
const PADDING_BYTES: usize = 256 << 10;
const PADDINGS_MAX: usize = 200;

pub(super) struct Erasure<'a> {
    pub(super) disk: &'a RocksDisk,
    pub(super) stop: &'a Receiver<()>,
}

impl Erasure<'_> {
    pub(super) fn run(&self, available_bytes: u64) -> Result<()> {
        // New rows are spread over all keys. This limit cuts their tables into narrow ones. Otherwise the compaction
        // of one range would take a wide table down, and rewrite all that it overlaps.
        self.limit_compactions(STEP_BYTES / 2)?;
        let result = self.erase(available_bytes);
        result.and(self.limit_compactions(COMPACTION_BYTES_MAX))
    }

    fn limit_compactions(&self, bytes: u64) -> Result<()> {
        Ok(self.disk.set_options(&[("max_compaction_bytes", &bytes.to_string())])?)
    }

    fn erase(&self, available_bytes: u64) -> Result<()> {
        let db = self.disk.db();
        let tables = self.property("rocksdb.live-sst-files-size")?;
        // Each round of blob files rewrites all tables, so a round is at least as large as they are.
        let round_bytes = tables.max(STEP_BYTES);
        let blobs = self.property("rocksdb.live-blob-file-size")?;
        let needed = 2 * (tables.min(4 * STEP_BYTES) + blobs.min(round_bytes) + STEP_BYTES);
        if available_bytes < needed {
            let (needed, free) = (needed >> 20, available_bytes >> 20);
            return Err(format!("the compaction needs {needed} MiB, and {free} MiB are free; enlarge the disk").into());
        }
        let (errors, mut old) = (self.property("rocksdb.background-errors")?, files(db.path(), "log")?);
        let sequence = db.latest_sequence_number();
        self.flush_tombstone(UNUSED_PREFIX.len())?;
        // The property is 0 if there is no snapshot.
        self.await_readers(|| Ok(!(1..sequence).contains(&self.property("rocksdb.oldest-snapshot-sequence")?)))?;
        old.extend([files(self.disk.scratch(), "in")?, files(self.disk.scratch(), "out")?].concat());
        old.extend(self.live_tables()?);
        for range in self.ranges()? {
            self.compact(&range, BottommostLevelCompaction::Force)?;
        }
        // Intermediate results of the compactions may hold deleted rows too.
        let written = files(db.path(), "sst")?;
        self.rewrite_blobs(round_bytes)?;
        old.push(self.replace_manifest()?);
        if self.property("rocksdb.background-errors")? > errors {
            return Err("a compaction failed; check the disk and its free space".into());
        }
        self.await_readers(|| {
            let live = self.live_tables()?;
            Ok(are_gone(old.iter().chain(written.iter().filter(|file| !live.contains(*file)))))
        })?;
        Ok(fs::File::open(db.path())?.sync_all()?)
    }

    /// Moves the live values out of all present blob files, oldest files first.
    fn rewrite_blobs(&self, round_bytes: u64) -> Result<()> {
        let _options = self.disk.blobs().suspend();
        let (old, mut bytes) = (files(self.disk.db().path(), "blob")?, 0);
        let mut rounds = old.split_inclusive(|file| {
            let before = bytes / round_bytes;
            bytes += file.metadata().map_or(0, |file| file.len());
            bytes / round_bytes > before
        });
        let result = rounds.try_for_each(|round| self.collect(round));
        self.disk.set_options(&[("enable_blob_garbage_collection", "false")])?;
        result
    }

    fn collect(&self, oldest: &[PathBuf]) -> Result<()> {
        for attempt in 1..=BLOB_ATTEMPTS {
            self.collect_once(oldest)?;
            if self.poll(Duration::from_secs(attempt), || Ok(are_gone(oldest)))? {
                break;
            }
        }
        self.await_readers(|| Ok(are_gone(oldest)))
    }

    /// Rewrites every table, so that none refers to the `oldest` blob files.
    fn collect_once(&self, oldest: &[PathBuf]) -> Result<()> {
        let db = self.disk.db();
        let before = db.live_files()?;
        for range in self.ranges()? {
            self.collect_range(oldest, &range, BottommostLevelCompaction::ForceOptimized)?;
        }
        // `ForceOptimized` stops at the first batch that holds only newly written tables, so old ones may remain.
        for table in before {
            if db.live_files()?.iter().any(|live| live.name == table.name) {
                let range = KeyRange { from: bound(table.start_key), to: KeyRange::prefix(&bound(table.end_key)).to };
                self.collect_range(oldest, &range, BottommostLevelCompaction::Force)?;
            }
        }
        Ok(())
    }

    fn collect_range(&self, oldest: &[PathBuf], range: &KeyRange, last_level: BottommostLevelCompaction) -> Result<()> {
        let left = oldest.iter().filter(|file| file.exists()).count();
        if left == 0 {
            return Ok(());
        }
        let cutoff = (left as f64 + 0.5) / self.property("rocksdb.num-blob-files")?.max(1) as f64;
        self.disk.set_options(&[
            ("enable_blob_garbage_collection", "true"),
            ("blob_garbage_collection_age_cutoff", &cutoff.min(1.0).to_string()),
        ])?;
        self.compact(range, last_level)
    }

    /// Makes RocksDB start a new manifest, and returns the old one, which holds the first and last keys of former
    /// tables. The bindings cannot request that, so this fills it with the records of tables that have a long key.
    fn replace_manifest(&self) -> Result<PathBuf> {
        let dir = self.disk.db().path();
        let old = fs::read_to_string(dir.join("CURRENT"))?;
        for _ in 0..PADDINGS_MAX {
            self.flush_tombstone(PADDING_BYTES)?;
            if fs::read_to_string(dir.join("CURRENT"))? != old {
                // Compact only once, because these tables also hold new rows, and so overlap many others.
                self.compact(&KeyRange::prefix(&UNUSED_PREFIX), BottommostLevelCompaction::ForceOptimized)?;
                return Ok(dir.join(old.trim_end()));
            }
        }
        Err("the manifest was not replaced; restart the node".into())
    }

    /// Flushes the deletion of an unused key. Without a write, a flush would keep the write-ahead log.
    fn flush_tombstone(&self, key_bytes: usize) -> Result<()> {
        let mut key = UNUSED_PREFIX.to_vec();
        key.resize(key_bytes, 0);
        self.disk.db().delete(key)?;
        Ok(self.disk.db().flush()?)
    }

    /// Divides all keys into ranges with about [`STEP_BYTES`] of tables each.
    fn ranges(&self) -> Result<Vec<KeyRange>> {
        let mut tables = self.disk.db().live_files()?;
        tables.sort_by(|one, other| one.start_key.cmp(&other.start_key));
        let (mut bounds, mut bytes) = (BTreeSet::from([vec![0], vec![0xff; BOUND_BYTES]]), 0);
        for table in tables {
            if bytes >= STEP_BYTES {
                bounds.insert(bound(table.start_key));
                bytes = 0;
            }
            bytes += table.size as u64;
        }
        let pairs = bounds.iter().zip(bounds.iter().skip(1));
        Ok(pairs.map(|(from, to)| KeyRange { from: from.clone(), to: to.clone() }).collect())
    }

    fn compact(&self, range: &KeyRange, last_level: BottommostLevelCompaction) -> Result<()> {
        let start = Instant::now();
        compact(self.disk.db(), range, last_level, || self.is_abandoned());
        self.pause(start.elapsed() * PAUSE_FACTOR)
    }

    /// True if nobody waits for the erasure or uses the database.
    fn is_abandoned(&self) -> bool {
        self.disk.is_last_handle() && self.pause(Duration::ZERO).is_err()
    }

    fn await_readers(&self, is_done: impl Fn() -> Result<bool>) -> Result<()> {
        let busy = "old rows are still in use; wait for running backups, checks and replica moves";
        if self.poll(READER_TIMEOUT, is_done)? { Ok(()) } else { Err(busy.into()) }
    }

    fn poll(&self, timeout: Duration, is_done: impl Fn() -> Result<bool>) -> Result<bool> {
        let start = Instant::now();
        while !is_done()? {
            if start.elapsed() > timeout {
                return Ok(false);
            }
            self.pause(POLL_INTERVAL)?;
        }
        Ok(true)
    }

    fn pause(&self, time: Duration) -> Result<()> {
        match self.stop.recv_timeout(time) {
            Err(RecvTimeoutError::Timeout) => Ok(()),
            _ => Err("the node is stopping".into()),
        }
    }

    fn property(&self, name: &str) -> Result<u64> {
        self.disk.db().property_int_value(name)?.ok_or_else(|| format!("{name} is unknown").into())
    }

    fn live_tables(&self) -> Result<BTreeSet<PathBuf>> {
        let db = self.disk.db();
        Ok(db.live_files()?.iter().map(|table| db.path().join(table.name.trim_start_matches('/'))).collect())
    }
}

fn bound(key: Option<Vec<u8>>) -> Vec<u8> {
    key.into_iter().flatten().take(BOUND_BYTES).collect()
}

/// The files with an extension, ordered by their numbers.
fn files(dir: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut files = fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    files.retain(|file| file.extension().is_some_and(|own| own == extension));
    files.sort_by_cached_key(|file| (file.as_os_str().len(), file.clone()));
    Ok(files)
}

fn are_gone<'a>(files: impl IntoIterator<Item = &'a PathBuf>) -> bool {
    files.into_iter().all(|file| matches!(file.try_exists(), Ok(false)))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;
    use crate::disk::{Disk, RocksRole, View};

    fn holds(dir: &Path, text: &str) -> bool {
        let mut contents = fs::read_dir(dir).unwrap().filter_map(|entry| fs::read(entry.unwrap().path()).ok());
        contents.any(|bytes| String::from_utf8_lossy(&bytes).contains(text))
    }

    #[test]
    fn collection_reaches_an_idle_table_behind_a_busy_one() {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
        for key in ["busy", "idle"] {
            disk.db().put(key, [7; 200]).unwrap();
            disk.db().compact_range(Some(key), Some(key));
        }
        let (_running, stop) = mpsc::channel();
        let erasure = Erasure { disk: &disk, stop: &stop };
        let old = files(dir.path(), "blob").unwrap();
        erasure.limit_compactions(1).unwrap();
        disk.db().put("busy", [8]).unwrap();
        erasure.collect_once(&old).unwrap();
        assert!(old.len() == 2 && erasure.poll(Duration::from_mins(1), || Ok(are_gone(&old))).unwrap());
        assert_eq!(disk.get(b"idle").unwrap().unwrap(), vec![7; 200]);
    }

    #[test]
    fn compactions_are_aborted_only_without_a_caller_and_without_another_handle() {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
        let (running, stop) = mpsc::channel();
        let erasure = Erasure { disk: &disk, stop: &stop };
        assert!(!erasure.is_abandoned());
        let handle = disk.clone();
        drop(running);
        assert!(!erasure.is_abandoned());
        drop(handle);
        assert!(erasure.is_abandoned());
    }

    #[test]
    fn refused_and_interrupted_erasures_keep_live_rows_and_can_be_repeated() {
        let dir = tempfile::tempdir().unwrap();
        let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
        // The first key of a table is also in the manifest, and both values share a blob file.
        disk.db().put("a secret key", "a secret value".repeat(20)).unwrap();
        disk.db().put("live", [7; 200]).unwrap();
        disk.db().flush().unwrap();
        let reader = disk.db().snapshot();
        disk.db().delete("a secret key").unwrap();
        let (handle, (_running, stop)) = (disk.clone(), mpsc::channel());
        assert!(handle.erase_deleted(1 << 20, &stop).unwrap_err().contains("1 MiB are free"));
        let (_, stopped) = mpsc::channel();
        assert!(handle.erase_deleted(u64::MAX, &stopped).unwrap_err().contains("stopping"));
        assert!(reader.get("a secret key").unwrap().is_some() && holds(dir.path(), "secret"));
        drop(reader);
        handle.erase_deleted(u64::MAX, &stop).unwrap();
        assert!(!holds(dir.path(), "secret"));
        drop((handle, disk));
        assert_eq!(RocksDisk::open(dir.path(), RocksRole::Log).unwrap().get(b"live").unwrap().unwrap(), vec![7; 200]);
    }
}

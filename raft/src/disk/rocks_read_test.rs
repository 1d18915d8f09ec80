//! Reads that miss RocksDB's caches release the runtime's worker thread, and return the same rows as cached reads.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;
use tokio::runtime::Builder;
use tokio::task::LocalSet;

use super::{Batch, Disk, KeyRange, RocksDisk, RocksRole, StateDisk, View};

/// The size of a test row. It is larger than a RocksDB block, so that each row is cached separately.
const ROW_BYTES: usize = 20_000;

/// Creates a database whose rows 0 to 3 are in a table file and not in any cache.
fn flushed_disk() -> (RocksDisk, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
    let mut batch = Batch::default();
    for key in 0..4 {
        batch.put(vec![key], vec![key; ROW_BYTES]);
    }
    disk.write(batch).unwrap();
    disk.db().flush().unwrap();
    (disk, dir)
}

fn range(from: u8, to: u8) -> KeyRange {
    KeyRange { from: vec![from], to: vec![to] }
}

fn rows(view: &dyn View, range: &KeyRange, limit: usize) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut rows = Vec::new();
    let mut visit = |key: &[u8], value: &[u8]| {
        rows.push((key.to_vec(), value.to_vec()));
        if rows.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    view.scan(range, &mut visit).unwrap();
    rows
}

/// Returns true if another thread takes over the tasks of a runtime's only worker thread during `read`.
fn releases_the_worker(disk: &RocksDisk, read: fn(&RocksDisk)) -> bool {
    let threads = Arc::new(AtomicUsize::new(0));
    let (started, disk) = (Arc::clone(&threads), disk.clone());
    let count = move || _ = started.fetch_add(1, Ordering::Relaxed);
    let runtime = Builder::new_multi_thread().worker_threads(1).on_thread_start(count).build().unwrap();
    runtime.block_on(runtime.spawn(async move { read(&disk) })).unwrap();
    // Dropping the runtime joins all its threads.
    drop(runtime);
    threads.load(Ordering::Relaxed) > 1
}

#[test]
fn only_a_read_from_a_file_releases_the_worker_thread() {
    let reads: [fn(&RocksDisk); 4] = [
        |disk| assert_eq!(disk.get(&[1]).unwrap().unwrap(), vec![1; ROW_BYTES]),
        |disk| assert_eq!(disk.read(|view| view.get(&[1])).unwrap().unwrap(), vec![1; ROW_BYTES]),
        |disk| assert_eq!(rows(disk, &range(0, 9), 9).len(), 4),
        |disk| assert_eq!(disk.read(|view| rows(view, &range(0, 9), 9)).len(), 4),
    ];
    for (index, read) in reads.into_iter().enumerate() {
        let (disk, _dir) = flushed_disk();
        assert!(releases_the_worker(&disk, read), "read {index}, from the file");
        assert!(!releases_the_worker(&disk, read), "read {index}, from the cache");
    }
}

#[test]
fn a_scan_keeps_its_snapshot_after_a_cache_miss() {
    let (disk, _dir) = flushed_disk();
    disk.get(&[0]).unwrap();
    let mut keys = Vec::new();
    let mut visit = |key: &[u8], _: &[u8]| {
        keys.push(key[0]);
        let mut batch = Batch::default();
        batch.delete(vec![3]);
        disk.write(batch).unwrap();
        ControlFlow::Continue(())
    };
    disk.scan(&range(0, 9), &mut visit).unwrap();
    assert_eq!(keys, [0, 1, 2, 3]);
}

#[test]
fn reads_find_rows_in_table_files_that_rocksdb_has_not_opened_yet() {
    let dir = tempfile::tempdir().unwrap();
    let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
    // Write 40 tables, because RocksDB opens only 16 at start-up. Their keys do not overlap, so compaction does not
    // merge them.
    for key in 0..40 {
        let mut batch = Batch::default();
        batch.put(vec![key], vec![key]);
        disk.write(batch).unwrap();
        disk.db().flush().unwrap();
    }
    drop(disk);
    let reopen = || RocksDisk::open(dir.path(), RocksRole::State).unwrap();
    let expected: Vec<_> = (0..40).map(|key| (vec![key], vec![key])).collect();
    assert_eq!(rows(&reopen(), &range(0, 40), 99), expected);
    let disk = reopen();
    for (key, value) in expected {
        assert_eq!(disk.get(&key).unwrap().unwrap(), value);
    }
}

#[test]
fn a_file_can_be_read_on_a_current_thread_runtime_and_in_a_local_set() {
    for mut builder in [Builder::new_current_thread(), Builder::new_multi_thread()] {
        let (disk, _dir) = flushed_disk();
        let runtime = builder.build().unwrap();
        assert!(LocalSet::new().block_on(&runtime, async { disk.get(&[1]) }).unwrap().is_some());
    }
}

/// Generates a key of one to three bytes. Some keys equal another key plus a zero byte, because an interrupted scan
/// resumes at exactly such a key.
fn random_key(random: &mut SmallRng) -> Vec<u8> {
    let mut key = vec![random.random_range(0..40)];
    key.resize(random.random_range(1..4), 0);
    key
}

#[test]
fn reads_match_a_model_whichever_blocks_are_cached() {
    for seed in 0..4 {
        let (mut random, dir) = (SmallRng::seed_from_u64(seed), tempfile::tempdir().unwrap());
        let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
        let mut model = BTreeMap::new();
        for step in 0..2_000 {
            let (mut batch, key) = (Batch::default(), random_key(&mut random));
            let range = range(key[0], key[0] + random.random_range(1..9));
            match random.random_range(0..100) {
                0 => disk.db().flush().unwrap(),
                1 => {
                    model.retain(|key, _| !(&range.from..&range.to).contains(&key));
                    batch.delete_range(range);
                }
                2..10 => {
                    model.remove(&key);
                    batch.delete(key);
                }
                10..70 => {
                    let value = vec![random.random(); random.random_range(0..ROW_BYTES)];
                    model.insert(key.clone(), value.clone());
                    batch.put(key, value);
                }
                70..90 => {
                    let found = disk.get(&key).unwrap();
                    assert!(found.as_deref() == model.get(&key).map(Vec::as_slice), "seed {seed}, step {step}");
                }
                _ => {
                    let limit = random.random_range(1..30);
                    let expected = model.range(range.from.clone()..range.to.clone()).take(limit);
                    let expected: Vec<_> = expected.map(|(key, value)| (key.clone(), value.clone())).collect();
                    assert!(rows(&disk, &range, limit) == expected, "seed {seed}, step {step}");
                }
            }
            disk.write(batch).unwrap();
        }
    }
}

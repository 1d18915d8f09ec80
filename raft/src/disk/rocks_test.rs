//! Crash recovery, write stalls and read costs on real RocksDB files.

use std::collections::BTreeMap;
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};
use tempfile::TempDir;

use super::{Batch, Disk, Error, KeyRange, RocksDisk, RocksRole, StateDisk, View};

fn row(key: u8) -> Batch {
    let mut batch = Batch::default();
    batch.put(vec![key], vec![b'x'; 50_000]);
    batch
}

fn keys(disk: &RocksDisk) -> Vec<u8> {
    (0..10).filter(|key| disk.get(&[*key]).unwrap().is_some()).collect()
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let data = paths.filter(|path| !path.file_name().unwrap().to_str().unwrap().starts_with("LOG"));
    data.filter_map(|path| Some((path.clone(), fs::read(path).ok()?))).collect()
}

/// Copies the files of an open database, as `kill -9` would leave them.
fn crash_copy(dir: &Path) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    for (path, bytes) in files(dir) {
        fs::write(copy.path().join(path.file_name().unwrap()), bytes).unwrap();
    }
    copy
}

/// Changes the newest file whose name contains `name`.
fn edit(dir: &Path, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
    let matches = |path: &Path| path.file_name().unwrap().to_str().unwrap().contains(name);
    let (path, mut bytes) = files(dir).into_iter().rfind(|(path, _)| matches(path)).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

/// A log whose rows 0 and 1 are synced and whose row 2 is not. Row `n` starts shortly after byte `n * 50_000`.
async fn crashed_log() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
    (0..2).for_each(|key| disk.write(row(key)).unwrap());
    disk.sync().await.unwrap();
    disk.write(row(2)).unwrap();
    crash_copy(dir.path())
}

const INCOMPLETE_WRITES: [fn(&mut Vec<u8>, usize); 3] =
    [|wal, at| wal.truncate(at), |wal, at| wal[at..].fill(0), |wal, at| wal[at..at + 512].fill(0)];

fn assert_refused_unchanged(dir: &Path) {
    let before = files(dir);
    let result = RocksDisk::open(dir, RocksRole::Log);
    assert!(matches!(result, Err(Error::Damaged { .. })), "{result:?}");
    assert!(files(dir) == before, "a refused store was changed");
}

#[tokio::test]
async fn an_incomplete_unsynced_write_is_dropped() {
    for (damage, at) in INCOMPLETE_WRITES.into_iter().flat_map(|damage| [(damage, 100 << 10), (damage, 128 << 10)]) {
        let dir = crashed_log().await;
        edit(dir.path(), ".log", |wal| damage(wal, at));
        let disk = RocksDisk::open(dir.path(), RocksRole::Log).unwrap();
        assert_eq!(keys(&disk), [0, 1]);
        disk.write(row(3)).unwrap();
        disk.sync().await.unwrap();
        drop(disk);
        assert_eq!(keys(&RocksDisk::open(dir.path(), RocksRole::Log).unwrap()), [0, 1, 3]);
    }
}

#[tokio::test]
async fn damage_to_synced_data_is_refused() {
    for damage in INCOMPLETE_WRITES {
        let dir = crashed_log().await;
        edit(dir.path(), ".log", |wal| damage(wal, 80 << 10));
        assert_refused_unchanged(dir.path());
    }
}

#[tokio::test]
async fn a_flipped_bit_is_refused_even_without_the_sync_marker() {
    let dir = crashed_log().await;
    edit(dir.path(), "SYNCED", |marker| marker.fill(0));
    edit(dir.path(), ".log", |wal| wal[80 << 10] ^= 1);
    assert_refused_unchanged(dir.path());
}

#[tokio::test]
async fn a_torn_manifest_write_is_dropped_only_if_the_store_then_opens() {
    let zero_tail = vec![9, 9, 9, 9, 6, 0, 1, 7, 7, 0, 0, 0, 0];
    // One write can hold several records. Here a sector of the first is missing, and the second has reached the disk.
    let zero_sector = [&[9, 9, 9, 9, 0, 5, 1][..], &[0; 1_024], &[7; 256], &[9, 9, 9, 9, 1, 0, 1, 7]].concat();
    for tail in [zero_tail, zero_sector] {
        let dir = crashed_log().await;
        edit(dir.path(), "MANIFEST", |manifest| manifest.extend(tail));
        let damaged = crash_copy(dir.path());
        assert_eq!(keys(&RocksDisk::open(dir.path(), RocksRole::Log).unwrap()), [0, 1, 2]);
        edit(damaged.path(), ".log", Vec::clear);
        assert_refused_unchanged(damaged.path());
    }
}

#[tokio::test]
async fn replayable_rows_bypass_the_wal_and_survive_a_flush_or_a_clean_stop() {
    let dir = tempfile::tempdir().unwrap();
    let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
    disk.write_replayable(row(0)).unwrap();
    disk.make_durable().await.unwrap();
    for key in [1, 3] {
        disk.write_replayable(row(key)).unwrap();
        disk.write(row(key + 1)).unwrap();
    }
    let crashed = crash_copy(dir.path());
    assert_eq!(keys(&RocksDisk::open(crashed.path(), RocksRole::State).unwrap()), [0, 2, 4]);
    drop(disk);
    assert_eq!(keys(&RocksDisk::open(dir.path(), RocksRole::State).unwrap()), [0, 1, 2, 3, 4]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_stalled_write_does_not_block_other_tasks() {
    let dir = tempfile::tempdir().unwrap();
    let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
    // Cause a write stall: make two level-0 files stop all writes, and leave compaction without a thread.
    let triggers =
        ["level0_file_num_compaction_trigger", "level0_slowdown_writes_trigger", "level0_stop_writes_trigger"];
    let mut env = rocksdb::Env::new().unwrap();
    env.set_low_priority_background_threads(0);
    for key in 0..2 {
        disk.write_replayable(row(key)).unwrap();
        disk.make_durable().await.unwrap();
    }
    disk.db().set_options(&triggers.map(|name| (name, "2"))).unwrap();
    let writer = disk.clone();
    let write = tokio::spawn(async move {
        // This task ends the stall. It can run only if the write releases the runtime's single worker thread.
        tokio::spawn(async move { env.set_low_priority_background_threads(2) });
        writer.write_replayable(row(2))
    });
    write.await.unwrap().unwrap();
    assert_eq!(keys(&disk), [0, 1, 2]);
}

#[test]
fn reads_do_not_load_the_large_rows_next_to_them() {
    let dir = tempfile::tempdir().unwrap();
    // Use the log role, which does not compress, so that the bytes read equal the size of the rows read.
    let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
    // Snapshots and older versions store large rows in table files.
    disk.db().set_options(&[("enable_blob_files", "false")]).unwrap();
    let mut batch = Batch::default();
    batch.put(b"a".to_vec(), vec![1; 500]);
    batch.put(b"m".to_vec(), vec![2; 1 << 20]);
    disk.write(batch).unwrap();
    disk.db().flush().unwrap();

    set_perf_stats(PerfStatsLevel::EnableCount);
    let mut counters = PerfContext::default();
    counters.reset();
    assert_eq!(disk.get(b"a").unwrap().unwrap().len(), 500);
    disk.scan(&KeyRange::prefix(b"k"), &mut |_, _| ControlFlow::Break(())).unwrap();
    let small = counters.metric(PerfMetric::BlockReadByte);
    assert_eq!(disk.get(b"m").unwrap().unwrap().len(), 1 << 20);
    let large = counters.metric(PerfMetric::BlockReadByte) - small;
    assert!(small < 16 << 10 && large > 1 << 20, "{small} bytes for the small reads, {large} for the large row");
}

#[test]
fn table_options_from_setters_and_from_the_option_string_both_take_effect() {
    let dir = tempfile::tempdir().unwrap();
    let _disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
    let is_options = |path: &Path| path.file_name().unwrap().to_str().unwrap().starts_with("OPTIONS");
    let (_, options) = files(dir.path()).into_iter().rfind(|(path, _)| is_options(path)).unwrap();
    let options = String::from_utf8(options).unwrap();
    for option in ["format_version=5", "filter_policy=bloomfilter", "index_type=kBinarySearchWithFirstKey"] {
        assert!(options.contains(option), "{option} is missing from {options}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn durable_value_is_that_of_the_last_flush() {
    let dir = tempfile::tempdir().unwrap();
    let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
    let mut durable = None;
    for value in ["first", "second"].map(bytes::Bytes::from) {
        let mut batch = Batch::default();
        batch.put(b"key".to_vec(), value.clone());
        disk.write_replayable(batch).unwrap();
        assert_eq!(disk.get_durable(b"key").unwrap(), durable);
        disk.db().flush().unwrap();
        durable = Some(value);
        assert_eq!(disk.get_durable(b"key").unwrap(), durable);
    }
}

//! Benchmark of one node's write throughput, with every row synced before it is acknowledged.
//!
//! `cargo bench -p orbit-raft --bench puts` runs 1, 64 and 256 writers. Each waits for its response before it proposes
//! the next 256-byte row. One iteration is one row. The benchmark also reports rows per entry, entries per sync, and
//! the time that the disk alone needs to write and sync such a row.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout, missing_docs)]

#[path = "../tests/support/mod.rs"]
mod support;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use orbit_raft::disk::{Batch, Disk, RocksDisk, RocksRole};
use orbit_raft::{Group, RaftNode, Settings};
use support::real::{Point, Real};
use support::{GROUP, leads, open_storage, parts, put};
use tokio::runtime::Runtime;

async fn start(path: &std::path::Path, syncs: Arc<AtomicU64>) -> (RaftNode<Real>, Group<Real>) {
    let mut parts = parts(open_storage(path, 1), Settings::default());
    parts.log.set_hook(Point::Sync, move || {
        syncs.fetch_add(1, Ordering::Relaxed);
        std::future::ready(Ok(()))
    });
    let node = RaftNode::start(parts).await.unwrap();
    let group = node.open_group(GROUP).await.unwrap();
    let addresses = BTreeMap::from([(1, "127.0.0.1:1".to_owned())]);
    group.initialize(support::members(&addresses)).await.unwrap();
    leads(&group).await;
    (node, group)
}

/// Writes `rows` rows with `writers` concurrent writers and returns the elapsed time.
async fn write(group: &Group<Real>, writers: u64, rows: u64) -> Duration {
    let left = Arc::new(AtomicU64::new(rows));
    #[allow(clippy::disallowed_methods, reason = "what is measured is real time")]
    let begin = Instant::now();
    let tasks: Vec<_> = (0..writers)
        .map(|writer| {
            let (group, left) = (group.clone(), Arc::clone(&left));
            tokio::spawn(async move {
                let value = "x".repeat(256);
                while left.try_update(Ordering::Relaxed, Ordering::Relaxed, |n| n.checked_sub(1)).is_ok() {
                    group.propose(vec![put(&format!("w{writer}"), &value)]).await.unwrap();
                }
            })
        })
        .collect();
    for task in tasks {
        task.await.unwrap();
    }
    begin.elapsed()
}

/// Baseline: writes and syncs one row directly on the disk.
fn disk_alone(c: &mut Criterion) {
    let dir = tempfile::tempdir().unwrap();
    let disk = RocksDisk::create(dir.path(), RocksRole::Log).unwrap();
    let mut index = 0_u64;
    c.bench_function("disk alone, one row synced", |b| {
        b.iter(|| {
            index += 1;
            let mut batch = Batch::default();
            batch.put(index.to_be_bytes().to_vec(), Bytes::from(vec![b'x'; 300]));
            disk.write(batch).unwrap();
            futures::executor::block_on(disk.sync()).unwrap();
        });
    });
}

fn puts(c: &mut Criterion) {
    let runtime = Runtime::new().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let syncs = Arc::new(AtomicU64::new(0));
    let (node, group) = runtime.block_on(start(dir.path(), Arc::clone(&syncs)));
    let mut bench = c.benchmark_group("puts, synced");
    bench.throughput(Throughput::Elements(1)).measurement_time(Duration::from_secs(10)).sample_size(20);
    for writers in [1, 64, 256] {
        let counted = || (group.status().last_index.unwrap_or(0), syncs.load(Ordering::Relaxed));
        let (before, mut all) = (counted(), 0);
        bench.bench_function(format!("{writers} writers"), |b| {
            b.iter_custom(|rows| {
                all += rows;
                runtime.block_on(write(&group, writers, rows))
            });
        });
        let after = counted();
        let (entries, synced) = (after.0 - before.0, after.1 - before.1);
        let per = |many: u64, of: u64| many as f64 / of.max(1) as f64;
        println!("{:.1} rows per entry, {:.1} entries per sync", per(all, entries), per(entries, synced));
    }
    bench.finish();
    drop(group);
    runtime.block_on(node.shutdown()).unwrap();
}

criterion_group!(benches, disk_alone, puts);
criterion_main!(benches);

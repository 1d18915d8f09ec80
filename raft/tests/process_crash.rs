//! Real processes that are killed at random moments, or that exit after a failed sync.
//!
//! The child is this test binary itself, started again with `ORBIT_CHILD` set.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use orbit_raft::disk::{EXIT_STORAGE, Error, RocksDisk, RocksRole};
use orbit_raft::{Group, GroupId, Parts, RaftNode, Settings};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::support;
use crate::support::real::{Point, Real};
use crate::support::{get, leads, open_storage, put, within};

/// Number of groups that share the child's log.
const GROUPS: u16 = 8;
/// Number of writers per group.
const WRITERS: usize = 3;
/// Number of kills.
const KILLS: u64 = 8;
/// Number of runs with a failing sync.
const FAILURES: u64 = 8;

/// Fails one sync, when `syncs_left` runs out.
fn count_down(syncs_left: &AtomicU64) -> Result<(), Error> {
    if syncs_left.fetch_sub(1, Ordering::Relaxed) == 1 {
        println!("\nfailed");
        return Err(Error::failed("syncing the store", "injected"));
    }
    Ok(())
}

fn settings() -> Settings {
    Settings {
        heartbeat: Duration::from_millis(20),
        election_min: Duration::from_millis(60),
        election_max: Duration::from_millis(100),
        snapshot_every: 100,
        log_kept: 50,
        purge_batch: 20,
        ..Settings::default()
    }
}

fn parts(path: &Path) -> Parts<Real> {
    support::parts(open_storage(path, 1), settings())
}

async fn node(parts: Parts<Real>) -> (RaftNode<Real>, Vec<Group<Real>>) {
    let node = RaftNode::start(parts).await.unwrap();
    let mut groups = Vec::new();
    for id in 0..GROUPS {
        let group = node.open_group(GroupId::new(id).unwrap()).await.unwrap();
        if !group.is_initialized().await.unwrap() {
            let addresses = BTreeMap::from([(1, "127.0.0.1:1".to_owned())]);
            group.initialize(support::members(&addresses)).await.unwrap();
        }
        groups.push(group);
    }
    for group in &groups {
        within(10, "an election", leads(group)).await;
    }
    (node, groups)
}

/// Writes to all groups forever, and prints each acknowledged id.
async fn write_forever(groups: Vec<Group<Real>>, life: u64) {
    let writers = groups.iter().flat_map(|group| (0..WRITERS).map(move |writer| (group.clone(), writer)));
    let writers = writers.map(|(group, writer)| async move {
        for n in 0..=u32::MAX {
            let id = format!("{}.{life}.{writer}.{n}", group.id());
            match group.propose(vec![put(&id, &id)]).await {
                Ok(_) => println!("\nack {id}"),
                Err(error) => println!("\nerror {error}"),
            }
        }
    });
    futures::future::join_all(writers).await;
}

/// The child's entry point. Does nothing unless `ORBIT_CHILD` is set.
#[tokio::test(flavor = "multi_thread")]
async fn child() {
    let Ok(order) = std::env::var("ORBIT_CHILD") else { return };
    let mut words = order.split(' ');
    let (kind, life, path) = (words.next().unwrap(), words.next().unwrap(), words.next().unwrap());
    let life = life.parse().unwrap();
    match kind {
        "write" => {
            let (_node, groups) = node(parts(Path::new(path))).await;
            write_forever(groups, life).await;
        }
        "fail" => {
            let syncs_left = Arc::new(AtomicU64::new(u64::MAX));
            let left = Arc::clone(&syncs_left);
            let mut parts = parts(Path::new(path));
            parts.log.set_hook(Point::Sync, move || ready(count_down(&left)));
            let (_node, groups) = node(parts).await;
            // Start threads that keep taking RocksDB's static locks. A normal exit would destroy those locks and abort.
            for n in 0..4 {
                let other = Path::new(path).with_file_name(format!("other{n}"));
                std::thread::spawn(move || {
                    loop {
                        drop(RocksDisk::create(&other, RocksRole::State).unwrap());
                    }
                });
            }
            syncs_left.store(120, Ordering::Relaxed);
            write_forever(groups, life).await;
        }
        other => panic!("{other}"),
    }
}

fn start_child(order: &str) -> (Child, impl Iterator<Item = String> + use<>) {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["process_crash::child", "--exact", "--nocapture"])
        .env("ORBIT_CHILD", order)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    (child, lines.map_while(Result::ok).filter(|line| !line.is_empty()))
}

fn group_of(id: &str) -> GroupId {
    GroupId::new(id.split('.').next().unwrap().parse().unwrap()).unwrap()
}

/// Asserts that every acknowledged row is in its own group and in no other.
async fn assert_stored(path: &Path, acknowledged: &[String]) {
    let (node, groups) = node(parts(path)).await;
    for id in acknowledged {
        for group in &groups {
            let expected = Some(id).filter(|id| group_of(id) == group.id());
            assert_eq!(get(group, id).as_ref(), expected, "{id} in group {}", group.id());
        }
    }
    let written: BTreeSet<_> = acknowledged.iter().map(|id| group_of(id)).collect();
    assert_eq!(written.len(), usize::from(GROUPS), "all groups have written");
    drop(groups);
    node.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_kill_9_at_any_moment() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("data");
    let mut rng = SmallRng::seed_from_u64(9);
    let mut acknowledged = Vec::new();
    for life in 0..KILLS {
        let (mut child, lines) = start_child(&format!("write {life} {}", path.display()));
        let after = rng.random_range(300..900);
        let mut seen = 0;
        for line in lines {
            assert!(!line.starts_with("error"), "{line}");
            if let Some(id) = line.strip_prefix("ack ") {
                acknowledged.push(id.to_owned());
                seen += 1;
            }
            // Kill the child, but keep reading its output: every write that it printed was acknowledged.
            if seen == after {
                child.kill().unwrap();
            }
        }
        child.wait().unwrap();
        assert!(seen >= after, "life {life} ended early");
        assert_stored(&path, &acknowledged).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_sync_ends_the_process_without_further_acknowledgements() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("data");
    // Repeat, because the exit races with the threads that are using RocksDB.
    for life in 0..FAILURES {
        fail_a_sync(&path, life).await;
    }
}

async fn fail_a_sync(path: &Path, life: u64) {
    let (mut child, lines) = start_child(&format!("fail {life} {}", path.display()));
    let lines: Vec<_> = lines.collect();
    let status = child.wait().unwrap();
    assert_eq!(status.code(), Some(EXIT_STORAGE), "life {life}: {status}");
    let failed = lines.iter().position(|line| line == "failed").expect("the sync was injected");
    let acks = |lines: &[String]| -> Vec<_> {
        lines.iter().filter_map(|line| line.strip_prefix("ack ")).map(str::to_owned).collect()
    };
    // Writes acknowledged by an earlier sync may be printed after the failure. The failed sync itself must acknowledge
    // nothing, so every printed write must be stored.
    let (before, after) = (acks(&lines[..failed]), acks(&lines[failed..]));
    assert!(!before.is_empty());
    assert!(
        after.len() <= usize::from(GROUPS) * WRITERS,
        "a writer was acknowledged twice after the failure: {after:?}"
    );
    assert!(!lines.iter().any(|line| line.starts_with("error")), "{lines:?}");
    assert_stored(path, &[before, after].concat()).await;
}

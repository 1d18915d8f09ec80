//! The log is purged by entry count and by size, but never beyond a durable snapshot.

use std::collections::BTreeMap;
use std::time::Duration;

use orbit_raft::{Group, GroupId, GroupStatus, RaftNode, Settings};
use tokio::sync::watch;

use crate::support::real::{Point, Real, pass};
use crate::support::{GROUP, leads, open_storage, parts, put, within};
use crate::{linked, support};

const ENTRY_BYTES: usize = 256 << 10;

/// Number of entries retained between the purged index and the snapshot.
fn kept(status: &GroupStatus) -> Option<u64> {
    Some(status.snapshot?.index - status.purged?.index)
}

async fn lead(group: &Group<Real>) {
    if !group.is_initialized().await.unwrap() {
        let addresses = BTreeMap::from([(1, "127.0.0.1:1".to_owned())]);
        group.initialize(support::members(&addresses)).await.unwrap();
    }
    within(10, "an election", leads(group)).await;
}

/// The entries are large and the entry count limits are too high to be reached, so only the byte limits can trigger a
/// purge. Entries written before a restart count towards the byte limits too.
#[tokio::test(flavor = "multi_thread")]
async fn log_of_large_entries_is_limited_by_bytes() {
    let settings = Settings {
        snapshot_every: 1_000_000,
        snapshot_every_bytes: 1 << 20,
        log_kept: 1_000_000,
        log_kept_bytes: 4 << 20,
        ..Settings::default()
    };
    // The limit of 4 MiB retains up to 16 entries. It may retain fewer: sizes are tracked in pieces of about 1 MiB, and
    // a purge may remove up to two extra pieces.
    let stay = 7..=16;
    let dir = tempfile::tempdir().unwrap();
    for entries in [40, 10] {
        let storage = open_storage(dir.path(), 1);
        let node = RaftNode::start(parts(storage, settings.clone())).await.unwrap();
        let group = node.open_group(GROUP).await.unwrap();
        lead(&group).await;
        for n in 0..entries {
            group.propose(vec![put(&format!("k{n}"), &"x".repeat(ENTRY_BYTES))]).await.unwrap();
        }
        let last = group.status().last_index.unwrap();
        let short = group.wait_for(|status| {
            // Allow the snapshot index to lag a little, because a snapshot request may be skipped while another
            // snapshot is being built.
            let snapshot = status.snapshot.is_some_and(|snapshot| snapshot.index + 10 > last);
            snapshot && kept(status).is_some_and(|kept| kept <= *stay.end())
        });
        let status = within(20, "a short log", short).await.unwrap();
        assert!(kept(&status) >= Some(*stay.start()), "{status:?}");
        drop(group);
        node.shutdown().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn log_is_not_purged_before_the_snapshot_is_durable() {
    let by_entries = Settings { snapshot_every: 5, log_kept: 0, purge_batch: 1, ..Settings::default() };
    let by_bytes = Settings { snapshot_every_bytes: 1, log_kept_bytes: 0, ..Settings::default() };
    for settings in [by_entries, by_bytes] {
        let dir = tempfile::tempdir().unwrap();
        let (gate, open) = watch::channel(true);
        let (calls, asked) = watch::channel(0);
        let mut parts = parts(open_storage(dir.path(), 1), settings);
        parts.state.set_hook(Point::MakeDurable, move || {
            calls.send_modify(|calls| *calls += 1);
            pass(open.clone())
        });
        let node = RaftNode::start(parts).await.unwrap();
        gate.send_replace(false);
        let at_start = *asked.borrow();
        let group = node.open_group(GROUP).await.unwrap();
        lead(&group).await;
        for n in 0..50 {
            group.propose(vec![put(&format!("k{n}"), "x")]).await.unwrap();
        }
        within(10, "a snapshot", asked.clone().wait_for(|asked| *asked > at_start)).await.unwrap();
        for n in 50..100 {
            group.propose(vec![put(&format!("k{n}"), "x")]).await.unwrap();
        }
        let status = group.status();
        assert_eq!(status.purged, None, "{status:?}");

        gate.send_replace(true);
        let purged = group.wait_for(|status| status.purged.is_some());
        let status = within(10, "a purge", purged).await.unwrap();
        assert!(status.purged <= status.snapshot, "{status:?}");
        drop(group);
        node.shutdown().await.unwrap();
    }
}

#[test]
fn quiet_log_shrinks_once_every_replica_has_it() {
    linked::run(async |network| {
        let nodes = [network.node(1).await, network.node(2).await];
        let leader = linked::create(&nodes[0], GROUP, 1).await;
        let replica = linked::join(&leader, &nodes[1], 0).await;
        linked::catch_up(&leader, &replica).await;
        network.links().isolated.insert(2);
        let first = leader.status().last_index;
        for n in 0..40 {
            leader.propose(vec![put("row", &format!("{n}").repeat(ENTRY_BYTES))]).await.unwrap();
        }
        let last = leader.status().last_index.unwrap();
        tokio::time::sleep(Duration::from_secs(200)).await;
        assert!(leader.status().purged.map(|id| id.index) <= first, "the replica still needs these entries");

        network.links().isolated.clear();
        for group in [&leader, &replica] {
            group.wait_for(|status| status.purged.is_some_and(|id| id.index + 10 > last)).await.unwrap();
        }
        assert!(network.links().transfers.is_empty(), "the replica has caught up from the log");
    });
}

#[test]
fn log_is_not_read_for_a_replica_that_is_unreachable() {
    linked::run(async |network| {
        let disks = linked::Disks::default();
        let nodes = [network.start(1, &disks).await, network.node(2).await];
        let leader = linked::create(&nodes[0], GROUP, 1).await;
        let replica = linked::join(&leader, &nodes[1], 0).await;
        linked::catch_up(&leader, &replica).await;
        network.links().isolated.insert(2);
        for _ in 0..80 {
            leader.propose(vec![put("row", &"x".repeat(ENTRY_BYTES))]).await.unwrap();
        }
        tokio::time::sleep(Duration::from_secs(100)).await;
        let before = disks.faults().scans;
        tokio::time::sleep(Duration::from_secs(60)).await;
        let scans = disks.faults().scans - before;
        assert_eq!(scans, 0);

        network.links().isolated.clear();
        linked::catch_up(&leader, &replica).await;
    });
}

#[test]
fn groups_share_their_flushes_and_purge_only_what_is_durable() {
    linked::run(async |network| {
        let mut disks = linked::Disks::default();
        disks.settings = Settings { snapshot_every: 50, log_kept: 0, purge_batch: 1, ..Settings::default() };
        let node = network.start(1, &disks).await;
        let mut groups = Vec::new();
        for id in 0..16 {
            groups.push(linked::create(&node, GroupId::new(id).unwrap(), 0).await);
        }
        let before = disks.state.syncs();
        for n in 0..500 {
            for group in &groups {
                group.propose(vec![put("row", &n.to_string())]).await.unwrap();
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        for group in &groups {
            group.wait_for(|status| status.purged.is_some_and(|id| id.index > 450)).await.unwrap();
        }
        let flushes = disks.state.syncs() - before;
        assert!(flushes <= 12, "{flushes} flushes for 160 snapshots");

        drop(groups);
        node.shutdown().await.unwrap();
        disks.state.cut_power(0);
        let node = network.start(1, &disks).await;
        for id in 0..16 {
            let group = node.open_group(GroupId::new(id).unwrap()).await.unwrap();
            leads(&group).await;
            assert_eq!(support::get(&group, "row").unwrap(), "499");
        }
    });
}

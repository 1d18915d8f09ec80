//! Replica placement: growing and shrinking, dead nodes, lost zones, full disks and upgraded clusters.

use std::time::Duration;

use orbit_actors::engine::{Settings, UpgradeMode};
use orbit_actors::error::Code;
use orbit_actors::format::knows;
use orbit_raft::SupportedFormats;
use orbit_wire::api::ClusterPlacement;

use crate::support::nodes::{Cluster, leave, stored_shards};
use crate::support::{Node, begin, deploy, eventually, retry, settings, start};

const DOCUMENT: &str = r#"{name: waits, version: 1.0.0, steps: [{id: nap, sleep: "1h"}]}"#;
const EXECUTIONS: usize = 24;

async fn write(node: &Node) {
    deploy(node, DOCUMENT).await;
    for number in 0..EXECUTIONS {
        assert!(begin(node, start("waits", &format!("order-{number}"), "{}")).await);
    }
}

/// Checks that every node can read what [`write`] wrote.
async fn assert_intact(cluster: &Cluster) {
    for member in cluster.nodes.values() {
        for number in 0..EXECUTIONS {
            let id = format!("order-{number}");
            retry("a read", || member.engine.show(&id, None)).await.unwrap();
        }
    }
    cluster.assert_equal().await;
}

fn replicas(placement: &ClusterPlacement) -> Vec<u32> {
    placement.nodes.iter().map(|node| node.replicas).collect()
}

fn warns(placement: &ClusterPlacement, text: &str) -> bool {
    placement.warnings.iter().any(|warning| warning.contains(text))
}

async fn await_placement(node: &Node, what: &str, wanted: impl Fn(&ClusterPlacement) -> bool) -> ClusterPlacement {
    eventually(what, async || node.placement().await.ok().filter(&wanted)).await
}

async fn await_readiness(node: &Node) {
    retry("readiness", || node.catch_up_where_possible()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_grows_and_shrinks_with_its_data_and_a_node_leaves_during_a_move() {
    let mut cluster = Cluster::start_placed(1, settings(5), 3, &[]).await;
    write(cluster.node(1)).await;
    let grown = cluster.grow(2..=5).await;
    assert_eq!(replicas(&grown), [3; 5]);
    assert!(grown.nodes.iter().all(|node| node.leaders == 1) && grown.warnings.is_empty(), "{grown:#?}");
    assert!(cluster.node(5).nodes().await.unwrap().iter().all(|node| node.leads == 1));

    cluster.add(6).await;
    eventually("a move", async || stored_shards(cluster.node(6)).pop()).await;
    for number in [6, 1, 2] {
        leave(cluster.node(5), number, false).await;
        cluster.stop(number).await;
    }
    assert_eq!(replicas(&cluster.placed().await), [5; 3]);
    assert_intact(&cluster).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn dead_node_is_replaced_within_its_zone_and_returns_but_a_lost_zone_is_not_replaced() {
    let mut cluster = Cluster::empty(settings(2));
    (cluster.zones, cluster.placement.replace_after) = (vec!["a", "b", "c"], Duration::from_secs(2));
    let placed = cluster.grow(1..=4).await;
    assert_eq!((replicas(&placed), placed.warnings), (vec![1, 2, 2, 1], vec![]));
    write(cluster.node(2)).await;

    let address = cluster.address(1);
    cluster.stop(1).await;
    let is_replaced = |now: &ClusterPlacement| now.settled && now.nodes[0].state == "replaced";
    assert_eq!(replicas(&await_placement(cluster.node(2), "a replacement", is_replaced).await), [0, 2, 2, 2]);
    let metadata_voters = cluster.node(2).replicas().remove(0).1.voters;
    assert_eq!(metadata_voters.iter().map(|node| node.0).collect::<Vec<_>>(), [2, 3, 4]);

    cluster.restart(1, &address).await;
    let back = cluster.placed().await;
    assert_eq!(replicas(&back), [1, 2, 2, 1]);
    assert!(back.shards.iter().flat_map(|shard| &shard.replicas).all(|one| one.generation > 0), "{back:#?}");

    cluster.stop(3).await;
    let lost = await_placement(cluster.node(2), "a lost zone", |now| warns(now, "spread over the zones")).await;
    assert_eq!((replicas(&lost), lost.nodes[2].state.as_str()), (vec![1, 2, 2, 1], "down"));
    leave(cluster.node(2), 3, true).await;
    let two_zones = cluster.node(2).placement().await.unwrap();
    assert!(replicas(&two_zones) == [2; 3] && warns(&two_zones, "needs 3 zones"), "{two_zones:#?}");
    assert_intact(&cluster).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn full_node_serves_without_replicas_and_blocks_a_leave_until_it_has_space() {
    let mut cluster = Cluster::start_placed(1, settings(2), 1, &[]).await;
    write(cluster.node(1)).await;
    cluster.add_with_disk(2, 92).await;
    let placed = cluster.placed().await;
    assert_eq!((replicas(&placed), placed.nodes[1].state.as_str()), (vec![2, 0], "full"));
    let full = cluster.node(2);
    let shards: Vec<_> = full.shards().iter().map(|shard| (shard.id, shard.role, shard.leader)).collect();
    assert_eq!(shards, [(0, "remote", Some(1)), (1, "remote", Some(1))]);
    await_readiness(full).await;
    assert_eq!((full.cut_off(), full.outage()), (None, None));
    assert_eq!(full.transfer(Some(1), 1, Duration::ZERO).await.unwrap().from, 1);
    assert_intact(&cluster).await;

    let make_space = async {
        await_placement(full, "a leaving node", |now| now.nodes[0].state == "leaving").await;
        let moves = full.plan(None, false).await.unwrap().moves;
        let first = moves.iter().find(|one| one.shard == Some(0)).unwrap();
        assert_eq!((first.kind, first.waits_for.as_deref()), ("learn", Some("the disk of node 2 is full")));
        cluster.disk(2, 10);
    };
    tokio::join!(leave(full, 1, false), make_space);
    cluster.stop(1).await;
    assert_intact(&cluster).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn only_copy_of_a_shard_is_never_given_up() {
    let mut cluster = Cluster::empty(settings(3));
    (cluster.placement.replicas, cluster.placement.replace_after) = (1, Duration::from_secs(1));
    cluster.grow(1..=3).await;
    write(cluster.node(1)).await;
    let (address, shards) = (cluster.address(3), stored_shards(cluster.node(3)));
    cluster.stop(3).await;
    let down = await_placement(cluster.node(1), "an outage", |now| warns(now, "cannot be copied")).await;
    assert_eq!(replicas(&down), [1; 3]);
    assert_eq!(cluster.node(1).leave(3, true).await.unwrap_err().code, Code::InvalidRequest);
    assert_eq!(eventually("an outage", async || cluster.node(1).outage()).await.shards, shards);
    assert_eq!(cluster.node(1).cut_off(), None);
    cluster.restart(3, &address).await;
    cluster.placed().await;
    assert_intact(&cluster).await;
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leaving_node_hands_over_its_only_copy_from_a_new_address() {
    let mut cluster = Cluster::start_placed(3, settings(3), 1, &[]).await;
    write(cluster.node(1)).await;
    // Full disks block the move until the node has restarted.
    [1, 2].into_iter().for_each(|number| cluster.disk(number, 92));
    let states = |now: &ClusterPlacement, state: &str| now.nodes.iter().filter(|node| node.state == state).count();
    await_placement(cluster.node(3), "two full nodes", |now| states(now, "full") == 2).await;
    tokio::select! {
        () = leave(cluster.node(1), 3, false) => panic!("the node left without a place for its shard"),
        _ = await_placement(cluster.node(3), "a leaving node", |now| states(now, "leaving") == 1) => {}
    }
    let new_address = crate::support::private_listener().await.local_addr().unwrap().to_string();
    cluster.stop(3).await;
    cluster.restart(3, &new_address).await;
    [1, 2].into_iter().for_each(|number| cluster.disk(number, 10));
    leave(cluster.node(1), 3, false).await;
    cluster.stop(3).await;
    assert_intact(&cluster).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn upgraded_cluster_keeps_all_copies_until_the_operator_sets_a_number() {
    let old = Settings { knows: SupportedFormats { format: 3, ..knows() }, ..settings(4) };
    let mut cluster = Cluster::start_placed(4, old, 3, &["a", "b"]).await;
    write(cluster.node(1)).await;
    assert_eq!(cluster.node(1).set_replicas(3).await.unwrap_err().code, Code::ClusterFormat);
    cluster.settings.knows = knows();
    for number in 1..=4 {
        let address = cluster.address(number);
        cluster.stop(number).await;
        cluster.restart(number, &address).await;
    }
    eventually("an upgrade", async || cluster.node(1).upgrade_format(UpgradeMode::Do).await.ok()).await;
    let has_zones = |now: &ClusterPlacement| now.settled && now.nodes.iter().all(|node| node.zone.is_some());
    let raised = await_placement(cluster.node(2), "the zones", has_zones).await;
    assert_eq!((raised.replicas, replicas(&raised)), (None, vec![4; 4]));

    for bad in [0, 2, 4, 7] {
        assert_eq!(cluster.node(2).set_replicas(bad).await.unwrap_err().code, Code::InvalidRequest);
    }
    assert_eq!(cluster.node(2).set_replicas(3).await.unwrap().replicas, Some(3));
    let reduced = cluster.placed().await;
    assert_eq!(replicas(&reduced), [3; 4]);
    assert!(
        reduced.shards.iter().flat_map(|shard| &shard.replicas).all(|one| one.generation == 0),
        "nothing is copied"
    );

    cluster.add(5).await;
    assert!(stored_shards(cluster.node(5)).len() < 4, "the log before the first rows creates no replicas");
    cluster.node(5).set_replicas(5).await.unwrap();
    assert_eq!(replicas(&cluster.placed().await), [4; 5]);
    assert_intact(&cluster).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn joining_node_and_replacement_are_ready_only_with_their_replicas() {
    let copied = |node: &Node| node.replicas().iter().skip(1).filter(|(_, status)| status.applied.is_some()).count();
    let mut cluster = Cluster::start_placed(1, settings(4), 3, &[]).await;
    for number in [2, 3] {
        cluster.add(number).await;
        await_readiness(cluster.node(number)).await;
        assert_eq!(copied(cluster.node(number)), 4);
    }
    cluster.placed().await;
    cluster.stop(3).await;
    cluster.add(4).await;
    await_readiness(cluster.node(4)).await;
    assert_eq!(copied(cluster.node(4)), 3, "the lost node keeps its share until it is removed");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn first_placement_is_refused_while_a_node_leaves() {
    let old = Settings { knows: SupportedFormats { format: 3, ..knows() }, ..settings(1) };
    let mut cluster = Cluster::start_placed(1, old, 3, &[]).await;
    let address = cluster.address(1);
    cluster.settings.knows = knows();
    cluster.stop(1).await;
    cluster.restart(1, &address).await;
    eventually("an upgrade", async || cluster.node(1).upgrade_format(UpgradeMode::Do).await.ok()).await;
    // A full disk keeps node 2 from taking over the leadership, so node 1 stays a member.
    cluster.add_with_disk(2, 92).await;
    cluster.placed().await;
    await_placement(cluster.node(1), "a full node", |now| now.nodes[1].state == "full").await;
    let set_replicas = async {
        await_placement(cluster.node(2), "a leaving node", |now| now.nodes[0].state == "leaving").await;
        let error = retry("a refusal", || cluster.node(2).set_replicas(3)).await.unwrap_err();
        assert!(error.message.contains("joining or leaving"), "{error}");
        cluster.disk(2, 10);
    };
    tokio::join!(leave(cluster.node(2), 1, false), set_replicas);
    cluster.stop(1).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn error_names_the_metadata_group_if_it_has_no_leader() {
    let mut cluster = Cluster::start_placed(2, settings(1), 3, &[]).await;
    let leader = eventually("a leader", async || cluster.node(1).replicas().remove(0).1.leader).await.0;
    cluster.stop(leader).await;
    let error = cluster.node(3 - leader).workflows().await.unwrap_err();
    assert!(error.message.starts_with("the metadata group currently has no leader"), "{error}");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn metadata_voter_does_not_coalesce_reads() {
    const READS: usize = 20;
    let cluster = Cluster::start_placed(2, settings(1), 3, &[]).await;
    let before = cluster.wires.metadata_reads();
    // One of the two nodes is a follower, and must call the leader for each read.
    let nodes = [cluster.node(1), cluster.node(2)].repeat(READS);
    let reads = nodes.into_iter().map(|node| retry("a read", move || node.workflows()));
    futures::future::try_join_all(reads).await.unwrap();
    assert!(cluster.wires.metadata_reads() - before >= READS);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn move_that_fills_its_target_is_delayed() {
    let mut cluster = Cluster::start_placed(2, settings(6), 1, &[]).await;
    // Node 3 gets one shard from each node, and the copy from node 2 never finishes.
    cluster.wires.cut(2, 3);
    cluster.add(3).await;
    let target = cluster.node(3);
    eventually("two moves", async || (stored_shards(target).len() == 2).then_some(())).await;
    // Each measurement is a round of the health monitor. At least one whole round must see the move.
    for percent in [20_u32, 30, 92, 10] {
        cluster.disk(3, percent.into());
        let is_measured = || (target.health().disk_used_ratio * 100.0 - f64::from(percent)).abs() < 1.0;
        eventually("a disk measurement", async || is_measured().then_some(())).await;
    }
    let delayed = await_placement(target, "a delay", |now| warns(now, "node 3 filled during a move")).await;
    assert_eq!(delayed.nodes[2].state, "full");
    cluster.wires.heal();
    cluster.end().await;
}

//! The target of a leadership transfer fails while the third node is unhealthy.
//!
//! An unhealthy node votes but does not stand for election, so the old leader has to recover from the transfer itself.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::time::Duration;

use futures::future::join_all;
use orbit_harness::load::RetryingClient;
use orbit_harness::{Client, Disk, Node, Outcome, Request};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use super::probe;
use super::scene::{SHARDS, Scene, id_on, launch, options, until, world};
use crate::support::{PATIENCE, caller};

/// Time limit for recovery, which normally takes seconds. The limit can be generous, because a stuck shard would not
/// recover until the transfer target returns.
const RECOVERY_MAX: Duration = Duration::from_secs(45);
/// Number of rounds that must interrupt a leadership transfer. The target's failure races with the transfer, so a test
/// repeats its round until it reaches this number.
const INTERRUPTED_ROUNDS: usize = 2;
const ROUNDS_MAX: usize = 30;
/// The message that the leader logs just before it starts a transfer, once the target has agreed.
const TRANSFER_LOGGED: &str = "manual leadership transfer";

#[derive(Debug, Clone, Copy)]
enum Failure {
    Kill,
    Freeze,
}

#[test]
fn shards_stay_writable_when_the_transfer_target_dies() {
    run("transfer-kill", Failure::Kill);
}

#[test]
fn shards_stay_writable_when_the_transfer_target_freezes() {
    run("transfer-freeze", Failure::Freeze);
}

fn run(name: &str, failure: Failure) {
    world(name).run(async |world| {
        let disks = [("n1", Disk::Folder), ("n2", Disk::Folder), ("n3", Disk::Tmpfs { mib: 1_024 })];
        let nodes = disks.map(|(name, disk)| world.add_node(name, &options().disk(disk)).unwrap());
        let seeds: Vec<_> = nodes.iter().map(|node| node.addresses().peer).collect();
        nodes.iter().for_each(|node| node.configure(|config| config.set("cluster.seeds", seeds.clone())));
        let mut scene = Scene::bootstrap(world, nodes.to_vec(), &launch()).await;
        scene.load.load(6).await;
        let [leader, target, third] = &nodes;
        let mut interrupted = 0;
        for round in 0..ROUNDS_MAX {
            third.disk(|disk| disk.fill_to(92)).unwrap();
            until("n3 is unhealthy", async || scene.health(third).await["condition"]["disk"] == "full").await;
            let leader_id = node_id(&scene, leader).await;
            until("n1 leads every shard", async || transfer_all(&scene, leader, leader_id).await == SHARDS).await;
            scene.load.shared.progress(50).await;

            interrupted += usize::from(interrupt_transfers(&scene, leader, target, failure).await);
            assert_recovers(&scene, [leader, third], round).await;
            match failure {
                Failure::Kill => target.restart().await.unwrap_or_else(|error| panic!("{error}")),
                Failure::Freeze => target.go_on().unwrap(),
            }
            scene.load.shared.goes_on(&target.addresses().http);
            if interrupted == INTERRUPTED_ROUNDS {
                break;
            }
        }
        assert!(interrupted > 0, "no transfer was interrupted; does the leader still log {TRANSFER_LOGGED:?}?");
        scene.end().await;
        scene.admin_check(target).await;
    });
}

pub async fn node_id(scene: &Scene<'_>, node: &Node) -> u64 {
    let cluster = scene.ask(node, &Request::get("cluster", node.name(), "/v1/cluster"), 200).await;
    let member = cluster["nodes"].as_array().unwrap().iter().find(|member| member["name"] == node.name());
    member.unwrap()["id"].as_u64().unwrap()
}

/// Requests the transfer of all shards concurrently, without retries. Returns the number that succeeded.
async fn transfer_all(scene: &Scene<'_>, at: &Node, to: u64) -> u64 {
    let transfers = (0..SHARDS).map(async |shard| {
        let request = Request::post("transfer", "", "/v1/cluster/transfer", json!({"shard": shard, "to": to}));
        let outcome = Client::new(&scene.load.shared.recorder).unwrap().call(&at.addresses(), &request).await;
        u64::from(matches!(outcome, Outcome::Answered { status: 200, .. }))
    });
    join_all(transfers).await.into_iter().sum()
}

/// Transfers the leadership of all shards to `target`, and kills or freezes `target` when the first transfer starts.
/// Returns true if a transfer started but did not succeed.
async fn interrupt_transfers(scene: &Scene<'_>, leader: &Node, target: &Node, failure: Failure) -> bool {
    let target_id = node_id(scene, target).await;
    let mut log = File::open(leader.dir().join("log")).unwrap();
    log.seek(SeekFrom::End(0)).unwrap();
    let mut logged = Vec::new();
    let mut started = || {
        log.read_to_end(&mut logged).unwrap();
        String::from_utf8_lossy(&logged).matches(TRANSFER_LOGGED).count() as u64
    };
    let mut transfers = std::pin::pin!(futures::future::maybe_done(transfer_all(scene, leader, target_id)));
    // Poll instead of sleeping, because a transfer can be shorter than the resolution of a timer.
    while futures::poll!(&mut transfers).is_pending() && started() == 0 {
        tokio::task::yield_now().await;
    }
    scene.load.shared.stands_still(&target.addresses().http);
    match failure {
        Failure::Kill => _ = target.kill().await.unwrap(),
        Failure::Freeze => target.stop().unwrap(),
    }
    transfers.as_mut().await;
    let (started, succeeded) = (started(), transfers.take_output().unwrap());
    println!("{failure:?}: {started} transfers started, {succeeded} succeeded");
    started > succeeded
}

/// Asserts that both surviving nodes accept a write for every shard, and that their health reports name the actual
/// leaders.
async fn assert_recovers(scene: &Scene<'_>, survivors: [&Node; 2], round: usize) {
    let (shared, began) = (&scene.load.shared, Instant::now());
    let health = async || join_all(survivors.map(|node| scene.health(node))).await;
    let mut started = Vec::new();
    for node in survivors {
        for shard in 0..SHARDS {
            let id = id_on(shard, &format!("transfer-{round}-{}", node.name()));
            if timeout(RECOVERY_MAX, probe::start(shared, &[node.addresses()], &id)).await.is_err() {
                panic!("shard {shard} refuses writes at {}; health: {}", node.name(), json!(health().await));
            }
            started.push(id);
        }
    }
    println!("every shard is writable {:?} after the transfers were answered", began.elapsed());
    let ids = join_all(survivors.map(|node| node_id(scene, node))).await;
    until("health names one surviving leader per shard", async || agree_on_leaders(&health().await, &ids)).await;
    let mut client = RetryingClient::of(shared, 0);
    for id in started {
        timeout(PATIENCE, caller::follow(shared, &mut client, &id)).await.expect("an execution did not finish");
    }
}

/// True if, for each shard, exactly one of the nodes `ids` claims to be the leader and all of those nodes agree.
fn agree_on_leaders(health: &[Value], ids: &[u64]) -> bool {
    (0..SHARDS as usize).all(|shard| {
        let views = || health.iter().map(|health| &health["shards"][shard]);
        let leaders: Vec<_> = views().zip(ids).filter(|(view, _)| view["role"] == "leader").collect();
        matches!(leaders[..], [(_, id)] if views().all(|view| view["leader"] == *id))
    })
}

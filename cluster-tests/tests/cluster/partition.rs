//! Partitions and pauses under load, while clients can reach every node. Acknowledged writes survive, reads are never
//! stale, and the majority makes progress.

use std::process::Command;
use std::time::Duration;

use orbit_harness::{Addresses, Client, Cut, Node, Request};
use serde_json::json;
use tokio::task::JoinSet;

use super::probe::{DOCUMENT, Probe, Reads};
use super::scene::{SHARDS, Scene, id_on, until, world};
use super::transfer::node_id;
use crate::support::PATIENCE;

/// Minimum duration of a partition: several times as long as an election.
const CUT_TIME: Duration = Duration::from_secs(4);
const PAUSE: Duration = Duration::from_secs(3);
/// Number of writes that the other nodes must acknowledge during the fault, for each shard that the affected node led.
const WRITES: u64 = 15;

/// Calls `cut` to inject a fault, checks that the node `old` serves no stale reads for the shards that it led, and then
/// calls `heal`.
async fn probe_during_fault(
    scene: &Scene<'_>,
    name: &str,
    old: &Node,
    time: Duration,
    cut: impl FnOnce(),
    heal: impl FnOnce(),
) {
    scene.balanced().await;
    let name = format!("{name}-{}", old.name());
    let led = scene.led(old).await;
    let mut probes = Vec::new();
    for shard in &led {
        probes.push(Probe::on(&scene.load.shared, *shard, &name).await);
    }
    scene.load.shared.progress(60).await;
    cut();
    let at = old.addresses();
    let others = scene.nodes.iter().map(Node::addresses).filter(|other| other.http != at.http);
    let elsewhere: Vec<Addresses> = others.collect();
    let mut runs = JoinSet::new();
    for probe in probes {
        runs.spawn(probe.run(elsewhere.clone(), at.clone(), time, WRITES));
    }
    let ran = runs.join_all().await;
    scene.steps_on(&(0..SHARDS).collect(), scene.mark()).await;
    heal();
    let mut reads = Reads::default();
    for (probe, asked) in ran {
        reads = reads.and(asked.outcomes().await);
        probe.end().await;
    }
    println!("{name}: it led {led:?}, reads at it meanwhile: {reads:?}");
    assert!(reads.current + reads.refused > 0, "no read was sent to {}", old.name());
    scene.wait_until_writable(&name).await;
}

/// Runs `test` on a cluster under load, then checks the histories.
fn under_load(name: &str, seed: u64, test: impl AsyncFnOnce(&Scene<'_>) + Send) {
    let world = world(name);
    world.run(async |world| {
        let mut scene = Scene::busy(world, seed).await;
        scene.load.deploy(DOCUMENT).await;
        test(&scene).await;
        scene.end().await;
    });
}

#[test]
fn isolated_leader_serves_no_stale_reads() {
    under_load("alone", 4, async |scene| {
        let links = scene.world.links();
        for (node, how) in scene.nodes.iter().zip([Cut::Silent, Cut::Rejected, Cut::Silent]) {
            let cut = || links.isolate(node.name(), how).unwrap();
            probe_during_fault(scene, "alone", node, CUT_TIME, cut, || links.heal().unwrap()).await;
        }
    });
}

#[test]
fn leader_behind_a_one_way_partition_is_replaced() {
    under_load("one-way", 5, async |scene| {
        let links = scene.world.links();
        for (node, mute) in scene.nodes.iter().zip([true, false, true]) {
            let others = scene.nodes.iter().map(Node::name).filter(|other| *other != node.name());
            let cut = || {
                for other in others {
                    let (from, to) = if mute { (node.name(), other) } else { (other, node.name()) };
                    links.cut_one_way(from, to, Cut::Silent).unwrap();
                }
            };
            let name = if mute { "mute" } else { "deaf" };
            probe_during_fault(scene, name, node, CUT_TIME, cut, || links.heal().unwrap()).await;
        }
    });
}

#[test]
fn bridge_partition_does_not_stop_progress() {
    under_load("bridge", 6, async |scene| {
        let links = scene.world.links();
        for (place, node) in scene.nodes.iter().enumerate() {
            let [bridge, other] = [1, 2].map(|next| scene.nodes[(place + next) % 3].name());
            let cut = || links.partition(&[&[node.name(), bridge], &[bridge, other]], Cut::Silent).unwrap();
            probe_during_fault(scene, "bridge", node, CUT_TIME, cut, || links.heal().unwrap()).await;
        }
    });
}

/// Regression: both ends of the link kept their groups, so definitions and messages did not reach every leader.
#[test]
fn new_workflow_with_children_runs_on_every_shard_despite_a_broken_link() {
    const FAMILY: &str = "
{name: child, version: 1.0.0, steps: [{id: nap, sleep: 1ms}]}
---
name: parent
version: 1.0.0
workflows: {child: {version: 1.0.0}}
steps: [{id: children, for: {each: range(12), as: n}, workflow: {name: child}}]
";
    world("broken-link").run(async |world| {
        let scene = Scene::quiet(world).await;
        let [one, other, bridge] = [0, 1, 2].map(|index| &scene.nodes[index]);
        let sides: [&[&str]; 2] = [&[one.name(), bridge.name()], &[bridge.name(), other.name()]];
        let other_id = node_id(&scene, other).await;
        world.links().partition(&sides, Cut::Rejected).unwrap();
        scene.load.deploy(FAMILY).await;
        for shard in 0..SHARDS {
            let id = id_on(shard, "parent");
            let mut client = Client::new(&scene.load.shared.recorder).unwrap();
            let start = Request::start("parent", &id, &json!({}));
            let (_, started) = client.settle(&[bridge.addresses()], &start, PATIENCE).await.unwrap();
            assert_eq!(started["execution_id"], id, "{started}");
            let wait = Request::wait(&id, Duration::from_secs(1));
            until("the parent completes", async || scene.ask(bridge, &wait, 200).await["status"] == "COMPLETED").await;
        }
        until("the node names the link", async || scene.health(one).await["broken_links"] == json!([other_id])).await;
        let transfer = Request::post("transfer", "", "/v1/cluster/transfer", json!({"shard": 0, "to": other_id}));
        until("a transfer to an end of the link is refused", async || {
            let outcome = Client::new(&scene.load.shared.recorder).unwrap().call(&bridge.addresses(), &transfer).await;
            format!("{outcome:?}").contains("would not keep the leadership")
        })
        .await;
        world.links().heal().unwrap();
        scene.balanced().await;
    });
}

#[test]
fn paused_leader_serves_no_stale_reads() {
    under_load("stopped", 7, async |scene| {
        for node in &scene.nodes {
            let (shared, address) = (&scene.load.shared, node.addresses().http);
            let stop = || {
                shared.stands_still(&address);
                node.stop().unwrap();
            };
            let go_on = || {
                node.go_on().unwrap();
                shared.goes_on(&address);
            };
            probe_during_fault(scene, "stopped", node, PAUSE, stop, go_on).await;
        }
    });
}

/// Runs `nft` in a node's network namespace.
fn rules(node: &Node, rules: &'static str) {
    let done = node.namespace().run(move || Command::new("nft").arg(rules).status()).unwrap();
    assert!(done.success(), "nft {rules}");
}

/// A leader that can open connections but cannot accept any still keeps its followers, but requests forwarded to it
/// hang. It must step down, because until then no node can list executions.
#[test]
fn node_without_inbound_connections_gives_up_leadership() {
    under_load("uncalled", 10, async |scene| {
        let node = &scene.nodes[2];
        assert!(!scene.led(node).await.is_empty());
        rules(
            node,
            "add table inet closed; add chain inet closed in { type filter hook input priority 0; }; \
             add rule inet closed in tcp dport 7402 drop",
        );
        until("it leads nothing", async || scene.led(node).await.is_empty()).await;
        for other in &scene.nodes[..2] {
            scene.ask(other, &Request::get("list", "", "/v1/executions?limit=3"), 200).await;
        }
        scene.steps_on(&(0..SHARDS).collect(), scene.mark()).await;
        assert!(node.log().contains("but they cannot reach it"), "{}", node.log());
        rules(node, "delete table inet closed");
        scene.balanced().await;
        scene.wait_until_writable("uncalled").await;
    });
}

//! Upgrades and rollbacks under load. `ORBIT_BIN_BEFORE` names the older binary; `make long PART=roll` builds it.
//!
//! For the single-node test, the older binary must be a release with cluster format 1. For the three-node test, it must
//! be a release with a later format.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use orbit_harness::load::{PATIENCE, RetryingClient, schedules};
use orbit_harness::{Launch, Node, Request};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cluster::scene::{self, Scene, launch, options, until, world};
use crate::support::load::Load;

/// Number of upgrade and rollback cycles.
const ROUNDS: usize = 3;
/// Number of acknowledgements to wait for between two stages of a test.
const PROGRESS: u64 = 150;
/// The first cluster format with schedules and delayed starts.
const SCHEDULES_FORMAT: u64 = 4;

fn binary_before() -> PathBuf {
    std::env::var_os("ORBIT_BIN_BEFORE").expect("set ORBIT_BIN_BEFORE to the previous release's binary").into()
}

fn before() -> Launch {
    Launch::dev(binary_before())
}

/// Restarts the node as another version, under load.
async fn restart_as(scene: &Scene<'_>, node: &Node, version: &Launch) {
    assert_eq!(node.terminate().await.unwrap().code(), Some(0), "{} did not exit cleanly", node.name());
    node.start(version).unwrap();
    node.ready().await.unwrap_or_else(|error| panic!("{error}"));
    scene.load.shared.progress(PROGRESS).await;
}

async fn format_of(scene: &Scene<'_>, node: &Node) -> u64 {
    let cluster = scene.ask(node, &Request::get("cluster", node.name(), "/v1/cluster"), 200).await;
    cluster["format"].as_u64().unwrap()
}

#[test]
fn one_node_rolls_forward_and_back_then_upgrades_its_format_and_grows() {
    let world = world("roll");
    world.run(async |world| {
        let nodes = ["n1", "n2", "n3"].map(|name| world.add_node(name, &options()).unwrap());
        let logs = nodes.iter().map(|node| node.dir().join("log")).collect();
        let mut scene = Scene { world, nodes: nodes.to_vec(), load: Load::new(world.dir().to_owned(), logs) };
        let first = &nodes[0];
        scene.load.shared.at.send_replace(vec![first.addresses()]);
        first.start(&before()).unwrap();
        first.ready().await.unwrap_or_else(|error| panic!("{error}"));
        scene.load.load(4).await;
        scene.load.shared.progress(PROGRESS).await;

        for round in 1..=ROUNDS {
            println!("round {round}: forward, and back");
            restart_as(&scene, first, &launch()).await;
            assert_eq!(format_of(&scene, first).await, 1, "the format changed without an upgrade");
            restart_as(&scene, first, &before()).await;
        }
        println!("forward, for good");
        restart_as(&scene, first, &launch()).await;
        let raised = scene.ask(first, &Request::post("raise", "", "/v1/cluster/raise", json!({})), 200).await;
        println!("{raised}");
        assert!(format_of(&scene, first).await > 1);
        scene.load.shared.progress(PROGRESS).await;

        println!("no way back");
        assert_eq!(first.terminate().await.unwrap().code(), Some(0));
        first.start(&before()).unwrap();
        assert_ne!(first.ended().await.unwrap().code(), Some(0));
        assert!(first.log().contains("its format is"), "the node did not log the reason");
        first.start(&launch()).unwrap();
        first.ready().await.unwrap_or_else(|error| panic!("{error}"));
        scene.load.shared.progress(PROGRESS).await;

        println!("two more nodes join");
        for node in &nodes[1..] {
            node.configure(|config| config.set("cluster.seeds", vec![first.addresses().peer]));
            node.start(&launch()).unwrap();
        }
        scene.ready().await;
        scene.load.shared.at.send_replace(nodes.iter().map(Node::addresses).collect());
        scene.balanced().await;
        scene.load.shared.progress(PROGRESS).await;
        println!("… and the first one is lost");
        first.kill().await.unwrap();
        until("the others lead all", async || {
            let led = [scene.led(&nodes[1]).await.len(), scene.led(&nodes[2]).await.len()];
            led.iter().sum::<usize>() as u64 == scene::SHARDS
        })
        .await;
        scene.load.shared.progress(PROGRESS).await;
        first.restart().await.unwrap_or_else(|error| panic!("{error}"));
        let histories = scene.end().await;
        println!("{} histories are whole", histories.len());
    });
}

/// Restarts the nodes as `version`, one at a time. The node at index `killed` gets SIGKILL, so that `version` has to
/// recover a store that the other version did not close cleanly.
async fn roll(scene: &Scene<'_>, name: &str, version: &Launch, killed: usize) {
    for (index, node) in scene.nodes.iter().enumerate() {
        if index == killed {
            assert_eq!(node.kill().await.unwrap().code(), None, "{} had already exited", node.name());
        } else {
            assert_eq!(node.terminate().await.unwrap().code(), Some(0), "{} did not exit cleanly", node.name());
        }
        // Require progress while the node is down. While the second node is down, the quorum consists of one node of
        // each version.
        scene.load.shared.progress(PROGRESS).await;
        node.start(version).unwrap();
        scene.ready().await;
        // Wait until every node leads a shard again, so that each version replicates to the other.
        scene.balanced().await;
        scene.wait_until_writable(&format!("{name}-{}", node.name())).await;
        if index == killed {
            scene.admin_check(node).await;
        }
    }
}

async fn assert_schedules_are_refused(scene: &Scene<'_>) {
    for home in 0..scene.nodes.len() {
        let mut client = RetryingClient::of(&scene.load.shared, home);
        for request in [schedules::create_request(schedules::IDS[0]), schedules::delayed_request("refused")] {
            let response = client.call(&request).await;
            assert_eq!(response.code(), "CLUSTER_FORMAT", "{request:?}: {response:?}");
        }
        assert_eq!(client.history("refused").await, None);
    }
}

async fn upgrade_format(scene: &Scene<'_>) {
    let raised = scene.ask(&scene.nodes[0], &Request::post("raise", "", "/v1/cluster/raise", json!({})), 200).await;
    let format = raised["to"].as_u64().unwrap().max(SCHEDULES_FORMAT);
    for node in &scene.nodes {
        until("each node has the new format", async || format_of(scene, node).await >= format).await;
    }
}

/// Runs schedules and delayed starts across a rolling restart, and then closes the load.
async fn roll_with_schedules(scene: &Scene<'_>, version: &Launch) {
    let (shared, mut workload) = (&scene.load.shared, JoinSet::new());
    workload.spawn(schedules::run(Arc::clone(shared), schedules::FAULTY_SKEW_MS));
    until("a delayed execution ends", async || shared.ledger().ends.contains_key("delayed-0")).await;
    roll(scene, "restart", version, 2).await;
    shared.closing.store(true, Ordering::SeqCst);
    timeout(PATIENCE, workload.join_all()).await.expect("the schedules did not finish");
}

#[test]
fn three_nodes_roll_forward_and_back() {
    world("roll-three").run(async |world| {
        // Take frequent snapshots, so that each version has to open a store whose log the other has purged.
        let [old, new] = [Launch::server(binary_before()).arg("--insecure-listen"), launch()]
            .map(|version| version.env("ORBIT_SNAPSHOT_EVERY", "100"));
        let nodes = world.add_cluster(&["n1", "n2", "n3"], &options()).unwrap();
        let mut scene = Scene::bootstrap(world, nodes, &old).await;
        scene.load.load(5).await;
        scene.balanced().await;
        scene.load.shared.progress(PROGRESS).await;
        let format = format_of(&scene, &scene.nodes[0]).await;
        for (name, version, killed) in [("upgrade", &new, 1), ("rollback", &old, 1), ("second-upgrade", &new, 0)] {
            roll(&scene, name, version, killed).await;
            assert_eq!(format_of(&scene, &scene.nodes[0]).await, format, "the {name} changed the cluster format");
            if name != "rollback" && format < SCHEDULES_FORMAT {
                assert_schedules_are_refused(&scene).await;
            }
        }
        upgrade_format(&scene).await;
        roll_with_schedules(&scene, &new).await;
        scene.end().await;
        scene.admin_check(&scene.nodes[0]).await;
    });
}

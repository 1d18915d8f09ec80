//! Invalid traffic on the peer port, and membership requests that must be refused.

use std::collections::BTreeSet;

use orbit_harness::{Client, Config, Outcome, Request};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Duration, timeout};

use super::scene::{Scene, launch, options, until, world};

/// Number of connections to each peer port that send invalid data or nothing at all.
const INVALID_CONNECTIONS: u64 = 60;

/// Sends invalid data to a peer port, and ignores the response.
async fn send_invalid_data(peer: String, number: u64) {
    let mut rng = SmallRng::seed_from_u64(number);
    let mut garbage = vec![0; 1 << (number % 18)];
    rng.fill_bytes(&mut garbage);
    let said = match number % 5 {
        0 => garbage,
        1 => b"GET /v1/health HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n".to_vec(),
        2 => [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &garbage].concat(),
        3 => b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0".to_vec(),
        _ => Vec::new(),
    };
    let Ok(mut stream) = TcpStream::connect(peer).await else { return };
    let mut heard = Vec::new();
    let talk = async {
        stream.write_all(&said).await?;
        stream.read_to_end(&mut heard).await
    };
    // Ignore a timeout: the node keeps a connection open if it has received nothing on it.
    let _ = timeout(Duration::from_secs(5), talk).await;
}

#[test]
fn invalid_traffic_on_the_peer_port_does_no_harm() {
    let world = world("strangers");
    world.run(async |world| {
        let mut scene = Scene::busy(world, 9).await;
        scene.load.shared.progress(60).await;
        let mut strangers = JoinSet::new();
        for node in &scene.nodes {
            for number in 0..INVALID_CONNECTIONS {
                strangers.spawn(send_invalid_data(node.addresses().peer, number));
            }
        }
        scene.load.shared.progress(150).await;
        strangers.join_all().await;
        scene.wait_until_writable("strangers").await;
        scene.end().await;
    });
}

/// Asks the node at index `at` to remove `node_id`. Asserts that the request is definitely refused, and returns the
/// reason.
async fn refused(scene: &Scene<'_>, at: usize, node_id: u64) -> String {
    let mut client = Client::new(&scene.load.shared.recorder).unwrap();
    let leave = Request::post("leave", "", "/v1/cluster/leave", json!({"node_id": node_id}));
    match client.call(&scene.nodes[at].addresses(), &leave).await {
        Outcome::Answered { status: 200..300, output } => panic!("node {node_id} may leave: {output}"),
        Outcome::Answered { status, output } => format!("{status} {output}"),
        Outcome::Refused(why) => why,
        Outcome::Unknown(why) => panic!("removing node {node_id} has an unknown outcome: {why}"),
    }
}

async fn number_of(scene: &Scene<'_>, at: usize, name: &str) -> u64 {
    let list = scene.ask(&scene.nodes[at], &Request::get("cluster", "", "/v1/cluster"), 200).await;
    let node = list["nodes"].as_array().into_iter().flatten().find(|node| node["name"] == name);
    node.and_then(|node| node["id"].as_u64()).unwrap_or_else(|| panic!("no {name} in {list}"))
}

#[test]
fn leave_is_refused_if_the_quorum_needs_the_node() {
    let world = world("leave");
    world.run(async |world| {
        let mut scene = Scene::busy(world, 10).await;
        scene.load.shared.progress(60).await;
        let [one, two, three] =
            [number_of(&scene, 0, "n1").await, number_of(&scene, 0, "n2").await, number_of(&scene, 0, "n3").await];
        assert_eq!(scene.nodes[2].kill().await.unwrap().code(), None);
        scene.load.shared.progress(60).await;
        println!("with one of three down: {}", refused(&scene, 0, two).await);
        println!("with one of three down: {}", refused(&scene, 1, one).await);
        println!("no such node: {}", refused(&scene, 1, 99).await);
        scene.nodes[2].restart().await.unwrap_or_else(|error| panic!("{error}"));
        scene.ready().await;
        scene.wait_until_writable("after-refusals").await;

        for (name, number) in [("n3", three), ("n2", two)] {
            let body = json!({"node_id": number});
            scene.ask(&scene.nodes[0], &Request::post("leave", name, "/v1/cluster/leave", body), 200).await;
            let node = world.node(name).unwrap();
            // Kill the removed node and withdraw its address from the clients, because it serves no more requests.
            node.kill().await.unwrap();
            let left = world.nodes().into_iter().filter(|left| left.name() < name);
            scene.load.shared.at.send_replace(left.map(|left| left.addresses()).collect());
            scene.load.shared.progress(60).await;
        }
        println!("the last one: {}", refused(&scene, 0, one).await);
        scene.load.shared.progress(60).await;
        scene.end().await;
    });
}

#[test]
fn concurrent_inits_create_one_cluster() {
    let world = world("init-twice");
    world.run(async |world| {
        let nodes = world.add_cluster(&["n1", "n2", "n3"], &options()).unwrap();
        nodes.iter().for_each(|node| node.start(&launch()).unwrap());
        let recorder = orbit_harness::Recorder::create(&world.dir().join("operations.jsonl")).unwrap();
        let init = Request::post("init", "", "/v1/cluster/init", json!({}));
        let mut answered = Vec::new();
        let mut asked = JoinSet::new();
        for node in &nodes[..2] {
            let (at, init, recorder) = ([node.addresses()], init.clone(), std::sync::Arc::clone(&recorder));
            asked.spawn(async move {
                let mut client = Client::new(&recorder).unwrap();
                client.settle(&at, &init, crate::support::PATIENCE).await.unwrap_or_else(|error| panic!("{error}"))
            });
        }
        for (status, body) in asked.join_all().await {
            println!("init: {status} {body}");
            answered.extend((status == 200).then(|| body["cluster"].clone()));
        }
        let mut client = Client::new(&recorder).unwrap();
        if answered.is_empty() {
            let again = client.settle(&[nodes[0].addresses()], &init, crate::support::PATIENCE).await;
            let (status, body) = again.unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(status, 200, "{body}");
            answered.push(body["cluster"].clone());
        }
        for node in &nodes {
            node.ready().await.unwrap_or_else(|error| panic!("{error}"));
            let list = client
                .settle(&[node.addresses()], &Request::get("cluster", "", "/v1/cluster"), crate::support::PATIENCE)
                .await;
            let (status, list) = list.unwrap_or_else(|error| panic!("{error}"));
            assert_eq!((status, &list["cluster"]), (200, &answered[0]), "{list}");
        }
        let clusters: BTreeSet<_> = answered.iter().map(Value::to_string).collect();
        assert_eq!(clusters.len(), 1, "{clusters:?}");
    });
}

/// `init` must report unreachable seeds. Otherwise a mistyped seed would silently result in two clusters.
#[test]
fn init_reports_unreachable_seeds() {
    let world = world("init-alone");
    world.run(async |world| {
        let seeds = vec!["127.0.0.1:9".to_owned()];
        let alone = world.add_node("n1", &options().config(Config::new().with("cluster.seeds", seeds))).unwrap();
        alone.start(&launch()).unwrap();
        let recorder = orbit_harness::Recorder::create(&world.dir().join("operations.jsonl")).unwrap();
        let init = Request::post("init", "", "/v1/cluster/init", json!({}));
        let mut client = Client::new(&recorder).unwrap();
        let made = client.settle(&[alone.addresses()], &init, crate::support::PATIENCE).await;
        let (status, body) = made.unwrap_or_else(|error| panic!("{error}"));
        assert_eq!((status, &body["silent_seeds"]), (200, &json!(["127.0.0.1:9"])), "{body}");
    });
}

#[test]
fn join_with_a_duplicate_name_is_refused() {
    let world = world("same-name");
    world.run(async |world| {
        let mut scene = Scene::busy(world, 11).await;
        let seeds: Vec<String> = scene.nodes.iter().map(|node| node.addresses().peer).collect();
        let config = Config::new().with("cluster.seeds", seeds).with("node.name", "n1");
        let second = world.add_node("n4", &options().config(config)).unwrap();
        second.start(&launch()).unwrap();
        until("the second n1 says that it is not taken in", async || second.log().contains("join request was refused"))
            .await;
        // Using an HTTP port as a seed must produce a hint, not an HTTP/2 frame error.
        let ports: Vec<String> = scene.nodes.iter().map(|node| node.addresses().http).collect();
        let lost = world.add_node("n5", &options().config(Config::new().with("cluster.seeds", ports))).unwrap();
        lost.start(&launch()).unwrap();
        until("n5 says that its seeds are not ports for nodes", async || lost.log().contains("peer.advertise?")).await;
        lost.kill().await.unwrap();
        let list = scene.ask(&scene.nodes[1], &Request::get("cluster", "", "/v1/cluster"), 200).await;
        assert_eq!(list["nodes"].as_array().map(Vec::len), Some(3), "{list}");
        second.kill().await.unwrap();
        scene.load.shared.progress(60).await;
        scene.wait_until_writable("same-name").await;
        scene.end().await;
    });
}

#[test]
fn node_with_a_different_shard_count_exits_and_the_cluster_keeps_working() {
    let world = world("shards");
    world.run(async |world| {
        let mut scene = Scene::busy(world, 12).await;
        let seeds: Vec<String> = scene.nodes.iter().map(|node| node.addresses().peer).collect();
        let newcomer = world.add_node("n4", &options().config(Config::new().with("cluster.seeds", seeds))).unwrap();
        let third = &scene.nodes[2];
        assert_eq!(third.terminate().await.unwrap().code(), Some(0));
        for node in [third, &newcomer] {
            node.configure(|config| config.set("cluster.shards", 8));
            node.start(&launch()).unwrap();
            // The node must exit with code 1. It must not abort because its store is still open.
            assert_eq!(node.ended().await.unwrap().code(), Some(1), "{}", node.name());
            let why = "cluster.shards is 8, and this cluster was created with 4";
            assert!(node.log().contains(why), "{} did not log the reason", node.name());
            node.configure(|config| config.set("cluster.shards", 4));
            node.restart().await.unwrap_or_else(|error| panic!("{error}"));
        }
        scene.wait_until_writable("shards").await;
        scene.end().await;
    });
}

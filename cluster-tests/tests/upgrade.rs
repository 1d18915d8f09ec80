//! From the version before to this one, back, and on, under load. `ORBIT_BIN_BEFORE` names the program of the version
//! before, which knows clusters of one node only; `make long PART=roll` builds it.

use std::path::PathBuf;

use orbit_harness::{Launch, Node, Request};
use serde_json::json;

use crate::cluster::scene::{self, Scene, launch, options, until, world};
use crate::support::load::Load;

/// How often it goes there and back.
const ROUNDS: usize = 3;
/// Acknowledgements between two steps.
const PROGRESS: u64 = 150;

fn before() -> Launch {
    let program =
        std::env::var_os("ORBIT_BIN_BEFORE").expect("ORBIT_BIN_BEFORE names the program of the version before");
    Launch::dev(PathBuf::from(program))
}

/// Ends the node and starts it as another version, under load.
async fn becomes(scene: &Scene<'_>, node: &Node, version: &Launch) {
    assert_eq!(node.terminate().await.unwrap().code(), Some(0), "{} does not end well", node.name());
    node.start(version).unwrap();
    node.ready().await.unwrap_or_else(|error| panic!("{error}"));
    scene.load.shared.progress(PROGRESS).await;
}

async fn format_of(scene: &Scene<'_>, node: &Node) -> u64 {
    let cluster = scene.ask(node, &Request::get("cluster", node.name(), "/v1/cluster"), 200).await;
    cluster["format"].as_u64().unwrap()
}

#[test]
fn a_node_rolls_forward_and_back_until_its_format_is_raised_and_then_others_join_it() {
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
            becomes(&scene, first, &launch()).await;
            assert_eq!(format_of(&scene, first).await, 1, "nobody has raised it");
            becomes(&scene, first, &before()).await;
        }
        println!("forward, for good");
        becomes(&scene, first, &launch()).await;
        let raised = scene.ask(first, &Request::post("raise", "", "/v1/cluster/raise", json!({})), 200).await;
        println!("{raised}");
        assert!(format_of(&scene, first).await > 1);
        scene.load.shared.progress(PROGRESS).await;

        println!("no way back");
        assert_eq!(first.terminate().await.unwrap().code(), Some(0));
        first.start(&before()).unwrap();
        assert_ne!(first.ended().await.unwrap().code(), Some(0));
        assert!(first.log().contains("its format is"), "it does not say why");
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

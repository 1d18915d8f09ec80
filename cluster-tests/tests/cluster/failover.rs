//! Kills nodes under load, one at a time. Their shards must fail over, and each node is restarted before the next kill.
//!
//! `FAILOVER_ROUNDS` (default 5) is the number of kills, and `FAILOVER_SEED` (default 1) seeds them. Each cycle of
//! three kills hits every node, in random order. At each kill, `FAILOVER_OPEN` (default 200) executions are open, most
//! of them sleeping. `orbit bench` starts another `FAILOVER_CROWD` (default 0) executions, which are not checked
//! individually.
//!
//! The failover time runs from a kill to the first completed step on each shard that the node led. It uses history
//! timestamps, which all come from one machine. It is printed and recorded but not asserted, because the machine may be
//! busy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{SystemTime, UNIX_EPOCH};

use orbit_cluster_tests::History;
use orbit_harness::{Node, Request, binary};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::{Duration, sleep};

use super::number;
use super::scene::{Scene, launch, shard_of, until, world};

/// Number of `orbit bench` callers that start the `FAILOVER_CROWD` executions.
const CROWD_CALLERS: &str = "64";

/// Executions that `orbit bench` starts during its warm-up.
const BENCH_WARM_UP: u64 = 100;

/// One kill: the node, the number of open executions, the shards that the node led, and the times at which the signal
/// was sent and the process was gone.
struct Kill {
    node: String,
    open: u64,
    led: BTreeSet<u64>,
    sent_ms: u64,
    dead_ms: u64,
}

#[allow(clippy::disallowed_methods, reason = "compared with the times in histories, which are those of the wall")]
fn now_ms() -> u64 {
    u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap()
}

#[test]
fn shards_of_a_killed_node_fail_over() {
    let (rounds, seed) = (number("FAILOVER_ROUNDS", 5), number("FAILOVER_SEED", 1));
    let (open, crowd) = (number("FAILOVER_OPEN", 200), number("FAILOVER_CROWD", 0));
    println!("FAILOVER_SEED={seed} FAILOVER_ROUNDS={rounds} FAILOVER_OPEN={open} FAILOVER_CROWD={crowd}");
    let world = world("failover");
    world.run(async |world| {
        let mut rng = SmallRng::seed_from_u64(seed);
        let mut scene = Scene::busy(world, seed).await;
        if crowd > 0 {
            started_by_bench(&scene, crowd).await;
        }
        scene.load.crowd(open);
        let mut kills = Vec::new();
        let mut order = Vec::new();
        for _ in 0..rounds {
            if order.is_empty() {
                order = vec![0, 1, 2];
                order.shuffle(&mut rng);
            }
            kills.push(round(&scene, order.pop().unwrap(), open + crowd, &mut rng).await);
        }
        scene.wait_until_writable("killed").await;
        let histories = scene.end().await;
        scene.balanced().await;
        assert_eq!(
            active(&scene).await,
            if crowd > 0 { crowd + BENCH_WARM_UP } else { 0 },
            "executions still sleeping"
        );
        figures(seed, open + crowd, &kills, &histories);

        // Restart all nodes and check that finished histories are unchanged, whichever node leads afterwards.
        for node in &scene.nodes {
            assert_eq!(node.terminate().await.unwrap().code(), Some(0), "{} did not exit cleanly", node.name());
        }
        assert_sigterm_during_startup(&scene.nodes[0]).await;
        world.start_all(&launch()).await.unwrap_or_else(|error| panic!("{error}"));
        assert!(scene.load.histories().await == histories, "a stop of all nodes changed a history");
    });
}

/// Asserts that a node handles `SIGTERM` while it waits for its peers during startup.
async fn assert_sigterm_during_startup(node: &Node) {
    let addresses = node.disk(|disk| Ok(disk.data().join("addresses.json"))).unwrap();
    std::fs::remove_file(&addresses).unwrap();
    node.start(&launch()).unwrap();
    until("it listens", async || addresses.exists()).await;
    assert_eq!(node.terminate().await.unwrap().code(), Some(0), "{} did not exit cleanly without peers", node.name());
}

/// Uses `orbit bench` to start executions that sleep for an hour, in addition to its warm-up executions.
async fn started_by_bench(scene: &Scene<'_>, count: u64) {
    let at = scene.nodes[0].addresses();
    let (count, http) = (count.to_string(), format!("http://{}", at.http));
    let arguments = ["bench", "--sleepers", &count, "--callers", CROWD_CALLERS, "--output", "json", "--address", &http];
    let mut bench = Command::new(binary().unwrap_or_else(|error| panic!("{error}")));
    let out = bench.args(arguments).args(["--grpc-address", &at.grpc]).kill_on_drop(true).output().await.unwrap();
    let report: Value = serde_json::from_slice(&out.stdout).unwrap_or_else(|_| panic!("{out:?}"));
    println!("{report:#}");
    assert_eq!(report["failures"], 0);
}

/// The number of running executions. Each node counts those on the shards that it leads.
async fn active(scene: &Scene<'_>) -> u64 {
    let mut active = 0;
    for node in &scene.nodes {
        let health = scene.ask(node, &Request::get("health", node.name(), "/v1/health"), 200).await;
        active += health["active_executions"].as_u64().unwrap();
    }
    active
}

/// Kills a node once `open_min` executions are open, and restarts it when every shard makes progress again.
async fn round(scene: &Scene<'_>, which: usize, open_min: u64, rng: &mut SmallRng) -> Kill {
    scene.balanced().await;
    let open = AtomicU64::new(0);
    until("that many are open", async || {
        open.store(active(scene).await, SeqCst);
        open.load(SeqCst) >= open_min
    })
    .await;
    scene.load.shared.progress(rng.random_range(1..=60)).await;
    sleep(Duration::from_millis(rng.random_range(0..100))).await;
    let node = &scene.nodes[which];
    let led = scene.led(node).await;
    let sent_ms = now_ms();
    assert_eq!(node.kill().await.unwrap().code(), None, "{} had already exited", node.name());
    let (dead_ms, mark) = (now_ms(), scene.mark());
    scene.steps_on(&led, mark).await;
    // The other shards must make progress too.
    scene.steps_on(&(0..super::scene::SHARDS).collect(), mark).await;
    node.restart().await.unwrap_or_else(|error| panic!("{error}"));
    scene.ready().await;
    Kill { node: node.name().to_owned(), open: open.into_inner(), led, sent_ms, dead_ms }
}

/// Reports the time from each kill to the first successful step on each shard that the killed node led. A step counts
/// only if its timestamp is after the node died, which proves that the new leader recorded it.
fn figures(seed: u64, open: u64, kills: &[Kill], histories: &BTreeMap<String, History>) {
    let mut table = Vec::new();
    let mut longest_ms = 0;
    for (number, kill) in (1..).zip(kills) {
        let first_ms = |shard: &u64| {
            let on_shard = histories.values().filter(|history| shard_of(&history.execution_id) == *shard);
            let successes = on_shard.flat_map(|history| history.of_kind("StepSucceeded"));
            successes.map(orbit_cluster_tests::Event::at_ms).filter(|at_ms| *at_ms > kill.dead_ms).min()
        };
        let steps: BTreeMap<_, _> = kill
            .led
            .iter()
            .filter_map(|shard| first_ms(shard).map(|at_ms| (shard.to_string(), at_ms - kill.sent_ms)))
            .collect();
        longest_ms = longest_ms.max(steps.values().max().copied().unwrap_or(0));
        let first = steps.values().min().copied();
        println!("kill {number} of {}: first steps by shard after ms {steps:?}", kill.node);
        table.push(
            json!({"kill": number, "node": kill.node, "open": kill.open, "led": kill.led, "first_step_after_ms": first,
            "by_shard_ms": steps}),
        );
    }
    println!("longest: {longest_ms} ms");
    write(seed, &json!({"kills": table, "longest_ms": longest_ms, "open": open, "executions": histories.len()}));
}

fn write(seed: u64, figures: &Value) {
    if let Ok(path) = std::env::var("ORBIT_FIGURES") {
        std::fs::write(path, json!({"seeds": seed, "figures": figures}).to_string()).unwrap();
    }
}

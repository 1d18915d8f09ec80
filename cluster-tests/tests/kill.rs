//! Kills a node repeatedly under load. Acknowledged writes survive, and every execution ends.
//!
//! `KILL_ROUNDS` (default 20) is the number of kills, and `KILL_SEED` (default 1) seeds them. Coverage counts the
//! operations that each kill actually interrupted, whatever it was aimed at. The node's phase file shows whether an
//! unsynced append or a snapshot was in progress, and the workers know which results were unanswered. The counts are
//! written to the file named by `ORBIT_FIGURES`.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::time::sleep;

use crate::support::World;
use crate::support::node::{Phases, spawn};

/// Minimum number of kills, out of 200, that must interrupt each kind of activity.
const HITS_MIN_PER_200_KILLS: [(&str, u64); 3] = [("unsynced", 30), ("unanswered", 30), ("snapshot", 5)];
/// Maximum time that a kill waits for the node to enter the targeted phase.
const PHASE_WAIT_MAX: Duration = Duration::from_secs(2);

fn number(variable: &str, otherwise: u64) -> u64 {
    std::env::var(variable).map_or(otherwise, |text| text.parse().unwrap())
}

#[derive(Default)]
struct Hits {
    unsynced: u64,
    unanswered: u64,
    snapshot: u64,
    starting: u64,
}

/// Starts the node and kills it under load. About one round in ten also kills it during the next startup.
async fn round(world: &World, rng: &mut SmallRng, hits: &mut Hits) {
    let node = world.start().await;
    world.shared.progress(rng.random_range(1..=60)).await;
    sleep(Duration::from_millis(rng.random_range(0..100))).await;
    let aims: [fn(Phases) -> bool; 3] = [|_| true, |at| at.unsynced, |at| at.snapshot];
    let at = node.kill_in(aims[rng.random_range(0..aims.len())], PHASE_WAIT_MAX).await;
    world.gone().await;
    let unanswered = world.shared.unanswered.swap(0, Ordering::SeqCst);
    hits.unsynced += u64::from(at.unsynced);
    hits.snapshot += u64::from(at.snapshot);
    hits.unanswered += u64::from(unanswered > 0);
    if rng.random_ratio(1, 10) {
        let mut starting = spawn(&world.dir, &world.data);
        sleep(Duration::from_millis(rng.random_range(0..400))).await;
        starting.kill().await.unwrap();
        hits.starting += 1;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_kills() {
    let (rounds, seed) = (number("KILL_ROUNDS", 20), number("KILL_SEED", 1));
    println!("KILL_SEED={seed} KILL_ROUNDS={rounds}");
    let mut world = World::new("kill");
    let mut rng = SmallRng::seed_from_u64(seed);
    let mut hits = Hits::default();

    let mut first = world.start().await;
    world.load(seed).await;
    assert!(first.terminate().await.0.success());
    world.gone().await;
    for _ in 0..rounds {
        round(&world, &mut rng, &mut hits).await;
    }

    let mut node = world.start().await;
    world.finish().await;
    let histories = world.histories().await;
    world.judge(&histories);
    // Finished histories must not change across a clean restart.
    world.shared.at.send_replace(Vec::new());
    assert!(node.terminate().await.0.success());
    let mut node = world.start().await;
    assert!(world.histories().await == histories, "a clean stop changed a history; see {}", world.dir.display());
    assert!(node.terminate().await.0.success());

    let counted = [hits.unsynced, hits.unanswered, hits.snapshot];
    let figures = json!({
        "kills": rounds, "unsynced": hits.unsynced, "unanswered": hits.unanswered, "snapshot": hits.snapshot,
        "starting": hits.starting, "executions": histories.len(), "refused": world.shared.refusals(),
    });
    println!("{figures}");
    if let Ok(path) = std::env::var("ORBIT_FIGURES") {
        std::fs::write(path, json!({"seeds": seed, "figures": figures}).to_string()).unwrap();
    }
    for ((what, least), count) in HITS_MIN_PER_200_KILLS.into_iter().zip(counted) {
        let least = (least * rounds).div_ceil(200);
        assert!(count >= least, "only {count} of {rounds} kills hit {what}; the test needs {least}");
    }
    world.clean_up();
}

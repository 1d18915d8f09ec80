//! A disaster recovery drill. Three nodes run bank transfers, and the metadata leader is killed while it coordinates a
//! backup. The cluster is then destroyed, and restored twice: to one node at the time of the backup, and to two nodes
//! at a later restore point.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use orbit_cluster_tests::family;
use orbit_cluster_tests::history::TaskToken;
use orbit_cluster_tests::ledger::{Ledger, Received};
use orbit_harness::load::{RetryingClient, contest};
use orbit_harness::{NodeOptions, Plan, Request, Worker};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{
    Histories, backup_config, call, create_backup, get_backup, next_restore_point, read_histories, restore, resume,
    spawn_worker,
};
use crate::cluster::scene::{SHARDS, Scene, launch, until, world};
use crate::support::{PATIENCE, Shared, caller, workload};

const CALLERS: usize = 8;
/// Duration of a task. It keeps transfers in flight at every restore point.
const TASK_TIME: Duration = Duration::from_millis(100);
/// Acknowledgements before the backup starts.
const PROGRESS: u64 = 150;
/// A node's `backup.rate_bytes` until it is killed. At this rate, the backup is still running at the kill.
const SLOW_RATE: i64 = 8 << 10;
/// A node's `backup.rate_bytes` after its restart.
const FAST_RATE: i64 = 32 << 20;
/// The log message of a metadata leader that starts or takes over a backup.
const COORDINATES: &str = "running a backup";
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The writes that a restore point must include, and one that it must exclude.
struct Bounds {
    /// The responses that were received before the point.
    before: Ledger,
    /// An execution that was started after the point.
    after: &'static str,
}

/// The complete record of the destroyed cluster.
struct Original {
    ledger: Ledger,
    histories: Histories,
}

#[test]
fn backup_taken_during_kills_restores_to_other_cluster_sizes() {
    world("drill").run(async |world| {
        let config = backup_config(&world.dir().join("backups"));
        let source = config.clone().with("backup.rate_bytes", SLOW_RATE);
        let options = NodeOptions::new().config(source.with("cluster.shards", i64::try_from(SHARDS).unwrap()));
        let nodes = world.add_cluster(&["n1", "n2", "n3"], &options).unwrap();
        let scene = Scene::bootstrap(world, nodes, &launch()).await;
        let shared = &scene.load.shared;
        scene.load.deploy(contest::DOCUMENTS).await;
        let worker = spawn_worker(&scene, bank("old"));
        let callers: JoinSet<_> = (0..CALLERS).map(|number| run_transfers(Arc::clone(shared), number)).collect();
        shared.progress(PROGRESS).await;

        let at_backup = Bounds { before: shared.ledger().clone(), after: "after-backup" };
        let id = create_backup(&scene).await;
        kill_coordinators(&scene, &id).await;
        println!("backup {id} is complete");
        start_transfer(shared, at_backup.after, 1).await;
        let at_point = Bounds { before: shared.ledger().clone(), after: "after-point" };
        let point_ms = next_restore_point(&scene, &id).await;
        println!("the later restore point is at {point_ms}");
        start_transfer(shared, at_point.after, 1).await;

        shared.closing.store(true, Ordering::SeqCst);
        let end = async {
            timeout(PATIENCE, callers.join_all()).await.expect("the transfers did not end");
            Original { histories: finish(&scene).await, ledger: shared.ledger().clone() }
        };
        // Archive the last transfer too, so that a restore to `point_ms` must leave out a part of the archive.
        let (original, _) = tokio::join!(end, next_restore_point(&scene, &id));
        let verify = Request::post("verify", "", &format!("/v1/backups/{id}/verify"), json!({}));
        let report = call(&scene, &verify).await;
        assert_eq!(report["problems_total"], 0, "{report}");
        drop(worker);
        for node in &scene.nodes {
            node.kill().await.unwrap();
            node.wipe().unwrap();
        }

        // The old worker's tasks are redelivered when its session expires.
        let config = config.with("limits.session_timeout_ms", 2_000).with("limits.heartbeat_interval_ms", 200);
        let recover = async |names: &[&str], request, bounds| {
            check_restored(&restore(world, names, config.clone(), request).await, &original, bounds).await;
        };
        tokio::join!(
            recover(&["a1"], json!({"backup_id": id}), &at_backup),
            recover(&["b1", "b2"], json!({"at": point_ms.to_string()}), &at_point),
        );
    });
}

/// The worker that keeps the accounts. It declines a third of the transfers, which are then compensated.
fn bank(id: &str) -> Worker {
    Worker::new(id, &contest::TASKS).slots(2 * CALLERS).plan(|job| Plan { work: TASK_TIME, ..workload::plan(job) })
}

async fn start_transfer(shared: &Arc<Shared>, id: &str, amount: u32) {
    let input = json!({"from": "a", "to": "b", "amount": amount});
    caller::start(shared, &mut RetryingClient::of(shared, 0), id, "transfer", &input).await;
}

/// Runs one transfer after another until the load is closed.
async fn run_transfers(shared: Arc<Shared>, number: usize) {
    let (mut client, mut rng) = (RetryingClient::of(&shared, number), SmallRng::seed_from_u64(number as u64));
    for count in (0..u64::MAX).take_while(|_| !shared.closing()) {
        let id = format!("t{number}-{count}");
        start_transfer(&shared, &id, rng.random_range(1..100)).await;
        caller::follow(&shared, &mut client, &id).await;
    }
}

/// Kills and restarts each node when it first coordinates the backup, until the backup is complete. The shards that the
/// node leads fail over too.
async fn kill_coordinators(scene: &Scene<'_>, id: &str) {
    // Wait for one image, so that the backup has files from several coordinators.
    until("an image is uploaded", async || get_backup(scene, id).await["groups_done"].as_u64() > Some(0)).await;
    let is_running = async || get_backup(scene, id).await["status"] == "RUNNING";
    let coordinators = || scene.nodes.iter().filter(|node| node.log().contains(COORDINATES));
    let mut killed = BTreeSet::new();
    let kills = async {
        while is_running().await {
            let Some(node) = coordinators().find(|node| !killed.contains(node.name())) else {
                sleep(POLL_INTERVAL).await;
                continue;
            };
            println!("killing the coordinator {}, which leads the shards {:?}", node.name(), scene.led(node).await);
            assert_eq!(node.kill().await.unwrap().code(), None, "{} had already exited", node.name());
            // Keep the first node down during the election, so that another node continues its work.
            if killed.is_empty() {
                until("another node takes over", async || coordinators().count() > 1 || !is_running().await).await;
            }
            killed.insert(node.name());
            node.configure(|config| config.set("backup.rate_bytes", FAST_RATE));
            node.restart().await.unwrap_or_else(|error| panic!("{error}"));
        }
    };
    timeout(PATIENCE, kills).await.expect("the backup did not complete");
    assert!(!killed.is_empty(), "the backup was complete before any kill");
}

/// Waits for all transfers to end, and runs all checkers. One of them checks that each transfer conserves the total.
async fn finish(scene: &Scene<'_>) -> Histories {
    let shared = &scene.load.shared;
    let mut client = RetryingClient::of(shared, 0);
    let ids: Vec<_> = shared.ledger().starts.keys().cloned().collect();
    for id in &ids {
        timeout(PATIENCE, caller::follow(shared, &mut client, id)).await.unwrap_or_else(|_| panic!("{id} did not end"));
    }
    let histories = scene.load.histories().await;
    scene.load.judge(&histories);
    histories
}

/// Checks a paused cluster, resumes it, and checks that it finishes its work.
async fn check_restored(scene: &Scene<'_>, original: &Original, bounds: &Bounds) {
    let shared = &scene.load.shared;
    let _worker = spawn_worker(scene, bank("new"));
    until("the worker is connected", async || *shared.streams.borrow() > 0).await;
    start_transfer(shared, "while-paused", 1).await;
    scene.admin_check(&scene.nodes[0]).await;
    let restored = read_histories(scene, original.histories.keys()).await;
    assert_consistent_cut(&restored, original, bounds);
    assert!(shared.ledger().tasks.is_empty(), "the paused cluster dispatched a task");

    inherit(&mut shared.ledger(), &original.ledger, &restored);
    let open = restored.values().filter(|history| history.end().is_none()).count();
    println!("resuming {open} of {} executions: {}", restored.len(), resume(scene).await);
    let finished = finish(scene).await;
    for (id, history) in &restored {
        assert!(finished[id].events.starts_with(&history.events), "the history of {id} changed after the resume");
    }
    scene.admin_check(&scene.nodes[0]).await;
}

/// Asserts that the restored histories are a state of the original cluster within `bounds`.
fn assert_consistent_cut(restored: &Histories, original: &Original, bounds: &Bounds) {
    for (id, history) in restored {
        assert!(original.histories[id].events.starts_with(&history.events), "not a prefix: {history:?}");
    }
    assert_eq!(family::check(restored), [], "parents and children disagree");
    for id in bounds.before.starts.keys() {
        assert!(restored.contains_key(id), "the acknowledged start of {id} is lost");
    }
    for id in bounds.before.ends.keys() {
        assert!(restored[id].end().is_some(), "the acknowledged end of {id} is lost");
    }
    assert!(!restored.contains_key(bounds.after), "{} was started after the restore point", bounds.after);
}

/// Copies the starts and dispatches up to the restore point, so that the checkers see each transfer's earlier bookings.
fn inherit(ledger: &mut Ledger, original: &Ledger, restored: &Histories) {
    let starts = original.starts.iter().filter(|(id, _)| restored.contains_key(*id));
    ledger.starts.extend(starts.map(|(id, start)| (id.clone(), start.clone())));
    for (token, task) in &original.tasks {
        let TaskToken { execution_id, seq, .. } = TaskToken::of(token).unwrap();
        if restored.get(&execution_id).is_some_and(|history| history.events.iter().any(|event| event.seq() == seq)) {
            // The result may have been accepted after the restore point.
            ledger.tasks.insert(token.clone(), Received { answered: None, ..task.clone() });
        }
    }
}

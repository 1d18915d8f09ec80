//! Backups and restores.
//!
//! - `drill`: a backup is taken during kills, and restored to clusters of other sizes;
//! - `golden`: the backups that earlier versions wrote are restored;
//! - `golden_format_6`: the data of cluster format 6 in those backups.

mod drill;
mod golden;
mod golden_format_6;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use orbit_cluster_tests::History;
use orbit_harness::load::RetryingClient;
use orbit_harness::{Config, Node, NodeOptions, Request, Worker, World};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::scene::{Scene, launch, until};
use crate::support::load::Load;

type Histories = BTreeMap<String, History>;

/// Settings for manual backups to a folder, with a restore point every second.
fn backup_config(target: &Path) -> Config {
    let config = Config::new().with("backup.target", target.to_str().unwrap());
    config.with("backup.interval", "off").with("backup.restore_point_interval", "1s")
}

/// Sends a request to any node, and returns the body of its successful response.
async fn call(scene: &Scene<'_>, request: &Request) -> Value {
    let response = RetryingClient::of(&scene.load.shared, 0).call(request).await;
    assert!(response.status < 300, "{request:?}: {response:?}");
    response.body
}

/// Starts a backup, and returns its id.
async fn create_backup(scene: &Scene<'_>) -> String {
    call(scene, &Request::post("backup", "", "/v1/backups", json!({}))).await["id"].as_str().unwrap().to_owned()
}

/// Reads a backup, and asserts that it has not failed.
async fn get_backup(scene: &Scene<'_>, id: &str) -> Value {
    let backup = call(scene, &Request::get("backup", "", &format!("/v1/backups/{id}"))).await;
    assert!(backup["status"] == "RUNNING" || backup["status"] == "COMPLETE", "{backup}");
    backup
}

/// Waits for a restore point that has every write acknowledged before this call, and returns its time.
async fn next_restore_point(scene: &Scene<'_>, id: &str) -> u64 {
    let points = async || get_backup(scene, id).await["restore_points"].as_u64().unwrap();
    // Wait for two new restore points, because the first may come from a cut that began before this call.
    let wanted = points().await + 2;
    until("the archive adds restore points", async || points().await >= wanted).await;
    get_backup(scene, id).await["restore_until_ms"].as_u64().unwrap()
}

/// Restores a backup on the first of these new nodes, and waits until the others have joined the paused cluster.
async fn restore<'a>(world: &'a World, names: &[&str], config: Config, request: Value) -> Scene<'a> {
    let nodes = world.add_cluster(names, &NodeOptions::new().config(config)).unwrap();
    nodes.iter().for_each(|node| node.start(&launch()).unwrap());
    let load = Load::new(nodes[0].dir().to_owned(), nodes.iter().map(|node| node.dir().join("log")).collect());
    load.shared.at.send_replace(nodes.iter().map(Node::addresses).collect());
    let scene = Scene { world, nodes, load };
    let (first, path) = (&scene.nodes[0], "/v1/cluster/restore");
    scene.ask(first, &Request::post("restore", "", path, request), 200).await;
    until("the restore is complete", async || {
        let restore = scene.ask(first, &Request::get("restore", "", path), 200).await;
        assert!(restore["status"] == "RUNNING" || restore["status"] == "PAUSED", "{restore}");
        restore["status"] == "PAUSED"
    })
    .await;
    scene.ready().await;
    scene
}

/// Resumes a paused cluster, and returns its report of the work that was waiting.
async fn resume(scene: &Scene<'_>) -> Value {
    let request = |dry_run: bool| Request::post("resume", "", "/v1/cluster/resume", json!({"dry_run": dry_run}));
    // Take the report from a dry run, because a retried resume would find the cluster already resumed.
    let report = call(scene, &request(true)).await;
    assert_eq!(report["was_paused"], true, "{report}");
    call(scene, &request(false)).await;
    report
}

/// Runs a streaming worker until the result is dropped.
fn spawn_worker(scene: &Scene<'_>, worker: Worker) -> JoinSet<()> {
    let shared = &scene.load.shared;
    JoinSet::from_iter([worker.stream(Arc::clone(&shared.notebook), shared.at.subscribe())])
}

/// Reads the histories of these executions, and skips any execution that does not exist.
async fn read_histories(scene: &Scene<'_>, ids: impl IntoIterator<Item = &String>) -> Histories {
    let mut client = RetryingClient::of(&scene.load.shared, 0);
    let mut histories = Histories::new();
    for id in ids {
        histories.extend(client.history(id).await.map(|history| (id.clone(), history)));
    }
    histories
}

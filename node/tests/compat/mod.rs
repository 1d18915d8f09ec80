//! Compatibility with the data of each release, in `compat/<version>`. This version opens each store, reads its
//! contents and finishes its open executions.
//!
//! ```text
//! compat/<version>/commit            the commit that wrote the directory
//!                  descriptor.binpb  the .proto files, which orbit-proto compares with the current ones
//!                  format-4.json     from 0.8.0 on, responses about the data of cluster format 4
//!                  format-5.json     from 0.9.0 on, the same for cluster format 5
//!                  format-6.json     from 0.10.0 on, the same for cluster format 6
//!                  histories/        <execution>.<run>.jsonl and their documents, which orbit-workflow replays
//!                  openapi.json.gz   from 0.8.0 on, the OpenAPI document, which later ones may only extend
//!                  recovered-store/  from 0.10.0 on, the data directory of a node after a quorum recovery
//!                  states/           the responses to `show` for finished executions
//!                  store/            the data directory of a stopped node
//! ```
//!
//! `scripts/compat` writes the directory for the version in Cargo.toml once, at its release. It never changes
//! afterwards.

mod format_4;
mod format_5;
mod format_6;
mod stories;

use std::fs;
use std::io::Write;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use orbit_actors::engine::membership;
use orbit_actors::error::Code;
use orbit_actors::format::{NEWEST, knows};
use orbit_node::server::{Exposure, Server};
use orbit_raft::disk::{KeyRange, View};
use orbit_raft::network::GrpcTransport;
use orbit_raft::{PeerAddress, Storage};
use orbit_wire::api::RaiseClusterRequest;
use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use stories::{FINISHED, Worker, ends, get, order, play, post, signal, start};
use tempfile::TempDir;
use uuid::Uuid;

use crate::support::{Ask, Node, PATIENCE, config};

/// The node settings. The session timeout is short, so that the tasks of a lost worker are soon requeued.
const SETTINGS: [(&str, &str); 4] = [
    ("cluster.shards", "4"),
    ("limits.heartbeat_interval_ms", "500"),
    ("limits.session_timeout_ms", "2000"),
    // Use a long retention, so that the finished executions in a released store do not expire.
    ("retention", "36500d"),
];
/// Timeout for all executions to finish. Some of them wait for half a minute.
const FINISH_TIMEOUT: Duration = Duration::from_secs(120);

pub fn compat() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../compat")
}

async fn open(dir: TempDir) -> Node {
    open_with(dir, &[]).await
}

async fn open_with(dir: TempDir, overrides: &[(&'static str, &str)]) -> Node {
    let settings = [&SETTINGS[..], overrides].concat();
    let server = Server::start_alone(&config(&dir, &settings), Exposure::Loopback).await.unwrap();
    tokio::time::timeout(PATIENCE, server.ready()).await.expect("each shard gets a leader");
    Node { server, dir }
}

/// Stops a node, and returns its directory.
async fn stop(Node { server, dir }: Node) -> TempDir {
    server.stop().await.unwrap();
    dir
}

/// The events of a run, as raw JSON.
async fn history(node: &Node, id: &str, run: u64) -> Vec<String> {
    #[derive(serde::Deserialize)]
    struct Page {
        events: Vec<Box<RawValue>>,
        next: Option<u64>,
    }
    let (mut lines, mut from) = (Vec::new(), Some(1));
    while let Some(next) = from {
        let answer = node.ask(Ask::new("GET", &format!("/v1/executions/{id}/history?run={run}&from={next}"))).await;
        let page: Page = serde_json::from_slice(&answer.body).unwrap();
        lines.extend(page.events.iter().map(|event| event.get().to_owned()));
        from = page.next;
    }
    lines
}

async fn ids(node: &Node) -> Vec<String> {
    let list = get(node, "/v1/executions?limit=1000").await;
    let ids = list["executions"].as_array().unwrap().iter();
    ids.map(|summary| summary["execution_id"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn released_stores_open_and_finish_their_executions() {
    let mut versions: Vec<_> = fs::read_dir(compat()).unwrap().map(|entry| entry.unwrap().path()).collect();
    versions.retain(|folder| !folder.ends_with("backups"));
    versions.sort();
    for version in versions {
        let dir = tempfile::tempdir().unwrap();
        copy(&version.join("store"), &dir.path().join("data"));
        let node = open(dir).await;
        check_stored_data(&node, &version).await;
        let is_since_0_2 = version.file_name().unwrap() != "0.1.0";
        if is_since_0_2 {
            check_features_of_0_2(&node).await;
        }
        if version.join("histories/invoice.yaml").exists() {
            check_features_of_0_6(&node).await;
        }
        finish_executions(&node, is_since_0_2).await;
        if version.join(format_4::FILE).exists() {
            finish_format_4(&node, &version).await;
        }
        if version.join(format_5::FILE).exists() {
            finish_format_5(&node, &version).await;
        }
        if version.join(format_6::FILE).exists() {
            finish_format_6(&node, &version).await;
        }
        assert_eq!(node.server.index_faults().unwrap(), Vec::<String>::new(), "{}", version.display());
        node.server.stop().await.unwrap();
    }
}

/// The raw cluster record and the number of node rows, from tables 34 and 35 of group 0.
fn record_and_nodes(dir: &TempDir) -> (Bytes, usize) {
    let state = Storage::open(&dir.path().join("data"), None).unwrap().state;
    let row = |table: u8| vec![0, 0, table, 0, 0];
    let mut nodes = 0;
    let rows = KeyRange { from: row(35), to: row(36) };
    state
        .scan(&rows, &mut |_, _| {
            nodes += 1;
            ControlFlow::Continue(())
        })
        .unwrap();
    (state.get(&row(34)).unwrap().expect("the record of the cluster"), nodes)
}

/// The store must not change before the format upgrade, because a rollback to 0.2.0 must work. That version rejects a
/// cluster record whose first byte is not 01, and does not support node rows.
#[tokio::test(flavor = "multi_thread")]
async fn store_of_0_2_0_keeps_its_format_until_it_is_upgraded() {
    let dir = tempfile::tempdir().unwrap();
    copy(&compat().join("0.2.0/store"), &dir.path().join("data"));
    let (before, _) = record_and_nodes(&dir);
    assert_eq!(before[0], 1);

    let node = open(dir).await;
    assert_eq!(get(&node, "/v1/cluster").await["format"], 1);
    let nodes = get(&node, "/v1/cluster").await["nodes"].clone();
    assert_eq!((nodes[0]["id"].clone(), nodes.as_array().unwrap().len()), (json!(1), 1));
    let (seed, me) = (PeerAddress(node.server.addresses.peer.to_string()), PeerAddress("127.0.0.1:1".to_owned()));
    let joined = membership::join(&GrpcTransport, &seed, "second", &me, Uuid::from_u128(2), knows()).await;
    let refused = joined.unwrap_err();
    assert_eq!(refused.code, Code::ClusterFormat);
    assert!(refused.message.contains("orbit cluster raise"), "{refused}");
    let raise = "/v1/cluster/raise";
    let would = post(&node, raise, &json!({"dry_run": true})).await;
    assert_eq!(would, json!({"from": 1, "to": NEWEST, "raised": false}));
    let would = OrbitServiceClient::new(node.grpc().await).raise_cluster(RaiseClusterRequest { dry_run: true }).await;
    assert!(!would.unwrap().into_inner().raised);
    let Node { server, dir } = node;
    server.stop().await.unwrap();
    assert_eq!(record_and_nodes(&dir), (before, 0), "0.2.0 can open it again");

    let node = open(dir).await;
    assert_eq!(post(&node, raise, &json!({})).await, json!({"from": 1, "to": NEWEST, "raised": true}));
    assert_eq!(post(&node, raise, &json!({})).await, json!({"from": NEWEST, "to": NEWEST, "raised": false}));
    let said = async { while get(&node, "/v1/cluster").await["nodes"][0]["joined_at_ms"] == 0 {} };
    tokio::time::timeout(PATIENCE, said).await.expect("the node writes down who it is");
    let Node { server, dir } = node;
    server.stop().await.unwrap();
    let (after, nodes) = record_and_nodes(&dir);
    assert_eq!((after[0], nodes), (2, 1));
    let node = open(dir).await;
    assert_eq!(get(&node, "/v1/cluster").await["format"], NEWEST);
    node.server.stop().await.unwrap();
}

async fn check_stored_data(node: &Node, version: &Path) {
    let mut found = 0;
    for file in fs::read_dir(version.join("histories")).unwrap() {
        let path = file.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        let Some((id, run)) = name.strip_suffix(".jsonl").and_then(|name| name.rsplit_once('.')) else { continue };
        let now = history(node, id, run.parse().unwrap()).await;
        let then = fs::read_to_string(&path).unwrap();
        for (n, line) in then.lines().enumerate() {
            assert_eq!(now.get(n).map(String::as_str), Some(line), "{}", path.display());
        }
        found += 1;
    }
    assert!(found >= 13, "{} holds {found} histories", version.display());
    for id in FINISHED {
        let path = version.join("states").join(format!("{id}.json"));
        let then: Value = serde_json::from_str(&fs::read_to_string(&path).unwrap()).unwrap();
        let now = get(node, &format!("/v1/executions/{id}")).await;
        for (field, value) in then.as_object().unwrap() {
            assert_eq!(&now[field], value, "{field} in {}", path.display());
        }
    }
}

/// Checks signal deduplication and attribute search, and continues the paused and suspended executions.
async fn check_features_of_0_2(node: &Node) {
    let again = signal(node, "box-b", 2).await;
    let history = get(node, "/v1/executions/box-b/history").await;
    let of_name = |event: &&Value| event["type"] == "SignalReceived" && event["dedup_id"] == "n2";
    let received: Vec<_> = history["events"].as_array().unwrap().iter().filter(of_name).collect();
    assert_eq!((received.len(), &again["seq"]), (1, &received[0]["seq"]), "{again}");
    let found = get(node, "/v1/executions?attr.customer=b").await;
    assert_eq!(found["executions"][0]["execution_id"], "family-midway", "{found}");
    assert_eq!(get(node, "/v1/executions/box-paused").await["status"], "PAUSED");
    post(node, "/v1/executions/box-paused/resume", &json!({})).await;
    let parked = get(node, "/v1/executions?attention=true").await;
    assert_eq!(parked["executions"][0]["execution_id"], "box-parked", "{parked}");
    post(node, "/v1/executions/box-parked/redrive", &json!({"action": "resolve", "output": 1})).await;
    // The sum is still 0, because `family-midway` has not sent the third signal yet.
    assert_eq!(get(node, "/v1/executions/box-b/queries/sum").await["value"], 0);
}

/// Finishes the open invoice execution, and checks that it evaluates the expression extensions of its stored
/// definition.
async fn check_features_of_0_6(node: &Node) {
    assert_eq!(get(node, "/v1/executions/invoice-open").await["status"], "RUNNING");
    post(node, "/v1/executions/invoice-open/signals/paid", &json!({"reference": "payment 0042"})).await;
    let ended = get(node, "/v1/executions/invoice-open/wait?timeout_ms=60000").await;
    assert_eq!(ended["status"], "COMPLETED", "{ended}");
    let output = json!({"line": "0042: 59.97 EUR, due 2026-03-29 03:30 CEST", "skus": ["cup", "rug"], "note": "none"});
    assert_eq!(get(node, "/v1/executions/invoice-open").await["output"], output);
}

#[tokio::test(flavor = "multi_thread")]
async fn store_of_0_5_0_accepts_expression_extensions_and_limits_after_a_format_upgrade() {
    let dir = tempfile::tempdir().unwrap();
    copy(&compat().join("0.5.0/store"), &dir.path().join("data"));
    let node = open(dir).await;
    let deploy = async || node.ask(Ask::new("POST", "/v1/workflows").body("application/yaml", stories::INVOICE)).await;
    let refused = deploy().await;
    assert_eq!((refused.status, &refused.json()["error"]["code"]), (409, &json!("CLUSTER_FORMAT")));
    assert!(
        refused.text().contains("`math.round`") && refused.text().contains("orbit cluster raise"),
        "{}",
        refused.text()
    );
    let limit = Ask::new("PUT", "/v1/limits/all").json(r#"{"task": "*", "concurrency": 100}"#);
    assert_eq!(node.ask(limit.clone()).await.code(), "CLUSTER_FORMAT");
    assert_eq!(get(&node, "/v1/limits").await, json!({"limits": []}));
    assert_eq!(post(&node, "/v1/cluster/raise", &json!({})).await, json!({"from": 2, "to": NEWEST, "raised": true}));
    assert_eq!(deploy().await.status, 201);
    assert_eq!(node.ask(limit).await.status, 200);
    stories::since_0_6(&node).await;
    check_features_of_0_6(&node).await;
    node.server.stop().await.unwrap();
}

async fn finish_format_4(node: &Node, version: &Path) {
    let record = fs::read(version.join(format_4::FILE)).unwrap();
    format_4::finish(node, &serde_json::from_slice(&record).unwrap()).await;
}

async fn finish_format_5(node: &Node, version: &Path) {
    let record = fs::read(version.join(format_5::FILE)).unwrap();
    format_5::finish(node, &serde_json::from_slice(&record).unwrap()).await;
}

async fn finish_format_6(node: &Node, version: &Path) {
    let record = fs::read(version.join(format_6::FILE)).unwrap();
    let record: format_6::Record = serde_json::from_slice(&record).unwrap();
    format_6::finish(node, &record).await;
    record.changes.check(&version.join("store"));
    format_6::recovery::finish(version);
}

async fn finish_executions(node: &Node, is_since_0_2: bool) {
    let worker = Worker::register(node).await;
    // Repeating a stored start creates nothing. The stored definition can also start new executions.
    let again = start(node, "order", "order-done", order("done")).await;
    assert_eq!(again["created"], false, "{again}");
    start(node, "order", "order-new", order("new")).await;
    tokio::time::timeout(FINISH_TIMEOUT, await_final_statuses(node, &worker, is_since_0_2))
        .await
        .expect("all that is to end ends");
    let long = get(node, "/v1/executions/nap-long").await;
    assert_eq!((&long["status"], &long["waiting_for"][0]), (&"RUNNING".into(), &"nap WAITING".into()));
}

async fn await_final_statuses(node: &Node, worker: &Worker, is_since_0_2: bool) {
    let mut waited_for: Vec<_> = ends().into_iter().chain([("order-new", "COMPLETED")]).collect();
    if is_since_0_2 {
        waited_for.extend(stories::ends_since_0_2());
    }
    while !waited_for.is_empty() {
        worker.finish(node).await;
        let mut left = Vec::new();
        for (id, end) in waited_for {
            match get(node, &format!("/v1/executions/{id}")).await["status"].as_str().unwrap() {
                "RUNNING" => left.push((id, end)),
                status => assert_eq!(status, end, "{id}"),
            }
        }
        waited_for = left;
    }
}

pub fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let target = to.join(path.file_name().unwrap());
        let is_of_the_process = |name: &str| name == "LOCK" || name.starts_with("LOG");
        match path.is_dir() {
            true => copy(&path, &target),
            false if is_of_the_process(path.file_name().unwrap().to_str().unwrap()) => {}
            false => drop(fs::copy(&path, &target).unwrap()),
        }
    }
}

/// Runs the scenarios on this version, and writes the result in the layout of `compat/<version>`. The output goes to
/// the directory `ORBIT_COMPAT` if that variable is set.
#[tokio::test(flavor = "multi_thread")]
async fn current_version_writes_usable_release_data() {
    let kept = tempfile::tempdir().unwrap();
    let target = std::env::var_os("ORBIT_COMPAT").map_or_else(|| kept.path().to_owned(), PathBuf::from);
    format_6::recovery::write(&target);
    let node = open(tempfile::tempdir().unwrap()).await;
    let expired_cursor = format_6::prepare(&node).await;
    let dir = stop(node).await;
    format_6::expire_changes(&dir.path().join("data"), &expired_cursor);
    let node = open_with(dir, &format_6::SLOW_BATCHES).await;
    // This comes first, because it waits for a deadline, and the others leave timers that must not fire yet.
    let mut format_6 = format_6::write(&node, expired_cursor).await;
    // This precedes the older formats, because its erasure purges the logs.
    let record = format_5::write(&node).await;
    fs::write(target.join(format_5::FILE), serde_json::to_string_pretty(&record).unwrap() + "\n").unwrap();
    // This precedes `play`, because the tasks that it leaves in flight are requeued after the session timeout.
    let record = format_4::write(&node).await;
    fs::write(target.join(format_4::FILE), serde_json::to_string_pretty(&record).unwrap() + "\n").unwrap();
    play(&node).await;
    for part in ["histories", "states"] {
        fs::create_dir_all(target.join(part)).unwrap();
    }
    for (name, document) in stories::DOCUMENTS {
        fs::write(target.join("histories").join(format!("{name}.yaml")), document).unwrap();
    }
    let prefixes = [format_4::PREFIX, format_5::PREFIX, format_6::PREFIX];
    let is_story = |id: &String| !prefixes.iter().any(|prefix| id.starts_with(prefix));
    for id in ids(&node).await.into_iter().filter(is_story) {
        let runs = get(&node, &format!("/v1/executions/{id}/runs")).await;
        for run in runs["runs"].as_array().unwrap() {
            let run = run["run"].as_u64().unwrap();
            let lines: String = history(&node, &id, run).await.iter().map(|line| format!("{line}\n")).collect();
            fs::write(target.join("histories").join(format!("{id}.{run}.jsonl")), lines).unwrap();
        }
        let state = node.ask(Ask::new("GET", &format!("/v1/executions/{id}"))).await;
        if FINISHED.contains(&id.as_str()) {
            assert_ne!(state.json()["status"], "RUNNING", "{id}");
            fs::write(target.join("states").join(format!("{id}.json")), &state.body).unwrap();
        }
    }
    fs::write(target.join("descriptor.binpb"), orbit_wire::DESCRIPTORS).unwrap();
    let mut openapi = GzEncoder::new(Vec::new(), Compression::best());
    openapi.write_all(get(&node, "/v1/openapi.json").await.to_string().as_bytes()).unwrap();
    fs::write(target.join("openapi.json.gz"), openapi.finish().unwrap()).unwrap();
    format_6.batches.start(&node).await;
    fs::write(target.join(format_6::FILE), serde_json::to_string_pretty(&format_6).unwrap() + "\n").unwrap();
    // Restart once, which flushes the write-ahead logs into table files. A later version must read both kinds of file.
    let node = open_with(stop(node).await, &format_6::SLOW_BATCHES).await;
    format_6.batches.assert_unfinished(&node).await;
    let dir = stop(node).await;
    copy(&dir.path().join("data"), &target.join("store"));
    // Run the checks that a later version will run on this data.
    let node = open(dir).await;
    check_features_of_0_2(&node).await;
    check_features_of_0_6(&node).await;
    finish_executions(&node, true).await;
    finish_format_4(&node, &target).await;
    finish_format_5(&node, &target).await;
    finish_format_6(&node, &target).await;
    node.server.stop().await.unwrap();
}

//! `orbit admin erase`, judged by searching every file of the data directories.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use serde_json::{Value, json};

use crate::process::{NodeProcess, eventually};
use crate::support::Ask;

const WORKFLOWS: &str = "{name: child, version: 1.0.0, steps: [{id: a, compute: input}]}
---
{name: parent, version: 1.0.0, attributes: {person: {type: string, value: input.person}},
 steps: [{id: a, workflow: {name: child, version: 1.0.0}, input: '${input}'}]}
---
{name: keyed, version: 1.0.0, signals: {go: {}}, steps: [{id: a, await: {signal: go, key: '${input.key}'}}]}";
const KINDS: [&str; 5] = ["attribute", "small", "large", "signal", "secret"];

/// A text without repetitions. LZ4 replaces only repetitions, so a compressed block has its first copy literally.
fn marker(person: &str, kind: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA384, format!("{person} {kind}").as_bytes());
    base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(digest)
}

fn data_dir(node: &NodeProcess) -> PathBuf {
    node.dir.path().join("data")
}

/// Each kind of the person's markers that a file holds a quarter of, with the file's extension.
fn search(path: &Path, person: &str) -> BTreeSet<String> {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flat_map(|entry| search(&entry.unwrap().path(), person)).collect();
    }
    let text = String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned();
    let is_found = |kind: &&str| (0..4).any(|part| text.contains(&marker(person, kind)[16 * part..][..16]));
    let extension = path.extension().or(path.file_name()).unwrap().display();
    KINDS.into_iter().filter(is_found).map(|kind| format!("{kind}.{extension}")).collect()
}

fn found(nodes: &[NodeProcess], person: &str) -> BTreeSet<String> {
    nodes.iter().flat_map(|node| search(&data_dir(node), person)).collect()
}

fn post(node: &NodeProcess, path: &str, body: &Value) -> Value {
    node.ok(Ask::new("POST", &format!("/v1/{path}")).json(&body.to_string()))
}

fn cli(node: &NodeProcess, arguments: &str) -> String {
    node.cli(&format!("{arguments} --retry-for 60s")).unwrap()
}

fn plant(node: &NodeProcess, person: &str) {
    let [attribute, small, large, signal, secret] = KINDS.map(|kind| marker(person, kind));
    for (size, text) in [("small", small), ("large", large.repeat(500))] {
        let (id, input) = (format!("{person}-{size}"), json!({"person": attribute, "text": text}));
        let start = json!({"workflow": "parent", "execution_id": id, "input": input, "wait_ms": 50_000});
        eventually("the result", || (post(node, "executions", &start)["state"]["status"] == "COMPLETED").then_some(()));
    }
    post(node, &format!("signals/keyed/go?key={person}&dedup_id=d"), &json!(signal));
    let settings = json!({"workflow": "child", "scheme": "github"});
    post(node, "webhooks", &json!({"name": person, "settings": settings, "secret": secret}));
}

fn delete(node: &NodeProcess, person: &str) {
    post(node, &format!("webhooks/{person}/rotate"), &json!({"grace_ms": 1}));
    cli(node, &format!("delete --with-children --yes --filter attr.person={}", marker(person, "attribute")));
    cli(node, &format!("signals keyed --key {person} --delete"));
}

fn assert_intact(node: &NodeProcess, person: &str) {
    let input = node.ok(Ask::new("GET", &format!("/v1/executions/{person}-large.a/input")));
    assert!(input["text"] == marker(person, "large").repeat(500));
    cli(node, "admin check");
}

#[test]
fn deleted_data_leaves_every_file_of_five_nodes_despite_a_crash_and_moving_replicas() {
    let mut nodes = [(); 5].map(|()| NodeProcess::new());
    let settings = format!("--data-dir=data --cluster-seeds={}", nodes[0].peer);
    nodes.iter_mut().for_each(|node| node.start("server", &settings));
    eventually("the cluster", || nodes[0].cli("init").ok());
    nodes.iter().for_each(NodeProcess::wait_until_ready);
    cli(&nodes[0], "cluster replicas --wait --timeout 120s");
    nodes[0].deploy(WORKFLOWS);
    ["old", "live"].into_iter().for_each(|person| plant(&nodes[0], person));
    // This moves the markers into compressed tables and blob files.
    cli(&nodes[1], "admin erase");
    plant(&nodes[0], "new");
    post(&nodes[0], "webhooks/live/rotate", &json!({"grace_ms": 3_600_000}));
    ["old", "new"].into_iter().for_each(|person| delete(&nodes[2], person));
    let compressed = ["attribute.sst", "small.sst", "large.blob", "signal.sst", "secret.sst"].map(str::to_owned).into();
    assert!(found(&nodes, "old").is_superset(&compressed), "{:?}", found(&nodes, "old"));
    assert!(found(&nodes, "new").is_superset(&KINDS.map(|kind| format!("{kind}.log")).into()));

    post(&nodes[1], "admin/erasure", &json!({}));
    let passes = |node: &NodeProcess| node.log().matches("erased deleted data").count();
    eventually("the first node's erasure", || (passes(&nodes[0]) == 2).then_some(()));
    nodes.iter_mut().for_each(NodeProcess::kill);
    nodes[..4].iter_mut().for_each(|node| node.start("server", &settings));
    let refusal = format!("cannot erase node n{}", nodes[4].peer.port());
    eventually("the refusal", || nodes[1].cli("admin erase --retry-for 1s").unwrap_err().find(&refusal));
    nodes[4].start("server", &settings);
    nodes.iter().for_each(NodeProcess::wait_until_ready);

    cli(&nodes[0], "cluster replicas 5");
    // A replica that has not caught up yet fails the erasure.
    assert!((0..5).any(|_| nodes[3].cli("admin erase --retry-for 60s").is_ok()));
    cli(&nodes[0], "cluster replicas --wait --timeout 120s");
    assert_eq!([found(&nodes, "old"), found(&nodes, "new")], [BTreeSet::new(), BTreeSet::new()]);
    assert!(found(&nodes, "live").is_superset(&compressed));
    assert_intact(&nodes[4], "live");
}

#[test]
fn erasure_waits_for_backups_and_refuses_a_copy_from_before_a_recovery() {
    let nodes = [NodeProcess::dev("--data-dir=data --backup-target=backups --backup-restore-point-interval=1s")];
    let node = &nodes[0];
    node.wait_for_log("set backup.key_file");
    node.deploy(WORKFLOWS);
    cli(node, "backup create");
    ["old", "live"].into_iter().for_each(|person| plant(node, person));
    delete(node, "old");
    let copy = data_dir(node).join("before-recovery-1");
    fs::create_dir(&copy).unwrap();
    let error = node.cli("admin erase").unwrap_err();
    assert!(error.contains("ERASURE_FAILED") && error.contains("before-recovery-1 holds"), "{error}");
    assert!(!node.log().contains("purged"), "the archive lost entries");
    fs::remove_dir(copy).unwrap();

    let backup = post(node, "backups", &json!({}));
    let erased = node.client("admin erase").output().unwrap();
    assert!(erased.status.success() && String::from_utf8_lossy(&erased.stderr).contains("backups still hold"));
    assert_eq!(found(&nodes, "old"), BTreeSet::new());
    cli(node, &format!("backup verify {}", backup["id"].as_str().unwrap()));
    assert_intact(node, "live");
}

#[test]
fn interval_erases_by_itself_and_the_time_survives_a_restart() {
    let mut nodes = [NodeProcess::dev("--data-dir=data --storage-erase-interval=1s")];
    nodes[0].deploy(WORKFLOWS);
    plant(&nodes[0], "old");
    delete(&nodes[0], "old");
    nodes[0].wait_for_log("erased deleted data");
    eventually("the erasure", || found(&nodes, "old").is_empty().then_some(()));
    let [node] = &mut nodes;
    node.stop();
    assert_eq!(data_dir(node).metadata().unwrap().permissions().mode() & 0o027, 0);
    assert!(!node.log().contains("chmod"));
    fs::set_permissions(data_dir(node), fs::Permissions::from_mode(0o755)).unwrap();
    node.start("dev", "--data-dir=data");
    node.wait_until_ready();
    node.wait_for_log("chmod o-rwx");
    assert!(node.metric("orbit_storage_erased_before_seconds").unwrap() > 0.0);
}

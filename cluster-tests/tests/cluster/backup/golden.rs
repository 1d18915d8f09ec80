//! Restores each backup in `compat/backups`, and finishes its executions.
//!
//! ```text
//! NAME/files/           an encrypted backup with its log archive
//! NAME/format-6.json    from 0.10.0 on, the change feed of the executions with data of cluster format 6
//! NAME/function.json    from 0.9.0 on, the history of a parked durable function
//! NAME/histories.json   the events of each execution at the last restore point
//! ```
//!
//! With `ORBIT_NEW_GOLDEN_BACKUP=NAME`, the test first adds a backup that the current version writes. A released backup
//! never changes, so the key and the executions' ids and signals below must stay as they are.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use orbit_cluster_tests::{check_generic, family};
use orbit_harness::load::RetryingClient;
use orbit_harness::{Config, NodeOptions, Request, Worker, World};
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::timeout;

use super::{
    Histories, backup_config, call, create_backup, get_backup, golden_format_6, next_restore_point, read_histories,
    restore, resume, spawn_worker,
};
use crate::cluster::scene::{SHARDS, Scene, launch, until, world};
use crate::support::{PATIENCE, caller};

const KEY: &str = "the-public-test-key-of-the-golden-backups";

const DOCUMENTS: &str = r#"
name: inbox
version: 1.0.0
signals: {add: {type: object}}
steps:
  - {id: all, await: {signal: add, until: "count == 3"}}
result: {all: "${steps.all.output}"}
---
name: order
version: 1.0.0
tasks: {do.step: {version: 1.0.0}}
workflows: {inbox: {version: 1.0.0}}
steps:
  - {id: reserve, task: do.step}
  - {id: inbox, after: [reserve], workflow: {name: inbox}}
  - {id: ship, after: [inbox], task: do.step}
result: {all: "${steps.inbox.output.all}"}
---
name: nap
version: 1.0.0
tasks: {do.step: {version: 1.0.0}}
steps:
  - {id: nap, sleep: 20s}
  - {id: wake, after: [nap], task: do.step}
---
name: job
version: 1.0.0
tasks: {do.later: {version: 1.0.0}}
steps:
  - {id: work, task: do.later}
---
name: agent
version: 1.0.0
signals: {go: {}}
functions: {agent: {version: 1.0.0, uses: {signals: [go]}}}
steps:
  - {id: main, function: agent}
result: "${steps.main.output}"
"#;

/// The writer has no worker for the second task, so that task stays queued.
const TASKS: [(&str, &str); 2] = [("do.step", "1.0.0"), ("do.later", "1.0.0")];
/// The executions that are open at the last restore point.
const OPEN: [&str; 4] = ["asleep", "queued", "waiting", "waiting.inbox"];
const FUNCTION_FILE: &str = "function.json";

#[test]
fn golden_backups_restore_and_finish_their_executions() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../compat/backups");
    if let Some(name) = std::env::var_os("ORBIT_NEW_GOLDEN_BACKUP") {
        let folder = root.join(name);
        assert!(!folder.exists(), "{} exists; a golden backup is never replaced", folder.display());
        world("golden-writer").run(async |world| write(world, &folder).await);
    }
    let entries = fs::read_dir(&root).unwrap().map(|entry| entry.unwrap().path());
    let folders: Vec<_> = entries.filter(|path| path.is_dir()).collect();
    assert!(!folders.is_empty(), "{} has no backup", root.display());
    for folder in folders {
        println!("restoring {}", folder.display());
        world("golden").run(async |world| check(world, &folder).await);
    }
}

/// Writes the key file, and returns the settings for the folder `files` in the world.
fn config(world: &World) -> Config {
    let key_file = world.dir().join("backup.key");
    fs::write(&key_file, KEY).unwrap();
    let config = backup_config(&world.dir().join("files")).with("backup.key_file", key_file.to_str().unwrap());
    // The restored node needs this too, or it would expire the old changes.
    config.with("changes.retention", "36500d")
}

/// Copies the folder `files` from one folder to another.
async fn copy_files(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-R").arg(from.join("files")).arg(to).status().await.unwrap().success());
}

/// Sends the signals with these numbers to the child of an `order`, once that child exists.
async fn signal(scene: &Scene<'_>, order: &str, numbers: &[u32]) {
    let id = format!("{order}.inbox");
    until("the child has started", async || !read_histories(scene, [&id]).await.is_empty()).await;
    for n in numbers {
        let path = format!("/v1/executions/{id}/signals/add?dedup_id={n}");
        call(scene, &Request::post("signal", &id, &path, json!({"n": n}))).await;
    }
}

async fn follow(scene: &Scene<'_>, id: &str) {
    let (shared, mut client) = (&scene.load.shared, RetryingClient::of(&scene.load.shared, 0));
    timeout(PATIENCE, caller::follow(shared, &mut client, id)).await.unwrap_or_else(|_| panic!("{id} did not end"));
}

fn open(histories: &Histories) -> Vec<&str> {
    histories.iter().filter(|(_, history)| history.end().is_none()).map(|(id, _)| id.as_str()).collect()
}

async fn post(scene: &Scene<'_>, path: &str, body: Value) -> Value {
    call(scene, &Request::post("function", "agent", path, body)).await
}

/// Reads the execution `agent`, or a resource below it.
async fn read_agent(scene: &Scene<'_>, suffix: &str) -> Value {
    call(scene, &Request::get("function", "agent", &format!("/v1/executions/agent{suffix}"))).await
}

/// Takes the function's next activation, and ends it with these entries.
async fn activate(scene: &Scene<'_>, entries: Value) {
    let contracts = json!([{"task_name": "agent()", "contract_version": "1.0.0"}]);
    let worker = json!({"worker_id": "functions", "runtime": "rust", "contracts": contracts});
    let session = post(scene, "/v1/workers/register", worker).await["worker_session_id"].take();
    let poll = async {
        loop {
            let task = post(scene, "/v1/workers/poll", json!({"worker_session_id": session, "wait_ms": 300})).await;
            if let Some(token) = task["token"].as_str() {
                return token.to_owned();
            }
        }
    };
    let token = timeout(PATIENCE, poll).await.expect("the activation is dispatched");
    let path = "/v1/tasks/update-function";
    let journal = post(scene, path, json!({"token": token, "journal_after": ""})).await;
    let update = post(scene, path, json!({"token": token, "cursor": journal["cursor"], "entries": entries})).await;
    assert_eq!(update["ended"], true, "{update}");
}

/// Adds a wait for the signal `go` to the function, and parks it.
async fn park_function(scene: &Scene<'_>, step: &str) {
    let wait = json!({"action": "add", "step": step, "spec": {"kind": "await", "target": "go"}});
    activate(scene, json!([wait, {"action": "park"}])).await;
}

async fn finish_function(scene: &Scene<'_>, file: &Path) {
    let recorded: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    let now = read_agent(scene, "/history").await["events"].take();
    assert!(contains(&now, &recorded), "the function's history was {recorded}, and is restored as {now}");
    post(scene, "/v1/executions/agent/signals/go?dedup_id=2", json!({})).await;
    activate(scene, json!([{"action": "return", "step": "main", "payload": "done"}])).await;
    until("the function has completed", async || read_agent(scene, "").await["output"] == "done").await;
}

async fn write(world: &World, folder: &Path) {
    // Keep finished runs for a century, so that they do not expire when a later version resumes the cluster.
    let config = config(world).with("cluster.shards", i64::try_from(SHARDS).unwrap()).with("retention", "36500d");
    let nodes = world.add_cluster(&["n1"], &NodeOptions::new().config(config)).unwrap();
    let scene = Scene::bootstrap(world, nodes, &launch()).await;
    let (shared, input) = (&scene.load.shared, json!({}));
    let mut client = RetryingClient::of(shared, 0);
    scene.load.deploy(DOCUMENTS).await;
    let _worker = spawn_worker(&scene, Worker::new("old", &TASKS[..1]));
    for (id, signals) in [("finished", &[1, 2, 3][..]), ("waiting", &[1])] {
        caller::start(shared, &mut client, id, "order", &input).await;
        signal(&scene, id, signals).await;
    }
    follow(&scene, "finished").await;
    post(&scene, "/v1/executions", json!({"workflow": "agent", "execution_id": "agent", "fairness_key": "a"})).await;
    park_function(&scene, "main.wait@1").await;
    let [in_image, in_archive] = golden_format_6::PARTS;
    scene.load.deploy(golden_format_6::DOCUMENT).await;
    golden_format_6::write(&scene, in_image).await;
    caller::start(shared, &mut client, "asleep", "nap", &input).await;
    let id = create_backup(&scene).await;
    until("the backup is complete", async || get_backup(&scene, &id).await["status"] == "COMPLETE").await;

    // These writes are only in the log archive.
    signal(&scene, "waiting", &[2]).await;
    caller::start(shared, &mut client, "queued", "job", &input).await;
    post(&scene, "/v1/executions/agent/signals/go?dedup_id=1", json!({})).await;
    park_function(&scene, "main.wait@2").await;
    let function = read_agent(&scene, "/history").await["events"].take();
    golden_format_6::write(&scene, in_archive).await;
    let format_6 = golden_format_6::record(&scene).await;
    let histories = scene.load.histories().await;
    next_restore_point(&scene, &id).await;
    assert_eq!(scene.load.histories().await, histories, "an execution advanced during the last restore point");
    assert_eq!(open(&histories), OPEN);
    scene.nodes[0].terminate().await.unwrap();

    fs::create_dir_all(folder).unwrap();
    copy_files(world.dir(), folder).await;
    let events = histories.iter().map(|(id, history)| (id, history.events.iter().map(|event| &event.0).collect()));
    let events: BTreeMap<_, Vec<_>> = events.collect();
    fs::write(folder.join("histories.json"), format!("{:#}\n", json!(events))).unwrap();
    fs::write(folder.join(FUNCTION_FILE), format!("{function:#}\n")).unwrap();
    fs::write(folder.join(golden_format_6::FILE), format!("{format_6:#}\n")).unwrap();
}

async fn check(world: &World, folder: &Path) {
    copy_files(folder, world.dir()).await;
    let scene = restore(world, &["n1"], config(world), json!({})).await;
    let recorded: BTreeMap<String, Value> =
        serde_json::from_slice(&fs::read(folder.join("histories.json")).unwrap()).unwrap();
    let restored = read_histories(&scene, recorded.keys()).await;
    assert_eq!(open(&restored), OPEN);
    for (id, events) in &recorded {
        let now: Value = restored[id].events.iter().map(|event| event.0.clone()).collect();
        assert!(contains(&now, events), "the history of {id} was {events}, and is restored as {now}");
    }
    scene.admin_check(&scene.nodes[0]).await;

    let _worker = spawn_worker(&scene, Worker::new("new", &TASKS));
    resume(&scene).await;
    // The first two signals are duplicates of those in the image and in the archive.
    signal(&scene, "waiting", &[1, 2, 3]).await;
    for id in OPEN {
        follow(&scene, id).await;
    }
    let finished = read_histories(&scene, recorded.keys()).await;
    assert_eq!(family::check(&finished), []);
    for (id, history) in &finished {
        assert_eq!(history.end().map(|end| end.kind()), Some("WorkflowCompleted"), "{id}");
        assert_eq!(check_generic(history), []);
    }
    let output = |id: &str| &finished[id].end().unwrap().0["output"];
    assert_eq!(output("waiting"), output("finished"), "both orders received the same three signals");
    if folder.join(FUNCTION_FILE).exists() {
        finish_function(&scene, &folder.join(FUNCTION_FILE)).await;
    }
    if folder.join(golden_format_6::FILE).exists() {
        golden_format_6::finish(&scene, &folder.join(golden_format_6::FILE)).await;
    }
    scene.admin_check(&scene.nodes[0]).await;
}

/// True if `new` equals `old`, except for object fields that a later version has added.
pub fn contains(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(_), Value::Object(old)) => old.iter().all(|(name, old)| contains(&new[name], old)),
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| contains(new, old))
        }
        _ => new == old,
    }
}

//! The data that cluster format 4 adds: schedules, delayed starts, limits, deferred tasks, correlation keys, webhooks,
//! migrations, reruns and batches over given ids. `write` leaves it unfinished, and `finish` continues it.
//!
//! A released store is opened years later, so nothing here depends on data that expires within the node's retention.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::stories::{Worker, get, post, start};
use crate::process::{orbit, run};
use crate::support::{Ask, Node, PATIENCE};
use crate::webhooks::github;

/// The file in `compat/<version>` that holds a [`Record`].
pub const FILE: &str = "format-4.json";
/// The prefix of all execution ids that this module uses.
pub const PREFIX: &str = "f4-";

const DOCUMENTS: &str = include_str!("documents/format-4.yaml");
const WEBHOOK_SECRET: &str = "the public test secret of the released stores";
/// The start of the year 2100.
pub const FAR_FUTURE_MS: u64 = 4_102_444_800_000;
const PLANS: [&str; 4] = ["f4-origin", "f4-rerun", "f4-migrated", "f4-next-run"];

/// The values that a later version needs in order to check the store.
#[derive(Serialize, Deserialize)]
pub struct Record {
    completion_token: String,
    /// Responses to GET requests, by path.
    responses: BTreeMap<String, Value>,
}

pub async fn write(node: &Node) -> Record {
    let deployed = node.ask(Ask::new("POST", "/v1/workflows").body("application/yaml", DOCUMENTS)).await;
    assert_eq!(deployed.status, 201, "{}", deployed.text());
    let completion_token = write_limits(node).await;
    write_callbacks(node).await;
    let batch = write_migrations(node).await;
    write_schedules(node).await;

    let mut paths = ["limits/vendor", "limits/releases", "webhooks/bank", "schedules/f4-paused"]
        .map(|path| format!("/v1/{path}"))
        .to_vec();
    paths.extend(["/v1/signals/payment?key=late".to_owned(), "/v1/executions/f4-distant".to_owned(), batch]);
    for id in PLANS.into_iter().chain(["f4-deferred", "f4-waiter", "f4-queued", "f4-late"]) {
        paths.push(format!("/v1/executions/{id}/history"));
    }
    let mut responses = BTreeMap::new();
    for path in paths {
        responses.insert(path.clone(), get(node, &path).await);
    }
    Record { completion_token, responses }
}

pub async fn finish(node: &Node, record: &Record) {
    for (path, then) in &record.responses {
        let now = get(node, path).await;
        assert!(contains(&now, then), "{path} was {then}, and is {now}");
    }
    assert_eq!(get(node, "/v1/cluster/placement").await["replicas"], 3);
    assert_eq!(post(node, "/v1/admin/check", &json!({})).await["findings_total"], 0);
    finish_limits(node, &record.completion_token).await;
    finish_callbacks(node).await;
    finish_migrations(node).await;
    finish_schedules(node).await;
    for id in PLANS.into_iter().chain(["f4-deferred", "f4-waiter", "f4-queued", "f4-late", "f4-delayed"]) {
        replay(node, id).await;
    }
    assert_eq!(post(node, "/v1/admin/check", &json!({})).await["findings_total"], 0);
}

/// Fills a task limit with a deferred task and a workflow limit with a running execution. Each gets one waiter.
/// Returns the completion token.
async fn write_limits(node: &Node) -> String {
    let vendor = json!({"task": "vendor.*", "key": "input.tenant", "concurrency": 1});
    for (name, settings) in [("vendor", vendor), ("releases", json!({"workflow": "release", "concurrency": 1}))] {
        let answer = node.ask(Ask::new("PUT", &format!("/v1/limits/{name}")).json(&settings.to_string())).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
    }
    start(node, "job", "f4-deferred", json!({})).await;
    let task = json!({"token": next_task(node, "vendor.call").await["token"]});
    let token = post(node, "/v1/tasks/completion-token", &task).await;
    assert_eq!(post(node, "/v1/tasks/defer", &task).await["accepted"], true);
    start(node, "job", "f4-waiter", json!({})).await;
    until(node, "/v1/limits/vendor", |limit| limit["keys"][0]["waiting"] == 1).await;

    start(node, "release", "f4-running", json!({})).await;
    until(node, "/v1/executions/f4-running", |state| state["units"]["approval"]["status"] == "WAITING").await;
    start(node, "release", "f4-queued", json!({})).await;
    until(node, "/v1/limits/releases", |limit| limit["keys"][0]["waiting"] == 1).await;
    token["completion_token"].as_str().unwrap().to_owned()
}

async fn finish_limits(node: &Node, completion_token: &str) {
    let answer = post(node, &format!("/v1/callbacks/{completion_token}/complete"), &json!("by callback")).await;
    assert_eq!(answer["accepted"], true, "{answer}");
    assert_eq!(output(node, "f4-deferred").await, "by callback");
    let task = next_task(node, "vendor.call").await;
    post(node, "/v1/tasks/complete", &json!({"token": task["token"], "output": "by worker"})).await;
    assert_eq!(output(node, "f4-waiter").await, "by worker");
    for id in ["f4-running", "f4-queued"] {
        approve(node, id).await;
        assert_eq!(output(node, id).await, "released");
    }
}

/// Leaves a webhook, a wait without a signal, and a signal without a wait.
async fn write_callbacks(node: &Node) {
    let settings = json!({"workflow": "payment", "scheme": "github", "signal": "paid", "key": "body.key"});
    post(node, "/v1/webhooks", &json!({"name": "bank", "settings": settings, "secret": WEBHOOK_SECRET})).await;
    assert_eq!(deliver(node, "unclaimed").await["outcome"], "signalled");
    assert_eq!(send_early_signal(node).await["state"], "kept");
    start(node, "payment", "f4-late", json!({"key": "late"})).await;
    until(node, "/v1/signals/payment?key=late", |key| key["waits"][0]["execution_id"] == "f4-late").await;
}

async fn finish_callbacks(node: &Node) {
    // The early signal may have expired, but its deduplication id stays for the node's retention.
    assert_eq!(send_early_signal(node).await["duplicate"], true);
    assert_eq!(deliver(node, "late").await["outcome"], "signalled");
    assert_eq!(output(node, "f4-late").await, 25);
}

async fn send_early_signal(node: &Node) -> Value {
    post(node, "/v1/signals/payment/paid?key=early&dedup_id=first", &json!({"amount": 5})).await
}

async fn deliver(node: &Node, key: &str) -> Value {
    let body = json!({"key": key, "amount": 25}).to_string();
    node.ask(github("bank", WEBHOOK_SECRET, "application/json", body)).await.json()
}

/// Leaves a rerun, a migration in place, one at the next run, and a withdrawn version. Returns the path of the batch
/// that migrated.
async fn write_migrations(node: &Node) -> String {
    for (id, input) in [("f4-origin", json!({})), ("f4-migrated", json!({})), ("f4-next-run", json!({"again": true}))] {
        let body = json!({"workflow": "plan", "version": "1.0.0", "execution_id": id, "input": input});
        post(node, "/v1/executions", &body).await;
    }
    approve(node, "f4-origin").await;
    output(node, "f4-origin").await;
    post(node, "/v1/executions/f4-origin/rerun", &json!({"from_step": "approval", "new_execution_id": "f4-rerun"}))
        .await;
    post(node, "/v1/executions/f4-next-run/migrate", &json!({"version": "1.1.0", "at": "next_run"})).await;
    let batch = json!({"action": "migrate", "version": "1.1.0", "execution_ids": ["f4-migrated"], "note": "new price"});
    let batch = post(node, "/v1/executions:batch", &batch).await;
    let path = format!("/v1/batches/{}", batch["batch_id"].as_str().unwrap());
    until(node, &path, |batch| batch["status"] == "DONE").await;
    post(node, "/v1/workflows/plan/versions/1.0.0/withdraw", &json!({})).await;
    path
}

async fn finish_migrations(node: &Node) {
    let withdrawn = Ask::new("POST", "/v1/executions").json(r#"{"workflow": "plan", "version": "1.0.0"}"#);
    assert_eq!(node.ask(withdrawn).await.code(), "WORKFLOW_NOT_FOUND");
    approve(node, "f4-next-run").await;
    until(node, "/v1/executions/f4-next-run", |state| state["run"] == 2).await;
    let expected =
        [("f4-rerun", "f4-origin", 10), ("f4-migrated", "f4-migrated", 12), ("f4-next-run", "f4-next-run", 12)];
    for (id, origin, price) in expected {
        approve(node, id).await;
        assert_eq!(output(node, id).await, json!({"origin": origin, "price": price}), "{id}");
    }
}

async fn write_schedules(node: &Node) {
    let paused = json!({"schedule_id": "f4-paused", "workflow": "report", "cron": "0 2 * * MON",
        "timezone": "Europe/Berlin", "jitter": "10m", "input": {"region": "eu"}, "paused": true});
    post(node, "/v1/schedules", &paused).await;
    post(node, "/v1/schedules/f4-paused/trigger", &json!({})).await;
    until(node, "/v1/schedules/f4-paused", |schedule| schedule["recent"][0]["outcome"] == "COMPLETED").await;
    post(node, "/v1/schedules", &json!({"schedule_id": "f4-active", "workflow": "report", "interval": "3s"})).await;
    for (id, field, ms) in [("f4-delayed", "start_after_ms", 25_000), ("f4-distant", "start_at_ms", FAR_FUTURE_MS)] {
        post(node, "/v1/executions", &json!({"workflow": "report", "execution_id": id, field: ms})).await;
    }
}

async fn finish_schedules(node: &Node) {
    let count = "/v1/executions:count?schedule=f4-active&status=COMPLETED";
    let before = get(node, count).await["count"].as_u64().unwrap();
    until(node, count, |now| now["count"].as_u64().unwrap() > before).await;
    assert_eq!(output(node, "f4-delayed").await, "2027-02-28");
    assert_eq!(get(node, "/v1/executions/f4-distant").await["start_at_ms"], FAR_FUTURE_MS);
}

pub async fn replay(node: &Node, id: &str) {
    let mut replay = orbit();
    replay.env("ORBIT_ADDRESS", node.http().to_string()).args(["replay", id]);
    tokio::task::spawn_blocking(move || run(&mut replay)).await.unwrap().unwrap();
}

pub async fn next_task(node: &Node, task_name: &str) -> Value {
    let worker = Worker::register_for(node, &[task_name]).await;
    let poll = async {
        loop {
            if let Some(task) = worker.poll(node, 300).await {
                return task;
            }
        }
    };
    tokio::time::timeout(PATIENCE, poll).await.expect("the task is dispatched")
}

pub async fn approve(node: &Node, id: &str) {
    post(node, &format!("/v1/executions/{id}/signals/go"), &json!({})).await;
}

/// Waits until an execution completes, and returns its output.
pub async fn output(node: &Node, id: &str) -> Value {
    let ended = get(node, &format!("/v1/executions/{id}/wait?timeout_ms=60000")).await;
    assert_eq!(ended["status"], "COMPLETED", "{ended}");
    get(node, &format!("/v1/executions/{id}")).await["output"].take()
}

/// Repeats a GET request until the response satisfies `holds`.
pub async fn until(node: &Node, path: &str, holds: impl Fn(&Value) -> bool) {
    if tokio::time::timeout(PATIENCE, async { while !holds(&get(node, path).await) {} }).await.is_err() {
        panic!("{path} stays at {}", get(node, path).await);
    }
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

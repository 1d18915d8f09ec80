//! The data that cluster format 5 adds: durable functions, fair queues and limits, debouncing, replies, corrected
//! inputs, continued children, uncertain runs and drained workers. `write` leaves it unfinished, and `finish` continues
//! it. The store also has the record of an erasure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::format_4::{approve, contains, next_task, output, replay, until};
use super::stories::{get, post, start};
use crate::support::{Ask, Node};

/// The file in `compat/<version>` that holds a [`Record`].
pub const FILE: &str = "format-5.json";
/// The prefix of all execution ids that this module uses.
pub const PREFIX: &str = "f5-";

const DOCUMENTS: &str = include_str!("documents/format-5.yaml");
const ERASURE: &str = "/v1/admin/erasure";
pub const UPDATE_FUNCTION: &str = "/v1/tasks/update-function";
/// Execution ids, with their fairness keys.
const RENDERS: [(&str, &str); 3] = [("f5-a1", "a"), ("f5-a2", "a"), ("f5-b1", "b")];
/// The executions whose histories do not change until `finish`.
const IDLE: [&str; 6] = ["f5-agent", "f5-chat", "f5-corrected", "f5-parent", "f5-parent.parcel", "f5-uncertain"];

/// The values that a later version needs in order to check the store.
#[derive(Serialize, Deserialize)]
pub struct Record {
    completion_token: String,
    erased_before_ms: u64,
    journal: Value,
    /// Responses to GET requests, by path.
    responses: BTreeMap<String, Value>,
}

pub async fn write(node: &Node) -> Record {
    let deployed = node.ask(Ask::new("POST", "/v1/workflows").body("application/yaml", DOCUMENTS)).await;
    assert_eq!(deployed.status, 201, "{}", deployed.text());
    post(node, ERASURE, &json!({})).await;
    until(node, ERASURE, |erasure| erasure["erased_before_ms"].is_u64()).await;
    let erased_before_ms = get(node, ERASURE).await["erased_before_ms"].as_u64().unwrap();
    let journal = write_function(node).await;
    write_replies(node).await;
    write_redrives(node).await;
    let completion_token = write_limits(node).await;
    post(node, "/v1/workers/drain", &json!({"worker_id": "f5-drained"})).await;

    let mut responses = BTreeMap::new();
    for id in IDLE {
        let path = format!("/v1/executions/{id}/history");
        responses.insert(path.clone(), get(node, &path).await);
    }
    for path in ["/v1/limits/pages", "/v1/limits/quiet"] {
        let settings = get(node, path).await["limit"]["settings"].take();
        responses.insert(path.to_owned(), json!({"limit": {"settings": settings}}));
    }
    Record { completion_token, erased_before_ms, journal, responses }
}

pub async fn finish(node: &Node, record: &Record) {
    for (path, then) in &record.responses {
        let now = get(node, path).await;
        assert!(contains(&now, then), "{path} was {then}, and is {now}");
    }
    assert_eq!(get(node, ERASURE).await["erased_before_ms"], record.erased_before_ms);
    let workers = get(node, "/v1/workers").await;
    let is_drained = |worker: &Value| worker["worker_id"] == "f5-drained" && worker["drained"] == true;
    assert!(workers["workers"].as_array().unwrap().iter().any(is_drained), "{workers}");
    finish_function(node, &record.journal).await;
    finish_replies(node).await;
    finish_redrives(node).await;
    finish_limits(node, &record.completion_token).await;
    for id in IDLE.into_iter().chain(["f5-b1", "f5-debounced"]) {
        replay(node, id).await;
    }
    assert_eq!(post(node, "/v1/admin/check", &json!({})).await["findings_total"], 0);
}

/// Leaves a function with a finished scope, a published value, an open wait and a scheduled inline step. Its next
/// activation is queued in the lane of its fairness key. Returns its journal.
async fn write_function(node: &Node) -> Value {
    post(node, "/v1/executions", &json!({"workflow": "agent", "execution_id": "f5-agent", "fairness_key": "a"})).await;
    let token = next_task(node, "agent()").await["token"].take();
    let entries = json!([
        {"action": "add", "step": "main.plan@1", "spec": {"kind": "scope"}},
        {"action": "add", "step": "main.plan@1.seed@1", "spec": {"kind": "value", "digest": "7"}, "payload": 7},
        {"action": "return", "step": "main.plan@1", "payload": 7},
        {"action": "add", "step": "main.stage@1", "spec": {"kind": "publish", "digest": "1"}, "payload": 1},
        {"action": "add", "step": "main.approval@1", "spec": {"kind": "await", "target": "go"}},
        {"action": "add", "step": "main.act@1", "spec": {"kind": "inline", "build_id": "first"}}
    ]);
    let added = post(node, UPDATE_FUNCTION, &json!({"token": token, "entries": entries})).await;
    assert_eq!(added["applied"], 6, "{added}");
    let journal = read_journal(node, &token).await;
    assert_eq!(journal.as_object().unwrap().len(), 5, "{journal}");
    let park = json!({"token": token, "cursor": added["cursor"], "entries": [{"action": "park"}]});
    assert_eq!(post(node, UPDATE_FUNCTION, &park).await["ended"], true);
    journal
}

async fn finish_function(node: &Node, journal: &Value) {
    assert_eq!(get(node, "/v1/executions/f5-agent/queries/stage").await["value"], 1);
    let token = next_task(node, "agent()").await["token"].take();
    let now = read_journal(node, &token).await;
    assert_eq!(now.as_object().unwrap().len(), 5, "{now}");
    assert!(contains(&now, journal), "the journal was {journal}, and is {now}");
    approve(node, "f5-agent").await;
    let update = post(node, UPDATE_FUNCTION, &json!({"token": token, "free_slots": 1})).await;
    assert!(update["steps"].as_array().unwrap().iter().any(|step| step["step"] == "main.approval@1"), "{update}");
    let entries = json!([
        {"action": "complete", "token": update["tasks"][0]["token"], "payload": "acted"},
        {"action": "return", "step": "main", "payload": "done"}
    ]);
    post(node, UPDATE_FUNCTION, &json!({"token": token, "entries": entries})).await;
    assert_eq!(output(node, "f5-agent").await, "done");
}

/// The steps by key, because a journal has no promised order.
pub async fn read_journal(node: &Node, token: &Value) -> Value {
    let page = post(node, UPDATE_FUNCTION, &json!({"token": token, "journal_after": ""})).await;
    let steps = page["steps"].as_array().unwrap();
    Value::Object(steps.iter().map(|step| (step["step"].as_str().unwrap().to_owned(), step.clone())).collect())
}

/// Leaves one signal with a reply, and one whose handler is running.
async fn write_replies(node: &Node) {
    start(node, "chat", "f5-chat", json!({})).await;
    send_question(node, "first").await;
    complete(node, "chat.answer", "first").await;
    send_question(node, "second").await;
}

async fn finish_replies(node: &Node) {
    complete(node, "chat.answer", "second").await;
    for dedup_id in ["first", "second"] {
        let sent = send_question(node, dedup_id).await;
        let path = format!("/v1/executions/f5-chat/reply?run=1&seq={}", sent["seq"]);
        assert_eq!(get(node, &path).await["reply"], dedup_id);
    }
    approve(node, "f5-chat").await;
    output(node, "f5-chat").await;
}

async fn send_question(node: &Node, dedup_id: &str) -> Value {
    post(node, &format!("/v1/executions/f5-chat/signals/ask?dedup_id={dedup_id}"), &json!({})).await
}

/// Leaves a run with a corrected input, a child that continues, and a run that failed with an unknown outcome.
async fn write_redrives(node: &Node) {
    for (workflow, id) in [("parcel", "f5-corrected"), ("delivery", "f5-parent"), ("parcel", "f5-uncertain")] {
        start(node, workflow, id, json!({"zip": "old"})).await;
        let token = next_task(node, "parcel.ship").await["token"].take();
        let is_unknown = id == "f5-uncertain";
        let failure = json!({"token": token, "error_code": "NO_ROUTE", "retryable": false, "unknown": is_unknown});
        post(node, "/v1/tasks/fail", &failure).await;
        until(node, &format!("/v1/executions/{id}"), |state| state["status"] == "FAILED").await;
    }
    post(node, "/v1/executions/f5-corrected/redrive", &json!({"input": {"zip": "new"}})).await;
    post(node, "/v1/executions/f5-parent/redrive", &json!({})).await;
    until(node, "/v1/executions/f5-parent.parcel", |state| state["status"] == "RUNNING").await;
}

async fn finish_redrives(node: &Node) {
    let uncertain = get(node, "/v1/executions?workflow=parcel&problem=uncertain_effects").await;
    assert_eq!(uncertain["executions"][0]["execution_id"], "f5-uncertain", "{uncertain}");
    for _ in 0..2 {
        complete(node, "parcel.ship", "shipped").await;
    }
    assert_eq!(output(node, "f5-corrected").await, "new");
    assert_eq!(output(node, "f5-parent").await, "child");
}

/// Fills a fair limit with a deferred task, and leaves waiters of two tenants and a debounced execution. Returns the
/// completion token.
async fn write_limits(node: &Node) -> String {
    let pages = json!({"task": "render.*", "concurrency": 1, "fair": true, "within": "render", "locked": true});
    let quiet = json!({"workflow": "reindex*", "when_full": "debounce", "quiet_period": "25s"});
    for (name, settings) in [("pages", pages), ("quiet", quiet)] {
        let answer = node.ask(Ask::new("PUT", &format!("/v1/limits/{name}")).json(&settings.to_string())).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
    }
    start(node, "render", "f5-holder", json!({"tenant": "a"})).await;
    let task = json!({"token": next_task(node, "render.page").await["token"]});
    let token = post(node, "/v1/tasks/completion-token", &task).await;
    assert_eq!(post(node, "/v1/tasks/defer", &task).await["accepted"], true);
    for (id, tenant) in RENDERS {
        start(node, "render", id, json!({"tenant": tenant})).await;
    }
    until(node, "/v1/limits/pages", |limit| limit["keys"][0]["waiting"] == 3).await;
    start(node, "reindex", "f5-debounced", json!({})).await;
    token["completion_token"].as_str().unwrap().to_owned()
}

async fn finish_limits(node: &Node, completion_token: &str) {
    let answer = post(node, &format!("/v1/callbacks/{completion_token}/complete"), &json!({})).await;
    assert_eq!(answer["accepted"], true, "{answer}");
    for _ in RENDERS {
        complete(node, "render.page", "rendered").await;
    }
    for (id, _) in RENDERS {
        output(node, id).await;
    }
    output(node, "f5-debounced").await;
}

/// Completes the next task with this name, and returns it.
pub async fn complete(node: &Node, task_name: &str, result: &str) -> Value {
    let task = next_task(node, task_name).await;
    let body = json!({"token": task["token"], "output": result});
    assert_eq!(post(node, "/v1/tasks/complete", &body).await["accepted"], true);
    task
}

//! Checking and migrating many executions.

use super::*;
use crate::process::eventually;

const BATCH: &str = "executions:batch";
const CHECK: &str = "migrations/check";

/// Waits until the state of a batch meets a condition, also across an election.
fn await_state(node: &NodeProcess, started: &Value, is_met: fn(&Value) -> bool) -> Value {
    let request = Ask::new("GET", &format!("/v1/batches/{}", started["batch_id"].as_str().unwrap()));
    eventually("the batch", || Some(request.send(node.http).json()).filter(is_met))
}

/// Runs a batch to its end.
pub(super) fn run(node: &NodeProcess, body: Value) -> Value {
    await_state(node, &post(node, BATCH, body), |state| state["status"] == "DONE")
}

/// Kills the node, so that a new leader repeats the stored chunk, and waits for the end of the batch.
fn finish_after_restart(node: &mut NodeProcess, started: &Value) -> Value {
    node.kill();
    node.start("dev", "--limits-batch-rate=10000");
    node.wait_until_ready();
    await_state(node, started, |state| state["status"] == "DONE")
}

/// Starts the executions `e0` to `e119`, which fill more than two chunks of a batch.
fn start_many(node: &NodeProcess) {
    std::thread::scope(|scope| {
        for first in 0..12 {
            scope.spawn(move || (first..120).step_by(12).for_each(|n| drop(start(node, &format!("e{n}"), "1.0.0"))));
        }
    });
}

#[test]
fn batch_moves_the_executions_that_the_check_predicts() {
    let node = node();
    start_many(&node);
    (0..7).for_each(|number| signal(&node, &format!("e{number}")));
    post(&node, "executions/e7/cancel", json!({}));
    post(&node, "executions/e8/pause", json!({}));
    let check = || post(&node, CHECK, json!({"filter": {"workflow": "billing"}, "version": "1.3.0"}));
    let report = check();
    assert_eq!(fields(&report, "movable unchanged refused next_cursor"), json!([112, 0, 7, null]));
    assert_eq!(fields(&report["obstacles"][0], "step count"), json!(["charge", 7]));
    assert_eq!(report["obstacles"][0]["execution_ids"].as_array().unwrap().len(), 5);

    let filter = json!({"workflow": "billing", "version": "1.0.0"});
    let batch = run(&node, json!({"filter": filter, "action": "migrate", "version": "1.3.0"}));
    assert_eq!(fields(&batch, "action version total done failed"), json!(["migrate", "1.3.0", 119, 112, 7]));
    let fault = &batch["errors"][0];
    assert!(fault["code"] == "NOT_MIGRATABLE" && fault["message"].as_str().unwrap().contains("`charge`"), "{fault}");
    assert_eq!(fields(&check(), "movable unchanged refused"), json!([0, 112, 7]));
    assert_consistent(&node);
}

#[test]
fn batch_counts_each_execution_once_across_a_restart() {
    // At this rate, a chunk has one execution, and the batch would take two minutes.
    let mut node = NodeProcess::dev("--limits-batch-rate=1");
    deploy_versions(&node);
    start_many(&node);
    let filter = json!({"workflow": "billing", "version": "1.0.0"});
    let started = post(&node, BATCH, json!({"filter": filter, "action": "migrate", "version": "latest"}));
    // The next chunk is stored together with the count of the last one.
    let stored = eventually("a stored chunk", || {
        let done = await_state(&node, &started, |state| state["done"].as_u64() > Some(0))["done"].as_u64()?;
        let rest = get(&node, "executions?version=1.0.0&limit=200")["executions"].take();
        (rest.as_array()?.len() as u64 + done == 120).then(|| rest[0]["execution_id"].clone())
    });
    // Migrate its execution, to simulate a leader that dies in the middle of the chunk.
    post(&node, &format!("executions/{}/migrate", stored.as_str().unwrap()), json!({"version": "2.0.0"}));
    node.deploy(&billing("3.0.0", "0"));
    let batch = finish_after_restart(&mut node, &started);
    // The old leader skips that execution if it reaches it before the restart.
    let counts = fields(&batch, "done skipped failed");
    assert!([json!([120, null, 0]), json!([119, 1, 0])].contains(&counts), "{batch}");
    assert_eq!(get(&node, "executions:count?version=2.0.0")["count"], 120);
    assert_consistent(&node);
}

#[test]
fn withdrawal_keeps_the_rest_of_a_batch_on_its_version() {
    let mut node = NodeProcess::dev("--limits-batch-rate=1");
    deploy_versions(&node);
    start_many(&node);
    let started =
        post(&node, BATCH, json!({"filter": {"workflow": "billing"}, "action": "migrate", "version": "2.0.0"}));
    await_state(&node, &started, |state| state["done"].as_u64() > Some(0));
    withdraw(&node, "billing", "2.0.0");
    let moved = |node: &NodeProcess| get(node, "executions:count?version=2.0.0")["count"].as_u64().unwrap();
    let moved_before = moved(&node);
    let batch = finish_after_restart(&mut node, &started);
    assert_eq!(batch["done"].as_u64().unwrap() + batch["failed"].as_u64().unwrap(), 120);
    assert!(moved(&node) <= moved_before + 1, "only the chunk under way still moves");
    assert_eq!(batch["errors"][0]["code"], "WORKFLOW_NOT_FOUND");
}

#[test]
fn batch_redrive_migrates_failed_executions() {
    let node = node();
    start(&node, "waiting", "1.1.0");
    start(&node, "failed", "1.1.0");
    signal(&node, "failed");
    let batch = run(&node, json!({"filter": {"workflow": "billing"}, "action": "redrive", "version": "latest"}));
    assert_eq!(fields(&batch, "action done failed"), json!(["redrive", 1, 1]));
    assert_eq!(fields(&batch["errors"][0], "execution_id code"), json!(["waiting", "NOT_REDRIVABLE"]));
    assert_eq!((charged(&node, "failed"), version_of(&node, "waiting")), (json!(5), json!("1.1.0")));
    assert_consistent(&node);
}

#[test]
fn repeated_redrive_counts_as_done_only_on_the_new_version() {
    let mut node = NodeProcess::dev("--limits-batch-rate=1");
    deploy_versions(&node);
    start(&node, "e48", "1.0.0");
    start(&node, "e49", "2.0.0");
    // The ids fill one page, whose rest is stored at the restart.
    let ids: Vec<_> = (0..50).map(|number| format!("e{number}")).collect();
    let started = post(&node, BATCH, json!({"execution_ids": ids, "action": "redrive", "version": "2.0.0"}));
    await_state(&node, &started, |state| state["failed"].as_u64() > Some(0));
    let batch = finish_after_restart(&mut node, &started);
    assert_eq!(fields(&batch, "done failed"), json!([1, 49]));
    assert_eq!(fields(&batch["errors"][48], "execution_id code"), json!(["e48", "NOT_REDRIVABLE"]));
}

#[test]
fn check_pages_through_distinct_ids() {
    let node = node();
    start(&node, "e0", "1.0.0");
    start(&node, "e1000", "2.0.0");
    let ids: Vec<_> = (0..=1_000).chain([0]).map(|number| format!("e{number}")).collect();
    let mut body = json!({"execution_ids": ids, "version": "latest", "filter": {"since_ms": 0}});
    let first = post(&node, CHECK, body.clone());
    assert_eq!(fields(&first, "version movable unchanged refused"), json!(["2.0.0", 1, 0, 0]));
    body["cursor"] = first["next_cursor"].clone();
    assert_eq!(fields(&post(&node, CHECK, body.clone()), "movable unchanged next_cursor"), json!([0, 1, null]));
    for cursor in ["x", "-1", "1002"] {
        body["cursor"] = json!(cursor);
        refused(&node, CHECK, body.clone(), "INVALID_REQUEST", "cursor");
    }
    let unknown = post(&node, CHECK, json!({"execution_ids": ["e0", "x", "y"], "version": "latest"}));
    assert_eq!(unknown["obstacles"][0]["execution_ids"], json!(["x", "y"]));
}

#[test]
fn batch_and_check_need_one_workflow_and_a_usable_version() {
    let node = node();
    start(&node, "a", "1.0.0");
    post(&node, "executions", json!({"workflow": "other", "execution_id": "b"}));
    withdraw(&node, "billing", "1.1.0");
    for (mut body, code, reason) in [
        (json!({"execution_ids": ["a"]}), "INVALID_REQUEST", "`version`"),
        (json!({"execution_ids": ["a"], "version": "7.0.0"}), "WORKFLOW_NOT_FOUND", "billing 7.0.0"),
        (json!({"execution_ids": ["a"], "version": "1.1.0"}), "WORKFLOW_NOT_FOUND", "withdrawn"),
        (json!({"execution_ids": ["a"], "version": "2.0.0", "at": ""}), "INVALID_REQUEST", "`at`"),
        (json!({"execution_ids": ["a", "b"], "version": "latest"}), "INVALID_REQUEST", "one workflow"),
        (json!({"execution_ids": ["c"], "version": "latest"}), "INVALID_REQUEST", "none of"),
        (json!({"execution_ids": vec!["a"; 10_001], "version": "latest"}), "INVALID_REQUEST", "10000"),
        (json!({"filter": {"status": "running"}, "version": "latest"}), "INVALID_REQUEST", "one workflow"),
    ] {
        refused(&node, CHECK, body.clone(), code, reason);
        body["action"] = json!("migrate");
        refused(&node, BATCH, body, code, reason);
    }
    for (action, field) in [("cancel", "version"), ("redrive", "at"), ("migrate", "reason")] {
        let body = json!({"execution_ids": ["a"], "action": action, field: "now"});
        refused(&node, BATCH, body, "INVALID_REQUEST", &format!("`{field}` belongs"));
    }
    assert_eq!(get(&node, "batches")["batches"], json!([]));
}

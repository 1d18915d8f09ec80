//! Open items of every kind, and closed items with every resolution.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{batches, command, fail, matching, sorted_ids, until_status};
use crate::compat::format_4::{approve, next_task, output, until};
use crate::compat::format_5::complete;
use crate::compat::stories::{get, post, start};
use crate::support::{Ask, Node};

pub const IDLE: [&str; 10] = [
    "f6-unrefunded",
    "f6-late",
    "f6-settled",
    "f6-account",
    "f6-bundle",
    "f6-bundle.sample",
    "f6-origin",
    "f6-heir",
    "f6-abandoned",
    "f6-released",
];
/// The executions that each problem lists until `finish`.
const PROBLEMS: [(&str, &[&str]); 6] = [
    ("uncertain_effects", &["f6-heir"]),
    ("compensation_failed", &["f6-unrefunded"]),
    ("late_success", &["f6-late"]),
    ("dropped_signal", &["f6-account"]),
    ("cancelled_rerun", &["f6-abandoned"]),
    ("failed", &["f6-released"]),
];

#[derive(Serialize, Deserialize)]
pub struct Record {
    /// The token of the late success that was settled.
    settled_token: Value,
    /// The idempotency keys of the handlers that dropped their signals.
    credit_keys: Vec<Value>,
    /// The id of the cancelled rerun that has released its origin.
    releasing_rerun: String,
}

pub async fn write(node: &Node) -> Record {
    start(node, "f6-order", "f6-unrefunded", json!({})).await;
    complete(node, "f6.charge", "charged").await;
    fail(node, "f6.ship", "DOWN").await;
    fail(node, "f6.refund", "DOWN").await;
    command(node, "f6-unrefunded", "settle", json!({"item_ids": ["1/failure"], "reason": "customer informed"})).await;
    succeed_late(node, "f6-late").await;
    let settled_token = succeed_late(node, "f6-settled").await;
    assert_eq!(settle(node, "f6-settled").await, json!(["1/late_success:charge"]));
    let credit_keys = write_dropped_signals(node).await;
    write_handovers(node).await;
    let releasing_rerun = write_cancelled_reruns(node).await;
    for (problem, ids) in PROBLEMS {
        until(node, &format!("/v1/executions?{}", filter(problem)), |list| sorted_ids(list) == ids).await;
    }
    Record { settled_token, credit_keys, releasing_rerun }
}

pub async fn finish(node: &Node, record: &Record) {
    // A settlement covers a late success that the worker reports again.
    post(node, "/v1/tasks/complete", &json!({"token": record.settled_token})).await;
    for (problem, ids) in PROBLEMS {
        assert_eq!(matching(node, &filter(problem)).await, ids, "{problem}");
    }
    for id in ["f6-settled", "f6-bundle.sample", "f6-origin"] {
        assert_eq!(settle(node, id).await, json!([]), "{id}");
    }
    for (id, item) in [
        ("f6-unrefunded", "1/failed_undo:charge"),
        ("f6-late", "1/late_success:charge"),
        ("f6-heir", "1/doubt:charge"),
        ("f6-abandoned", "1/cancelled_rerun"),
    ] {
        assert_eq!(settle(node, id).await, json!([item]), "{id}");
    }
    finish_dropped_signals(node, &record.credit_keys).await;
    finish_release(node, &record.releasing_rerun).await;
    for (problem, _) in PROBLEMS {
        until(node, &format!("/v1/executions?{}", filter(problem)), |list| sorted_ids(list).is_empty()).await;
    }
}

/// Reports the success of a charge after its refund and the end of its run. Returns the charge's token.
async fn succeed_late(node: &Node, id: &str) -> Value {
    start(node, "f6-order", id, json!({})).await;
    let token = next_task(node, "f6.charge").await["token"].take();
    command(node, id, "cancel", json!({})).await;
    complete(node, "f6.refund", "nothing to refund").await;
    until_status(node, id, "CANCELLED").await;
    assert_eq!(post(node, "/v1/tasks/complete", &json!({"token": token})).await["accepted"], false);
    token
}

/// Drops two signals, and delivers the first again. Its task stays queued. Returns the keys of both tasks.
async fn write_dropped_signals(node: &Node) -> Vec<Value> {
    start(node, "f6-account", "f6-account", json!({})).await;
    let mut keys = Vec::new();
    for cents in [1, 2] {
        command(node, "f6-account", "signals/top_up", json!({"cents": cents})).await;
        keys.push(fail(node, "f6.credit", "DOWN").await["idempotency_key"].take());
    }
    redeliver_oldest(node).await;
    keys
}

async fn finish_dropped_signals(node: &Node, keys: &[Value]) {
    let first = complete(node, "f6.credit", "credited").await;
    redeliver_oldest(node).await;
    let second = complete(node, "f6.credit", "credited").await;
    assert_eq!([&first["input"], &second["input"]], [1, 2]);
    assert_eq!([&first["idempotency_key"], &second["idempotency_key"]], [&keys[0], &keys[1]]);
    approve(node, "f6-account").await;
    output(node, "f6-account").await;
}

async fn redeliver_oldest(node: &Node) {
    let effects = get(node, "/v1/executions/f6-account/effects").await;
    command(node, "f6-account", "redrive", json!({"item_id": effects["ledgers"][0]["open_items"][0]["id"]})).await;
}

/// Hands one doubt over to a parent that has compensated its child, and one to a rerun that keeps the step.
async fn write_handovers(node: &Node) {
    start(node, "f6-bundle", "f6-bundle", json!({})).await;
    fail(node, "f6.charge", "LOST").await;
    complete(node, "f6.ship", "shipped").await;
    until(node, "/v1/executions/f6-bundle", |state| state["units"]["approval"]["status"] == "WAITING").await;
    command(node, "f6-bundle", "cancel", json!({})).await;
    complete(node, "f6.refund", "refunded").await;
    until_status(node, "f6-bundle", "CANCELLED").await;

    start(node, "f6-sample", "f6-origin", json!({})).await;
    fail(node, "f6.charge", "LOST").await;
    fail(node, "f6.ship", "DOWN").await;
    command(node, "f6-origin", "rerun", json!({"from_step": "ship", "new_execution_id": "f6-heir"})).await;
    complete(node, "f6.ship", "shipped").await;
}

/// Cancels one rerun after an effect, and one before any. Returns the id of the second.
async fn write_cancelled_reruns(node: &Node) -> String {
    for id in ["f6-superseded", "f6-released"] {
        start(node, "f6-sample", id, json!({})).await;
        complete(node, "f6.charge", "charged").await;
        fail(node, "f6.ship", "DOWN").await;
    }
    command(node, "f6-superseded", "rerun", json!({"from_step": "charge", "new_execution_id": "f6-abandoned"})).await;
    complete(node, "f6.charge", "charged").await;
    command(node, "f6-abandoned", "cancel", json!({})).await;
    let rerun = rerun_in_batch(node).await;
    command(node, &rerun, "cancel", json!({})).await;
    rerun
}

async fn finish_release(node: &Node, releasing_rerun: &str) {
    let again = Ask::new("POST", &format!("/v1/executions/{releasing_rerun}/rerun")).json(r#"{"from_step": "ship"}"#);
    assert_eq!(node.ask(again).await.code(), "INVALID_REQUEST");
    // A batch derives the id from the number of earlier releases.
    let rerun = rerun_in_batch(node).await;
    assert_ne!(rerun, releasing_rerun);
    complete(node, "f6.ship", "shipped").await;
    output(node, &rerun).await;
}

/// Reruns `f6-released`, and returns the new id.
async fn rerun_in_batch(node: &Node) -> String {
    let request = json!({"action": "rerun", "from_step": "ship", "execution_ids": ["f6-released"]});
    let batch = batches::result(node, &batches::submit(node, &request).await).await;
    assert_eq!(batch["done"], 1, "{batch}");
    matching(node, "id_prefix=f6-released-rerun&status=RUNNING").await.remove(0)
}

/// Settles all open items of an execution, and returns their ids.
pub async fn settle(node: &Node, id: &str) -> Value {
    command(node, id, "settle", json!({"reason": "checked by hand"})).await["item_ids"].take()
}

fn filter(problem: &str) -> String {
    format!("problem={problem}&workflows=f6-order,f6-sample,f6-bundle,f6-account")
}

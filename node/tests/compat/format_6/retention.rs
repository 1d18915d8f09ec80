//! Runs that outlive their retention, and the tombstones of deleted runs with stable keys.
//!
//! `finish` awaits no expiry, because retention waits for days after a node has been down for long.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::ledger::settle;
use super::{command, fail, matching, show, sorted_ids, until_status};
use crate::compat::format_4::{approve, output, until};
use crate::compat::format_5::complete;
use crate::compat::stories::{get, start};
use crate::support::{Answer, Ask, Node};

/// The executions whose retention of one second has passed.
pub const BRIEF: [&str; 2] = ["f6-doubtful", "f6-retained"];
pub const CENTURY_MS: u64 = 36_500 * DAY_MS;
const DAY_MS: u64 = 86_400_000;
/// A day less than the lifetime of a tombstone.
const TOMBSTONE_AGE_MAX_MS: u64 = 399 * DAY_MS;

#[derive(Serialize, Deserialize)]
pub struct Record {
    retained_until_ms: u64,
    /// A time just before the deletions.
    deleted_at_ms: u64,
    /// The key of the refunded charge of the execution that is still deleted.
    refunded_key: Value,
    /// The same for the execution that has started again.
    retired_key: Value,
}

pub async fn write(node: &Node) -> Record {
    start(node, "f6-brief", "f6-retained", json!({})).await;
    let retained = command(node, "f6-retained", "retain", json!({"for_ms": CENTURY_MS})).await;
    complete(node, "f6.charge", "charged").await;
    start(node, "f6-brief", "f6-doubtful", json!({})).await;
    fail(node, "f6.charge", "LOST").await;
    start(node, "f6-brief", "f6-expired", json!({})).await;
    complete(node, "f6.charge", "charged").await;
    until(node, "/v1/executions?workflow=f6-brief", |list| sorted_ids(list) == BRIEF).await;

    start(node, "f6-stable", "f6-shipped", json!({})).await;
    let deleted_at_ms = show(node, "f6-shipped").await["created_at_ms"].as_u64().unwrap();
    ship_and_delete(node, "f6-shipped").await;
    let refunded_key = refund_and_delete(node, "f6-refunded").await;
    let retired_key = refund_and_delete(node, "f6-repeated").await;
    start(node, "f6-stable", "f6-repeated", json!({})).await;
    let retained_until_ms = retained["retained_until_ms"].as_u64().unwrap();
    Record { retained_until_ms, deleted_at_ms, refunded_key, retired_key }
}

pub async fn finish(node: &Node, record: &Record) {
    assert_eq!(matching(node, "workflow=f6-brief").await, BRIEF);
    assert_eq!(settle(node, "f6-doubtful").await, json!(["1/doubt:charge"]));
    assert_eq!(retained_until_ms(node, "f6-retained").await, record.retained_until_ms);
    assert_eq!(delete(node, "f6-retained").await.code(), "INVALID_REQUEST");
    command(node, "f6-retained", "retain", json!({"for_ms": 0})).await;

    // The run keeps the retired keys after their tombstone has expired, and leaves a new tombstone.
    assert_ne!(ship_and_delete(node, "f6-repeated").await, record.retired_key);
    assert_start_is_refused(node, "f6-repeated").await;

    start(node, "f6-stable", "f6-refunded", json!({})).await;
    let now_ms = show(node, "f6-refunded").await["created_at_ms"].as_u64().unwrap();
    let key = ship_and_delete(node, "f6-refunded").await;
    if now_ms < record.deleted_at_ms + TOMBSTONE_AGE_MAX_MS {
        assert_ne!(key, record.refunded_key);
        assert_start_is_refused(node, "f6-shipped").await;
    }
}

/// Completes an execution that waits for its approval, and deletes it. Returns the key of its charge.
async fn ship_and_delete(node: &Node, id: &str) -> Value {
    approve(node, id).await;
    let mut charge = complete(node, "f6.charge", "charged").await;
    complete(node, "f6.ship", "shipped").await;
    output(node, id).await;
    assert!(delete(node, id).await.status < 300);
    charge["idempotency_key"].take()
}

/// Runs an execution that refunds its charge, and deletes it. Returns the key of the charge.
async fn refund_and_delete(node: &Node, id: &str) -> Value {
    start(node, "f6-stable", id, json!({})).await;
    approve(node, id).await;
    let mut charge = complete(node, "f6.charge", "charged").await;
    fail(node, "f6.ship", "DOWN").await;
    complete(node, "f6.refund", "refunded").await;
    until_status(node, id, "FAILED").await;
    assert!(delete(node, id).await.status < 300);
    charge["idempotency_key"].take()
}

async fn assert_start_is_refused(node: &Node, id: &str) {
    let body = json!({"workflow": "f6-stable", "execution_id": id, "input": {}}).to_string();
    assert_eq!(node.ask(Ask::new("POST", "/v1/executions").json(&body)).await.code(), "EXECUTION_EXISTS", "{id}");
}

async fn delete(node: &Node, id: &str) -> Answer {
    node.ask(Ask::new("DELETE", &format!("/v1/executions/{id}"))).await
}

/// Null if the execution is not retained.
pub async fn retained_until_ms(node: &Node, id: &str) -> Value {
    get(node, &format!("/v1/executions/{id}/explanation")).await["retained_until_ms"].take()
}

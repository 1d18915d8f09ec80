//! Mutable attributes, corrected items, and the deadlines that children inherit.

use serde_json::json;

use super::{command, events, fail, matching, show, sorted_ids, until_status};
use crate::compat::format_4::{approve, output, until};
use crate::compat::format_5::complete;
use crate::compat::stories::{post, start};
use crate::support::Node;

pub const IDLE: [&str; 5] = ["f6-review", "f6-packing", "f6-trip", "f6-trip.held", "f6-trip.idle"];

/// Pauses a parent, so that its deadlines pass without a cancel of its children.
pub async fn start_trip(node: &Node) {
    post(node, "/v1/executions", &json!({"workflow": "f6-trip", "version": "1.0.0", "execution_id": "f6-trip"})).await;
    until(node, "/v1/executions?workflow=f6-leg", |list| sorted_ids(list).len() == 2).await;
    command(node, "f6-trip", "pause", json!({})).await;
    // This one ends after the deadlines.
    let clock = json!({"workflow": "f6-ticket", "execution_id": "f6-clock", "input": {"queue": "green"},
        "start_after_ms": 10_000});
    post(node, "/v1/executions", &clock).await;
}

pub async fn write(node: &Node) {
    write_review(node).await;
    write_correction(node).await;
    output(node, "f6-clock").await;
    // A child notices the deadline at its next command.
    approve(node, "f6-trip.held").await;
    assert_eq!(show(node, "f6-trip.held").await["status"], "PAUSED");
    assert_eq!(show(node, "f6-trip.idle").await["status"], "RUNNING");
}

pub async fn finish(node: &Node) {
    assert_eq!(matching(node, "attr.stage=review&attr.assignee=ana").await, ["f6-review"]);
    complete(node, "f6.review", "reviewed").await;
    assert_eq!(show(node, "f6-review").await["attributes"], json!({"stage": "done"}));
    assert_eq!(matching(node, "attr.stage=done").await, ["f6-review"]);
    assert_eq!(matching(node, "attr.assignee=ana").await, [""; 0]);

    assert_eq!(complete(node, "f6.pack", "packed").await["input"], "new");
    assert_eq!(output(node, "f6-packing").await, json!(["packed"]));

    approve(node, "f6-trip.idle").await;
    assert_eq!(show(node, "f6-trip.idle").await["status"], "PAUSED");
    // The new version has no deadlines, which resumes both children.
    command(node, "f6-trip", "migrate", json!({"version": "1.1.0"})).await;
    command(node, "f6-trip", "resume", json!({})).await;
    output(node, "f6-trip").await;
}

/// Leaves changed attributes. The suspension and the migration are for the change feed.
async fn write_review(node: &Node) {
    let request = json!({"workflow": "f6-review", "version": "1.0.0", "execution_id": "f6-review"});
    post(node, "/v1/executions", &request).await;
    fail(node, "f6.review", "DOWN").await;
    command(node, "f6-review", "migrate", json!({"version": "1.1.0"})).await;
    command(node, "f6-review", "redrive", json!({})).await;
}

/// Replaces one item and drops another. As a second redrive, the correction also records a new timeout.
async fn write_correction(node: &Node) {
    start(node, "f6-packing", "f6-packing", json!({"items": ["old", "surplus"]})).await;
    for redrive in [json!({}), json!({"input": {"items": ["new"]}})] {
        fail(node, "f6.pack", "DOWN").await;
        until_status(node, "f6-packing", "FAILED").await;
        command(node, "f6-packing", "redrive", redrive).await;
    }
    assert_eq!(events(node, "f6-packing", "ItemCorrected").await.len(), 2);
    assert!(events(node, "f6-packing", "WorkflowRedriven").await[1]["timeout_at_ms"].is_u64());
}

//! Expected failures and the counts of the charts. The workflow's input has a relative schema reference.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{command, fail, matching, show};
use crate::compat::format_4::until;
use crate::compat::stories::{get, start};
use crate::support::{Ask, Node};

const CHART: &str = "/v1/workflows/f6-payment/activity?period=month";
const COUNTS: [(&str, u64); 5] = [
    ("/failed", 2),
    ("/cancelled", 1),
    ("/expected_failures", 1),
    ("/failures_by_code/DECLINED", 1),
    ("/failures_by_code/DOWN", 1),
];

#[derive(Serialize, Deserialize)]
pub struct Record {
    /// The start of the first counted execution.
    counted_since_ms: u64,
}

pub async fn write(node: &Node) -> Record {
    let input = json!({"total": {"cents": 5}});
    for (id, code) in [("f6-declined", "DECLINED"), ("f6-broken", "DOWN")] {
        start(node, "f6-payment", id, input.clone()).await;
        fail(node, "f6.pay", code).await;
    }
    start(node, "f6-payment", "f6-cancelled", input.clone()).await;
    command(node, "f6-cancelled", "cancel", json!({})).await;
    start(node, "f6-payment", "f6-paying", input).await;
    until(node, CHART, |chart| counts(chart) == COUNTS).await;
    Record { counted_since_ms: show(node, "f6-declined").await["created_at_ms"].as_u64().unwrap() }
}

pub async fn finish(node: &Node, record: &Record) {
    let chart = get(node, CHART).await;
    if chart["intervals"][0]["start_ms"].as_u64().unwrap() <= record.counted_since_ms {
        assert_eq!(counts(&chart), COUNTS);
    }
    fail(node, "f6.pay", "DECLINED").await;
    assert_eq!(matching(node, "workflow=f6-payment&problem=failed").await, ["f6-broken"]);
    assert_eq!(get(node, "/v1/problems?workflow=f6-payment").await["expected_failures"]["count"], 2);

    let invalid = json!({"workflow": "f6-payment", "input": {"total": {"cents": "many"}}}).to_string();
    assert_eq!(node.ask(Ask::new("POST", "/v1/executions").json(&invalid)).await.code(), "INVALID_INPUT");
    start(node, "f6-payment", "f6-new", json!({"total": {"cents": 7}})).await;
    assert_eq!(show(node, "f6-new").await["input"]["total"], json!({"cents": 7, "unit": "EUR"}));
}

/// The sums over all intervals, in the form of [`COUNTS`].
fn counts(chart: &Value) -> [(&'static str, u64); 5] {
    let intervals = chart["intervals"].as_array().unwrap();
    COUNTS.map(|(pointer, _)| (pointer, intervals.iter().filter_map(|one| one.pointer(pointer)?.as_u64()).sum()))
}

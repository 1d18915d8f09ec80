//! Two batches that are unfinished in the store, so that a later version applies their stored options.
//!
//! The writer handles one execution per second. The executions that test an option come after half of the tickets.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::retention::{CENTURY_MS, retained_until_ms};
use super::{command, fail, show};
use crate::compat::format_4::{approve, output, until};
use crate::compat::format_5::complete;
use crate::compat::stories::{get, post, start};
use crate::support::Node;

/// The writer's settings.
pub const SLOW_BATCHES: [(&str, &str); 1] = [("limits.batch_rate", "1")];
const TICKETS: u64 = 60;
const DEBTS: [&str; 3] = ["f6-collected", "f6-unpaid", "f6-redriven"];

#[derive(Default, Serialize, Deserialize)]
pub struct Record {
    /// A time after the end of all tickets and debts, except for the slow ticket.
    finished_until_ms: u64,
    retain_path: String,
    rerun_path: String,
}

/// Creates the executions for [`Record::start`].
pub async fn write(node: &Node) -> Record {
    for (number, id) in (0..).zip(tickets()) {
        // A filter finds these in the middle, whichever end it begins at.
        if number == TICKETS / 2 {
            start(node, "f6-ticket", "f6-green", json!({"queue": "green"})).await;
            start(node, "f6-ticket", "f6-slow", json!({"queue": "red", "waits": true})).await;
            write_debts(node).await;
        }
        start(node, "f6-ticket", &id, json!({"queue": if number % 2 == 0 { "red" } else { "blue" }})).await;
    }
    let last = show(node, &tickets().next_back().unwrap()).await;
    Record { finished_until_ms: last["finished_at_ms"].as_u64().unwrap() + 1, ..Record::default() }
}

async fn write_debts(node: &Node) {
    let [collected, failed @ ..] = DEBTS;
    start(node, "f6-debt", collected, json!({})).await;
    complete(node, "f6.collect", "collected").await;
    for id in failed {
        start(node, "f6-debt", id, json!({})).await;
        fail(node, "f6.collect", "DOWN").await;
    }
}

impl Record {
    pub async fn start(&mut self, node: &Node) {
        approve(node, "f6-slow").await;
        let filter = json!({"workflows": ["f6-ticket", "f6-leg"], "attr.queue.in": ["red", "blue"],
            "finished_until": self.finished_until_ms});
        self.retain_path = submit(node, &json!({"action": "retain", "for_ms": CENTURY_MS, "filter": filter})).await;

        // The tickets lack the step, and only delay the debts.
        let ids: Vec<_> = tickets().chain(DEBTS.map(str::to_owned)).collect();
        let rerun = json!({"action": "rerun", "from_step": "collect", "on_repeat": "skip", "execution_ids": ids,
            "filter": {"finished_until": self.finished_until_ms}});
        self.rerun_path = submit(node, &rerun).await;
        command(node, "f6-redriven", "redrive", json!({})).await;
    }

    pub async fn assert_unfinished(&self, node: &Node) {
        for path in [&self.retain_path, &self.rerun_path] {
            let batch = get(node, path).await;
            let handled = batch["done"].as_u64().unwrap() + batch["failed"].as_u64().unwrap();
            assert!(batch["status"] == "RUNNING" && handled < TICKETS / 2, "{batch}");
        }
    }
}

pub async fn finish(node: &Node, record: &Record) {
    let retain = result(node, &record.retain_path).await;
    assert_eq!([&retain["done"], &retain["failed"]], [TICKETS, 0], "{retain}");
    let until_ms = retained_until_ms(node, "f6-ticket-00").await;
    assert!(until_ms.as_u64().unwrap() >= record.finished_until_ms + CENTURY_MS);
    for id in tickets() {
        assert_eq!(retained_until_ms(node, &id).await, until_ms, "{id}");
    }
    for id in ["f6-green", "f6-slow", "f6-collected"] {
        assert_eq!(retained_until_ms(node, id).await, Value::Null, "{id}");
    }

    // One debt would be collected twice, and one has stopped matching.
    let rerun = result(node, &record.rerun_path).await;
    let counts = ["done", "failed", "skipped", "needed_consent"].map(|count| &rerun[count]);
    assert_eq!(counts, [1, TICKETS, 2, 1], "{rerun}");
    for _ in 0..2 {
        let task = complete(node, "f6.collect", "collected").await;
        let id = task["execution_id"].as_str().unwrap();
        assert!(id == "f6-redriven" || id.starts_with("f6-unpaid-rerun"), "{id}");
        output(node, id).await;
    }
}

fn tickets() -> impl DoubleEndedIterator<Item = String> {
    (0..TICKETS).map(|number| format!("f6-ticket-{number:02}"))
}

/// Starts a batch, and returns its path.
pub async fn submit(node: &Node, request: &Value) -> String {
    format!("/v1/batches/{}", post(node, "/v1/executions:batch", request).await["batch_id"].as_str().unwrap())
}

/// Waits until a batch is done, and returns it.
pub async fn result(node: &Node, path: &str) -> Value {
    until(node, path, |batch| batch["status"] == "DONE").await;
    get(node, path).await
}

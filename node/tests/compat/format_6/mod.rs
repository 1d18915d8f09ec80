//! The data that cluster format 6 adds. `write` leaves it unfinished, and `finish` continues it.
//!
//! - `ledger`: open and closed items, late successes, and reruns that take over items or release their origin;
//! - `retention`: runs that outlive their retention, and tombstones;
//! - `runs`: mutable attributes, corrected items and inherited deadlines;
//! - `functions`: labels, held and revocable results, and returned and carried signals;
//! - `failures`: expected failures, relative schema references and the counts of the charts;
//! - `batches`: batches with the new options;
//! - `changes`: the change feed;
//! - `recovery`: the time of a quorum recovery, and repeated signals.
//!
//! No setting extends the 400 days of a tombstone, the 30 days of a chart or the day after a recovery. So `finish`
//! checks their effect only while the store is young enough. `admin check` decodes their rows at any age.

mod batches;
mod changes;
mod failures;
mod functions;
mod ledger;
pub mod recovery;
mod retention;
mod runs;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub use self::batches::SLOW_BATCHES;
pub use self::changes::expire as expire_changes;
use super::format_4::{contains, next_task, replay, until};
use super::stories::{get, post};
use crate::support::{Ask, Node};

/// The file in `compat/<version>` that holds a [`Record`].
pub const FILE: &str = "format-6.json";
/// The prefix of all execution ids and workflow names that this module uses.
pub const PREFIX: &str = "f6-";

const DOCUMENTS: &str = include_str!("../documents/format-6.yaml");

/// The values that a later version needs in order to check the store.
#[derive(Serialize, Deserialize)]
pub struct Record {
    ledger: ledger::Record,
    retention: retention::Record,
    functions: functions::Record,
    failures: failures::Record,
    /// The writer starts them just before it stops the node.
    pub batches: batches::Record,
    /// The caller checks it on a store of its own.
    pub changes: changes::Record,
    /// Responses to GET requests, by path.
    responses: BTreeMap<String, Value>,
}

/// Deploys the documents on a new node, and writes one change. Returns the cursor for [`expire_changes`].
pub async fn prepare(node: &Node) -> Value {
    let deployed = node.ask(Ask::new("POST", "/v1/workflows").body("application/yaml", DOCUMENTS)).await;
    assert_eq!(deployed.status, 201, "{}", deployed.text());
    changes::write_first(node).await
}

/// Follows [`expire_changes`], on a node with [`SLOW_BATCHES`].
pub async fn write(node: &Node, expired_cursor: Value) -> Record {
    let first_cursor = changes::cursor(node).await;
    // The deadline passes while the other stories run.
    runs::start_trip(node).await;
    let failures = failures::write(node).await;
    let ledger = ledger::write(node).await;
    let retention = retention::write(node).await;
    let functions = functions::write(node).await;
    let batches = batches::write(node).await;
    runs::write(node).await;
    let changes = changes::write(node, expired_cursor, first_cursor);

    let mut responses = BTreeMap::new();
    for id in replayed().chain(retention::BRIEF) {
        let history = format!("/v1/executions/{id}/history");
        responses.insert(history.clone(), get(node, &history).await);
        let effects = format!("/v1/executions/{id}/effects");
        responses.insert(effects.clone(), without_messages(get(node, &effects).await));
    }
    Record { ledger, retention, functions, failures, batches, changes, responses }
}

/// Checks and continues all data but the change feed and the recovered store.
pub async fn finish(node: &Node, record: &Record) {
    for (path, then) in &record.responses {
        let now = get(node, path).await;
        assert!(contains(&now, then), "{path} was {then}, and is {now}");
    }
    assert_eq!(post(node, "/v1/admin/check", &json!({})).await["findings_total"], 0);
    failures::finish(node, &record.failures).await;
    ledger::finish(node, &record.ledger).await;
    retention::finish(node, &record.retention).await;
    functions::finish(node, &record.functions).await;
    batches::finish(node, &record.batches).await;
    runs::finish(node).await;
    for id in replayed() {
        replay(node, id).await;
    }
    assert_eq!(post(node, "/v1/admin/check", &json!({})).await["findings_total"], 0);
}

/// The executions that do not change until `finish`, and still exist after it.
fn replayed() -> impl Iterator<Item = &'static str> {
    ledger::IDLE.into_iter().chain(runs::IDLE).chain(functions::IDLE)
}

/// A later version may reword a message.
fn without_messages(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let kept = fields.into_iter().filter(|(name, _)| name != "message");
            kept.map(|(name, field)| (name, without_messages(field))).collect()
        }
        Value::Array(items) => items.into_iter().map(without_messages).collect(),
        scalar => scalar,
    }
}

/// Fails the next task with this name for good, and returns it. The code `LOST` leaves its outcome unknown.
async fn fail(node: &Node, task_name: &str, code: &str) -> Value {
    let task = next_task(node, task_name).await;
    let failure = json!({"token": task["token"], "error_code": code, "retryable": false, "unknown": code == "LOST"});
    assert_eq!(post(node, "/v1/tasks/fail", &failure).await["accepted"], true);
    task
}

/// Sends a request to a route of an execution, such as `cancel`.
async fn command(node: &Node, id: &str, route: &str, body: Value) -> Value {
    post(node, &format!("/v1/executions/{id}/{route}"), &body).await
}

async fn show(node: &Node, id: &str) -> Value {
    get(node, &format!("/v1/executions/{id}")).await
}

async fn until_status(node: &Node, id: &str, status: &str) {
    until(node, &format!("/v1/executions/{id}"), |state| state["status"] == status).await;
}

/// The sorted ids of the executions that match a query.
async fn matching(node: &Node, query: &str) -> Vec<String> {
    sorted_ids(&get(node, &format!("/v1/executions?{query}")).await)
}

fn sorted_ids(list: &Value) -> Vec<String> {
    let summaries = list["executions"].as_array().unwrap().iter();
    let mut ids: Vec<_> = summaries.map(|summary| summary["execution_id"].as_str().unwrap().to_owned()).collect();
    ids.sort();
    ids
}

/// The events of one type in the latest run.
async fn events(node: &Node, id: &str, kind: &str) -> Vec<Value> {
    let history = get(node, &format!("/v1/executions/{id}/history")).await;
    history["events"].as_array().unwrap().iter().filter(|event| event["type"] == kind).cloned().collect()
}

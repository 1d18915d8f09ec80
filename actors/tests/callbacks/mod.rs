//! Correlation keys and deferred tasks.

mod check;
mod deferred;
mod keys;

use orbit_wire::api::{ListKeyedSignalsRequest, ListKeyedSignalsResponse, SignalByKeyRequest};
use tempfile::TempDir;

use crate::support::{Node, begin, deploy, end, eventually, open, settings, start};

pub const WORKFLOWS: &str = r#"
name: wait
version: 1.0.0
signals: {accept: {type: integer}, reject: {type: integer}, plain: {}}
queries: {got: "steps.all.output.flatten().map(one, one.payload)"}
steps:
  - id: all
    for: {each: input.keys, concurrency: 10000}
    await: {signal: [accept, reject], key: "${item}", until: count == input.count, timeout: "${input.timeout}"}
"#;

const JOB: &str = r"
name: job
version: 1.0.0
tasks: {work: {version: 1.0.0, output: {type: integer}}}
steps: [{id: work, task: work, retry: {max_attempts: 2, initial_delay: 1ms}}]
";

async fn node() -> (TempDir, Node) {
    let home = tempfile::tempdir().unwrap();
    let node = open(home.path(), settings(4)).await;
    deploy(&node, &format!("{WORKFLOWS}---{JOB}")).await;
    (home, node)
}

pub fn signal(key: &str, payload: impl ToString) -> SignalByKeyRequest {
    let (workflow, signal, payload) = ("wait".into(), "accept".into(), payload.to_string().into());
    SignalByKeyRequest { workflow, signal, key: key.into(), payload, ..Default::default() }
}

/// Starts an execution that waits for `count` signals with this key.
pub async fn wait(node: &Node, id: &str, key: &str, count: u32) {
    let input = serde_json::json!({"keys": [key], "count": count, "timeout": "1h"});
    begin(node, start("wait", id, &input.to_string())).await;
}

async fn list(node: &Node, key: Option<&str>) -> ListKeyedSignalsResponse {
    let request = ListKeyedSignalsRequest { workflow: "wait".into(), key: key.map(Into::into), limit: None };
    node.keyed_signals(&request).await.unwrap()
}

/// Waits until a key has this many waits, and signals in these states, sorted.
pub async fn until_key_has(node: &Node, key: &str, waits: usize, states: &[&str]) {
    eventually(&format!("{waits} waits and the signals {states:?}"), async || {
        let list = list(node, Some(key)).await;
        let mut found: Vec<_> = list.signals.iter().map(|signal| signal.state.as_str()).collect();
        found.sort_unstable();
        (list.waits.len() == waits && found == states).then_some(())
    })
    .await;
}

/// Waits for an execution's end, and returns the payloads that it received.
async fn received(node: &Node, id: &str) -> String {
    assert_eq!(end(node, id).await, "COMPLETED");
    let answer = node.query(id, "got", std::time::Duration::ZERO).await.unwrap();
    serde_json::to_string(&answer.value).unwrap()
}

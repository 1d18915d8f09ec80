//! Concurrency and rate limits over the API. `access::limits` covers permissions and the audit log.

mod settings;
mod work;

use serde_json::{Value, json};

use crate::process::NodeProcess;
use crate::support::{Answer, Ask};

const SYNC: &str = "{name: sync, version: 1.0.0, tasks: {crm.push: {version: 1.0.0}},
    steps: [{id: push, task: crm.push, input: '${input}'}]}";

fn put(node: &NodeProcess, name: &str, body: &Value) -> Answer {
    Ask::new("PUT", &format!("/v1/limits/{name}")).json(&body.to_string()).send(node.http)
}

#[track_caller]
fn set(node: &NodeProcess, name: &str, body: Value) -> Value {
    let answer = put(node, name, &body);
    assert_eq!(answer.status, 200, "{}", answer.text());
    answer.json()
}

fn delete(node: &NodeProcess, name: &str) -> Answer {
    Ask::new("DELETE", &format!("/v1/limits/{name}")).send(node.http)
}

fn get(node: &NodeProcess, path: &str) -> Value {
    node.ok(Ask::new("GET", &format!("/v1/{path}")))
}

fn start(node: &NodeProcess, workflow: &str, id: &str, input: Value) {
    let body = json!({"workflow": workflow, "execution_id": id, "input": input});
    assert_eq!(Ask::new("POST", "/v1/executions").json(&body.to_string()).send(node.http).status, 201);
}

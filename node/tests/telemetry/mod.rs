//! Traces, metrics and logs of real node processes.

mod collector;
mod failures;
mod metrics;
mod traces;

use serde_json::{Value, json};

use crate::process::NodeProcess;
use crate::support::Ask;

const ECHO: &str = "{name: echo, version: 1.0.0, steps: [{id: copy, compute: input}], result: '${steps.copy.output}'}";
const CALLER: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

fn start(workflow: &str, id: &str) -> Ask {
    let body = json!({"workflow": workflow, "execution_id": id, "input": {"card": "private-4242"}});
    Ask::new("POST", "/v1/executions").json(&body.to_string())
}

fn show(node: &NodeProcess, id: &str) -> Value {
    node.ok(Ask::new("GET", &format!("/v1/executions/{id}")))
}

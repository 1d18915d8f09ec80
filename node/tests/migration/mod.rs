//! Fixing running executions over the API. `access::migration` covers permissions and the audit log.

mod backtests;
mod batches;
mod executions;
mod many_versions;
mod versions;

use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use serde_json::{Value, json};
use tonic::transport::Channel;

use crate::process::NodeProcess;
use crate::support::{Answer, Ask};

/// A workflow that waits for a signal, and then charges the amount that an expression computes.
fn billing(version: &str, amount: &str) -> String {
    format!(
        "name: billing
version: {version}
signals: {{due: {{}}}}
tasks: {{charge: {{version: 0.1.0}}}}
steps:
- {{id: wait, await: {{signal: due}}}}
- {{id: amount, after: [wait], compute: '{amount}'}}
- {{id: charge, after: [amount], task: charge, input: {{amount: '${{steps.amount.output}}'}}}}
"
    )
}

/// Deploys versions of `billing`, of which 2.0.0 is the fix for 1.0.0, and another workflow.
fn deploy_versions(node: &NodeProcess) {
    let documents = [
        billing("1.0.0", "input.price * 100"),
        billing("1.1.0", "input.price / 0"),
        billing("1.2.0", "input.price").replace("id: wait", "id: renamed").replace("[wait]", "[renamed]"),
        billing("1.3.0", "input.price").replace("0.1.0", "0.2.0"),
        billing("2.0.0", "input.price"),
        "{name: other, version: 7.0.0, steps: [{id: nap, sleep: 1h}]}".to_owned(),
    ];
    node.deploy(&documents.join("---\n"));
}

fn node() -> NodeProcess {
    let node = NodeProcess::dev("--limits-batch-rate=10000");
    deploy_versions(&node);
    node
}

async fn grpc(node: &NodeProcess) -> OrbitServiceClient<Channel> {
    OrbitServiceClient::connect(format!("http://{}", node.grpc)).await.unwrap()
}

fn get(node: &NodeProcess, path: &str) -> Value {
    node.ok(Ask::new("GET", &format!("/v1/{path}")))
}

fn send(node: &NodeProcess, path: &str, body: &Value) -> Answer {
    Ask::new("POST", &format!("/v1/{path}")).json(&body.to_string()).send(node.http)
}

#[track_caller]
fn post(node: &NodeProcess, path: &str, body: Value) -> Value {
    let answer = send(node, path, &body);
    assert!(answer.status < 300, "{path}: {}", answer.text());
    answer.json()
}

/// Asserts that a request fails with this code, and with a message that contains `reason`. Returns the details.
#[track_caller]
fn refused(node: &NodeProcess, path: &str, body: Value, code: &str, reason: &str) -> Value {
    let mut answer = send(node, path, &body).json();
    let error = &answer["error"];
    assert!(error["code"] == code && error["message"].as_str().unwrap().contains(reason), "{path} {body}: {answer}");
    answer["error"]["details"].take()
}

fn start(node: &NodeProcess, id: &str, version: &str) -> Value {
    let body = json!({"workflow": "billing", "version": version, "execution_id": id, "input": {"price": 5}});
    post(node, "executions", body)
}

fn signal(node: &NodeProcess, id: &str) {
    post(node, &format!("executions/{id}/signals/due"), json!({}));
}

fn withdraw(node: &NodeProcess, workflow: &str, version: &str) -> Value {
    post(node, &format!("workflows/{workflow}/versions/{version}/withdraw"), json!({}))
}

fn version_of(node: &NodeProcess, id: &str) -> Value {
    get(node, &format!("executions/{id}"))["version"].take()
}

fn charged(node: &NodeProcess, id: &str) -> Value {
    get(node, &format!("executions/{id}/unit?key=charge"))["input"]["amount"].take()
}

/// The values of an object's fields, whose names are separated by spaces.
fn fields(object: &Value, names: &str) -> Value {
    names.split(' ').map(|name| object[name].clone()).collect()
}

#[track_caller]
fn assert_consistent(node: &NodeProcess) {
    let report = post(node, "admin/check", json!({}));
    assert_eq!(report["findings_total"], 0, "{report}");
}

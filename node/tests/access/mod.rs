//! Permissions, scopes, revocation and the audit log. `cluster-tests/security` covers TLS and OIDC.

mod audit_log;
mod callbacks;
mod clients;
mod correlation;
mod cors;
mod deletion;
mod lifecycle;
mod limits;
mod migration;
mod payloads;
mod streams;
mod table;
mod teams;
mod webhooks;
mod workers;

use serde_json::{Value, json};
use tonic::transport::{Channel, Endpoint};

use crate::process::NodeProcess;
use crate::support::{Answer, Ask};

const SETTINGS: &str = "--auth-callers-file=callers.toml --auth-admin-token-file=admin --audit-file=audit.jsonl \
    --limits-session-timeout-ms=3600000 ORBIT_AUTH_WORKER_TOKEN=token-for-tests-worker";

fn bearer(caller: &str) -> String {
    format!("Bearer token-for-tests-{caller}")
}

/// Builds an entry of the callers file. `rights` holds the lines after the id and token, separated by `;`.
fn entry(table: &str, id: &str, rights: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, format!("token-for-tests-{id}").as_bytes());
    let digest: String = digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("[[{table}]]\r\nid = '{id}'\r\ntoken_sha256 = '{digest}'\r\n{}\r\n", rights.replace(';', "\r\n"))
}

fn unstarted(callers: &str) -> NodeProcess {
    let node = NodeProcess::new();
    node.write("admin", "token-for-tests-admin\n");
    node.write("callers.toml", format!("\u{feff}{callers}"));
    node
}

/// A node with the workflows `shop-a`, `shop-b` and `bank`. Each has one task, named after it.
fn secured(callers: &str) -> NodeProcess {
    let mut node = unstarted(callers);
    node.start("dev", SETTINGS);
    node.wait_until_ready();
    for name in ["shop-a", "shop-b", "bank"] {
        assert_eq!(call(&node, "admin", "POST /v1/workflows", document(name)).status, 201);
    }
    node
}

fn document(name: &str) -> Value {
    json!({"name": name, "version": "1.0.0", "tasks": {name: {"version": "1.0.0"}}, "signals": {"go": {}},
        "queries": {"all": "input"}, "steps": [{"id": "work", "task": name}]})
}

/// Builds a request as `caller`. `route` is an HTTP method and a path. A null body is not sent.
fn request(caller: &str, route: &str, body: Value) -> Ask {
    let (method, path) = route.split_once(' ').unwrap();
    let request = Ask::new(method, path);
    let request = if caller.is_empty() { request } else { request.header("authorization", &bearer(caller)) };
    if body.is_null() { request } else { request.json(&body.to_string()) }
}

fn call(node: &NodeProcess, caller: &str, route: &str, body: Value) -> Answer {
    request(caller, route, body).send(node.http)
}

fn get(node: &NodeProcess, caller: &str, path: &str) -> Answer {
    call(node, caller, &format!("GET {path}"), Value::Null)
}

fn start(node: &NodeProcess, caller: &str, workflow: &str, id: &str) -> u16 {
    let body = json!({"workflow": workflow, "execution_id": id, "input": {"card": "private"}});
    call(node, caller, "POST /v1/executions", body).status
}

fn registration(worker_id: &str, task: &str) -> Value {
    json!({"worker_id": worker_id, "runtime": "go", "contracts": [{"task_name": task, "contract_version": "1.0.0"}]})
}

async fn channel(node: &NodeProcess) -> Channel {
    Endpoint::from_shared(format!("http://{}", node.grpc)).unwrap().connect().await.unwrap()
}

fn grpc<T>(caller: &str, message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.metadata_mut().insert("authorization", bearer(caller).parse().unwrap());
    request
}

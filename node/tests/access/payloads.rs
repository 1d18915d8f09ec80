//! Plants a marker in every kind of payload, and calls all operations as a client with `payloads = false`.

use std::collections::BTreeSet;

use http_body_util::{BodyExt, Full};
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, MethodDescriptor};
use serde_json::{Value, json};
use tonic::transport::Channel;
use tower::ServiceExt;

use super::lifecycle::audit;
use super::{SETTINGS, bearer, call, channel, entry, get, registration, unstarted};
use crate::process::{NodeProcess, eventually};
use crate::support::frame;
use crate::support::routes::{Route, resolve, routes};

const MARKER: &str = "PLANTED";
const EXECUTIONS: [&str; 4] = ["suspend", "fail", "complete", "cancel"];
const RIGHTS: &str = "workflows = ['*'];actions = ['start', 'read', 'list', 'signal', 'query', 'cancel', 'pause', \
    'redrive', 'delete', 'inspect', 'backup', 'schedule', 'migrate', 'settle', 'retain']";
/// The workflow, its task, signal and query, the schedule and the limit all have the name `x`.
const WORKFLOW: &str = "
name: x
version: 1.0.0
tasks: {x: {version: 1.0.0}}
signals: {x: {}, note: {}, keyed: {}}
queries: {x: input}
attributes: {mode: {type: string, value: input.mode}}
steps:
  - {id: each, for: {each: '[input.name]', as: one}, steps: [{id: inner, compute: one}]}
  - {id: wait, when: \"input.mode != 'complete'\", await: {signal: keyed, key: '${input.name}'}}
  - {id: tell, signal: {execution: '${input.name}', name: '${input.name}'}, on_failure: continue}
  - id: x
    task: x
    input: '${input}'
    on_failure: [{when: \"input.mode == 'fail'\", then: fail}, {then: suspend}]
handlers:
  event: {note: [{id: copy, compute: event}]}
  exit: [{id: last, compute: input}]
result: '${input}'";

fn admin(node: &NodeProcess, route: &str, body: Value) -> Value {
    let response = call(node, "admin", route, body);
    assert!(response.status < 300, "{route}: {}", response.text());
    response.json()
}

fn planted(settings: &str) -> NodeProcess {
    let mut node = unstarted(
        &(entry("client", "support", &format!("{RIGHTS};payloads = false")) + &entry("client", "reader", RIGHTS)),
    );
    node.start("dev", &format!("{SETTINGS} {settings}"));
    node.wait_until_ready();
    node.write("x.yaml", WORKFLOW);
    node.cli("deploy x.yaml --token token-for-tests-admin").unwrap();
    // The payload's fields have names that are shown elsewhere.
    let payload = |mode| json!({"name": MARKER, "status": MARKER, "mode": mode, MARKER: 1});
    let overrides = json!({MARKER: {"concurrency": 1}});
    admin(
        &node,
        "PUT /v1/limits/x",
        json!({"task": "x", "key": "input.name", "concurrency": 1, "overrides": overrides}),
    );
    let session = admin(&node, "POST /v1/workers/register", registration("w", "x"))["worker_session_id"].take();
    for id in EXECUTIONS.into_iter().chain(["held"]) {
        let start = json!({"workflow": "x", "execution_id": id, "input": payload(id), "fairness_key": MARKER});
        admin(&node, "POST /v1/executions", start);
        admin(&node, &format!("POST /v1/executions/{id}/signals/note?dedup_id={MARKER}"), payload(id));
        let poll = json!({"worker_session_id": session, "max_tasks": 1, "wait_ms": 50_000});
        let token = admin(&node, "POST /v1/workers/poll", poll)["tasks"][0]["token"].take();
        admin(&node, "POST /v1/tasks/heartbeat", json!({"token": token, "details": payload(id)}));
        let result = json!({"token": token, "output": payload(id), "error_code": "DECLINED", "error_message": MARKER,
            "retryable": false, "details": payload(id)});
        if id != "held" {
            admin(&node, if id == "complete" { "POST /v1/tasks/complete" } else { "POST /v1/tasks/fail" }, result);
        }
    }
    admin(&node, "POST /v1/executions", json!({"workflow": "x", "execution_id": "limited", "input": payload("")}));
    admin(&node, &format!("POST /v1/signals/x/keyed?key={MARKER}2&dedup_id={MARKER}"), payload(""));
    let schedule = json!({"schedule_id": "x", "workflow": "x", "interval": "1d", "input": payload(""), "paused": true});
    admin(&node, "POST /v1/schedules", schedule);
    let batch = json!({"action": "cancel", "execution_ids": ["cancel"], "reason": MARKER, "note": MARKER});
    admin(&node, "POST /v1/executions:batch", batch);
    eventually("the batch", || {
        (get(&node, "support", "/v1/batches").json()["batches"][0]["status"] == "DONE").then_some(())
    });
    node
}

/// The value of a parameter or field.
fn argument(name: &str, id: &str) -> Option<Value> {
    Some(match name {
        "id" | "execution_id" | "batch_id" => id.into(),
        "name" | "workflow" | "signal" | "query" | "schedule_id" | "token" | "from_step" => "x".into(),
        "reason" => MARKER.into(),
        "version" => "1.0.0".into(),
        "expression" => "input".into(),
        "timeout_ms" => 1.into(),
        "explain" => true.into(),
        _ => return None,
    })
}

fn over_http(node: &NodeProcess, document: &Value, route: &Route, caller: &str, id: &str) -> String {
    let operation = &document["paths"][route.path][route.method.to_lowercase()];
    let mut path = format!("{}?{}", route.path, if route.id == "getUnit" { "key=x&" } else { "" });
    for parameter in operation["parameters"].as_array().into_iter().flatten().map(|one| resolve(document, one)) {
        let name = parameter["name"].as_str().unwrap();
        match (argument(name, id).map(|value| value.to_string().replace('"', "")), parameter["in"] == "path") {
            (value, true) => path = path.replace(&format!("{{{name}}}"), value.as_deref().unwrap_or("x")),
            (value, false) => path.extend(value.map(|value| format!("{name}={value}&"))),
        }
    }
    let schema = resolve(document, &operation["requestBody"]["content"]["application/json"]["schema"]);
    let required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let body = required.filter_map(|name| Some((name, argument(name, id)?))).collect();
    let target = format!("{} {}", route.method, path.trim_end_matches(['?', '&']));
    let response = call(node, caller, &target, if schema.is_null() { Value::Null } else { body });
    assert_ne!(response.status, 500, "{target}");
    let schema = &operation["responses"]["200"]["content"]["application/json"]["schema"];
    if response.status == 200 && caller == "support" && !schema.is_null() {
        let schema = json!({"allOf": [schema], "components": document["components"]});
        let validator = jsonschema::options().should_validate_formats(false).build(&schema).unwrap();
        validator.validate(&response.json()).unwrap_or_else(|error| panic!("{target}: {error}"));
    }
    response.text().to_owned()
}

async fn over_grpc(channel: &Channel, method: &MethodDescriptor, caller: &str, id: &str) -> String {
    use prost_reflect::Value as Field;
    let mut message = DynamicMessage::new(method.input());
    for field in method.input().fields() {
        let value = match argument(field.name(), id) {
            Some(Value::String(text)) => Field::String(text),
            Some(Value::Bool(flag)) => Field::Bool(flag),
            Some(_) => Field::U64(1),
            None if field.name() == "key" && !field.supports_presence() => Field::String("x".into()),
            None => continue,
        };
        message.set_field(&field, value);
    }
    let body = Full::new(bytes::Bytes::from(frame(0, message.encoded_len() as u32, &message.encode_to_vec())));
    let request =
        http::Request::post(format!("http://localhost/{}/{}", method.parent_service().full_name(), method.name()));
    let request = request.header("content-type", "application/grpc").header("authorization", bearer(caller));
    let response = channel.clone().oneshot(request.body(tonic::body::Body::new(body)).unwrap()).await.unwrap();
    let (head, body) = response.into_parts();
    let body = body.collect().await.unwrap();
    let status = tonic::Status::from_header_map(body.trailers().unwrap_or(&head.headers)).unwrap();
    assert_ne!(status.code(), tonic::Code::Internal, "{}", method.name());
    format!("{status:?} {}", String::from_utf8_lossy(&body.to_bytes()))
}

/// The operations whose responses show the marker to a caller.
async fn revealing(caller: &str) -> BTreeSet<String> {
    let node = planted("");
    let (document, channel) = (get(&node, "admin", "/v1/openapi.json").json(), channel(&node).await);
    let batch = get(&node, "admin", "/v1/batches").json()["batches"][0]["batch_id"].take();
    let pool = DescriptorPool::decode(orbit_wire::DESCRIPTORS).unwrap();
    let services = pool.services().filter(|one| ["orbit.api.v1", "orbit.worker.v1"].contains(&one.package_name()));
    let methods: Vec<_> = services.flat_map(|service| service.methods().collect::<Vec<_>>()).collect();
    let mut routes: Vec<_> = routes(&document).iter().collect();
    routes.sort_by_key(|route| (route.method != "GET", route.method == "DELETE", route.id == "cancel"));
    let mut found = BTreeSet::new();
    for route in routes {
        let is_own = |row: &&str| row.contains(&format!("`{} {}`", route.method, route.path));
        let row = include_str!("../../../docs/permissions.md").lines().find(is_own).unwrap();
        let ids = match route.path.split_once("/{id}") {
            // The stream of an open execution does not end.
            Some((_, "/stream")) => EXECUTIONS[1..].to_vec(),
            Some(("/v1/executions", _)) => [&EXECUTIONS[..], &["held", "limited"]].concat(),
            Some(("/v1/batches", _)) => vec![batch.as_str().unwrap()],
            _ => vec!["x"],
        };
        for id in ids {
            found.extend(over_http(&node, &document, route, caller, id).contains(MARKER).then(|| route.id.to_owned()));
            for method in methods.iter().filter(|method| row.contains(&format!("`{}`", method.name()))) {
                let reveals = over_grpc(&channel, method, caller, id).await.contains(MARKER);
                found.extend(reveals.then(|| method.name().to_owned()));
            }
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_shows_a_payload_to_a_client_without_payloads() {
    assert_eq!(revealing("support").await, BTreeSet::new());
    let shown = revealing("reader").await;
    let expected = "show GetExecution list ListExecutions history GetHistory streamExecution StreamExecution getUnit \
        GetUnit explainExecution listProblems getLimit GetLimit getSchedule listKeyedSignals batch pause redrive input \
        query evaluateExpression";
    assert_eq!(Vec::from_iter(expected.split(' ').filter(|id| !shown.contains(*id))), [""; 0]);
}

#[test]
fn support_cannot_overwrite_or_misdirect_payloads() {
    let node = planted("");
    let cli = |command| node.cli(&format!("{command} --token token-for-tests-support"));
    let schedule = json!({"schedule_id": "x", "workflow": "x", "interval": "1h", "replace": true});
    assert_eq!(call(&node, "support", "POST /v1/schedules", schedule).status, 403);
    assert!(get(&node, "admin", "/v1/schedules/x").text().contains(MARKER));
    let batch = json!({"action": "redrive", "execution_ids": ["suspend"], "redrive_action": "resolve", "output": 1});
    assert_eq!(call(&node, "support", "POST /v1/executions:batch", batch).status, 403);
    let resolve = |body| call(&node, "support", "POST /v1/executions/suspend/redrive", body).status;
    assert_eq!(resolve(json!({"action": "resolve", "steps": ["x"], "output": 1})), 403);
    assert!(!cli("show suspend --explain").unwrap().contains("orbit signal"));
    assert!(!cli("redrive --filter status=FAILED --dry-run").unwrap_err().contains("would refuse"));
    assert!(resolve(json!({"action": "resolve", "steps": ["x"]})) < 300);
}

#[test]
fn support_sees_why_an_execution_is_stuck_and_redrives_it() {
    let node = planted("");
    for mut batch in [json!({"action": "rerun", "from_step": "x"}), json!({"action": "redrive", "predict": true})] {
        (batch["execution_ids"], batch["dry_run"]) = (json!(["fail"]), json!(true));
        assert_eq!(call(&node, "support", "POST /v1/executions:batch", batch).status, 403);
    }
    let explanation = get(&node, "support", "/v1/executions/suspend/explanation").json();
    let sentence = "The execution is running; step x is suspended until an operator acts, after the error DECLINED.";
    assert_eq!(explanation["message"], sentence);
    let state = get(&node, "support", "/v1/executions/suspend").json();
    assert_eq!([&state["input"], &state["attributes"]], [&json!({"redacted": true}), &json!({"mode": "suspend"})]);
    for (command, expected) in [
        ("show suspend", "DECLINED"),
        ("history fail", "DECLINED"),
        ("units suspend", "SUSPENDED"),
        ("problems", "DECLINED"),
        ("list", "limited"),
        ("limit show x", "held"),
        ("schedule show x", "redacted"),
        ("signals x", "(hidden)"),
        ("migrate --to 1.0.0 --yes --filter workflow=x,id_prefix=held", "1"),
        ("export --to out", "no-payloads.json"),
        ("whoami", "hidden"),
        ("redrive suspend", "suspend"),
        ("redrive --yes --filter status=FAILED", "1"),
    ] {
        let printed = node.cli(&format!("{command} --token token-for-tests-support")).unwrap();
        assert!(printed.contains(expected) && !printed.contains(MARKER), "{command}: {printed}");
    }
    node.write("fail.json", node.cli("history fail -o json --token token-for-tests-support").unwrap());
    for source in ["fail", "fail.json"] {
        let error = node.cli(&format!("replay {source} --token token-for-tests-support")).unwrap_err();
        assert!(error.contains("has no payloads"), "{error}");
    }
    assert!(audit(&node).iter().all(|record| record["action"] != "read"));
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_of_payloads_are_audited_once_per_caller_execution_and_minute() {
    let node = planted("--audit-reads=true");
    for caller in ["reader", "support"].repeat(10) {
        for path in ["fail", "fail/input", "complete/runs", "none"] {
            get(&node, caller, &format!("/v1/executions/{path}"));
        }
    }
    let mut client = orbit_wire::api::orbit_service_client::OrbitServiceClient::new(channel(&node).await);
    let request = orbit_wire::api::GetExecutionRequest { execution_id: "held".into(), run: None };
    client.get_execution(super::grpc("reader", request)).await.unwrap();
    let reads = audit(&node).into_iter().filter(|record| record["action"] == "read" && record["outcome"] == "DONE");
    let mut reads: Vec<_> = reads.map(|record| json!([record["caller"], record["execution_id"]])).collect();
    assert!(reads.len() < 10, "{reads:?}");
    // A new minute may have begun.
    reads.dedup();
    assert_eq!(reads, [json!(["client:reader", "fail"]), json!(["client:reader", "held"])]);
}

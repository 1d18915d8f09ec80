//! The OpenAPI document matches the node: it has exactly the node's routes, every response fits its schema, and every
//! request body accepts the documented fields.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use jsonschema::{Draft, Validator};
use orbit_actors::engine::membership;
use orbit_raft::PeerAddress;
use orbit_raft::network::GrpcTransport;
use prost::Message;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::process::{NodeProcess, eventually};
use crate::support::routes::{BodyKind, resolve, routes};
use crate::support::{Answer, Ask, Node};

mod callbacks;
mod inspection;
mod webhooks;

const DOCUMENT: &str = "name: order
version: 1.0.0
description: Charges
attributes: {who: {type: string, value: input.who}}
tasks: {pay.charge: {version: 1.0.0}}
input: {type: object, properties: {who: {type: string, default: ann}}}
steps:
  - {id: charge, task: pay.charge, timeout: 1h, heartbeat_timeout: 1h, retry: {max_attempts: 2, initial_delay: 10ms}}
";

/// A node, its OpenAPI document, and the documented success responses seen so far.
struct Fixture {
    node: Node,
    /// The address that requests go to.
    http: SocketAddr,
    document: Value,
    seen: BTreeSet<(String, String)>,
}

/// Forbids additional properties, so that an undocumented response field fails validation.
fn close(shape: &mut Value) {
    match shape {
        Value::Object(members) => {
            if members.contains_key("properties") && !members.contains_key("additionalProperties") {
                members.insert("additionalProperties".to_owned(), json!(false));
            }
            members.values_mut().for_each(close);
        }
        Value::Array(items) => items.iter_mut().for_each(close),
        _ => {}
    }
}

impl Fixture {
    async fn new() -> Self {
        let node = Node::start().await;
        let document = node.ask(Ask::new("GET", "/v1/openapi.json")).await.json();
        Self { http: node.http(), node, document, seen: BTreeSet::new() }
    }

    fn validator(&self, shape: &Value) -> Validator {
        let mut root = json!({"components": self.document["components"]});
        close(&mut root["components"]["schemas"]);
        root.as_object_mut().unwrap().extend(shape.as_object().unwrap().clone());
        jsonschema::options().with_draft(Draft::Draft202012).build(&root).unwrap()
    }

    /// Sends a request, and validates it and its response against the document.
    async fn ask(&mut self, method: &str, path: &str, target: &str, body: Option<Value>) -> Answer {
        let ask = Ask::new(method, target);
        let ask = body.as_ref().map_or(ask.clone(), |body| ask.json(&body.to_string()));
        let answer = tokio::task::block_in_place(|| ask.send(self.http));
        let described = self.document["paths"][path][method.to_lowercase()].clone();
        let responses = described["responses"].as_object().unwrap();
        let status = answer.status.to_string();
        let response = responses.get(&status).unwrap_or_else(|| panic!("{method} {target}: {status} is undocumented"));
        let response = resolve(&self.document, response).clone();
        if answer.status < 400 {
            self.seen.insert((format!("{method} {path}"), status));
            if let Some(body) = body {
                let shape = &described["requestBody"]["content"]["application/json"]["schema"];
                self.holds(&format!("the body of {method} {target}"), shape, &body);
            }
        }
        let media_type = answer.headers.get("content-type").map_or("", |text| text.split(';').next().unwrap());
        match &response["content"][media_type]["schema"] {
            Value::Null => assert!(answer.body.is_empty() && media_type.is_empty(), "{target}: {media_type:?}"),
            shape if media_type == "application/json" => self.holds(target, shape, &answer.json()),
            shape => assert_eq!(shape["type"], "string"),
        }
        answer
    }

    fn holds(&self, what: &str, shape: &Value, value: &Value) {
        let validator = self.validator(shape);
        let faults: Vec<_> = validator.iter_errors(value).map(|e| format!("{}: {e}", e.instance_path())).collect();
        assert!(faults.is_empty(), "{what}: {faults:#?} in {value}");
    }

    async fn get(&mut self, path: &str, target: &str) -> Answer {
        self.ask("GET", path, target, None).await
    }

    async fn post(&mut self, target: &str, body: Value) -> Value {
        let answer = self.ask("POST", target.split('?').next().unwrap(), target, Some(body)).await;
        if answer.body.is_empty() { Value::Null } else { answer.json() }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_match_their_documented_schemas() {
    let mut fixture = Fixture::new().await;
    workflows(&mut fixture).await;
    let start = json!({"workflow": "order", "version": "1.0.0", "execution_id": "o-1", "input": {}, "priority": 2});
    fixture.post("/v1/executions", start.clone()).await;
    fixture.post("/v1/executions", start).await;
    fixture.post("/v1/executions", json!({"workflow": "order", "input": {"who": "bob"}})).await;
    let refused = fixture.post("/v1/executions", json!({"workflow": "order", "input": {"who": 1}})).await;
    assert_eq!(refused["error"]["code"], "INVALID_INPUT");
    tasks(&mut fixture).await;
    executions(&mut fixture).await;
    commands(&mut fixture).await;
    inspection::read_all(&mut fixture).await;
    many(&mut fixture).await;
    schedules(&mut fixture).await;
    migrations(&mut fixture).await;
    limits(&mut fixture).await;
    webhooks::call_all(&mut fixture).await;
    callbacks::call_all(&mut fixture).await;
    nodes(&mut fixture).await;
    process(&mut fixture).await;
    backups(&mut fixture).await;
    let paths = fixture.document["paths"].as_object().unwrap();
    let mut all = BTreeSet::new();
    for (path, methods) in paths {
        for (method, described) in methods.as_object().unwrap() {
            let statuses = described["responses"].as_object().unwrap().keys().filter(|status| status.starts_with('2'));
            all.extend(statuses.map(|status| (format!("{} {path}", method.to_uppercase()), status.clone())));
        }
    }
    assert_eq!(fixture.seen, all, "every documented success was seen");
    fixture.node.server.stop().await.unwrap();
}

async fn nodes(fixture: &mut Fixture) {
    fixture.post("/v1/cluster/init", json!({})).await;
    fixture.post("/v1/admin/check", json!({"shard": 0})).await;
    // Add a member that gets a node id but never starts.
    let (seed, nowhere) = (fixture.node.server.addresses.peer.to_string(), PeerAddress("127.0.0.1:1".to_owned()));
    let (seed, knows) = (PeerAddress(seed), orbit_actors::format::knows());
    let joined = membership::join(&GrpcTransport, &seed, "ghost", &nowhere, Uuid::from_u128(7), knows).await;
    let known = fixture.get("/v1/cluster", "/v1/cluster").await.json();
    assert_eq!(known["nodes"].as_array().unwrap().len(), 2);
    let last = fixture.post("/v1/cluster/leave", json!({"node_id": 1})).await;
    assert_eq!(last["error"]["code"], "INVALID_REQUEST", "no node would be left that answers");
    let plan = fixture.get("/v1/cluster/plan", "/v1/cluster/plan?without=1&lost=true").await.json();
    assert!(plan["refused"].is_string(), "{plan}");
    let plan = fixture.get("/v1/cluster/plan", "/v1/cluster/plan").await.json();
    let moves = plan["moves"].as_array().unwrap();
    assert!(moves.iter().any(|one| one["waits_for"] == "node 2 is unreachable"), "the ghost: {plan}");
    fixture.post("/v1/cluster/transfer", json!({"shard": 0, "to": 1, "hold_ms": 60_000})).await;
    let plan = fixture.get("/v1/cluster/plan", "/v1/cluster/plan").await.json();
    assert_eq!((&plan["held"][0]["shard"], &plan["held"][0]["node"]), (&json!(0), &json!(1)), "{plan}");
    let ghost = fixture.post("/v1/cluster/transfer", json!({"to": 2})).await;
    assert_eq!(ghost["error"]["code"], "INVALID_REQUEST", "it does not vote");
    let left = fixture.post("/v1/cluster/leave", json!({"node_id": joined.unwrap().node.0, "lost": true})).await;
    assert_eq!(left["nodes"].as_array().unwrap().len(), 1, "{left}");
    fixture.get("/v1/cluster/placement", "/v1/cluster/placement").await;
    fixture.post("/v1/admin/erasure", json!({})).await;
    fixture.get("/v1/admin/erasure", "/v1/admin/erasure").await;
    fixture.get("/v1/usage", "/v1/usage").await;
    fixture.ask("PUT", "/v1/cluster/replicas", "/v1/cluster/replicas", Some(json!({"replicas": 3}))).await;
    fixture.post("/v1/cluster/raise", json!({"dry_run": true})).await;
    fixture.post("/v1/cluster/drain", json!({})).await;
}

/// Uses node processes to test the operations that an in-process node cannot complete.
async fn process(fixture: &mut Fixture) {
    let (first, mut second) = (NodeProcess::dev(""), NodeProcess::new());
    second.start("server", "");
    second.wait_for_log("no data yet");
    fixture.http = first.http;
    fixture.post("/v1/admin/log-level", json!({"level": "warn"})).await;
    fixture.http = second.http;
    fixture.post("/v1/cluster/join", json!({"seeds": ["127.0.0.1:1"]})).await;
}

async fn schedules(fixture: &mut Fixture) {
    let document = json!({"name": "nightly", "version": "1.0.0", "steps": [{"id": "nap", "sleep": "1h"}]});
    fixture.post("/v1/workflows?form=list", document).await;
    let settings = json!({"schedule_id": "s", "workflow": "nightly", "cron": "0 2 * * *", "timezone": "Europe/Berlin"});
    for status in [201, 200] {
        assert_eq!(fixture.ask("POST", "/v1/schedules", "/v1/schedules", Some(settings.clone())).await.status, status);
    }
    let period = json!({"from": "2020-01-01T00:00:00Z", "to": "2020-01-03T00:00:00Z"});
    for (method, action, body) in [
        ("PATCH", "", Some(json!({"jitter": "1m", "revision": 1}))),
        ("POST", "/trigger", None),
        ("POST", "/backfill", Some(period)),
        ("GET", "", None),
        ("POST", "/pause", None),
        ("POST", "/resume", None),
    ] {
        fixture.ask(method, &format!("/v1/schedules/{{id}}{action}"), &format!("/v1/schedules/s{action}"), body).await;
    }
    fixture.get("/v1/schedules", "/v1/schedules").await;
    fixture.ask("DELETE", "/v1/schedules/{id}", "/v1/schedules/s", None).await;
    let preview = fixture.post("/v1/schedules:preview", json!({"cron": "@hourly", "after_ms": 0, "count": 1})).await;
    assert_eq!(preview["next_at_ms"], json!([3_600_000]));
    let delayed = json!({"workflow": "nightly", "execution_id": "later", "start_at_ms": 1_u64 << 42});
    fixture.post("/v1/executions", delayed).await;
    assert_eq!(fixture.get("/v1/executions/{id}", "/v1/executions/later").await.json()["start_at_ms"], 1_u64 << 42);
}

async fn migrations(fixture: &mut Fixture) {
    let document = |version, sleep| json!({"name": "m", "version": version, "steps": [{"id": "s", "sleep": sleep}]});
    fixture.post("/v1/workflows?form=list", document("1.0.0", "1h")).await;
    fixture.post("/v1/executions", json!({"workflow": "m", "execution_id": "m"})).await;
    fixture.post("/v1/workflows?form=list", document("2.0.0", "2h")).await;
    fixture.get("/v1/workflows/{name}/diff", "/v1/workflows/m/diff?from=1.0.0").await;
    fixture.post("/v1/backtests", json!({"source": document("3.0.0", "3h").to_string()})).await;
    fixture.post("/v1/migrations/check", json!({"filter": {"workflow": "m"}, "version": "latest"})).await;
    for (action, body) in [
        ("migrate", json!({"version": "latest"})),
        ("preview", json!({"action": "cancel"})),
        ("cancel", json!({})),
        ("rerun", json!({"from_step": "s", "dry_run": true})),
        ("rerun", json!({"from_step": "s"})),
        ("settle", json!({"reason": "checked"})),
        ("retain", json!({"for_ms": 0})),
    ] {
        let path = format!("/v1/executions/{{id}}/{action}");
        fixture.ask("POST", &path, &path.replace("{id}", "m"), Some(body)).await;
    }
    fixture.get("/v1/executions/{id}/history", "/v1/executions/m/history").await;
    fixture.get("/v1/executions/{id}/effects", "/v1/executions/m/effects").await;
    let batch = json!({"filter": {"workflow": "m"}, "action": "migrate", "version": "1.0.0", "at": "next_run"});
    let id = text(&fixture.post("/v1/executions:batch", batch).await["batch_id"]);
    fixture.get("/v1/batches/{id}", &format!("/v1/batches/{id}")).await;
    for action in ["withdraw", "reinstate"] {
        let path = format!("/v1/workflows/{{name}}/versions/{{version}}/{action}");
        fixture.ask("POST", &path, &format!("/v1/workflows/m/versions/2.0.0/{action}"), None).await;
        fixture.get("/v1/workflows", "/v1/workflows").await;
    }
}

async fn limits(fixture: &mut Fixture) {
    let document = json!({"name": "l", "version": "1.0.0", "tasks": {"l": {"version": "1.0.0"}},
        "steps": [{"id": "s", "task": "l"}]});
    fixture.post("/v1/workflows?form=list", document).await;
    for (kind, wait) in [("task", "/units/0/wait/limit/name"), ("workflow", "/limit/name")] {
        let target = format!("/v1/limits/{kind}");
        let body = json!({kind: "l", "key": "input.a", "concurrency": 0, "overrides": {"a": {"rate": "1/s"}}});
        fixture.ask("PUT", "/v1/limits/{name}", &target, Some(body)).await;
        fixture.post("/v1/executions", json!({"workflow": "l", "execution_id": kind})).await;
        eventually("a waiter", || Ask::new("GET", &target).send(fixture.http).json()["keys"].get(0).cloned());
        let path = "/v1/executions/{id}/explanation";
        assert_eq!(fixture.get(path, &path.replace("{id}", kind)).await.json().pointer(wait), Some(&json!(kind)));
        fixture.get("/v1/limits", "/v1/limits").await;
        fixture.get("/v1/limits/{name}", &target).await;
        fixture.ask("DELETE", "/v1/limits/{name}", &target, None).await;
    }
}

async fn backups(fixture: &mut Fixture) {
    let target = tempfile::tempdir().unwrap();
    let settings = format!("--backup-target={}", target.path().display());
    let (source, mut restored) = (NodeProcess::dev(&settings), NodeProcess::new());
    fixture.http = source.http;
    let id = text(&fixture.post("/v1/backups", json!({"target": "default"})).await["id"]);
    source.cli("backup create").unwrap();
    assert_eq!(fixture.get("/v1/backups/{id}", &format!("/v1/backups/{id}")).await.json()["status"], "COMPLETE");
    fixture.get("/v1/backups", "/v1/backups").await;
    fixture.ask("POST", "/v1/backups/{id}/verify", &format!("/v1/backups/{id}/verify"), None).await;
    fixture.post("/v1/backups/prune", json!({"retention_ms": 0, "dry_run": true})).await;

    restored.start("server", &settings);
    eventually("the node to serve", || restored.cli("backup list").ok());
    fixture.http = restored.http;
    fixture.post("/v1/cluster/restore", json!({"backup_id": id})).await;
    restored.wait_until_ready();
    assert_eq!(fixture.get("/v1/cluster/restore", "/v1/cluster/restore").await.json()["status"], "PAUSED");
    assert_eq!(fixture.get("/v1/cluster", "/v1/cluster").await.json()["paused"], true);
    assert_eq!(fixture.post("/v1/cluster/resume", json!({"dry_run": false})).await["was_paused"], true);
}

async fn workflows(fixture: &mut Fixture) {
    for path in ["/v1/health", "/v1/metrics", "/v1/openapi.json"] {
        fixture.get(path, path).await;
    }
    let deploy = |source: &str| Ask::new("POST", "/v1/workflows").body("application/yaml", source);
    assert_eq!(fixture.node.ask(deploy(DOCUMENT)).await.status, 201);
    let two: Vec<Value> = ["a", "b"]
        .map(|name| json!({"name": name, "version": "1.0.0", "steps": [{"id": "s", "sleep": "1h"}]}))
        .into_iter()
        .collect();
    // A JSON body holds one document. Several documents need YAML.
    fixture.post("/v1/workflows?form=list", two[0].clone()).await;
    fixture.post("/v1/workflows?form=list", two[0].clone()).await;
    let several = fixture.node.ask(deploy(&format!("{}\n---\n{}\n", two[0], two[1]))).await;
    fixture.holds("several", &json!({"$ref": "#/components/schemas/RegisteredWorkflows"}), &several.json());
    assert_eq!(several.json()["workflows"].as_array().map(Vec::len), Some(2));
    fixture.get("/v1/workflows", "/v1/workflows").await;
    fixture.get("/v1/workflows/{name}", "/v1/workflows/order").await;
    fixture.get("/v1/workflows/{name}/{version}", "/v1/workflows/order/1.0.0?form=source").await;
    fixture.get("/v1/workflows/{name}/{version}", "/v1/workflows/order/1.0.0").await;
    assert_eq!(fixture.get("/v1/workflows/{name}", "/v1/workflows/none").await.status, 404);
}

async fn tasks(fixture: &mut Fixture) {
    let contracts = json!([{"task_name": "pay.charge", "contract_version": "1.0.0"}]);
    let register = json!({"worker_id": "w", "runtime": "rust", "sdk": "none", "slots": 3, "contracts": contracts});
    let session = fixture.post("/v1/workers/register", register).await["worker_session_id"].clone();
    let first = fixture.post("/v1/workers/poll", json!({"worker_session_id": session, "max_tasks": 1})).await;
    let second = fixture.post("/v1/workers/poll", json!({"worker_session_id": session, "max_tasks": 5})).await;
    let tokens = json!([first["tasks"][0]["token"], second["tasks"][0]["token"]]);
    fixture.post("/v1/workers/heartbeat", json!({"worker_session_id": session, "tokens": tokens})).await;
    fixture.get("/v1/workers", "/v1/workers").await;
    fixture.post("/v1/workers/drain", json!({"worker_id": "w", "undo": true})).await;
    fixture.get("/v1/queues", "/v1/queues").await;
    fixture.post("/v1/tasks/heartbeat", json!({"token": tokens[0], "details": {"at": 1}})).await;
    let fail = json!({"token": tokens[0], "error_code": "NO_MONEY", "error_message": "later", "retryable": true,
        "unknown": false, "details": [1]});
    fixture.post("/v1/tasks/fail", fail).await;
    let poll = |wait_ms: u64| json!({"worker_session_id": session, "max_tasks": 1, "wait_ms": wait_ms});
    let again = fixture.post("/v1/workers/poll", poll(30_000)).await["tasks"][0].take();
    assert_eq!((&again["attempt"], &again["last_heartbeat_details"]), (&json!(2), &json!({"at": 1})), "{again}");
    let fail = json!({"token": again["token"], "error_code": "NO_MONEY", "retryable": false, "details": "none"});
    fixture.post("/v1/tasks/fail", fail).await;
    let complete = json!({"token": tokens[1], "output": {"ok": true}, "worker_session_id": session, "free_slots": 1});
    fixture.post("/v1/tasks/complete", complete.clone()).await;
    fixture.post("/v1/tasks/complete", json!({"token": tokens[1], "output": 2})).await;
    fixture.post("/v1/workers/poll", poll(1)).await;
    fixture.post("/v1/workers/unregister", json!({"worker_session_id": session})).await;
    let gone = fixture.post("/v1/workers/poll", json!({"worker_session_id": session})).await;
    assert_eq!(gone["error"]["code"], "UNKNOWN_SESSION");
}

async fn executions(fixture: &mut Fixture) {
    let state = fixture.get("/v1/executions/{id}/wait", "/v1/executions/o-1/wait?timeout_ms=30000").await.json();
    assert!(["FAILED", "COMPLETED"].contains(&state["status"].as_str().unwrap()), "{state}");
    fixture.post("/v1/executions", json!({"workflow": "a", "execution_id": "a-1"})).await;
    for path in ["", "/units", "/input", "/output", "/history", "/runs"] {
        for id in ["o-1", "a-1"] {
            fixture.get(&format!("/v1/executions/{{id}}{path}"), &format!("/v1/executions/{id}{path}")).await;
        }
    }
    fixture.get("/v1/executions/{id}/history", "/v1/executions/o-1/history?from=2&limit=2").await;
    fixture.get("/v1/executions/{id}/stream", "/v1/executions/o-1/stream").await;
    let ended = fixture.node.ask(Ask::new("GET", "/v1/executions/o-1/stream").header("last-event-id", "1:1:end")).await;
    fixture.seen.insert(("GET /v1/executions/{id}/stream".to_owned(), ended.status.to_string()));
    let path = "/v1/executions/{id}/cancel";
    fixture.ask("POST", path, "/v1/executions/a-1/cancel", Some(json!({"reason": "enough", "force": true}))).await;
    fixture.ask("POST", path, "/v1/executions/o-1/cancel", None).await;
    let page = fixture.get("/v1/executions", "/v1/executions?limit=1").await.json();
    assert!(page["next_cursor"].is_string(), "{page}");
    fixture
        .get("/v1/executions", "/v1/executions?status=failed&workflow=order&version=1.0.0&since=0&attention=false")
        .await;
    fixture.get("/v1/executions:count", "/v1/executions:count?until=2100-01-01T00:00:00Z").await;
}

async fn commands(fixture: &mut Fixture) {
    let steps = json!([{"id": "s", "await": {"signal": "tell"}}, {"id": "f", "after": ["s"], "fail": {"code": "NO"}}]);
    let document = json!({"name": "ask", "version": "1.0.0", "signals": {"tell": {}},
        "queries": {"told": "steps.s.output"}, "steps": steps});
    fixture.post("/v1/workflows?form=list", document).await;
    let path = "/v1/executions/{id}/signals/{name}:start";
    let start = json!({"workflow": "ask", "version": "1.0.0", "input": {"a": 1}, "payload": {"n": 1}, "dedup_id": "d"});
    for _ in 0..2 {
        fixture.ask("POST", path, "/v1/executions/s-1/signals/tell:start", Some(start.clone())).await;
        fixture.get("/v1/executions/{id}/reply", "/v1/executions/s-1/reply?run=1&seq=2&wait_ms=0").await;
    }
    fixture.post("/v1/executions", json!({"workflow": "ask", "execution_id": "s-2"})).await;
    let told = "/v1/executions/{id}/queries/{name}";
    fixture.get(told, "/v1/executions/s-2/queries/told").await;
    let path = |what: &str| (format!("/v1/executions/{{id}}/{what}"), format!("/v1/executions/s-2/{what}"));
    for what in ["pause", "resume"] {
        let (path, target) = path(what);
        fixture.ask("POST", &path, &target, Some(json!({}))).await;
        fixture.ask("POST", &path, &target, None).await;
    }
    let tell = ("/v1/executions/{id}/signals/{name}", "/v1/executions/s-2/signals/tell");
    fixture.ask("POST", tell.0, &format!("{}?dedup_id=d", tell.1), Some(json!("now"))).await;
    let answer = fixture.get(told, "/v1/executions/s-2/queries/told?wait_ms=30000").await.json();
    assert_eq!(answer, json!({"execution_id": "s-2", "query": "told", "value": "now"}));
    fixture.get("/v1/executions/{id}/wait", "/v1/executions/s-2/wait?timeout_ms=30000").await;
    let (path, target) = path("redrive");
    let steps = json!({"steps": ["s"], "action": "retry"});
    assert_eq!(fixture.ask("POST", &path, &target, Some(steps)).await.code(), "NOT_REDRIVABLE");
    let state = fixture.ask("POST", &path, &target, None).await;
    assert_eq!(state.status, 200, "{}", state.text());
}

async fn many(fixture: &mut Fixture) {
    let dotted = fixture.get("/v1/executions", "/v1/executions?attr.who=ann").await.json();
    let repeatable = fixture.get("/v1/executions", "/v1/executions?attr=who:ann").await.json();
    assert_eq!((&repeatable["executions"], dotted["executions"].as_array().unwrap().len()), (&dotted["executions"], 1));
    fixture.get("/v1/executions:count", "/v1/executions:count?attr.who=ann").await;
    let batch = "/v1/executions:batch";
    let filter = json!({"workflow": "order", "since": 0, "attention": false, "attr.who": "ann"});
    let cancel = json!({"filter": filter, "action": "cancel", "reason": "enough", "force": true, "dry_run": true});
    assert_eq!(fixture.post(batch, cancel).await, json!({"total": 1}));
    let signal = json!({"filter": {"workflow": "ask"}, "action": "signal", "signal": "tell", "payload": {"n": 1}});
    let id = fixture.post(batch, signal).await["batch_id"].as_str().expect("an id").to_owned();
    let mut state = json!(null);
    while state["status"] != "DONE" {
        state = fixture.get("/v1/batches/{id}", &format!("/v1/batches/{id}")).await.json();
    }
    assert_eq!((&state["done"], &state["failed"]), (&json!(0), &json!(2)), "both are over: {state}");
    fixture.get("/v1/batches", "/v1/batches").await;
    let by_id = json!({"filter": {"since": 0}, "execution_ids": ["s-1"], "action": "pause", "dry_run": true,
        "list_ids": true});
    fixture.post(batch, by_id).await;
    fixture.ask("POST", "/v1/batches/{id}/stop", &format!("/v1/batches/{id}/stop"), None).await;
    let redrive = json!({"filter": {"status": "failed"}, "action": "redrive", "steps": ["s"],
        "redrive_action": "resolve", "output": null, "dry_run": true});
    fixture.post(batch, redrive).await;
    assert_eq!(fixture.ask("DELETE", "/v1/executions/{id}", "/v1/executions/a-1", None).await.status, 204);
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_routes_parameters_and_fields_match_the_node() {
    let fixture = Fixture::new().await;
    let paths = fixture.document["paths"].as_object().unwrap();
    let set = prost_types::FileDescriptorSet::decode(orbit_wire::DESCRIPTORS).unwrap();
    for route in routes(&fixture.document) {
        let what = format!("{} {}", route.method, route.path);
        let described = &paths[route.path][route.method.to_lowercase()];
        let target = route.path.replace(['{', '}'], "");
        let mut ask = Ask::new(route.method, &format!("{target}?colour=1"));
        if route.takes == BodyKind::Document {
            ask = ask.json("{}");
        }
        let ignores_query = route.path.starts_with("/v1/callbacks/");
        let known = if ignores_query { BTreeSet::new() } else { named(&fixture.node.ask(ask).await) };
        let refer = |parameter| resolve(&fixture.document, parameter);
        let parameters = described["parameters"].as_array().into_iter().flatten().map(refer);
        let query: BTreeSet<_> = parameters.filter(|p| p["in"] == "query").map(|p| text(&p["name"])).collect();
        // Lists and counts share a parser, and each rejects the parameters of the other.
        let rejected: &[&str] = match what.as_str() {
            "GET /v1/executions:count" => &["limit", "cursor", "oldest_first", "explain"],
            "GET /v1/executions" => &["group_by"],
            _ => &[],
        };
        let known: BTreeSet<_> = known.into_iter().filter(|name| !rejected.contains(&name.as_str())).collect();
        // Leave out `attr.NAME`: OpenAPI cannot express it as a parameter, so only the description of `attr` mentions
        // it.
        assert_eq!(query, &known - &BTreeSet::from(["attr.NAME".to_owned()]), "{what}");
        let shape = &described["requestBody"]["content"]["application/json"]["schema"];
        let fields = |shape: &Value| -> BTreeSet<String> {
            resolve(&fixture.document, shape)["properties"].as_object().unwrap().keys().cloned().collect()
        };
        match route.takes {
            BodyKind::Json => {
                let answer = fixture.node.ask(Ask::new(route.method, &target).json("{\"colour\": 1}")).await;
                assert_eq!(fields(shape), named(&answer), "{what}");
            }
            // Worker routes ignore unknown fields, so compare with the gRPC message instead.
            BodyKind::WorkerJson => {
                let name = shape["$ref"].as_str().unwrap().rsplit('/').next().unwrap();
                let file = set.file.iter().find(|file| file.package() == "orbit.worker.v1").unwrap();
                let message = file.message_type.iter().find(|message| message.name() == name).expect(name);
                let names: BTreeSet<_> = message.field.iter().map(|field| field.name().to_owned()).collect();
                assert_eq!(fields(shape), names, "{what}");
            }
            BodyKind::Nothing | BodyKind::Document | BodyKind::Payload => {}
        }
    }
    fixture.node.server.stop().await.unwrap();
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

/// The names that an error message lists, as in "expected `a` or `b`" or "expected one of `a`, `b`".
fn named(answer: &Answer) -> BTreeSet<String> {
    assert_eq!(answer.status, 400, "{}", answer.text());
    let message = answer.json()["error"]["message"].clone();
    let known = message.as_str().unwrap().split_once("expected ").map_or("", |(_, known)| known);
    known.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

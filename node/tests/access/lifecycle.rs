//! Configuration, reloads, quotas and the audit log.

use std::os::unix::fs::symlink;

use serde_json::{Value, json};

use super::{SETTINGS, call, entry, get, request, secured, start, unstarted};
use crate::process::{NodeProcess, eventually, run};

fn client(id: &str, more: &str) -> String {
    entry("client", id, &format!("workflows = ['shop-*'];actions = ['*'];{more}"))
}

fn status(node: &NodeProcess, caller: &str) -> u16 {
    get(node, caller, "/v1/workflows").status
}

pub(super) fn audit(node: &NodeProcess) -> Vec<Value> {
    let text = std::fs::read_to_string(node.dir.path().join("audit.jsonl")).unwrap();
    text.split_inclusive('\n')
        .filter(|line| line.ends_with('\n'))
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

#[test]
fn node_refuses_to_start_with_incomplete_auth_settings() {
    let node = unstarted("[[admin]]");
    node.write("empty", "\n");
    for (settings, cause) in [
        ("ORBIT_AUTH_ADMIN_TOKEN=", "the value is empty"),
        ("--auth-admin-token=hunter2", "at least 16"),
        ("--auth-admin-token-file=empty", "at least 16"),
        ("--auth-worker-token-file=missing", "cannot read missing"),
        ("--auth-admin-token-file=admin --auth-worker-token-file=admin", "admin has the same token"),
        ("--auth-workers-file=callers.toml", "missing field `id`"),
        ("--auth-client-ca=ca.pem", "auth.client_ca needs tls.cert"),
        ("--auth-admin-token-file=admin --peer-listen=0.0.0.0:0", "NOT_LOOPBACK: peer"),
        ("--auth-admin-token-file=admin --auth-optional=true --http-listen=0.0.0.0:0", "NOT_LOOPBACK: http"),
    ] {
        let error = run(&mut node.command("server", settings)).unwrap_err();
        assert!(error.contains(cause) && !error.contains("hunter2"), "{settings}: {error}");
    }
}

#[test]
fn the_callers_file_follows_a_swapped_symlink_and_survives_a_broken_edit() {
    let mut node = unstarted("");
    let dir = node.dir.path().to_owned();
    let publish = |version: &str, text: &str| {
        std::fs::create_dir(dir.join(version)).unwrap();
        std::fs::write(dir.join(version).join("callers.toml"), text).unwrap();
        symlink(version, dir.join("next"))
            .and_then(|()| std::fs::rename(dir.join("next"), dir.join("..data")))
            .unwrap();
    };
    publish("1", &client("old", ""));
    node.start("dev", &SETTINGS.replace("=callers", "=..data/callers"));
    node.wait_until_ready();
    publish("2", &client("new", "colour = 1"));
    assert!(node.wait_for_log("cannot reload").contains("unknown field `colour`"));
    assert_eq!([status(&node, "old"), status(&node, "new")], [200, 401]);
    publish("3", &client("new", ""));
    node.wait_for_log("reloaded the credentials");
    assert_eq!([status(&node, "old"), status(&node, "new")], [401, 200]);
    assert!(!node.log().contains("token-for-tests"));
}

#[test]
fn quotas_limit_one_caller_and_no_other() {
    let node = secured(&[client("slow", "rate = 1"), client("single", "connections = 1"), client("free", "")].concat());
    assert_eq!(status(&node, "slow"), 200);
    let refused = eventually("the rate limit", || {
        Some(get(&node, "slow", "/v1/workflows")).filter(|response| response.status != 200)
    });
    assert_eq!((refused.code().as_str(), refused.headers["retry-after"].as_str()), ("OVERLOADED", "1"));

    assert_eq!(start(&node, "free", "shop-a", "e"), 201);
    let waiting = request("single", "GET /v1/executions/e/wait?timeout_ms=300000", Value::Null).only_send(node.http);
    eventually("the wait", || node.metric("orbit_http_requests_under_way").filter(|count| *count == 1.0));
    assert_eq!([status(&node, "single"), status(&node, "free")], [429, 200]);
    drop(waiting);
    eventually("a free connection", || (status(&node, "single") == 200).then_some(()));
}

#[test]
fn quota_settings_apply_to_callers_without_their_own() {
    let mut node = unstarted(&[client("slow", ""), client("single", "rate = 100000")].concat());
    node.start("dev", &format!("{SETTINGS} --limits-caller-rate=1 --limits-caller-connections=1"));
    node.wait_until_ready();
    assert_eq!(call(&node, "admin", "POST /v1/workflows", super::document("shop-a")).status, 201);
    assert_eq!(start(&node, "admin", "shop-a", "e"), 201);
    let waiting = request("single", "GET /v1/executions/e/wait?timeout_ms=300000", Value::Null).only_send(node.http);
    eventually("the wait", || node.metric("orbit_http_requests_under_way").filter(|count| *count == 1.0));
    assert_eq!(status(&node, "single"), 429);
    drop(waiting);
    let is_over_the_rate = || get(&node, "slow", "/v1/workflows").text().contains("per second").then_some(());
    eventually("the rate limit", is_over_the_rate);
}

#[test]
fn each_requested_change_has_one_audit_record() {
    let node = secured(&client("shop", ""));
    start(&node, "shop", "shop-a", "e");
    start(&node, "shop", "bank", "b");
    get(&node, "shop", "/v1/executions/e");
    for route in ["executions/e/signals/go", "executions/e/pause", "executions/e/redrive", "cluster/drain"] {
        call(&node, "shop", &format!("POST /v1/{route}"), Value::Null);
    }
    call(&node, "admin", "POST /v1/cluster/raise", json!({"dry_run": true}));
    call(&node, "admin", "POST /v1/executions/e/cancel", json!({"force": 1}));
    let summary = |record: &Value| {
        assert!(record["from"].as_str().unwrap().starts_with("127.") && record["time"].is_string(), "{record}");
        assert!(!record.to_string().contains("private"), "{record}");
        let fields = ["caller", "action", "workflow", "execution_id", "signal", "path", "outcome"];
        fields.iter().filter_map(|field| record[field].as_str()).collect::<Vec<_>>().join(" ")
    };
    let expected = [
        "admin deploy bank 1.0.0 DONE",
        "client:shop start shop-a e DONE",
        "client:shop start bank b FORBIDDEN",
        "client:shop signal e go DONE",
        "client:shop pause e DONE",
        "client:shop redrive e NOT_REDRIVABLE",
        "client:shop drain /v1/cluster/drain FORBIDDEN",
        "admin cancel /v1/executions/e/cancel INVALID_REQUEST",
    ];
    assert_eq!(audit(&node)[2..].iter().map(summary).collect::<Vec<_>>(), expected);
}

#[test]
fn a_delete_is_audited_although_its_caller_disconnects() {
    let nodes = NodeProcess::cluster("--cluster-shards=1 --audit-file=audit.jsonl");
    let [node, others @ ..] = &nodes;
    node.deploy("{name: one, version: 1.0.0, steps: [{id: a, compute: '1'}]}");
    node.ok(request("", "POST /v1/executions", json!({"workflow": "one", "execution_id": "e"})));
    // Stop the other nodes, so that the delete has no quorum and is still in flight when its caller disconnects.
    others.iter().for_each(|other| other.signal(rustix::process::Signal::STOP));
    let in_flight = |count| node.metric("orbit_http_requests_under_way").filter(|now| *now == count);
    let connection = request("", "DELETE /v1/executions/e", Value::Null).only_send(node.http);
    eventually("the request", || in_flight(1.0));
    drop(connection);
    eventually("the disconnect", || in_flight(0.0));
    others.iter().for_each(|other| other.signal(rustix::process::Signal::CONT));
    let record = eventually("the record", || audit(node).into_iter().find(|record| record["action"] == "delete"));
    assert_eq!(record["execution_id"], "e");
}

#[test]
fn request_has_no_effect_if_its_credential_is_revoked_before_the_body_arrives() {
    let node = secured(&client("shop", ""));
    start(&node, "shop", "shop-a", "e");
    let pause = request("shop", "POST /v1/executions/e/pause", Value::Null).json("{").header("content-length", "2");
    let mut connection = pause.only_send(node.http);
    eventually("the request", || node.metric("orbit_http_requests_under_way").filter(|count| *count == 1.0));
    node.write("callers.toml", "");
    node.wait_for_log("reloaded the credentials");
    let _ = std::io::Write::write_all(&mut connection, b"}");
    eventually("the outcome", || audit(&node).into_iter().find(|record| record["action"] == "pause"));
    assert_eq!(get(&node, "admin", "/v1/executions/e").json()["status"], "RUNNING");
}

#[test]
fn start_with_a_wait_needs_the_right_to_read_for_as_long_as_it_waits() {
    let starter = entry("client", "starter", "workflows = ['shop-*'];actions = ['start']");
    let node = secured(&[starter.clone(), client("shop", "")].concat());
    let body = json!({"workflow": "shop-a", "execution_id": "e", "wait_ms": 300_000});
    let exists = || get(&node, "admin", "/v1/executions/e").status == 200;
    assert_eq!(call(&node, "starter", "POST /v1/executions", body.clone()).status, 403);
    assert!(!exists());

    let (waiting, address) = (request("shop", "POST /v1/executions", body), node.http);
    let waiting = std::thread::spawn(move || waiting.send(address));
    eventually("the start", || exists().then_some(()));
    node.write("callers.toml", &starter);
    assert_eq!(waiting.join().unwrap().json(), json!({"execution_id": "e", "run": 1, "created": true}));
}

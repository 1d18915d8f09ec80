//! Tests every route and method with every kind of caller against `docs/permissions.md`.

use serde_json::{Value, json};

use super::{SETTINGS, bearer, call, channel, entry, request, secured, unstarted};
use crate::process::eventually;
use crate::support::routes::routes;
use crate::support::{frame, raw_call};

/// The actions to test. For each one, the test creates a client of the same name that may perform only that action.
const ACTIONS: [&str; 17] = [
    "start", "read", "list", "signal", "query", "cancel", "pause", "redrive", "delete", "deploy", "inspect", "backup",
    "schedule", "migrate", "limit", "webhook", "*",
];

fn expected_refusal(caller: &str, allowed: &str) -> Option<&'static str> {
    let action = allowed.strip_prefix("clients with ");
    match (caller, allowed) {
        (_, "anyone" | "anyone with the completion token") => None,
        ("" | "unknown", _) => Some("UNAUTHENTICATED"),
        ("admin" | "named-admin", _) | (_, "any caller") | ("worker" | "identity", "workers") => None,
        _ if action
            .is_some_and(|action| action == caller || (caller == "*" && !["inspect", "backup"].contains(&action))) =>
        {
            None
        }
        _ => Some("FORBIDDEN"),
    }
}

fn refusal(code: &str) -> Option<&str> {
    ["UNAUTHENTICATED", "FORBIDDEN"].contains(&code).then_some(code)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_and_method_enforces_its_documented_permission() {
    let clients = ACTIONS.map(|action| entry("client", action, &format!("workflows = ['*'];actions = ['{action}']")));
    let node = secured(
        &(clients.concat() + &entry("worker", "identity", "tasks = ['*']") + &entry("admin", "named-admin", "")),
    );
    let mut channel = channel(&node).await;
    let manual = include_str!("../../../docs/permissions.md").replace('`', "");
    let rows: Vec<Vec<_>> = manual
        .lines()
        .filter(|line| line.contains(" /v1/"))
        .map(|line| line.split('|').map(str::trim).collect())
        .collect();
    assert_eq!(rows.len(), routes(&call(&node, "admin", "GET /v1/openapi.json", Value::Null).json()).len());
    for caller in ["", "unknown", "admin", "named-admin", "worker", "identity"].into_iter().chain(ACTIONS) {
        for row in &rows {
            // Add an invalid parameter, so that even a permitted request changes nothing.
            let (route, expected) =
                (format!("{}?invalid=1", row[1].replace(['{', '}'], "")), expected_refusal(caller, row[3]));
            let response = call(&node, caller, &route, Value::Null);
            assert_eq!(response.json()["error"]["code"].as_str().and_then(refusal), expected, "{caller:?} {route}");
            assert_eq!(call(&node, caller, &route.replace("GET", "HEAD"), Value::Null).status, response.status);
            assert_eq!(call(&node, caller, &route.replace('?', "/?"), Value::Null).status, response.status);
            let service = match row[3] {
                "anyone" => "grpc.health.v1.Health",
                "any caller" if row[2] == "ServerReflectionInfo" => "grpc.reflection.v1.ServerReflection",
                "workers" => "orbit.worker.v1.WorkerService",
                _ if ["GetInput", "GetOutput"].contains(&row[2]) => "orbit.api.v1.PayloadService",
                _ => "orbit.api.v1.OrbitService",
            };
            for method in row[2].split(", ").filter(|method| !method.is_empty()) {
                let token = bearer(caller);
                let headers = Vec::from_iter((!caller.is_empty()).then_some(("authorization", token.as_str())));
                let json_text = service.starts_with("orbit.").then(|| service.replace(".v1.", ".v1.json."));
                for service in json_text.as_deref().into_iter().chain([service]) {
                    let path = format!("/{service}/{method}");
                    let ended = raw_call(&mut channel, &path, frame(0, 1, &[0xff]), &headers).await;
                    assert_ne!(ended.code, tonic::Code::Unimplemented, "{path}");
                    assert_eq!(ended.orbit.as_deref().and_then(refusal), expected, "{caller:?} {path}");
                }
            }
        }
    }
    assert_eq!(call(&node, "", "GET /v1/other", Value::Null).headers["www-authenticate"], "Bearer");
}

#[tokio::test(flavor = "multi_thread")]
async fn thousands_of_refused_calls_leave_their_connection_open() {
    let node = secured(&entry("client", "reader", "workflows = ['*'];actions = ['read']"));
    let mut channel = channel(&node).await;
    for (caller, method, code) in [
        ("reader", "ListQueues", "FORBIDDEN"),
        ("reader", "CancelExecution", "FORBIDDEN"),
        ("unknown", "ListQueues", "UNAUTHENTICATED"),
    ] {
        let (path, token) = (format!("/orbit.api.v1.OrbitService/{method}"), bearer(caller));
        for _ in 0..2_000 {
            let body = frame(0, 40_000, &vec![0; 40_000]);
            let ended = raw_call(&mut channel, &path, body, &[("authorization", &token)]).await;
            assert_eq!(ended.orbit.as_deref(), Some(code));
        }
    }
    assert!(!node.log().contains("locally-reset streams"));
}

#[test]
fn a_caller_learns_its_own_permissions() {
    let node = secured(&entry("client", "shop", "workflows = ['shop-*'];actions = ['read', 'cancel']"));
    let caller = call(&node, "shop", "GET /v1/caller", Value::Null).json();
    let may_call = |id: &str| caller["operations"].as_array().unwrap().contains(&json!(id));
    assert_eq!(["explainExecution", "health", "listQueues", "drain"].map(may_call), [true, true, false, false]);
    let printed = node.cli("whoami --token token-for-tests-shop").unwrap();
    assert_eq!(printed.trim_end(), "caller     client:shop\nactions    read, cancel\nworkflows  shop-*");
}

#[test]
fn a_node_without_data_checks_the_host_and_the_credential() {
    let mut node = unstarted("");
    node.start("server", SETTINGS);
    eventually("the routes", || (call(&node, "", "POST /v1/cluster/init", Value::Null).status != 503).then_some(()));
    for route in ["POST /v1/cluster/init", "POST /v1/cluster/join"] {
        assert_eq!(["", "worker"].map(|caller| call(&node, caller, route, Value::Null).status), [401, 403]);
        assert_eq!(request("admin", route, Value::Null).header("host", "other.example").send(node.http).status, 403);
    }
    assert_eq!(call(&node, "admin", "POST /v1/cluster/init", json!({})).status, 200);
}

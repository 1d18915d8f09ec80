//! Scopes, validation and audit records of keyed signals.

use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use orbit_wire::api::{ListKeyedSignalsRequest, SignalByKeyRequest};
use serde_json::{Value, json};

use super::lifecycle::audit;
use super::{call, channel, entry, get, grpc, secured};
use crate::process::NodeProcess;

fn node() -> NodeProcess {
    let node = secured(&entry("client", "shop", "workflows = ['own'];actions = ['signal', 'read']"));
    for name in ["own", "foreign"] {
        let document = json!({"name": name, "version": "1.0.0", "signals": {"paid": {"type": "object"}, "plain": {}},
            "steps": [{"id": "wait", "await": {"signal": "paid", "key": "${input.card}"}}]});
        assert_eq!(call(&node, "admin", "POST /v1/workflows", document).status, 201);
    }
    node
}

#[test]
fn a_client_reaches_only_the_keys_of_its_workflows() {
    let node = node();
    for (name, status) in [("own", 200), ("foreign", 403)] {
        let route = format!("POST /v1/signals/{name}/paid?key=private");
        assert_eq!(call(&node, "shop", &route, Value::Null).status, status);
        assert_eq!(get(&node, "shop", &format!("/v1/signals/{name}?key=private")).status, status);
    }
    assert!(get(&node, "shop", "/v1/signals/own").text().contains("may not use the action `list`"));
    assert_eq!(get(&node, "shop", "/v1/signals/own?key=").status, 400);
    let records = audit(&node).into_iter().filter(|one| one["action"] == "signal-by-key");
    let records: Value = records.map(|one| json!([one["workflow"], one["signal"], one["outcome"]])).collect();
    assert_eq!(records, json!([["own", "paid", "DONE"], ["foreign", "paid", "FORBIDDEN"]]));
    assert!(!json!(audit(&node)).to_string().contains("private"));
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_and_repeated_signals_are_not_kept() {
    let node = node();
    let send = |target: &str, body| call(&node, "admin", &format!("POST /v1/signals/{target}"), body);
    let first = "own/paid?key=a+%2B/%25%C3%A9%00&dedup_id=d";
    assert_eq!(send(first, Value::Null).json()["state"], "kept");
    let long = format!("key={}", "x".repeat(1_025));
    for query in ["", "key=", "key=%FF", "key=a&key=b", &long, "key=a&ttl_ms=0", "key=a&dedup_id=", "key=a&payload=1"] {
        assert_eq!(send(&format!("own/paid?{query}"), Value::Null).code(), "INVALID_REQUEST", "{query}");
    }
    for (target, body, code) in [
        (first, json!({"other": 1}), "DEDUP_CONFLICT"),
        ("own/paid?key=a", json!(1), "INVALID_SIGNAL"),
        ("own/paid?key=a", json!({"a": "x".repeat(2 << 20)}), "PAYLOAD_TOO_LARGE"),
        ("own/plain?key=a", Value::Null, "UNKNOWN_SIGNAL"),
        ("none/paid?key=a", Value::Null, "WORKFLOW_NOT_FOUND"),
    ] {
        assert_eq!(send(target, body).code(), code);
    }
    let (mut client, key) = (OrbitServiceClient::new(channel(&node).await), "a +/%é\0");
    let (workflow, signal, dedup_id) = ("own".into(), "paid".into(), Some("d".into()));
    let again = SignalByKeyRequest { workflow, signal, key: key.into(), dedup_id, ..Default::default() };
    assert!(client.signal_by_key(grpc("shop", again)).await.unwrap().get_ref().duplicate);
    let list = grpc("admin", ListKeyedSignalsRequest { workflow: "own".into(), ..Default::default() });
    let signals = client.list_keyed_signals(list).await.unwrap().into_inner().signals;
    assert_eq!(Vec::from_iter(signals.into_iter().map(|signal| signal.key)), [key]);
}

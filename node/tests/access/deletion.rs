//! Deleting children and keyed signals.

use serde_json::{Value, json};

use super::{call, entry, get, secured, start};
use crate::process::{NodeProcess, eventually};

fn node() -> NodeProcess {
    let node = secured(&entry("client", "shop", "workflows = ['shop-*'];actions = ['*']"));
    let children = |name| json!({"id": "a", "for": {"each": "[1, 2]"}, "workflow": {"name": name, "version": "1.0.0"}});
    for (name, step) in [
        ("leaf", json!({"id": "a", "compute": "1"})),
        ("shop-middle", children("leaf")),
        ("shop-top", children("shop-middle")),
        ("shop-keyed", json!({"id": "a", "await": {"signal": "go", "key": "k"}})),
    ] {
        let document = json!({"name": name, "version": "1.0.0", "signals": {"go": {}}, "steps": [step]});
        let deployed = call(&node, "admin", "POST /v1/workflows", document);
        assert_eq!(deployed.status, 201, "{}", deployed.text());
    }
    node
}

#[test]
fn descendants_are_deleted_only_if_all_may_be_and_similar_ids_are_kept() {
    let node = node();
    for (workflow, id) in [("shop-top", "x"), ("shop-middle", "x.other"), ("leaf", "x-2")] {
        start(&node, "admin", workflow, id);
        assert_eq!(get(&node, "admin", &format!("/v1/executions/{id}/wait")).json()["status"], "COMPLETED");
    }
    start(&node, "admin", "shop-a", "open");
    let delete =
        |caller, id| call(&node, caller, &format!("DELETE /v1/executions/{id}?with_children=true"), Value::Null);
    let count = || get(&node, "admin", "/v1/executions:count").json()["count"].clone();
    assert!(delete("shop", "x").text().contains("may not delete these children: x.a.0.a.0, "));
    assert_eq!(["open", "none"].map(|id| delete("admin", id).code()), ["EXECUTION_RUNNING", "NOT_FOUND"]);
    let batch = |action| {
        let body = json!({"action": action, "execution_ids": ["x"], "with_children": true});
        call(&node, "shop", "POST /v1/executions:batch", body)
    };
    assert_eq!(batch("pause").code(), "INVALID_REQUEST");
    let path = format!("/v1/batches/{}", batch("delete").json()["batch_id"].as_str().unwrap());
    assert_eq!(
        eventually("the batch", || get(&node, "shop", &path).json()["errors"].get(0).cloned())["code"],
        "FORBIDDEN"
    );
    assert_eq!(count(), 12);
    assert_eq!((delete("admin", "x").status, count()), (204, json!(5)));
}

#[test]
fn children_of_a_deleted_child_are_not_left_behind_in_silence() {
    let node = node();
    start(&node, "admin", "shop-top", "x");
    assert_eq!(get(&node, "admin", "/v1/executions/x/wait").json()["status"], "COMPLETED");
    let delete = |target| call(&node, "admin", &format!("DELETE /v1/executions/{target}"), Value::Null);
    assert_eq!(delete("x.a.1").status, 204);
    assert!(delete("x?with_children=true").text().contains("delete them first: x.a.1.a.0, x.a.1.a.1"));
    assert_eq!(["x.a.1.a.0", "x.a.1.a.1", "x?with_children=true"].map(|target| delete(target).status), [204; 3]);
    assert_eq!(get(&node, "admin", "/v1/executions:count").json()["count"], 0);
}

#[test]
fn deleted_signal_is_not_delivered_and_stays_a_duplicate() {
    let node = node();
    let send =
        |id| call(&node, "shop", &format!("POST /v1/signals/shop-keyed/go?key=k&dedup_id={id}"), json!(id)).json();
    let delete = |target| call(&node, "shop", &format!("DELETE /v1/signals/{target}"), Value::Null);
    send("first");
    let refused =
        ["shop-keyed", "shop-keyed?key=", "leaf?key=k", "shop-none?key=k"].map(|target| delete(target).status);
    assert_eq!(refused, [400, 400, 403, 404]);
    assert_eq!([(); 2].map(|()| delete("shop-keyed?key=k").json()["deleted"].clone()), [1, 0]);
    assert_eq!(send("first")["duplicate"], true);
    send("second");
    start(&node, "shop", "shop-keyed", "w");
    let state = get(&node, "shop", "/v1/executions/w/wait");
    assert!(state.text().contains("second") && !state.text().contains("first"), "{}", state.text());
}

//! Client scopes: a client can access only its own workflows.

use orbit_proto::api::GetExecutionRequest;
use orbit_proto::api::orbit_service_client::OrbitServiceClient;
use serde_json::{Value, json};

use super::lifecycle::audit;
use super::{call, channel, document, entry, get, grpc, secured, start};
use crate::process::{NodeProcess, eventually};
use crate::support::routes::routes;

/// Starts a node with the executions `e0` to `e8`. Every third execution belongs to the workflow `bank`.
fn with_executions() -> NodeProcess {
    let client = |id, actions| entry("client", id, &format!("workflows = ['shop-*'];actions = [{actions}]"));
    let node = secured(&(client("shop", "'*'") + &client("limited", "'pause', 'signal', 'list'")));
    for number in 0..9 {
        assert_eq!(start(&node, "admin", ["bank", "shop-a", "shop-b"][number % 3], &format!("e{number}")), 201);
    }
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn execution_routes_check_the_workflow_scope() {
    let node = with_executions();
    for route in routes(&get(&node, "admin", "/v1/openapi.json").json())
        .iter()
        .filter(|route| route.path.starts_with("/v1/executions/{id}"))
    {
        let body = match route.path {
            path if path.ends_with(":start") => json!({"workflow": "shop-a"}),
            path if path.ends_with("/evaluate") => json!({"expression": "input"}),
            path if path.ends_with("/migrate") => json!({"version": "latest"}),
            path if path.ends_with("/preview") => json!({"action": "cancel"}),
            path if path.ends_with("/rerun") => json!({"from_step": "work"}),
            path if path.ends_with("/retain") => json!({"for_ms": 0}),
            path if path.ends_with("/settle") => json!({"reason": "checked"}),
            _ => Value::Null,
        };
        let query = if route.path.ends_with("/unit") { "?key=work" } else { "" };
        let path = format!("{}{query}", route.path)
            .replace("signals/{name}", "signals/go")
            .replace("{name}", "all")
            .replace("/reply", "/reply?run=1&seq=2")
            .replace("/wait", "/wait?timeout_ms=1");
        let status =
            |id| call(&node, "shop", &format!("{} {}", route.method, path.replace("{id}", id)), body.clone()).status;
        assert_eq!(status("e0"), 403, "{path}");
        // The reply route returns 404 within the scope, because event 2 is not a signal.
        let own = status("e1");
        assert!(if route.path.ends_with("/reply") { own == 404 } else { matches!(own, 200..300 | 409) }, "{path}");
    }
    assert_eq!(get(&node, "admin", "/v1/executions/e0").json()["last_seq"], 3);
    assert_eq!([start(&node, "shop", "bank", "x"), start(&node, "shop", "shop-a", "x")], [403, 201]);
    let show = grpc("shop", GetExecutionRequest { execution_id: "e0".to_owned(), run: None });
    let refused = OrbitServiceClient::new(channel(&node).await).get_execution(show).await.unwrap_err();
    assert_eq!(refused.code(), tonic::Code::PermissionDenied);
}

#[test]
fn lists_counts_and_batches_exclude_workflows_outside_the_clients_scope() {
    let node = with_executions();
    let (mut ids, mut cursor) = (Vec::new(), Some(String::new()));
    while let Some(after) = cursor {
        let page = get(&node, "shop", &format!("/v1/executions?limit=1{after}")).json();
        ids.extend(
            page["executions"].as_array().unwrap().iter().map(|one| one["execution_id"].as_str().unwrap().to_owned()),
        );
        cursor = page["next_cursor"].as_str().map(|cursor| format!("&cursor={cursor}"));
    }
    ids.sort();
    assert_eq!(ids, ["e1", "e2", "e4", "e5", "e7", "e8"]);
    for (filter, count) in [("", 6), ("?workflow=shop-a", 3), ("?workflow=bank", 0)] {
        assert_eq!(get(&node, "shop", &format!("/v1/executions:count{filter}")).json()["count"], count);
    }
    assert_eq!(get(&node, "shop", "/v1/workflows").json()["workflows"].as_array().unwrap().len(), 2);
    assert_eq!(get(&node, "shop", "/v1/workflows/bank").status, 403);

    let batch = |caller, filter: &Value| {
        call(&node, caller, "POST /v1/executions:batch", json!({"filter": filter, "action": "cancel"}))
    };
    assert_eq!(batch("limited", &json!({"workflow": "shop-a"})).status, 403);
    for (filter, allowed) in
        [(json!({"workflow": "shop-a"}), true), (json!({"workflow": "bank"}), false), (json!({"since": 0}), false)]
    {
        let path = format!("/v1/batches/{}", batch("admin", &filter).json()["batch_id"].as_str().unwrap());
        let stop = call(&node, "shop", &format!("POST {path}/stop"), Value::Null);
        for response in [batch("shop", &filter), get(&node, "shop", &path), stop] {
            assert!(
                if allowed { response.status < 300 } else { response.status == 403 },
                "{filter}: {}",
                response.text()
            );
        }
    }
}

#[test]
fn permission_for_one_action_does_not_grant_another() {
    let node = with_executions();
    let pause = |caller| call(&node, caller, "POST /v1/executions/e1/pause", Value::Null);
    assert_eq!(pause("limited").json()["status"], "PAUSED");
    assert!(pause("shop").text().contains("private") && !pause("limited").text().contains("private"));
    let body = json!({"workflow": "shop-a"});
    assert_eq!(call(&node, "limited", "POST /v1/executions/new/signals/go:start", body).status, 403);
}

#[test]
fn a_client_deploys_only_documents_within_its_scope() {
    let node = with_executions();
    let mut parent = document("shop-parent");
    parent["steps"] = json!([{"id": "call", "workflow": {"name": "bank", "version": "1.0.0"}}]);
    for (document, status) in [(document("shop-c"), 201), (document("other"), 403), (parent, 403), (json!({}), 400)] {
        assert_eq!(call(&node, "shop", "POST /v1/workflows", document).status, status);
    }
}

#[test]
fn workflow_source_hides_other_documents_of_the_same_file() {
    let node = with_executions();
    let source = format!("---\n{}\n---\n{}", document("shop-c"), document("payroll"));
    let deploy = super::request("admin", "POST /v1/workflows", Value::Null).body("application/yaml", source);
    assert_eq!(deploy.send(node.http).status, 201);
    let source = |caller, name| get(&node, caller, &format!("/v1/workflows/{name}?form=source")).text().to_owned();
    assert_eq!(["admin", "shop"].map(|caller| source(caller, "shop-c").contains("payroll")), [true, false]);
    assert_eq!(source("shop", "shop-a"), document("shop-a").to_string());
}

#[test]
fn schedules_are_scoped_by_workflow_and_audited() {
    let node = with_executions();
    let create = |caller, id, workflow| {
        let body = json!({"schedule_id": id, "workflow": workflow, "interval": "1h", "replace": true});
        call(&node, caller, "POST /v1/schedules", body).status
    };
    assert_eq!([create("admin", "a", "bank"), create("shop", "b", "shop-a"), create("shop", "c", "shop-b")], [201; 3]);
    assert_eq!(
        [create("shop", "a", "shop-a"), create("shop", "d", "bank"), create("limited", "d", "shop-a")],
        [403; 3]
    );
    assert_eq!(call(&node, "shop", "PATCH /v1/schedules/b", json!({"workflow": "bank"})).status, 403);

    let first = get(&node, "shop", "/v1/schedules?limit=1").json();
    let last = get(&node, "shop", &format!("/v1/schedules?cursor={}", first["next_cursor"].as_str().unwrap())).json();
    assert_eq!([&first["schedules"][0]["schedule_id"], &last["schedules"][0]["schedule_id"]], ["b", "c"]);
    assert_eq!(last["next_cursor"], Value::Null);
    assert_eq!(get(&node, "shop", "/v1/schedules?workflow=bank").json()["schedules"], json!([]));

    for route in ["GET @", "PATCH @", "POST @/pause", "POST @/resume", "POST @/trigger", "POST @/backfill", "DELETE @"]
    {
        let body = if route.ends_with("backfill") { json!({"from": "0", "to": "1"}) } else { Value::Null };
        let send = |id| call(&node, "shop", &route.replace('@', &format!("/v1/schedules/{id}")), body.clone());
        assert_eq!([send("a").status, send("b").status], [403, 200], "{route}");
        assert_eq!(send("none").code(), "SCHEDULE_NOT_FOUND");
    }
    let is_deletion = |record: &Value| record["action"] == "schedule-delete" && record["schedule_id"] == "b";
    let record = eventually("the audit record", || audit(&node).into_iter().find(is_deletion));
    assert_eq!(record["caller"], "client:shop");
}

#[test]
fn problems_and_batches_over_ids_stay_within_the_clients_scope() {
    let node = with_executions();
    for path in ["problems", "executions?problem=no_worker", "executions:count?problem=stuck&group_by=workflow"] {
        let found = get(&node, "shop", &format!("/v1/{path}"));
        assert!(found.text().contains("shop-a") && !found.text().contains("bank"), "{}", found.text());
    }
    assert_eq!(get(&node, "shop", "/v1/workflows/bank/1.0.0/steps").status, 403);
    let pause = |caller, ids: [&str; 2]| {
        call(&node, caller, "POST /v1/executions:batch", json!({"execution_ids": ids, "action": "pause"}))
    };
    assert_eq!(pause("shop", ["e1", "e0"]).status, 403);
    for (batch, status) in [(pause("shop", ["e1", "e2"]), 200), (pause("admin", ["e1", "e0"]), 403)] {
        let id = batch.json()["batch_id"].as_str().unwrap().to_owned();
        assert_eq!(get(&node, "shop", &format!("/v1/batches/{id}")).status, status);
        assert_eq!(call(&node, "shop", &format!("POST /v1/batches/{id}/stop"), Value::Null).status, status);
        assert_eq!(get(&node, "shop", "/v1/batches").text().contains(&id), status == 200);
    }
}

#[test]
fn explanation_follows_only_the_children_that_the_caller_may_read() {
    let node = with_executions();
    for (name, child) in [("shop-inner", "bank"), ("shop-outer", "shop-inner")] {
        let parent = json!({"name": name, "version": "1.0.0", "workflows": {child: {"version": "1.0.0"}},
            "steps": [{"id": "c", "workflow": {"name": child}}]});
        assert_eq!(call(&node, "admin", "POST /v1/workflows", parent).status, 201);
    }
    assert_eq!(start(&node, "admin", "shop-outer", "p"), 201);
    let cause = |caller| get(&node, caller, "/v1/executions/p/explanation").json()["root_cause"]["execution_id"].take();
    eventually("the grandchild", || (cause("admin") == "p.c.c").then_some(()));
    assert_eq!(cause("shop"), "p.c");
    assert_eq!(get(&node, "shop", "/v1/executions/p.c.c/history?unit=work").status, 403);
}

#[test]
fn pins_charts_and_bulk_recovery_stay_within_the_clients_scope() {
    let node = with_executions();
    for (name, child) in [("bank-parent", "shop-a"), ("shop-parent", "shop-a"), ("shop-other", "bank")] {
        let steps = json!([{"id": "child", "workflow": {"name": child, "version": "1.0.0"}}]);
        let parent = json!({"name": name, "version": "1.0.0", "steps": steps});
        assert_eq!(call(&node, "admin", "POST /v1/workflows", parent).status, 201);
    }
    let pins = get(&node, "shop", "/v1/pins");
    assert!(pins.text().contains("shop-parent") && !pins.text().contains("bank"), "{}", pins.text());
    assert_eq!(get(&node, "shop", "/v1/workflows/bank/activity").status, 403);
    for (action, step) in [("retry_now", None), ("rerun", Some("work"))] {
        for (caller, id, status) in [("limited", "e1", 403), ("shop", "e0", 403), ("shop", "e1", 202)] {
            let batch = json!({"action": action, "from_step": step, "execution_ids": [id]});
            assert_eq!(call(&node, caller, "POST /v1/executions:batch", batch).status, status, "{action} {caller}");
        }
    }
}

#[test]
fn change_feed_and_lists_of_workflows_stay_within_the_clients_scope() {
    let node = with_executions();
    for (workflows, expected) in [(json!([]), 6), (json!(["*"]), 6), (json!(["bank"]), 0)] {
        let request = json!({"start": "oldest", "workflows": workflows, "statuses": ["running"]});
        let page = call(&node, "limited", "POST /v1/changes:read", request);
        assert!(!page.text().contains(r#""bank""#), "{}", page.text());
        assert_eq!(page.json()["changes"].as_array().unwrap().len(), expected);
    }
    assert_eq!(get(&node, "shop", "/v1/executions:count?workflows=bank,shop-a").json()["count"], 3);
    for (workflows, status) in [("shop-a,bank", 403), ("shop-a,shop-b", 202)] {
        let batch = json!({"action": "pause", "filter": {"workflows": workflows}});
        assert_eq!(call(&node, "shop", "POST /v1/executions:batch", batch).status, status, "{workflows}");
    }
}

//! Workflow scopes and audit records of limits.

use serde_json::{Value, json};

use super::lifecycle::audit;
use super::{call, entry, get, registration, secured, start};
use crate::process::{NodeProcess, eventually};

fn node() -> NodeProcess {
    let shop = entry("client", "shop", "workflows = ['shop-*'];actions = ['*']");
    secured(&(shop + &entry("client", "reader", "workflows = ['*'];actions = ['read']")))
}

fn set(node: &NodeProcess, caller: &str, name: &str, (kind, target): (&str, &str)) -> u16 {
    let body = json!({kind: target, "key": "'all'", "concurrency": 1});
    call(node, caller, &format!("PUT /v1/limits/{name}"), body).status
}

/// Starts an execution, and waits until the limit has one holder and this many waiters.
fn enqueue(node: &NodeProcess, limit: &str, (workflow, id): (&str, &str), waiting: u64) {
    start(node, "admin", workflow, id);
    eventually("the request for a permit", || {
        let usage = &get(node, "admin", &format!("/v1/limits/{limit}")).json()["limit"]["usage"];
        (usage["held"] == 1 && usage["waiting"] == waiting).then_some(())
    });
}

#[test]
fn a_scoped_client_reaches_only_the_limits_of_its_workflows() {
    let (node, own) = (node(), ("workflow", "shop-a"));
    assert_eq!(set(&node, "shop", "own", own), 200);
    for (name, target) in [("foreign", ("workflow", "bank")), ("shared", ("task", "shop-a"))] {
        assert_eq!([set(&node, "shop", name, target), set(&node, "shop", "own", target)], [403, 403]);
        assert_eq!([set(&node, "admin", name, target), set(&node, "shop", name, own)], [200, 403]);
        let stale = json!({"workflow": "shop-a", "concurrency": 1, "revision": 99, "dry_run": true});
        for (method, body) in [("GET", Value::Null), ("DELETE", Value::Null), ("PUT", stale)] {
            let answer = call(&node, "shop", &format!("{method} /v1/limits/{name}"), body);
            assert!(answer.status == 403 && !answer.text().contains(target.1), "{}", answer.text());
        }
    }
    let count = |caller| get(&node, caller, "/v1/limits").json()["limits"].as_array().unwrap().len();
    assert_eq!(["shop", "reader"].map(count), [1, 3]);
    assert_eq!(call(&node, "shop", "DELETE /v1/limits/own", Value::Null).status, 200);

    let fields = ["action", "outcome", "workflow", "task", "concurrency"];
    let records = audit(&node).into_iter().filter(|one| one["limit"] == "own" && one["caller"] == "client:shop");
    let expected = json!([
        ["limit-set", "DONE", "shop-a", null, 1],
        ["limit-set", "FORBIDDEN", "bank", null, 1],
        ["limit-set", "FORBIDDEN", null, "shop-a", 1],
        ["limit-delete", "DONE", null, null, null],
    ]);
    assert_eq!(records.map(|record| json!(fields.map(|field| &record[field]))).collect::<Value>(), expected);
}

#[test]
fn waits_reveal_only_the_work_that_the_caller_may_list() {
    let node = node();
    for task in ["bank", "shop-a"] {
        assert_eq!(call(&node, "worker", "POST /v1/workers/register", registration(task, task)).status, 200);
    }
    set(&node, "admin", "tasks", ("task", "*"));
    set(&node, "admin", "mutex", ("workflow", "shop-a"));
    enqueue(&node, "tasks", ("bank", "bank-1"), 0);
    enqueue(&node, "tasks", ("shop-a", "order-1"), 1);
    enqueue(&node, "mutex", ("shop-a", "order-2"), 1);
    let shown = |path: &str, text: &str| {
        ["admin", "shop", "reader"].map(|caller| get(&node, caller, &format!("/v1/{path}")).text().contains(text))
    };
    for route in ["explanation", "units:search", "unit?key=work"] {
        let path = format!("executions/order-1/{route}");
        assert_eq!(shown(&path, r#""name":"tasks""#), [true, true, true], "{route}");
        assert_eq!(shown(&path, r#""held":1"#), [true, false, true], "{route}");
        assert_eq!(shown(&path, "bank"), [true, false, false], "{route}");
    }
    for path in ["executions/order-2/explanation", "limits/mutex", "limits/mutex?key=all"] {
        assert_eq!(shown(path, r#""held":1"#), [true, true, true], "{path}");
        assert_eq!(shown(path, "order-1"), [true, true, false], "{path}");
    }
    assert_eq!(shown("limits/mutex?key=all", "order-2"), [true, true, false]);
    assert_eq!(shown("limits/mutex", r#""key":"all""#), [true, true, false]);
}

#[test]
fn a_team_limits_only_its_own_tasks_and_holds_no_shared_permit_meanwhile() {
    let node = node();
    let set_own = |flags| node.cli(&format!("limit set z --concurrency 0 --token token-for-tests-shop {flags}"));
    for (flags, code) in [("--task * --within s*", "FORBIDDEN"), ("--task * --within shop-*-a", "INVALID_REQUEST")] {
        assert!(set_own(flags).unwrap_err().contains(code), "{flags}");
    }
    assert!(set_own("--task *").unwrap_err().contains("--within"));
    assert!(set_own("--task * --within shop-*").unwrap().contains("shop-*"));
    let listed = node.cli("limit list --token token-for-tests-shop").unwrap();
    assert!(listed.contains("WITHIN\n") && listed.contains("shop-*"), "{listed}");
    assert_eq!(set(&node, "admin", "shared", ("task", "*")), 200);
    let sessions =
        ["shop-a", "bank"].map(|task| call(&node, "admin", "POST /v1/workers/register", registration(task, task)));
    start(&node, "shop", "shop-a", "held");
    eventually("the waiter", || {
        (get(&node, "shop", "/v1/limits/z").json()["limit"]["usage"]["waiting"] == 1).then_some(())
    });
    start(&node, "admin", "bank", "free");
    let poll = json!({"worker_session_id": sessions[1].json()["worker_session_id"], "max_tasks": 1, "wait_ms": 50_000});
    assert_eq!(call(&node, "admin", "POST /v1/workers/poll", poll).json()["tasks"][0]["execution_id"], "free");
    node.cli("admin check --token token-for-tests-admin").unwrap();
}

#[test]
fn only_admins_change_a_locked_limit_and_there_is_always_room_for_one() {
    let (node, own) = (node(), ("workflow", "shop-a"));
    let run = |caller, command| node.cli(&format!("limit {command} --token token-for-tests-{caller}"));
    assert_eq!((0..=200).position(|number| set(&node, "shop", &format!("n{number}"), own) == 400), Some(200));
    assert!(run("shop", "list").unwrap().contains("WAITING\n"));
    node.write("cap.yaml", "{name: cap, workflow: shop-a, concurrency: 1, locked: true}");
    run("admin", "apply -f cap.yaml").unwrap();
    assert!(run("shop", "list").unwrap().contains("LOCKED\n"));
    for command in ["set cap --concurrency 9", "set cap --clear locked", "set n0 --locked"] {
        assert!(run("shop", command).unwrap_err().contains("only admins"), "{command}");
    }
    let delete = |name| call(&node, "shop", &format!("DELETE /v1/limits/{name}"), Value::Null).status;
    assert_eq!(["cap", "n0"].map(delete), [403, 200]);
    run("admin", "set cap --clear locked").unwrap();
    assert_eq!(delete("cap"), 200);
}

//! The names and the usage of teams that share a cluster.

use serde_json::{Value, json};

use super::{SETTINGS, call, entry, get, secured, start, unstarted};
use crate::compat::{compat, copy};
use crate::process::NodeProcess;
use crate::webhooks::github;

fn node() -> NodeProcess {
    let team = |name, tasks| {
        entry("client", name, &format!("workflows = ['{name}*'];ids = ['{name}-*'];actions = ['*'];tasks = {tasks}"))
    };
    secured(&(team("shop", "['orbit.*', 'mail.*']") + &team("bank", "['mail.send']") + &team("hr", "['orbit.*']")))
}

#[test]
fn a_client_creates_only_its_own_names() {
    let node = node();
    node.cli("start shop-a --token token-for-tests-shop").unwrap();
    start(&node, "admin", "shop-a", "done");
    call(&node, "shop", "POST /v1/executions/done/cancel", json!({"force": true}));
    for (name, is_own) in [("bank-1", false), ("shop-1", true)] {
        let step = json!({"id": "a", "signal": {"execution": format!("{name}${{input.n}}"), "name": "go"}});
        for (route, body) in [
            ("POST /v1/executions", json!({"workflow": "shop-a", "execution_id": name})),
            ("POST /v1/executions/NAME-s/signals/go:start", json!({"workflow": "shop-a"})),
            ("POST /v1/executions/done/rerun", json!({"from_step": "work", "new_execution_id": format!("{name}-r")})),
            ("POST /v1/schedules", json!({"schedule_id": name, "workflow": "shop-a", "interval": "1h"})),
            ("PUT /v1/limits/NAME", json!({"workflow": "shop-b", "concurrency": 1})),
            ("POST /v1/webhooks", json!({"name": name, "settings": {"workflow": "shop-a", "scheme": "github"}})),
            ("POST /v1/workflows", json!({"name": "shop-c", "version": "1.0.0", "steps": [step]})),
        ] {
            let response = call(&node, "shop", &route.replace("NAME", name), body);
            assert!(if is_own { response.status < 300 } else { response.status == 403 }, "{route} {}", response.text());
        }
    }
    let (secret, settings) =
        ("a secret for tests", json!({"workflow": "shop-a", "scheme": "github", "execution_id": "${body.id}"}));
    call(&node, "shop", "POST /v1/webhooks", json!({"name": "shop-hook", "secret": secret, "settings": settings}));
    assert_eq!(call(&node, "admin", "PUT /v1/webhooks/shop-hook", json!({"settings": settings})).status, 200);
    for (id, status) in [("shop-2", 200), ("bank-2", 404)] {
        github("shop-hook", secret, "application/json", json!({"id": id}).to_string()).send(node.http);
        assert_eq!(get(&node, "admin", &format!("/v1/executions/{id}")).status, status);
    }
    assert!(node.wait_for_log("share a task queue").contains("mail.*"));
    assert_eq!(node.log().matches("share a task queue").count(), 1);
}

#[test]
fn usage_covers_only_the_workflows_of_the_caller() {
    let node = node();
    for (workflow, id) in [("shop-a", "a"), ("shop-a", "b"), ("bank", "c")] {
        let body = json!({"workflow": workflow, "execution_id": id, "input": {"text": "x".repeat(50_000)}});
        call(&node, "admin", "POST /v1/executions", body);
    }
    call(&node, "shop", "POST /v1/executions/a/cancel", json!({"force": true}));
    let mut usage = get(&node, "shop", "/v1/usage").json()["workflows"].take();
    assert!((100_000..150_000).contains(&usage[0]["stored_bytes"].take().as_u64().unwrap()));
    let own = json!({"workflow": "shop-a", "executions": 2, "open": 1, "queued_tasks": 1, "estimated": false,
        "stored_bytes": Value::Null});
    assert_eq!(usage, json!([own]));
    assert_eq!(node.cli("usage --token token-for-tests-admin").unwrap().lines().count(), 3);
}

#[test]
fn format_4_refuses_only_the_features_that_it_cannot_store() {
    let mut node = unstarted(&entry("client", "shop", "workflows = ['*'];ids = ['shop-*'];actions = ['*']"));
    copy(&compat().join("0.8.0/store"), &node.dir.path().join("data"));
    node.start("dev", &format!("{SETTINGS} --data-dir=data --node-name=orbit-1 --cluster-shards=4 --retention=36500d"));
    node.wait_until_ready();
    let run = |caller: &str, command: &str| node.cli(&format!("{command} --token token-for-tests-{caller}"));
    assert_eq!(["shop-1", "bank-1"].map(|id| start(&node, "shop", "release", id)), [201, 403]);
    run("admin", "admin erase").unwrap();
    let commands = [
        ("shop", "webhook create shop-hook --workflow release"),
        ("admin", "limit set locked --task t --concurrency 1 --locked"),
        ("shop", "limit set shop-own --task t --concurrency 1 --within release"),
        ("shop", "delete f4-origin --with-children"),
        ("shop", "delete --filter schedule=f4-paused --with-children --yes"),
        ("shop", "signals payment --key early --delete"),
    ];
    for (caller, command) in commands {
        let error = run(caller, command).expect_err(command);
        assert!(error.contains("CLUSTER_FORMAT") && error.contains("orbit cluster raise"), "{command}: {error}");
    }
    assert_eq!(call(&node, "admin", "POST /v1/cluster/raise", json!({})).status, 200);
    for (caller, command) in commands {
        run(caller, command).expect(command);
    }
}

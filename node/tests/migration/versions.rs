//! Withdrawing, reinstating and comparing versions.

use super::*;
use crate::process::eventually;

/// A workflow that continues as new on each signal.
const ROUNDS: &str = "{name: rounds, version: 1.0.0, signals: {due: {}},
  steps: [{id: wait, await: {signal: due}}, {id: next, after: [wait], continue_as_new: {input: {}}}]}";

#[test]
fn withdrawn_version_takes_no_starts_until_it_is_reinstated() {
    let mut node = node();
    start(&node, "before", "2.0.0");
    assert_eq!(get(&node, "workflows/billing")["version"], "2.0.0");
    let withdrawn = withdraw(&node, "billing", "2.0.0");
    assert_eq!((&withdrawn["latest"], &withdraw(&node, "billing", "2.0.0")), (&json!("1.3.0"), &withdrawn));
    post(&node, "executions", json!({"workflow": "billing", "execution_id": "latest"}));
    assert_eq!(version_of(&node, "latest"), "1.3.0");
    let again = node.ok(Ask::new("POST", "/v1/workflows").body("application/yaml", billing("2.0.0", "input.price")));
    assert!(again["warnings"].to_string().contains("stays withdrawn"), "{again}");
    let pinned = json!({"workflow": "billing", "version": "2.0.0"});
    assert_eq!(refused(&node, "executions", pinned, "WORKFLOW_NOT_FOUND", "withdrawn")["reason"], "WITHDRAWN");
    node.kill();
    node.start("dev", "");
    node.wait_until_ready();
    assert_eq!(get(&node, "workflows")["workflows"][0]["withdrawn_at_ms"], withdrawn["withdrawn_at_ms"]);
    for _ in 0..2 {
        assert_eq!(post(&node, "workflows/billing/versions/2.0.0/reinstate", json!({}))["latest"], "2.0.0");
    }
    assert_eq!(start(&node, "after", "2.0.0")["created"], true);
    for path in ["7.0.0/withdraw", "latest/withdraw", "7.0.0/reinstate"] {
        refused(&node, &format!("workflows/billing/versions/{path}"), json!({}), "WORKFLOW_NOT_FOUND", "billing");
    }
    assert_consistent(&node);
}

#[test]
fn existing_executions_and_children_outlive_a_withdrawal() {
    let node = NodeProcess::dev("");
    node.deploy(ROUNDS);
    node.deploy("{name: parent, version: 1.0.0, steps: [{id: child, workflow: {name: rounds, version: 1.0.0}}]}");
    post(&node, "executions", json!({"workflow": "rounds", "execution_id": "a"}));
    assert_eq!(withdraw(&node, "rounds", "1.0.0").get("latest"), None);
    for version in [None, Some("1.0.0")] {
        let start = |id| json!({"workflow": "rounds", "version": version, "execution_id": id});
        assert_eq!(post(&node, "executions", start("a"))["created"], false);
        refused(&node, "executions", start("b"), "WORKFLOW_NOT_FOUND", "withdrawn");
        let signal = json!({"workflow": "rounds", "version": version});
        assert_eq!(post(&node, "executions/a/signals/due:start", signal.clone())["created"], false);
        refused(&node, "executions/b/signals/due:start", signal, "WORKFLOW_NOT_FOUND", "withdrawn");
    }
    eventually("the third run", || (get(&node, "executions/a")["run"] == 3).then_some(()));
    post(&node, "executions", json!({"workflow": "parent", "execution_id": "p"}));
    eventually("the child", || (get(&node, "executions:count?parent=p&status=running")["count"] == 1).then_some(()));
    assert_consistent(&node);
}

#[test]
fn schedule_reports_that_its_version_is_withdrawn() {
    let node = node();
    let schedule =
        |id| json!({"schedule_id": id, "workflow": "billing", "version": "2.0.0", "interval": "1s", "paused": true});
    post(&node, "schedules", schedule("s"));
    withdraw(&node, "billing", "2.0.0");
    refused(&node, "schedules", schedule("t"), "WORKFLOW_NOT_FOUND", "withdrawn");
    refused(&node, "schedules/s/trigger", json!({}), "WORKFLOW_NOT_FOUND", "withdrawn");
    post(&node, "schedules/s/resume", json!({}));
    let failed = eventually("a failed start", || {
        get(&node, "schedules/s")["recent"].as_array()?.iter().find(|one| one["outcome"] == "START_FAILED").cloned()
    });
    assert!(failed["message"].as_str().unwrap().contains("withdrawn"), "{failed}");
    assert_eq!(get(&node, "executions:count")["count"], 0);
}

#[test]
fn run_that_cannot_begin_on_its_chosen_version_is_stuck_until_it_moves() {
    let node = NodeProcess::dev("");
    node.deploy(ROUNDS);
    post(&node, "executions", json!({"workflow": "rounds", "execution_id": "a"}));
    node.deploy(&ROUNDS.replace("1.0.0", "2.0.0"));
    let batch = json!({"filter": {"workflow": "rounds"}, "action": "migrate", "version": "2.0.0", "at": "next_run"});
    assert_eq!(batches::run(&node, batch)["done"], 1);
    withdraw(&node, "rounds", "2.0.0");
    signal(&node, "a");
    let stuck = eventually("the problem", || get(&node, "executions?problem=stuck")["executions"].get(0).cloned());
    assert_eq!(fields(&stuck, "run version"), json!([2, "1.0.0"]));
    assert!(stuck["problems"][0]["message"].as_str().unwrap().contains("2.0.0 is withdrawn"), "{stuck}");
    let problems = get(&node, "problems");
    let group = problems["groups"].as_array().unwrap().iter().find(|group| group["count"] == 1).unwrap();
    assert_eq!(group["kind"], "refused_migration");
    post(&node, "workflows/rounds/versions/2.0.0/reinstate", json!({}));
    post(&node, "executions/a/migrate", json!({"version": "2.0.0"}));
    assert_eq!(get(&node, "executions:count?problem=refused_migration")["count"], 0);
    assert_consistent(&node);
}

#[test]
fn diff_lists_changes_and_counts_open_executions() {
    let node = node();
    for command in ["resume", "pause", "cancel"] {
        start(&node, command, "1.0.0");
        post(&node, &format!("executions/{command}/{command}"), json!({}));
    }
    withdraw(&node, "billing", "1.0.0");
    let diff = get(&node, "workflows/billing/diff?from=1.0.0");
    assert_eq!(
        ["from", "to"].map(|side| fields(&diff[side], "version open")),
        [json!(["1.0.0", 2]), json!(["2.0.0", 0])]
    );
    let change = json!({"kind": "changed", "step": "amount", "field": "compute", "before": "input.price * 100",
        "after": "input.price"});
    assert_eq!(diff["changes"], json!([change]));
    assert_eq!(get(&node, "workflows/billing/diff?from=2.0.0&to=latest")["changes"], json!([]));
    for (query, status) in [("to=2.0.0", 400), ("from=", 400), ("from=7.0.0", 404), ("from=1.0.0&to=x", 404)] {
        assert_eq!(Ask::new("GET", &format!("/v1/workflows/billing/diff?{query}")).send(node.http).status, status);
    }
}

#[test]
fn diff_with_a_long_key_above_many_changes_is_truncated() {
    let (node, key) = (NodeProcess::dev(""), "k".repeat(220_000));
    for major in [1, 2] {
        let members: Value = (0..20_000).map(|index| (format!("m{index}"), major)).collect();
        let document = json!({"name": "wide", "version": format!("{major}.0.0"),
            "steps": [{"id": "nap", "sleep": "1s"}], "result": {&key: members}});
        post(&node, "workflows", document);
    }
    let diff = get(&node, "workflows/wide/diff?from=1.0.0");
    assert_eq!((&diff["truncated"], diff["changes"].as_array().unwrap().len()), (&json!(true), (3 << 20) / key.len()));
    assert_eq!(diff["changes"][1]["field"], format!("result.{key}.m1"));
    assert!(node.cli("diff wide 1.0.0").unwrap().contains("Further differences are left out"));
    assert_eq!(get(&node, "workflows/wide/diff?from=2.0.0")["truncated"], Value::Null);
}

//! Backtests over stored histories.

use super::*;
use crate::process::eventually;

#[test]
fn backtest_pages_through_the_executions_of_its_workflow() {
    let node = node();
    post(&node, "executions", json!({"workflow": "other"}));
    // This input is large enough to have a row of its own.
    let input = json!({"price": 5, "text": "x".repeat(2_000)});
    post(&node, "executions/old/signals/due:start", json!({"workflow": "billing", "version": "1.0.0", "input": input}));
    start(&node, "fixed", "2.0.0");
    signal(&node, "fixed");
    let source = format!("\u{feff}{}", billing("3.0.0", "input.price").replace('\n', "\r\n"));
    let first = post(&node, "backtests", json!({"source": source, "limit": 1}));
    assert_eq!(fields(&first, "workflow unchanged changed untested groups"), json!(["billing", 1, 0, 0, []]));
    let second = post(&node, "backtests", json!({"source": source, "cursor": first["next_cursor"]}));
    assert_eq!(fields(&second, "unchanged changed untested next_cursor"), json!([0, 1, 0, null]));
    let group = second["groups"].as_array().unwrap().iter().find(|group| group["step"] == "charge").unwrap();
    assert_eq!(group["examples"], json!([{"execution_id": "old", "detail": "amount: 500 → 5"}]));

    let several = format!("{}---\n{source}", billing("1.0.0", "1").replace("billing", "first")).replace('\u{feff}', "");
    let filter = json!({"workflow": "billing", "version": "1.0.0"});
    assert_eq!(post(&node, "backtests", json!({"source": several, "filter": filter})), second);
    for (body, code, reason) in [
        (json!({"source": several}), "INVALID_REQUEST", "several documents"),
        (json!({"source": source, "filter": {"workflow": "other"}}), "INVALID_REQUEST", "`filter.workflow`"),
        (json!({"source": source, "cursor": "zz"}), "INVALID_REQUEST", "cursor"),
        (json!({"source": source, "limit": 0}), "INVALID_REQUEST", "`limit`"),
        (json!({"source": source, "format": "toml"}), "INVALID_REQUEST", "`format`"),
        (json!({"source": ""}), "INVALID_IR", ""),
        (json!({"source": "name: billing"}), "INVALID_IR", "version"),
    ] {
        refused(&node, "backtests", body, code, reason);
    }
    assert_eq!(get(&node, "workflows/billing")["version"], "2.0.0");
}

/// A workflow that evaluates 10,000 costly expressions once the steps in `after` have ended.
fn costly(version: &str, after: &str) -> String {
    format!(
        "name: costly
version: {version}
signals: {{go: {{}}}}
steps:
- {{id: wait, await: {{signal: go}}}}
- id: all
  after: [{after}]
  for: {{each: range(10000), as: n}}
  steps: [{{id: one, compute: 'range(100000).all(x, x + n >= 0)'}}]
"
    )
}

#[test]
fn costly_trials_have_their_own_budget_and_stop_with_their_callers_on_another_node() {
    let nodes = NodeProcess::cluster("ORBIT_CLUSTER_SHARDS=1 --cluster-replicas=1 --audit-file=audit");
    nodes[0].cli("cluster replicas --wait --timeout 60s").unwrap();
    let is_empty = |node: &&NodeProcess| get(node, "health")["remote_shards"] == json!([0]);
    let node = eventually("a node without replicas", || nodes.iter().find(is_empty));
    node.deploy(&costly("1.0.0", "wait"));
    node.cli("start costly --id x --retry-for 60s").unwrap();
    node.deploy(&costly("2.0.0", ""));
    let callers = [
        ("backtests", json!({"source": costly("2.0.0", "")})),
        ("executions/x/preview", json!({"action": "signal", "signal": "go"})),
        ("executions/x/migrate", json!({"version": "2.0.0", "dry_run": true})),
        ("migrations/check", json!({"version": "2.0.0", "filter": {"workflow": "costly"}})),
    ];
    let call = |(path, body): (&str, Value)| Ask::new("POST", &format!("/v1/{path}")).json(&body.to_string());
    let callers = callers.map(|caller| call(caller).only_send(node.http));
    let cheap = || send(node, "executions/x/preview", &json!({"action": "cancel"})).status;
    eventually("a full budget", || (cheap() == 429).then_some(()));
    get(node, "problems");

    drop(callers);
    assert_eq!(cheap(), 200);
    let audit = || std::fs::read_to_string(node.dir.path().join("audit")).unwrap();
    eventually("four stopped requests", || (audit().matches("INVALID_REQUEST").count() == 4).then_some(()));
}

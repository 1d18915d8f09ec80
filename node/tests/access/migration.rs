//! Rights, workflow scopes and audit records of the operations that fix executions.

use serde_json::{Value, json};

use super::lifecycle::audit;
use super::{call, document, entry, secured, start};

const RIGHTS: [&str; 9] = ["correct", "settle", "retain", "start", "read", "list", "redrive", "deploy", "migrate"];

/// Each request with its body, the rights that it needs, and its audit action.
fn requests() -> Vec<(&'static str, Value, &'static str, &'static str)> {
    let (version, filter) = ("latest", json!({"workflow": "bank"}));
    let (check, batch) = ("POST /v1/migrations/check", "POST /v1/executions:batch");
    let batch_of = |action| json!({"filter": filter, "action": action, "version": version});
    vec![
        ("POST /v1/executions/e/migrate", json!({"version": version, "dry_run": true}), "migrate", "migrate"),
        ("POST /v1/executions/e/redrive", json!({"version": version}), "redrive migrate", "redrive"),
        ("POST /v1/executions/e/rerun", json!({"from_step": "work"}), "start read", "rerun"),
        ("POST /v1/executions/e/redrive", json!({"input": {}}), "redrive correct", "redrive"),
        ("POST /v1/executions/e/rerun", json!({"from_step": "work", "input": {}}), "start read correct", "rerun"),
        ("POST /v1/executions/e/preview", json!({"action": "cancel"}), "read", "preview"),
        ("POST /v1/executions/e/settle", json!({"reason": "checked"}), "settle", "settle"),
        ("POST /v1/executions/e/retain", json!({"for_ms": 0}), "retain", "retain"),
        (batch, json!({"filter": filter, "action": "retain", "for_ms": 0}), "retain list", "batch-start"),
        (check, json!({"filter": filter, "version": version}), "migrate list", "migration-check"),
        (check, json!({"execution_ids": ["e"], "version": version}), "migrate list", "migration-check"),
        (batch, batch_of("migrate"), "migrate list", "batch-start"),
        (batch, batch_of("redrive"), "redrive migrate list", "batch-start"),
        ("POST /v1/backtests", json!({"source": document("bank").to_string()}), "read list", "backtest"),
        ("GET /v1/workflows/bank/diff?from=1.0.0", Value::Null, "read list", "diff"),
        ("POST /v1/workflows/bank/versions/1.0.0/withdraw", Value::Null, "deploy", "withdraw"),
        ("POST /v1/workflows/bank/versions/1.0.0/reinstate", Value::Null, "deploy", "reinstate"),
    ]
}

#[test]
fn each_operation_needs_its_rights_and_its_workflow_and_is_audited() {
    let without = RIGHTS.map(|lacking| {
        let actions: Vec<_> = RIGHTS.iter().filter(|right| **right != lacking).collect();
        entry("client", &format!("no-{lacking}"), &format!("workflows = ['bank'];actions = {actions:?}"))
    });
    let node = secured(&(without.concat() + &entry("client", "shop", "workflows = ['shop-*'];actions = ['*']")));
    start(&node, "admin", "bank", "e");
    for (route, body, needed, action) in requests() {
        let callers = RIGHTS.map(|lacking| (format!("no-{lacking}"), needed.contains(lacking)));
        for (caller, is_forbidden) in callers.into_iter().chain([("shop".to_owned(), true)]) {
            let before = audit(&node).len();
            let answer = call(&node, &caller, route, body.clone());
            let expected: &[u16] = if is_forbidden { &[403] } else { &[200, 202, 409] };
            assert!(expected.contains(&answer.status), "{caller} {route}: {}", answer.text());
            let outcome = if answer.status < 300 { "DONE".to_owned() } else { answer.code() };
            let records: Value =
                audit(&node)[before..].iter().map(|one| json!([one["action"], one["outcome"]])).collect();
            assert_eq!(records, json!([[action, outcome]]), "{caller} {route}");
        }
    }
    let corrections = audit(&node).into_iter().filter(|record| record["with_input"] == true);
    assert_eq!(corrections.count(), 2 * RIGHTS.len(), "all but the two that were refused before their body was read");
    let record = audit(&node).into_iter().find(|record| record["action"] == "migrate").unwrap();
    assert_eq!(json!([record["execution_id"], record["version"], record["dry_run"]]), json!(["e", "1.0.0", true]));
}

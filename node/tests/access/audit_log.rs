//! Audit records of deletions, reads, locks and erasures.

use serde_json::{Value, json};

use super::lifecycle::audit;
use super::{SETTINGS, call, entry, get, start, unstarted};
use crate::process::{NodeProcess, eventually};

fn node() -> NodeProcess {
    let reader = |id, rights| entry("client", id, &format!("actions = ['read'];{rights}"));
    let mut node = unstarted(
        &(reader("team", "workflows = ['other']") + &reader("support", "workflows = ['*'];payloads = false")),
    );
    node.start("dev", &format!("{SETTINGS} --audit-reads=true --data-dir=data"));
    node.wait_until_ready();
    let child = json!({"id": "a", "workflow": {"name": "leaf", "version": "1.0.0"}});
    for (name, step) in [("leaf", json!({"id": "a", "compute": "1"})), ("top", child)] {
        call(&node, "admin", "POST /v1/workflows", json!({"name": name, "version": "1.0.0", "steps": [step]}));
    }
    node
}

fn cli(node: &NodeProcess, command: &str) -> Result<String, String> {
    node.cli(&format!("{command} --token token-for-tests-admin"))
}

fn complete(node: &NodeProcess, workflow: &str, id: &str) {
    start(node, "admin", workflow, id);
    assert_eq!(get(node, "support", &format!("/v1/executions/{id}/wait")).json()["status"], "COMPLETED");
}

/// The space-separated `fields` of each record of an action.
fn records(node: &NodeProcess, action: &str, fields: &str) -> Value {
    let pick = |record: &Value| fields.split(' ').map(|field| record[field].clone()).collect::<Value>();
    audit(node).iter().filter(|record| record["action"] == action).map(pick).collect()
}

#[test]
fn deletions_of_several_executions_name_each() {
    let node = node();
    for id in ["w", "x", "y", "z"] {
        complete(&node, "top", id);
    }
    for target in
        ["w", "x --with-children", "--filter workflow=top,id_prefix=y --with-children", "--filter workflow=top"]
    {
        cli(&node, &format!("delete --yes {target}")).unwrap();
    }
    let batches = records(&node, "batch-start", "batch_id");
    let (first, second) = (&batches[0][0], &batches[1][0]);
    let expected = json!([["x.a", "x", null], ["y.a", null, first], ["y", null, first], ["z", null, second]]);
    assert_eq!(records(&node, "deleted", "execution_id ancestor_id batch_id"), expected);
}

#[test]
fn forbidden_reads_and_reads_of_a_reused_id_are_recorded() {
    let node = node();
    for callers in [&["team", "support", "admin"][..], &["admin"]] {
        complete(&node, "leaf", "x");
        for caller in callers {
            get(&node, caller, "/v1/executions/x/input");
        }
        cli(&node, "delete x").unwrap();
    }
    let expected = json!([
        ["client:team", "FORBIDDEN", "x", null],
        ["client:support", "FORBIDDEN", "x", "/v1/executions/x/input"],
        ["admin", "DONE", "x", null],
        ["admin", "DONE", "x", null],
    ]);
    assert_eq!(records(&node, "read", "caller outcome execution_id path"), expected);
}

#[test]
fn unlocking_a_limit_differs_from_changing_an_unlocked_one() {
    let node = node();
    for flags in ["--task t --within top --concurrency 1 --locked", "--clear locked", "--clear within"] {
        cli(&node, &format!("limit set cap {flags}")).unwrap();
    }
    assert_eq!(records(&node, "limit-set", "within locked"), json!([["top", true], ["top", false], [null, null]]));
}

#[test]
fn erasure_is_recorded_with_its_result() {
    let node = node();
    let outcomes = |last: usize| {
        eventually("the result", || Some(records(&node, "erase", "outcome")).filter(|all| all.get(last).is_some()))
    };
    cli(&node, "admin erase").unwrap();
    outcomes(1);
    std::fs::create_dir(node.dir.path().join("data/before-recovery-1")).unwrap();
    cli(&node, "admin erase").unwrap_err();
    assert_eq!(outcomes(3), json!([["STARTED"], ["DONE"], ["STARTED"], ["ERASURE_FAILED"]]));
}

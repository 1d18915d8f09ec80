//! Withdrawing, comparing and backtesting workflow versions from the command line.

use serde_json::{Value, json};

use crate::cli_migrate::{BUGGY, assert_prints, fixed, json_of, subscriptions};
use crate::fake::{Fake, ok};
use crate::process::NodeProcess;

#[test]
fn withdrawn_version_is_listed_and_refused_until_it_is_reinstated() {
    let node = subscriptions();
    let listed = node.cli("workflows").unwrap();
    assert_prints(&node, "withdraw sub 1.0.1", 0, &["Withdrew sub 1.0.1. The latest version is 1.0.0."]);
    assert_prints(&node, "workflows", 0, &["WITHDRAWN", "1.0.1    2"]);
    assert_prints(&node, "migrate a --to 1.0.1", 1, &["withdrawn"]);
    assert_prints(&node, "reinstate subs 1.0.1", 1, &["did you mean `sub`?"]);
    assert_prints(&node, "reinstate sub 1.0.1", 0, &["The latest version is 1.0.1."]);
    assert_eq!(node.cli("workflows").unwrap(), listed);
}

#[test]
fn diff_shows_changed_fields_and_open_executions() {
    let node = subscriptions();
    let expected = r#"--- sub 1.0.0 (2 open executions)
+++ sub 1.0.1 (0 open executions)

step charge
- compute: "input.price * 100"
+ compute: "input.price"
"#;
    assert_eq!(node.cli("diff sub 1.0.0").unwrap(), expected);
    assert_prints(&node, "diff sub 1.0.0 1.0.0", 0, &["No differences."]);
}

#[test]
fn backtest_gives_the_same_report_on_a_cluster_and_on_files() {
    let mut node = subscriptions();
    node.write("same.yaml", BUGGY);
    node.write("fix.yaml", fixed());
    std::fs::create_dir(node.dir.path().join("saved")).unwrap();
    for id in ["a", "b", "done"] {
        let export = node.cli(&format!("history {id} -o json")).unwrap();
        node.write(&format!("saved/{id}.json"), format!("\u{feff}{export}\r\n"));
    }
    let parts = ["1 changed, 2 unchanged.", "1 of 3 would", "done  ", "500 → 5", "BACKTEST_DIFFERS"];
    assert_prints(&node, "backtest fix.yaml", 1, &parts);
    assert_prints(&node, "backtest fix.yaml --filter status=running", 0, &["0 changed, 2 unchanged."]);
    assert_prints(&node, "backtest fix.yaml --filter status=failed", 1, &["NOTHING_TESTED"]);
    let report = json_of(&node, "backtest fix.yaml");
    node.kill();
    assert_eq!(json_of(&node, "backtest fix.yaml saved"), report);
    assert_prints(&node, "backtest same.yaml saved/done.json", 0, &["0 changed, 1 unchanged."]);
}

#[test]
fn backtest_rejects_wrong_files() {
    let node = NodeProcess::new();
    node.write("two.yaml", format!("{BUGGY}---\n{}", BUGGY.replace("sub", "other")));
    node.write("bad.yaml", "name: sub");
    assert_prints(&node, "backtest bad.yaml", 1, &["bad.yaml:1", "INVALID_IR"]);
    assert_prints(&node, "backtest two.yaml", 2, &["(sub, other); choose one with --workflow"]);
    assert_prints(&node, "backtest two.yaml --workflow sub bad.yaml", 2, &["NO_HISTORY: bad.yaml"]);
    assert_prints(&node, "backtest two.yaml --workflow sub --filter workflow=other", 2, &["different workflows"]);
    assert_prints(&node, "backtest two.yaml --filter workflow=sub,since=soon", 2, &["invalid filter since=soon"]);
}

#[test]
fn backtest_follows_pages_up_to_its_limit() {
    let server = Fake::new(|seen| {
        let limit = serde_json::from_str::<Value>(&seen.body).unwrap()["limit"].clone();
        ok(&json!({"unchanged": limit, "changed": 0, "untested": 0, "groups": [], "next_cursor": "c"}).to_string())
    });
    let node = NodeProcess::new();
    node.write("sub.yaml", BUGGY);
    let line = format!("backtest sub.yaml --limit 1500 --address {}", server.address);
    assert_prints(&node, &line, 0, &["1500 unchanged", "raise --limit"]);
    assert!(server.seen()[1].body.contains(r#""cursor":"c""#));
}

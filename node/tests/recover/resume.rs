//! Timeouts that become due during the pause of a restored cluster.

use serde_json::{Value, json};

use super::DATA;
use crate::process::{NodeProcess, eventually};
use crate::support::Ask;

const SETTINGS: &str = "--backup-target=backups --backup-interval=off --limits-stall-timeout-ms=1000";
const TIMEOUT_MS: u64 = 8_000;
const KEYED: &str = r#"
name: keyed
version: 1.0.0
signals: {paid: {}}
steps: [{id: wait, await: {signal: paid, key: "${execution.id}", until: count == input.count, timeout: 1s}}]
"#;
/// Workflows that end after `TIMEOUT_MS`, each by another kind of timer.
const TIMERS: [(&str, &str); 6] = [
    ("sleep", "steps: [{id: a, sleep: 8s}]"),
    ("wait", "steps: [{id: a, await: {signal: go, timeout: 8s}}]"),
    ("deadline", "steps: [{id: a, await: {signal: go}, deadline: 8s}]"),
    ("block", "steps: [{id: a, steps: [{id: b, await: {signal: go}}], deadline: 8s}]"),
    ("run", "timeout: 8s, steps: [{id: a, await: {signal: go}}]"),
    ("queue", "steps: [{id: a, task: work, queue_timeout: 8s, retry: {max_attempts: 1}}]"),
];

fn start_node(node: &mut NodeProcess, mode: &str) {
    let settings = SETTINGS.replace("=backups", &format!("={}", node.dir.path().join("backups").display()));
    node.start(mode, &format!("{DATA} {settings}"));
}

fn new_node() -> NodeProcess {
    let mut node = NodeProcess::new();
    std::fs::create_dir(node.dir.path().join("backups")).unwrap();
    start_node(&mut node, "dev");
    node.wait_until_ready();
    node
}

fn back_up_and_restore(node: &mut NodeProcess) {
    node.cli("backup create").unwrap();
    restore(node);
}

fn restore(node: &mut NodeProcess) {
    node.kill();
    std::fs::remove_dir_all(node.dir.path().join("data")).unwrap();
    start_node(node, "server");
    node.cli("backup restore --retry-for 60s").unwrap();
    node.wait_until_ready();
}

fn restart(node: &mut NodeProcess) {
    node.kill();
    start_node(node, "server");
    node.wait_until_ready();
}

fn start(node: &NodeProcess, workflow: &str, id: &str, input: &Value) {
    let body = json!({"workflow": workflow, "execution_id": id, "input": input});
    node.ok(Ask::new("POST", "/v1/executions").json(&body.to_string()));
}

fn get(node: &NodeProcess, path: &str) -> Value {
    node.ok(Ask::new("GET", &format!("/v1/{path}")))
}

fn wait_until_overdue(node: &NodeProcess, count: u64) {
    eventually("overdue timers", || {
        let work = node.ok(Ask::new("POST", "/v1/cluster/resume").json(r#"{"dry_run": true}"#));
        (work["overdue_timers"]["count"].as_u64()? + work["overdue_timeouts"]["count"].as_u64()? == count).then_some(())
    });
}

fn count(node: &NodeProcess, status: &str) -> Value {
    get(node, &format!("executions:count?status={status}"))["count"].clone()
}

#[test]
fn keyed_signals_of_the_pause_win_against_overdue_timeouts_also_across_a_restart() {
    for restarts in [false, true] {
        let mut node = new_node();
        node.deploy(KEYED);
        back_up_and_restore(&mut node);
        // One key delivers one signal at a time, so a long queue outlasts all other messages.
        for (id, signals) in (0..50).map(|n| (format!("e{n}"), if n == 0 { 500 } else { 2 })) {
            start(&node, "keyed", &id, &json!({"count": signals}));
            for _ in 0..signals {
                node.ok(Ask::new("POST", &format!("/v1/signals/keyed/paid?key={id}")).json("{}"));
            }
        }
        start(&node, "keyed", "unpaid", &json!({"count": 1}));
        wait_until_overdue(&node, 51);
        node.cli("cluster resume --yes").unwrap();
        if restarts {
            restart(&mut node);
        }
        eventually("the end of all executions", || (count(&node, "RUNNING") == 0).then_some(()));
        assert_eq!([count(&node, "COMPLETED"), count(&node, "FAILED")], [50, 1]);
        node.cli("admin check").unwrap();
    }
}

#[test]
fn execution_that_a_step_starts_again_after_a_restore_keeps_its_keys() {
    let keys = |node: &NodeProcess| {
        [("by-step", "k1"), ("by-client", "")].map(|(id, step_key)| {
            let body = json!({"workflow": "one", "execution_id": id}).to_string();
            node.ok(Ask::new("POST", "/v1/executions").header("orbit-start-key", step_key).json(&body));
            get(node, &format!("executions/{id}/effects"))["ledgers"][0]["effects"][0]["idempotency_key"].take()
        })
    };
    let mut node = new_node();
    node.deploy("{name: one, version: 1.0.0, tasks: {work: {version: 1.0.0}}, steps: [{id: a, task: work}]}");
    node.cli("backup create").unwrap();
    let lost = keys(&node);
    restore(&mut node);
    let again = keys(&node);
    assert!(lost[0].is_string() && lost[0] == again[0] && lost[1] != again[1], "{lost:?} {again:?}");
    node.cli("admin check").unwrap();
}

/// Workflows with the signal `go`, by name.
const LISTENERS: [(&str, &str); 10] = [
    ("account", FUNCTION),
    ("stable", "stable_keys: true, steps: [{id: a, await: {signal: go, timeout: 1h}, repeat: {until: 'false'}}]"),
    ("parent", "steps: [{id: a, workflow: {name: account, version: 1.0.0}}]"),
    ("sender", "steps: [{id: a, signal: {name: go, execution: forwarded}}]"),
    ("loop", "steps: [{id: a, steps: [{id: b, await: {signal: go}}], for: {each: '[1, 2]'}}]"),
    (
        "runs",
        "steps: [{id: a, await: {signal: go}}, {id: b, sleep: 1h}, {id: c, after: [b], continue_as_new: {input: {}}}]",
    ),
    ("handler", "steps: [{id: a, sleep: 1h}], handlers: {event: {go: [{id: b, compute: '1'}]}}"),
    ("keyed", "steps: [{id: a, await: {signal: go, key: k}}]"),
    ("one_wait", "steps: [{id: a, await: {signal: go, timeout: 1h}}]"),
    ("nap", "steps: [{id: a, sleep: 1ms}]"),
];
const FUNCTION: &str = "functions: {f: {version: 1.0.0, uses: {signals: [go]}}}, steps: [{id: main, function: f}]";

#[test]
fn signal_after_a_resume_or_a_recovery_is_listed_if_it_can_change_old_keys() {
    const DOCUMENTS: [&str; 4] = ["loop", "runs", "handler", "one_wait"];
    for is_restored in [true, false] {
        let mut node = new_node();
        for (name, body) in LISTENERS {
            node.deploy(&format!("{{name: {name}, version: 1.0.0, signals: {{go: {{}}}}, {body}}}"));
        }
        ["direct", "forwarded", "quiet"].into_iter().for_each(|id| start(&node, "account", id, &json!({})));
        DOCUMENTS.into_iter().for_each(|name| start(&node, name, name, &json!({})));
        start(&node, "keyed", "keyed", &json!({}));
        if is_restored {
            back_up_and_restore(&mut node);
            node.cli("cluster resume --yes").unwrap();
        } else {
            node.kill();
            super::recover(&node, "--yes").unwrap();
            restart(&mut node);
            assert_eq!(get(&node, "cluster/restore")["status"], "NONE");
        }
        // A timer fires only once the messages of the pause have arrived.
        node.cli("start nap --wait").unwrap();
        node.cli("start sender --wait").unwrap();
        ["account", "parent"].into_iter().for_each(|name| start(&node, name, name, &json!({})));
        eventually("the child", || node.cli("signal parent.a go").ok());
        for id in DOCUMENTS.into_iter().chain(["direct", "account"]) {
            node.cli(&format!("signal {id} go")).unwrap();
        }
        node.cli("signal keyed go --key k").unwrap();
        node.cli("signal stable go --start-workflow stable").unwrap();
        node.cli("signal fresh go --start-workflow account").unwrap();
        let expected = ["direct", "forwarded", "handler", "keyed", "loop", "parent.a", "runs", "stable"];
        let listed = eventually("the problems", || {
            let listed = get(&node, "executions?problem=repeated_signal")["executions"].take();
            let mut ids = Vec::from_iter(listed.as_array()?.iter().map(|it| it["execution_id"].clone()));
            ids.sort_by_key(Value::to_string);
            (ids.len() >= expected.len()).then_some(ids)
        });
        assert_eq!(listed, expected);
        node.cli("admin check").unwrap();
    }
}

#[test]
fn extended_timeouts_keep_their_remaining_time_and_the_report_is_stored() {
    let mut node = new_node();
    let common = "version: 1.0.0, signals: {go: {}}, tasks: {work: {version: 1.0.0}}";
    node.deploy(&TIMERS.map(|(name, rest)| format!("{{name: {name}, {common}, {rest}}}\n")).join("---\n"));
    TIMERS.iter().for_each(|(name, _)| start(&node, name, name, &json!({})));
    back_up_and_restore(&mut node);
    start(&node, "wait", "answered", &json!({}));
    wait_until_overdue(&node, 7);
    let printed = node.cli("cluster resume --yes --extend-timeouts --output json").unwrap();
    let report: Value = serde_json::from_str(&printed).unwrap();
    let extension_ms = report["timeouts_extended_by_ms"].as_u64().unwrap();
    start(&node, "wait", "later", &json!({}));
    node.cli("watch sleep").unwrap();
    node.cli("signal answered go").unwrap();
    restart(&mut node);

    eventually("the end of all executions", || {
        assert!(!node.cli("problems").unwrap().contains("stalled"));
        (count(&node, "RUNNING") == 0).then_some(())
    });
    for id in TIMERS.map(|(name, _)| name).into_iter().chain(["later"]) {
        let state = get(&node, &format!("executions/{id}"));
        let took_ms = state["updated_at_ms"].as_u64().unwrap() - state["created_at_ms"].as_u64().unwrap();
        assert_eq!(took_ms >= TIMEOUT_MS + extension_ms, !["sleep", "later"].contains(&id), "{id}: {took_ms} ms");
    }
    assert_eq!(get(&node, "executions/answered")["status"], "COMPLETED");
    assert_eq!(get(&node, "cluster/restore")["resume"], report);
    assert!(node.cli("cluster resume --report").unwrap().contains("does not count towards timeouts"));
    node.cli("admin check").unwrap();
}

#[test]
fn restore_reports_its_source_its_resume_and_the_overdue_schedules() {
    let mut node = new_node();
    node.deploy("{name: tick, version: 1.0.0, steps: [{id: a, compute: '1'}]}");
    node.cli("schedule create ticks --workflow tick --interval 1s").unwrap();
    let source = get(&node, "cluster")["cluster"].take();
    back_up_and_restore(&mut node);
    let resume = |body: &str| node.ok(Ask::new("POST", "/v1/cluster/resume").json(body))["overdue_schedules"].take();
    let overdue = json!({"count": 1, "examples": ["ticks"]});
    eventually("an overdue schedule", || (resume(r#"{"dry_run": true}"#) == overdue).then_some(()));
    let (paused, before_ms) = (get(&node, "cluster/restore"), get(&node, "problems")["as_of_ms"].as_u64());
    assert_eq!((&paused["source_cluster"], &paused["resumed_at_ms"]), (&source, &Value::Null));
    assert_eq!(resume("{}"), overdue);
    assert!(get(&node, "cluster/restore")["resumed_at_ms"].as_u64() >= before_ms);
}

//! `orbit limit`, and limits in `orbit show` and `orbit units`.

use std::fs::File;

use serde_json::{Value, json};

use crate::cli_schedule::{assert_contains, wait_for_output};
use crate::fake::{Fake, ok, refusal, run};
use crate::process::{Guard, NodeProcess};
use crate::support::Ask;

const PAY: &str = "{name: pay, version: 1.0.0, tasks: {bank.pay: {version: 1.0.0}},
    steps: [{id: send, task: bank.pay, input: '${input}'}]}";

fn settings(node: &NodeProcess, name: &str) -> Value {
    let response: Value = serde_json::from_str(&node.cli(&format!("limit show {name} -o json")).unwrap()).unwrap();
    response["limit"]["settings"].clone()
}

#[test]
fn set_changes_only_the_given_settings() {
    let node = NodeProcess::dev("");
    node.deploy(PAY);
    let set = |options: &str| node.cli(&format!("limit set bank {options}"));
    assert_contains(&set("--concurrency 0").unwrap_err(), &["LIMIT_NOT_FOUND", "--task or --workflow"]);
    assert_contains(&set("--task bank.* --key input.to --concurrency 5 --rate 9/s --burst 3").unwrap(), &["created"]);
    set("--override a --concurrency 7").unwrap();
    set("--override a --rate 2/s").unwrap();
    set("--override b --concurrency 8").unwrap();
    assert_contains(&set("--concurrency 0").unwrap(), &["bank updated", "(was concurrency 5, rate 9/s, burst 3)"]);
    assert_contains(&set("--concurrency 0").unwrap(), &["bank unchanged"]);
    assert_contains(&set("--concurrency 4 --dry-run").unwrap(), &["concurrency 4"]);
    assert_contains(&set("--rate 0/s").unwrap_err(), &["INVALID_REQUEST", "concurrency"]);
    let expected = json!({"task": "bank.*", "key": "input.to", "concurrency": 0, "rate": "9/s", "burst": 3,
        "overrides": {"a": {"concurrency": 7, "rate": "2/s"}, "b": {"concurrency": 8}}});
    assert_eq!(settings(&node, "bank"), expected);
    assert_contains(&node.cli("limit list").unwrap(), &["bank.*", "burst 3 (2 overrides)"]);

    set("--override a --clear rate --remove-override b").unwrap();
    assert_eq!(settings(&node, "bank")["overrides"], json!({"a": {"concurrency": 7}}));
    assert_contains(&run(&mut node.client("limit set bank --remove-override b")).1, &["\"b\" has no override"]);
    set("--workflow pay --when-full skip --concurrency 1 --clear rate,key,overrides").unwrap();
    assert_contains(&set("--key-per-run").unwrap_err(), &["needs `workflow` and `key`"]);
    set("--key input.to").unwrap();
    for clear in ["key-per-run", "key"] {
        assert_contains(&set("--key-per-run").unwrap(), &["bank updated", "run (was none)"]);
        assert_contains(&set("--concurrency 1").unwrap(), &["bank unchanged"]);
        assert_contains(&set(&format!("--clear {clear}")).unwrap(), &["none (was run)"]);
    }
    set("--task bank.pay").unwrap();
    assert_eq!(settings(&node, "bank"), json!({"task": "bank.pay", "concurrency": 1, "overrides": {}}));

    assert_eq!(run(node.client("__complete").arg("orbit limit show ")).0, "bank\tbank.pay\n");
    assert_eq!(node.cli("limit delete bank").unwrap(), "bank deleted\n");
    assert_contains(&node.cli("limit show bank").unwrap_err(), &["LIMIT_NOT_FOUND"]);
}

#[test]
fn set_keeps_a_concurrent_change_and_the_fields_of_a_newer_node() {
    let server = Fake::new(|seen| {
        let settings = json!({"task": "t", "rate": format!("{}/s", seen.before + 1), "newer": true});
        let limit = json!({"name": "a", "settings": settings, "revision": seen.before + 1, "updated_at_ms": 1});
        match seen.before {
            0 | 2 => ok(&json!({"limit": limit, "keys": [], "sampled": false}).to_string()),
            1 => refusal(409, "LIMIT_CONFLICT", "it has changed"),
            _ => ok(&json!({"limit": limit, "outcome": "updated", "warnings": []}).to_string()),
        }
    });
    let (_, err, code) = server.orbit(&["limit", "set", "a", "--concurrency", "0"]);
    assert_eq!(code, 0, "{err}");
    let fields = [r#""revision":3"#, r#""rate":"3/s""#, r#""concurrency":0"#, r#""newer":true"#];
    assert_contains(&server.seen()[3].body, &fields);
}

#[test]
fn set_refuses_wrong_options_without_a_request() {
    let server = Fake::new(|_| None);
    for options in ["a", "a --override k", "a --override k --clear key", "a --rate=", "a/b --burst 1"] {
        assert_eq!(run(server.command(&["limit", "set"]).args(options.split(' '))).2, 2, "{options}");
    }
    assert!(server.seen().is_empty());
}

#[test]
fn apply_changes_nothing_unless_every_limit_is_valid() {
    let node = NodeProcess::dev("");
    node.deploy(PAY);
    let first = "{name: a, task: bank.pay, concurrency: 1}";
    let many: Vec<_> = (0..200).map(|n| json!({"name": format!("n{n}"), "task": "t", "concurrency": 1})).collect();
    for (second, expected) in [
        (first, "already used in l.yaml, limit 1"),
        ("{name: b, task: t, rate: 0/s}", "limit 2 (b): "),
        ("{name: b, task: t, concurrency: 1, key: 'input.'}", "`key`"),
        ("{name: b, task: t, concurrency: 1, dry_run: false}", "unknown field `dry_run`"),
        ("{task: t, concurrency: 1}", "`name` is required"),
        (&json!(many).to_string(), "at most 200 limits"),
    ] {
        node.write("l.yaml", format!("{first}\n---\n{second}\n"));
        assert_contains(&node.cli("limit apply -f l.yaml").unwrap_err(), &["INVALID_LIMIT: l.yaml, limit 2", expected]);
    }
    let file = node.write("l.yaml", format!("\u{feff}{first}\r\n---\r\nname: b\r\nworkflow: pay\r\nrate: 5/s\r\n"));
    assert_eq!(node.cli("limit apply l.yaml --dry-run").unwrap(), "a created\nb created\n");
    assert_eq!(node.cli("limit apply l.yaml").unwrap(), "a created\nb created\n");
    node.cli("limit set b --concurrency 3").unwrap();
    assert_eq!(run(node.client("limit apply -f -").stdin(File::open(file).unwrap())).0, "a unchanged\nb updated\n");
    assert_eq!(settings(&node, "b")["concurrency"], Value::Null);
}

#[test]
fn waiting_task_names_its_limit_key_and_holder_as_plain_text() {
    let node = NodeProcess::dev("--limits-session-timeout-ms=3600000");
    node.deploy(PAY);
    // Only a task that has a worker keeps its permit. This worker never polls.
    let contracts = json!([{"task_name": "bank.pay", "contract_version": "1.0.0"}]);
    let worker = json!({"worker_id": "w", "runtime": "test", "contracts": contracts});
    node.ok(Ask::new("POST", "/v1/workers/register").json(&worker.to_string()));
    let (key, shown) = ("-a=b,&/ é+\n\x1b[2J\u{202e}", r#""-a=b,&/ é+\n\u001b[2J\u202e""#);
    node.write("input.json", json!({"to": key}).to_string());
    node.cli("limit set bank --task bank.pay --key input.to --concurrency 1").unwrap();
    node.cli("start pay --id first --input @input.json").unwrap();
    wait_for_output(&node, "limit show bank", "bank: 1 held");
    node.cli("start pay --id second --input @input.json").unwrap();
    node.cli("start pay --id keyless --input {}").unwrap();
    wait_for_output(&node, "limit show bank", "bank: 2 held, 1 waiting");

    let paragraph = format!("limit     bank, key {shown}: 1 of 1 held, 1 waiting\nheld by   first send\n");
    for command in ["show second", "show second --explain", "units second", "units second send"] {
        let out = node.cli(command).unwrap();
        assert!(out.matches(&paragraph).count() == 1 && !out.contains(['\x1b', '\u{202e}']), "{command}: {out}");
    }
    let (out, err, _) = run(&mut node.client("limit show bank"));
    assert_contains(&out, &[shown, "first send", "keyless send"]);
    assert_contains(&err, &["warning: bank: ", "(invalid)"]);
    assert_contains(&run(node.client("limit show bank --key").arg(key)).0, &["first\nwaits ", "second\n"]);
    assert_contains(&run(node.client("limit set bank --concurrency 2 --override").arg(key)).0, &[shown]);
    wait_for_output(&node, "limit show bank", "bank: 3 held, 0 waiting");
}

/// Runs the first `orbit limit set` command of a recipe page.
fn set_limit_of(node: &NodeProcess, page: &str) {
    let options = page.lines().find_map(|line| line.strip_prefix("$ orbit limit set ")).unwrap();
    node.cli(&format!("limit set {}", options.replace('\'', ""))).unwrap();
}

#[test]
fn mutex_recipe_runs_one_job_per_machine() {
    let node = NodeProcess::dev("");
    node.deploy(include_str!("../../examples/recipes/mutex.yaml"));
    set_limit_of(&node, include_str!("../../docs/recipes/mutex.md"));
    for (id, machine, totals) in
        [("j1", "a", "1 held, 0"), ("j2", "a", "1 held, 1"), ("j3", "a", "1 held, 2"), ("other", "b", "2 held, 2")]
    {
        node.cli(&format!("start mill-job --id {id} --input {}", json!({"machine": machine, "program": "p"}))).unwrap();
        wait_for_output(&node, "limit show mill", &format!("mill: {totals} waiting"));
    }
    assert_contains(&node.cli("show j3").unwrap(), &["mill, key \"a\": 1 of 1 held, 2 waiting\nheld by   j1\n"]);
    node.cli("cancel j2").unwrap();
    let mut worker = node.client("worker exec --task mill.load --task mill.run --slots 4 -- sh -c");
    let _worker = Guard(worker.arg("echo $ORBIT_EXECUTION_ID $ORBIT_UNIT >> calls").spawn().unwrap());
    wait_for_output(&node, "limit show mill", "mill: 0 held, 0 waiting");
    let calls = std::fs::read_to_string(node.dir.path().join("calls")).unwrap();
    let calls: Vec<_> = calls.lines().filter(|line| line.starts_with('j')).collect();
    assert_eq!(calls, ["j1 load", "j1 run", "j3 load", "j3 run"]);
}

#[test]
fn rate_limit_recipe_is_held_by_concurrency_zero_and_then_finishes() {
    let node = NodeProcess::dev("");
    node.deploy(include_str!("../../examples/recipes/rate-limited-api.yaml"));
    set_limit_of(&node, include_str!("../../docs/recipes/rate-limited-api.md"));
    node.cli("limit set crm --concurrency 0").unwrap();
    let _worker = Guard(node.client("worker exec --task crm.upsert -- cat").spawn().unwrap());
    node.cli(r#"start import-contacts --id a --input {"contacts":[1,2,3]}"#).unwrap();
    let out = wait_for_output(&node, "show a --explain", "limit     crm: 0 of 0 held, 3 waiting, rate 85/s\n");
    assert_eq!(out.matches("limit     ").count(), 1, "{out}");
    node.cli("limit set crm --concurrency 20").unwrap();
    wait_for_output(&node, "show a", "a: COMPLETED");
}

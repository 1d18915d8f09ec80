//! Ordinary inputs whose decisions do not fit into one log entry, or cannot begin the next run.

use serde_json::{Value, json};

use crate::process::{Guard, NodeProcess, eventually};
use crate::support::Ask;

fn post(node: &NodeProcess, path: &str, body: &Value) {
    eventually(path, || {
        let response = Ask::new("POST", &format!("/v1/{path}")).json(&body.to_string()).send(node.http);
        assert!(response.status < 300 || response.status >= 503, "{path}: {}", response.code());
        (response.status < 300).then_some(())
    });
}

/// Starts a node, and on it the execution `e` of version 1.0.0 of the workflow `w`.
fn started(source: &str, input: &Value) -> NodeProcess {
    let node = NodeProcess::dev("ORBIT_CLUSTER_SHARDS=2");
    node.deploy(source);
    post(&node, "executions", &json!({"workflow": "w", "version": "1.0.0", "execution_id": "e", "input": input}));
    node
}

fn signal(node: &NodeProcess, name: &str, number: usize, bytes: usize) {
    let payload = json!({"n": number, "text": "x".repeat(bytes)});
    post(node, &format!("executions/e/signals/{name}?dedup_id={number}"), &payload);
}

fn state_when(node: &NodeProcess, wanted: impl Fn(&Value) -> bool) -> Value {
    eventually("the state", || Some(node.ok(Ask::new("GET", "/v1/executions/e"))).filter(&wanted))
}

/// Waits for the end of `e`, and checks the stored data and the last history.
fn ended(node: &NodeProcess) -> Value {
    let state = state_when(node, |state| state["status"] != "RUNNING" && state["status"] != "CONTINUED");
    node.cli("admin check").unwrap();
    node.cli("replay e").unwrap();
    state
}

const PAGES: &str = r#"
name: w
version: 1.0.0
tasks: {fetch: {version: 1.0.0}}
attributes: {page: {type: string, value: input.page}}
steps:
  - {id: fetch, when: execution.run == 1, task: fetch}
  - {id: again, after: [fetch], when: execution.run == 1, continue_as_new: {input: {page: "${steps.fetch.output}"}}}
"#;

fn fetch(node: &NodeProcess) -> Guard {
    Guard(node.client("worker exec --task fetch -- echo 2").spawn().unwrap())
}

#[test]
fn next_input_that_cannot_begin_a_run_fails_the_step_and_keeps_the_result() {
    let not_an_object = PAGES.replace(r#"{page: "${steps.fetch.output}"}"#, r#""${steps.fetch.output}""#);
    let same_version = PAGES.replace("{input:", "{version: latest, input:");
    for (source, cause) in
        [(PAGES, "/attributes/page"), (&same_version, "/attributes/page"), (&not_an_object, "object")]
    {
        let node = started(source, &json!({"page": "first"}));
        let _worker = fetch(&node);
        let state = ended(&node);
        assert_eq!(state["error"]["code"], "INPUT_CONTRACT_VIOLATION");
        assert!(state["error"]["message"].as_str().unwrap().contains(cause), "{state}");
        assert_eq!(state["units"]["fetch"]["status"], "SUCCEEDED");
    }
}

#[test]
fn suspended_continue_as_new_goes_on_with_a_version_that_accepts_its_input() {
    let node = started(&format!("{PAGES}on_failure: suspend"), &json!({"page": "first"}));
    let _worker = fetch(&node);
    state_when(&node, |state| state["units"]["again"]["status"] == "SUSPENDED");
    node.deploy(&PAGES.replacen("1.0.0", "2.0.0", 1).replace("string", "integer"));
    node.cli("migrate e --to 2.0.0 --at-next-run").unwrap();
    node.cli("redrive e").unwrap();
    let state = ended(&node);
    assert_eq!((&state["status"], &state["attributes"]), (&json!("COMPLETED"), &json!({"page": 2})));
    node.cli("replay e --run 1").unwrap();
}

#[test]
fn buffered_signals_beyond_a_log_entry_reach_the_next_run() {
    let source = r#"
name: w
version: 1.0.0
signals: {item: {}, go: {}}
steps:
  - {id: go, when: execution.run == 1, await: {signal: go}}
  - {id: again, after: [go], when: execution.run == 1, continue_as_new: {input: {}}}
  - id: all
    when: execution.run == 2
    for: {each: range(45), concurrency: 1}
    steps: [{id: one, await: {signal: item}}]
    result: "${steps.one.output.n}"
result: "${steps.all.output}"
"#;
    let node = started(source, &json!({}));
    (0..45).for_each(|number| signal(&node, "item", number, 200_000));
    signal(&node, "go", 0, 0);
    assert_eq!(ended(&node)["output"], (0..45).collect::<Value>());
}

#[test]
fn messages_whose_effects_exceed_a_log_entry_are_all_delivered() {
    let source = r#"
name: w
version: 1.0.0
signals: {item: {}}
steps: [{id: nap, sleep: 1h}]
handlers: {event: {item: [{id: child, workflow: {name: child, version: 1.0.0}, input: "${input}"}]}}
---
{name: child, version: 1.0.0, steps: [{id: one, compute: "1"}]}
---
{name: sender, version: 1.0.0, steps: [{id: all, for: {each: range(100)}, signal: {execution: e, name: item}}]}
"#;
    let node = started(source, &json!({"text": "x".repeat(140_000)}));
    node.cli("start sender").unwrap();
    let count = |filter: &str| node.ok(Ask::new("GET", &format!("/v1/executions:count?{filter}")))["count"].take();
    eventually("the sender and the children", || (count("status=COMPLETED") == 101).then_some(()));
    assert_eq!(count("workflow=child"), 100);
}

#[test]
fn await_fails_only_if_its_signals_exceed_the_limit_of_an_event() {
    // The last signal of the second case fits, and so does the output, but not both in one log entry.
    for (count, bytes, code) in [(100, 100_000, json!("PAYLOAD_TOO_LARGE")), (8, 1_048_550, Value::Null)] {
        let step = format!("{{id: all, await: {{signal: item, until: count == {count}}}}}");
        let source = format!("{{name: w, version: 1.0.0, signals: {{item: {{}}}}, steps: [{step}], result: done}}");
        let node = started(&source, &json!({}));
        (0..count).for_each(|number| signal(&node, "item", number, bytes));
        assert_eq!(ended(&node)["error"]["code"], code);
    }
}

#[test]
fn event_that_can_never_be_committed_is_reported_everywhere_and_logged_once() {
    let node = NodeProcess::dev("ORBIT_CLUSTER_SHARDS=1 ORBIT_LIMITS_STALL_TIMEOUT_MS=1000");
    let fail =
        format!(r#"{{id: fail, after: [nap], fail: {{code: NO_WAY, message: "{}"}}}}"#, "${input.text}".repeat(6));
    node.deploy(&format!("{{name: w, version: 1.0.0, steps: [{{id: nap, sleep: 1ms}}, {fail}]}}"));
    post(&node, "executions", &json!({"workflow": "w", "execution_id": "e", "input": {"text": "x".repeat(1 << 20)}}));
    state_when(&node, |state| state["attention"] == 1);
    assert!(node.cli("problems").unwrap().contains("internal_error"));
    eventually("the metric", || (node.metric("orbit_stalled_executions") == Some(1.0)).then_some(()));
    let check = || node.ok(Ask::new("POST", "/v1/admin/check").json("{}")).to_string();
    eventually("the finding", || check().contains("its next event cannot be committed").then_some(()));
    node.cli("cancel e --force").unwrap();
    eventually("no finding", || node.cli("admin check").ok());
    assert_eq!(node.log().matches("cannot be committed").count(), 1);
}

const RELAY: &str = r#"
name: w
version: 1.0.0
signals: {go: {}}
steps:
  - {id: go, when: execution.run == 1, await: {signal: go}}
  - {id: again, after: [go], when: execution.run == 1, continue_as_new: {input: "${steps.go.output}"}}
"#;
const COPIES: &str = "attributes: {a: {type: string, value: input.text}, b: {type: string, value: input.text}}";

#[test]
fn next_input_that_does_not_fit_beside_its_attributes_fails_the_step() {
    for (bytes, code) in [(1_800_000, json!("PAYLOAD_TOO_LARGE")), (1_677_000, Value::Null)] {
        let node = started(&format!("{RELAY}{COPIES}"), &json!({"text": "short"}));
        signal(&node, "go", 0, bytes);
        assert_eq!(ended(&node)["error"]["code"], code);
    }
}

#[test]
fn version_whose_attributes_do_not_fit_is_refused_for_the_next_run() {
    let node = started(RELAY, &json!({}));
    node.deploy(&format!("{RELAY}{COPIES}").replace("1.0.0", "2.0.0"));
    node.cli("migrate e --to 2.0.0 --at-next-run").unwrap();
    signal(&node, "go", 0, 1_800_000);
    assert_eq!(ended(&node)["status"], "COMPLETED");
    let refusal = node.cli("rerun e --from go --version 2.0.0 --dry-run").unwrap_err();
    assert!(refusal.contains("attributes"), "{refusal}");
}

/// Each input takes about 70 MiB once it is parsed, and stays parsed while its execution collects signals.
#[test]
fn executions_with_inputs_of_small_objects_take_turns_in_memory() {
    // Return freed memory at once, so that the peak does not depend on the number of cores.
    let node = NodeProcess::dev("ORBIT_CLUSTER_SHARDS=16 MALLOC_CONF=dirty_decay_ms:0");
    let steps = "[{id: go, await: {signal: go}}, \
        {id: more, after: [go], when: size(input.list) > 0, await: {signal: go, until: 'false'}}]";
    node.deploy(&format!("{{name: w, version: 1.0.0, signals: {{go: {{}}}}, steps: {steps}}}"));
    let input = json!({"list": vec![json!({"a": 1}); 120_000]});
    let ids = (0..32).map(|number| format!("e{number}"));
    ids.clone().for_each(|id| post(&node, "executions", &json!({"workflow": "w", "execution_id": id, "input": input})));
    let wake = |id: String| post(&node, &format!("executions/{id}/signals/go"), &json!({}));
    std::thread::scope(|scope| ids.for_each(|id| drop(scope.spawn(move || wake(id)))));
    assert!(node.peak_mib() < 1_500, "{} MiB", node.peak_mib());
}

/// With an id of 34 bytes, the items just fit in one event.
#[test]
fn largest_fan_out_begins_whatever_the_length_of_the_id() {
    let steps = "[{id: all, for: {each: range(100000), concurrency: 1}, await: {signal: go}}]";
    let node = started(&format!("{{name: w, version: 1.0.0, signals: {{go: {{}}}}, steps: {steps}}}"), &json!({}));
    for (id, events) in [(34, 1), (35, 2), (200, 4)].map(|(bytes, events)| ("x".repeat(bytes), events)) {
        post(&node, "executions", &json!({"workflow": "w", "execution_id": id}));
        let history = eventually("the first element", || {
            node.cli(&format!("history {id}")).ok().filter(|text| text.contains("all[0]"))
        });
        assert_eq!(history.matches("StepFanOut").count(), events, "{history}");
    }
}

#[test]
fn compensation_begins_although_its_rows_exceed_a_log_entry() {
    let undone = "{id: all, for: {each: range(32500)}, steps: [{id: a, compute: '1'}], compensate: {task: undo}}";
    let (id, steps) = ("x".repeat(200), format!("[{undone}, {{id: fails, after: [all], compute: 1 / 0}}]"));
    let node = NodeProcess::dev("");
    node.deploy(&format!("{{name: w, version: 1.0.0, tasks: {{undo: {{version: 1.0.0}}}}, steps: {steps}}}"));
    post(&node, "executions", &json!({"workflow": "w", "execution_id": id}));
    // Wait in stages, because a busy machine needs long for all these events.
    for events in [25_000, 50_000, 75_000, 97_500] {
        let last_seq = || node.ok(Ask::new("GET", &format!("/v1/executions/{id}")))["last_seq"].as_u64();
        eventually("progress", || last_seq().filter(|seq| *seq >= events));
    }
    eventually("a compensation", || node.cli("queues").ok().filter(|queues| queues.contains("undo")));
}

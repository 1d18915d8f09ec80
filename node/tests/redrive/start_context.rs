//! Each field of the start context, for each way to start a run.

use super::*;
use crate::webhooks::github;

const TRACE: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
const LEAP_DAY_MS: u64 = 1_709_164_800_000;

/// The first run of `job` starts a child and then continues as new. Every run has one task.
fn shop() -> Shop {
    let work = "{id: work, task: t, input: {at: '${execution.scheduled_at}', parent: '${execution.parent_id}'}}";
    let steps = format!(
        "steps:
- {work}
- {{id: part, after: [work], when: execution.run == 1, {}}}
- {{id: next, after: [part], when: execution.run == 1, continue_as_new: {{input: {{}}}}}}",
        calls("part")
    );
    Shop::new(&[&document("part", &format!("steps: [{work}]")), &document("job", &steps)])
}

/// Completes the next task. Returns its execution's id, and the fields of the context that are set.
fn next_context(shop: &Shop) -> (String, Value) {
    let task = shop.succeed("work");
    let id = task["execution_id"].as_str().unwrap().to_owned();
    let created = &shop.get(&format!("executions/{id}/history?run={}", task["run"]))["events"][0];
    let mut context = task["input"].clone();
    context["traceparent"] = task["traceparent"].clone();
    ["priority", "fairness_key", "schedule_id"].into_iter().for_each(|name| context[name] = created[name].clone());
    context.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    (id, context)
}

/// Follows a new execution to its child and its next run, and then does the same for its rerun.
#[track_caller]
fn assert_passed_on(shop: &Shop, expected: &Value) {
    for is_rerun in [false, true] {
        let (id, first) = next_context(shop);
        assert_eq!(first, *expected, "{id}");
        let mut of_child = expected.clone();
        of_child.as_object_mut().unwrap().retain(|name, _| name != "at" && name != "schedule_id");
        of_child["parent"] = json!(id);
        assert_eq!(next_context(shop).1, of_child, "the child of {id}");
        assert_eq!(next_context(shop).1, *expected, "the next run of {id}");
        if !is_rerun {
            shop.run(&format!("rerun {id} --from work"));
        }
    }
    shop.verify();
}

fn traced(shop: &Shop, path: &str, body: Value) {
    let answer = Ask::new("POST", path).header("traceparent", TRACE).json(&body.to_string()).send(shop.node.http);
    assert_eq!(answer.status, 201, "{}", answer.text());
}

#[test]
fn request_passes_on_its_context() {
    let shop = shop();
    traced(&shop, "/v1/executions", json!({"workflow": "job", "priority": 1, "fairness_key": "c1"}));
    assert_passed_on(&shop, &json!({"priority": 1, "fairness_key": "c1", "traceparent": TRACE}));
}

#[test]
fn signal_with_start_passes_on_its_context() {
    let shop = shop();
    traced(&shop, "/v1/executions/j/signals/go:start", json!({"workflow": "job"}));
    assert_passed_on(&shop, &json!({"traceparent": TRACE}));
}

#[test]
fn schedule_passes_on_its_context() {
    let shop = shop();
    let schedule =
        json!({"schedule_id": "s", "workflow": "job", "cron": "0 0 29 2 *", "priority": 2, "fairness_key": "k"});
    shop.post("schedules", schedule);
    shop.post("schedules/s/backfill", json!({"from": "2024-01-01T00:00:00Z", "to": "2025-01-01T00:00:00Z"}));
    assert_passed_on(&shop, &json!({"priority": 2, "fairness_key": "k", "schedule_id": "s", "at": LEAP_DAY_MS}));
}

#[test]
fn webhook_takes_no_context_from_its_unsigned_headers() {
    let (shop, secret) = (shop(), "a secret for tests");
    shop.post("webhooks", json!({"name": "h", "settings": {"workflow": "job", "scheme": "github"}, "secret": secret}));
    shop.node.ok(github("h", secret, "application/json", "{}").header("traceparent", TRACE));
    assert_passed_on(&shop, &json!({}));
}

#[test]
fn rerun_of_a_delayed_start_keeps_its_time() {
    let shop = shop();
    shop.post("executions", json!({"workflow": "part", "execution_id": "p", "start_at_ms": LEAP_DAY_MS}));
    shop.fail("work");
    shop.run("rerun p --from work");
    assert_eq!(next_context(&shop).1, json!({"at": LEAP_DAY_MS}));
}

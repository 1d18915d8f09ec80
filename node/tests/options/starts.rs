//! The options of every way to start an execution, judged by the order in which a worker gets the tasks.

use super::*;

const WORK: &str = "steps: [{id: work, task: t}]";

/// Starts one execution per route with these options. Returns their sorted ids, which begin with `group`.
async fn start_by_each_route(shop: &Shop, group: &str, priority: Option<u32>, has_key: bool) -> Vec<String> {
    let mut client = grpc(&shop.node).await;
    let ids = ["cli", "grpc", "grpc-signal", "hook", "http", "http-signal"].map(|route| format!("{group}-{route}"));
    let [cli, grpc, grpc_signal, hook, http, http_signal] = ids.clone();
    let key = |id: &String| has_key.then(|| id.clone());
    let body = |id: &String| json!({"workflow": "job", "priority": priority, "fairness_key": key(id)});

    let flag = priority.map_or(format!("--start-fairness-key {cli}"), |number| format!("--start-priority {number}"));
    shop.run(&format!("signal {cli} go --start-workflow job {flag}"));
    let (workflow, fairness_key, execution_id) = ("job".into(), key(&grpc), Some(grpc));
    let start = pb::StartExecutionRequest { workflow, execution_id, priority, fairness_key, ..Default::default() };
    client.start_execution(start).await.unwrap();
    let start =
        pb::SignalStart { workflow: "job".into(), priority, fairness_key: key(&grpc_signal), ..Default::default() };
    let (execution_id, signal, start) = (grpc_signal, "go".into(), Some(start));
    client
        .signal_execution(pb::SignalExecutionRequest { execution_id, signal, start, ..Default::default() })
        .await
        .unwrap();
    assert_eq!(
        shop.deliver("jobs", &json!({"id": hook, "rank": priority, "tenant": key(&hook)}))["outcome"],
        "started"
    );
    shop.post("executions", merged(body(&http), &json!({"execution_id": http})));
    shop.post(&format!("executions/{http_signal}/signals/go:start"), body(&http_signal));
    ids.into()
}

/// A node with a backlog of executions that have the default priority and no fairness key.
fn with_backlog() -> Shop {
    let shop = Shop::new(&[&document("job", WORK)]);
    shop.create_webhook("jobs", &json!({"workflow": "job", "execution_id": "body.id"}));
    shop.run("webhook update jobs --fairness-key body.tenant --priority body.rank");
    for n in 0..60 {
        let body = json!({"id": format!("backlog-{n}"), "rank": null, "tenant": null});
        assert_eq!(shop.deliver("jobs", &body)["outcome"], "started");
    }
    shop
}

/// The sorted ids of the executions of the next tasks.
fn next_executions(shop: &Shop, count: usize) -> Vec<String> {
    let mut ids: Vec<_> =
        (0..count).map(|_| shop.succeed("work")["execution_id"].as_str().unwrap().to_owned()).collect();
    ids.sort();
    ids
}

#[tokio::test(flavor = "multi_thread")]
async fn priority_overtakes_a_backlog_on_each_route() {
    let shop = with_backlog();
    let urgent = start_by_each_route(&shop, "urgent", Some(1), false).await;
    assert_eq!(next_executions(&shop, urgent.len()), urgent);
}

#[tokio::test(flavor = "multi_thread")]
async fn fairness_key_overtakes_a_backlog_on_each_route() {
    let shop = with_backlog();
    let tenants = start_by_each_route(&shop, "tenant", None, true).await;
    let mut next = next_executions(&shop, tenants.len() + 20);
    next.retain(|id| id.starts_with("tenant"));
    assert_eq!(next, tenants);
}

#[tokio::test(flavor = "multi_thread")]
async fn version_and_delay_take_effect_over_grpc() {
    let old = document("job", &format!("description: The old one\n{WORK}"));
    let shop = Shop::new(&[&old, &fixed(&old, "old", "new")]);
    let mut client = grpc(&shop.node).await;
    let later_ms = 4_102_444_800_000;
    for (id, start_at_ms, start_after_ms) in [("at", Some(later_ms), None), ("after", None, Some(3_600_000))] {
        let (workflow, execution_id) = ("job".into(), Some(id.into()));
        let start =
            pb::StartExecutionRequest { workflow, execution_id, start_at_ms, start_after_ms, ..Default::default() };
        client.start_execution(start).await.unwrap();
        let state = shop.state(id);
        assert_eq!(state["start_at_ms"], start_at_ms.unwrap_or(number(&state["created_at_ms"]) + 3_600_000));
    }
    let start = Some(pb::SignalStart { workflow: "job".into(), version: Some("1.0.0".into()), ..Default::default() });
    let signal =
        pb::SignalExecutionRequest { execution_id: "now".into(), signal: "go".into(), start, ..Default::default() };
    client.signal_execution(signal).await.unwrap();
    assert_eq!(pick(&shop.poll(), "execution_id workflow_version"), json!(["now", "1.0.0"]));
    for invalid in [json!({"priority": 0}), json!({"fairness_key": " "})] {
        let answer = shop.send("executions/x/signals/go:start", merged(invalid, &json!({"workflow": "job"})));
        assert_eq!(answer.code(), "INVALID_REQUEST");
    }

    assert_eq!(column(&shop.get("workflows")["workflows"], "description"), ["The new one", "The old one"]);
    for source in [false, true] {
        let request = pb::GetWorkflowRequest { name: "job".into(), version: Some("1.0.0".into()), source };
        let text = client.get_workflow(request).await.unwrap().into_inner().document;
        assert!(text.contains("1.0.0") && text.starts_with("name: job") == source, "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn start_with_a_wait_returns_the_state_at_its_end() {
    let nap = document("nap", "steps: [{id: nap, sleep: 200ms}]\nresult: awake");
    let shop = Shop::new(&[&nap, &document("stuck", WAITS)]);
    let start = |workflow, wait_ms: Option<u64>| {
        shop.post("executions", json!({"workflow": workflow, "execution_id": workflow, "wait_ms": wait_ms}))
    };
    for created in [true, false] {
        let started = start("nap", Some(60_000));
        assert_eq!(pick(&started, "created state"), json!([created, shop.state("nap")]));
        assert_eq!(pick(&started["state"], "status output"), json!(["COMPLETED", "awake"]));
    }
    assert_eq!(start("nap", None).get("state"), None);
    assert_eq!(start("stuck", Some(1))["state"]["status"], "RUNNING");
    let request = pb::StartExecutionRequest { workflow: "nap".into(), wait_ms: Some(60_000), ..Default::default() };
    let started = grpc(&shop.node).await.start_execution(request).await.unwrap().into_inner();
    assert_eq!(started.state.unwrap().summary.unwrap().status, "COMPLETED");
}

//! The fields of registrations, polls and task results.

use orbit_wire::worker::worker_service_client::WorkerServiceClient;
use orbit_wire::worker::{CompleteRequest, FailRequest, PollRequest};

use super::*;

async fn worker_client(shop: &Shop) -> WorkerServiceClient<Channel> {
    WorkerServiceClient::connect(format!("http://{}", shop.node.grpc)).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn failure_keeps_its_fields_on_each_route() {
    let shop = Shop::new(&[&document("job", "steps: [{id: work, task: t, timeout: 1h, retry: {max_attempts: 5}}]")]);
    let (mut worker, mut client) = (worker_client(&shop).await, grpc(&shop.node).await);
    let body = json!({"error_code": "LOST", "error_message": "why", "retryable": false, "unknown": true, "details": 7});
    for route in ["http", "grpc", "http-callback", "grpc-callback"] {
        shop.start("job", route);
        let mut token = shop.take("work")["token"].take();
        if route.ends_with("callback") {
            token = shop.post("tasks/completion-token", json!({"token": token}))["completion_token"].take();
        }
        let (token, error_code, error_message) = (token.as_str().unwrap().to_owned(), "LOST".into(), "why".into());
        let (retryable, unknown, details) = (Some(false), Some(true), Some("7".into()));
        match route {
            "http" => drop(shop.post("tasks/fail", merged(json!({"token": token}), &body))),
            "http-callback" => drop(shop.post(&format!("callbacks/{token}/fail"), body.clone())),
            "grpc" => {
                let request =
                    FailRequest { token, error_code, error_message, retryable, unknown, details, ..Default::default() };
                worker.fail(request).await.unwrap();
            }
            _ => {
                let request = pb::FailDeferredRequest { token, error_code, error_message, retryable, unknown, details };
                client.fail_deferred(request).await.unwrap();
            }
        }
        let unit = shop.ends(route, "FAILED")["units"]["work"].take();
        assert_eq!(
            (&unit["attempt"], pick(&unit["error"], "message details")),
            (&json!(1), json!(["why", 7])),
            "{route}"
        );
        assert_eq!(
            shop.get(&format!("executions/{route}/explanation"))["uncertain_effects"],
            json!(["work"]),
            "{route}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn worker_gets_as_many_tasks_as_it_asks_for() {
    let steps = "steps: [{id: first, task: t}, {id: each, after: [first], for: {each: range(7), as: n}, task: t}]";
    let shop = Shop::new(&[&document("job", steps)]);
    let (mut worker, session) = (worker_client(&shop).await, shop.session.as_str().unwrap().to_owned());
    shop.start("job", "j");
    let result = json!({"token": shop.take("first")["token"], "worker_session_id": session, "free_slots": 2});
    assert_eq!(column(&shop.post("tasks/complete", result)["tasks"], "step_id"), ["each[0]", "each[1]"]);
    let polled = shop.post("workers/poll", json!({"worker_session_id": session, "max_tasks": 2}));
    assert_eq!(column(&polled["tasks"], "step_id").len(), 2);
    let poll = PollRequest { worker_session_id: session.clone(), wait_ms: None, max_tasks: Some(2) };
    assert_eq!(worker.poll(poll).await.unwrap().into_inner().tasks.len(), 2);
    shop.poll();

    shop.start("job", "k");
    let (token, worker_session_id) = (shop.take("first")["token"].as_str().unwrap().to_owned(), Some(session));
    let result = CompleteRequest { token, worker_session_id, free_slots: Some(3), ..Default::default() };
    assert_eq!(worker.complete(result).await.unwrap().into_inner().tasks.len(), 3);
}

#[test]
fn listed_tokens_stay_with_their_session() {
    let shop = Shop::new(&[&document("job", "steps: [{id: kept, task: t}, {id: dropped, task: t}]")]);
    shop.start("job", "j");
    let (kept, _) = (shop.take("kept")["token"].take(), shop.take("dropped"));
    let contracts = json!([{"task_name": "t", "contract_version": "0.1.0"}]);
    let worker = json!({"worker_id": "w", "runtime": "test", "sdk": "kit 1", "contracts": contracts});
    let held = |tokens: Value| json!({"worker_session_id": shop.session, "tokens": tokens});
    let status = |key: &str| shop.state("j")["units"][key]["status"].take();
    // A list may not apply to a task that was dispatched just before it, so repeat it.
    eventually("the requeue by a registration", || {
        shop.post("workers/register", merged(held(json!([kept])), &worker));
        (status("dropped") == "SCHEDULED").then_some(())
    });
    assert_eq!(status("kept"), "DISPATCHED");
    assert_eq!(shop.get("workers")["workers"][0]["sdk"], "kit 1");
    eventually("the requeue by a heartbeat", || {
        shop.post("workers/heartbeat", held(json!([])));
        (status("kept") == "SCHEDULED").then_some(())
    });
}

#[test]
fn list_of_workers_has_the_slots_of_a_registration() {
    let shop = Shop::new(&[]);
    let contracts = json!([{"task_name": "t", "contract_version": "0.1.0"}]);
    shop.post("workers/register", json!({"worker_id": "x", "runtime": "test", "contracts": contracts, "slots": 4}));
    assert_eq!(column(&shop.get("workers")["workers"], "slots"), [Value::Null, json!(4)]);
}

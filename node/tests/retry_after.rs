//! The delay that a worker's failure requests, over each transport.

use futures::{StreamExt, stream};
use orbit_wire::worker::worker_service_client::WorkerServiceClient;
use orbit_wire::worker::{self as pb, FailRequest, RegisterRequest, TaskContract, WorkerMessage, result};
use serde_json::json;

use crate::bad_worker::{ready, task};
use crate::support::{Ask, Node};

async fn fail_on_a_stream(node: &Node, fail: FailRequest) {
    let contract = TaskContract { task_name: "none.such".into(), contract_version: "1.0.0".into() };
    let (worker_id, runtime, contracts) = ("reporter".into(), "rust".into(), vec![contract]);
    let hello = Some(RegisterRequest { worker_id, runtime, contracts, ..Default::default() });
    let results = vec![pb::Result { result: Some(result::Result::Fail(fail)) }];
    let messages = [WorkerMessage { hello, ..Default::default() }, WorkerMessage { results, ..Default::default() }];
    let mut client = WorkerServiceClient::new(node.grpc().await);
    let mut responses = client.work(stream::iter(messages).chain(stream::pending())).await.unwrap().into_inner();
    while responses.message().await.unwrap().unwrap().acks.is_empty() {}
}

#[tokio::test(flavor = "multi_thread")]
async fn requested_delay_reaches_the_retry() {
    let (node, session) = ready().await;
    for (id, requested_ms, delay_ms) in
        [("http", 600_000, 600_000), ("grpc", u64::MAX, 3_600_000), ("stream", 700_000, 700_000)]
    {
        let token = task(&node, &session, "slow", id).await["token"].as_str().unwrap().to_owned();
        let post = |delay| {
            let body = json!({"token": token, "error_code": "BUSY", "retry_after_ms": delay});
            Ask::new("POST", "/v1/tasks/fail").json(&body.to_string())
        };
        assert_eq!(node.ask(post(json!(-1))).await.code(), "INVALID_REQUEST");
        let (error_code, retry_after_ms) = ("BUSY".into(), Some(requested_ms));
        let fail = FailRequest { token: token.clone(), error_code, retry_after_ms, ..Default::default() };
        match id {
            "grpc" => drop(WorkerServiceClient::new(node.grpc().await).fail(fail).await.unwrap()),
            "stream" => fail_on_a_stream(&node, fail).await,
            _ => assert_eq!(node.ask(post(json!(requested_ms))).await.status, 200),
        }
        assert_eq!(node.ask(post(json!(requested_ms))).await.json()["accepted"], true, "a resend after {id}");
        let history = node.ask(Ask::new("GET", &format!("/v1/executions/{id}/history"))).await.json();
        let retry = history["events"].as_array().unwrap().last().unwrap();
        assert_eq!(retry["delay_ms"], delay_ms, "{history}");
    }
    node.server.stop().await.unwrap();
}

//! Invalid worker reports over HTTP, unary gRPC and the gRPC stream. Each gets a response, and the execution still
//! finishes.

use orbit_proto::api::orbit_service_client::OrbitServiceClient;
use orbit_proto::api::payload_service_client::PayloadServiceClient;
use orbit_proto::api::{GetExecutionRequest, GetPayloadRequest};
use orbit_proto::worker::worker_service_client::WorkerServiceClient;
use orbit_proto::worker::{
    Ack, CompleteRequest, FailRequest, NodeMessage, RegisterRequest, Result as WorkerResult, TaskContract,
    TaskHeartbeatRequest, Tokens, WorkerMessage, result,
};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::transport::Channel;

use crate::support::{Ask, Node, PATIENCE, ended};

const DOCUMENT: &str = "name: order
version: 1.0.0
tasks: {pay.charge: {version: 1.0.0}}
steps: [{id: charge, task: pay.charge, timeout: 300ms, retry: {max_attempts: 1}}]
---
name: slow
version: 1.0.0
tasks: {pay.charge: {version: 1.0.0}}
steps: [{id: charge, task: pay.charge}]
---
name: once
version: 1.0.0
tasks: {pay.charge: {version: 1.0.0}}
steps: [{id: charge, task: pay.charge, retry: {max_attempts: 1}}]
";

/// A summary of the node's response to a task result. `reason` is true if the response gives a reason.
#[derive(Debug, PartialEq)]
struct ResultResponse {
    accepted: bool,
    reason: bool,
    code: Option<String>,
}

fn accepted() -> ResultResponse {
    ResultResponse { accepted: true, reason: false, code: None }
}

/// The response to a result that the node ignores: the request succeeds, but the result is not accepted.
fn ignored() -> ResultResponse {
    ResultResponse { accepted: false, reason: true, code: None }
}

fn refused(code: &str) -> ResultResponse {
    ResultResponse { accepted: false, reason: true, code: Some(code.to_owned()) }
}

/// The transport that reports results.
enum Transport {
    Http,
    Calls(WorkerServiceClient<Channel>),
    Stream(mpsc::Sender<WorkerMessage>, Streaming<NodeMessage>),
}

impl Transport {
    async fn all(node: &Node) -> [(&'static str, Self); 3] {
        let calls = WorkerServiceClient::new(node.grpc().await);
        let contract = TaskContract { task_name: "none.such".into(), contract_version: "1.0.0".into() };
        let (worker_id, runtime, contracts) = ("reporter".into(), "rust".into(), vec![contract]);
        let hello = RegisterRequest { worker_id, runtime, contracts, ..RegisterRequest::default() };
        let (sender, messages) = mpsc::channel(4);
        sender.send(WorkerMessage { hello: Some(hello), ..WorkerMessage::default() }).await.unwrap();
        let (headers, mut stream, _) = calls.clone().work(ReceiverStream::new(messages)).await.unwrap().into_parts();
        assert_eq!(headers.get("orbit-max-message-bytes").unwrap(), "4194304");
        assert_eq!(headers.get("orbit-max-payload-bytes").unwrap(), "2097152");
        assert!(stream.message().await.unwrap().unwrap().welcome.is_some());
        [("HTTP", Self::Http), ("gRPC", Self::Calls(calls)), ("the stream", Self::Stream(sender, stream))]
    }

    async fn complete(&mut self, node: &Node, token: &str, output: &str) -> ResultResponse {
        let complete = CompleteRequest { token: token.into(), output: output.to_owned().into(), ..Default::default() };
        match self {
            Self::Http => {
                let body = format!("{{\"token\": {token:?}, \"output\": {output}}}");
                let answer = node.ask(Ask::new("POST", "/v1/tasks/complete").json(&body)).await;
                match answer.status {
                    200 => {
                        let answer = answer.json();
                        let reason = answer["reason"].is_string();
                        ResultResponse { accepted: answer["accepted"].as_bool().unwrap(), reason, code: None }
                    }
                    _ => refused(&answer.code()),
                }
            }
            Self::Calls(client) => match client.complete(complete).await {
                Ok(answer) => {
                    let answer = answer.into_inner();
                    ResultResponse { accepted: answer.accepted, reason: answer.reason.is_some(), code: None }
                }
                Err(status) => refused(&ended(&status).orbit.expect("a code")),
            },
            Self::Stream(..) => self.over_the_stream(token, result::Result::Complete(complete)).await,
        }
    }

    /// Reports a failure with only a code and a message.
    async fn fail(&mut self, node: &Node, token: &str, error_code: &str, message: &str) -> ResultResponse {
        let fail = FailRequest {
            token: token.into(),
            error_code: error_code.into(),
            error_message: message.into(),
            ..FailRequest::default()
        };
        match self {
            Self::Http => {
                // Include an unknown field, as a newer worker might. The node must ignore it.
                let body = json!({"token": token, "error_code": error_code, "error_message": message, "colour": "red"});
                let answer = node.ask(Ask::new("POST", "/v1/tasks/fail").json(&body.to_string())).await;
                if answer.status == 200 { accepted() } else { refused(&answer.code()) }
            }
            Self::Calls(client) => match client.fail(fail).await {
                Ok(_) => accepted(),
                Err(status) => refused(&ended(&status).orbit.expect("a code")),
            },
            Self::Stream(..) => self.over_the_stream(token, result::Result::Fail(fail)).await,
        }
    }

    async fn over_the_stream(&mut self, token: &str, result: result::Result) -> ResultResponse {
        let Self::Stream(sender, stream) = self else { panic!("no stream") };
        let results = vec![WorkerResult { result: Some(result) }];
        sender.send(WorkerMessage { results, ..WorkerMessage::default() }).await.unwrap();
        let message = tokio::time::timeout(PATIENCE, stream.message()).await.expect("an answer in time");
        let [Ack { token: of, accepted, reason, error_code }] =
            <[Ack; 1]>::try_from(message.unwrap().unwrap().acks).unwrap();
        assert_eq!(of, token);
        ResultResponse { accepted, reason: reason.is_some(), code: error_code }
    }
}

/// Starts an execution and polls for its task.
pub(crate) async fn task(node: &Node, session: &str, workflow: &str, id: &str) -> Value {
    let start = json!({"workflow": workflow, "execution_id": id}).to_string();
    assert_eq!(node.ask(Ask::new("POST", "/v1/executions").json(&start)).await.status, 201);
    let poll = json!({"worker_session_id": session, "wait_ms": 30_000}).to_string();
    let task = node.ask(Ask::new("POST", "/v1/workers/poll").json(&poll)).await.json();
    assert_eq!(task["execution_id"], id, "{task}");
    task
}

async fn final_state(node: &Node, id: &str) -> Value {
    node.ask(Ask::new("GET", &format!("/v1/executions/{id}/wait?timeout_ms=30000"))).await.json()
}

pub(crate) async fn ready() -> (Node, String) {
    let node = Node::start().await;
    let deployed = node.ask(Ask::new("POST", "/v1/workflows").body("application/yaml", DOCUMENT)).await;
    assert_eq!(deployed.status, 201, "{}", deployed.text());
    let contract = json!({"task_name": "pay.charge", "contract_version": "1.0.0"});
    let register = json!({"worker_id": "w", "runtime": "rust", "contracts": [contract]}).to_string();
    let session = node.ask(Ask::new("POST", "/v1/workers/register").json(&register)).await.json();
    (node, session["worker_session_id"].as_str().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn result_with_an_unknown_token_changes_nothing() {
    let (node, session) = ready().await;
    let token = task(&node, &session, "slow", "mine").await["token"].as_str().unwrap().to_owned();
    // Forge a token for the same execution by changing the last character of the real one.
    let last = if token.ends_with('A') { "B" } else { "A" };
    let forged = format!("{}{last}", &token[..token.len() - 1]);
    let before = node.settled_hashes().await;
    for (what, mut transport) in Transport::all(&node).await {
        for token in [forged.as_str(), "abc", "AQAAAAEAAAAAAAAABK32oj7dm2Yeby0x", "ключ"] {
            let response = transport.complete(&node, token, "1").await;
            assert_eq!(response, ignored(), "{token} over {what}");
        }
        assert_eq!(transport.complete(&node, "", "1").await, refused("INVALID_REQUEST"), "no token over {what}");
        let long = "x".repeat(100_000);
        assert_eq!(transport.complete(&node, &long, "1").await, refused("INVALID_REQUEST"), "a long one over {what}");
    }
    assert_eq!(node.server.state_hashes().unwrap(), before, "nothing of it was written");
    assert_eq!(Transport::Http.complete(&node, &token, "1").await, accepted());
    assert_eq!(final_state(&node, "mine").await["status"], "COMPLETED");
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_result_is_accepted_and_a_different_one_is_ignored() {
    let (node, session) = ready().await;
    for (what, mut transport) in Transport::all(&node).await {
        let id = format!("twice-{}", what.replace(' ', "-"));
        let token = task(&node, &session, "slow", &id).await["token"].as_str().unwrap().to_owned();
        assert_eq!(transport.complete(&node, &token, "1").await, accepted(), "over {what}");
        assert_eq!(transport.complete(&node, &token, "1").await, accepted(), "the same again over {what}");
        assert_eq!(transport.complete(&node, &token, "2").await, ignored(), "something else over {what}");
        assert_eq!(final_state(&node, &id).await["units"]["charge"]["output"], 1, "the first counts");
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn result_after_a_timeout_or_cancel_is_ignored() {
    let (node, session) = ready().await;
    for (what, mut transport) in Transport::all(&node).await {
        let id = format!("late-{}", what.replace(' ', "-"));
        let token = task(&node, &session, "order", &id).await["token"].as_str().unwrap().to_owned();
        let state = final_state(&node, &id).await;
        assert_eq!((&state["status"], &state["error"]["code"]), (&json!("FAILED"), &json!("TIMEOUT")), "{state}");
        assert_eq!(transport.complete(&node, &token, "1").await, ignored(), "after the time-out over {what}");

        let id = format!("cancelled-{}", what.replace(' ', "-"));
        let token = task(&node, &session, "slow", &id).await["token"].as_str().unwrap().to_owned();
        let cancel = Ask::new("POST", &format!("/v1/executions/{id}/cancel")).json("{\"force\": true}");
        assert_eq!(node.ask(cancel).await.status, 200);
        assert_eq!(final_state(&node, &id).await["status"], "CANCELLED");
        assert_eq!(transport.complete(&node, &token, "1").await, ignored(), "after the cancel over {what}");
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_output_fails_the_attempt() {
    let (node, session) = ready().await;
    let much = format!("\"{}\"", "x".repeat(3 << 20));
    for (what, mut transport) in Transport::all(&node).await {
        let id = format!("much-{}", what.replace(' ', "-"));
        let token = task(&node, &session, "slow", &id).await["token"].as_str().unwrap().to_owned();
        let before = node.settled_hashes().await;
        if !matches!(transport, Transport::Http) {
            assert_eq!(transport.complete(&node, &token, "{").await, refused("INVALID_REQUEST"), "no JSON over {what}");
        }
        assert_eq!(node.server.state_hashes().unwrap(), before, "nothing of it was written");
        // Report an output that exceeds the payload limit. The task has already run, so this fails the attempt.
        // Repeating the report gets the same response (language rule L5).
        for _ in 0..2 {
            assert_eq!(transport.complete(&node, &token, &much).await, ignored(), "3 MiB over {what}");
        }
        let state = final_state(&node, &id).await;
        let error = &state["error"];
        assert_eq!((&state["status"], &error["code"]), (&json!("FAILED"), &json!("PAYLOAD_TOO_LARGE")), "{state}");
        assert_eq!(transport.complete(&node, &token, "null").await, ignored(), "less comes too late, over {what}");
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn failure_with_a_blank_code_is_rejected() {
    let (node, session) = ready().await;
    for (what, mut transport) in Transport::all(&node).await {
        let id = format!("code-{}", what.replace(' ', "-"));
        let token = task(&node, &session, "once", &id).await["token"].as_str().unwrap().to_owned();
        let before = node.settled_hashes().await;
        for code in ["", " "] {
            let response = transport.fail(&node, &token, code, "no").await;
            assert_eq!(response, refused("INVALID_REQUEST"), "{code:?} over {what}");
        }
        assert_eq!(node.server.state_hashes().unwrap(), before, "nothing of it was written");
        assert_eq!(transport.fail(&node, &token, "CARD_REFUSED", "no money").await, accepted(), "over {what}");
        let state = final_state(&node, &id).await;
        let error = &state["units"]["charge"]["error"];
        assert_eq!((&error["code"], &error["message"]), (&json!("CARD_REFUSED"), &json!("no money")), "{state}");
        assert_eq!(error["retryable"], true, "what is not said is its default: {state}");
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn expression_over_the_cost_limit_fails_only_its_execution() {
    let (node, session) = ready().await;
    let document = "name: costly\nversion: 1.0.0\nsteps:\n  - id: sum\n    compute: \
        \"range(2000).map(a, range(2000).map(b, a + b).size()).size()\"\n";
    let deployed = node.ask(Ask::new("POST", "/v1/workflows").body("application/yaml", document)).await;
    assert_eq!(deployed.status, 201, "{}", deployed.text());
    let start = Ask::new("POST", "/v1/executions").json("{\"workflow\": \"costly\", \"execution_id\": \"c\"}");
    assert_eq!(node.ask(start).await.status, 201);
    let state = final_state(&node, "c").await;
    assert_eq!((&state["status"], &state["error"]["code"]), (&json!("FAILED"), &json!("EXPRESSION_ERROR")), "{state}");
    let token = task(&node, &session, "slow", "other").await["token"].as_str().unwrap().to_owned();
    assert_eq!(Transport::Http.complete(&node, &token, "1").await, accepted());
    assert_eq!(final_state(&node, "other").await["status"], "COMPLETED");
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn failure_with_an_unusable_code_and_a_long_message_is_accepted() {
    let (node, session) = ready().await;
    for (index, (what, mut transport)) in Transport::all(&node).await.into_iter().enumerate() {
        for code in ["ValueError", "404", "TIMEOUT"] {
            let id = format!("{code}-{index}");
            let task = task(&node, &session, "once", &id).await;
            let outcome = transport.fail(&node, task["token"].as_str().unwrap(), code, &"é".repeat(10_000)).await;
            assert_eq!(outcome, accepted(), "{code} over {what}");
            let error = &final_state(&node, &id).await["error"];
            assert_eq!((&error["code"], &error["details"]["error_code"]), (&json!("TASK_FAILED"), &json!(code)));
            let request = GetExecutionRequest { execution_id: id.clone(), run: None };
            let state = OrbitServiceClient::new(node.grpc().await).get_execution(request).await.unwrap().into_inner();
            assert_eq!(state.summary.unwrap().error.unwrap().code, "TASK_FAILED");
            assert!((100..=16 << 10).contains(&error["message"].as_str().unwrap().len()));
        }
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn stream_heartbeats_are_answered_and_their_details_reach_the_next_attempt() {
    let (node, session) = ready().await;
    let [.., (_, Transport::Stream(sender, mut stream))] = Transport::all(&node).await else { panic!("no stream") };
    sender.send(WorkerMessage { heartbeat: Some(Tokens::default()), ..WorkerMessage::default() }).await.unwrap();
    assert_eq!(tokio::time::timeout(PATIENCE, stream.message()).await.unwrap().unwrap(), Some(NodeMessage::default()));

    let token = task(&node, &session, "slow", "x").await["token"].as_str().unwrap().to_owned();
    let fail = FailRequest { token: token.clone(), error_code: "AGAIN".into(), ..FailRequest::default() };
    let results = vec![WorkerResult { result: Some(result::Result::Fail(fail)) }];
    let task_heartbeats = vec![TaskHeartbeatRequest { token, details: Some("1".into()) }];
    sender.send(WorkerMessage { results, task_heartbeats, ..WorkerMessage::default() }).await.unwrap();
    let post = async |path, body: Value| node.ask(Ask::new("POST", path).json(&body.to_string())).await.json();
    let second = post("/v1/workers/poll", json!({"worker_session_id": session})).await;
    assert_eq!(second["last_heartbeat_details"], 1);
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn queued_task_and_its_payloads_can_be_inspected() {
    let (node, _) = ready().await;
    let start = r#"{"workflow": "slow", "execution_id": "x", "input": {"n":9007199254740993}}"#;
    assert_eq!(node.ask(Ask::new("POST", "/v1/executions").json(start)).await.status, 201);
    let queue = &node.ask(Ask::new("GET", "/v1/queues")).await.json()["queues"][0];
    assert_eq!(
        json!([queue["task_name"], queue["backlog"], queue["workers"], queue["free_slots"]]),
        json!(["pay.charge", 1, 1, 0])
    );
    let mut payloads = PayloadServiceClient::new(node.grpc().await);
    let request = || GetPayloadRequest { execution_id: "x".into(), run: None };
    assert_eq!(payloads.get_input(request()).await.unwrap().get_ref().payload, r#"{"n":9007199254740993}"#);
    assert_eq!(payloads.get_output(request()).await.unwrap().get_ref().payload, "null");
    node.server.stop().await.unwrap();
}

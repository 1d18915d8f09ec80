//! HTTP behaviour that standard clients rely on: compression, paths, media types, `null` and error messages.

use std::io::Read;

use flate2::read::GzDecoder;
use serde_json::{Value, json};

use crate::support::{Answer, Ask, Node};

const DOCUMENT: &str = "name: hold
version: 1.0.0
input: {}
signals: {go: {}}
steps: [{id: hold, await: {signal: go}}]
result: '${[steps.hold.output]}'
";

async fn deployed() -> Node {
    let node = Node::start().await;
    assert_eq!(node.ask(Ask::new("POST", "/v1/workflows").body("application/yaml", DOCUMENT)).await.status, 201);
    node
}

async fn post(node: &Node, path: &str, body: Value) -> Answer {
    node.ask(Ask::new("POST", path).json(&body.to_string())).await
}

async fn start(node: &Node, id: &str, input: Value) {
    let started = post(node, "/v1/executions", json!({"workflow": "hold", "execution_id": id, "input": input})).await;
    assert_eq!(started.status, 201, "{}", started.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_over_one_kibibyte_are_compressed_on_request() {
    let node = deployed().await;
    for length in [1_024, 1_025, 1 << 20] {
        start(&node, &length.to_string(), json!("x".repeat(length - 2))).await;
        let ask = |method| Ask::new(method, &format!("/v1/executions/{length}/input"));
        let plain = node.ask(ask("GET")).await;
        assert_eq!((plain.body.len(), plain.headers.get("content-encoding")), (length, None));
        let offered = node.ask(ask("GET").header("accept-encoding", "br, gzip")).await;
        offered.is_stamped();
        if length == 1_024 {
            assert_eq!((&offered.body, offered.headers.get("content-encoding")), (&plain.body, None));
            continue;
        }
        let mut decoded = Vec::new();
        GzDecoder::new(offered.body.as_slice()).read_to_end(&mut decoded).unwrap();
        assert!(decoded == plain.body && offered.body.len() < length / 10);
        assert_eq!((&*offered.headers["content-encoding"], &*plain.headers["vary"]), ("gzip", "accept-encoding"));
        let head = node.ask(ask("HEAD").header("accept-encoding", "gzip")).await;
        assert_eq!((head.body.len(), &head.headers["content-length"]), (0, &offered.body.len().to_string()));
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trailing_slash_is_ignored() {
    let node = deployed().await;
    let started = post(&node, "/v1/executions/", json!({"workflow": "hold", "execution_id": "a"})).await;
    assert_eq!(started.status, 201, "{}", started.text());
    assert_eq!(node.ask(Ask::new("GET", "/v1/executions/a/")).await.json()["execution_id"], "a");
    assert_eq!(node.ask(Ask::new("GET", "/v1/executions/?status=failed")).await.json()["executions"], json!([]));
    assert_eq!(node.ask(Ask::new("DELETE", "/v1/executions/")).await.code(), "METHOD_NOT_ALLOWED");
    let metrics = node.ask(Ask::new("GET", "/v1/metrics/")).await;
    assert!(metrics.text().contains(r#"route="/v1/executions/{id}",status="200""#), "{}", metrics.text());
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn deploy_accepts_every_yaml_media_type_and_can_return_a_list() {
    let node = deployed().await;
    for media_type in ["text/yaml", "application/x-yaml", "Text/YAML; charset=utf-8"] {
        let single = node.ask(Ask::new("POST", "/v1/workflows").body(media_type, DOCUMENT)).await.json();
        assert_eq!(single["name"], "hold", "{media_type}: {single}");
        let list = node.ask(Ask::new("POST", "/v1/workflows?form=list").body(media_type, DOCUMENT)).await;
        assert_eq!(list.json(), json!({"workflows": [single]}));
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn null_is_kept_in_payloads_and_never_makes_a_batch_filter_match_more() {
    let node = deployed().await;
    start(&node, "a", Value::Null).await;
    assert_eq!(node.ask(Ask::new("GET", "/v1/executions/a/input")).await.text(), "null");
    for filter in [json!({"status": null, "attr": null}), json!({"since": 0, "attr.who": null})] {
        let refused = post(&node, "/v1/executions:batch", json!({"filter": filter, "action": "cancel"})).await;
        assert_eq!(refused.code(), "INVALID_REQUEST", "{filter}");
    }
    let filter = json!({"workflow": "hold", "status": null, "version": null, "since": null, "until": null,
        "attention": null, "attr": null});
    let signal = json!({"filter": filter, "action": "signal", "signal": "go", "payload": null});
    assert_eq!(post(&node, "/v1/executions:batch", signal).await.json()["total"], 1);
    let state = node.ask(Ask::new("GET", "/v1/executions/a/wait?timeout_ms=50000")).await.json();
    assert_eq!(state["output"], json!([null]), "{state}");
    node.server.stop().await.unwrap();
}

/// Invalid requests, each as its route, its body and the expected error message.
const INVALID: [(&str, &str, &str); 17] = [
    ("POST /v1/executions", "{}", "`workflow` is required"),
    ("POST /v1/executions", r#"{"workflow": null}"#, "`workflow` must be a string, not null"),
    ("POST /v1/executions", r#"{"workflow": 7}"#, "`workflow` must be a string, not the number 7"),
    (
        "POST /v1/executions",
        r#"{"priority": 1.5}"#,
        "`priority` must be a non-negative whole number, not the number 1.5",
    ),
    ("POST /v1/executions", r#"{"input": 1, "input": 2}"#, "`input` is given twice"),
    ("POST /v1/executions", r#"{"input": {"a": 1, "a": 2}}"#, "`input` is invalid: duplicate key \"a\" in an object"),
    (
        "POST /v1/executions",
        r#"{"workflow": "a"#,
        "the body is not valid JSON: it ends inside a string at line 1 column 15",
    ),
    ("POST /v1/executions/a/cancel", r#"{"force": "yes"}"#, "`force` must be true or false, not the string \"yes\""),
    ("POST /v1/executions/a/cancel", r#"{"why": null}"#, "unknown field `why`; expected `reason` or `force`"),
    ("POST /v1/executions/a/redrive", r#"{"steps": {}}"#, "`steps` must be a list, not an object"),
    ("POST /v1/workers/register", r#"{"contracts": [true]}"#, "`contracts[0]` must be an object, not true"),
    ("POST /v1/workers/register", r#"{"contracts": [{}]}"#, "`contracts[0].task_name` is required"),
    ("POST /v1/workflows?form=ir", "{}", "`form` is \"ir\"; expected `list`"),
    ("GET /v1/executions?limit=ten", "", "`limit` must be a non-negative whole number, not the string \"ten\""),
    ("GET /v1/executions/a?run=1&run=2", "", "`run` is given twice"),
    ("GET /v1/cluster/plan?lost=yes", "", "`lost` must be true or false"),
    ("GET /v1/workers?limit=1", "", "unknown query parameter `limit`; this route takes none"),
];

#[tokio::test(flavor = "multi_thread")]
async fn error_messages_describe_the_request() {
    let node = Node::start().await;
    for (request, body, message) in INVALID {
        let (method, target) = request.split_once(' ').unwrap();
        let error = node.ask(Ask::new(method, target).json(body)).await.json();
        assert_eq!(error, json!({"error": {"code": "INVALID_REQUEST", "message": message}}), "{request} {body}");
    }
    node.server.stop().await.unwrap();
}

//! A start that waits for the result.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use orbit_sdk::interceptor::{BoxFuture, Call, Interceptor, NextCall, Reply};
use orbit_sdk::{Client, Error, api};
use serde_json::json;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

use crate::support::{connect, dev_node};

/// Lists the requests, and replaces the wait of a start.
struct Recorder {
    methods: Arc<Mutex<Vec<String>>>,
    wait_ms: Option<u64>,
}

impl Interceptor for Recorder {
    fn intercept_call<'a>(&'a self, mut call: Call, next: NextCall<'a>) -> BoxFuture<'a, Result<Reply, Error>> {
        self.methods.lock().unwrap().push(call.method().rsplit('/').next().unwrap().into());
        if let Some(request) = call.request_mut::<api::StartExecutionRequest>() {
            assert!(request.wait_ms.is_some() && request.execution_id.is_some());
            request.wait_ms = self.wait_ms;
        }
        next.run(call)
    }
}

#[tokio::test]
async fn only_an_absent_or_unfinished_state_needs_a_wait() {
    let node = dev_node().await;
    let client = connect(node.address()).await;
    client.deploy(include_str!("../../testdata/start-and-wait.yaml")).await.unwrap();
    let both = "StartExecution WaitExecution";
    for (wait_ms, expected) in [(Some(10_000), "StartExecution"), (Some(0), both), (None, both)] {
        let methods = Arc::new(Mutex::new(Vec::new()));
        let client = client.clone().interceptor(Recorder { methods: Arc::clone(&methods), wait_ms });
        assert_eq!(client.start("nap", json!({"n": 5})).result::<u8>().await.unwrap(), 20);
        assert_eq!(methods.lock().unwrap().join(" "), expected);
        let failure = tokio::spawn(client.start("nap", json!({"n": 0})).result::<u8>()).await.unwrap();
        assert_eq!(failure.unwrap_err().code(), Some("EXPRESSION_ERROR"));
    }
}

#[tokio::test]
async fn repeat_after_a_lost_response_does_not_create_a_short_lived_execution() {
    let node = dev_node().await;
    let source = format!("{}retention: 1s\n", include_str!("../../testdata/start-and-wait.yaml"));
    connect(node.address()).await.deploy(&source).await.unwrap();
    // This server closes each connection without an answer, once the start has arrived.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let broken = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut connection, _)) = listener.accept().await {
            let mut received = Vec::new();
            while !received.ends_with(b"nap") {
                received.push(connection.read_u8().await.unwrap());
            }
        }
    });
    let client = Client::new(format!("{broken},{}", node.address()).as_str()).unwrap();
    let error = client.start("nap", json!({"n": 5})).id("e1").result::<u8>().await.unwrap_err();
    assert_eq!(error.code(), Some("NOT_FOUND"), "{error}");

    let client = Client::new(broken.as_str()).unwrap().retry_for(Duration::ZERO);
    let error = client.start("nap", json!({"n": 5})).id("e2").result::<u8>().await.unwrap_err();
    assert!(matches!(&error, Error::Transport(text) if text.ends_with("execution e2 may have started")), "{error}");
}

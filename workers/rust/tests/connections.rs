//! Tokens, proxies and the choice of address.

use std::collections::BTreeSet;
use std::fs;
use std::future::{pending, ready};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orbit_sdk::{Client, Connection, Error, Event, Worker, api};
use serde_json::{Value, json};
use tokio::net::TcpSocket;
use tokio::sync::mpsc;
use tonic::{Response, Status};

use crate::support::{Node, connect};
use crate::worker::{echo, finish};

#[tokio::test]
async fn a_changed_token_is_tried_once() {
    let token = "0123456789abcdef".repeat(4);
    let node = Node::start(&format!("--auth-admin-token={token}")).await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let from_file = Connection::new(&node.address).token_file(file.path());
    assert!(Client::new(from_file.clone()).unwrap_err().to_string().contains("empty"));
    fs::write(&file, "expired").unwrap();
    let early = Client::new(from_file.clone()).unwrap();
    fs::write(&file, format!("{token}\n")).unwrap();
    let client = connect(from_file).await;
    fs::write(&file, "").unwrap();
    early.start("waiting", json!({})).await.unwrap();

    let tokens = |token: fn(usize, &str) -> Result<String, &'static str>, valid: String| {
        let reads = AtomicUsize::new(0);
        Connection::new(&node.address).token_fn(move || token(reads.fetch_add(1, Ordering::Relaxed), &valid))
    };
    let script = |read, valid: &str| match read {
        0 => Err("not yet"),
        1 => Ok("expired".into()),
        _ => Ok(valid.into()),
    };
    connect(tokens(script, token.clone())).await;
    finish(echo(tokens(script, token)), client.start("one", json!({}))).await.unwrap();

    let wrong = tokens(|read, _| Ok(format!("wrong-{read}")), String::new());
    let refused = Client::new(wrong.clone()).unwrap().start("one", json!({})).await;
    assert_eq!(refused.unwrap_err().code(), Some("UNAUTHENTICATED"));
    assert_eq!(echo(wrong).run_until(pending::<()>()).await.unwrap_err().code(), Some("UNAUTHENTICATED"));
}

/// The number of attempts of a request whose first gets the status of a proxy's 401 page.
async fn attempts<Q: prost::Name + Clone + 'static>(request: Q) -> usize {
    let count = AtomicUsize::new(0);
    let send = |_, _| match count.fetch_add(1, Ordering::Relaxed) {
        0 => ready(Err(Status::unauthenticated("HTTP 401"))),
        _ => ready(Ok(Response::new(()))),
    };
    let _ = Client::new("127.0.0.1:0").unwrap().call(request, send).await;
    count.into_inner()
}

#[tokio::test]
async fn a_proxy_error_is_retried_unless_that_is_unsafe() {
    assert_eq!(attempts(api::GetClusterRequest::default()).await, 2);
    assert_eq!(attempts(api::StartBatchRequest::default()).await, 1);
}

fn closed_port() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    (socket, address)
}

#[tokio::test]
async fn a_delete_fails_over_if_it_cannot_connect() {
    let (node, (_socket, down)) = (Node::start("").await, closed_port());
    connect(&node.address).await;
    let client = Client::new(format!("{down},{}", node.address)).unwrap();
    assert_eq!(client.execution("none").delete().await.unwrap_err().code(), Some("NOT_FOUND"));
    let alone = Client::new(down).unwrap().retry_for(Duration::ZERO);
    assert!(matches!(alone.execution("none").delete().await, Err(Error::Transport(_))));
}

#[tokio::test]
async fn workers_start_at_different_addresses() {
    let (node, (_socket, down)) = (Node::start("").await, closed_port());
    connect(&node.address).await;
    let addresses: Arc<str> = format!("{down},{}", node.address).into();
    let mut seen = BTreeSet::new();
    // A random choice fails this once in 2^63 runs.
    for _ in 0..64 {
        let (sender, mut connected) = mpsc::unbounded_channel();
        let worker = Worker::new(&addresses).task("test.run", "1.0.0", |input: Value, _| ready(Ok(input)));
        let worker = worker.on_event(move |event| sender.send(matches!(event, Event::Connected(_))).unwrap_or(()));
        tokio::select! {
            result = worker.run_until(pending::<()>()) => panic!("{result:?}"),
            Some(first) = connected.recv() => seen.insert(first),
        };
        if seen.len() == 2 {
            return;
        }
    }
    panic!("every worker started at the same address");
}

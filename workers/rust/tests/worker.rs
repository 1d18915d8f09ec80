//! The worker against a node.

use std::fs;
use std::future::{pending, ready};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use orbit_sdk::{Client, Connection, Error, Event, Failure, Start, Worker};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::{mpsc, oneshot};

use crate::support::{Node, connect, orbit};

pub fn echo(connection: impl Into<Connection>) -> Worker {
    Worker::new(connection).task("test.run", "1.0.0", |input: Value, _| ready(Ok(input)))
}

/// Runs the worker until the execution ends.
pub async fn finish(worker: Worker, start: Start) -> Result<Value, Error> {
    let (stop, stopped) = oneshot::channel::<()>();
    let execution = async {
        let _stop = stop;
        Ok(start.await?.result().await)
    };
    tokio::try_join!(execution, worker.run_until(stopped)).unwrap().0
}

#[tokio::test]
async fn invalid_settings_are_explained() {
    let address = || Connection::new("127.0.0.1:0");
    let notes = tempfile::NamedTempFile::new().unwrap();
    fs::write(&notes, "not a session").unwrap();
    for (worker, text) in [
        (Worker::new(address()), "no tasks"),
        (echo(""), "host:port"),
        (echo("http://127.0.0.1:0"), "host:port"),
        (echo(address()).slots(0), "from 1 to 10000"),
        (echo(address()).slots(1 << 31), "from 1 to 10000"),
        (echo(address()).session_file(notes.path()), "a session id"),
        (echo(address().token("a\nb")), "one line"),
        (echo(address().ca_pem("ca.pem")), "no PEM certificate"),
        (echo(address().identity_pem("", "")), "invalid TLS settings"),
    ] {
        let error = worker.run_until(ready(())).await.unwrap_err().to_string();
        assert!(error.contains(text), "{error}");
    }
    assert!(!format!("{:?}", address().token("secret")).contains("secret"));
}

#[tokio::test]
async fn trace_context_and_hooks_work_while_a_handler_blocks_the_runtime() {
    let trace = "00-11111111111111111111111111111111-2222222222222222-01";
    let node = Node::start("").await;
    let (events, seen) = std::sync::mpsc::channel();
    let blocked = Arc::new(OnceLock::new());
    let release = Arc::clone(&blocked);
    let worker = Worker::new(&node.address)
        .slots(1)
        .task("test.run", "1.0.0", move |_: Value, context| {
            blocked.wait();
            ready(Ok(context.task().traceparent.clone()))
        })
        .on_event(move |event| match event {
            Event::Blocked(_) => release.set(()).unwrap(),
            Event::Connected(address) => events.send(address.to_owned()).unwrap(),
            Event::Slots { busy, total, .. } => events.send(format!("{busy}/{total}")).unwrap(),
            Event::TaskFinished { task, failure: None, .. } => events.send(task.name.clone()).unwrap(),
            _ => {}
        });
    let start = connect(&node.address).await.start("one", json!({})).traceparent(trace);
    assert_eq!(finish(worker, start).await.unwrap(), trace);
    let seen: Vec<_> = seen.try_iter().collect();
    for event in [&node.address, "1/1", "0/1", "test.run"] {
        assert!(seen.iter().any(|seen| seen == event), "{event} is not in {seen:?}");
    }
}

#[tokio::test]
async fn an_unusable_error_code_still_fails_the_task() {
    let node = Node::start("").await;
    let fail = |_: Value, _| ready(Err::<(), _>(Failure::new("ValueError", "€".repeat(20_000)).non_retryable()));
    let worker = Worker::new(&node.address).task("test.run", "1.0.0", fail);
    let result = finish(worker, connect(&node.address).await.start("one", json!({}))).await;
    let Err(Error::Execution { code, details, .. }) = result else { panic!("{result:?}") };
    assert_eq!(code, "TASK_FAILED");
    assert!(details.to_string().contains("ValueError"), "{details}");
}

#[tokio::test]
async fn dropping_the_worker_returns_its_task_with_the_same_attempt() {
    let node = Node::start("").await;
    let client = connect(&node.address).await;
    let start = || client.start("one", json!({})).id("e-1");
    start().await.unwrap();
    let (sender, mut started) = mpsc::unbounded_channel();
    let stuck = Worker::new(&node.address).grace(Duration::ZERO).task("test.run", "1.0.0", move |_: Value, context| {
        sender.send(context).unwrap();
        pending::<Result<(), Failure>>()
    });
    let context = tokio::select! {
        result = stuck.run_until(pending::<()>()) => panic!("{result:?}"),
        Some(context) = started.recv() => context,
    };
    context.cancelled().await;
    let next = Worker::new(&node.address)
        .task("test.run", "1.0.0", |_: Value, context| ready(Ok((context.task().attempt, context.task().redelivery))));
    assert_eq!(finish(next, start()).await.unwrap(), json!([1, true]));
}

#[tokio::test]
async fn tls_works_with_a_token_and_with_a_client_certificate() {
    let (directory, token) = (TempDir::new().unwrap(), "0123456789abcdef".repeat(4));
    for name in [".", "other"] {
        assert!(orbit(&directory).args(["tls", "dev", name, "--client=ops"]).output().await.unwrap().status.success());
    }
    fs::write(directory.path().join("callers.toml"), "[[admin]]\nid = 'ops'\nclient_cert = 'ops'\n").unwrap();
    let [ca, other_ca, certificate, key] =
        ["ca.pem", "other/ca.pem", "ops.pem", "ops-key.pem"].map(|name| fs::read(directory.path().join(name)).unwrap());
    let flags = format!(
        "--tls-cert=node.pem --tls-key=node-key.pem --tls-ca=ca.pem \
         --auth-client-ca=ca.pem --auth-callers-file=callers.toml --auth-worker-token={token}"
    );
    let node = Node::start_in(directory, &flags).await;
    let tls = || Connection::new(&node.address).ca_pem(&ca);
    let client = connect(tls().identity_pem(certificate, key)).await;

    let refused = echo(tls().token("wrong")).run_until(pending::<()>()).await;
    assert_eq!(refused.unwrap_err().code(), Some("UNAUTHENTICATED"));

    let large = json!({"n": (1_u64 << 53) + 1});
    assert_eq!(finish(echo(tls().token(token + "\n")), client.start("one", &large)).await.unwrap(), large);

    let untrusting = Client::new(tls().ca_pem(other_ca)).unwrap().retry_for(Duration::ZERO);
    assert!(matches!(untrusting.start("one", json!({})).await, Err(Error::Transport(_))));
}

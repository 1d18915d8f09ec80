//! Keyed signals, deferred completion and the stream.

use std::future::ready;
use std::time::Duration;

use orbit_sdk::testing::TestTask;
use orbit_sdk::{Context, Error, Failure, StreamOptions, Update, Worker};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

use crate::support::{connect, dev_node};

const KEYED: &str = r#"
name: keyed
version: 1.0.0
signals: {paid: {}}
steps: [{id: paid, await: {signal: paid, key: "${input.key}"}}]
result: "${steps.paid.output}"
"#;

#[tokio::test]
async fn an_early_keyed_signal_is_kept_and_deduplicated() {
    let node = dev_node().await;
    let client = node.client().unwrap();
    client.deploy(KEYED).await.unwrap();
    let signal = || client.signal_by_key("keyed", "paid", 7, 500).dedup_id("d");
    assert_eq!(signal().ttl(Duration::ZERO).await.unwrap_err().code(), Some("INVALID_REQUEST"));
    assert_eq!(signal().await.unwrap().state, "kept");
    assert!(signal().await.unwrap().duplicate);
    assert_eq!(client.start("keyed", json!({"key": 7})).await.unwrap().result::<u32>().await.unwrap(), 500);
}

#[tokio::test]
async fn deferred_tasks_free_their_slot_and_end_by_token() {
    let mut node = dev_node().await;
    let client = connect(node.address()).await;
    let (vendor, mut tokens) = mpsc::unbounded_channel();
    node.run(Worker::new(node.address()).slots(1).task("test.run", "1.0.0", move |_: Value, context: Context| {
        let vendor = vendor.clone();
        async move {
            vendor.send(context.completion_token().await?)?;
            context.defer()
        }
    }));
    let (paid, first) = (client.start("one", json!({})).await.unwrap(), tokens.recv().await.unwrap());
    let (refused, second) = (client.start("one", json!({})).await.unwrap(), tokens.recv().await.unwrap());

    assert!(client.complete_deferred(&first, 5).await.unwrap().accepted);
    assert_eq!(client.complete_deferred(&first, 6).await.unwrap().reason.as_deref(), Some("already used"));
    assert_eq!(paid.result::<u8>().await.unwrap(), 5);
    let failure = Failure::new("REFUSED", "no").non_retryable().details(1);
    assert!(client.fail_deferred(&second, failure).await.unwrap().accepted);
    let result = refused.result::<()>().await;
    assert!(matches!(result, Err(Error::Execution { code, details, .. }) if code == "REFUSED" && details == 1));
    assert_eq!(client.complete_deferred("wrong", 5).await.unwrap_err().code(), Some("NOT_FOUND"));
}

#[tokio::test]
async fn deferring_needs_a_token() {
    let task = TestTask::default();
    let failure = task.run(|(): (), context| ready(context.defer()), ()).await.unwrap_err();
    assert_eq!((failure.code.as_str(), failure.retryable, task.is_deferred()), ("NO_COMPLETION_TOKEN", false, false));
    let handler = |(): (), context: Context| async move {
        assert_eq!(context.completion_token().await?, "test");
        context.defer().map(|()| f64::NAN)
    };
    assert_eq!(task.run(handler, ()).await, Ok(Value::Null));
    assert!(task.is_deferred());
}

#[tokio::test]
async fn a_stream_resumes_at_another_address() {
    let mut node = dev_node().await;
    node.run(Worker::new(node.address()).task("test.run", "1.0.0", |_: Value, context: Context| async move {
        context.heartbeat_with(50)?;
        context.cancelled().await;
        Ok(())
    }));
    let execution = connect(node.address()).await.start("one", json!({})).await.unwrap();
    let (listener, target) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), node.address().to_owned());
    let addresses = format!("{},{target}", listener.local_addr().unwrap());
    let relay = tokio::spawn(async move {
        let (mut client, mut node) = (listener.accept().await?.0, TcpStream::connect(target).await?);
        tokio::io::copy_bidirectional(&mut client, &mut node).await
    });
    let client = connect(addresses).await;

    let (mut updates, mut events) = (client.execution(execution.id()).stream(), Vec::new());
    while let Some(update) = updates.try_next().await.unwrap() {
        match update {
            Update::Event { event, .. } => events.push(event),
            Update::Heartbeat { unit, details, .. } if !relay.is_finished() => {
                assert_eq!((unit.as_str(), details), ("work", json!(50)));
                relay.abort();
                execution.cancel("").await.unwrap();
            }
            _ => {}
        }
    }
    assert_eq!(events, execution.history(None).into_vec().await.unwrap());

    let last = StreamOptions::default().start_at(1, events.len().try_into().unwrap());
    let tail = execution.stream_with(last).into_vec().await.unwrap();
    assert!(matches!(&tail[..], [Update::Event { .. }, Update::End { status, .. }] if status == "CANCELLED"));
    assert_eq!(client.execution("none").stream().try_next().await.unwrap_err().code(), Some("NOT_FOUND"));
}

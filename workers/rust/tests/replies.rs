//! Replies to signals, and redrives with a correction.

use std::future::pending;
use std::time::Duration;

use orbit_sdk::{Error, Failure, Worker};
use serde_json::{Value, json};

use crate::support::{connect, dev_node};

const SOURCE: &str = include_str!("../../testdata/replies.yaml");

#[tokio::test]
async fn a_signal_times_out_gets_its_reply_or_is_unanswered() {
    let node = dev_node().await;
    let client = connect(node.address()).await;
    client.deploy(SOURCE).await.unwrap();
    let start = |id: &str| client.start("divide", json!({"n": 100})).id(id);

    let result = start("slow").signal_and_wait::<u8>("by", 5).timeout(Duration::from_millis(200)).await;
    let Err(Error::ReplyTimeout { dedup_id, .. }) = &result else { panic!("{result:?}") };
    let execution = start("slow").signal("open", 1).await.unwrap();
    for _ in 0..2 {
        assert_eq!(execution.signal_and_wait::<u8>("by", 5).dedup_id(dedup_id).await.unwrap(), 20);
    }

    start("zero").signal("open", 1).await.unwrap();
    let result = start("zero").signal_and_wait::<u8>("by", 0).await;
    let Err(Error::SignalUnanswered { error_code, .. }) = &result else { panic!("{result:?}") };
    assert_eq!(error_code.as_deref(), Some("EXPRESSION_ERROR"));
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_redrive_corrects_the_input_or_ends_an_attempt() {
    let mut node = dev_node().await;
    let client = connect(node.address()).await;
    client.deploy(SOURCE).await.unwrap();
    let failed = client.start("invert", json!({"n": 0})).await.unwrap();
    failed.result::<u8>().await.unwrap_err();
    failed.redrive().input(json!({"n": 4})).change_compensations().await.unwrap();
    assert_eq!(failed.result::<u8>().await.unwrap(), 25);

    let (sender, mut started) = tokio::sync::mpsc::unbounded_channel();
    let hang = move |_: Value, _| {
        sender.send(()).unwrap();
        pending::<Result<(), Failure>>()
    };
    node.run(Worker::new(node.address()).task("test.run", "1.0.0", hang));
    let hanging = client.start("one", json!({})).await.unwrap();
    started.recv().await.unwrap();
    hanging.redrive().step("work").end_attempt().resolve(7).await.unwrap();
    assert_eq!(hanging.result::<u8>().await.unwrap(), 7);
    node.stop().await.unwrap();
}

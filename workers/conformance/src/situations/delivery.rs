//! Receiving tasks.

use std::time::Duration;

use orbit_wire::worker::Task;
use serde_json::json;
use tokio::time::Instant;

use super::{TRIALS, Verdict};
use crate::fixture::{ExpectedFailure, Fixture, ensure};

const RECEIPT_LIMIT: Duration = Duration::from_secs(2);

pub(super) async fn receipt(kit: &mut Fixture) -> Verdict {
    kit.slots = TRIALS + 1;
    kit.start().await?;
    let blocker = kit.occupy("block").await?;
    let mut delays = Vec::new();
    for trial in 0..TRIALS {
        let sent = Instant::now();
        let task = kit.dispatch("echo", &json!(trial)).await?;
        let delay = sent.elapsed();
        if delay <= kit.scaled(RECEIPT_LIMIT) {
            kit.finish(&blocker).await?;
            kit.expect_output(&task, &json!(trial)).await?;
            return Ok(format!("sent the receipt within {delay:.1?}"));
        }
        delays.push(delay);
    }
    Err(format!("receipts took {delays:.1?}"))
}

/// Checks that the worker offers exactly its free slots. This script waits for the offers, and `Cluster` rejects any
/// message that offers too many.
pub(super) async fn slots(kit: &mut Fixture) -> Verdict {
    kit.slots = 2;
    kit.start().await?;
    let first = kit.occupy("sleep").await?;
    kit.reconnect(&[&first]).await?;
    let second = kit.occupy("sleep").await?;
    kit.reconnect(&[&first, &second]).await?;
    kit.await_heartbeats(2).await?;
    kit.release(&first)?;
    kit.await_result(&first).await?;
    kit.reconnect(&[&first, &second]).await?;
    kit.await_free_slots(1).await?;
    kit.finish(&first).await?;
    kit.finish(&second).await?;
    kit.expect_idle().await?;
    Ok("offered 2, 1, 0 and 1 of its 2 slots on four streams".to_owned())
}

pub(super) async fn duplicate_token(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let task = kit.occupy("sleep").await?;
    kit.deliver(&task).await?;
    kit.await_heartbeats(2).await?;
    kit.release(&task)?;
    kit.await_result(&task).await?;
    kit.deliver(&task).await?;
    kit.await_free_slots(kit.slots).await?;
    kit.await_heartbeats(2).await?;
    kit.finish(&task).await?;
    kit.expect_idle().await?;
    Ok("sent three receipts, ran the task once and returned all slots".to_owned())
}

pub(super) async fn unknown_task(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    for (name, version) in [("missing", "1.0.0"), ("echo", "2.0.0")] {
        let task = Task { contract_version: version.to_owned(), ..kit.task(name, &json!({})) };
        kit.deliver(&task).await?;
        kit.expect_failure(&task, ExpectedFailure { code: "NO_HANDLER", retryable: true, unknown: false }).await?;
    }
    kit.expect_idle().await?;
    Ok("reported NO_HANDLER for missing@1.0.0 and echo@2.0.0".to_owned())
}

pub(super) async fn invalid_input(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let task = kit.dispatch("big", &json!({"bytes": "many"})).await?;
    let expected = ExpectedFailure { code: "INVALID_INPUT", retryable: false, unknown: false };
    let message = kit.expect_failure(&task, expected).await?.error_message;
    ensure(message.contains("bytes"), format!("the message {message:?} does not name the field `bytes`"))?;
    kit.expect_idle().await?;
    Ok(format!("reported INVALID_INPUT: {message:?}"))
}

pub(super) async fn large_integer(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let nested = json!({"range": [i64::MIN, i64::MAX], "text": "é 漢 🚀 \"9007199254740993\"", "other": [0.5, null]});
    for input in [json!(9_007_199_254_740_993_i64), nested, json!(null)] {
        let task = kit.dispatch("echo", &input).await?;
        kit.expect_output(&task, &input).await?;
    }
    Ok("returned 9007199254740993, a nested value and null unchanged".to_owned())
}

//! Handlers without a node.

use std::collections::BTreeMap;

use orbit_sdk::testing::TestTask;
use orbit_sdk::{Context, Failure};
use serde::Deserialize;
use serde_json::json;

#[derive(Deserialize)]
struct Input {
    mode: String,
}

#[derive(Debug)]
struct Cyclic;

impl std::fmt::Display for Cyclic {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("again")
    }
}

impl std::error::Error for Cyclic {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(self)
    }
}

struct PanicsOnDrop;

impl Drop for PanicsOnDrop {
    fn drop(&mut self) {
        panic!("dropped");
    }
}

async fn misbehave(input: Input, context: Context) -> Result<BTreeMap<Option<u8>, String>, Failure> {
    match input.mode.as_str() {
        "typed" => Err(Failure::new("REFUSED", "no money")),
        "error" => Err(std::io::Error::other("broken").into()),
        "wrapped" => Err(std::io::Error::other(Failure::new("REFUSED", "inner").non_retryable().into_error()).into()),
        "cyclic" => Err(Cyclic.into()),
        "payload" => std::panic::panic_any(PanicsOnDrop),
        "null key" => Ok([(None, String::new())].into()),
        "large" => Ok([(Some(1), "x".repeat(2 << 20))].into()),
        "details" => context.heartbeat_with("x".repeat(2 << 20)).map(|()| BTreeMap::new()),
        _ => panic!("boom"),
    }
}

#[tokio::test]
async fn failures_are_classified() {
    for (mode, text, retryable, unknown) in [
        (json!("typed"), "REFUSED: no money", true, false),
        (json!("error"), "UNHANDLED_ERROR: broken", true, true),
        (json!("wrapped"), "REFUSED: inner", false, false),
        (json!("cyclic"), "UNHANDLED_ERROR: again", true, true),
        (json!("payload"), "UNHANDLED_ERROR: panic: no message", true, true),
        (json!("panic"), "UNHANDLED_ERROR: panic: boom", true, true),
        (json!("details"), "UNHANDLED_ERROR: heartbeat details have", true, true),
        (json!("null key"), "INVALID_OUTPUT", false, true),
        (json!("large"), "OUTPUT_TOO_LARGE", false, true),
        (json!(5), "INVALID_INPUT: mode", false, false),
    ] {
        let failure = TestTask::default().run(misbehave, json!({"mode": mode})).await.unwrap_err();
        assert!(failure.to_string().starts_with(text), "{failure}");
        assert_eq!((failure.retryable, failure.unknown), (retryable, unknown), "{failure}");
    }
}

#[tokio::test]
async fn a_nested_number_that_json_would_lose_is_invalid_output() {
    #[derive(serde::Serialize)]
    enum Shape {
        Named { values: BTreeMap<u8, Vec<(Option<f64>,)>> },
    }
    let output = |n| async move |(), _| Ok(Shape::Named { values: [(1, vec![(Some(n),)])].into() });
    let task = TestTask::default();
    assert_eq!(task.run(output(1.5), ()).await, Ok(json!({"Named": {"values": {"1": [[1.5]]}}})));
    for number in [f64::NAN, f64::NEG_INFINITY] {
        assert_eq!(task.run(output(number), ()).await.unwrap_err().code, "INVALID_OUTPUT");
    }
}

#[tokio::test]
async fn a_handler_sees_its_attempt_and_checkpoint() {
    let task = TestTask::default().with(|task| task.attempt = 2).last_details(7);
    let handler = async |(), context: Context| Ok((context.task().attempt, context.last_details::<u8>()?));
    assert_eq!(task.run(handler, ()).await, Ok(json!([2, 7])));
}

#[tokio::test]
async fn a_cancelled_handler_is_polled_once_more() {
    let task = TestTask::default();
    let handler = async |(), context: Context| -> Result<(), Failure> {
        context.cancelled().await;
        context.heartbeat_with("noticed")?;
        std::future::pending().await
    };
    let (result, ()) = tokio::join!(biased; task.run(handler, ()), async { task.cancel() });
    assert_eq!(result.unwrap_err().code, "STOPPED");
    assert_eq!(task.details(), Some(json!("noticed")));
}

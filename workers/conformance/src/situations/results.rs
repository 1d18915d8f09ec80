//! Reporting results.

use std::time::Duration;

use serde_json::json;
use tokio::time::Instant;

use super::Verdict;
use crate::cluster::{Policy, Stream, TaskResult};
use crate::fixture::{ExpectedFailure, Fixture, Step, ensure, json_equals};
use crate::transcript::{describe_outcome, excerpt};

const PAYLOAD_BYTES: usize = 256 << 10;
/// The minimum pause before a resend: the required 50 ms, less an allowance for coarse timers.
const RESEND_PAUSE_MIN: Duration = Duration::from_millis(40);
const RESENDS_MAX: usize = 15;

fn small_limits() -> Policy {
    Policy { payload_bytes: PAYLOAD_BYTES, message_bytes: 2 * PAYLOAD_BYTES, ..Policy::default() }
}

fn expect_same(first: &TaskResult, again: &TaskResult) -> Step {
    let (first, again) = (&first.outcome, &again.outcome);
    ensure(first == again, format!("sent {}, but resent {}", describe_outcome(first), describe_outcome(again)))
}

pub(super) async fn lost_ack(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let logged = kit.occupy("sleep").await?;
    kit.release(&logged)?;
    kit.await_result(&logged).await?;
    let input = json!({"a": 1, "b": [true], "c": "three", "d": {"e": 5, "f": 6}});
    let task = kit.dispatch("echo", &input).await?;
    let first = kit.await_result(&task).await?;
    kit.reconnect(&[&logged, &task]).await?;
    expect_same(&first, &kit.await_result(&task).await?)?;
    kit.expect_output(&task, &input).await?;
    kit.finish(&logged).await?;
    kit.expect_idle().await?;
    Ok("listed both tokens and resent both results unchanged".to_owned())
}

pub(super) async fn retryable_ack(kit: &mut Fixture) -> Verdict {
    const CODES: [&str; 3] = ["NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN"];
    kit.start().await?;
    let task = kit.dispatch("echo", &json!("again")).await?;
    let first = kit.await_result(&task).await?;
    let mut pauses = Vec::new();
    // Allow extra rounds, because a worker that resends on a periodic timer sometimes pauses only briefly.
    for code in CODES.into_iter().cycle().take(RESENDS_MAX) {
        let (seen, rejected) = (kit.stream(|stream| stream.results.len()), Instant::now());
        kit.reject(&task, "try again", Some(code));
        let resent = |stream: &Stream| stream.results.get(seen).cloned();
        let again = kit.await_stream(&format!("the result to be resent after {code}"), resent).await?;
        expect_same(&first, &again)?;
        pauses.push(again.arrived - rejected);
        if pauses.iter().filter(|pause| **pause >= RESEND_PAUSE_MIN).count() == CODES.len() {
            kit.expect_heartbeats(1, &[&task]).await?;
            kit.accept(&task);
            kit.expect_idle().await?;
            return Ok(format!("resent the result after {pauses:.1?}"));
        }
    }
    Err(format!("resent the result without pausing: {pauses:.1?}"))
}

pub(super) async fn rejected_result(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let task = kit.dispatch("echo", &json!("late")).await?;
    kit.await_result(&task).await?;
    kit.reject(&task, "too late", None);
    kit.await_empty_heartbeat().await?;
    kit.reconnect(&[]).await?;
    kit.expect_idle().await?;
    ensure(kit.stream(|stream| stream.results_of(&task.token).count()) == 0, "resent the rejected result")?;
    Ok("stopped listing the token, and did not resend after a reconnect".to_owned())
}

pub(super) async fn large_output(kit: &mut Fixture) -> Verdict {
    kit.cluster.lock().policy = small_limits();
    kit.start().await?;
    let longest = PAYLOAD_BYTES - r#""""#.len();
    let task = kit.dispatch("big", &json!({"bytes": longest})).await?;
    kit.expect_output(&task, &json!("x".repeat(longest))).await?;
    for bytes in [longest + 1, 5 << 20] {
        let task = kit.dispatch("big", &json!({"bytes": bytes})).await?;
        kit.expect_failure(&task, ExpectedFailure { code: "OUTPUT_TOO_LARGE", retryable: false, unknown: true })
            .await?;
    }
    kit.expect_idle().await?;
    Ok(format!("sent {PAYLOAD_BYTES} bytes, and reported OUTPUT_TOO_LARGE for one byte more and for 5 MiB"))
}

pub(super) async fn split_results(kit: &mut Fixture) -> Verdict {
    const BYTES: usize = 200 << 10;
    kit.cluster.lock().policy = small_limits();
    kit.slots = 8;
    kit.start().await?;
    let mut tasks = Vec::new();
    for _ in 0..kit.slots {
        let task = kit.dispatch("big", &json!({"bytes": BYTES})).await?;
        kit.await_result(&task).await?;
        tasks.push(task);
    }
    kit.reconnect(&Vec::from_iter(&tasks)).await?;
    for task in &tasks {
        kit.expect_output(task, &json!("x".repeat(BYTES))).await?;
    }
    Ok(format!("resent {} results in {} messages", tasks.len(), kit.stream(|stream| stream.messages_with_results)))
}

pub(super) async fn invalid_output(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let task = kit.dispatch("fail", &json!({"mode": "invalid_output"})).await?;
    let expected = ExpectedFailure { code: "INVALID_OUTPUT", retryable: false, unknown: true };
    let message = kit.expect_failure(&task, expected).await?.error_message;
    kit.expect_idle().await?;
    Ok(format!("reported INVALID_OUTPUT: {:?}", excerpt(message.as_bytes())))
}

pub(super) async fn exception(kit: &mut Fixture) -> Verdict {
    const MESSAGE: &str = "deliberate exception";
    kit.slots = 1;
    kit.start().await?;
    let task = kit.dispatch("fail", &json!({"mode": "exception", "message": MESSAGE})).await?;
    let expected = ExpectedFailure { code: "UNHANDLED_ERROR", retryable: true, unknown: true };
    let message = kit.expect_failure(&task, expected).await?.error_message;
    let shown = excerpt(message.as_bytes());
    ensure(message.contains(MESSAGE), format!("the message {shown:?} does not include {MESSAGE:?}"))?;
    kit.expect_idle().await?;
    Ok(format!("reported UNHANDLED_ERROR: {shown:?}, and kept working"))
}

pub(super) async fn typed_failure(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let (code, message, details) = ("CARD_REFUSED", "the limit is 50 €", json!({"limit": 50, "cards": ["a", "b"]}));
    for (retryable, unknown) in [(false, false), (false, true), (true, false), (true, true)] {
        let input = json!({
            "mode": "failure", "code": code, "message": message,
            "retryable": retryable, "unknown": unknown, "details": details,
        });
        let task = kit.dispatch("fail", &input).await?;
        let failure = kit.expect_failure(&task, ExpectedFailure { code, retryable, unknown }).await?;
        let reported = &failure.error_message;
        ensure(reported == message, format!("reported the message {reported:?} instead of {message:?}"))?;
        let shown = excerpt(failure.details());
        ensure(
            json_equals(failure.details(), &details),
            format!("reported the details `{shown}` instead of {details}"),
        )?;
    }
    Ok("reported code, message and details with each combination of retryable and unknown".to_owned())
}

pub(super) async fn retry_after(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let code = "RATE_LIMITED";
    for delay_ms in [Some(1_500_u64), None] {
        let mut input = json!({"mode": "failure", "code": code, "message": "too many requests"});
        if let Some(delay_ms) = delay_ms {
            input["retry_after_ms"] = delay_ms.into();
        }
        let task = kit.dispatch("fail", &input).await?;
        let failure = kit.expect_failure(&task, ExpectedFailure { code, retryable: true, unknown: false }).await?;
        let (reported, expected) = (failure.retry_after_ms(), delay_ms.unwrap_or(0));
        ensure(reported == expected, format!("reported a delay of {reported} ms instead of {expected} ms"))?;
    }
    Ok("reported the delay, and none for a failure without one".to_owned())
}

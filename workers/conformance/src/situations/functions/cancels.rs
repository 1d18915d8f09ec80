//! Cancelled steps, and results that overtake the `cancel`.
//!
//! The cancelled step is always `s`. After the instruction `cancel`, the code may continue before that step has failed.
//! After `timeout` it may not, so only that shows which result is delivered.

use serde_json::{Value, json};

use super::{block, step, wait};
use crate::fixture::{Fixture, Step};
use crate::function::{Mode, STEP_CANCELLED};
use crate::situations::Verdict;

const CANCELLED: &str = "f.s@1";
/// The step whose result makes the instruction `cancel` act.
const TRIGGER: &str = "f.t@1";
const NEXT: &str = "f.next@1";

pub(super) async fn cancel(kit: &mut Fixture) -> Verdict {
    start(kit).await?;
    let steps = with_cancel(&step("task", "s", 1));
    kit.activate(&steps).await?;
    kit.expect_added(&[CANCELLED, TRIGGER]).await?;
    kit.echo(&[TRIGGER]);
    expect_cancel(kit, TRIGGER).await?;
    kit.revoke().await?;
    kit.echo(&[NEXT]);
    kit.replay(&steps).await?;
    kit.expect_return(&json!([STEP_CANCELLED, 2])).await?;

    let timer = activate_with_timeout(kit, &step("task", "s", 1), &[CANCELLED]).await?;
    kit.function(|function| {
        function.journal.succeed(&timer, "null".into());
        function.journal.succeed(CANCELLED, "1".into());
    });
    kit.expect_added(&[NEXT]).await?;
    expect_result(kit, &json!(1)).await?;
    Ok("cancelled an open task, replayed that, and delivered the output of a task that had finished".to_owned())
}

pub(super) async fn revocable(kit: &mut Fixture) -> Verdict {
    start(kit).await?;
    queued_result(kit).await.map_err(|observed| format!("with a queued result: {observed}"))?;
    recorded_result(kit).await.map_err(|observed| format!("with a result in the journal: {observed}"))?;
    overtaking_result(kit).await.map_err(|observed| format!("with a result after the cancel: {observed}"))?;
    Ok("took back a queued result, a recorded one, and one that arrived after the code had cancelled".to_owned())
}

async fn queued_result(kit: &mut Fixture) -> Step {
    kit.activate(&with_cancel(&wait("s"))).await?;
    kit.expect_added(&[CANCELLED, TRIGGER]).await?;
    finish_trigger_and_wait(kit);
    expect_cancel(kit, TRIGGER).await?;
    expect_result(kit, &json!(STEP_CANCELLED)).await
}

async fn recorded_result(kit: &mut Fixture) -> Step {
    let steps = with_cancel(&wait("s"));
    kit.activate(&steps).await?;
    kit.expect_added(&[CANCELLED, TRIGGER]).await?;
    kit.revoke().await?;
    finish_trigger_and_wait(kit);
    kit.replay(&steps).await?;
    expect_cancel(kit, TRIGGER).await?;
    expect_result(kit, &json!(STEP_CANCELLED)).await
}

/// The scope's `return` and its `cancel` are applied in two commits, so the worker receives both results.
async fn overtaking_result(kit: &mut Fixture) -> Step {
    let inner = "f.s@1.w@1";
    let timer = activate_with_timeout(kit, &block("scope", "s", &[wait("w")]), &[CANCELLED, inner]).await?;
    kit.function(|function| {
        function.mode = Mode::ApplyOne;
        function.journal.signal(inner, "1".into());
        function.journal.succeed(&timer, "null".into());
    });
    expect_cancel(kit, &timer).await?;
    kit.expect_seen("add", NEXT, Some(CANCELLED))?;
    expect_result(kit, &json!(STEP_CANCELLED)).await
}

async fn start(kit: &mut Fixture) -> Step {
    kit.function(|function| function.cancelled_step = Some(CANCELLED.to_owned()));
    kit.start().await
}

fn with_cancel(cancelled: &Value) -> [Value; 2] {
    [json!({"kind": "cancel", "step": cancelled, "steps": [step("task", "t", 0)]}), step("task", "next", 2)]
}

/// Returns the key of the sleep, whose name the worker chooses. `keys` are the other steps that it must add.
async fn activate_with_timeout(kit: &mut Fixture, cancelled: &Value, keys: &[&str]) -> Step<String> {
    kit.activate(&[json!({"kind": "timeout", "step": cancelled, "ms": 60_000}), step("task", "next", 2)]).await?;
    let added = kit.await_added(&format!("the steps {keys:?} and a sleep"), keys.len() + 1).await?;
    let others: Vec<_> = added.iter().filter(|key| !keys.contains(&key.as_str())).collect();
    let [timer] = others[..] else { return Err(format!("added {added:?} instead of {keys:?} and a sleep")) };
    kit.expect_spec(timer, "kind", "sleep")?;
    Ok(timer.clone())
}

/// Both results are in one response, so the worker has that of the wait when the code cancels it.
fn finish_trigger_and_wait(kit: &Fixture) {
    kit.function(|function| {
        function.journal.succeed(TRIGGER, "0".into());
        function.journal.signal(CANCELLED, "1".into());
    });
}

/// Checks that the code continues, and that a `cancel` has followed the result of `trigger`.
async fn expect_cancel(kit: &mut Fixture, trigger: &str) -> Step {
    kit.expect_added(&[NEXT]).await?;
    kit.expect_seen("cancel", CANCELLED, Some(trigger))
}

/// Lets the function end, and checks what the cancelled step has returned to the code.
async fn expect_result(kit: &mut Fixture, expected: &Value) -> Step {
    kit.echo(&[NEXT]);
    kit.expect_return(&json!([expected, 2])).await
}

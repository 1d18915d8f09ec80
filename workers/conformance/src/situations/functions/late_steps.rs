//! New steps at a point that the run has passed.

use serde_json::{Value, json};

use super::replay::expect_divergence;
use super::{all, step};
use crate::fixture::{Fixture, Step};
use crate::function::Mode;
use crate::situations::Verdict;

const LATE: &str = "f.n@1";

pub(super) async fn run(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    record_original(kit).await?;
    kit.function(|function| function.mode = Mode::Diverged);
    expect_divergence(kit, "an undeclared step", &code(&[step("task", "n", 3), recorded()])).await?;
    expect_divergence(kit, "a late step in place of a recorded one", &code(&[late("task", "run")])).await?;

    resume(kit, &code(&[late("task", "run"), recorded()])).await?;
    kit.expect_spec(LATE, "kind", "task")?;
    kit.echo(&[LATE, "f.b@1"]);
    kit.expect_return(&json!([[[1], [2, 3, 4]]])).await?;

    record_original(kit).await?;
    resume(kit, &code(&[late("inline", "run"), recorded()])).await?;
    kit.echo(&["f.b@1"]);
    kit.expect_return(&json!([[[1], [2, 3, 4]]])).await?;
    kit.expect_runs(&["i", "n", "i"])?;
    Ok("reported two changes, and ran a late task and a late inline step before a scheduled step".to_owned())
}

pub(super) async fn skip(kit: &mut Fixture) -> Verdict {
    let steps = code(&[late("task", "skip"), recorded(), step("task", "c", 5)]);
    kit.start().await?;
    record_original(kit).await?;
    resume(kit, &steps).await?;
    kit.expect_spec(LATE, "kind", "value")?;
    kit.expect_spec(LATE, "digest", "skipped")?;
    kit.await_until("the result of f.i@1", |kit| kit.function(|it| it.journal.result("f.i@1").is_some())).await?;
    kit.revoke().await?;
    kit.echo(&["f.b@1"]);
    kit.replay(&steps).await?;
    kit.expect_added(&["f.c@1"]).await?;
    kit.echo(&["f.c@1"]);
    kit.expect_return(&json!([[[1], [2, null, 4, 5]]])).await?;

    kit.activate(&[late("task", "skip")]).await?;
    kit.expect_added(&[LATE]).await?;
    kit.expect_spec(LATE, "kind", "task").map_err(|observed| format!("in a new execution: {observed}"))?;
    kit.echo(&[LATE]);
    kit.expect_return(&json!([3])).await?;
    Ok("skipped a step that the run had passed, replayed that, and ran the step in a new execution".to_owned())
}

/// The inline step `i` stays scheduled, so a worker could ask for its task before the replay has ended.
fn code(last: &[Value]) -> [Value; 1] {
    [all(&[vec![step("inline", "i", 1)], [&[step("task", "a", 2)], last].concat()])]
}

fn recorded() -> Value {
    step("task", "b", 4)
}

fn late(kind: &str, policy: &str) -> Value {
    json!({"kind": kind, "name": "n", "input": 3, "late": policy})
}

/// Runs a new execution without the late step until it waits for `b`, and ends its activation.
async fn record_original(kit: &mut Fixture) -> Step {
    kit.function(|function| function.withholds_tasks = true);
    kit.activate(&code(&[recorded()])).await?;
    kit.expect_added(&["f.i@1", "f.a@1"]).await?;
    kit.echo(&["f.a@1"]);
    kit.expect_added(&["f.b@1"]).await?;
    kit.revoke().await
}

/// Replays with changed code, which must add only the late step.
async fn resume(kit: &mut Fixture, steps: &[Value]) -> Step {
    kit.function(|function| {
        function.mode = Mode::ApplyAll;
        function.withholds_tasks = false;
        function.late_step = Some(LATE.to_owned());
    });
    kit.replay(steps).await?;
    kit.expect_added(&[LATE]).await
}

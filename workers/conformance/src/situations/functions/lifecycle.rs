//! The slot and the end of an activation.

use serde_json::json;

use super::{all, await_entries, step};
use crate::fixture::{Fixture, ensure, json_equals};
use crate::function::Mode;
use crate::situations::Verdict;
use crate::situations::shutdown::{expect_clean_exit, expect_unregistered};

pub(super) async fn ended(kit: &mut Fixture) -> Verdict {
    let steps = [step("inline", "a", 1), step("task", "b", 2)];
    kit.function(|function| function.withholds_tasks = true);
    kit.start_function(&steps).await?;
    kit.expect_added(&["f.a@1"]).await?;
    kit.function(|function| (function.mode, function.withholds_tasks) = (Mode::Hold, false));
    await_entries(kit).await?;
    kit.revoke().await?;
    let output = kit.function(|function| function.journal.result("f.a@1")?.payload.clone());
    let is_reported = output.is_some_and(|output| json_equals(&output, &json!(1)));
    ensure(is_reported, "did not send the unapplied `complete` as an ordinary result")?;

    kit.function(|function| function.mode = Mode::ApplyAll);
    kit.replay(&steps).await?;
    kit.expect_added(&["f.b@1"]).await?;
    kit.cancel(&kit.function(|function| function.activation.task.clone()));
    kit.expect_idle().await?;
    Ok("reported its inline step, and dropped an ended and a cancelled activation".to_owned())
}

pub(super) async fn slot(kit: &mut Fixture) -> Verdict {
    kit.slots = 1;
    let activation = kit.start_function(&[step("task", "a", 1)]).await?;
    kit.expect_added(&["f.a@1"]).await?;
    kit.expect_heartbeats(1, &[&activation]).await?;
    let task = kit.dispatch("echo", &json!(1)).await?;
    kit.expect_output(&task, &json!(1)).await?;
    kit.echo(&["f.a@1"]);
    kit.expect_return(&json!([1])).await?;
    kit.expect_idle().await?;
    Ok("ran a task in its only slot while the function waited".to_owned())
}

pub(super) async fn park(kit: &mut Fixture) -> Verdict {
    let steps = [all(&["a", "b"].map(|name| vec![step("task", name, 1)]))];
    kit.start_function(&steps).await?;
    kit.expect_added(&["f.a@1", "f.b@1"]).await?;
    kit.echo(&["f.a@1"]);
    kit.await_poll().await?;
    kit.terminate();
    kit.expect_ending("park").await?;
    expect_clean_exit(kit).await?;
    expect_unregistered(kit)?;

    kit.function(|function| function.mode = Mode::Paused);
    kit.start_function(&steps).await?;
    await_entries(kit).await?;
    kit.terminate();
    kit.expect_ending("restart").await?;
    expect_clean_exit(kit).await?;
    Ok("parked a waiting function; a second process restarted one with unapplied entries".to_owned())
}

//! Keys, inline steps and failures.

use serde_json::json;

use super::{KEYED, block, step};
use crate::fixture::{Fixture, ensure};
use crate::situations::Verdict;

pub(super) async fn keys(kit: &mut Fixture) -> Verdict {
    let keyed = json!({"kind": "task", "name": "a", "input": 4, "key": "é"});
    let scope = block("scope", "s", &[step("task", "a", 2)]);
    kit.start_function(&[step("task", "a", 1), scope, keyed, step("task", "a", 3)]).await?;
    for added in [&["f.a@1"][..], &["f.s@1.a@1", "f.s@1"], &[KEYED], &["f.a@2"]] {
        kit.expect_added(added).await?;
        kit.expect_spec(added[0], "kind", "task")?;
        kit.expect_spec(added[0], "target", "echo")?;
        kit.echo(&added[..1]);
    }
    kit.expect_spec("f.s@1", "kind", "scope")?;
    kit.expect_return(&json!([1, [2], 4, 3])).await?;
    Ok("counted a name per scope, and hashed a user's key".to_owned())
}

pub(super) async fn inline(kit: &mut Fixture) -> Verdict {
    kit.slots = 1;
    kit.function(|function| function.withholds_tasks = true);
    kit.start_function(&[step("inline", "a", 1), step("inline", "b", 2)]).await?;
    kit.expect_added(&["f.a@1"]).await?;
    kit.expect_spec("f.a@1", "kind", "inline")?;
    kit.await_heartbeats(2).await?;
    kit.expect_runs(&[]).map_err(|ran| format!("{ran} before a task arrived"))?;
    kit.function(|function| function.withholds_tasks = false);
    kit.expect_added(&["f.b@1"]).await?;
    kit.expect_return(&json!([1, 2])).await?;
    kit.expect_runs(&["a", "b"])?;
    ensure(kit.function(|it| it.journal.result("f.b@1").is_some()), "returned before it had completed f.b@1")?;
    kit.expect_idle().await?;
    Ok("ran two bodies with one slot, each after its task".to_owned())
}

pub(super) async fn failure(kit: &mut Fixture) -> Verdict {
    kit.start_function(&[block("scope", "s", &[block("repeat", "r", &[step("task", "a", 1)])])]).await?;
    let (scope, repeat, task) = ("f.s@1", "f.s@1.r@1", "f.s@1.r@1#1.a@1");
    kit.expect_added(&[scope, repeat, task]).await?;
    kit.function(|function| function.journal.fail(task, "DECLINED"));
    kit.expect_ending("fail").await?;
    for (key, expected) in [("f.s@1.r@1#1", task), (scope, repeat), ("f", scope)] {
        let cause = kit.function(|function| function.causes.remove(key)).unwrap_or_default();
        ensure(cause == expected, format!("failed {key} with the cause {cause:?} instead of {expected}"))?;
    }

    kit.activate(&[step("throw", "bug", 0)]).await?;
    let bug = kit.await_activation_failure().await?;
    ensure(bug.retryable.unwrap_or(true), "reported an exception as final")?;
    kit.replay(&[step("fail", "REFUSED", 0)]).await?;
    let entry = kit.expect_ending("fail").await?;
    ensure(entry.error_code == "REFUSED" && entry.cause.is_empty(), "did not fail with its own code, REFUSED")?;
    Ok("passed an error on through three levels, and told a failure from a bug".to_owned())
}

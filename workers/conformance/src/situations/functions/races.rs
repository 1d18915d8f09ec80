//! A race of scopes.

use serde_json::json;

use super::{block, step, wait};
use crate::fixture::Fixture;
use crate::function::is_inside;
use crate::situations::Verdict;

pub(super) async fn race(kit: &mut Fixture) -> Verdict {
    let loser = block("scope", "a", &[step("task", "x", 1), block("scope", "dropped", &[])]);
    let winner = block("scope", "b", &[wait("w")]);
    let steps = [block("race", "r", &[loser, winner]), step("task", "c", 3), step("task", "d", 4)];
    kit.start_function(&steps).await?;
    kit.expect_added(&["f.r@1", "f.r@1.a@1", "f.r@1.a@1.x@1", "f.r@1.b@1", "f.r@1.b@1.w@1"]).await?;
    kit.expect_spec("f.r@1", "kind", "race")?;
    kit.signal("f.r@1.b@1.w@1", 2);
    kit.expect_added(&["f.c@1"]).await?;

    // The loser's code would continue with this result if it still ran.
    kit.echo(&["f.r@1.a@1.x@1", "f.c@1"]);
    kit.await_added("the step f.d@1", 1).await?;
    let mut later = kit.entries().into_iter().skip_while(|entry| entry.action != "return").skip(1);
    if let Some(entry) = later.find(|entry| is_inside(&entry.step, "f.r@1")) {
        return Err(format!("sent `{} {}` after the race had ended", entry.action, entry.step));
    }
    kit.expect_runs(&["a", "b"])?;

    kit.revoke().await?;
    kit.echo(&["f.d@1"]);
    kit.replay(&steps).await?;
    kit.expect_return(&json!([{"winner": "b", "value": [2]}, 3, 4])).await?;
    Ok("continued with the winner, also in a replay, and ignored a later result of the loser".to_owned())
}

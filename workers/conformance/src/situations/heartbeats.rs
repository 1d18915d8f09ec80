//! Session heartbeats and task heartbeats.

use orbit_wire::worker::Task;
use serde_json::json;

use super::Verdict;
use crate::fixture::{ExpectedFailure, Fixture, ensure, json_equals};
use crate::transcript::excerpt;

pub(super) async fn heartbeat_tokens(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let running = kit.occupy("sleep").await?;
    let finished = kit.dispatch("echo", &json!(1)).await?;
    kit.await_result(&finished).await?;
    kit.expect_heartbeats(3, &[&running, &finished]).await?;
    kit.accept(&finished);
    kit.finish(&running).await?;
    kit.await_empty_heartbeat().await?;
    Ok("listed both tokens before their acks, and none afterwards".to_owned())
}

pub(super) async fn blocked_handler(kit: &mut Fixture) -> Verdict {
    const HEARTBEATS: usize = 10;
    kit.slots = 1;
    kit.start().await?;
    let task = kit.occupy("block").await?;
    kit.expect_heartbeats(HEARTBEATS, &[&task]).await?;
    kit.finish(&task).await?;
    Ok(format!("listed the blocked task in {HEARTBEATS} heartbeats, then reported its success"))
}

pub(super) async fn last_details(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let last = json!({"n": 5});
    let task = kit.dispatch("beat", &json!({"count": 5, "fail": true})).await?;
    let details = kit.await_result(&task).await?.details.unwrap_or_default();
    kit.expect_failure(&task, ExpectedFailure { code: "BEAT_FAILED", retryable: true, unknown: false }).await?;
    let shown = excerpt(&details);
    ensure(json_equals(&details, &last), format!("the details at the failure were `{shown}` instead of {last}"))?;

    let Task { token, input, .. } = kit.task("beat", &json!({"count": 0}));
    let retry = Task { token, input, attempt: 2, last_heartbeat_details: Some(details), ..task };
    kit.deliver(&retry).await?;
    kit.expect_output(&retry, &last).await?;
    Ok(format!("sent {last} in time, and the next attempt received it"))
}

//! Cancellation and local timeouts.

use std::time::{Duration, UNIX_EPOCH};

use orbit_wire::worker::Task;
use serde_json::Value;
use tokio::time::Instant;

use super::{TRIALS, Verdict};
use crate::cluster::unavailable;
use crate::fixture::{ExpectedFailure, Fixture, ensure};

const CANCEL_LIMIT: Duration = Duration::from_secs(1);
const STOPPED: ExpectedFailure = ExpectedFailure { code: "STOPPED", retryable: true, unknown: true };

pub(super) async fn cancel(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let unaffected = kit.occupy("sleep").await?;
    let undelivered = kit.task("echo", &Value::Null);
    kit.cancel(&undelivered);
    let mut delays = Vec::new();
    for _ in 0..TRIALS {
        let task = kit.occupy("sleep").await?;
        kit.cluster.lock().running.remove(&task.token);
        let sent = Instant::now();
        kit.cancel(&task);
        kit.await_log(&task, "cancelled").await?;
        let delay = sent.elapsed();
        kit.expect_failure(&task, STOPPED).await?;
        if delay <= kit.scaled(CANCEL_LIMIT) {
            kit.finish(&unaffected).await?;
            kit.expect_idle().await?;
            return Ok(format!("cancelled the handler within {delay:.1?} and reported STOPPED"));
        }
        delays.push(delay);
    }
    Err(format!("cancellations took {delays:.1?}"))
}

pub(super) async fn ignored_cancel(kit: &mut Fixture) -> Verdict {
    kit.slots = 1;
    kit.start().await?;
    let task = kit.occupy("block").await?;
    for _ in 0..3 {
        kit.cancel(&task);
        kit.expect_heartbeats(2, &[&task]).await?;
    }
    kit.finish(&task).await?;
    kit.expect_idle().await?;
    Ok("kept the slot and the token through three cancels, then reported the success".to_owned())
}

pub(super) async fn local_timeout(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    // Double the timeout in each trial: if the machine stalls, a short timeout can expire before the handler starts.
    for timeout_ms in (0..TRIALS).map(|trial| 1_000 << trial) {
        let deadline_ms = Some((UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() + 3_600) * 1_000);
        let task = Task { timeout_ms: Some(timeout_ms), deadline_ms, ..kit.waiting_task("sleep") };
        let sent = Instant::now();
        kit.deliver(&task).await?;
        let reported = |kit: &Fixture| kit.stream(|stream| stream.results_of(&task.token).count() > 0);
        kit.await_until("the handler to log `started`", |kit| kit.logged(&task, "started") > 0 || reported(kit))
            .await?;
        if reported(kit) {
            kit.accept(&task);
            kit.await_empty_heartbeat().await?;
            continue;
        }
        kit.cluster.lock().policy.refusal = Some(unavailable());
        kit.end_stream(unavailable());
        kit.await_log(&task, "cancelled").await?;
        let elapsed = sent.elapsed();
        let observed = format!("cancelled the handler after {elapsed:.1?} with timeout_ms {timeout_ms}");
        ensure(elapsed >= Duration::from_millis(timeout_ms * 9 / 10), &observed)?;
        kit.cluster.lock().policy.refusal = None;
        kit.await_resumption(&[&task]).await?;
        kit.expect_failure(&task, STOPPED).await?;
        return Ok(observed);
    }
    Err("ended every task with a timeout immediately".to_owned())
}

//! Connecting and reconnecting.

use std::time::Duration;

use orbit_wire::worker::NodeMessage;
use serde_json::json;
use tonic::{Code, Status};

use super::Verdict;
use crate::cluster::{Policy, status, unavailable};
use crate::fixture::{Fixture, Step, ensure};

/// Number of reconnect pauses to compare between two workers. If all pairs of pauses are alike, the workers have no
/// jitter.
const JITTER_SAMPLES: usize = 12;
const BACKOFF_SAMPLES: usize = 20;

/// The time between the hello at `index` and the next.
async fn pause(kit: &mut Fixture, index: usize) -> Step<Duration> {
    let earlier = kit.await_cluster("a connection attempt", |cluster| cluster.hellos.get(index).copied()).await?;
    kit.await_cluster("another connection attempt", |cluster| Some(*cluster.hellos.get(index + 1)? - earlier)).await
}

/// True if two pauses differ by more than scheduling noise.
fn differ(first: Duration, second: Duration) -> bool {
    first.abs_diff(second) > Duration::from_millis(15).max(first.max(second) / 50)
}

/// True if the reconnect pauses show backoff: three of the last four are clearly longer than the shortest. Fewer long
/// pauses could be caused by stalls of the machine.
fn grown(pauses: &[Duration]) -> bool {
    let shortest = pauses.iter().min().copied().unwrap_or_default();
    // Cap the threshold for a long pause, because stalls of the machine can lengthen even the shortest pause.
    let long = (2 * shortest).clamp(Duration::from_millis(400), Duration::from_millis(1500));
    pauses.iter().rev().take(4).filter(|pause| **pause >= long).count() >= 3
}

pub(super) async fn no_node(kit: &mut Fixture) -> Verdict {
    let mut other = Fixture::new(&kit.args).await.map_err(|error| format!("the kit cannot start a node: {error}"))?;
    other.output = kit.output.clone();
    for fixture in [&mut *kit, &mut other] {
        fixture.cluster.lock().connections_to_close = 1;
        fixture.cluster.lock().policy.refusal = Some(unavailable());
        fixture.spawn()?;
    }
    // Skip the first pause, which includes the warm-up of the worker's runtime.
    for index in 1..=JITTER_SAMPLES {
        let (first, second) = (pause(kit, index).await?, pause(&mut other, index).await?);
        if differ(first, second) {
            kit.cluster.lock().policy.refusal = None;
            kit.await_connection().await?;
            kit.expect_idle().await?;
            return Ok(format!("connected in the end; two processes paused for {first:.1?} and {second:.1?}"));
        }
    }
    Err(format!("no jitter: two processes made the same {JITTER_SAMPLES} pauses"))
}

pub(super) async fn hello_refused(kit: &mut Fixture) -> Verdict {
    const MESSAGE: &str = "this worker may not register";
    kit.cluster.lock().policy.refusal = Some(status(Code::PermissionDenied, "FORBIDDEN", MESSAGE));
    kit.spawn()?;
    kit.await_cluster("a hello", |cluster| cluster.hellos.first().copied()).await?;
    let exit = kit.await_exit().await?;
    ensure(exit.code().is_some_and(|code| code != 0), format!("ended with {exit}"))?;
    kit.await_until("the node's message in the worker's output", |kit| kit.output.text().contains(MESSAGE)).await?;
    Ok(format!("printed the message and ended with {exit}"))
}

/// Refuses the worker with the statuses that gRPC libraries report for a proxy's 401, 403, 404 and 500 pages.
pub(super) async fn proxy_error(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let task = kit.occupy("sleep").await?;
    for (index, code) in
        [Code::Unauthenticated, Code::PermissionDenied, Code::Unimplemented, Code::Unknown].into_iter().enumerate()
    {
        kit.cluster.lock().policy.refusal = Some(Status::new(code, "refused by a proxy"));
        let seen = kit.cluster.lock().hellos.len();
        if index == 0 {
            kit.end_stream(unavailable());
        }
        kit.await_cluster("another connection attempt", |cluster| cluster.hellos.get(seen).copied()).await?;
    }
    kit.cluster.lock().policy.refusal = None;
    kit.await_resumption(&[&task]).await?;
    kit.finish(&task).await?;
    Ok("kept its task through four refusals by a proxy".to_owned())
}

pub(super) async fn node_killed(kit: &mut Fixture) -> Verdict {
    kit.add_node().await?;
    kit.start().await?;
    let running = kit.occupy("sleep").await?;
    let finished = kit.dispatch("echo", &json!(1)).await?;
    kit.await_result(&finished).await?;
    kit.kill_node();
    kit.await_resumption(&[&running, &finished]).await?;
    kit.expect_output(&finished, &json!(1)).await?;
    kit.finish(&running).await?;
    Ok(format!("resumed {} with both tokens and reported both results", kit.session()))
}

pub(super) async fn unknown_session(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let (task, expired) = (kit.occupy("sleep").await?, kit.session());
    kit.end_stream(status(Code::NotFound, "UNKNOWN_SESSION", "the session is unknown"));
    kit.await_connection().await?;
    ensure(kit.session() != expired, format!("sent the expired {expired} again"))?;
    kit.expect_hello_tokens(&[&task])?;
    kit.reconnect(&[&task]).await?;
    kit.finish(&task).await?;
    Ok(format!("took its token from {expired} to {}", kit.session()))
}

pub(super) async fn drain(kit: &mut Fixture) -> Verdict {
    kit.add_node().await?;
    kit.start().await?;
    let task = kit.occupy("sleep").await?;
    let node = kit.stream(|stream| stream.node);
    kit.cluster.lock().draining_node = Some(node);
    kit.allow_disconnect();
    kit.send(NodeMessage { drain: true, ..NodeMessage::default() });
    kit.await_resumption(&[&task]).await?;
    kit.finish(&task).await?;
    kit.expect_idle().await?;
    Ok(format!("left node {} and reported its task to the other", node + 1))
}

pub(super) async fn silent_stream(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    let task = kit.occupy("sleep").await?;
    let silent = kit.cluster.lock().hellos.len();
    kit.cluster.lock().policy = Policy { answer_heartbeats: false, session_timeout_ms: 2_000, ..Policy::default() };
    kit.end_stream(unavailable());
    let silence = pause(kit, silent).await?;

    // Imitate an old node, which sends no limit headers and is silent even when healthy. The worker must stay connected
    // to such a node.
    kit.cluster.lock().policy.limit_headers = false;
    kit.await_cluster("a reconnect", |cluster| (!cluster.streams.last()?.policy.limit_headers).then_some(())).await?;
    kit.skip_to_newest_stream();
    kit.await_resumption(&[&task]).await?;
    kit.await_heartbeats(25).await?;
    kit.finish(&task).await?;
    Ok(format!("reconnected after {silence:.1?}, and stayed with a node that sent no limit headers"))
}

pub(super) async fn backoff(kit: &mut Fixture) -> Verdict {
    kit.cluster.lock().policy.end_after_welcome = true;
    kit.spawn()?;
    let mut pauses = Vec::new();
    for index in 0..BACKOFF_SAMPLES {
        pauses.push(pause(kit, index).await?);
        if grown(&pauses) {
            return Ok(format!("paused for {pauses:.1?}"));
        }
    }
    Err(format!("its pauses did not grow: {pauses:.1?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scheduling_noise_does_not_count_as_jitter() {
        for (first, second, expected) in [(100, 110, false), (3000, 3040, false), (100, 140, true), (3000, 2800, true)]
        {
            assert_eq!(differ(Duration::from_millis(first), Duration::from_millis(second)), expected, "{second}");
        }
    }

    #[test]
    fn backoff_detection_is_not_misled_by_stalls() {
        for (pauses, expected) in [
            ([100, 200, 400, 800, 1600], true),
            ([5000, 4000, 3000, 2000, 2000], true),
            ([3000, 100, 3000, 100, 3000], false),
            ([1000, 1010, 1000, 1020, 1000], false),
        ] {
            assert_eq!(grown(&pauses.map(Duration::from_millis)), expected, "{pauses:?}");
        }
    }
}

//! Shutdown and restart.

use std::time::Duration;

use orbit_wire::worker::Task;
use tokio::time::Instant;

use super::Verdict;
use crate::fixture::{Fixture, Step, ensure};

const SHORT_GRACE: Duration = Duration::from_secs(1);

pub(super) async fn shutdown(kit: &mut Fixture) -> Verdict {
    kit.slots = 8;
    kit.start().await?;
    let last = kit.occupy("sleep").await?;
    let mut tasks = Vec::new();
    for _ in 1..kit.slots {
        tasks.push(kit.occupy("sleep").await?);
    }
    kit.terminate();
    finish_without_slots(kit, &tasks).await?;
    kit.release(&last)?;
    kit.await_result(&last).await?;
    kit.expect_heartbeats(3, &[&last]).await?;
    ensure(kit.cluster.lock().unregistered.is_empty(), "called Unregister before the last ack")?;
    kit.finish(&last).await?;
    expect_clean_exit(kit).await?;
    expect_unregistered(kit)?;

    // Start a second worker with a task that is never released. The scripted cluster treats any result for that task as
    // a protocol violation.
    kit.grace = SHORT_GRACE;
    kit.start().await?;
    kit.occupy("sleep").await?;
    let elapsed = outlast_grace(kit).await?;
    expect_unregistered(kit)?;
    Ok(format!("finished 8 tasks and unregistered; a second process abandoned its task after {elapsed:.1?}"))
}

/// Checks that the worker stops offering slots after SIGTERM.
///
/// The kit cannot see when the worker has handled SIGTERM. It therefore finishes tasks at growing intervals, until the
/// worker does not offer the freed slot. After that, the worker must not offer any slot.
async fn finish_without_slots(kit: &mut Fixture, tasks: &[Task]) -> Step {
    let offered = |kit: &Fixture| kit.stream(|stream| stream.slots_offered);
    for (index, task) in tasks.iter().enumerate() {
        kit.await_heartbeats(2 + 5 * index).await?;
        let before = offered(kit);
        kit.finish(task).await?;
        kit.await_heartbeats(2).await?;
        if offered(kit) == before {
            for task in &tasks[index + 1..] {
                kit.finish(task).await?;
            }
            return ensure(offered(kit) == before, "offered a slot after SIGTERM");
        }
    }
    Err("kept offering slots after SIGTERM".to_owned())
}

pub(super) async fn expect_clean_exit(kit: &mut Fixture) -> Step {
    let exit = kit.await_exit().await?;
    ensure(exit.success(), format!("ended with {exit}"))
}

pub(super) fn expect_unregistered(kit: &Fixture) -> Step {
    let unregistered = std::mem::take(&mut kit.cluster.lock().unregistered);
    ensure(unregistered.contains(&kit.session()), "exited without calling Unregister for its session")
}

/// Sends SIGTERM to a worker whose task does not end, and returns the time until it exits.
async fn outlast_grace(kit: &mut Fixture) -> Step<Duration> {
    let sent = Instant::now();
    kit.terminate();
    expect_clean_exit(kit).await?;
    let (elapsed, grace) = (sent.elapsed(), kit.grace);
    ensure(elapsed >= grace * 9 / 10, format!("exited after {elapsed:.1?}, within the grace period of {grace:?}"))?;
    Ok(elapsed)
}

pub(super) async fn shutdown_offline(kit: &mut Fixture) -> Verdict {
    kit.grace = SHORT_GRACE;
    kit.start().await?;
    kit.occupy("sleep").await?;
    kit.kill_node();
    let elapsed = outlast_grace(kit).await?;
    Ok(format!("exited with 0 after {elapsed:.1?}, with a grace period of {SHORT_GRACE:?}"))
}

pub(super) async fn session_file(kit: &mut Fixture) -> Verdict {
    kit.start().await?;
    kit.occupy("sleep").await?;
    let written = |kit: &Fixture| kit.session_file().metadata().is_ok_and(|file| file.len() > 0);
    kit.await_until("ORBIT_SESSION_FILE to be written", written).await?;
    kit.kill().await;
    kit.spawn()?;
    kit.await_resumption(&[]).await?;
    kit.expect_idle().await?;
    Ok(format!("the new process resumed {} with no tokens", kit.session()))
}

//! Measures the latency of ordinary executions while many timers are due at once, and compares it with their latency
//! before the timers were due. Also measures how late another workflow's short sleeps end meanwhile.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use super::connection::{Caller, Connection};
use super::load::{STARTERS, Tally, start};
use super::report::Report;
use super::target::Target;
use super::timers::Timers;
use super::{Error, Options, Shape, documents, throughput};

/// Pause between the starts of short sleeps.
const SLEEP_INTERVAL: Duration = Duration::from_millis(100);
/// Number of timers, those with the latest due times, that must fire before the measurement ends. Each shard fires the
/// storm's timers in order of due time, so the earlier ones need no check.
const LAST_TIMERS: usize = 256;
/// Number of timers that are sampled to measure the firing delay.
const SAMPLE_SIZE: usize = 1_000;
/// Time to end the first measurement and to prepare the second.
const CHANGEOVER: Duration = Duration::from_secs(5);

pub(super) async fn measure(
    options: &Options,
    shape: Shape,
    count: u32,
    within: Duration,
    node: &Target,
) -> Result<Report, Error> {
    let timers = Timers::new(&Options { callers: STARTERS, ..options.clone() }, node).await?;
    let (mut caller, sleeper) = (Connection::open(node, 1).await?.caller(0), documents::short_sleep());
    caller.register(&sleeper).await?;
    let pause = options.warm_up + options.time + CHANGEOVER;
    let (ids, until_due) = timers.start(count, within, pause).await?;
    let due = Instant::now() + until_due;
    sleep_until(due - pause).await;
    let before = throughput::measure(options, shape, node).await?;
    if Instant::now() >= due {
        return Err(Error::TooSlow(
            "the timers were due before the first measurement ended; use fewer callers".to_owned(),
        ));
    }

    let last = ids[ids.len().saturating_sub(LAST_TIMERS)..].to_vec();
    let mut sleeps = Vec::new();
    let storm = async |tally: &Tally| {
        let drained = CancellationToken::new();
        let drain = async {
            timers.delays(last).await;
            drained.cancel();
        };
        (sleeps, ()) = tokio::join!(start_sleeps(caller, &sleeper.name, &drained, tally), drain);
    };
    let mut report = throughput::measure_between(options, shape, node, sleep_until(due), storm).await?;
    report.what += &format!(", during {count} timers within {} ms", within.as_millis());
    report.execution_before_ms = before.execution_ms;
    let step = ids.len().div_ceil(SAMPLE_SIZE);
    report.timer_late_ms = Some(timers.delays(ids.into_iter().step_by(step).collect()).await);
    report.sleep_late_ms = Some(timers.delays(sleeps).await);
    report.failures += before.failures;
    report.failed.extend(before.failed);
    report.add_failures(&timers.tally);
    Ok(report)
}

/// Starts executions at intervals until `stop`, without waiting for them. Returns their ids.
async fn start_sleeps(mut caller: Caller, workflow: &str, stop: &CancellationToken, tally: &Tally) -> Vec<String> {
    let (prefix, mut ids) = (throughput::prefix(), Vec::new());
    loop {
        let id = format!("{prefix}-{}", ids.len());
        match start(&mut caller, workflow, &id, &"{}".into(), false, tally).await {
            Ok(_) => ids.push(id),
            Err(status) => tally.failed(format!("{id} was not started: {status}")),
        }
        if stop.run_until_cancelled(sleep(SLEEP_INTERVAL)).await.is_none() {
            return ids;
        }
    }
}

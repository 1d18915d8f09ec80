//! The load generator. Each caller starts an execution, waits for it to finish, and starts the next.
//!
//! At a fixed rate, each execution has an intended start time. Latency counts from that time, so it includes any wait
//! for a free caller.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use hdrhistogram::Histogram;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use super::Options;
use super::connection::{Caller, Connection, StartError};
use super::payload::payload;
use super::readiness::Receipts;
use super::report::{Percentiles, histogram, micros};

/// Number of concurrent requests that start executions in preparation for a measurement.
pub(super) const STARTERS: u32 = 256;
/// Delay before a start is retried.
const RETRY_DELAY: Duration = Duration::from_millis(10);
/// Number of failure messages that are kept.
const FAILURE_MESSAGES_MAX: usize = 5;

/// The counters of a benchmark run. Latencies and counts cover only the measurement period. Failures cover the whole
/// run.
pub(super) struct Tally {
    measuring: AtomicBool,
    stopped: CancellationToken,
    next: AtomicU64,
    /// Completed executions of the whole run.
    all_executions: AtomicU64,
    executions: AtomicU64,
    tasks: AtomicU64,
    busy: AtomicU64,
    failures: AtomicU64,
    failure_messages: Mutex<Vec<String>>,
    times: Mutex<Histogram<u64>>,
}

impl Tally {
    pub(super) fn new() -> Self {
        Self {
            measuring: AtomicBool::new(false),
            stopped: CancellationToken::new(),
            next: AtomicU64::new(0),
            all_executions: AtomicU64::new(0),
            executions: AtomicU64::new(0),
            tasks: AtomicU64::new(0),
            busy: AtomicU64::new(0),
            failures: AtomicU64::new(0),
            failure_messages: Mutex::default(),
            times: Mutex::new(histogram()),
        }
    }

    /// Starts the measurement period.
    pub(super) fn begin(&self) {
        self.measuring.store(true, Ordering::Relaxed);
    }

    /// Ends the measurement period and stops the callers.
    pub(super) fn end(&self) {
        self.measuring.store(false, Ordering::Relaxed);
        self.stopped.cancel();
    }

    /// Records a failure.
    pub(super) fn failed(&self, why: String) {
        self.failures.fetch_add(1, Ordering::Relaxed);
        let mut failure_messages = self.failure_messages.lock().unwrap_or_else(PoisonError::into_inner);
        if failure_messages.len() < FAILURE_MESSAGES_MAX && !failure_messages.contains(&why) {
            failure_messages.push(why);
        }
    }

    /// Counts a task that the worker received.
    pub(super) fn took_task(&self) {
        if self.measuring.load(Ordering::Relaxed) {
            self.tasks.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts a start that must be retried.
    pub(super) fn was_busy(&self) {
        self.busy.fetch_add(1, Ordering::Relaxed);
    }

    fn completed(&self, took: Duration) {
        self.all_executions.fetch_add(1, Ordering::Relaxed);
        if self.measuring.load(Ordering::Relaxed) {
            self.executions.fetch_add(1, Ordering::Relaxed);
            let mut times = self.times.lock().unwrap_or_else(PoisonError::into_inner);
            times.saturating_record(micros(took));
        }
    }

    pub(super) fn all_executions(&self) -> u64 {
        self.all_executions.load(Ordering::Relaxed)
    }

    pub(super) fn executions(&self) -> u64 {
        self.executions.load(Ordering::Relaxed)
    }

    pub(super) fn tasks(&self) -> u64 {
        self.tasks.load(Ordering::Relaxed)
    }

    pub(super) fn busy(&self) -> u64 {
        self.busy.load(Ordering::Relaxed)
    }

    pub(super) fn failures(&self) -> u64 {
        self.failures.load(Ordering::Relaxed)
    }

    pub(super) fn failure_messages(&self) -> Vec<String> {
        self.failure_messages.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn times(&self) -> Percentiles {
        Percentiles::of(&self.times.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// The start times of executions.
#[derive(Clone, Copy)]
struct Pace {
    first: Instant,
    /// Starts per second. With `None`, each execution starts as soon as a caller is free.
    rate: Option<u32>,
}

impl Pace {
    /// Waits until the execution with this number is to start, and returns its intended start time.
    async fn wait(self, number: u64) -> Instant {
        let Some(rate) = self.rate else { return Instant::now() };
        let intended = self.first + Duration::from_secs(number) / rate;
        sleep_until(intended).await;
        intended
    }
}

/// Spawns the callers, which run until [`Tally::end`].
pub(super) fn call(
    connection: &Connection,
    options: &Options,
    workflow: &str,
    tally: &Arc<Tally>,
    receipts: &Arc<Receipts>,
) -> JoinSet<()> {
    let (pace, input_bytes) = (Pace { first: Instant::now(), rate: options.rate }, options.payload_bytes);
    let mut all = JoinSet::new();
    for number in 0..options.callers {
        let (caller, workflow) = (connection.caller(number), workflow.to_owned());
        let (tally, receipts) = (Arc::clone(tally), Arc::clone(receipts));
        all.spawn(async move { run_caller(caller, &workflow, input_bytes, pace, &tally, &receipts).await });
    }
    all
}

async fn run_caller(
    mut caller: Caller,
    workflow: &str,
    input_bytes: Option<u32>,
    pace: Pace,
    tally: &Tally,
    receipts: &Receipts,
) {
    loop {
        let number = tally.next.fetch_add(1, Ordering::Relaxed);
        let Some(began) = tally.stopped.run_until_cancelled(pace.wait(number)).await else { return };
        let id = receipts.id(number, tally.measuring.load(Ordering::Relaxed));
        let end = match start(&mut caller, workflow, &id, &payload(input_bytes, &id), true, tally).await {
            Ok(Some(status)) => Ok(status),
            Ok(None) => caller.end(&id).await,
            Err(status) => {
                tally.failed(format!("{id} was not started: {status}"));
                sleep(RETRY_DELAY).await;
                continue;
            }
        };
        match end {
            Ok(status) if status == "COMPLETED" => tally.completed(began.elapsed()),
            Ok(status) => tally.failed(format!("an execution ended as {status}, for example {id}")),
            Err(status) => tally.failed(format!("waiting for {id} failed: {status}")),
        }
    }
}

/// Starts an execution, retrying while the node is overloaded.
pub(super) async fn start(
    caller: &mut Caller,
    workflow: &str,
    id: &str,
    input: &Bytes,
    waits: bool,
    tally: &Tally,
) -> Result<Option<String>, Box<tonic::Status>> {
    loop {
        match caller.start(workflow, id, input.clone(), waits).await {
            Ok(status) => return Ok(status),
            Err(StartError::Busy) => tally.was_busy(),
            Err(StartError::Refused(status)) => return Err(status),
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Starts an execution for each id and input, `callers` at a time.
pub(super) async fn start_all(
    connection: &Connection,
    callers: u32,
    workflow: &str,
    starts: impl Iterator<Item = (String, Bytes)> + Send + 'static,
    tally: &Arc<Tally>,
) {
    let left = Arc::new(Mutex::new(starts));
    let mut all = JoinSet::new();
    for number in 0..callers {
        let (mut caller, workflow) = (connection.caller(number), workflow.to_owned());
        let (tally, left) = (Arc::clone(tally), Arc::clone(&left));
        all.spawn(async move {
            loop {
                let next = left.lock().unwrap_or_else(PoisonError::into_inner).next();
                let Some((id, input)) = next else { return };
                if let Err(status) = start(&mut caller, &workflow, &id, &input, false, &tally).await {
                    tally.failed(format!("{id} was not started: {status}"));
                }
            }
        });
    }
    while all.join_next().await.is_some() {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn latency_at_a_fixed_rate_counts_from_the_intended_start() {
        let pace = Pace { first: Instant::now(), rate: Some(4) };
        assert_eq!(pace.wait(2).await.elapsed(), Duration::ZERO);
        assert_eq!(pace.first.elapsed(), Duration::from_millis(500));
        sleep(Duration::from_secs(1)).await;
        assert_eq!(pace.wait(3).await.elapsed(), Duration::from_millis(750));
        assert_eq!(Pace { rate: None, ..pace }.wait(3).await.elapsed(), Duration::ZERO);
    }
}

//! Throughput and latency of complete executions.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::{JoinError, JoinSet};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout};

use super::connection::Connection;
use super::kernel::Syncs;
use super::load::{Tally, call};
use super::readiness::Receipts;
use super::report::{Counts, Report};
use super::settle::settle;
use super::target::Target;
use super::worker::{Recorder, Worker, work};
use super::{DeliveryMode, Error, Options, Shape, documents};

/// Longest wait for the next execution to finish.
const STALL_MAX: Duration = Duration::from_secs(60);
/// Timeout for the workers to register.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(30);
/// Interval between checks whether enough executions have finished.
const COUNT_INTERVAL: Duration = Duration::from_millis(10);

/// The nodes' counters at the start of a period.
pub(super) struct Span {
    began: Instant,
    applied: u64,
    written: Option<u64>,
    cpu: Option<Duration>,
    syncs: Syncs,
}

impl Span {
    pub(super) async fn begin(node: &Target) -> Result<Self, Error> {
        let syncs = Syncs::begin(&node.pids, node.data().as_deref()).await;
        let applied = node.applied().await?;
        let (written, cpu) = (node.written_bytes(), node.cpu_time());
        Ok(Self { began: Instant::now(), applied, written, cpu, syncs })
    }

    pub(super) async fn end(self, node: &Target) -> Result<(Duration, Counts), Error> {
        let took = self.began.elapsed();
        let (written, cpu) = (node.written_bytes(), node.cpu_time());
        let applied = node.applied().await?;
        let syncs = self.syncs.end().await;
        let written_bytes = written.zip(self.written).map(|(after, before)| after.saturating_sub(before));
        let cpu_time = cpu.zip(self.cpu).map(|(after, before)| after.saturating_sub(before));
        Ok((took, Counts { commits: applied.saturating_sub(self.applied), syncs, written_bytes, cpu_time }))
    }
}

pub(super) async fn measure(options: &Options, shape: Shape, node: &Target) -> Result<Report, Error> {
    let warm_up = async { sleep(options.warm_up).await };
    let period = async |tally: &Tally| {
        let Some(count) = options.executions else { return sleep(options.time).await };
        let (mut finished, mut progressed) = (0, Instant::now());
        while finished < count && tally.failures() == 0 {
            sleep(COUNT_INTERVAL).await;
            if tally.executions() > finished {
                (finished, progressed) = (tally.executions(), Instant::now());
            } else if progressed.elapsed() > STALL_MAX {
                tally.failed(format!("no execution finished for {} s", STALL_MAX.as_secs()));
            }
        }
    };
    measure_between(options, shape, node, warm_up, period).await
}

/// Runs the load, and measures from the end of `warm_up` to the end of `period`.
pub(super) async fn measure_between(
    options: &Options,
    shape: Shape,
    node: &Target,
    warm_up: impl Future<Output = ()>,
    period: impl AsyncFnOnce(&Tally),
) -> Result<Report, Error> {
    let connection = Connection::open(node, options.callers).await?.with_keys(options.variant);
    let document = documents::of_tasks(shape, options.payload_bytes.is_some());
    connection.caller(0).register(&document).await?;
    let tally = Arc::new(Tally::new());
    let receipts = Arc::new(Receipts::new(prefix()));
    let recorder = Recorder { tally: Arc::clone(&tally), receipts: Arc::clone(&receipts) };
    let nodes = node.grpc.len();
    let (registered_workers, mut registered) = watch::channel(0);
    let mut working = JoinSet::new();
    for at in 0..nodes {
        let slots = options.slots.div_ceil(u32::try_from(nodes).unwrap_or(1));
        let (connection, recorder, registered_workers) =
            (connection.clone(), recorder.clone(), registered_workers.clone());
        working.spawn(work(
            Worker { connection, at, slots, output_bytes: options.payload_bytes, recorder, registered_workers },
            options.delivery,
        ));
    }
    let ended = |ended: Option<Result<Error, JoinError>>| match ended {
        Some(Ok(error)) => error,
        Some(Err(error)) => Error::Worker(error.to_string()),
        None => Error::Worker("no worker is running".to_owned()),
    };
    tokio::select! {
        result = timeout(REGISTER_TIMEOUT, registered.wait_for(|count| *count == nodes)) => {
            if result.is_err() {
                return Err(Error::Worker("a node did not respond to the worker's hello".to_owned()));
            }
        }
        error = working.join_next() => return Err(ended(error)),
    }
    let written_before = if options.settle { settle(node).await? } else { None };
    let leaderships = node.leaderships().await;
    let mut callers = call(&connection, options, &document.name, &tally, &receipts);
    let (took, counts) = tokio::select! {
        measured = window(node, &tally, warm_up, period) => measured?,
        error = working.join_next() => return Err(ended(error)),
    };
    if drain(&mut callers).await.is_err() {
        tally.failed(format!("executions were still running, and none had ended for {} s", STALL_MAX.as_secs()));
    }
    working.abort_all();
    let mut report = Report::about(what(options, shape, nodes), node);
    report.count(tally.executions(), took, counts);
    #[allow(clippy::cast_precision_loss)] // rounding is fine in a report
    let tasks_per_s = tally.tasks() as f64 / took.as_secs_f64();
    report.tasks_per_s = Some(tasks_per_s);
    report.leader_changes = node.leaderships().await.zip(leaderships).map(|(now, then)| now.saturating_sub(then));
    if let Some(before) = written_before {
        #[allow(clippy::cast_precision_loss)] // rounding is fine in a report
        let each = |after: u64| after.saturating_sub(before) as f64 / tally.all_executions().max(1) as f64;
        report.settled_bytes_per_execution = settle(node).await?.map(each);
    }
    report.execution_ms = Some(tally.times());
    report.ready_to_worker_ms = Some(receipts.compare(&mut connection.caller(0)).await?);
    (report.busy, report.failures, report.failed) = (tally.busy(), tally.failures(), tally.failure_messages());
    Ok(report)
}

/// Warms up, measures, and stops the callers.
async fn window(
    node: &Target,
    tally: &Tally,
    warm_up: impl Future<Output = ()>,
    period: impl AsyncFnOnce(&Tally),
) -> Result<(Duration, Counts), Error> {
    warm_up.await;
    let span = Span::begin(node).await?;
    tally.begin();
    period(tally).await;
    tally.end();
    span.end(node).await
}

/// Waits for all callers to finish. Fails if none finishes within `STALL_MAX`.
async fn drain(callers: &mut JoinSet<()>) -> Result<(), Elapsed> {
    while timeout(STALL_MAX, callers.join_next()).await?.is_some() {}
    Ok(())
}

/// A unique prefix for execution ids.
pub(super) fn prefix() -> String {
    format!("bench-{}", uuid::Uuid::now_v7().simple())
}

fn what(options: &Options, shape: Shape, nodes: usize) -> String {
    let shape = match shape {
        Shape::Chain(tasks) => format!("chain of {tasks}"),
        Shape::FanOut(tasks) => format!("fan-out of {tasks}"),
    };
    let delivery = match options.delivery {
        DeliveryMode::Stream => "a stream",
        DeliveryMode::Poll => "polls",
    };
    let of = if nodes == 1 { String::new() } else { format!("{nodes} nodes, ") };
    let payload = options.payload_bytes.map(|bytes| format!(", payloads of {bytes} bytes")).unwrap_or_default();
    let rate = options.rate.map(|rate| format!(", {rate} starts per second")).unwrap_or_default();
    format!("{of}{shape}{payload}{rate}, {} callers, {} slots over {delivery}", options.callers, options.slots)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn waiting_for_slow_callers_fails_only_if_they_stop_finishing() {
        let callers = |ends: [u32; 3]| ends.into_iter().map(|thirds| sleep(STALL_MAX * thirds / 3)).collect();
        assert!(drain(&mut callers([2, 4, 6])).await.is_ok());
        assert!(drain(&mut callers([1, 2, 6])).await.is_err());
    }
}

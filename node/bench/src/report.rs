//! The results of a benchmark.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

use super::kernel::SyncCount;
use super::load::Tally;
use super::target::Target;
use super::{Prefill, Ratios};

/// Largest value that a latency histogram can record: one hour.
const TIME_US_MAX: u64 = 3_600_000_000;

/// Latency distribution in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Percentiles {
    pub count: u64,
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub max: f64,
}

/// A histogram of µs with three significant digits.
pub(super) fn histogram() -> Histogram<u64> {
    // Creating the histogram cannot fail, because its bounds are valid constants.
    Histogram::new_with_bounds(1, TIME_US_MAX, 3).unwrap_or_else(|_| unreachable!("constant bounds"))
}

/// Converts a duration to µs.
pub(super) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

impl Percentiles {
    pub(super) fn of(times: &Histogram<u64>) -> Self {
        #[allow(clippy::cast_precision_loss)] // an hour of µs is exact in a double
        let ms = |us: u64| us as f64 / 1_000.0;
        Self {
            count: times.len(),
            p50: ms(times.value_at_quantile(0.5)),
            p90: ms(times.value_at_quantile(0.9)),
            p99: ms(times.value_at_quantile(0.99)),
            max: ms(times.max()),
        }
    }
}

/// The results. Fields that do not apply to the workload are `None`.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    /// Description of the workload.
    pub what: String,
    pub time_ms: u64,
    /// Number of executions that finished during the measurement. The sleeper and timer workloads count started
    /// executions instead.
    pub executions: u64,
    pub executions_per_s: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks_per_s: Option<f64>,
    /// Latency from the start request to the response that has the final state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub execution_ms: Option<Percentiles>,
    /// For a timer storm: the execution latency before the timers were due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub execution_before_ms: Option<Percentiles>,
    /// Latency from the `StepScheduled` event until the worker received the task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_to_worker_ms: Option<Percentiles>,
    /// Delay from a timer's due time to its `TimerFired` event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timer_late_ms: Option<Percentiles>,
    /// For a timer storm: the same delay for the short sleeps of another workflow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sleep_late_ms: Option<Percentiles>,
    /// Log entries that the shards applied.
    pub commits: u64,
    pub commits_per_execution: f64,
    /// Disk syncs, as counted by the kernel.
    pub syncs: Option<u64>,
    pub syncs_per_execution: Option<f64>,
    /// The method that counted the syncs: `perf` (the node's own sync calls), `device` (flushes of its disk) or `none`.
    pub syncs_counted_by: &'static str,
    pub written_bytes_per_execution: Option<f64>,
    /// Bytes written per execution, both counted from before the warm-up until compaction has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settled_bytes_per_execution: Option<f64>,
    /// CPU time of all nodes together.
    pub cpu_ms_per_execution: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rss_empty_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rss_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rss_bytes_per_execution: Option<f64>,
    /// Number of start requests that had to be retried because of a temporary error.
    pub busy: u64,
    /// Number of shard leader changes under load, including the warm-up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader_changes: Option<u64>,
    pub failures: u64,
    /// Messages of the first failures.
    pub failed: Vec<String>,
    pub nodes: usize,
    pub server_pids: Vec<u32>,
    pub load_pid: u32,
    pub build_profile: &'static str,
    pub commit: &'static str,
    pub server_version: String,
    pub cores: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefill: Option<Prefill>,
    /// Ratios to the baseline binary in the same round.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline_ratios: Option<Ratios>,
}

impl Report {
    /// Creates a report that describes the setup and has no results yet.
    pub(super) fn about(what: String, node: &Target) -> Self {
        Self {
            what,
            nodes: node.grpc.len(),
            server_pids: node.pids.clone(),
            load_pid: std::process::id(),
            build_profile: if cfg!(debug_assertions) { "debug" } else { "release" },
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            ..Self::default()
        }
    }

    /// Sets the totals of a period and the figures per execution.
    #[allow(clippy::cast_precision_loss)] // rounding is fine in a report
    pub(super) fn count(&mut self, executions: u64, time: Duration, counts: Counts) {
        let per_execution = |count: u64| count as f64 / executions.max(1) as f64;
        self.executions = executions;
        self.time_ms = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        self.executions_per_s = executions as f64 / time.as_secs_f64().max(f64::MIN_POSITIVE);
        self.commits = counts.commits;
        self.commits_per_execution = per_execution(counts.commits);
        self.syncs = counts.syncs.syncs;
        self.syncs_counted_by = counts.syncs.by;
        self.syncs_per_execution = counts.syncs.syncs.map(per_execution);
        self.written_bytes_per_execution = counts.written_bytes.map(per_execution);
        self.cpu_ms_per_execution = counts.cpu_time.map(|time| time.as_secs_f64() * 1e3 / executions.max(1) as f64);
    }

    /// Adds the failures of work that accompanied the measurement.
    pub(super) fn add_failures(&mut self, tally: &Tally) {
        self.failures += tally.failures();
        self.failed.extend(tally.failure_messages());
    }

    /// The reason why the results are invalid, if any: failures, or no evidence of syncs.
    pub fn fault(&self) -> Option<String> {
        if self.failures > 0 {
            return Some(format!("there were {} failures, the first: {}", self.failures, self.failed.join("; ")));
        }
        match self.syncs {
            Some(0) => Some("nothing was synced to disk, so nothing was durable".to_owned()),
            None if self.server_pids.is_empty() => {
                Some("syncs were not counted; name the node's process with --server-pid".to_owned())
            }
            None => Some("syncs were not counted; that needs permission to use `perf`".to_owned()),
            Some(_) if self.executions == 0 => Some("no execution finished during the measurement".to_owned()),
            Some(_) => None,
        }
    }
}

/// The increase of the nodes' counters during a period.
#[derive(Clone, Copy, Debug)]
pub(super) struct Counts {
    pub(super) commits: u64,
    pub(super) syncs: SyncCount,
    pub(super) written_bytes: Option<u64>,
    pub(super) cpu_time: Option<Duration>,
}

//! Measures a node from outside, as its clients and workers see it.
//!
//! - [`target`]: the node or cluster under test
//! - [`local_cluster`], [`variant`]: temporary node processes and their settings
//! - [`kernel`]: kernel counters of those processes
//! - [`settle`]: the wait for flushes and compactions
//! - [`documents`], [`payload`]: the benchmark's workflows and their data
//! - [`connection`]: gRPC connections
//! - [`worker`]: a worker that completes each task immediately
//! - [`load`]: callers that start executions and wait for them
//! - [`readiness`]: the dispatch delay
//! - [`prefill`]: executions that are stored before a measurement
//! - [`throughput`], [`sleepers`], [`timers`], [`storm`]: the workloads
//! - [`report`], [`ratios`](mod@ratios): the results
//!
//! The load generator runs on one thread, to take little CPU time from the node.

use std::path::PathBuf;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use orbit_client as client;
use serde_json::Value;

mod connection;
mod documents;
mod kernel;
mod load;
mod local_cluster;
mod payload;
mod prefill;
mod ratios;
mod readiness;
mod report;
mod settle;
mod sleepers;
mod storm;
mod target;
mod throughput;
mod timers;
mod variant;
mod worker;

pub use prefill::Prefill;
pub use ratios::{Ratios, medians, ratios};
pub use report::{Percentiles, Report};
pub use variant::Variant;

/// The shape of the measured workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// This many tasks in sequence.
    Chain(u32),
    /// This many tasks in parallel.
    FanOut(u32),
}

/// Delivery of tasks to the worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryMode {
    /// All tasks arrive over one gRPC stream.
    Stream,
    /// Each slot polls for a task, and receives its next task in the response to its result.
    Poll,
}

/// The workload to measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// Throughput and latency of complete executions.
    Throughput(Shape),
    /// Memory use of this many sleeping executions.
    Sleepers(u32),
    /// Delay of `count` timers that are due within a time window.
    Timers { count: u32, within: Duration },
    /// Execution latency before and during the firing of `count` timers that are due within a time window.
    Storm { shape: Shape, count: u32, within: Duration },
}

/// A running node that the benchmark did not start.
#[derive(Clone, Debug)]
pub struct ExternalTarget {
    pub address: String,
    /// The gRPC address. If absent, the node is asked for its port.
    pub grpc_address: Option<String>,
    pub credentials: client::Credentials,
    /// The process id, if the node runs on this machine.
    pub pid: Option<u32>,
}

/// Settings of a benchmark.
#[derive(Clone, Debug)]
pub struct Options {
    pub what: Workload,
    pub variant: Variant,
    pub callers: u32,
    pub slots: u32,
    /// The size of the execution input, of each task's input and output, and of the result.
    pub payload_bytes: Option<u32>,
    pub delivery: DeliveryMode,
    pub time: Duration,
    /// If set, the measurement ends after this many executions instead of after `time`.
    pub executions: Option<u64>,
    pub warm_up: Duration,
    /// Starts per second. With `None`, the load is a closed loop.
    pub rate: Option<u32>,
    /// Also count the bytes written until compaction has ended.
    pub settle: bool,
    pub prefill: Option<Prefill>,
    /// Time allowed for starting the timer executions, if not the default.
    pub setup_time: Option<Duration>,
    /// The binary of the temporary nodes, if not the running one.
    pub binary: Option<PathBuf>,
    /// The node to measure. With `None`, temporary nodes are started.
    pub node: Option<ExternalTarget>,
    /// Number of shards of the temporary nodes, if not the default.
    pub shards: Option<u16>,
    /// Parent directory for the data of the temporary nodes.
    pub data_dir: Option<PathBuf>,
    /// The version of the running binary, with its commit in parentheses if that is known.
    pub version: &'static str,
}

/// A benchmark that could not run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Client(#[from] client::Error),
    #[error("NODE_FAILED: the node under test did not start: {0}")]
    Node(String),
    #[error("CALL_FAILED: {what}: {status}; see the node's log")]
    Call { what: &'static str, status: Box<tonic::Status> },
    #[error("CONNECTION_FAILED: cannot connect to the node's gRPC port: {0}; check --grpc-address")]
    Connection(#[from] tonic::transport::Error),
    #[error("WORKER_LOST: the benchmark worker stopped during the measurement: {0}")]
    Worker(String),
    #[error("TOO_SLOW: {0}")]
    TooSlow(String),
    #[error("SYSTEM_ERROR: {0}")]
    System(#[from] std::io::Error),
}

impl Error {
    fn call(what: &'static str) -> impl FnOnce(tonic::Status) -> Self {
        move |status| Self::Call { what, status: Box::new(status) }
    }
}

/// Runs a benchmark against a cluster of `nodes` nodes.
///
/// The future is boxed so that it is compiled in this crate, which is optimized, and not in the caller.
pub fn run(options: &Options, nodes: u16) -> LocalBoxFuture<'_, Result<Report, Error>> {
    Box::pin(start_and_measure(options, nodes))
}

async fn start_and_measure(options: &Options, nodes: u16) -> Result<Report, Error> {
    let node = target::Target::get(options, nodes).await?;
    let measured = measure(options, &node).await;
    let version = node.version().await;
    node.stop().await;
    let mut report = measured?;
    if options.variant != Variant::Plain {
        report.what += &format!(", with {}", options.variant);
    }
    report.server_version = version;
    report.commit = options.version.split(['(', ')']).nth(1).unwrap_or("unknown");
    Ok(report)
}

async fn measure(options: &Options, node: &target::Target) -> Result<Report, Error> {
    if options.variant == Variant::Limit {
        connection::Connection::open(node, 1).await?.caller(0).limit_all_tasks().await?;
    }
    let prefilled = match options.prefill {
        Some(prefill) => Some(prefill.store(node).await?),
        None => None,
    };
    let mut report = match options.what {
        Workload::Throughput(shape) => throughput::measure(options, shape, node).await,
        Workload::Sleepers(count) => sleepers::measure(options, count, node).await,
        Workload::Timers { count, within } => timers::measure(options, count, within, node).await,
        Workload::Storm { shape, count, within } => storm::measure(options, shape, count, within, node).await,
    }?;
    report.prefill = options.prefill;
    if let Some(tally) = prefilled {
        report.add_failures(&tally);
    }
    Ok(report)
}

/// A numeric field of a JSON object, or 0.
fn number(object: &Value, name: &str) -> u64 {
    object.get(name).and_then(Value::as_u64).unwrap_or_default()
}

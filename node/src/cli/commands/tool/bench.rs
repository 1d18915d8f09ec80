//! `orbit bench`: measures a node.

use std::path::PathBuf;
use std::time::Duration;

use orbit_bench::{
    self as bench, DeliveryMode, ExternalTarget, Options, Percentiles, Prefill, Ratios, Report, Shape, Workload,
};
use orbit_client::Credentials;

use crate::cli::Error;
use crate::cli::args::remote::block_on;
use crate::cli::args::values::duration;
use crate::cli::output::{Output, OutputFormat, wording};

/// Benchmark a running node, or a temporary node or cluster (one process per node).
///
/// Each caller starts an execution, waits for it to finish, then starts the next. A worker completes every task
/// immediately. Latency is measured from the start request to the response that reports the execution as finished.
/// Exits with code 1 if anything failed or nothing was synced to disk.
#[derive(Debug, clap::Args)]
pub(crate) struct Bench {
    /// Number of concurrent executions.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    callers: u32,
    /// Maximum number of concurrent tasks in the worker.
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    slots: u32,
    /// Poll for tasks instead of receiving them over a stream.
    #[arg(long)]
    poll: bool,
    /// Run this many tasks in sequence per execution; the default workload is a chain of 5.
    #[arg(long, value_name = "TASKS", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    chain: Option<u32>,
    /// Run this many tasks in parallel per execution.
    #[arg(long, value_name = "TASKS", conflicts_with = "chain")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=100_000))]
    fan_out: Option<u32>,
    /// Size of the execution input, of each task's input and output, and of the result; by default they are empty.
    #[arg(long, value_name = "BYTES", conflicts_with_all = ["sleepers", "timers"])]
    #[arg(value_parser = clap::value_parser!(u32).range(16..=2_097_152))]
    payload_bytes: Option<u32>,
    /// Measure the memory used by this many executions that sleep for an hour.
    #[arg(long, value_name = "EXECUTIONS", conflicts_with_all = ["chain", "fan_out"])]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    sleepers: Option<u32>,
    /// Measure the firing delay of this many timers; with --chain or --fan-out, also their effect on that workload.
    #[arg(long, value_name = "TIMERS", conflicts_with = "sleepers")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    timers: Option<u32>,
    /// Time window in which all timers are due; defaults to 10s.
    #[arg(long, value_parser = duration, value_name = "DURATION", requires = "timers")]
    within: Option<Duration>,
    /// Time allowed for starting the timers' executions; defaults to 1 ms for each.
    #[arg(long, value_parser = duration, value_name = "DURATION", requires = "timers")]
    setup_time: Option<Duration>,
    /// Start this many executions per second, and measure latency from each intended start.
    #[arg(long, value_name = "PER_SECOND", conflicts_with_all = ["sleepers", "timers"])]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// Store this many sleeping executions before the measurement.
    #[arg(long, value_name = "EXECUTIONS", default_value_t = 0)]
    prefill_open: u32,
    /// Store this many finished executions before the measurement.
    #[arg(long, value_name = "EXECUTIONS", default_value_t = 0)]
    prefill_finished: u32,
    /// Wait for flushes and compactions, and also report the bytes written including them.
    #[arg(long, conflicts_with_all = ["sleepers", "timers"])]
    settle: bool,
    /// Measure until this many executions have finished, instead of for a fixed time.
    #[arg(long, value_name = "COUNT", conflicts_with_all = ["time", "sleepers", "timers"])]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    executions: Option<u64>,
    /// Duration of the measurement.
    #[arg(long, default_value = "10s", value_parser = duration, value_name = "DURATION")]
    time: Duration,
    /// Warm-up time before the measurement.
    #[arg(long, default_value = "3s", value_parser = duration, value_name = "DURATION")]
    warm_up: Duration,
    /// Number of nodes to start; a comma-separated list measures and compares several cluster sizes.
    #[arg(long, value_name = "COUNT", default_value = "1", value_delimiter = ',', conflicts_with = "address")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: Vec<u16>,
    /// Number of shards in the started cluster; defaults to 16.
    #[arg(long, value_name = "COUNT", conflicts_with = "address")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=256))]
    shards: Option<u16>,
    /// Node settings to compare, separated by commas: plain, tls, limit, keys=COUNT, traces or traces=RATIO.
    #[arg(long, value_name = "VARIANT", default_value = "plain", value_delimiter = ',', conflicts_with = "address")]
    variants: Vec<bench::Variant>,
    /// Number of rounds; each round measures every cluster size once.
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=100))]
    rounds: u16,
    /// The orbit binary that runs the started nodes; defaults to this one.
    #[arg(long, value_name = "FILE", conflicts_with = "address")]
    binary: Option<PathBuf>,
    /// Another orbit binary to measure before each measurement; reports the ratios to it.
    #[arg(long, value_name = "FILE", conflicts_with = "address")]
    baseline: Option<PathBuf>,
    /// Address of a running node to measure; by default a temporary node is started.
    #[arg(long, value_name = "URL")]
    address: Option<String>,
    /// The gRPC address of that node; defaults to the same host and the port that the node reports.
    #[arg(long, value_name = "HOST:PORT", requires = "address")]
    grpc_address: Option<String>,
    /// Process id of that node, used to read kernel counters.
    #[arg(long, value_name = "PID", requires = "address")]
    server_pid: Option<u32>,
    #[command(flatten)]
    credentials: Credentials,
    /// Directory for the temporary data of started nodes; defaults to the system's temporary directory.
    #[arg(long, value_name = "DIR", conflicts_with = "address")]
    data_dir: Option<PathBuf>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Table)]
    output: OutputFormat,
}

impl Bench {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let (address, timers) = (("--address", self.address.is_some()), ("--timers", self.timers.is_some()));
        output.warn_if_ignored(("--grpc-address", self.grpc_address.is_some()), address);
        output.warn_if_ignored(("--server-pid", self.server_pid.is_some()), address);
        output.warn_if_ignored(("--within", self.within.is_some()), timers);
        output.warn_if_ignored(("--setup-time", self.setup_time.is_some()), timers);
        let mut reports = Vec::new();
        let sizes = (0..self.rounds).flat_map(|_| &self.nodes);
        for (nodes, variant) in sizes.flat_map(|nodes| self.variants.iter().map(move |variant| (nodes, variant))) {
            if let Err(error) = self.measure(&self.options(*variant), *nodes, &mut reports, output) {
                return vec![error];
            }
        }
        match (self.output, &reports[..]) {
            (OutputFormat::Table, _) if self.rounds > 1 => print_medians(&reports, self.rounds, output),
            (OutputFormat::Table, _) => {}
            (format, [report]) => output.value(format, report),
            (format, reports) => output.value(format, &reports),
        }
        reports.iter().filter_map(Report::fault).map(Error::Bench).collect()
    }

    /// Measures one configuration, after its baseline if there is one, and appends the reports.
    fn measure(
        &self,
        options: &Options,
        nodes: u16,
        reports: &mut Vec<Report>,
        output: &mut Output,
    ) -> Result<(), Error> {
        let mut baseline = None;
        if self.baseline.is_some() {
            let options = Options { binary: self.baseline.clone(), ..options.clone() };
            let mut report = block_on(bench::run(&options, nodes))??;
            report.what += ", baseline";
            self.show(&report, None, output);
            baseline = Some(report);
        }
        let mut report = block_on(bench::run(options, nodes))??;
        report.baseline_ratios = baseline.as_ref().map(|baseline| bench::ratios(&report, baseline));
        self.show(&report, reports.get(usize::from(baseline.is_some())), output);
        reports.extend(baseline.into_iter().chain([report]));
        Ok(())
    }

    fn show(&self, report: &Report, first: Option<&Report>, output: &mut Output) {
        if self.output != OutputFormat::Table {
            return;
        }
        print(report, output);
        if let Some(first) = first {
            compare(first, report, output);
        }
        if let Some(ratios) = &report.baseline_ratios {
            print_ratios("relative to baseline", ratios, output);
        }
        output.line("");
        output.flush();
    }

    fn options(&self, variant: bench::Variant) -> Options {
        let shape = self.fan_out.map(Shape::FanOut).or(self.chain.map(Shape::Chain));
        let within = self.within.unwrap_or(Duration::from_secs(10));
        let what = match (self.sleepers, self.timers, shape) {
            (Some(count), ..) => Workload::Sleepers(count),
            (None, Some(count), None) => Workload::Timers { count, within },
            (None, Some(count), Some(shape)) => Workload::Storm { shape, count, within },
            (None, None, shape) => Workload::Throughput(shape.unwrap_or(Shape::Chain(5))),
        };
        let node = self.address.clone().map(|address| ExternalTarget {
            address,
            grpc_address: self.grpc_address.clone(),
            credentials: self.credentials.clone(),
            pid: self.server_pid,
        });
        let prefill = Prefill { open: self.prefill_open, finished: self.prefill_finished };
        Options {
            what,
            variant,
            callers: self.callers,
            slots: self.slots,
            payload_bytes: self.payload_bytes,
            delivery: if self.poll { DeliveryMode::Poll } else { DeliveryMode::Stream },
            time: self.time,
            executions: self.executions,
            warm_up: self.warm_up,
            rate: self.rate,
            settle: self.settle,
            prefill: (prefill.open > 0 || prefill.finished > 0).then_some(prefill),
            setup_time: self.setup_time,
            binary: self.binary.clone(),
            node,
            shards: self.shards,
            data_dir: self.data_dir.clone(),
            version: env!("ORBIT_VERSION"),
        }
    }
}

fn print(report: &Report, output: &mut Output) {
    let mut row = |name: &str, text: String| output.line(format_args!("{name:<22}{text}"));
    row(&wording::bench_workload(), report.what.clone());
    if let Some(Prefill { open, finished }) = report.prefill {
        row("prefilled", format!("{open} open and {finished} finished executions"));
    }
    row("time", format!("{:.1} s", Duration::from_millis(report.time_ms).as_secs_f64()));
    row("executions", format!("{}, {:.1} per second", report.executions, report.executions_per_s));
    if let Some(tasks) = report.tasks_per_s {
        row("tasks", format!("{tasks:.1} per second"));
    }
    let spreads = [
        (wording::bench_latency(), &report.execution_ms),
        (wording::bench_latency_before(), &report.execution_before_ms),
        (wording::bench_dispatch_delay(), &report.ready_to_worker_ms),
        (wording::bench_timer_delay(), &report.timer_late_ms),
        ("short sleep delay".into(), &report.sleep_late_ms),
    ];
    for (name, spread) in spreads {
        if let Some(Percentiles { count, p50, p90, p99, max }) = spread {
            row(&name, format!("p50 {p50:.2} ms, p90 {p90:.2}, p99 {p99:.2}, max {max:.2} (of {count})"));
        }
    }
    row("commits", format!("{}, {:.2} per execution", report.commits, report.commits_per_execution));
    row(
        "syncs",
        match (report.syncs, report.syncs_per_execution) {
            (Some(syncs), Some(each)) => {
                format!("{syncs}, {each:.2} per execution, counted by {}", report.syncs_counted_by)
            }
            _ => "not counted".to_owned(),
        },
    );
    if let Some(bytes) = report.written_bytes_per_execution {
        row("written", format!("{bytes:.0} bytes per execution"));
    }
    if let Some(bytes) = report.settled_bytes_per_execution {
        row("written, settled", format!("{bytes:.0} bytes per execution"));
    }
    if let (Some(empty), Some(full), Some(each)) =
        (report.rss_empty_bytes, report.rss_bytes, report.rss_bytes_per_execution)
    {
        row("memory", format!("{empty} bytes empty, {full} full, {each:.0} per execution"));
    }
    if let Some(each) = report.cpu_ms_per_execution {
        row(&wording::bench_cpu(), format!("{each:.3} ms per execution"));
    }
    row(&wording::bench_overloaded(), report.busy.to_string());
    if let Some(changes) = report.leader_changes {
        row("leader changes", changes.to_string());
    }
    row("failures", report.failures.to_string());
    let nodes = match &report.server_pids[..] {
        [] => "unknown".to_owned(),
        pids => pids.iter().map(u32::to_string).collect::<Vec<_>>().join(" "),
    };
    row("processes", format!("node {nodes}, load {}, on {} cores", report.load_pid, report.cores));
    row("build", format!("{} {}, node {}", report.build_profile, report.commit, report.server_version));
}

/// Prints the ratios between a report and the first one.
fn compare(first: &Report, report: &Report, output: &mut Output) {
    let ratios = bench::ratios(report, first);
    let labels = [("executions", "executions"), ("p50", "p50"), ("cpu", &wording::bench_cpu()), ("written", "written")];
    let ratios = labels.iter().filter_map(|(name, label)| Some(format!("{label} {:.2}", ratios.get(name)?)));
    output.line(format_args!("{:<22}{}", wording::bench_ratio(), ratios.collect::<Vec<_>>().join(", ")));
}

/// Prints the median ratios to the baseline for each configuration.
fn print_medians(reports: &[Report], rounds: u16, output: &mut Output) {
    let per_round = reports.len() / usize::from(rounds);
    for (index, report) in reports[..per_round].iter().enumerate() {
        if report.baseline_ratios.is_some() {
            let ratios = reports[index..].iter().step_by(per_round).filter_map(|same| same.baseline_ratios.as_ref());
            output.line(format_args!("{:<22}{}", wording::bench_workload(), report.what));
            print_ratios("median of the ratios", &bench::medians(ratios), output);
        }
    }
}

fn print_ratios(label: &str, ratios: &Ratios, output: &mut Output) {
    let ratios: Vec<_> = ratios.iter().map(|(name, ratio)| format!("{name} {ratio:.2}")).collect();
    output.line(format_args!("{label:<22}{}", ratios.join(", ")));
}

//! Jepsen-style tests: real node processes, disks and networks under randomized faults. See `docs/chaos.md`.
//!
//! Read the modules in this order:
//!
//! - [`schedule`]: generates the faults of a run from a seed;
//! - [`nemesis`]: the faults, each with a start, a probe and a heal;
//! - [`moves`]: keeps replicas moving during the faults;
//! - [`workload`]: generates the client operations, which form the history;
//! - [`phase`] and [`run`]: apply a schedule to a [`cluster`], while [`leaders`] samples it;
//! - [`checker`], [`liveness`] and [`coverage`]: decide the verdict;
//! - [`series`]: the totals of many runs;
//! - [`planted`]: deliberate bugs that the runs must find;
//! - [`settings`] and [`error`].

#![allow(clippy::print_stdout, reason = "this is a command-line program")]

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use clap::{Args, Parser};
use orbit_cluster_tests::report::{Run, Verdict};
use serde_json::json;
use tokio::time::Instant;

use crate::error::{Error, Result};
use crate::nemesis::{Nemesis, Requirement};
use crate::planted::Planted;
use crate::schedule::{Phase, Schedule};
use crate::series::{Series, seconds};
use crate::settings::Settings;

mod checker;
mod cluster;
mod coverage;
mod error;
mod leaders;
mod liveness;
mod moves;
mod nemesis;
mod phase;
mod planted;
mod run;
mod schedule;
mod series;
mod settings;
mod workload;

/// Number of consecutive seeds that it takes to run every nemesis. A series with this many runs must have full
/// coverage.
const FULL_SERIES: usize = 10;
/// Maximum number of characters printed per reason for a verdict. The report has the full text.
const REASON_WIDTH: usize = 400;

/// Jepsen-style fault injection on real Orbit processes. Exits with 0 if all runs are valid, 1 if one is not, and 2 on
/// an error.
#[derive(Debug, Parser)]
enum Command {
    /// Lists the nemeses.
    List,
    /// Runs one seed.
    Run(One),
    /// Runs consecutive seeds for a given time.
    Many(Many),
    /// Checks that runs find the failpoints.
    Planted(Failpoints),
}

#[derive(Debug, Args)]
struct One {
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The cluster size, 3, 5 or 7. The default is 5 for an even seed, and otherwise 3, or 7 with --moves.
    #[arg(long)]
    nodes: Option<usize>,
    /// Keep replicas moving during the faults.
    #[arg(long)]
    moves: bool,
    /// The phases, such as `kill,pause+partition-one`. By default the seed generates them.
    #[arg(long, value_delimiter = ',')]
    faults: Vec<Phase>,
    /// A deliberate bug to enable in the nodes.
    #[arg(long, value_parser = Planted::named)]
    failpoint: Option<&'static Planted>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Debug, Args)]
struct Many {
    /// No run starts after this time.
    #[arg(long, default_value_t = 15)]
    minutes: u32,
    /// The number of runs at a time. Each needs about one core.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// Use five and seven nodes, and keep replicas moving during the faults.
    #[arg(long)]
    moves: bool,
    /// The first seed. The default is the one after those in the record.
    #[arg(long)]
    from: Option<u64>,
    /// An earlier record to add the runs to.
    #[arg(long)]
    record: Option<PathBuf>,
    /// The file for the new totals.
    #[arg(long)]
    figures: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Debug, Args)]
struct Failpoints {
    /// The failpoints to check. The default is all.
    #[arg(value_parser = Planted::named)]
    names: Vec<&'static Planted>,
    /// The file for the results.
    #[arg(long)]
    figures: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
}

fn main() -> ExitCode {
    let passed = match Command::parse() {
        Command::List => {
            nemesis::ALL.iter().for_each(|nemesis| println!("{:<20}{}", nemesis.name, nemesis.description));
            Ok(true)
        }
        Command::Run(arguments) => one(arguments),
        Command::Many(arguments) => many(&arguments),
        Command::Planted(arguments) => failpoints(&arguments),
    };
    match passed {
        Ok(passed) => ExitCode::from(u8::from(!passed)),
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

fn available(settings: &Settings) -> Vec<&'static Nemesis> {
    let can_run = |nemesis: &&Nemesis| {
        settings.previous_binary.is_some() || nemesis.requires != Some(Requirement::PreviousRelease)
    };
    nemesis::ALL.iter().filter(can_run).collect()
}

fn one(One { seed, nodes, moves, faults, failpoint, settings }: One) -> Result<bool> {
    let nodes = nodes.unwrap_or(Schedule::default_nodes(seed, moves));
    let phases = if faults.is_empty() { Schedule::generate(seed, nodes, &available(&settings)).phases } else { faults };
    let schedule =
        Schedule { seed, nodes, moves, phases, failpoint: failpoint.map(|planted| planted.failpoint.to_owned()) };
    Ok(execute(&schedule, &settings)?.verdict == Verdict::Valid)
}

fn many(Many { minutes, jobs, moves, from, record, figures, settings }: &Many) -> Result<bool> {
    let series = record.as_deref().map(Series::load).transpose()?.unwrap_or_default();
    let (earlier_runs, next_seed) = (series.runs.len(), AtomicU64::new(from.unwrap_or(series.next_seed())));
    let (nemeses, start, series) = (available(settings), Instant::now(), Mutex::new(series));
    let job = || -> Result<()> {
        loop {
            let seed = next_seed.fetch_add(1, Ordering::Relaxed);
            let schedule = Schedule::generate(seed, Schedule::default_nodes(seed, *moves), &nemeses);
            let schedule = Schedule { moves: *moves, ..schedule };
            let run = execute(&schedule, settings)?;
            let mut series = series.lock().unwrap_or_else(PoisonError::into_inner);
            series.add(&schedule, &run);
            figures.as_deref().map(|path| series.save(path)).transpose()?;
            if start.elapsed() >= Duration::from_mins(u64::from(*minutes)) {
                return Ok(());
            }
        }
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..*jobs).map(|_| scope.spawn(job)).collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })?;
    let series = series.into_inner().unwrap_or_else(PoisonError::into_inner);
    let passed = series.runs[earlier_runs..].iter().all(|entry| entry.verdict == Verdict::Valid);
    let verdicts: Vec<_> = series.verdicts.iter().map(|(verdict, count)| format!("{count} {verdict}")).collect();
    println!("{} runs in {} minutes: {}", series.runs.len(), series.seconds / 60, verdicts.join(", "));
    let missing = series.missing(&nemeses);
    if !missing.is_empty() {
        println!("not covered: {}", missing.join(", "));
    }
    Ok(passed && (missing.is_empty() || series.runs.len() < FULL_SERIES))
}

fn failpoints(Failpoints { names, figures, settings }: &Failpoints) -> Result<bool> {
    let selected = if names.is_empty() { planted::ALL.iter().collect() } else { names.clone() };
    let mut results = Vec::new();
    for planted in selected {
        let mut found = None;
        for seed in 1..=planted::RUNS_MAX {
            let run = execute(&planted.schedule(seed)?, settings)?;
            found = planted.symptom(&run).map(|violation| (seed, violation.invariant.clone()));
            if found.is_some() {
                break;
            }
        }
        match &found {
            Some((run, invariant)) => println!("{}: found in run {run} ({invariant})", planted.failpoint),
            None => println!("{}: NOT FOUND in {} runs", planted.failpoint, planted::RUNS_MAX),
        }
        let (run, invariant) = found.unzip();
        results.push(json!({"failpoint": planted.failpoint, "found_in_run": run, "invariant": invariant}));
    }
    if let Some(path) = figures {
        std::fs::write(path, json!({"seeds": planted::RUNS_MAX, "figures": {"failpoints": results}}).to_string())?;
    }
    Ok(results.iter().all(|result| !result["found_in_run"].is_null()))
}

/// Runs a schedule and prints its result.
fn execute(schedule: &Schedule, settings: &Settings) -> Result<Run> {
    schedule.validate(settings).map_err(Error::Harness)?;
    println!("{}", schedule.command(settings));
    let run = run::run(schedule, settings)?;
    // Lock stdout, so that the output of concurrent runs does not interleave.
    let _stdout = std::io::stdout().lock();
    println!("seed {}:", schedule.seed);
    for window in &run.faults {
        let length = seconds(window.span.end_ns - window.span.start_ns);
        println!("  {:<20}{length:>3} s  {:<15} {}", window.nemesis, window.targets.join(" "), window.probe.detail);
    }
    for reason in &run.reasons {
        println!("  {reason:.REASON_WIDTH$}");
    }
    let (operations, report) = (run.operations.len(), run::folder(schedule, settings).join("report.html"));
    println!("  {}: {operations} operations in {} s, {}", run.verdict, seconds(run.duration_ns), report.display());
    Ok(run)
}

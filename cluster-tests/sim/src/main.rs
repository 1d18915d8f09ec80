//! `orbit-sim`: runs simulations and shrinks failing ones.
#![allow(clippy::print_stdout, reason = "what it prints is what it is for")]

use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use clap::{Parser, Subcommand};
use orbit_cluster_tests::operation;
use orbit_raft::failpoint::{NAMES, named};
use orbit_sim::scale::report::{Figure, compare};
use orbit_sim::scenarios::{ALL, at_scale};
use orbit_sim::verdict::{Coverage, Outcome};
use orbit_sim::{Plan, Verdict, bank, process, run};
use serde_json::json;
use tracing_subscriber::EnvFilter;

mod bank_command;

// The system allocator would take a seventh of the run time.
use orbit_allocator as _;

type Failure = Box<dyn std::error::Error + Send + Sync>;

#[derive(Parser)]
#[command(name = "orbit-sim", about = "Whole clusters in one process, repeated exactly by a seed")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Runs one seed.
    Seed {
        /// The seed.
        seed: u64,
    },
    /// Runs the plan in a file, as `show` prints it.
    Plan {
        /// The file.
        file: PathBuf,
    },
    /// Converts recorded client operations (`operations.jsonl`) to a Jepsen history.
    Jepsen {
        /// The file.
        file: PathBuf,
    },
    /// Prints the plan of a seed or a scenario.
    Show {
        /// The seed, the name of the scenario, `bank-N` or `functions-N` for a bank seed, or `scale-N` for N nodes.
        name: String,
    },
    /// Runs many seeds.
    Many {
        /// The first seed.
        #[arg(long, default_value_t = 1)]
        from: u64,
        /// The number of seeds.
        #[arg(long, default_value_t = 100)]
        seeds: u64,
        /// Starts no more seeds after this many minutes.
        #[arg(long, default_value_t = 5)]
        minutes: u64,
        /// The number of parallel runs.
        #[arg(long, default_value_t = 2)]
        jobs: usize,
        /// Also runs all scenarios. Together with the seeds, they must cover every required situation.
        #[arg(long)]
        with_scenarios: bool,
        /// Adds further seeds while a required situation is missing, up to this many seeds in all.
        #[arg(long, default_value_t = 0)]
        seeds_max: usize,
        /// Writes the results to this file, as JSON.
        #[arg(long)]
        figures: Option<PathBuf>,
    },
    /// Runs the scenarios that reproduce known failures: all of them, or one.
    Scenarios {
        /// The name of the scenario.
        name: Option<String>,
        /// Enables a failpoint. Needs a build with the feature `planted`.
        #[arg(long)]
        failpoint: Option<String>,
        /// The number of seeds for the named scenario. The default is 1, or 20 with a failpoint.
        #[arg(long, requires = "name")]
        seeds: Option<u64>,
    },
    /// Runs seeds that judge payments as a bank sees them.
    Bank(bank_command::Arguments),
    /// Compares the peer traffic and dispatch latency of nine nodes and a larger cluster.
    Scale {
        /// The size of the larger cluster.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(9..))]
        nodes: u16,
        /// Writes the results to this file, as JSON.
        #[arg(long)]
        figures: Option<PathBuf>,
    },
    /// Checks that the scenarios or seeds detect each failpoint, and pass without failpoints. Needs a build with the
    /// feature `planted`.
    Planted {
        /// The maximum number of seeds per failpoint.
        #[arg(long, default_value_t = 20)]
        seeds: u64,
    },
    /// Shrinks the faults and load of a failing seed, and prints the smallest plan that still fails.
    Shrink {
        /// The seed, or `bank-N` or `functions-N` for a bank seed.
        seed: String,
    },
}

fn main() -> ExitCode {
    let done = match Arguments::parse().command {
        Command::Seed { seed } => one(&Plan::of(seed)),
        Command::Plan { file } => run_plan_file(&file),
        Command::Jepsen { file } => jepsen(&file).map(|()| true),
        Command::Show { name } => plan_named(&name).and_then(|plan| show(&plan)).map(|()| true),
        Command::Many { from, seeds, minutes, jobs, with_scenarios, seeds_max, figures } => {
            let time = Duration::from_secs(60 * minutes);
            let batch = Batch { time, jobs, ..Batch::of(from, seeds) };
            let verdicts = if with_scenarios { scenarios(None, None, None) } else { Ok(Vec::new()) };
            verdicts.and_then(|verdicts| many(&batch, &verdicts, seeds_max, figures.as_deref()))
        }
        Command::Scenarios { name, failpoint, seeds } => {
            scenarios(name.as_deref(), failpoint.as_deref(), seeds).map(|verdicts| all_valid(&verdicts))
        }
        Command::Bank(arguments) => bank_command::run(arguments),
        Command::Scale { nodes, figures } => scale(nodes.into(), figures.as_deref()),
        Command::Planted { seeds } => planted(seeds),
        Command::Shrink { seed } => plan_named(&seed).and_then(shrink).map(|()| true),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            println!("{error}");
            ExitCode::from(2)
        }
    }
}

fn plan_named(name: &str) -> Result<Plan, Failure> {
    let scenario = ALL.iter().find(|(known, _)| *known == name).map(|(_, plan)| plan());
    let nodes = name.strip_prefix("scale-").and_then(|nodes| nodes.parse().ok()).filter(|nodes| *nodes >= 9);
    let seed = |prefix: &str| name.strip_prefix(prefix)?.parse::<u64>().ok();
    let bank = seed("bank-").map(bank::plan).or(seed("functions-").map(bank::function_plan));
    let plan = name.parse().ok().map(Plan::of).or(scenario).or(bank).or(nodes.map(at_scale));
    plan.ok_or_else(|| format!("{name} is neither a seed nor a scenario").into())
}

fn show(plan: &Plan) -> Result<(), Failure> {
    println!("{}", serde_json::to_string_pretty(plan)?);
    Ok(())
}

fn jepsen(file: &Path) -> Result<(), Failure> {
    print!("{}", orbit_cluster_tests::jepsen::history(&operation::read(&std::fs::read_to_string(file)?)?));
    Ok(())
}

/// Runs a plan and prints the verdict. If this process was not started with seeded randomness, the plan runs in a child
/// process that is.
fn run_plan_file(file: &Path) -> Result<bool, Failure> {
    let plan: Plan = serde_json::from_slice(&std::fs::read(file)?)?;
    if std::env::var_os(process::SEED).is_none() {
        return Ok(process::command(plan.seed, file, None)?.status()?.success());
    }
    if std::fs::read_dir("/proc/self/task")?.count() > 1 {
        return Err("the process has a second thread, so the run would not be reproducible".into());
    }
    let log = tracing_subscriber::fmt().with_env_filter(EnvFilter::from_default_env()).with_writer(std::io::stderr);
    log.without_time().with_ansi(false).init();
    let dir = file.parent().unwrap_or(Path::new("."));
    let verdict = run::run(&plan, dir)?;
    println!("{}", serde_json::to_string(&verdict)?);
    Ok(verdict.outcome != Outcome::Invalid)
}

fn one(plan: &Plan) -> Result<bool, Failure> {
    let verdict = run_in_child(plan, Stdio::inherit(), None)?;
    println!("{}", serde_json::to_string_pretty(&verdict)?);
    Ok(verdict.outcome != Outcome::Invalid)
}

/// Runs a plan in a child process. If the child prints no verdict, the run counts as invalid.
fn run_in_child(plan: &Plan, log: Stdio, plant: Option<&str>) -> Result<Verdict, Failure> {
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("plan.json");
    std::fs::write(&file, serde_json::to_string(plan)?)?;
    let out = process::command(plan.seed, &file, plant)?.stderr(log).output()?;
    let last = String::from_utf8_lossy(&out.stdout).lines().last().map(ToOwned::to_owned).unwrap_or_default();
    Ok(serde_json::from_str(&last).unwrap_or_else(|_| {
        let said = String::from_utf8_lossy(&out.stderr).into_owned();
        let said = said.lines().filter(|line| line.contains("panicked") || !line.starts_with(' ')).take(12);
        let what = format!("the process ended with {}: {}", out.status, said.collect::<Vec<_>>().join(" │ "));
        Verdict::of(plan, vec![what], Coverage::default(), 0, String::new())
    }))
}

/// A batch with at least this many seeds must cover every required situation, even without the scenarios.
const FULL_COVERAGE_SEEDS: usize = 50;

/// Plans that run in parallel.
struct Batch<'a> {
    plans: Vec<Plan>,
    /// The time budget of the batch. Once it has elapsed, no further plan is started.
    time: Duration,
    jobs: usize,
    /// A failpoint to enable. The batch stops at the first plan that detects it.
    plant: Option<&'a str>,
}

impl Batch<'_> {
    /// Creates a batch with one plan for each of `seeds` consecutive seeds, starting at `from`.
    fn of(from: u64, seeds: u64) -> Self {
        Self { plans: (from..from + seeds).map(Plan::of).collect(), time: Duration::MAX, jobs: 2, plant: None }
    }

    /// Runs the plans and returns their verdicts, sorted by seed.
    #[allow(clippy::disallowed_methods, reason = "how long the machine works, not what is simulated")]
    fn run(&self) -> Result<Vec<Verdict>, Failure> {
        let Self { ref plans, time, jobs, plant } = *self;
        let began = std::time::Instant::now();
        let (next, verdicts) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
        let work = || {
            while began.elapsed() < time {
                let Some(plan) = plans.get(next.fetch_add(1, Ordering::Relaxed)) else { break };
                let verdict = run_in_child(plan, Stdio::piped(), plant)?;
                if plant.is_some() && verdict.outcome == Outcome::Invalid {
                    next.store(plans.len(), Ordering::Relaxed);
                }
                verdicts.lock().unwrap_or_else(PoisonError::into_inner).push(verdict);
            }
            Ok::<_, Failure>(())
        };
        std::thread::scope(|scope| {
            let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(work)).collect();
            workers.into_iter().try_for_each(|worker| worker.join().map_err(|_| "a thread panicked")?)
        })?;
        let mut verdicts = verdicts.into_inner().unwrap_or_else(PoisonError::into_inner);
        verdicts.sort_by_key(|verdict| verdict.seed);
        Ok(verdicts)
    }
}

/// Runs the batch, and then the following seeds until they cover every situation that the scenarios do not.
fn run_until_covered(batch: &Batch<'_>, scenarios: &[Verdict], seeds_max: usize) -> Result<Vec<Verdict>, Failure> {
    let mut verdicts = batch.run()?;
    while verdicts.len() < seeds_max && verdicts.iter().all(|verdict| verdict.outcome != Outcome::Invalid) {
        let total = scenarios.iter().chain(&verdicts).fold(Coverage::default(), |sum, verdict| sum + &verdict.coverage);
        if total.missing().is_empty() {
            break;
        }
        let Some(last_seed) = verdicts.last().map(|verdict| verdict.seed) else { break };
        let count = (seeds_max - verdicts.len()).min(batch.jobs);
        let more = Batch { jobs: batch.jobs, ..Batch::of(last_seed + 1, count as u64) };
        verdicts.extend(more.run()?);
    }
    Ok(verdicts)
}

#[allow(clippy::disallowed_methods, reason = "how long the machine works, not what is simulated")]
fn many(
    batch: &Batch<'_>,
    scenario_verdicts: &[Verdict],
    seeds_max: usize,
    figures: Option<&Path>,
) -> Result<bool, Failure> {
    let began = std::time::Instant::now();
    let verdicts = run_until_covered(batch, scenario_verdicts, seeds_max)?;
    let seconds = began.elapsed().as_secs().max(1);
    for Verdict { seed, faults, .. } in verdicts.iter().filter(|verdict| verdict.outcome == Outcome::Invalid) {
        println!("seed {seed} is invalid; run it again with: orbit-sim seed {seed}");
        faults.iter().take(5).for_each(|fault| println!("    {fault}"));
    }
    let count = |outcome| verdicts.iter().filter(|verdict| verdict.outcome == outcome).count();
    let [valid, invalid, unknown] = [Outcome::Valid, Outcome::Invalid, Outcome::Unknown].map(count);
    let simulated_s = verdicts.iter().map(|verdict| verdict.simulated_ms).sum::<u64>() / 1_000;
    let coverage = verdicts.iter().fold(Coverage::default(), |sum, verdict| sum + &verdict.coverage);
    let seeds = verdicts.len();
    println!(
        "{seeds} seeds in {seconds} s: {valid} valid, {invalid} invalid, {unknown} unknown; {simulated_s} s simulated"
    );
    println!("{}", serde_json::to_string(&coverage)?);
    let total = scenario_verdicts.iter().fold(coverage.clone(), |sum, verdict| sum + &verdict.coverage);
    let needs_full_coverage = seeds >= FULL_COVERAGE_SEEDS || !scenario_verdicts.is_empty();
    let missing = if needs_full_coverage { total.missing() } else { Vec::new() };
    if !missing.is_empty() {
        println!("these runs say little, for none of them had {}", missing.join(", or "));
    }
    // Run the first seed again to check determinism. A seed is useful only if it reproduces the same run.
    let repeated = match verdicts.first() {
        Some(first) => run_in_child(&Plan::of(first.seed), Stdio::piped(), None)? == *first,
        None => false,
    };
    if !repeated {
        println!("the first seed does not come to the same twice");
    }
    if let Some(file) = figures {
        let figures = json!({
            "valid": valid, "invalid": invalid, "unknown": unknown, "seconds": seconds, "simulated_s": simulated_s,
            "coverage": coverage,
        });
        let first = verdicts.first().map_or(0, |verdict| verdict.seed);
        let seeds = format!("{first}..{}", first + seeds as u64);
        std::fs::write(file, json!({"seeds": seeds, "figures": figures}).to_string())?;
    }
    Ok(invalid == 0 && repeated && missing.is_empty() && all_valid(scenario_verdicts))
}

fn all_valid(verdicts: &[Verdict]) -> bool {
    verdicts.iter().all(|verdict| verdict.outcome == Outcome::Valid)
}

/// A scenario gets this many seeds to detect a failpoint, because any change to the nodes shifts the timing of a race.
const FAILPOINT_SEEDS: u64 = 20;
/// The bank has no scenarios, so its failpoints get more seeds.
const BANK_FAILPOINT_SEEDS: u64 = 1_000;

fn check_failpoint(plant: Option<&str>) -> Result<(), Failure> {
    // The function worker is part of the simulator, so every build has its failpoint.
    let plant = plant.filter(|plant| *plant != bank::FUNCTION_FAILPOINT);
    if let Some(plant) = plant.filter(|plant| cfg!(not(feature = "planted")) || bugs().all(|bug| bug != *plant)) {
        return Err(format!("this build has no failpoint named {plant}").into());
    }
    Ok(())
}

fn scenarios(name: Option<&str>, plant: Option<&str>, seeds: Option<u64>) -> Result<Vec<Verdict>, Failure> {
    check_failpoint(plant)?;
    let named: Vec<_> = ALL.iter().filter(|(known, _)| name.is_none_or(|name| name == *known)).collect();
    if named.is_empty() {
        return Err(format!("there is none of this name, only {}", ALL.map(|(name, _)| name).join(", ")).into());
    }
    let (default_seeds, jobs) = if name.is_some() && plant.is_some() { (FAILPOINT_SEEDS, 1) } else { (1, 2) };
    let seeds = seeds.unwrap_or(default_seeds);
    let reseeded = |plan: Plan| (plan.seed..plan.seed + seeds).map(move |seed| Plan { seed, ..plan.clone() });
    let plans = named.iter().flat_map(|(_, plan)| reseeded(plan())).collect();
    let verdicts = Batch { plans, jobs, plant, ..Batch::of(0, 0) }.run()?;
    for Verdict { seed, outcome, faults, .. } in &verdicts {
        let name =
            named.iter().find(|(_, plan)| plan().seed == *seed).map_or(name.unwrap_or_default(), |(name, _)| name);
        println!("{name:34} seed {seed:<4} {outcome:?}");
        faults.iter().take(5).for_each(|fault| println!("    {fault}"));
    }
    Ok(verdicts)
}

fn scale(nodes: usize, file: Option<&Path>) -> Result<bool, Failure> {
    let run = |nodes| {
        let verdict = run_in_child(&at_scale(nodes), Stdio::inherit(), None)?;
        println!("{nodes} nodes: {:?} after {} s simulated", verdict.outcome, verdict.simulated_ms / 1_000);
        verdict.faults.iter().take(5).for_each(|fault| println!("    {fault}"));
        Ok::<_, Failure>((verdict.outcome == Outcome::Valid, verdict.measurement))
    };
    let ((is_small_valid, Some(small)), (is_large_valid, Some(large))) = (run(9)?, run(nodes)?) else {
        return Ok(false);
    };
    let figures = compare([&small, &large]);
    println!("\n| Figure | 9 nodes | {nodes} nodes | Ratio |\n|---|---|---|---|");
    for Figure { name, values: [small, large], misses_target } in &figures {
        let remark = if *misses_target { ", above the target" } else { "" };
        println!("| {name} | {small} | {large} | {:.2}{remark} |", large / small);
    }
    if let Some(file) = file {
        let mut values = json!({"Nodes": [9, nodes]});
        figures.iter().for_each(|figure| values[&figure.name] = json!(figure.values));
        std::fs::write(file, json!({"seeds": 1, "figures": values}).to_string())?;
    }
    Ok(is_small_valid && is_large_valid && !figures.iter().any(|figure| figure.misses_target))
}

/// The names of the failpoints that a simulation must detect. The redrive failpoint is left to the property tests.
fn bugs() -> impl Iterator<Item = &'static str> {
    let rules =
        workflow::failpoint::NAMES.map(|(name, _)| name).into_iter().filter(|name| *name != "redrive-succeeded");
    NAMES.map(|(name, _)| name).into_iter().chain(named::ALL).chain(rules)
}

/// Runs the scenarios and then random seeds with the failpoint `bug` enabled, until a run detects it.
fn find(bug: &str, seeds: u64) -> Result<Option<(String, Verdict)>, Failure> {
    let stories = Batch { plans: ALL.map(|(_, plan)| plan()).into(), plant: Some(bug), ..Batch::of(0, 0) };
    let found = |verdicts: Vec<Verdict>| verdicts.into_iter().find(|verdict| verdict.outcome == Outcome::Invalid);
    if bank::FAILPOINTS.contains(&bug) {
        let plans = (1..=BANK_FAILPOINT_SEEDS).map(bank::plan).collect();
        let verdict = found(Batch { plans, ..stories }.run()?);
        return Ok(verdict.map(|verdict| (format!("bank seed {}", verdict.seed), verdict)));
    }
    if let Some(verdict) = found(stories.run()?) {
        let name = ALL.iter().find(|(_, plan)| plan().seed == verdict.seed).map_or("", |(name, _)| name);
        return Ok(Some((format!("`{name}`"), verdict)));
    }
    let verdict = found(Batch { plant: Some(bug), ..Batch::of(1, seeds) }.run()?);
    Ok(verdict.map(|verdict| (format!("seed {}", verdict.seed), verdict)))
}

fn planted(seeds: u64) -> Result<bool, Failure> {
    if cfg!(not(feature = "planted")) {
        return Err("there is no bug in this build; make one with --features planted".into());
    }
    let (mut needed, mut bank_seeds, mut all) = (0, Vec::new(), true);
    println!("| Failpoint | Detected by | First violation |\n|---|---|---|");
    for bug in bugs() {
        let Some((by, Verdict { seed, faults, .. })) = find(bug, seeds)? else {
            println!("| `{bug}` | not detected | |");
            all = false;
            continue;
        };
        if by.starts_with("seed") {
            needed = needed.max(seed);
        } else if by.starts_with("bank") {
            bank_seeds.push(seed);
        }
        println!("| `{bug}` | {by} | {} |", faults.first().map_or_else(String::new, |fault| brief(fault)));
    }
    let plans = ALL.map(|(_, plan)| plan()).into_iter().chain((1..=needed).map(Plan::of));
    let plans = plans.chain(bank_seeds.into_iter().map(bank::plan)).collect();
    let clean = all_valid(&Batch { plans, ..Batch::of(0, 0) }.run()?);
    let is = if clean { "valid" } else { "NOT VALID" };
    let and_seeds = if needed == 0 { String::new() } else { format!(" and seeds up to {needed}") };
    println!("\nWithout failpoints, the scenarios{and_seeds} are {is}.");
    Ok(all && clean)
}

/// Shortens a violation for a table cell.
fn brief(fault: &str) -> String {
    let row = fault.split_once(": {\"rule\":\"").and_then(|(_, rest)| rest.split('"').next());
    // Extract the panic message, which follows the source location.
    let panic = fault.split_once("panicked at ").and_then(|(_, rest)| rest.split(" │ ").nth(1));
    let what = match (row, panic) {
        (Some(rule), _) => format!("`admin check` finds rows that are not what the histories say: {rule}"),
        (_, Some(panic)) => format!("a panic: {panic}"),
        _ => fault.to_owned(),
    };
    what.chars().take(110).map(|letter| if letter == '|' { '/' } else { letter }).collect()
}

/// The ways in which `shrink` reduces the load of a failing plan, so that its history has fewer operations to read.
/// Each returns false if it cannot reduce the plan further.
const LOAD_REDUCTIONS: [fn(&mut Plan) -> bool; 7] = [
    |plan| plan.bank.as_mut().is_some_and(|bank| bank.shops.pop().is_some()),
    |plan| plan.bank.as_mut().is_some_and(|bank| bank.shops.len() > 1 && bank.shops.drain(..1).count() > 0),
    |plan| plan.callers > 1 && lower(&mut plan.callers),
    |plan| plan.contestants > 0 && lower(&mut plan.contestants),
    |plan| plan.documents > 0 && lower(&mut plan.documents),
    |plan| plan.workers > 1 && lower(&mut plan.workers),
    |plan| {
        // Shorten the fault phase, but keep it long enough for the last fault to end.
        let ends_ms = plan.faults.iter().map(|trouble| trouble.at_ms + trouble.for_ms).max().unwrap_or(0);
        let shorter_ms = (plan.trouble_ms * 3 / 4).max(ends_ms + 500);
        std::mem::replace(&mut plan.trouble_ms, shorter_ms) > shorter_ms
    },
];

fn lower(count: &mut usize) -> bool {
    *count -= 1;
    true
}

fn shrink(mut plan: Plan) -> Result<(), Failure> {
    let fails = |plan: &Plan| Ok::<_, Failure>(run_in_child(plan, Stdio::piped(), None)?.outcome == Outcome::Invalid);
    if !fails(&plan)? {
        return Err(format!("seed {} does not fail", plan.seed).into());
    }
    let mut at = 0;
    while at < plan.faults.len() {
        let mut fewer = plan.clone();
        fewer.faults.remove(at);
        if fails(&fewer)? {
            plan = fewer;
        } else {
            at += 1;
        }
    }
    for less in LOAD_REDUCTIONS {
        let mut smaller = plan.clone();
        while less(&mut smaller) && fails(&smaller)? {
            plan = smaller.clone();
        }
    }
    show(&plan)
}

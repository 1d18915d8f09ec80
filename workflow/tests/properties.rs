//! Property tests with random documents and random command sequences. Invariants are checked after every command, and
//! compensations at the end of every history.
//!
//! By default, a test runs a few hundred cases, and then more until its coverage table is filled.
//!
//! - `ORBIT_PROPERTY_RUNS=n` sets the number of cases. From the full number on, which `make long PART=properties` runs,
//!   the table needs higher counts. Below it, coverage is not checked.
//! - `ORBIT_PROPERTY_SEED=n` runs one case. A failing case prints the command that repeats it.

#![allow(clippy::disallowed_methods, reason = "the test itself decides on how many threads its cases run")]

mod analysis;
mod checker;
mod closings;
mod commands;
mod compensation;
pub mod constructs;
mod coverage;
mod cut_batches;
mod invariants;
pub mod outline;
mod signals;
mod tamper;
mod tape;
mod themes;
mod world;

use closings::ClosingTarget;
use coverage::Coverage;
use tape::Tape;
use themes::Theme;
use world::{ID, Order, World, payload};

use crate::history;

/// The least number of cases in a default run.
const RUNS_MIN: u64 = 300;

/// The number of cases that a default run adds at a time.
const RUNS_ADDED: u64 = 100;

/// The minimum count of each cell of a coverage table.
struct Requirement {
    /// In a default run.
    count_min: u64,
    /// In a full run.
    full_count_min: u64,
    /// The number of cases of a full run. It is enough for every cell to reach `full_count_min`.
    full_runs: u64,
    /// Lists the cells below a count.
    missing: fn(&Coverage, u64) -> Vec<String>,
}

const CLOSINGS: Requirement =
    Requirement { count_min: 5, full_count_min: 50, full_runs: 2_000, missing: Coverage::missing };

const CONSTRUCTS: Requirement =
    Requirement { count_min: 1, full_count_min: 10, full_runs: 2_500, missing: missing_constructs };

const WORKERS: u64 = 2;

/// Regression seeds.
const REGRESSION_SEEDS: &[u64] = &[1154, 1456];

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{name} is a number")))
}

#[test]
fn invariants_hold_for_random_documents_and_commands() {
    let (coverage, missing) = run_until_covered(REGRESSION_SEEDS, "invariants_hold", case, &CLOSINGS);
    println!("{coverage}");
    assert!(missing.is_empty(), "{} cells occur too rarely: {missing:#?}", missing.len());
}

#[test]
fn every_construct_survives_crashes() {
    let (coverage, missing) = run_until_covered(&[], "every_construct", themed_case, &CONSTRUCTS);
    println!("{}", coverage.constructs);
    coverage.counts.iter().for_each(|(what, count)| println!("{count:>9} {what}"));
    assert!(missing.is_empty(), "{} constructs occur too rarely: {missing:#?}", missing.len());
}

fn missing_constructs(coverage: &Coverage, count_min: u64) -> Vec<String> {
    coverage.constructs.missing(count_min)
}

/// Runs the cases of a test. Returns their coverage, and the cells that are required and too rare.
fn run_until_covered(
    failed_once: &[u64],
    test: &'static str,
    case: Case,
    required: &Requirement,
) -> (Coverage, Vec<String>) {
    let first = seeds(failed_once, RUNS_MIN);
    let mut coverage = run_side_by_side(&first, test, case);
    if number("ORBIT_PROPERTY_SEED").is_some() || number("ORBIT_PROPERTY_RUNS").is_some() {
        let is_full = first.len() as u64 >= required.full_runs;
        let missing = if is_full { (required.missing)(&coverage, required.full_count_min) } else { Vec::new() };
        return (coverage, missing);
    }
    let mut runs = RUNS_MIN;
    loop {
        let missing = (required.missing)(&coverage, required.count_min);
        if missing.is_empty() || runs >= required.full_runs {
            return (coverage, missing);
        }
        let more: Vec<u64> = (runs..runs + RUNS_ADDED).filter(|seed| !failed_once.contains(seed)).collect();
        coverage.add(&run_side_by_side(&more, test, case));
        runs += RUNS_ADDED;
    }
}

fn seeds(failed_once: &[u64], usual: u64) -> Vec<u64> {
    match number("ORBIT_PROPERTY_SEED") {
        Some(seed) => vec![seed],
        None => {
            let first = number("PROPTEST_RNG_SEED").unwrap_or(1).saturating_sub(1);
            let runs = number("ORBIT_PROPERTY_RUNS").unwrap_or(usual);
            failed_once.iter().copied().chain(first..first + runs).collect()
        }
    }
}

type Case = fn(u64, Tape) -> Result<Coverage, String>;

fn run_side_by_side(seeds: &[u64], test: &'static str, case: Case) -> Coverage {
    let workers: Vec<_> = (0..WORKERS)
        .map(|worker| {
            let mine: Vec<u64> = seeds.iter().copied().filter(|seed| seed % WORKERS == worker).collect();
            std::thread::spawn(move || run_all(&mine, test, case))
        })
        .collect();
    let mut coverage = Coverage::default();
    for worker in workers {
        coverage.add(&worker.join().expect("a case failed"));
    }
    coverage
}

fn run_all(seeds: &[u64], test: &str, case: Case) -> Coverage {
    let mut coverage = Coverage::default();
    for seed in seeds {
        let covered = std::cell::RefCell::new(Coverage::default());
        let result = tape::run(*seed, |tape| {
            let done = std::panic::catch_unwind(|| case(*seed, tape)).map_err(|panic| panic_text(&*panic))?;
            *covered.borrow_mut() = done?;
            Ok(())
        });
        if let Err(failure) = result {
            panic!("{failure}\n  again: ORBIT_PROPERTY_SEED={seed} cargo test -p orbit-workflow properties::{test}");
        }
        coverage.add(&covered.into_inner());
    }
    coverage
}

fn panic_text(panic: &dyn std::any::Any) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
    format!("a panic: {}", text.unwrap_or_default())
}

/// Runs one document with one command sequence. Three cases in four are generated to fill the coverage table, and the
/// fourth is fully random.
fn case(seed: u64, mut tape: Tape) -> Result<Coverage, String> {
    let aim = (!seed.is_multiple_of(4)).then(|| ClosingTarget::of(seed / 4 * 3 + seed % 4 - 1));
    let document = match aim {
        Some(aim) => closings::document(&mut tape, aim),
        None => random_documents::random(&mut tape),
    };
    run_and_check(seed, &document, |world| drive(world, &mut tape, aim))
}

/// A case that targets one language construct.
fn themed_case(seed: u64, mut tape: Tape) -> Result<Coverage, String> {
    let theme = Theme::of(seed);
    let document = themes::document(&mut tape, theme);
    run_and_check(seed, &document, |world| world.drive_theme(&mut tape, theme))
}

/// Executes a run with `drive`, then checks its final state and history.
fn run_and_check(
    seed: u64,
    document: &serde_json::Value,
    drive: impl FnOnce(&mut World) -> Result<(), String>,
) -> Result<Coverage, String> {
    let mut world = World::new(document);
    let done = drive(&mut world);
    let checked = done.and_then(|()| world.check_json_round_trip()).and_then(|()| {
        world.checker.end();
        let faults = world.checker.take_faults();
        if faults.is_empty() { Ok(()) } else { Err(format!("{faults:#?}\n{}", world.tail())) }
    });
    checked.map_err(|failure| format!("{failure}\n  {document}"))?;
    if seed.is_multiple_of(16) {
        history::check(&world.definition, ID, &world.history, &format!("seed {seed}"));
    }
    let mut coverage = world.coverage;
    coverage.count("cases", 1);
    coverage.count("commands", world.commands as u64);
    coverage.count("events", world.history.len() as u64);
    Ok(coverage)
}

fn drive(world: &mut World, tape: &mut Tape, aim: Option<ClosingTarget>) -> Result<(), String> {
    let input = if tape.chance(30) { "{\"bad\": true}" } else { "{}" };
    world.perform(tape, &Order::Start(payload(input)))?;
    let by_chance = match aim {
        Some(aim) => {
            world.act(tape, aim)?;
            tape.below(20)
        }
        None => tape.within(3, 80),
    };
    for _ in 0..by_chance {
        let order = world.by_chance(tape);
        world.perform(tape, &order)?;
    }
    world.finish(tape)?;
    if tape.chance(30) {
        let again = Order::Redrive(None, workflow::event::RedriveAction::Retry, None);
        if world.perform(tape, &again)?.is_some() {
            world.coverage.count("ends taken back", 1);
            world.finish(tape)?;
        }
    }
    Ok(())
}

#[test]
fn checkers_report_tampered_histories() {
    let definition = world::compile(&tamper::document());
    // Catch the panic with which `history::check` reports a difference.
    let decided = |events: &[workflow::event::Recorded]| {
        let check = || history::check(&definition, ID, events, "a tampered history");
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(check)).is_ok()
    };
    tamper::every_fault_is_reported(decided);
}

#[test]
fn start_survives_a_crash_between_batches() {
    cut_batches::start();
}

#[test]
fn closing_survives_a_crash_between_batches() {
    cut_batches::closing();
}

#[test]
fn compensation_survives_a_crash_between_batches() {
    cut_batches::undoing();
}

#[test]
fn grace_expiry_survives_a_crash_between_batches() {
    cut_batches::stopping();
}

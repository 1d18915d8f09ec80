//! `orbit-sim bank`: runs bank seeds, and reports the outcomes of their payments and the pairs of features.

use std::path::PathBuf;
use std::process::Stdio;

use orbit_sim::bank::{self, features};
use orbit_sim::verdict::{Coverage, Outcome};
use serde_json::json;

use crate::{Batch, Failure, check_failpoint, run_in_child};

/// A batch with at least this many seeds must cover every required pair of features.
const FULL_COVERAGE_SEEDS: u64 = 1_000;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Makes all payments in durable functions.
    #[arg(long)]
    functions: bool,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// The number of seeds.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The number of parallel runs.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Enables a failpoint, and stops at the first invalid seed. Needs a build with the feature `planted`.
    #[arg(long)]
    failpoint: Option<String>,
    /// Writes the results to this file, as JSON.
    #[arg(long)]
    figures: Option<PathBuf>,
}

pub(crate) fn run(Arguments { functions, from, seeds, jobs, failpoint, figures }: Arguments) -> Result<bool, Failure> {
    let plant = failpoint.as_deref();
    check_failpoint(plant)?;
    let plan = if functions { bank::function_plan } else { bank::plan };
    let command = if functions { "bank --functions" } else { "bank" };
    let plans = (from..from + seeds).map(plan).collect();
    let verdicts = Batch { plans, jobs, plant, ..Batch::of(0, 0) }.run()?;
    for verdict in verdicts.iter().filter(|verdict| verdict.outcome != Outcome::Valid) {
        let (seed, outcome) = (verdict.seed, verdict.outcome);
        println!("seed {seed} is {outcome:?}; run it again with: orbit-sim {command} --from {seed} --seeds 1");
        verdict.faults.iter().take(10).for_each(|fault| println!("    {fault}"));
    }
    let count = |outcome| verdicts.iter().filter(|verdict| verdict.outcome == outcome).count();
    let [valid, invalid, unknown] = [Outcome::Valid, Outcome::Invalid, Outcome::Unknown].map(count);
    println!("{} seeds: {valid} valid, {invalid} invalid, {unknown} unknown", verdicts.len());
    let Coverage { executions, restores, payments, pairs, .. } =
        verdicts.iter().fold(Coverage::default(), |sum, verdict| sum + &verdict.coverage);
    println!("{executions} executions, {restores} restores; payments: {}", json!(payments));
    let (possible, required) = (features::possible_pairs(&plan(from)), features::required_pairs(&plan(from)));
    let missing: Vec<_> = required.iter().filter(|pair| !pairs.contains_key(*pair)).collect();
    println!("{} of {} pairs of features met in an order", pairs.len(), possible.len());
    let is_covered = missing.is_empty() || seeds < FULL_COVERAGE_SEEDS;
    if !is_covered {
        println!("these pairs never met: {}", json!(missing));
    }
    let is_repeatable = verdicts.first() == Some(&run_in_child(&plan(from), Stdio::piped(), plant)?);
    if !is_repeatable {
        println!("two runs of seed {from} differ");
    }
    if let Some(file) = figures {
        let figures = json!({
            "valid": valid, "invalid": invalid, "unknown": unknown, "executions": executions, "restores": restores,
            "payments": payments, "possible_pairs": possible.len(), "missing_pairs": missing, "orders_by_pair": pairs,
        });
        std::fs::write(file, json!({"seeds": format!("{from}..{}", from + seeds), "figures": figures}).to_string())?;
    }
    Ok(invalid == 0 && valid > 0 && is_covered && is_repeatable)
}

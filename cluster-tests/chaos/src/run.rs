//! Performs one run: sets up the network and the cluster, applies the faults, reaches a verdict and writes the report
//! to a folder.
//!
//! ```text
//! bootstrap ─▶ phases, under the workload ─▶ all work finishes ─▶ checkers ─▶ report
//! ```

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use orbit_cluster_tests::report::{self, CheckerResult, Run, Span, Verdict};
use orbit_cluster_tests::{History, jepsen, race};
use orbit_harness::World;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cluster::{Cluster, ensure_running, names};
use crate::error::{Error, Result};
use crate::leaders::Leaders;
use crate::nemesis::Context;
use crate::phase::{self, NOT_HEALED, Observations};
use crate::schedule::Schedule;
use crate::settings::Settings;
use crate::workload::Workload;
use crate::{checker, coverage, liveness};

type Histories = BTreeMap<String, History>;

/// The folder of a run's report and logs. A later run with the same seed and failpoint replaces it.
pub fn folder(schedule: &Schedule, settings: &Settings) -> PathBuf {
    let prefix = schedule.failpoint.as_deref().unwrap_or("seed");
    settings.output.join(format!("{prefix}-{}", schedule.seed))
}

/// Runs a schedule and writes its folder.
pub fn run(schedule: &Schedule, settings: &Settings) -> Result<Run> {
    let folder = folder(schedule, settings);
    if folder.exists() {
        std::fs::remove_dir_all(&folder)?;
    }
    std::fs::create_dir_all(&folder)?;
    let world = World::new(settings.output.join("worlds"), "chaos")?;
    world.run(async |world| {
        let cluster = Arc::new(Cluster::new(world, schedule, settings)?);
        let (leaders, mut observations) = (Leaders::default(), Observations::default());
        let mut sampler = JoinSet::new();
        sampler.spawn(leaders.clone().watch(Arc::clone(&cluster)));
        let context = Context { world, cluster: Arc::clone(&cluster) };
        let outcome = test(&context, schedule, &leaders, &mut observations).await;
        sampler.shutdown().await;

        let mut run = Run::new(schedule.seed, &settings.commit, schedule.command(settings));
        run.leaders = leaders.changes();
        let histories = judge(&mut run, &cluster, outcome, observations)?;
        save(&folder, &run, &cluster, &histories)?;
        Ok(run)
    })
}

/// Runs the phases under the workload. Returns the final histories and the result of comparing the replicas.
async fn test(
    context: &Context<'_>,
    schedule: &Schedule,
    leaders: &Leaders,
    observations: &mut Observations,
) -> Result<(Histories, CheckerResult)> {
    let (cluster, bound) = (&context.cluster, context.cluster.settings.bound());
    cluster.bootstrap().await?;
    let (deploying, plan) = (Arc::clone(cluster), schedule.clone());
    let mut workload =
        isolated(cluster, "the workflows are deployed", async move { Workload::start(&deploying, &plan).await })
            .await?;
    workload.add_functions(context.world, cluster, schedule)?;
    for index in 0..schedule.phases.len() {
        // Stop early: the run is already invalid, and further faults would only obscure the cause.
        if !cluster.shared.surprises().is_empty() {
            break;
        }
        phase::run(context, schedule, index, leaders, observations).await?;
    }
    workload.finish(cluster).await?;
    liveness::nothing_runs(cluster).await?;
    liveness::every_node_serves(cluster).await?;
    drop(workload);
    let shared = Arc::clone(&cluster.shared);
    let histories = isolated(cluster, "all histories are read", async move { shared.histories().await }).await?;
    let replicas = timeout(2 * bound, checker::check_replicas(cluster)).await;
    let replicas = replicas.map_err(|_| Error::timeout("cluster", "admin check finishes", 2 * bound))??;
    cluster.nodes.iter().try_for_each(ensure_running)?;
    Ok((histories, replicas))
}

/// Runs client code in its own Tokio task, to catch the panic that a client raises on an unexpected response.
async fn isolated<T: Send + 'static>(
    cluster: &Cluster,
    expected: &str,
    step: impl Future<Output = T> + Send + 'static,
) -> Result<T> {
    let (mut task, bound) = (JoinSet::new(), cluster.settings.bound());
    task.spawn(step);
    let joined = timeout(bound, task.join_next()).await.ok().flatten();
    let joined = joined.ok_or_else(|| Error::timeout("cluster", expected, bound))?;
    joined.map_err(|error| Error::violation("API", "clients", error.to_string()))
}

/// Completes the record with the checkers' results, the coverage and the verdict. Returns the histories.
fn judge(
    run: &mut Run,
    cluster: &Cluster,
    outcome: Result<(Histories, CheckerResult)>,
    Observations { mut windows, mut coverage }: Observations,
) -> Result<Histories> {
    run.duration_ns = cluster.now_ns();
    run.nodes = names(&cluster.nodes);
    run.operations = cluster.shared.recorder.operations()?;
    let failed_phase =
        windows.iter().find(|window| window.span.end_ns == NOT_HEALED).map(|window| window.span.start_ns);
    windows.iter_mut().for_each(|window| window.span.end_ns = window.span.end_ns.min(run.duration_ns));
    run.checkers = checker::check_operations(cluster, &run.operations);
    let extent = format!("{} checks during faults", coverage.count(coverage::MAJORITY_CHECKS));
    let mut histories = Histories::new();
    match outcome {
        Ok((all, replicas)) => {
            histories = all;
            run.checkers.extend(checker::check_histories(cluster, &run.operations, &histories));
            run.checkers.extend([replicas, CheckerResult::new("liveness", extent, Vec::new())]);
        }
        Err(Error::Violation(violation)) => {
            let since = failed_phase.or(windows.last().map(|window| window.span.start_ns)).unwrap_or(0);
            let violation = violation.during(Span::new(since, run.duration_ns));
            run.checkers.push(CheckerResult::new("liveness", extent, vec![violation]));
            run.checkers.push(CheckerResult::unknown("histories", "the run ended before all executions did"));
        }
        Err(error @ Error::Stopped) => run.checkers.push(CheckerResult::unknown("histories", error.to_string())),
        Err(Error::Harness(reason)) => run.checkers.push(CheckerResult::unknown("harness", reason)),
    }

    let ledger = cluster.shared.ledger();
    let results = ledger.tasks.values().filter(|task| task.answered == Some(true)).count();
    let elections = run.leaders.iter().filter(|sample| sample.leader.is_some());
    let first_fault = windows.first().map_or(u64::MAX, |window| window.span.start_ns);
    coverage.add(coverage::OPERATIONS_UNDER_FAULTS, coverage::under_faults(&run.operations, &windows));
    coverage.add(coverage::EXECUTIONS, ledger.ends.len() as u64);
    coverage.add(coverage::TASK_RESULTS, results as u64);
    coverage.add(coverage::LEADER_CHANGES, elections.filter(|sample| sample.time_ns > first_fault).count() as u64);
    coverage.add_all(&race::orders(&ledger, &histories));
    coverage.add_all(&cluster.shared.covered());
    run.checkers.push(coverage.check(&windows));
    if cluster.moves && coverage.count(coverage::DELETED_REPLICAS) == 0 {
        run.checkers.push(CheckerResult::unknown("moves", "no replica was moved"));
    }
    (run.faults, run.coverage) = (windows, coverage.0);

    run.verdict = run.checkers.iter().map(|checker| checker.verdict).max().unwrap_or_default();
    let decisive = run.checkers.iter().filter(|checker| checker.verdict == run.verdict);
    run.reasons = decisive.filter(|checker| checker.verdict != Verdict::Valid).map(reason).collect();
    Ok(histories)
}

fn reason(checker: &CheckerResult) -> String {
    match checker.violations.first() {
        None => format!("{}: {}", checker.name, checker.summary),
        Some(first) => format!("{}: {} {}: {}", checker.name, first.invariant, first.subject, first.message),
    }
}

fn save(folder: &Path, run: &Run, cluster: &Cluster, histories: &Histories) -> Result<()> {
    std::fs::write(folder.join("run.json"), serde_json::to_vec(run)?)?;
    std::fs::write(folder.join("history.edn"), jepsen::run_history(run))?;
    std::fs::write(folder.join("report.html"), report::render(run))?;
    for node in &cluster.nodes {
        std::fs::write(folder.join(format!("{}.log", node.name())), node.log())?;
    }
    let ledger = format!("refusals: {:#?}\n{:#?}\n", cluster.shared.refusals(), cluster.shared.ledger().tasks);
    std::fs::write(folder.join("workers.txt"), ledger)?;
    let violations = run.checkers.iter().flat_map(|checker| &checker.violations);
    for (id, history) in violations.filter_map(|violation| histories.get_key_value(&violation.subject)) {
        let events: String = history.events.iter().map(|event| format!("{}\n", event.0)).collect();
        std::fs::write(folder.join(format!("{}.jsonl", id.replace('/', "_"))), events)?;
    }
    Ok(())
}

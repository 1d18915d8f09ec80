//! Runs the selected situations and prints the report.

use std::io::{self, Write};

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::Instant;

use crate::Args;
use crate::cluster::check_contract;
use crate::fixture::Fixture;
use crate::function::FUNCTION_TASK;
use crate::situations::{Number, Situation, numbered};

/// Runs the kit and writes the report to `out`. Returns true if all selected situations passed.
///
/// # Errors
/// The command cannot be started or never connects, the report cannot be written, or SIGINT, SIGTERM or SIGHUP
/// arrived ([`io::ErrorKind::Interrupted`]). All worker processes are killed in each case.
pub async fn run(args: Args, out: &mut (dyn Write + Send)) -> io::Result<bool> {
    if args.list {
        for (number, situation) in selected(&args) {
            writeln!(out, "{number:2} {:17} {}", situation.name, situation.expected)?;
        }
        return Ok(true);
    }
    // Catch OS signals in order to kill the workers. Each worker has its own process group, so a Ctrl-C in the terminal
    // does not reach it.
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::select! {
        passed = run_all(&args, out) => return passed,
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        _ = hangup.recv() => {}
    }
    Err(io::Error::new(io::ErrorKind::Interrupted, "interrupted; the workers were killed"))
}

fn selected(args: &Args) -> Vec<(Number, &'static Situation)> {
    let is_default = |number: Number| args.only.is_empty() && number.is_function() == args.functions;
    numbered().filter(|(number, _)| is_default(*number) || args.only.contains(number)).collect()
}

async fn run_all(args: &Args, out: &mut (dyn Write + Send)) -> io::Result<bool> {
    let started = Instant::now();
    writeln!(out, "{}\n", probe(args).await?)?;
    let mut pending = selected(args).into_iter();
    let total = pending.len();
    let (mut running, mut failed) = (FuturesUnordered::new(), Vec::new());
    loop {
        while running.len() < usize::from(args.jobs)
            && let Some((number, situation)) = pending.next()
        {
            running.push(run_one(args, number, situation));
        }
        let Some(report) = running.next().await.transpose()? else { break };
        write!(out, "{}", report.text)?;
        out.flush()?;
        failed.extend((!report.passed).then_some(report.number));
    }
    if !failed.is_empty() {
        failed.sort_unstable();
        let numbers: Vec<_> = failed.iter().map(Number::to_string).collect();
        write!(out, "\nTo repeat the failures, add --only {}", numbers.join(","))?;
    }
    writeln!(out, "\n{} passed, {} failed in {:.1?}", total - failed.len(), failed.len(), started.elapsed())?;
    Ok(failed.is_empty())
}

/// Starts the worker once before the situations run. A command that is not a worker then produces one error instead of
/// many timeouts.
async fn probe(args: &Args) -> io::Result<String> {
    let mut fixture = Fixture::new(args).await?;
    fixture.spawn().map_err(io::Error::other)?;
    if let Err(reason) = fixture.await_connection().await {
        let diagnostics = fixture.diagnostics().await;
        return Err(io::Error::other(format!(
            "the command did not open a working stream to ORBIT_ADDRESSES: {reason}\n{}",
            diagnostics.trim_end()
        )));
    }
    let hello = fixture.stream(|stream| stream.hello.clone());
    if selected(args).iter().any(|(number, _)| number.is_function()) {
        check_contract(&hello, FUNCTION_TASK).map_err(io::Error::other)?;
    }
    Ok(format!("Worker: runtime {}, SDK {}", hello.runtime, hello.sdk.as_deref().unwrap_or("not named")))
}

struct Report {
    number: Number,
    passed: bool,
    text: String,
}

async fn run_one(args: &Args, number: Number, situation: &Situation) -> io::Result<Report> {
    let started = Instant::now();
    let mut fixture = Fixture::new(args).await?;
    let verdict = (situation.script)(&mut fixture).await;
    let passed = verdict.is_ok();
    let (Ok(observed) | Err(observed)) = verdict;
    let mut text = format!(
        "{} {number:2} {} ({:.1} s)\n  expected: {}\n  observed: {observed}\n",
        if passed { "PASS" } else { "FAIL" },
        situation.name,
        started.elapsed().as_secs_f64(),
        situation.expected,
    );
    if !passed || args.verbose {
        text += &fixture.diagnostics().await;
    }
    Ok(Report { number, passed, text })
}

//! Runs the selected situations and prints the report.

use std::io::{self, Write};

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use orbit_wire::worker::RegisterRequest;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::Instant;

use crate::Args;
use crate::cluster::check_contract;
use crate::fixture::Fixture;
use crate::function::{EXTENDED_VERSION, FUNCTION_TASK};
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

type Selection = Vec<(Number, &'static Situation)>;

fn selected(args: &Args) -> Selection {
    let is_default = |number: Number| args.only.is_empty() && number.is_function() == args.functions;
    numbered().filter(|(number, _)| is_default(*number) || args.only.contains(number)).collect()
}

/// Splits the selection into the situations to run and those to skip. The extended version of `interpret` is optional,
/// unless `--only` names a situation that needs it.
fn split_by_support(args: &Args, hello: &RegisterRequest) -> io::Result<(Selection, Selection)> {
    let mut supported = Vec::new();
    let mut skipped = Vec::new();
    for (number, situation) in selected(args) {
        let version = number.function_version();
        match version.map_or(Ok(()), |version| check_contract(hello, FUNCTION_TASK, version)) {
            Ok(()) => supported.push((number, situation)),
            Err(_) if version == Some(EXTENDED_VERSION) && args.only.is_empty() => skipped.push((number, situation)),
            Err(reason) => return Err(io::Error::other(reason)),
        }
    }
    Ok((supported, skipped))
}

async fn run_all(args: &Args, out: &mut (dyn Write + Send)) -> io::Result<bool> {
    let started = Instant::now();
    let hello = probe(args).await?;
    let (supported, skipped) = split_by_support(args, &hello)?;
    writeln!(out, "Worker: runtime {}, SDK {}\n", hello.runtime, hello.sdk.as_deref().unwrap_or("not named"))?;
    for (number, situation) in skipped {
        writeln!(out, "SKIP {number} {} (needs {FUNCTION_TASK}@{EXTENDED_VERSION})", situation.name)?;
    }
    let mut pending = supported.into_iter();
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
async fn probe(args: &Args) -> io::Result<RegisterRequest> {
    let mut fixture = Fixture::new(args).await?;
    fixture.spawn().map_err(io::Error::other)?;
    if let Err(reason) = fixture.await_connection().await {
        let diagnostics = fixture.diagnostics().await;
        return Err(io::Error::other(format!(
            "the command did not open a working stream to ORBIT_ADDRESSES: {reason}\n{}",
            diagnostics.trim_end()
        )));
    }
    Ok(fixture.stream(|stream| stream.hello.clone()))
}

struct Report {
    number: Number,
    passed: bool,
    text: String,
}

async fn run_one(args: &Args, number: Number, situation: &Situation) -> io::Result<Report> {
    let started = Instant::now();
    let mut fixture = Fixture::new(args).await?;
    if let Some(version) = number.function_version() {
        fixture.function_version = version;
    }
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

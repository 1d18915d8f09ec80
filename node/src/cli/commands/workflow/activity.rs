//! `orbit activity WORKFLOW`: starts, failures and durations over time.

use std::collections::BTreeMap;

use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, table, time, wording};

/// Show the starts, failures, durations and deployments of a workflow over time.
#[derive(Debug, clap::Args)]
pub(crate) struct Activity {
    /// Workflow name.
    #[arg(value_parser = values::name)]
    workflow: String,
    /// The period that ends now.
    #[arg(long, default_value = "day", value_parser = ["hour", "day", "week", "month"])]
    period: String,
    /// Show the failures by error code instead.
    #[arg(long)]
    by_error: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Response {
    interval_ms: u64,
    intervals: Vec<Interval>,
    deployments: Vec<Deployment>,
}

#[derive(Deserialize)]
struct Interval {
    start_ms: u64,
    started: u64,
    completed: u64,
    failed: u64,
    #[serde(default)]
    cancelled: u64,
    #[serde(default)]
    expected_failures: u64,
    #[serde(default)]
    failures_by_code: BTreeMap<String, u64>,
    failed_attempts: u64,
    duration_p50_ms: Option<u64>,
    duration_p95_ms: Option<u64>,
}

#[derive(Deserialize)]
struct Deployment {
    version: String,
    deployed_at_ms: u64,
}

impl RemoteCommand for Activity {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "workflows", &self.workflow, "activity"]).query("period", Some(&self.period));
        // An older node takes `activity` for a version, and refuses the parameter.
        let response = client.send(&call).await.map_err(|error| Error::from(error).with_upgrade_hint("period"))?;
        self.remote.show(&response, output, if self.by_error { print_errors } else { print })
    }
}

fn print_errors(output: &mut Output, response: Response) {
    let mut rows = Vec::new();
    for Interval { start_ms, failures_by_code, .. } in response.intervals {
        rows.extend(
            failures_by_code.into_iter().map(|(code, count)| vec![time::seconds(start_ms), count.to_string(), code]),
        );
    }
    table::print(output, &["FROM", "FAILED", "ERROR"], rows, "No failures in this period.");
}

fn print(output: &mut Output, Response { interval_ms, intervals, deployments }: Response) {
    let mut rows = Vec::new();
    let has_expected = intervals.iter().any(|interval| interval.expected_failures > 0);
    for interval in intervals {
        let span = interval.start_ms..interval.start_ms.saturating_add(interval_ms);
        let deployed = deployments.iter().filter(|one| span.contains(&one.deployed_at_ms));
        let versions: Vec<_> = deployed.map(|one| one.version.as_str()).collect();
        let counts = [interval.started, interval.completed, interval.failed, interval.failed_attempts];
        // An empty column is omitted, so a pipe gets the columns of earlier releases.
        let cancelled = wording::is_for_terminal().then_some(interval.cancelled);
        if counts != [0; 4] || cancelled > Some(0) || !versions.is_empty() {
            let mut row = vec![time::seconds(interval.start_ms)];
            row.extend(counts.map(|count| count.to_string()));
            row.push(cancelled.map(|count| count.to_string()).unwrap_or_default());
            row.push(if has_expected { interval.expected_failures.to_string() } else { String::new() });
            let durations = [interval.duration_p50_ms, interval.duration_p95_ms];
            row.extend(durations.map(|ms| ms.map(workflow::case::duration).unwrap_or_default()));
            row.push(versions.join(", "));
            rows.push(row);
        }
    }
    let headings = [
        "FROM",
        "STARTED",
        "COMPLETED",
        "FAILED",
        "FAILED ATTEMPTS",
        "CANCELLED",
        "EXPECTED FAILURES",
        "P50",
        "P95",
        "DEPLOYED",
    ];
    table::print(output, &headings, rows, "No activity in this period.");
}

//! `orbit cluster resume`: ends the pause of a restored cluster.

use orbit_client::{Call, Client, Idempotency, Response};
use serde::Deserialize;
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, OutputFormat, confirm, table, time};

/// Show the work that waits in a restored cluster, and let the cluster run it.
#[derive(Debug, clap::Args)]
pub(crate) struct Resume {
    /// Only show the waiting work.
    #[arg(long)]
    dry_run: bool,
    /// Do not prompt for confirmation.
    #[arg(long, short, conflicts_with = "dry_run")]
    yes: bool,
    /// Do not count the time since the restore point towards timeouts and deadlines.
    #[arg(long)]
    extend_timeouts: bool,
    /// Only show the stored report of the restore and its resume.
    #[arg(long, conflicts_with_all = ["dry_run", "yes", "extend_timeouts"])]
    report: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Report {
    was_paused: bool,
    overdue_timers: PendingWork,
    overdue_timeouts: PendingWork,
    tasks_in_flight: PendingWork,
    overdue_schedules: PendingWork,
    timeouts_extended_by_ms: Option<u64>,
}

#[derive(Debug, Deserialize)]
struct StoredReport {
    backup_id: Option<String>,
    time_ms: Option<u64>,
    resumed_at_ms: Option<u64>,
    resume: Option<Report>,
}

#[derive(Debug, Default, Deserialize)]
struct PendingWork {
    count: u64,
    examples: Vec<String>,
}

impl RemoteCommand for Resume {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if self.report {
            return self.remote.show(
                &client.send(&Call::get(["v1", "cluster", "restore"])).await?,
                output,
                print_stored,
            );
        }
        let mut response = self.send(client, true).await?;
        let (report, is_table) = (response.read::<Report>()?, self.remote.output == OutputFormat::Table);
        let resumes = report.was_paused && !self.dry_run;
        if is_table {
            print(output, report);
            output.flush();
        }
        if resumes {
            if !self.yes {
                confirm::ask("Resume the cluster? Work done after the restore point may run again.".to_owned())?;
            }
            response = self.send(client, false).await?;
        }
        self.remote.show(&response, output, |output, _: Report| {
            if resumes {
                output.line("Resumed the cluster.");
            }
        })
    }
}

impl Resume {
    async fn send(&self, client: &Client, dry_run: bool) -> Result<Response, Error> {
        let mut body = json!({ "dry_run": dry_run });
        // Omit the default, because older nodes refuse the field.
        if self.extend_timeouts {
            body["extend_timeouts"] = true.into();
        }
        Ok(client.send(&Call::post(["v1", "cluster", "resume"], Idempotency::Idempotent).json(&body)).await?)
    }
}

fn print_stored(output: &mut Output, stored: StoredReport) {
    let Some((backup, time_ms)) = stored.backup_id.zip(stored.time_ms) else {
        return output.line("The cluster was not restored.");
    };
    output.line(format_args!("Restored backup {backup} to {}. Later writes are lost.", time::milliseconds(time_ms)));
    if let Some((at_ms, report)) = stored.resumed_at_ms.zip(stored.resume) {
        output.line(format_args!("Resumed at {}.", time::milliseconds(at_ms)));
        print(output, report);
    }
}

fn print(output: &mut Output, report: Report) {
    if !report.was_paused {
        return output.line("The cluster is not paused.");
    }
    if report.timeouts_extended_by_ms.is_none() {
        output.note("overdue timers include deadlines and the timeouts of waits; --extend-timeouts postpones those");
    }
    let (timers, timeouts) = match report.timeouts_extended_by_ms {
        Some(_) => ("fire at once, except timeouts of waits and deadlines", "get the time that they had left"),
        None => ("fire at once", "fail their work; compensations may run"),
    };
    let kinds = [
        ("overdue timers", timers, report.overdue_timers),
        ("overdue timeouts", timeouts, report.overdue_timeouts),
        ("tasks in flight", "run again unless a worker still has them", report.tasks_in_flight),
        ("overdue schedules", "catch up, as after downtime", report.overdue_schedules),
    ];
    let row = |(kind, effect, work): (&str, &str, PendingWork)| {
        vec![kind.to_owned(), work.count.to_string(), effect.to_owned(), work.examples.join(", ")]
    };
    table::print(output, &["WAITING", "COUNT", "ON RESUME", "EXAMPLES"], kinds.map(row).into(), "");
    if let Some(ms) = report.timeouts_extended_by_ms {
        output.line(format_args!("The outage of {} s does not count towards timeouts.", ms / 1_000));
    }
}

//! `orbit schedule show ID`.

use orbit_client::responses::{Backlog, Occurrence, Schedule};
use orbit_client::{Call, Client};
use workflow::internal::Zone;

use super::summary;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, table};

/// Show a schedule with its next times and recent occurrences, and why any were skipped.
#[derive(Debug, clap::Args)]
pub(crate) struct Show {
    /// Schedule id.
    #[arg(value_name = "ID", value_parser = values::schedule_id)]
    schedule: String,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Show {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = client.send(&Call::get(["v1", "schedules", &self.schedule])).await?;
        self.remote.show(&response, output, print)
    }
}

fn print(output: &mut Output, schedule: Schedule) {
    let zone = summary::zone(schedule.timezone.as_deref());
    summary::print_warnings(output, &schedule);
    output.line(format_args!("{}: {}", schedule.schedule_id, summary::status(&schedule)));
    let version = schedule.version.as_deref().unwrap_or("(latest version)");
    output.field("workflow", [format!("{} {version}", schedule.workflow)]);
    if let Some(input) = &schedule.input {
        output.labelled_json("input    ", input.get());
    }
    summary::print_times(output, &schedule);
    let window = schedule.catch_up_window.map(|window| match window.as_str() {
        "0s" => "none".to_owned(),
        age => format!("missed occurrences up to {age} old"),
    });
    output.field("overlap", [schedule.overlap]);
    output.field("catch-up", [window.unwrap_or_else(|| "the latest missed occurrence".to_owned())]);
    output.field("jitter", schedule.jitter);
    output.field("fairness", schedule.fairness_key);
    output.field("priority", schedule.priority.map(|priority| priority.to_string()));
    output.field("revision", [format!("{}, since {}", schedule.revision, zone.display(schedule.updated_at_ms))]);
    output.field("running", schedule.running);
    output.field("buffered", schedule.buffered_at_ms.map(|at_ms| zone.display(at_ms)));
    let period = |Backlog { cause, from_ms, to_ms }| {
        format!("{cause} from {} to {}", zone.display(from_ms), zone.display(to_ms))
    };
    output.field("backlog", schedule.backlog.into_iter().map(period));
    output.line("");
    let rows = schedule.recent.into_iter().map(|occurrence| row(occurrence, &zone)).collect();
    table::print(output, &["SCHEDULED", "THROUGH", "CAUSE", "OUTCOME", "DETAILS"], rows, "No occurrences yet.");
}

fn row(occurrence: Occurrence, zone: &Zone) -> Vec<String> {
    let outcome = summary::outcome(&occurrence);
    let details: Vec<_> = occurrence.execution_id.into_iter().chain(occurrence.message).collect();
    vec![
        zone.display(occurrence.scheduled_at_ms),
        occurrence.through_ms.map(|at_ms| zone.display(at_ms)).unwrap_or_default(),
        occurrence.cause,
        outcome,
        details.join(": "),
    ]
}

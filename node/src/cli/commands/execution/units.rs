//! `orbit units ID [KEY]`: the units of an execution, or one unit with its payloads.

use orbit_client::inspection::{UnitDetails, UnitMatches, UnitSummary};
use orbit_client::{Call, Client};
use workflow::case;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, permit, table, time, wording};

/// List the units of an execution, or show one with its payloads.
#[derive(Debug, clap::Args)]
pub(crate) struct Units {
    /// Execution id.
    #[arg(value_parser = values::execution_id)]
    id: String,
    /// Key of the unit to show, such as `ship[2]`.
    #[arg(conflicts_with_all = ["step", "prefix", "status", "chronological", "offset", "limit"])]
    key: Option<String>,
    /// Run number; defaults to the latest.
    #[arg(long)]
    run: Option<u32>,
    /// List only the units of this step, such as `order.charge`.
    #[arg(long)]
    step: Option<String>,
    /// List only units whose keys have this prefix.
    #[arg(long)]
    prefix: Option<String>,
    /// List only units with this status, such as `failed` or `suspended`.
    #[arg(long)]
    status: Option<String>,
    /// Order units by their start; by default, failed and unfinished ones come first.
    #[arg(long)]
    chronological: bool,
    /// Number of units to skip.
    #[arg(long, value_name = "COUNT")]
    offset: Option<u32>,
    /// Maximum number of units, up to 1000; defaults to 100.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    limit: Option<u32>,
    /// Print only this payload of the unit.
    #[arg(long, requires = "key", value_name = "PAYLOAD")]
    #[arg(value_parser = ["input", "output", "error_details", "heartbeat_details"])]
    only: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Units {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        output.warn_if_ignored(("--only", self.only.is_some()), ("a unit KEY", self.key.is_some()));
        let call = |resource| Call::get(["v1", "executions", &self.id, resource]).query("run", self.run);
        if let Some(key) = &self.key {
            let response = client.send(&call("unit").query("key", Some(key)).query("only", self.only.as_ref())).await?;
            return self.remote.show(&response, output, if self.only.is_some() { print_payload } else { print_unit });
        }
        let call = call("units:search")
            .query("step", self.step.as_ref())
            .query("prefix", self.prefix.as_ref())
            .query("status", self.status.as_ref())
            .query("chronological", self.chronological.then_some(true))
            .query("offset", self.offset)
            .query("limit", self.limit);
        self.remote.show(&client.send(&call).await?, output, |output, UnitMatches { units, total }| {
            print_table(output, &units);
            permit::print_waits(output, units.iter().filter_map(UnitSummary::limit_wait));
            let next = u64::from(self.offset.unwrap_or(0)) + units.len() as u64;
            if next < total {
                output.note(format_args!("{} of {total} units; --offset {next} shows the next ones", units.len()));
            }
        })
    }
}

pub(super) fn print_table(output: &mut Output, units: &[UnitSummary]) {
    let row = |unit: &UnitSummary| {
        let attempt = if unit.attempt > 1 { unit.attempt.to_string() } else { String::new() };
        let took = unit.finished_at_ms.map(|end_ms| case::duration(end_ms.saturating_sub(unit.started_at_ms)));
        vec![unit.key.clone(), unit.status.clone(), attempt, took.unwrap_or_default(), details(unit)]
    };
    let headings = ["UNIT", "STATUS", "ATTEMPT", "DURATION", "DETAILS"];
    table::print(output, &headings, units.iter().map(row).collect(), "No units match.");
}

/// The reason why a unit waits, or else its error and its child.
pub(super) fn details(unit: &UnitSummary) -> String {
    let label = unit.label.as_ref().map(|label| format!("key {label:?}"));
    if let Some(wait) = &unit.wait {
        return label.map_or_else(|| wait.message.clone(), |label| format!("{label}; {}", wait.message));
    }
    let parts = [
        label,
        error(unit),
        unit.handled.then(|| "handled".to_owned()),
        unit.outcome_unknown.then(|| "may have taken effect".to_owned()),
        unit.child_execution_id.as_ref().map(|id| format!("child {id}")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

fn error(unit: &UnitSummary) -> Option<String> {
    let error = unit.error.as_ref()?;
    Some(format!("{} {}", error.code, wording::error_message(&error.code, &error.message)).trim_end().to_owned())
}

fn print_payload(output: &mut Output, unit: UnitDetails) {
    let payload = unit.input.or(unit.output).or(unit.error_details).or(unit.heartbeat_details);
    output.data(payload.as_ref().map_or("null", |payload| payload.get()));
}

fn print_unit(output: &mut Output, unit: UnitDetails) {
    let (error, summary) = (error(&unit.summary), unit.summary);
    output.line(format_args!("{}: {}{}", summary.key, summary.status, if summary.handled { " (handled)" } else { "" }));
    if let Some(wait) = &summary.wait {
        output.line(&wait.message);
    }
    let facts = [
        ("task", summary.task_name),
        ("child", summary.child_execution_id),
        ("attempt", (summary.attempt > 0).then(|| summary.attempt.to_string())),
        ("started", Some(time::milliseconds(summary.started_at_ms))),
        ("finished", summary.finished_at_ms.map(time::milliseconds)),
        ("idempotency key", unit.idempotency_key),
        ("outcome", summary.outcome_unknown.then(|| "unknown: the work may have taken effect".to_owned())),
        ("error", error),
    ];
    for (label, text) in facts.into_iter().filter_map(|(label, text)| Some((label, text?))) {
        output.line(format_args!("{label:<16} {text}"));
    }
    let payloads = [
        ("error details", unit.error_details),
        ("heartbeat", unit.heartbeat_details),
        ("input", unit.input),
        ("output", unit.output),
    ];
    for (label, json) in payloads.into_iter().filter_map(|(label, json)| Some((label, json?))) {
        output.labelled_json(format_args!("{label:<16}"), json.get());
    }
    for name in unit.omitted {
        output.line(format_args!("{name:<16} too large to be shown here; use --only {name}"));
    }
    permit::print_waits(output, &summary.wait.and_then(|wait| wait.limit));
}

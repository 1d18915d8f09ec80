//! `orbit list`: finds or counts executions.

use orbit_client::responses::{ExecutionPage, Summary};
use orbit_client::{self as client, ApiError, Call, Client, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::problems::{self, Problem};
use crate::cli::Error;
use crate::cli::args::partial::{PartialOption, Report};
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{help, values};
use crate::cli::output::{Output, OutputFormat, table, time, wording};

/// List executions, newest first.
#[derive(Debug, clap::Args)]
#[command(after_help = help::LIST)]
pub(crate) struct List {
    /// Filter by the status of the latest run: running, paused, completed, failed, cancelled or timed_out. Repeat it,
    /// or use commas, to match any of several. `continued` is accepted, but normally matches nothing.
    #[arg(long, value_delimiter = ',')]
    status: Vec<String>,
    /// Filter by workflow name. Repeat it to match any of several.
    #[arg(long, value_name = "NAME")]
    workflow: Vec<String>,
    /// Filter by workflow version.
    #[arg(long)]
    version: Option<String>,
    /// Only executions that this schedule started.
    #[arg(long, value_name = "ID", value_parser = values::schedule_id)]
    schedule: Option<String>,
    /// Only executions created at or after this time: RFC 3339, milliseconds since 1970, or an age (`1h`).
    #[arg(long, value_name = "TIME", value_parser = values::moment)]
    since: Option<String>,
    /// Only executions created before this time.
    #[arg(long, value_name = "TIME", value_parser = values::moment)]
    until: Option<String>,
    /// Only executions with a suspended step, which waits for an operator to redrive or cancel it.
    #[arg(long)]
    attention: bool,
    /// Filter by attribute value. All names must match, and a repeated name matches any of its values. The name `*`
    /// stands for any attribute. To compare, end the name with .gt, .gte, .lt, .lte or .prefix, as in `amount.gt=100`.
    #[arg(long = "attr", value_name = "NAME=VALUE", value_parser = attribute)]
    attributes: Vec<(String, String)>,
    /// Only unfinished executions that need an operator, with the reason. Short for `--problem stuck`.
    #[arg(long, conflicts_with = "problem")]
    stuck: bool,
    /// Filter by problem: suspended, retrying, no_worker, internal_error, stalled, long_pause, refused_migration,
    /// long_attempt, time_ahead, failed, compensation_failed, uncertain_effects, late_success, dropped_signal,
    /// repeated_signal or cancelled_rerun.
    #[arg(long, value_name = "KIND")]
    problem: Option<String>,
    /// Only executions that failed with this code, or that have a suspended or retrying step with it.
    #[arg(long, value_name = "CODE")]
    error_code: Option<String>,
    /// Only the children of this execution.
    #[arg(long, value_name = "ID", value_parser = values::execution_id)]
    parent: Option<String>,
    /// Only executions whose id starts with this text.
    #[arg(long, value_name = "TEXT")]
    id_prefix: Option<String>,
    /// Only executions that are at this step, as `orbit steps` names it.
    #[arg(long)]
    step: Option<String>,
    /// Only executions that ended at or after this time.
    #[arg(long, value_name = "TIME", value_parser = values::moment)]
    finished_since: Option<String>,
    /// Only executions that ended before this time.
    #[arg(long, value_name = "TIME", value_parser = values::moment)]
    finished_until: Option<String>,
    /// List the oldest executions first.
    #[arg(long)]
    oldest_first: bool,
    /// Show the problems of each execution.
    #[arg(long)]
    explain: bool,
    /// Print only the number of matches.
    #[arg(long, conflicts_with_all = LIST_OPTIONS)]
    count: bool,
    /// Count the matches per workflow, version or error_code. Use commas to combine them.
    #[arg(long, value_name = "FIELD", value_delimiter = ',', conflicts_with_all = LIST_OPTIONS)]
    group_by: Vec<String>,
    /// Page size.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Cursor returned with the previous page.
    #[arg(long)]
    cursor: Option<String>,
    /// Fetch all pages.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    partial: PartialOption,
    #[command(flatten)]
    remote: Remote,
}

/// Execution statuses, the unfinished ones first.
pub(crate) const STATUSES: [&str; 7] =
    ["running", "paused", "completed", "failed", "cancelled", "timed_out", "continued"];

/// Words that users try as a status when they look for stuck executions.
const STUCK_STATUSES: [&str; 7] = ["stuck", "blocked", "pending", "queued", "scheduled", "suspended", "waiting"];

/// The options that do not apply to a count.
const LIST_OPTIONS: [&str; 5] = ["limit", "cursor", "all", "oldest_first", "explain"];

/// The node's default page size.
const PAGE_SIZE: u32 = 50;
/// Page size for `--all`: the node's maximum.
const PAGE_SIZE_MAX: u32 = 1_000;

/// Several pages joined into one.
#[derive(Serialize)]
struct Joined {
    executions: Vec<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
    as_of_ms: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unavailable_shards: Vec<u32>,
}

/// The part of a summary that `explain` adds.
#[derive(Deserialize)]
struct Explained {
    #[serde(default)]
    problems: Vec<Problem>,
}

#[derive(Deserialize)]
struct Counts {
    count: u64,
    #[serde(default)]
    at_least: bool,
    groups: Option<Vec<GroupCount>>,
}

#[derive(Deserialize)]
struct GroupCount {
    workflow: Option<String>,
    version: Option<String>,
    error_code: Option<String>,
    count: u64,
}

impl List {
    /// The filters that have no index. With them, the node may return short or empty pages.
    fn unindexed_filters(&self) -> [(&'static str, Option<&str>); 7] {
        [
            ("problem", self.problem.as_deref().or(self.stuck.then_some("stuck"))),
            ("error_code", self.error_code.as_deref()),
            ("parent", self.parent.as_deref()),
            ("id_prefix", self.id_prefix.as_deref()),
            ("step", self.step.as_deref()),
            ("finished_since", self.finished_since.as_deref()),
            ("finished_until", self.finished_until.as_deref()),
        ]
    }

    /// A request with all filters.
    fn call(&self, resource: &str, limit: Option<u32>) -> Call {
        let statuses = || self.status.iter().map(|status| status.trim()).collect::<Vec<_>>().join(",");
        let has_several = self.status.len() > 1;
        // Send a single status as `status`, because older nodes do not know `statuses`.
        let mut call = Call::get(["v1", resource])
            .query("status", self.status.first().filter(|_| !has_several))
            .query("statuses", has_several.then(statuses))
            .query("workflow", self.workflow.first().filter(|_| self.workflow.len() == 1))
            .query("workflows", (self.workflow.len() > 1).then(|| self.workflow.join(",")))
            .query("version", self.version.as_ref())
            .query("schedule", self.schedule.as_ref())
            .query("since", self.since.as_ref())
            .query("until", self.until.as_ref())
            .query("attention", self.attention.then_some("true"))
            .query("limit", limit);
        for (name, value) in attribute_filters(&self.attributes) {
            call = call.query(format!("attr.{name}"), Some(value));
        }
        self.unindexed_filters().into_iter().fold(call, |call, (name, value)| call.query(name, value))
    }

    async fn page(&self, report: &Report<'_>, cursor: Option<&String>, limit: Option<u32>) -> Result<Response, Error> {
        let call = self
            .call("executions", limit)
            .query("oldest_first", self.oldest_first.then_some("true"))
            .query("explain", self.explain.then_some("true"));
        report.send(&call.query("cursor", cursor)).await.map_err(|error| match error {
            // If several statuses were given, report an invalid cursor as a usage error, so that the exit code is the
            // same as in earlier releases.
            client::Error::Refused(refusal)
                if self.status.len() > 1 && self.cursor.is_some() && is_about_the_cursor(&refusal) =>
            {
                Error::Usage(refusal.message)
            }
            other => other.into(),
        })
    }

    fn show(&self, page: ExecutionPage, report: &Report<'_>, output: &mut Output) -> Result<(), Error> {
        if self.remote.output == OutputFormat::Table {
            let is_empty = page.executions.is_empty() && page.next_cursor.is_none();
            match self.explain || self.stuck || self.problem.is_some() {
                true => print_explained(&page, output)?,
                false => print(&page, output)?,
            }
            if let Some(cursor) = page.next_cursor {
                output.note(format_args!("there are more executions; repeat with --cursor {cursor} or --all"));
            }
            if self.attention && is_empty {
                output.note("tip: --attention finds only failed steps; `orbit queues` finds tasks that have no worker");
            }
            return Ok(());
        }
        let joined = Joined {
            executions: page.executions,
            next_cursor: page.next_cursor,
            as_of_ms: page.as_of_ms,
            unavailable_shards: report.omitted(),
        };
        let text = serde_json::to_string(&joined).map_err(|error| Error::System(error.to_string()))?;
        self.remote.show_text(self.remote.output, &text, output);
        Ok(())
    }
}

impl RemoteCommand for List {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let report = self.partial.report(client, &self.remote);
        let listed = self.list(&report, output).await.and_then(|()| report.finish());
        let is_guess = |status: &String| STUCK_STATUSES.iter().any(|guess| status.eq_ignore_ascii_case(guess));
        if self.status.iter().any(is_guess) {
            return listed.map_err(|error| error.with_hint("INVALID_REQUEST", help::STUCK));
        }
        listed
    }
}

impl List {
    async fn list(&self, report: &Report<'_>, output: &mut Output) -> Result<(), Error> {
        if self.count || !self.group_by.is_empty() {
            let fields = (!self.group_by.is_empty()).then(|| self.group_by.join(","));
            let response = report.send(&self.call("executions:count", None).query("group_by", fields)).await?;
            output.warnings_of(&response);
            return self.remote.show(&response, output, print_counts);
        }
        let limit = self.limit.or(self.all.then_some(PAGE_SIZE_MAX));
        let response = self.page(report, self.cursor.as_ref(), limit).await?;
        output.warnings_of(&response);
        let compares = self.workflow.len() > 1
            || attribute_filters(&self.attributes).iter().any(|(name, _)| name.contains(['.', '*']));
        if !self.all && !compares && self.unindexed_filters().iter().all(|(_, value)| value.is_none()) {
            match self.remote.output {
                OutputFormat::Table => self.show(response.read()?, report, output)?,
                format => self.remote.show_text(format, &response.text, output),
            }
            return Ok(());
        }
        let mut page: ExecutionPage = response.read()?;
        while let Some(cursor) = &page.next_cursor {
            let found = if self.all { 0 } else { u32::try_from(page.executions.len()).unwrap_or(u32::MAX) };
            let missing = limit.unwrap_or(PAGE_SIZE).saturating_sub(found);
            if missing == 0 {
                break;
            }
            let next: ExecutionPage = self.page(report, Some(cursor), Some(missing)).await?.read()?;
            page.executions.extend(next.executions);
            page.next_cursor = next.next_cursor;
        }
        self.show(page, report, output)
    }
}

/// True if the node refused the request because of its cursor. The word `cursor` in the message is not enough: an older
/// node's error for the unknown parameter `statuses` also lists `cursor` among the valid parameters.
fn is_about_the_cursor(refusal: &ApiError) -> bool {
    refusal.code == "INVALID_REQUEST" && refusal.message.contains("cursor") && !refusal.message.contains("`statuses`")
}

/// Parses `NAME=VALUE`.
pub(super) fn attribute(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = pair.ok_or("expected NAME=VALUE, for example customer=c1")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Joins the values of a repeated name into one list.
pub(super) fn attribute_filters(given: &[(String, String)]) -> Vec<(String, String)> {
    let mut filters = Vec::new();
    for (index, (name, value)) in given.iter().enumerate() {
        let values = Vec::from_iter(given.iter().filter(|(other, _)| other == name).map(|(_, value)| value));
        if values.len() == 1 || name.contains('.') {
            filters.push((name.clone(), value.clone()));
        } else if given[..index].iter().all(|(earlier, _)| earlier != name) {
            filters.push((format!("{name}.in"), serde_json::json!(values).to_string()));
        }
    }
    filters
}

/// Formats attributes as `customer=c1 total=12`.
fn attributes(summary: &Summary) -> String {
    let shown = summary.attributes.iter().map(|(name, value)| {
        let text = serde_json::from_str::<String>(value.get()).unwrap_or_else(|_| value.get().to_owned());
        format!("{name}={text}")
    });
    shown.collect::<Vec<_>>().join(" ")
}

fn print_counts(output: &mut Output, counts: Counts) {
    match counts.groups {
        None => output.line(counts.count),
        Some(groups) => {
            let row = |GroupCount { workflow, version, error_code, count }| {
                [Some(count.to_string()), workflow, version, error_code].map(Option::unwrap_or_default).to_vec()
            };
            let rows = groups.into_iter().map(row).collect();
            table::print(output, &["COUNT", "WORKFLOW", "VERSION", "ERROR"], rows, &wording::no_executions());
        }
    }
    if counts.at_least {
        output.note("counting stopped early, so there may be more; narrow the filter for an exact count");
    }
}

fn parse<T: serde::de::DeserializeOwned>(execution: &RawValue) -> Result<T, client::Error> {
    serde_json::from_str(execution.get()).map_err(|error| client::Error::NotUnderstood { why: error.to_string() })
}

/// Prints the executions with their problems, and a tip for each kind.
fn print_explained(page: &ExecutionPage, output: &mut Output) -> Result<(), Error> {
    let (mut rows, mut kinds) = (Vec::new(), Vec::new());
    for execution in &page.executions {
        let (summary, Explained { problems }): (Summary, _) = (parse(execution)?, parse(execution)?);
        rows.push(vec![
            summary.execution_id,
            format!("{} {}", summary.workflow, summary.version),
            summary.status,
            problems.iter().map(|problem| problem.since_ms).min().map(time::seconds).unwrap_or_default(),
            problems.iter().map(|problem| problem.message.as_str()).collect::<Vec<_>>().join("; "),
        ]);
        kinds.extend(problems.into_iter().map(|problem| problem.kind));
    }
    table::print(output, &["ID", "WORKFLOW", "STATUS", "SINCE", "WHY"], rows, &wording::no_executions());
    problems::note_remedies(output, |kind| kinds.iter().any(|found| found == kind));
    Ok(())
}

fn print(page: &ExecutionPage, output: &mut Output) -> Result<(), Error> {
    let mut rows = Vec::new();
    for execution in &page.executions {
        let summary: Summary = parse(execution)?;
        let attributes = attributes(&summary);
        rows.push(vec![
            summary.execution_id,
            format!("{} {}", summary.workflow, summary.version),
            summary.status,
            time::seconds(summary.created_at_ms),
            summary.finished_at_ms.map(time::seconds).unwrap_or_default(),
            if summary.attention == 0 { String::new() } else { summary.attention.to_string() },
            attributes,
            summary.error.map(|error| error.code).unwrap_or_default(),
        ]);
    }
    let headings = ["ID", "WORKFLOW", "STATUS", "CREATED", "FINISHED", "ATTENTION", "ATTRIBUTES", "ERROR"];
    table::print(output, &headings, rows, &wording::no_executions());
    Ok(())
}

//! Bulk actions on all executions that match a filter.
//!
//! The command previews the matches and asks for confirmation. The node then runs a batch, which continues if the
//! command exits.

use std::collections::BTreeMap;
use std::time::Duration;

use orbit_client::responses::{Batch, BatchStarted, ExecutionPage, Summary};
use orbit_client::{self as client, Call, Client, Idempotency, Response};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;
use workflow::value::Payload;

use super::migrate::MigrationTarget;
use super::prediction::{self, OnRepeat};
use crate::cli::Error;
use crate::cli::args::filter;
use crate::cli::args::remote::Remote;
use crate::cli::output::progress::Progress;
use crate::cli::output::{Output, OutputFormat, confirm, counted, table, wording};

/// Maximum number of executions listed in a preview, and of errors listed in a result.
const SHOWN: usize = 5;
/// The initial and the maximum polling interval.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Options that select many executions instead of one.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Batch options")]
pub(crate) struct BulkOptions {
    /// Act on all matching executions. Keys: status, workflow, version, schedule, since, until, attention, problem,
    /// error_code, parent, id_prefix, step, finished_since, finished_until and attr.NAME; values and comparisons as in
    /// `list`. For any of several, write `workflows=a,b` or `attr.NAME.in=["a","b"]`.
    /// In an attribute's value, write `,,` for a comma that is followed by `NAME=`.
    #[arg(long, value_name = "KEY=VALUE,…", value_parser = filter::parse)]
    filter: Vec<filter::Conditions>,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Print the batch id and do not wait for the batch to finish.
    #[arg(long, requires = "filter")]
    no_wait: bool,
    /// Reason for the batch, which `orbit batches` shows.
    #[arg(long, value_name = "TEXT", requires = "filter")]
    note: Option<String>,
}

/// Request body that starts a batch.
#[derive(Serialize)]
struct Request<'a> {
    filter: BTreeMap<&'a str, &'a str>,
    #[serde(flatten)]
    action: &'a BulkAction<'a>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    dry_run: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    list_ids: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    predict: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<&'a str>,
}

/// The number of executions that match a filter, and the ids of the first ones.
#[derive(Deserialize)]
pub(super) struct Matches {
    pub(super) total: u64,
    #[serde(default)]
    pub(super) at_least: bool,
    pub(super) execution_ids: Vec<String>,
}

/// The action applied to each execution.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct BulkAction<'a> {
    pub(crate) action: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reason: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) force: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) with_children: bool,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    pub(crate) steps: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) redrive_action: Option<super::redrive::Action>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) output: Option<Payload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) signal: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) payload: Option<Payload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) from_step: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) on_repeat: Option<OnRepeat>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) for_ms: Option<u64>,
    #[serde(flatten)]
    pub(crate) migration: Option<MigrationTarget<'a>>,
    /// Only a preview takes this field and the next.
    #[serde(flatten)]
    pub(crate) correction: Option<super::correction::Correction>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) end_attempt: bool,
}

impl BulkOptions {
    /// True if a filter was given.
    pub(crate) fn is_given(&self) -> bool {
        !self.filter.is_empty()
    }

    fn conditions(&self) -> impl Iterator<Item = &(String, String)> {
        self.filter.iter().flat_map(|conditions| &conditions.0)
    }

    /// True if the command neither prompts nor waits.
    pub(super) fn is_unattended(&self) -> bool {
        self.yes && self.no_wait
    }

    /// The filter's conditions. Fails unless they name a workflow, which any action on a version requires.
    pub(super) fn conditions_of_one_workflow(&self) -> Result<BTreeMap<&str, &str>, Error> {
        let missing = || Error::Usage("a version belongs to one workflow; add workflow=NAME to --filter".to_owned());
        Some(filter::combine(&self.filter)?)
            .filter(|conditions| conditions.contains_key("workflow"))
            .ok_or_else(missing)
    }

    fn request<'a>(&'a self, action: &'a BulkAction<'a>) -> Result<Request<'a>, Error> {
        let filter = match action.migration {
            Some(_) => self.conditions_of_one_workflow()?,
            None => filter::combine(&self.filter)?,
        };
        Ok(Request { filter, action, dry_run: false, list_ids: false, predict: false, note: self.note.as_deref() })
    }

    /// The executions that a batch would act on.
    pub(super) async fn matches(&self, client: &Client, action: &BulkAction<'_>) -> Result<Matches, Error> {
        let request = Request { dry_run: true, list_ids: true, ..self.request(action)? };
        Ok(client.send(&Call::read_only_post(["v1", "executions:batch"]).json(&request)).await?.read()?)
    }

    /// A dry run that predicts refusals.
    pub(super) async fn predict(&self, client: &Client, action: &BulkAction<'_>) -> Result<Response, Error> {
        let request = Request { dry_run: true, predict: true, ..self.request(action)? };
        Ok(client.send(&Call::read_only_post(["v1", "executions:batch"]).json(&request)).await?)
    }

    /// The execution id, or `None` for a bulk action.
    pub(crate) fn single_id<'a>(&self, id: Option<&'a String>, action: &str) -> Result<Option<&'a str>, Error> {
        // Allow `--yes` with `delete ID`. That command never prompts, but users of other tools pass the flag out of
        // habit.
        let has_stray_option = self.no_wait || (self.yes && action != "delete");
        match id {
            Some(_) if self.is_given() => Err(Error::Usage("specify either an execution id or --filter".to_owned())),
            Some(_) if has_stray_option => Err(Error::Usage("--yes and --no-wait require --filter".to_owned())),
            Some(_) if self.note.is_some() => Err(Error::Usage("--note requires --filter".to_owned())),
            id => Ok(id.map(String::as_str)),
        }
    }

    /// Previews the matches, asks for confirmation and runs the batch.
    pub(crate) async fn act(
        &self,
        remote: &Remote,
        client: &Client,
        output: &mut Output,
        action: &BulkAction<'_>,
    ) -> Result<(), Error> {
        let request = Request { dry_run: true, ..self.request(action)? };
        // Count the matches with a dry run, which is safe to retry.
        let counted = client.send(&batch(&request, Idempotency::Idempotent)).await?;
        let found: BatchStarted = counted.read()?;
        output.warnings_of(&counted);
        if found.total == 0 && !found.at_least {
            match remote.output {
                OutputFormat::Table => output.line(wording::no_executions()),
                format => remote.show_text(format, &counted.text, output),
            }
            return Ok(());
        }
        self.preview(client, output, &found).await?;
        let mut action = action.clone();
        if action.on_repeat.is_none() && !self.yes && confirm::has_terminal() {
            action.on_repeat = prediction::ask_consent(self, client, output, &action).await?;
        }
        self.confirm(question(&action, &found))?;
        self.start(remote, client, output, &action).await
    }

    /// Starts the batch and, without `--no-wait`, follows it.
    pub(super) async fn start(
        &self,
        remote: &Remote,
        client: &Client,
        output: &mut Output,
        action: &BulkAction<'_>,
    ) -> Result<(), Error> {
        let request = self.request(action)?;
        let next = || "check progress with `orbit list` and the same filter".to_owned();
        let started = client.send(&batch(&request, Idempotency::NotIdempotent)).await;
        let started = started.map_err(|error| Error::from(error).with_next_step(next))?;
        let BatchStarted { batch_id, .. } = started.read()?;
        let missing = || client::Error::NotUnderstood { why: "the batch id is missing".to_owned() };
        let id = batch_id.ok_or_else(missing)?;
        if self.no_wait {
            match remote.output {
                OutputFormat::Table => output.line(id),
                format => remote.show_text(format, &started.text, output),
            }
            return Ok(());
        }
        output.note(format_args!("batch {id} continues if you stop this command; `orbit batch {id}` shows progress"));
        let done = follow(client, &id).await?;
        let Batch { failed, total, .. } = done.read()?;
        remote.show(&done, output, |output, state| print(output, &state))?;
        if failed > 0 { Err(Error::BatchFailed { id, failed, total }) } else { Ok(()) }
    }

    /// Prints the number of matches and the first few.
    async fn preview(&self, client: &Client, output: &mut Output, found: &BatchStarted) -> Result<(), Error> {
        let mut call = Call::get(["v1", "executions"]).query("limit", Some(SHOWN));
        for (key, value) in self.conditions() {
            call = call.query(key.clone(), Some(value));
        }
        let page: ExecutionPage = client.send(&call).await?.read()?;
        // A list ignores this condition, but the batch does not.
        let without_attention = self.conditions().any(|(key, value)| key == "attention" && value == "false");
        let mut rows = Vec::new();
        for execution in page.executions.iter().take(SHOWN) {
            let Summary { execution_id, workflow, version, status, attention, .. } =
                serde_json::from_str(execution.get())
                    .map_err(|error| client::Error::NotUnderstood { why: error.to_string() })?;
            if attention == 0 || !without_attention {
                rows.push(vec![execution_id, format!("{workflow} {version}"), status]);
            }
        }
        let more = found.total.saturating_sub(rows.len() as u64);
        for line in table::lines(&["ID", "WORKFLOW", "STATUS"], rows) {
            output.note(line);
        }
        if more > 0 {
            output.note(format_args!("and {}{more} more", if found.at_least { "at least " } else { "" }));
        }
        Ok(())
    }

    /// Requires confirmation at a terminal, or `--yes`.
    pub(super) fn confirm(&self, question: String) -> Result<(), Error> {
        if self.yes { Ok(()) } else { confirm::ask(question) }
    }
}

/// The confirmation prompt, such as `Cancel 120 executions?`.
fn question(action: &BulkAction<'_>, found: &BatchStarted) -> String {
    let name = if action.for_ms == Some(0) { "release" } else { action.action.trim_end_matches("_now") };
    let verb = name[..1].to_uppercase() + &name[1..];
    let with = match (action.force, action.signal) {
        _ if action.with_children => " and all descendants".to_owned(),
        (true, _) => ", without undoing anything".to_owned(),
        (false, Some(signal)) => format!(" with {signal}"),
        (false, None) => action.migration.map(|target| format!(" on version {}", target.version)).unwrap_or_default(),
    };
    let at_least = if found.at_least { "at least " } else { "" };
    let count = usize::try_from(found.total).unwrap_or(usize::MAX);
    format!("{verb} {at_least}{}{with}?", counted(count, "execution"))
}

fn batch(request: &Request<'_>, idempotency: Idempotency) -> Call {
    Call::post(["v1", "executions:batch"], idempotency).json(request)
}

/// Waits for a batch to finish and prints its progress to stderr.
async fn follow(client: &Client, id: &str) -> Result<Response, Error> {
    let (mut pause, mut line) = (POLL_INTERVAL.0, Progress::new());
    loop {
        let response = client.send(&Call::get(["v1", "batches", id])).await?;
        let state: Batch = response.read()?;
        line.update(&progress(&state));
        if state.status == "DONE" {
            return Ok(response);
        }
        sleep(pause).await;
        pause = (pause * 2).min(POLL_INTERVAL.1);
    }
}

/// A progress line, such as `cancel: 50 of 120, 2 failed`.
fn progress(state: &Batch) -> String {
    let Batch { action, done, failed, skipped, total, .. } = state;
    let more = if state.at_least { " or more" } else { "" };
    let failures = if *failed > 0 { format!(", {failed} failed") } else { String::new() };
    let skips = if *skipped > 0 { format!(", {skipped} skipped") } else { String::new() };
    format!("{action}: {} of {total}{more}{failures}{skips}", done + failed + skipped)
}

/// Prints the progress or result of a batch.
pub(crate) fn print(output: &mut Output, state: &Batch) {
    let Batch { action, done, failed, errors, .. } = state;
    let suffix = match (state.status.as_str(), state.stopped) {
        ("DONE", true) => ", stopped".to_owned(),
        ("DONE", false) => String::new(),
        _ => wording::batch_running(),
    };
    let total = if state.at_least { format!("at least {}", state.total) } else { state.total.to_string() };
    output.line(wording::batch_result(action, done, failed, total) + &suffix);
    if state.skipped > 0 {
        output.line(format_args!("  skipped: {}", state.skipped));
    }
    if state.needed_consent > 0 {
        output.note(format_args!("warning: {} needed consent; --on-repeat decides about those", state.needed_consent));
    }
    if let Some(version) = &state.version {
        output.line(format_args!("  version: {version}"));
    }
    if let Some(note) = &state.note {
        output.line(format_args!("  note: {note}"));
    }
    for error in errors.iter().take(SHOWN) {
        output.line(format_args!("  {} {}: {}", error.execution_id, error.code, error.message));
    }
    state.warnings.iter().for_each(|warning| output.note(format_args!("warning: {warning}")));
    if state.warned > state.warnings.len() as u64 {
        output.note(format_args!("warning: {} executions have warnings in all", state.warned));
    }
    let more = failed.saturating_sub(errors.len().min(SHOWN) as u64);
    if more > 0 {
        output.line(format_args!("  {}", wording::more_batch_errors(more)));
    }
}

#[cfg(test)]
mod tests {
    use super::{BatchStarted, BulkAction, question};

    #[test]
    fn confirmation_names_the_action_and_the_count() {
        let found = |total, at_least| BatchStarted { batch_id: None, total, at_least };
        let of = |action| BulkAction { action, ..BulkAction::default() };
        assert_eq!(question(&of("cancel"), &found(120, false)), "Cancel 120 executions?");
        assert_eq!(question(&of("delete"), &found(1, false)), "Delete 1 execution?");
        let force = BulkAction { force: true, ..of("cancel") };
        assert_eq!(
            question(&force, &found(20_000, true)),
            "Cancel at least 20000 executions, without undoing anything?"
        );
        let signal = BulkAction { signal: Some("tell"), ..of("signal") };
        assert_eq!(question(&signal, &found(2, false)), "Signal 2 executions with tell?");
    }
}

//! `orbit redrive ID`: continues a failed execution, or acts on the suspended steps of a running execution.

use clap::ValueEnum;
use orbit_client::responses::{ErrorSummary, State, Warnings};
use orbit_client::{Call, Client, Idempotency};
use serde::Serialize;
use workflow::value::Payload;

use super::bulk::{BulkAction, BulkOptions};
use super::correction::{Correction, CorrectionOptions};
use super::migrate::MigrationTarget;
use super::prediction::{self, OnRepeat};
use super::preview;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{help, values};
use crate::cli::output::{Output, counted, wording};

/// Maximum number of failed steps that are listed after a redrive.
const FAILURES_SHOWN: usize = 5;

/// Continue a failed execution from the point of failure, or retry, resolve or fail suspended units.
#[derive(Debug, clap::Args)]
#[command(after_help = help::REDRIVE)]
pub(crate) struct Redrive {
    /// Execution id.
    #[arg(value_parser = values::execution_id, required_unless_present = "filter")]
    id: Option<String>,
    /// Key of a unit to redrive; may be repeated. Defaults to all failed, cancelled and suspended units. A unit that
    /// waits for its next attempt is retried now. In a failed execution, the other failed and cancelled units also run
    /// again.
    #[arg(long = "step", value_name = "KEY")]
    steps: Vec<String>,
    /// Deliver the dropped signal of this open item again, as `orbit effects` names it.
    #[arg(long, value_name = "ITEM", requires = "id")]
    #[arg(conflicts_with_all = ["steps", "action", "value", "version", "input", "filter", "retry_now", "dry_run"])]
    item: Option<String>,
    /// Action to apply to the units.
    #[arg(long, value_enum, default_value_t = Action::Retry)]
    action: Action,
    /// Output of resolved units: JSON, @FILE, or @- for stdin; defaults to null.
    #[arg(long, value_name = "JSON")]
    value: Option<String>,
    /// First migrate to this version, or to `latest`. If the redrive is refused, the version stays.
    #[arg(long, alias = "to", value_parser = values::name)]
    version: Option<String>,
    /// Allow a version that removes the compensation of work that has already started.
    #[arg(long, requires = "version")]
    drop_compensations: bool,
    /// First end the running attempts of the named units, with an unknown outcome.
    #[arg(long, requires = "steps", conflicts_with = "filter")]
    end_attempt: bool,
    #[command(flatten)]
    correction: CorrectionOptions,
    /// With --filter: end the back-off of every step that waits for its next attempt, and redrive nothing else. This
    /// uses up one of its attempts.
    #[arg(long, conflicts_with_all = ["id", "steps", "action", "value", "input", "version", "drop_compensations"])]
    retry_now: bool,
    /// With --filter: what to do with an execution that needs consent, for example because finished work would run
    /// again. Without it, a terminal asks; otherwise the default is run.
    #[arg(long, value_enum, value_name = "CHOICE", requires = "filter", conflicts_with_all = ["id", "retry_now"])]
    on_repeat: Option<OnRepeat>,
    /// Only show what would follow.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    bulk: BulkOptions,
}

/// Action to apply to the units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Action {
    /// Retry the units.
    Retry,
    /// Mark the units as succeeded, with --value as their output.
    Resolve,
    /// Fail the units.
    Fail,
}

#[derive(Serialize)]
struct Request<'a> {
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    steps: &'a [String],
    action: Action,
    #[serde(skip_serializing_if = "Option::is_none")]
    output: Option<Payload>,
    #[serde(flatten)]
    migration: Option<MigrationTarget<'a>>,
    #[serde(flatten)]
    correction: Option<Correction>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    end_attempt: bool,
}

impl RemoteCommand for Redrive {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if let (Some(id), Some(item)) = (&self.id, &self.item) {
            return self.redeliver(id, item, client, output).await;
        } else if self.retry_now {
            let action = BulkAction { action: "retry_now", ..BulkAction::default() };
            return match self.dry_run {
                true => prediction::show(&self.bulk, &self.remote, client, output, &action).await,
                false => self.bulk.act(&self.remote, client, output, &action).await,
            };
        }
        let target = |version| MigrationTarget {
            version,
            at: None,
            drop_compensations: self.drop_compensations,
            update_queued_tasks: false,
        };
        let migration = self.version.as_deref().map(target);
        let action = BulkAction {
            action: "redrive",
            steps: &self.steps,
            redrive_action: Some(self.action),
            output: self.value.as_deref().map(values::payload).transpose()?,
            migration,
            correction: self.correction.read()?,
            end_attempt: self.end_attempt,
            on_repeat: self.on_repeat,
            ..BulkAction::default()
        };
        let id = match self.bulk.single_id(self.id.as_ref(), "redrive")? {
            None if action.correction.is_some() => return Err(Error::Usage("--input needs one execution".to_owned())),
            None if self.dry_run => return preview::matching(&self.bulk, &self.remote, client, output, &action).await,
            None => return self.bulk.act(&self.remote, client, output, &action).await,
            Some(id) if self.dry_run => return preview::one(id, &self.remote, client, output, &action).await,
            Some(id) => id,
        };
        let warnings = if migration.is_some() { preview::warnings(id, client, &action).await } else { Vec::new() };
        let BulkAction { steps, output: value, correction, end_attempt, .. } = action;
        let request = Request { steps, action: self.action, output: value, migration, correction, end_attempt };
        // Do not retry this request, because a retry could redrive a step that has failed again in the meantime.
        let call = Call::post(["v1", "executions", id, "redrive"], Idempotency::NotIdempotent).json(&request);
        let next = || format!("check `orbit history {id}` for a recent WorkflowRedriven event");
        let response = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))?;
        self.remote.show(&response, output, |output, state: State| {
            if self.version.is_some() {
                output.line(format_args!("{id} is now on {} {}.", state.workflow, state.version));
            }
            print(output, state);
        })?;
        let reported = response.read::<Warnings>().unwrap_or_default().warnings;
        let reported = reported.iter().map(|warning| format!("warning: {warning}"));
        reported.filter(|warning| !warnings.contains(warning)).for_each(|warning| output.note(warning));
        warnings.iter().for_each(|warning| output.note(warning));
        // Skip the note about new failures if the response cannot be parsed, so that `--output json` still succeeds.
        if let Ok(state) = response.read() {
            self.note_new_failures(&state, output);
        }
        Ok(())
    }
}

impl Redrive {
    async fn redeliver(&self, id: &str, item: &str, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "executions", id, "redrive"], Idempotency::NotIdempotent);
        let next = || format!("check with `orbit effects {id}`; retrying is safe");
        let response = client.send(&call.json(&serde_json::json!({"item_id": item}))).await;
        let response = response.map_err(|error| Error::from(error).with_next_step(next))?;
        self.remote.show(&response, output, |output, _: State| {
            output.line(format_args!("Delivered the signal of {item} to {id} again."));
        })
    }

    /// Prints a note if the redriven execution failed again immediately. The typical cause is a wrong expression that
    /// only a newer workflow version has corrected.
    fn note_new_failures(&self, state: &State, output: &mut Output) {
        let State { execution_id: id, workflow, version, .. } = state;
        let failures: Vec<_> = match self.action {
            Action::Fail => return,
            _ if state.status == "FAILED" => state.error.iter().map(|error| (id, error)).collect(),
            Action::Resolve => return,
            Action::Retry => {
                let was_retried = |key| self.steps.is_empty() || self.steps.contains(key);
                let units = state.units.iter().filter(|(key, unit)| unit.status == "SUSPENDED" && was_retried(*key));
                units.filter_map(|(key, unit)| Some((key, unit.error.as_ref()?))).take(FAILURES_SHOWN).collect()
            }
        };
        for (name, ErrorSummary { code, message }) in &failures {
            let separator = if message.is_empty() { "" } else { ": " };
            output.note(format_args!("{name} failed again with {code}{separator}{message}"));
        }
        if !failures.is_empty() {
            output.note(format_args!(
                "{id} is pinned to {workflow} {version}, so deploy a fix and run `orbit redrive {id} --version \
                 latest`, or skip the step with `orbit redrive {id} --step KEY --action resolve --value JSON`"
            ));
        }
    }
}

fn print(output: &mut Output, state: State) {
    let State { execution_id, status, attention, .. } = &state;
    output.line(match attention {
        0 if state.is_finished() => format!("{execution_id} {status}"),
        0 => wording::redriven(execution_id, status),
        count => wording::redriven_with_suspended(execution_id, status, counted(*count as usize, "unit")),
    });
}

/// Points out that a resume or a cancel does not move suspended steps and compensations.
pub(super) fn note_suspended(output: &mut Output, State { execution_id, attention, .. }: &State) {
    if *attention > 0 {
        output.note(format_args!("suspended steps still wait; retry them with `orbit redrive {execution_id}`"));
    }
}

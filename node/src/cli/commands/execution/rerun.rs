//! `orbit rerun ID --from STEP`: starts a new execution that keeps the earlier results of a finished one.

use std::collections::BTreeMap;

use orbit_client::responses::Warnings;
use orbit_client::{Call, Client, Idempotency};
use serde::{Deserialize, Serialize};

use super::bulk::{BulkAction, BulkOptions};
use super::correction::{Correction, CorrectionOptions};
use super::migrate::MigrationTarget;
use super::prediction::{self, OnRepeat};
use super::preview::SAMPLE_MAX;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{help, values};
use crate::cli::output::Output;

/// Start a new execution that repeats a finished one from a step, and keeps its other results.
#[derive(Debug, clap::Args)]
#[command(after_help = help::RERUN)]
pub(crate) struct Rerun {
    /// Id of the finished execution.
    #[arg(value_parser = values::execution_id, required_unless_present = "filter")]
    id: Option<String>,
    /// The step that runs again, with all that depends on it.
    #[arg(long, value_name = "STEP")]
    from: String,
    /// Version of the new execution, or `latest`; defaults to that of the finished one.
    #[arg(long, value_parser = values::name)]
    version: Option<String>,
    /// Id of the new execution; repeated reruns with the same id create one execution.
    #[arg(long = "id", value_parser = values::execution_id, conflicts_with = "filter")]
    new_id: Option<String>,
    #[command(flatten)]
    correction: CorrectionOptions,
    /// With --filter: what to do with an execution that needs consent, for example because finished work would run
    /// again. Without it, a terminal asks; otherwise the default is run.
    #[arg(long, value_enum, value_name = "CHOICE", requires = "filter", conflicts_with = "id")]
    on_repeat: Option<OnRepeat>,
    /// Only report which results would be kept.
    #[arg(long)]
    dry_run: bool,
    /// Print the new id and nothing else.
    #[arg(short, long, conflicts_with_all = ["output", "dry_run", "filter"])]
    quiet: bool,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    bulk: BulkOptions,
}

#[derive(Serialize)]
struct Request<'a> {
    from_step: &'a str,
    version: Option<&'a str>,
    new_execution_id: &'a str,
    dry_run: bool,
    #[serde(flatten)]
    correction: Option<Correction>,
}

#[derive(Deserialize)]
struct Response {
    execution_id: String,
    version: String,
    created: bool,
    kept_steps: Vec<String>,
    repeated_steps: Vec<String>,
}

impl RemoteCommand for Rerun {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let Some(id) = self.bulk.single_id(self.id.as_ref(), "rerun")? else {
            return self.rerun_matching(client, output).await;
        };
        // Generate an execution id if none was given, so that retries are safe.
        let new_id = self.new_id.clone().unwrap_or_else(|| uuid::Uuid::now_v7().to_string());
        let path = ["v1", "executions", id, "rerun"];
        let call = if self.dry_run { Call::read_only_post(path) } else { Call::post(path, Idempotency::Idempotent) };
        let call = call.json(&Request {
            from_step: &self.from,
            version: self.version.as_deref(),
            new_execution_id: &new_id,
            dry_run: self.dry_run,
            correction: self.correction.read()?,
        });
        let next = || format!("check with `orbit show {new_id}`; retrying with --id {new_id} is safe");
        let response = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))?;
        self.remote.show(&response, output, |output, response| self.print(id, response, output))?;
        for warning in response.read::<Warnings>().unwrap_or_default().warnings {
            output.note(format_args!("warning: {warning}"));
        }
        if self.dry_run {
            super::forecast::note_undone_work(&response, output);
        }
        Ok(())
    }
}

impl Rerun {
    async fn rerun_matching(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if self.correction.read()?.is_some() {
            return Err(Error::Usage("--input needs one execution".to_owned()));
        }
        let target =
            |version| MigrationTarget { version, at: None, drop_compensations: false, update_queued_tasks: false };
        let migration = self.version.as_deref().map(target);
        let action = BulkAction {
            action: "rerun",
            from_step: Some(&self.from),
            migration,
            on_repeat: self.on_repeat,
            ..BulkAction::default()
        };
        if self.dry_run || !self.bulk.is_unattended() {
            self.warn_of_repeats(&action, client, output).await?;
        }
        match self.dry_run {
            true => prediction::show(&self.bulk, &self.remote, client, output, &action).await,
            false => self.bulk.act(&self.remote, client, output, &action).await,
        }
    }

    /// Prints the warnings of the first matches, grouped. The batch reports refusals itself.
    async fn warn_of_repeats(
        &self,
        action: &BulkAction<'_>,
        client: &Client,
        output: &mut Output,
    ) -> Result<(), Error> {
        let (mut ids, mut counts) = (self.bulk.matches(client, action).await?.execution_ids, BTreeMap::new());
        ids.truncate(SAMPLE_MAX);
        let request = serde_json::json!({"from_step": self.from, "version": self.version, "dry_run": true});
        for id in &ids {
            let response = client.send(&Call::read_only_post(["v1", "executions", id, "rerun"]).json(&request)).await;
            for warning in response.and_then(|response| response.read::<Warnings>()).unwrap_or_default().warnings {
                *counts.entry(warning.replacen(&format!(" {id} "), " ID ", 1)).or_insert(0) += 1;
            }
        }
        for (warning, count) in counts {
            output.note(format_args!("warning: in {count} of {} tested, {warning}", ids.len()));
        }
        Ok(())
    }

    fn print(&self, id: &str, response: Response, output: &mut Output) {
        let Response { execution_id, version, created, kept_steps, repeated_steps } = response;
        if self.quiet {
            return output.line(execution_id);
        }
        let rerun = format!("a rerun of {id} on version {version}");
        output.line(match created {
            _ if self.dry_run => format!("This would start {rerun}."),
            true => format!("Started {execution_id}, {rerun}."),
            false => format!("{execution_id} already exists as {rerun}."),
        });
        for (label, steps) in [("keeps  ", kept_steps), ("repeats", repeated_steps)] {
            output
                .line(format_args!("  {label} {}", if steps.is_empty() { "no step".into() } else { steps.join(", ") }));
        }
    }
}

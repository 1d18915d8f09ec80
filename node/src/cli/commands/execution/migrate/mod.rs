//! `orbit migrate ID… --to VERSION`: moves executions to another version of their workflow.

use orbit_client::migration::Finding;
use orbit_client::{Call, Client, Idempotency};
use serde::{Deserialize, Serialize};

use super::bulk::{BulkAction, BulkOptions};
use super::targets::Targets;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{filter, help, values};
use crate::cli::output::{Output, OutputFormat, counted};

mod check;

/// Move running executions to another version of their workflow.
#[derive(Debug, clap::Args)]
#[command(after_help = help::MIGRATE)]
pub(crate) struct Migrate {
    /// The version to move to, or `latest`.
    #[arg(long, alias = "version", value_name = "VERSION", value_parser = values::name)]
    to: String,
    /// Keep the current run as it is, and change the version at the next `continue_as_new`.
    #[arg(long)]
    at_next_run: bool,
    /// Allow a version that removes the compensation of work that has already started.
    #[arg(long, conflicts_with = "at_next_run")]
    drop_compensations: bool,
    /// Give the tasks that wait for a worker or a limit the new version's input and contract.
    #[arg(long, conflicts_with = "at_next_run")]
    update_queued_tasks: bool,
    /// Only report which executions can move, and why the others cannot.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    targets: Targets,
}

/// The request fields that describe a migration.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct MigrationTarget<'a> {
    pub(crate) version: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) at: Option<&'static str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) drop_compensations: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) update_queued_tasks: bool,
}

#[derive(Serialize)]
struct Request<'a> {
    #[serde(flatten)]
    target: MigrationTarget<'a>,
    dry_run: bool,
}

#[derive(Deserialize)]
struct Response {
    from_version: String,
    version: String,
    outcome: String,
    obstacles: Vec<Finding>,
    warnings: Vec<Finding>,
    effects: Vec<Finding>,
}

impl RemoteCommand for Migrate {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if let Some(bulk) = self.targets.bulk("migrate")? {
            return self.migrate_matching(bulk, client, output).await;
        }
        let one = async |id: &str, output: &mut Output| self.migrate(client, id, output).await;
        self.targets.each(&self.remote, output, one).await
    }
}

impl Migrate {
    fn target<'a>(&self, version: &'a str) -> MigrationTarget<'a> {
        let at = self.at_next_run.then_some("next_run");
        MigrationTarget {
            version,
            at,
            drop_compensations: self.drop_compensations,
            update_queued_tasks: self.update_queued_tasks,
        }
    }

    async fn migrate(&self, client: &Client, id: &str, output: &mut Output) -> Result<(), Error> {
        let path = ["v1", "executions", id, "migrate"];
        // Do not retry a migration, because a retry could undo a later one by another operator.
        let call = if self.dry_run { Call::read_only_post(path) } else { Call::post(path, Idempotency::NotIdempotent) };
        let call = call.json(&Request { target: self.target(&self.to), dry_run: self.dry_run });
        let next = || format!("check with `orbit show {id}` which version it has");
        let response = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))?;
        self.remote.show(&response, output, |output, response| self.print(id, &response, output))?;
        let Response { outcome, version, .. } = response.read()?;
        if outcome == "refused" { Err(Error::NotMigratable { subject: id.to_owned(), version }) } else { Ok(()) }
    }

    fn print(&self, id: &str, response: &Response, output: &mut Output) {
        let Response { from_version: from, version: to, obstacles, warnings, effects, .. } = response;
        output.line(match response.outcome.as_str() {
            "refused" => format!("{id} cannot move from {from} to {to}."),
            "unchanged" if from != to => format!("{id} is already set to move to {to} at its next run."),
            "unchanged" => format!("{id} is already on {to}."),
            "scheduled" if self.dry_run => format!("{id} can move from {from} to {to} at its next run."),
            "scheduled" => format!("{id} will move from {from} to {to} at its next run."),
            _ if self.dry_run => format!("{id} can move from {from} to {to}."),
            _ => format!("Migrated {id} from {from} to {to}."),
        });
        for (label, findings) in [("reason", obstacles), ("warning", warnings), ("then", effects)] {
            for Finding { message, .. } in findings {
                output.line(format_args!("  {label}: {message}"));
            }
        }
        if self.update_queued_tasks && obstacles.is_empty() && !self.dry_run {
            output.line(format_args!("Its queued tasks now follow {to}; `orbit show {id}` has the result."));
        } else if !self.update_queued_tasks
            && obstacles.iter().chain(warnings).any(|it| it.message.contains("` is open"))
        {
            output.note("tip: with --update-queued-tasks, a task that no worker has received takes the change");
        }
    }

    /// Checks the matching executions, asks for confirmation and runs the batch.
    async fn migrate_matching(&self, bulk: &BulkOptions, client: &Client, output: &mut Output) -> Result<(), Error> {
        let conditions = bulk.conditions_of_one_workflow()?;
        if bulk.is_unattended() && !self.dry_run {
            return bulk.start(&self.remote, client, output, &self.action(&self.to)).await;
        }
        let report = check::run(client, &filter::message(&conditions)?, self.target(&self.to)).await;
        let is_forbidden = matches!(&report, Err(Error::Client(error)) if error.code() == Some("FORBIDDEN"));
        if is_forbidden && !self.dry_run && client.has_hidden_payloads().await {
            output.note("warning: skipped the check, which needs payloads; the batch lists those that cannot move");
            return bulk.act(&self.remote, client, output, &self.action(&self.to)).await;
        }
        let report = report?;
        // With `--at-next-run`, include the executions that are already on the target version. They are reported as
        // unchanged, but the request cancels any other version that was chosen for their next run.
        // They may also have queued tasks from before their migration.
        let affected = report.movable + if self.at_next_run || self.update_queued_tasks { report.unchanged } else { 0 };
        if self.dry_run || affected == 0 {
            match self.remote.output {
                OutputFormat::Table => report.lines().iter().for_each(|line| output.line(line)),
                format => output.value(format, &report),
            }
            return report.require_no_refusals();
        }
        report.lines().iter().for_each(|line| output.note(line));
        let when = if self.at_next_run { " at the next run" } else { "" };
        bulk.confirm(format!("Migrate {} to {}{when}?", counted(affected as usize, "execution"), report.version))?;
        // Name the version that was checked, because `latest` may have changed since.
        bulk.start(&self.remote, client, output, &self.action(&report.version)).await
    }

    fn action<'a>(&self, version: &'a str) -> BulkAction<'a> {
        BulkAction { action: "migrate", migration: Some(self.target(version)), ..BulkAction::default() }
    }
}

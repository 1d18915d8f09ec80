//! Candidates for argument values: files, statuses, and names and ids from the node.

use std::ffi::{OsStr, OsString};
use std::time::Duration;

use clap::builder::Resettable;
use clap::{Arg, Args as _, Command, FromArgMatches as _, ValueHint};
use clap_complete::CompletionCandidate;
use clap_complete::engine::{ArgValueCandidates, ArgValueCompleter, PathCompleter, ValueCompleter};
use futures::future::try_join_all;
use orbit_client::limits::Limits;
use orbit_client::responses::{ExecutionPage, Schedule, SchedulePage, Summary, WorkflowSummary, Workflows};
use orbit_client::webhooks::Webhooks;
use orbit_client::{self as client, Call, Client};

use crate::cli::args::remote::Remote;
use crate::cli::args::syntax;
use crate::cli::args::values::execution_id;
use crate::cli::commands::execution::list::STATUSES;

/// Time limit for all requests of one completion.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Number of executions fetched per status, newest first.
const EXECUTIONS_MAX: u32 = 1_000;
/// Number of schedules fetched.
const SCHEDULES_MAX: u32 = 1_000;

/// Objects to fetch from the node.
#[derive(Clone, Copy)]
enum Source {
    Workflows,
    /// The versions of the workflows that the line names, or else of all workflows.
    Versions,
    Schedules,
    Limits,
    Webhooks,
    /// Executions with one of these statuses. `None` matches all.
    Executions(&'static [Option<&'static str>]),
}

/// Attaches completers to the commands' arguments. `line` has the words typed so far.
pub(super) fn attach(definition: Command, line: &[OsString]) -> Command {
    definition.mut_subcommands(|command| {
        let name = command.get_name().to_owned();
        // Hide the aliases, because clap offers only the alphabetically first of a command's name and its visible
        // aliases.
        let aliases: Vec<_> = command.get_all_aliases().map(str::to_owned).collect();
        let command = command.alias(Resettable::Reset).aliases(aliases);
        attach(command.mut_args(|argument| with_completer(&name, argument, line)), line)
    })
}

fn with_completer(command: &str, argument: Arg, line: &[OsString]) -> Arg {
    let value_name = argument.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str());
    let source = match (command, argument.get_id().as_str(), value_name) {
        ("start", "name", _) | (_, "workflow" | "start_workflow", _) => Source::Workflows,
        (_, _, "VERSION") | ("diff", "from" | "to", _) => Source::Versions,
        (_, "schedule", _) => Source::Schedules,
        (_, "name", "LIMIT") => Source::Limits,
        (_, "name", "WEBHOOK") if command != "create" => Source::Webhooks,
        ("signal", "words", _) if line.iter().any(|word| word.as_encoded_bytes().starts_with(b"--key")) => {
            Source::Workflows
        }
        ("cancel" | "migrate", "id", _) | ("signal", "words", _) => {
            Source::Executions(&[Some("running"), Some("paused")])
        }
        ("pause", "id", _) => Source::Executions(&[Some("running")]),
        ("resume", "id", _) => Source::Executions(&[Some("paused")]),
        // Fetch running and failed executions separately, because a stuck execution may be too old to appear on the
        // first unfiltered page.
        ("show" | "history" | "watch" | "query" | "redrive" | "rerun" | "delete", "id", _) | ("replay", "what", _) => {
            Source::Executions(&[Some("running"), Some("failed"), None])
        }
        (_, "status", _) => return argument.add(ArgValueCandidates::new(statuses)),
        (_, _, "JSON" | "COMPLETION_TOKEN") => return argument.add(ArgValueCompleter::new(payload_files)),
        // Complete paths for commands to run, and for configuration values, many of which are paths.
        (_, _, "VALUE" | "CMD" | "COMMAND") => return argument.value_hint(ValueHint::AnyPath),
        _ => return argument,
    };
    // Complete only the first argument of `orbit signal`, because the others are not execution ids.
    let argument = if command == "signal" { argument.num_args(1) } else { argument };
    argument.add(ArgValueCompleter::new(FromNode { source, line: line.to_vec(), files: command == "replay" }))
}

fn statuses() -> Vec<CompletionCandidate> {
    STATUSES.map(CompletionCandidate::new).into()
}

fn versions(mut workflows: Vec<WorkflowSummary>, line: &[OsString]) -> Vec<(String, Option<String>)> {
    let words: Vec<_> = line.iter().filter_map(|word| word.to_str()).flat_map(|word| word.split([',', '='])).collect();
    let is_named = |workflow: &WorkflowSummary| words.contains(&workflow.name.as_str());
    if workflows.iter().any(is_named) {
        workflows.retain(is_named);
    }
    workflows.into_iter().map(|one| (one.version, one.withdrawn_at_ms.map(|_| "withdrawn".to_owned()))).collect()
}

/// Completes `@FILE`.
fn payload_files(word: &OsStr) -> Vec<CompletionCandidate> {
    let Some(path) = word.to_str().and_then(|word| word.strip_prefix('@')) else { return Vec::new() };
    PathCompleter::file().complete(path.as_ref()).into_iter().map(|file| file.add_prefix("@")).collect()
}

/// Completes names, versions or ids by asking the node that the command would use.
struct FromNode {
    source: Source,
    line: Vec<OsString>,
    /// Also offer files.
    files: bool,
}

impl ValueCompleter for FromNode {
    fn complete(&self, word: &OsStr) -> Vec<CompletionCandidate> {
        let Some(prefix) = word.to_str().filter(|word| !word.starts_with('-')) else { return Vec::new() };
        let mut names = self.fetch().unwrap_or_default();
        // Keep only names that match the prefix and have no special characters, because the shell inserts them into the
        // command line.
        names.retain(|(name, _)| name.starts_with(prefix) && execution_id(name).is_ok());
        names.sort();
        names.dedup_by(|one, other| one.0 == other.0);
        let names = names.into_iter().map(|(name, help)| CompletionCandidate::new(name).help(help.map(Into::into)));
        names.chain(if self.files { PathCompleter::file().complete(word) } else { Vec::new() }).collect()
    }
}

impl FromNode {
    /// Names with their descriptions, or `None` after any failure.
    fn fetch(&self) -> Option<Vec<(String, Option<String>)>> {
        let parser = Remote::augment_args(Command::new("").no_binary_name(true));
        let remote =
            Remote::from_arg_matches(&parser.try_get_matches_from(syntax::globals_in(&self.line)).ok()?).ok()?;
        let client = remote.client_without_retries().ok()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        let names =
            runtime.block_on(async { tokio::time::timeout(TIMEOUT, self.source.fetch(&client, &self.line)).await });
        // Shut the runtime down without waiting, so that a hanging DNS lookup cannot delay the exit.
        runtime.shutdown_background();
        names.ok()?.ok()
    }
}

impl Source {
    async fn fetch(self, client: &Client, line: &[OsString]) -> Result<Vec<(String, Option<String>)>, client::Error> {
        if matches!(self, Self::Schedules) {
            let call = Call::get(["v1", "schedules"]).query("limit", Some(SCHEDULES_MAX));
            let page: SchedulePage<Schedule> = client.send(&call).await?.read()?;
            return Ok(page.schedules.into_iter().map(|one| (one.schedule_id, Some(one.workflow))).collect());
        }
        if matches!(self, Self::Limits) {
            let Limits { limits } = client.send(&Call::get(["v1", "limits"])).await?.read()?;
            return Ok(limits.into_iter().map(|one| (one.name, one.settings.task.or(one.settings.workflow))).collect());
        }
        if matches!(self, Self::Webhooks) {
            let Webhooks { webhooks } = client.send(&Call::get(["v1", "webhooks"])).await?.read()?;
            return Ok(webhooks.iter().map(|one| (one.name.clone(), one.setting("workflow"))).collect());
        }
        let Self::Executions(statuses) = self else {
            let Workflows { workflows } = client.send(&Call::get(["v1", "workflows"])).await?.read()?;
            if matches!(self, Self::Versions) {
                return Ok(versions(workflows, line));
            }
            return Ok(workflows.into_iter().map(|workflow| (workflow.name, workflow.description)).collect());
        };
        let page = async |status: &Option<&str>| {
            let call = Call::get(["v1", "executions"]).query("status", *status).query("limit", Some(EXECUTIONS_MAX));
            client.send(&call).await?.read::<ExecutionPage>()
        };
        let executions = try_join_all(statuses.iter().map(page)).await?.into_iter().flat_map(|page| page.executions);
        let summaries = executions.filter_map(|execution| serde_json::from_str::<Summary>(execution.get()).ok());
        Ok(summaries.map(|one| (one.execution_id, Some(format!("{} {}", one.workflow, one.status)))).collect())
    }
}

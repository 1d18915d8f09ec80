//! The command line.
//!
//! Commands that need no node:
//!
//! - [`check`]: compiles documents and shows faults with their place
//! - [`test`]: runs test cases with mocked tasks and skipped time
//! - [`proto`]: writes the `.proto` files of the gRPC services
//! - [`conformance`]: tests a worker
//! - [`completion`]: shell completion
//!
//! [`dev`] is a node with nothing to configure. Commands that speak to one; what they have in common stands in
//! [`remote`]:
//!
//! - [`deploy`], [`workflows`], [`start`], [`list`], [`show`], [`history`], [`watch`], [`workers`], [`queues`]
//! - [`signal`], [`query`], [`pause`] (also resume), [`redrive`], [`cancel`], [`delete`]: act on one execution; all but
//!   query, by [`bulk`], also on those that fit a filter
//! - [`batch`]: progress of a bulk action
//! - [`replay`]: decides a history again, from a node or a file
//! - [`cluster`], [`leave`], [`moves`], [`admin`]: the nodes, and what the shards do when one comes or goes
//! - [`worker`]: a worker without code
//! - [`bench`]: measures a node
//! - [`version`]: the versions of this program and of the node
//!
//! What they use:
//!
//! - [`syntax`], [`help`]: global options, `kubectl` and `gh` spellings, and the top-level help
//! - [`source`], [`order`]: files as they are named on the command line, and documents in order of registration
//! - [`follow`], [`event`], [`event_details`]: waiting for executions and printing events
//! - [`print`], [`table`], [`json`], [`time`], [`suggestion`]: everything that is printed
//! - [`junit`]: results of cases for other tools
//!
//! Exit codes: 0 done, 1 refused or failed, 2 wrong usage, which includes files that are not there, 3 nobody was
//! reached or nobody knows what came of it.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

mod args;
mod commands;
mod output;
mod runtime;
mod shutdown;

use crate::client;
use args::remote::RemoteCommand as _;
use args::{help, source, syntax};
use commands::tool::completion;
use commands::worker::conformance;
use output::Output;

/// Durable workflows that must finish, whatever fails.
#[derive(Debug, Parser)]
#[command(name = "orbit", version = env!("ORBIT_VERSION"), subcommand_required = true, arg_required_else_help = true)]
#[command(after_help = help::OVERVIEW)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Check(commands::workflow::check::Check),
    Dev(commands::node::dev::Dev),
    Server(commands::node::server::Server),
    Init(commands::cluster::list::Init),
    Join(commands::cluster::list::Join),
    Leave(commands::cluster::leave::Leave),
    Drain(commands::cluster::list::Drain),
    Cluster(commands::cluster::list::Cluster),
    Admin(commands::admin::check::Admin),
    Probe(commands::node::probe::Probe),
    PreStop(commands::node::pre_stop::PreStop),
    Token(commands::credentials::token::Token),
    Tls(commands::credentials::token::Tls),
    Test(commands::workflow::test::Test),
    #[command(visible_alias = "apply")]
    Deploy(commands::workflow::deploy::Deploy),
    Workflows(commands::workflow::list::Workflows),
    Start(commands::execution::start::Start),
    #[command(alias = "ls")]
    List(commands::execution::list::List),
    #[command(visible_alias = "describe", alias = "view")]
    Show(commands::execution::show::Show),
    #[command(visible_alias = "logs")]
    History(commands::execution::history::History),
    Watch(commands::execution::watch::Watch),
    Signal(commands::execution::signal::Signal),
    Query(commands::execution::query::Query),
    Cancel(commands::execution::cancel::Cancel),
    Pause(commands::execution::pause::Pause),
    Resume(commands::execution::pause::Resume),
    Redrive(commands::execution::redrive::Redrive),
    Delete(commands::execution::delete::Delete),
    Batch(commands::execution::batch::Batch),
    Replay(commands::execution::replay::Replay),
    Workers(commands::worker::list::Workers),
    Worker(commands::worker::exec::Worker),
    Queues(commands::worker::queues::Queues),
    /// Test a worker against a scripted node.
    Conformance(orbit_conformance::Args),
    Bench(commands::tool::bench::Bench),
    Proto(commands::tool::proto::Proto),
    Man(commands::tool::man::Man),
    #[command(visible_alias = "completions")]
    Completion(commands::tool::completion::Completion),
    Version(commands::tool::version::Version),
}

impl Command {
    fn run(&self, output: &mut Output) -> Vec<Error> {
        match self {
            Self::Check(check) => check.run(output),
            Self::Dev(dev) => dev.run(output),
            Self::Server(server) => server.run(output),
            Self::Init(init) => init.run(output),
            Self::Join(join) => join.run(output),
            Self::Leave(leave) => leave.run(output),
            Self::Drain(drain) => drain.run(output),
            Self::Cluster(cluster) => cluster.run(output),
            Self::Admin(admin) => admin.run(output),
            Self::Probe(probe) => probe.run(output),
            Self::PreStop(hook) => hook.run(),
            Self::Man(man) => man.run(),
            Self::Token(token) => token.run(output),
            Self::Tls(tls) => tls.run(output),
            Self::Test(test) => test.run(output),
            Self::Deploy(deploy) => deploy.run(output),
            Self::Workflows(workflows) => workflows.run(output),
            Self::Start(start) => start.run(output),
            Self::List(list) => list.run(output),
            Self::Show(show) => show.run(output),
            Self::History(history) => history.run(output),
            Self::Watch(watch) => watch.run(output),
            Self::Signal(signal) => signal.run(output),
            Self::Query(query) => query.run(output),
            Self::Cancel(cancel) => cancel.run(output),
            Self::Pause(pause) => pause.run(output),
            Self::Resume(resume) => resume.run(output),
            Self::Redrive(redrive) => redrive.run(output),
            Self::Delete(delete) => delete.run(output),
            Self::Batch(batch) => batch.run(output),
            Self::Replay(replay) => replay.run(output),
            Self::Workers(workers) => workers.run(output),
            Self::Worker(worker) => worker.run(output),
            Self::Queues(queues) => queues.run(output),
            Self::Conformance(args) => conformance::run(args).err().into_iter().collect(),
            Self::Bench(bench) => bench.run(output),
            Self::Proto(proto) => proto.run(output),
            Self::Completion(completion) => completion.run(output),
            Self::Version(version) => version.run(output),
        }
    }
}

/// Exit status. The highest one wins if there are several errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ExitStatus {
    Done = 0,
    Failed = 1,
    WrongUsage = 2,
    Unknown = 3,
}

/// Why a command could not do its work: one sentence with a code and what to do.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Source(#[from] source::Error),
    #[error("INVALID_IR: {faults} in {files}; correct them and try again")]
    Faults { faults: String, files: String },
    #[error("WARNINGS_DENIED: {0}; fix each, or add the comment `# orbit: allow` to its line")]
    Warnings(String),
    #[error(transparent)]
    Client(#[from] client::Error),
    #[error("NOT_COMPLETED: {id} ended as {status}{why}; `orbit history {id}` shows what happened")]
    NotCompleted { id: String, status: String, why: String },
    #[error("OUTCOME_UNKNOWN: {message}; the request may have been applied: {next}")]
    OutcomeUnknown { message: String, next: String },
    #[error("STILL_NULL: {query} of {id} was still null after {waited}; wait longer, or check `orbit show {id}`")]
    StillNull { query: String, id: String, waited: String },
    #[error("TOO_LARGE: {query} of {id} exceeds the 3 MiB response limit; declare a query that returns less")]
    TooLarge { query: String, id: String },
    #[error("INVALID_USAGE: {0}; see `--help`")]
    Usage(String),
    #[error("NOT_CONFIRMED: {0} Nothing was done: there is no terminal to prompt on; pass --yes to confirm")]
    NotConfirmed(String),
    #[error("NOT_CONFIRMED: nothing was done")]
    Declined,
    #[error("BATCH_FAILED: {failed} of {total} failed; `orbit batch {id}` lists them")]
    BatchFailed { id: String, failed: u64, total: u64 },
    #[error("FINDINGS: {findings}: the stored data is inconsistent; see the advice printed with each rule")]
    Findings { findings: String },
    #[error("NO_HISTORY: {file} is not a history file: {why}; export one with `orbit history ID --output json`")]
    NoHistory { file: String, why: String },
    #[error("NOT_REPLAYED: {0}")]
    NotReplayed(workflow::replay::Error),
    #[error(
        "DIFFERENT: event {seq} of {id} differs on replay; the history was modified, or this version behaves \
         differently"
    )]
    Different { id: String, seq: u64 },
    #[error("INVALID_JSON: invalid value from {from}: {why}; pass JSON, @FILE, or @- for stdin")]
    Json { from: String, why: String },
    #[error("NO_DOCUMENT: only test case files were given, which are for `orbit test`; pass the workflow documents")]
    OnlyCases,
    #[error(
        "INVALID_TASK: invalid task {0:?}; expected NAME, or NAME@VERSION with a version like 1.0.0; a name has 1 to \
         100 characters of A-Z a-z 0-9 . _ - and begins with a letter or digit"
    )]
    Task(String),
    #[error("COMMAND_NOT_FOUND: {0} was not found or is not executable; check its path")]
    NoCommand(String),
    #[error(transparent)]
    NotMeasured(#[from] crate::bench::Error),
    #[error("BENCH_FAILED: {0}")]
    Bench(String),
    #[error("SYSTEM_ERROR: {0}; check system resources and try again")]
    System(String),
    #[error("NO_CASES: {0}")]
    NoCases(String),
    #[error("CASES_FAILED: the worker failed a situation; `--only` repeats it")]
    NotConformant,
    #[error("CASES_FAILED: {failed} of {cases} failed; `-v` shows what happened in them")]
    CasesFailed { failed: usize, cases: String },
    #[error("OUTPUT_FAILED: {file} could not be written: {error}; choose a writable location")]
    Output { file: String, error: String },
    #[error("INVALID_CONFIG: {0}")]
    Config(#[from] crate::config::Error),
    #[error(transparent)]
    Server(#[from] crate::server::Error),
    #[error("INVALID_REQUEST: {reason}; nothing was changed")]
    MayNotLeave { reason: String },
    #[error("NOT_RECOVERED: {0}")]
    Recovery(#[from] orbit_actors::recovery::RecoveryError),
    #[error("NOT_READY: the node reports: {0}")]
    NotReady(String),
    #[error("RUNTIME: cannot set up threads or signal handlers: {0}; check the process's resource limits")]
    Runtime(std::io::Error),
    /// The errors of a command that continued after the first. Each is reported separately.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Several(Vec<Self>),
}

impl Error {
    fn end(&self) -> ExitStatus {
        match self {
            Self::Source(error) if error.is_usage() => ExitStatus::WrongUsage,
            Self::NoCases(_)
            | Self::OnlyCases
            | Self::Json { .. }
            | Self::Task(_)
            | Self::NoCommand(_)
            | Self::Usage(_)
            | Self::NotConfirmed(_)
            | Self::NoHistory { .. } => ExitStatus::WrongUsage,
            Self::OutcomeUnknown { .. } => ExitStatus::Unknown,
            Self::Client(client::Error::Address { .. } | client::Error::Credentials(_)) | Self::Config(_) => {
                ExitStatus::WrongUsage
            }
            Self::Client(error) | Self::NotMeasured(crate::bench::Error::Client(error)) if error.is_unknown() => {
                ExitStatus::Unknown
            }
            _ => ExitStatus::Failed,
        }
    }

    /// If nobody knows what came of a call: that it was about this execution.
    fn about(self, id: &str) -> Self {
        match self {
            Self::Client(client::Error::OutcomeUnknown { message, execution_id: None }) => {
                Self::Client(client::Error::OutcomeUnknown { message, execution_id: Some(id.to_owned()) })
            }
            other => other,
        }
    }

    /// Appends a hint to the message of a refusal with this code.
    fn with_hint(mut self, code: &str, hint: &str) -> Self {
        if let Self::Client(client::Error::Refused(refusal)) = &mut self
            && refusal.code == code
        {
            refusal.message = format!("{}; {hint}", refusal.message);
        }
        self
    }

    /// Other tools accept the prefix of an id.
    fn with_id_hint(self) -> Self {
        self.with_hint("NOT_FOUND", "`orbit list` shows the ids, and a prefix is not enough")
    }

    /// Replaces the default advice of an unknown outcome.
    fn with_next_step(self, next: impl FnOnce() -> String) -> Self {
        match self {
            Self::Client(client::Error::OutcomeUnknown { message, .. }) => {
                Self::OutcomeUnknown { message, next: next() }
            }
            other => other,
        }
    }
}

/// The complete definition of the command line.
fn definition() -> clap::Command {
    Arguments::command().args(syntax::global_options())
}

fn parse(words: &[OsString]) -> Result<Arguments, clap::Error> {
    let mut definition = help::with_overview(definition());
    let line = syntax::normalize(words);
    let matches = definition.try_get_matches_from_mut(&line).map_err(|error| help::with_tip(error, &line))?;
    Arguments::from_arg_matches(&matches).map_err(|error| error.format(&mut definition))
}

/// Runs the command that the arguments name.
pub fn run() -> ExitCode {
    let words: Vec<_> = std::env::args_os().collect();
    if let [_, command, request @ ..] = &words[..]
        && command == completion::CALLBACK
    {
        completion::respond(request);
        return ExitCode::SUCCESS;
    }
    let arguments = match parse(&words) {
        Ok(arguments) => arguments,
        Err(error) => {
            // Help and version go to stdout and are no errors; a closed pipe is nobody's fault.
            let _ = error.print();
            return ExitCode::from(if error.use_stderr() {
                ExitStatus::WrongUsage as u8
            } else {
                ExitStatus::Done as u8
            });
        }
    };
    let mut output = Output::new();
    let errors = arguments.command.run(&mut output);
    let mut end = errors.iter().map(Error::end).max().unwrap_or(ExitStatus::Done);
    for error in &errors {
        output.error(error);
    }
    if let Err(error) = output.finish() {
        Output::new().error(&Error::Output { file: "the output".to_owned(), error: error.to_string() });
        end = end.max(ExitStatus::Failed);
    }
    if !errors.is_empty() && matches!(arguments.command, Command::Dev(_) | Command::Server(_)) {
        // What is left of a node that did not start may still use its data, and an ordinary end could become an abort.
        orbit_raft::disk::end_process(i32::from(end as u8), || {});
    }
    ExitCode::from(end as u8)
}

/// `1 fault`, `2 faults`.
fn counted(count: usize, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

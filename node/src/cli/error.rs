//! Errors of commands, and their exit codes.

use orbit_client as client;
use orbit_server::internal::process::Failure;

use super::args::source;

/// Exit status. The highest one wins if there are several errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ExitStatus {
    Done = 0,
    Failed = 1,
    WrongUsage = 2,
    Unknown = 3,
}

/// The failure of a command. Each message has a code and a remedy.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Source(#[from] source::Error),
    #[error("INVALID_IR: {faults} in {files}; fix the reported lines and try again")]
    Faults { faults: String, files: String },
    #[error("WARNINGS_DENIED: {0}; fix each, or add the comment `# orbit: allow` to its line")]
    Warnings(String),
    #[error("{}", client_message(.0))]
    Client(#[from] client::Error),
    #[error("NOT_COMPLETED: {id} ended as {status}{why}; `orbit history {id}` shows what happened")]
    NotCompleted { id: String, status: String, why: String },
    #[error("OUTCOME_UNKNOWN: {message}; the request may have been applied: {next}")]
    OutcomeUnknown { message: String, next: String },
    #[error("NO_LEADER: the report is partial; it omits these shards: {0}. `orbit cluster` shows which nodes are down")]
    PartialReport(String),
    #[error("{}; execution {id} has started and continues: follow it with `orbit watch {id}`", wait_message(.error))]
    WaitFailed { error: Box<client::Error>, id: String },
    #[error("NO_REPLY: {0}")]
    NoReply(String),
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
    #[error("NOT_ACCEPTED: the task did not accept the result: {0}; check its execution with `orbit show`")]
    NotAccepted(String),
    #[error("ERASURE_FAILED: {0}; then run the command again")]
    ErasureFailed(String),
    #[error("BATCH_FAILED: {failed} of {total} failed; `orbit batch {id}` lists them")]
    BatchFailed { id: String, failed: u64, total: u64 },
    #[error("NOT_MIGRATABLE: {subject} cannot move to {version}; nothing was changed")]
    NotMigratable { subject: String, version: String },
    #[error("PREVIEW_REFUSED: {refused} of {previewed} would refuse the command; narrow the filter to skip them")]
    PreviewRefused { refused: u64, previewed: usize },
    #[error("BACKTEST_DIFFERS: {0} would behave differently; check that each difference is intended")]
    BacktestDiffers(String),
    #[error("NOTHING_TESTED: no execution of {0} was tested; check the workflow name, and the filter or the files")]
    NothingTested(String),
    #[error("FINDINGS: {findings}: the stored data is inconsistent, or work is stalled; see the advice of each rule")]
    Findings { findings: String },
    #[error("NO_HISTORY: {file} is not a history file: {why}; export one with `orbit history ID --output json`")]
    NoHistory { file: String, why: String },
    #[error(
        "NOT_REPLAYED: the history of {0} has no payloads; export it without --omit-payloads, and as a caller without \
         `payloads = false`"
    )]
    NoPayloads(String),
    #[error("NOT_REPLAYED: {0}")]
    NotReplayed(workflow::internal::working::ReplayError),
    #[error(
        "DIFFERENT: event {seq} of {id} differs on replay; the history was modified, or this version behaves \
         differently"
    )]
    Different { id: String, seq: u64 },
    #[error("INVALID_JSON: invalid value from {from}: {why}; pass JSON, @FILE, or @- for stdin")]
    Json { from: String, why: String },
    #[error("INVALID_SCHEDULE: {location}: {why}; nothing was applied")]
    InvalidSchedule { location: String, why: String },
    #[error("INVALID_LIMIT: {location}: {why}; nothing was applied")]
    InvalidLimit { location: String, why: String },
    #[error("INVALID_WEBHOOK: {location}: {why}; nothing was applied")]
    InvalidWebhook { location: String, why: String },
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
    NotMeasured(#[from] orbit_bench::Error),
    #[error("BENCH_FAILED: {0}")]
    Bench(String),
    #[error("SYSTEM_ERROR: {0}; check system resources and try again")]
    System(String),
    #[error("NO_CASES: {0}")]
    NoCases(String),
    #[error("CASES_FAILED: the worker failed a conformance test; rerun it alone with `--only`")]
    NotConformant,
    #[error("CASES_FAILED: the worker `{command}` {reason}; check that it runs `orbit-functions test MODULE`")]
    FunctionWorker { command: String, reason: String },
    #[error("CASES_FAILED: {failed} of {cases} failed; add `-v` to see every event")]
    CasesFailed { failed: usize, cases: String },
    #[error("EXPLORE_FAILED: found {0}; see the report")]
    ExploreFailed(String),
    #[error("OUTPUT_FAILED: {file} could not be written: {error}; choose a writable location")]
    Output { file: String, error: String },
    #[error("INVALID_CONFIG: {0}")]
    Config(#[from] orbit_server::config::Error),
    #[error(transparent)]
    Server(#[from] orbit_server::server::Error),
    #[error("INVALID_REQUEST: {reason}; nothing was changed")]
    MayNotLeave { reason: String },
    #[error("NOT_SETTLED: {0}; the moves continue, and `orbit cluster plan` shows them")]
    NotSettled(String),
    #[error("NO_ZONE: cannot find the zone of machine {machine}: {why}")]
    NoZone { machine: String, why: String },
    #[error("NOT_RECOVERED: {0}")]
    Recovery(#[from] orbit_actors::recovery::RecoveryError),
    #[error("BACKUP_FAILED: {0}; fix the cause and run the command again")]
    Backup(String),
    #[error("NOT_RESTORED: {0}; the node is still empty, so fix the cause and run the command again")]
    NotRestored(String),
    /// The error of an operation that the command ran locally, without a node.
    #[error(transparent)]
    Local(#[from] orbit_server::internal::error::Error),
    #[error("NOT_READY: the node reports: {0}")]
    NotReady(String),
    #[error("RUNTIME: cannot set up threads or signal handlers: {0}; check the process's resource limits")]
    Runtime(std::io::Error),
    /// Several errors from a command that kept going after the first one. Each is reported separately.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Several(Vec<Self>),
}

/// Formats the error of a failed request. If the node has no cluster yet, the message omits the usual advice to run
/// `orbit cluster`.
fn client_message(error: &client::Error) -> String {
    match error {
        client::Error::Refused(refusal)
            if refusal.code == "NO_LEADER" && refusal.message.contains("no cluster yet") =>
        {
            format!("{}: {}", refusal.code, refusal.message)
        }
        other => other.to_string(),
    }
}

/// Formats the error of a wait without the usual advice, which would suggest repeating the start.
fn wait_message(error: &client::Error) -> String {
    match error {
        client::Error::Unreachable { address, why } | client::Error::NoResponse { address, why } => {
            format!("UNREACHABLE: {address} did not respond: {why}")
        }
        client::Error::Refused(refusal) => format!("{}: {}", refusal.code, refusal.message),
        other => other.to_string(),
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Config(error) => Self::Config(error),
            Failure::Server(error) => Self::Server(error),
            Failure::Runtime(error) => Self::Runtime(error),
        }
    }
}

impl Error {
    pub(super) fn exit_status(&self) -> ExitStatus {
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
            Self::WaitFailed { error, .. } => Self::Client((**error).clone()).exit_status(),
            Self::Client(client::Error::Address { .. } | client::Error::Credentials(_)) | Self::Config(_) => {
                ExitStatus::WrongUsage
            }
            Self::Client(error) | Self::NotMeasured(orbit_bench::Error::Client(error)) if error.is_unknown() => {
                ExitStatus::Unknown
            }
            _ => ExitStatus::Failed,
        }
    }

    /// Adds the execution id to an `OutcomeUnknown` error.
    pub(super) fn with_execution_id(self, id: &str) -> Self {
        match self {
            Self::Client(client::Error::OutcomeUnknown { message, execution_id: None }) => {
                Self::Client(client::Error::OutcomeUnknown { message, execution_id: Some(id.to_owned()) })
            }
            other => other,
        }
    }

    /// Says that the execution has started, in the error of the wait for it.
    pub(super) fn after_start(self, id: &str) -> Self {
        match self {
            Self::Client(error) if error.code() != Some("NOT_FOUND") => {
                Self::WaitFailed { error: Box::new(error), id: id.to_owned() }
            }
            other => other.with_hint("NOT_FOUND", "it had started, and has expired or was deleted"),
        }
    }

    /// Appends a hint to the message of a refusal with this code.
    pub(super) fn with_hint(mut self, code: &str, hint: &str) -> Self {
        if let Self::Client(client::Error::Refused(refusal)) = &mut self
            && refusal.code == code
        {
            refusal.message = format!("{}; {hint}", refusal.message);
        }
        self
    }

    /// Explains the refusal of a query parameter that older nodes do not know.
    pub(super) fn with_upgrade_hint(mut self, parameter: &str) -> Self {
        if let Self::Client(client::Error::Refused(refusal)) = &mut self
            && refusal.code == "INVALID_REQUEST"
            && refusal.message.contains(&format!("unknown query parameter `{parameter}`"))
        {
            "the node is too old for this command; upgrade it".clone_into(&mut refusal.message);
        }
        self
    }

    /// Adds a hint to use the full id to a `NOT_FOUND` error. Users may have typed a prefix, which other tools accept.
    pub(super) fn with_id_hint(self) -> Self {
        self.with_hint("NOT_FOUND", "use the full id, as shown by `orbit list`")
    }

    /// Replaces the default advice in an `OutcomeUnknown` error with `next`.
    pub(super) fn with_next_step(self, next: impl FnOnce() -> String) -> Self {
        match self {
            Self::Client(client::Error::OutcomeUnknown { message, .. }) => {
                Self::OutcomeUnknown { message, next: next() }
            }
            other => other,
        }
    }
}

//! `orbit worker exec`: a worker that runs a command for each task.
//!
//! - [`tasks`]: the task versions to serve
//! - [`session`]: registration and heartbeats
//! - [`in_flight`]: unacknowledged tasks
//! - [`work`]: polls for tasks, runs them and reports results
//! - [`process`]: one run of the command
//!
//! Heartbeats list a token until its result is acknowledged. Results are retried and the session can resume on any
//! node, so a lost response or node loses no work.

use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use orbit_client::Client;
use orbit_server::internal::{Signals, random_bytes};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand, block_on};
use crate::cli::args::values;
use crate::cli::output::{Output, wording};

mod in_flight;
mod init;
mod process;
mod session;
mod tasks;
mod work;

use in_flight::InFlightTasks;
use session::Session;
use tasks::TaskSelection;
use work::TaskRunner;

/// Capacity of the queue of status lines.
const LINES_MAX: usize = 256;

/// Run or drain a worker.
#[derive(Debug, clap::Args)]
pub(crate) struct Worker {
    #[command(subcommand)]
    kind: Kind,
}

#[derive(Debug, clap::Subcommand)]
enum Kind {
    Exec(Exec),
    Drain(super::drain::Drain),
}

impl Worker {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let exec = match &self.kind {
            Kind::Exec(exec) => exec,
            Kind::Drain(drain) => return drain.run(output),
        };
        if std::process::id() != 1 {
            return exec.run(output);
        }
        match block_on(init::supervise()) {
            Ok(Ok(code)) => std::process::exit(code),
            Ok(Err(error)) => vec![Error::Runtime(error)],
            Err(error) => vec![error],
        }
    }
}

/// Run a command for each task, passing JSON input on stdin and reading JSON output from stdout.
///
/// Empty stdout means null. A non-zero exit code n fails the task with the code EXIT_n and the end of stderr as the
/// message. ORBIT_EXECUTION_ID, ORBIT_UNIT, ORBIT_ATTEMPT, ORBIT_REDELIVERY and ORBIT_IDEMPOTENCY_KEY are set in the
/// command's environment. If the task is cancelled, the command gets SIGTERM, then SIGKILL after the grace period.
///
/// To delay the next attempt, a failing command prints the line ORBIT_RETRY_AFTER=SECONDS on stderr.
#[derive(Debug, clap::Args)]
pub(crate) struct Exec {
    /// Task to serve, as NAME or NAME@VERSION; NAME alone serves every version that a workflow uses. May be repeated.
    #[arg(long = "task", required = true, value_name = "NAME[@VERSION]")]
    tasks: Vec<String>,
    /// Maximum number of concurrent commands.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    slots: u32,
    /// Worker id, which should be stable across restarts; defaults to the host name and process id.
    #[arg(long, value_name = "ID")]
    worker_id: Option<String>,
    /// Language that the worker reports when it registers.
    #[arg(long, default_value = "shell")]
    runtime: String,
    /// Exit codes that fail the task without a retry.
    #[arg(long, value_delimiter = ',', value_name = "CODE")]
    fatal: Vec<i32>,
    /// Hand tasks to an outside system: the command gets ORBIT_COMPLETION_TOKEN, and its stdout is ignored. After exit
    /// code 0, the task stays open until that token is used, as by `orbit task complete`.
    #[arg(long)]
    defer: bool,
    /// Time allowed for running commands to finish after Ctrl-C.
    #[arg(long, default_value = "30s", value_parser = values::duration, value_name = "DURATION")]
    drain: Duration,
    /// Time allowed for a command to exit after SIGTERM.
    #[arg(long, default_value = "10s", value_parser = values::duration, value_name = "DURATION")]
    grace: Duration,
    #[command(flatten)]
    remote: Remote,
    /// The command and its arguments.
    #[arg(last = true, required = true, value_name = "CMD")]
    command: Vec<OsString>,
}

/// Prints status lines. Drops a line if the buffer is full.
#[derive(Clone)]
struct Logger(mpsc::Sender<String>);

impl Logger {
    fn line(&self, text: impl ToString) {
        let _ = self.0.try_send(text.to_string());
    }
}

impl RemoteCommand for Exec {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if !is_executable(&self.command[0]) {
            return Err(Error::NoCommand(self.command[0].to_string_lossy().into_owned()));
        }
        let (log, mut lines) = mpsc::channel(LINES_MAX);
        // Start at a random address, so that workers with the same address list spread over the nodes.
        let random = random_bytes().map_or(0, |bytes| u16::from_le_bytes([bytes[0], bytes[1]]));
        let client = client.starting_at(random.into());
        let working = self.work(&client, Logger(log));
        tokio::pin!(working);
        loop {
            tokio::select! {
                Some(line) = lines.recv() => {
                    output.line(line);
                    output.flush();
                }
                done = &mut working => {
                    while let Ok(line) = lines.try_recv() {
                        output.line(line);
                    }
                    return done;
                }
            }
        }
    }
}

impl Exec {
    async fn work(&self, client: &Client, log: Logger) -> Result<(), Error> {
        let mut signals = Signals::listen(false).map_err(|error| Error::System(error.to_string()))?;
        let selection = TaskSelection::parse(&self.tasks)?;
        let in_flight = Arc::new(InFlightTasks::default());
        let worker_id = self.worker_id.clone().unwrap_or_else(default_worker_id);
        let identity = session::Identity { worker_id, runtime: self.runtime.clone(), slots: self.slots };
        let opening = Session::open(client.clone(), identity, selection, Arc::clone(&in_flight), log.clone());
        let session = tokio::select! {
            session = opening => session?,
            () = signals.stop() => return Ok(()),
        };
        let session = Arc::new(session);
        let work = TaskRunner::new(self, client.clone(), Arc::clone(&session), Arc::clone(&in_flight), log.clone());
        let stop_polling = CancellationToken::new();
        let mut polling = tokio::spawn(work.clone().take(stop_polling.clone()));
        let heartbeats = tokio::spawn(Arc::clone(&session).send_heartbeats());
        tokio::select! {
            () = signals.stop() => {}
            // Treat the end of the polling task as an error, because it ends by itself only if it panics.
            ended = &mut polling => return Err(Error::System(format!("the worker stopped: {ended:?}"))),
        }
        log.line(wording::worker_stopping());
        stop_polling.cancel();
        let _ = polling.await;
        tokio::select! {
            _ = timeout(self.drain, work.idle()) => {}
            () = signals.stop() => {}
        }
        in_flight.cancel_all();
        // Wait for the remaining commands to be killed. Their tasks are requeued when the session ends.
        let _ = timeout(self.grace + Duration::from_secs(2), work.idle()).await;
        heartbeats.abort();
        session.close().await;
        Ok(())
    }
}

/// True if the command exists. The worker checks this at startup, because a missing command would fail every task.
fn is_executable(command: &OsString) -> bool {
    let path = Path::new(command);
    if path.components().count() > 1 {
        return path.is_file();
    }
    let folders = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&folders).any(|folder| folder.join(path).is_file())
}

/// An id that is unique among running workers.
fn default_worker_id() -> String {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let host = if host.trim().is_empty() { "worker" } else { host.trim() };
    format!("{host}-{}", std::process::id())
}

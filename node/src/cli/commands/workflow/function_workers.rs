//! The `--worker` processes that run function code for `orbit test` and `orbit explore`.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use serde::Deserialize;
use workflow::document::{Faults, Format};
use workflow::internal::working::{FunctionWorker, LoadedDefinition};
use workflow::internal::{CompiledDocument, compile_documents};

use crate::cli::Error;
use crate::cli::args::source::{self, Pair};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// The time in which a worker can exit by itself, for example to write a coverage report.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
const LINE_BYTES_MAX: u64 = 256 << 20;

#[derive(Debug, clap::Args)]
pub(super) struct WorkerArgs {
    /// Run durable functions in this program, such as "orbit-functions test order.py"; may be repeated.
    #[arg(long, value_name = "COMMAND")]
    worker: Vec<String>,
}

impl WorkerArgs {
    pub(super) fn start(&self) -> Result<FunctionWorkers, Box<Error>> {
        let mut workers = FunctionWorkers::default();
        for command in &self.worker {
            let (process, documents) = Process::start(command).map_err(|reason| failed(command, &reason))?;
            workers.processes.push(Arc::new(process));
            if !documents.trim().is_empty() {
                let compiled = compile_documents(&documents, Format::Yaml)
                    .map_err(|faults| failed(command, &format!("generated an invalid document: {faults}")))?;
                workers.generated.extend(compiled.into_iter().map(CompiledDocument::into_definition));
            }
        }
        Ok(workers)
    }
}

#[derive(Default)]
pub(super) struct FunctionWorkers {
    processes: Vec<Arc<Process>>,
    generated: Vec<Arc<LoadedDefinition>>,
}

impl FunctionWorkers {
    pub(super) fn handles(&self) -> Vec<Arc<dyn FunctionWorker>> {
        self.processes.iter().map(|process| Arc::clone(process) as _).collect()
    }

    /// Like [`source::pairs`], but with a worker, a test file needs no document.
    pub(super) fn pairs(&self, path: &Path) -> Result<Vec<Pair>, source::Error> {
        if self.processes.is_empty() { source::pairs(path) } else { source::pairs_with_optional_documents(path) }
    }

    /// The workflows of a document, and those that the workers generate. The default workflow comes first.
    pub(super) fn definitions(
        &self,
        document: &Path,
    ) -> Result<Result<Vec<Arc<LoadedDefinition>>, Faults>, source::Error> {
        let mut generated: Vec<_> = self.generated.iter().collect();
        generated.sort_by_key(|definition| document.file_stem().is_none_or(|stem| *stem != *definition.name));
        let compiled = match source::compile(document) {
            Err(source::Error::Missing(_)) if !generated.is_empty() => Ok(Vec::new()),
            compiled => compiled?,
        };
        Ok(compiled.map(|compiled| {
            let mut all: Vec<_> = compiled.into_iter().map(CompiledDocument::into_definition).collect();
            if all.is_empty() {
                all.extend(generated.iter().copied().cloned());
            }
            // A document needs only its children.
            while let Some(child) = generated.iter().find(|child| {
                all.iter().any(|it| it.workflows.contains_key(&child.name))
                    && all.iter().all(|it| it.name != child.name)
            }) {
                all.push(Arc::clone(child));
            }
            all
        }))
    }

    /// An error for each worker that has stopped responding.
    pub(super) fn errors(&self) -> impl Iterator<Item = Error> {
        self.processes.iter().filter_map(|process| Some(failed(&process.command, process.failure.get()?)))
    }
}

fn failed(command: &str, reason: &str) -> Error {
    Error::FunctionWorker { command: command.to_owned(), reason: reason.to_owned() }
}

/// The first message of a worker.
#[derive(Deserialize)]
struct Announcement {
    functions: Vec<Function>,
    #[serde(default)]
    documents: String,
}

#[derive(Debug, Deserialize)]
struct Function {
    name: String,
    version: String,
}

#[derive(Debug)]
struct Process {
    command: String,
    functions: Vec<Function>,
    child: Child,
    /// Threads read and write the pipes, so that a worker that hangs cannot block the caller.
    input: Option<Sender<String>>,
    output: Mutex<Receiver<String>>,
    failure: OnceLock<String>,
}

impl Process {
    /// Also returns the documents that the worker generates.
    fn start(command: &str) -> Result<(Self, String), String> {
        let words = shlex::split(command).ok_or("has an unclosed quote")?;
        let (program, arguments) = words.split_first().ok_or("names no program")?;
        let spawned = Command::new(program).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = spawned.map_err(|error| format!("cannot start: {error}"))?;
        let ((input, requests), (responses, output)) = (mpsc::channel(), mpsc::channel());
        let (stdin, stdout) = child.stdin.take().zip(child.stdout.take()).ok_or("has no pipes")?;
        std::thread::spawn(move || write_lines(stdin, &requests));
        std::thread::spawn(move || read_lines(stdout, &responses));
        let first = receive(&output);
        let mut process = Self {
            command: command.to_owned(),
            functions: Vec::new(),
            child,
            input: Some(input),
            output: Mutex::new(output),
            failure: OnceLock::new(),
        };
        let line = first?;
        let Announcement { functions, documents } = serde_json::from_str(&line)
            .map_err(|_| format!("printed `{:.200}` instead of its functions", line.trim_end()))?;
        process.functions = functions;
        Ok((process, documents))
    }
}

impl FunctionWorker for Process {
    fn serves(&self, function: &str, version: &str) -> bool {
        self.functions.iter().any(|served| served.name == function && served.version == version)
    }

    fn request(&self, message: &str) -> Result<String, String> {
        let output = self.output.lock().unwrap_or_else(PoisonError::into_inner);
        self.notify(message);
        let response = self.failure.get().cloned().map_or_else(|| receive(&output), Err);
        response.map_err(|reason| format!("a worker that {}", self.failure.get_or_init(|| reason)))
    }

    fn notify(&self, message: &str) {
        if let Some(input) = self.input.as_ref().filter(|_| self.failure.get().is_none()) {
            // If the worker has exited, the next request reports that.
            let _ = input.send(format!("{message}\n"));
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.input = None;
        if let (None, Ok(output)) = (self.failure.get(), self.output.get_mut()) {
            let _ = output.recv_timeout(EXIT_TIMEOUT);
        }
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

fn receive(output: &Receiver<String>) -> Result<String, String> {
    output.recv_timeout(RESPONSE_TIMEOUT).map_err(|error| match error {
        RecvTimeoutError::Timeout => {
            format!("did not respond within {} s, as with a loop that awaits no step", RESPONSE_TIMEOUT.as_secs())
        }
        RecvTimeoutError::Disconnected => "exited too early".to_owned(),
    })
}

fn write_lines(mut stdin: ChildStdin, lines: &Receiver<String>) -> io::Result<()> {
    lines.iter().try_for_each(|line| stdin.write_all(line.as_bytes()))
}

fn read_lines(stdout: ChildStdout, lines: &Sender<String>) -> Option<()> {
    let mut reader = BufReader::new(stdout);
    loop {
        let mut line = Vec::new();
        (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).ok().filter(|bytes| *bytes > 0)?;
        lines.send(String::from_utf8_lossy(&line).into_owned()).ok()?;
    }
}

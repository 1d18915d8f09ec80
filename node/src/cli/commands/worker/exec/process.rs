//! Runs the worker's command once, for one task.
//!
//! The command has its own process group, so Ctrl-C in a terminal does not reach it, and stopping it also stops its
//! children. Children that keep its pipes open are killed after it exits.

use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use orbit_client::responses::Task;
use orbit_server::internal::{encoding, retry_after, unix_time};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, stderr};
use tokio::process::{Child, Command};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use workflow::value::Payload;

/// Maximum size of a command's output. It equals the size limit of a payload.
const OUTPUT_BYTES_MAX: usize = 2 << 20;
/// Number of bytes from the end of stderr that become the failure message.
const MESSAGE_BYTES_MAX: usize = 8 << 10;
/// Size of one read.
const PIECE_BYTES: u64 = 16 << 10;
/// Maximum number of bytes buffered while a command's stderr is relayed to the worker's stderr. If the buffer is full,
/// the command blocks.
const RELAY_BYTES_MAX: usize = 1 << 20;
/// Time that a command's pipes may stay open after it exits.
const LINGER: Duration = Duration::from_secs(1);

/// The command and the task that it runs for.
pub(super) struct Process<'a> {
    pub(super) command: &'a [OsString],
    pub(super) fatal: &'a [i32],
    pub(super) grace: Duration,
    pub(super) task: &'a Task,
    pub(super) stop: &'a CancellationToken,
    /// Set if the command hands the task to an outside system.
    pub(super) completion_token: Option<&'a str>,
}

/// The result of running the command.
#[derive(Debug)]
pub(super) enum Outcome {
    Done(Payload),
    /// The command has handed the task over.
    Deferred,
    /// The command did not run, because the node no longer knows this dispatch.
    Stale(String),
    Failed {
        code: String,
        message: String,
        retryable: bool,
        unknown: bool,
        retry_after_ms: Option<u64>,
    },
    /// The task was cancelled, or the worker is shutting down.
    Stopped,
}

impl Process<'_> {
    /// Runs the command to its end.
    pub(super) async fn run(&self) -> Outcome {
        if self.stop.is_cancelled() {
            return Outcome::Stopped;
        }
        match self.spawn() {
            Ok(child) => self.supervise(child).await,
            Err(error) => not_started(format!("{}: {error}", self.command[0].display())),
        }
    }

    fn spawn(&self) -> std::io::Result<Child> {
        Command::new(&self.command[0])
            .args(&self.command[1..])
            .env("ORBIT_EXECUTION_ID", &self.task.execution_id)
            .env("ORBIT_UNIT", &self.task.step_id)
            .env("ORBIT_ATTEMPT", self.task.attempt.to_string())
            .env("ORBIT_IDEMPOTENCY_KEY", &self.task.idempotency_key)
            .env("ORBIT_REDELIVERY", self.task.redelivery.to_string())
            .envs(self.task.traceparent.iter().map(|context| ("TRACEPARENT", context)))
            .envs(self.completion_token.map(|token| ("ORBIT_COMPLETION_TOKEN", token)))
            // Remove the worker's credentials from the command's environment.
            .env_remove("ORBIT_TOKEN")
            .env_remove("ORBIT_TOKEN_FILE")
            .env_remove("ORBIT_CLIENT_CERT")
            .env_remove("ORBIT_CLIENT_KEY")
            .stdin(Stdio::piped())
            .stdout(if self.completion_token.is_some() { Stdio::null() } else { Stdio::piped() })
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
    }

    async fn supervise(&self, mut child: Child) -> Outcome {
        let group = Group(child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw));
        let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let input = self.task.input.get().to_owned();
        let feeding = tokio::spawn(async move {
            if let Some(mut stdin) = stdin {
                // Ignore write errors: a command may close the pipe without reading its input.
                let _ = stdin.write_all(input.as_bytes()).await;
            }
        });
        let too_much = CancellationToken::new();
        let (output, message) = (Shared::default(), Shared::default());
        let reading = tokio::spawn(read_output(stdout, output.clone(), too_much.clone()));
        let reading_stderr = tokio::spawn(read_tail(stderr, message.clone()));
        let (mut stopped, mut killed) = (false, false);
        let status = tokio::select! {
            status = child.wait() => status,
            () = too_much.cancelled() => {
                killed = true;
                group.send(Signal::KILL);
                child.wait().await
            }
            () = self.stop.cancelled() => {
                stopped = true;
                group.send(Signal::TERM);
                match timeout(self.grace, child.wait()).await {
                    Ok(status) => status,
                    Err(_) => {
                        group.send(Signal::KILL);
                        child.wait().await
                    }
                }
            }
        };
        feeding.abort();
        // Wait only briefly for the pipes to close, because a child of the command may keep them open indefinitely.
        let (stdout_abort, stderr_abort) = (reading.abort_handle(), reading_stderr.abort_handle());
        if timeout(LINGER, async { tokio::join!(reading, reading_stderr) }).await.is_err() {
            group.send(Signal::KILL);
            stdout_abort.abort();
            stderr_abort.abort();
        }
        let (read, stderr_tail) = (take(&output), text_of(take(&message)));
        match status {
            _ if killed || read.len() > OUTPUT_BYTES_MAX => too_large(),
            Ok(status) if status.success() && self.completion_token.is_some() => Outcome::Deferred,
            Ok(status) if status.success() => accept(&read),
            _ if stopped => Outcome::Stopped,
            Ok(status) => self.failed(status, stderr_tail),
            Err(error) => unknown("COMMAND_LOST", format!("cannot get the command's exit status: {error}")),
        }
    }

    /// Builds the task failure for an exit status. As in shells, a command killed by a signal gets the code 128 plus
    /// the signal number.
    fn failed(&self, status: ExitStatus, stderr_tail: String) -> Outcome {
        // Redact the completion token, because the message goes into the history. A failing command often prints the
        // callback URL, which contains the token.
        let stderr_tail = self.completion_token.iter().fold(stderr_tail, |text, token| text.replace(token, "[token]"));
        let signal = status.signal();
        let exit = status.code().unwrap_or_else(|| 128 + signal.unwrap_or_default());
        let message = match (signal, stderr_tail.trim_end()) {
            (Some(signal), "") => format!("the command was ended by signal {signal}"),
            (None, "") => "the command said nothing on stderr".to_owned(),
            (_, stderr_tail) => stderr_tail.to_owned(),
        };
        let retryable = !self.fatal.contains(&exit);
        let retry_after_ms = requested_delay_ms(&stderr_tail, UNIX_EPOCH + unix_time());
        // The outcome is unknown if a signal killed the command, because it may have done its work.
        Outcome::Failed { code: format!("EXIT_{exit}"), message, retryable, unknown: signal.is_some(), retry_after_ms }
    }
}

/// The delay in the last line `ORBIT_RETRY_AFTER=VALUE`, whose value is a number of seconds or an HTTP date.
fn requested_delay_ms(stderr_tail: &str, now: SystemTime) -> Option<u64> {
    let mut lines = stderr_tail.trim_start_matches('\u{feff}').lines().rev();
    let value = lines.find_map(|line| line.strip_prefix("ORBIT_RETRY_AFTER="))?.trim();
    let seconds = value.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let delay = seconds.or_else(|| retry_after(value, None, now))?;
    Some(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX))
}

/// The process group of a command.
struct Group(Option<Pid>);

impl Group {
    /// Sends a signal to the process group. Errors are ignored, because the processes may have exited already.
    fn send(&self, signal: Signal) {
        if let Some(pid) = self.0 {
            let _ = kill_process_group(pid, signal);
        }
    }
}

/// Parses the stdout of a successful command as JSON. Empty output means null.
fn accept(read: &[u8]) -> Outcome {
    let refused = |why| unknown("OUTPUT_NOT_JSON", format!("the command succeeded, but its stdout is {why}"));
    let text = match encoding::decode(read) {
        Ok(text) => text,
        Err(error) => return refused(format!("not text: {error}")),
    };
    match text.trim() {
        "" => Outcome::Done(Payload::null()),
        // Use the node's own parser, so that the node accepts whatever is accepted here.
        text => Payload::parse(text).map_or_else(|error| refused(format!("{error}: {text:.200}")), Outcome::Done),
    }
}

pub(super) fn not_started(message: String) -> Outcome {
    let code = "COMMAND_NOT_STARTED".to_owned();
    Outcome::Failed { code, message, retryable: true, unknown: false, retry_after_ms: None }
}

fn too_large() -> Outcome {
    let message = format!("the command's stdout is longer than {OUTPUT_BYTES_MAX} bytes");
    unknown("OUTPUT_TOO_LARGE", message)
}

/// Builds a non-retryable failure for a task that may have taken effect.
fn unknown(code: &str, message: String) -> Outcome {
    Outcome::Failed { code: code.to_owned(), message, retryable: false, unknown: true, retry_after_ms: None }
}

/// The bytes read so far.
type Shared = Arc<Mutex<Vec<u8>>>;

fn take(shared: &Shared) -> Vec<u8> {
    std::mem::take(&mut *shared.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Reads the next chunk into `piece`. Returns false at the end of the stream.
async fn read(from: &mut (impl AsyncRead + Unpin), piece: &mut Vec<u8>) -> bool {
    piece.clear();
    matches!(from.take(PIECE_BYTES).read_buf(piece).await, Ok(count) if count > 0)
}

/// Collects stdout. Cancels `too_much` if it exceeds the limit.
async fn read_output(from: Option<impl AsyncRead + Unpin>, into: Shared, too_much: CancellationToken) {
    let (Some(mut from), mut piece) = (from, Vec::new()) else { return };
    while read(&mut from, &mut piece).await {
        let mut bytes = into.lock().unwrap_or_else(PoisonError::into_inner);
        bytes.extend_from_slice(&piece);
        if bytes.len() > OUTPUT_BYTES_MAX {
            return too_much.cancel();
        }
    }
}

/// Reads a command's stderr. Keeps the last part for the failure message, and relays everything to the worker's own
/// stderr.
async fn read_tail(from: Option<impl AsyncRead + Unpin>, into: Shared) {
    let (Some(mut from), mut piece) = (from, Vec::new()) else { return };
    let (mut relay, mut relayed) = tokio::io::duplex(RELAY_BYTES_MAX);
    // Relay through a single stderr handle, because writes through separate handles can be reordered.
    let relaying = tokio::spawn(async move { tokio::io::copy(&mut relayed, &mut stderr()).await });
    while read(&mut from, &mut piece).await {
        // Ignore write errors: the worker's own stderr may be closed.
        let _ = relay.write_all(&piece).await;
        let mut bytes = into.lock().unwrap_or_else(PoisonError::into_inner);
        bytes.extend_from_slice(&piece);
        let excess = bytes.len().saturating_sub(MESSAGE_BYTES_MAX);
        bytes.drain(..excess);
    }
    drop(relay);
    let _ = relaying.await;
}

/// Decodes the bytes, dropping a partial character at the start.
fn text_of(bytes: Vec<u8>) -> String {
    let begin = bytes.iter().position(|byte| byte & 0xC0 != 0x80).unwrap_or(0);
    String::from_utf8_lossy(&bytes[begin..]).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_line_has_seconds_or_a_date() {
        for (stderr_tail, expected) in [
            ("ORBIT_RETRY_AFTER=1\nORBIT_RETRY_AFTER=30\nbusy\n", Some(30_000)),
            ("\u{feff}ORBIT_RETRY_AFTER=1.5\r\n", Some(1_500)),
            ("ORBIT_RETRY_AFTER=Thu, 01 Jan 1970 00:00:07 GMT", Some(7_000)),
            ("ORBIT_RETRY_AFTER=", None),
            ("ORBIT_RETRY_AFTER=-1", None),
            ("ORBIT_RETRY_AFTER=NaN", None),
            ("+ echo ORBIT_RETRY_AFTER=5", None),
        ] {
            assert_eq!(requested_delay_ms(stderr_tail, UNIX_EPOCH), expected, "{stderr_tail}");
        }
    }
}

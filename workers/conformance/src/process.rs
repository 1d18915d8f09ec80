//! The worker process, its process group and its output.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;

const OUTPUT_BYTES_MAX: usize = 64 << 10;
/// Time limit for reading the remaining output, because a process outside the group may hold the pipe open.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(5);

/// The most recent bytes of a worker's stdout and stderr.
#[derive(Clone, Default)]
pub(crate) struct Output(Arc<Mutex<Vec<u8>>>);

impl Output {
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.0.lock().unwrap_or_else(PoisonError::into_inner)).into_owned()
    }

    async fn capture(self, pipe: Option<impl AsyncRead + Unpin>) {
        let Some(mut pipe) = pipe else { return };
        let mut chunk = vec![0; 8 << 10];
        while let Ok(length @ 1..) = pipe.read(&mut chunk).await {
            let mut bytes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            bytes.extend_from_slice(&chunk[..length]);
            let excess = bytes.len().saturating_sub(OUTPUT_BYTES_MAX);
            bytes.drain(..excess);
        }
    }
}

/// A child in its own process group. Dropping it kills the group.
pub(crate) struct Process {
    child: Child,
    /// The process group's id. It is cleared once the group is killed, because the system may then reuse the id.
    pid: Option<Pid>,
    readers: JoinSet<()>,
}

impl Process {
    pub fn spawn(command: &mut Command, output: &Output) -> io::Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.process_group(0).kill_on_drop(true).spawn()?;
        let mut readers = JoinSet::new();
        readers.spawn(output.clone().capture(child.stdout.take()));
        readers.spawn(output.clone().capture(child.stderr.take()));
        let pid = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
        Ok(Self { child, pid, readers })
    }

    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        let status = self.child.try_wait().ok()??;
        self.kill_group();
        Some(status)
    }

    pub fn terminate(&self) {
        if let Some(pid) = self.pid {
            let _ = kill_process(pid, Signal::TERM);
        }
    }

    /// Kills the group and reads the rest of its output.
    pub async fn kill(mut self) {
        self.kill_group();
        let _ = self.child.kill().await;
        let _ = tokio::time::timeout(OUTPUT_TIMEOUT, std::mem::take(&mut self.readers).join_all()).await;
    }

    fn kill_group(&mut self) {
        if let Some(pid) = self.pid.take() {
            let _ = kill_process_group(pid, Signal::KILL);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill_group();
    }
}

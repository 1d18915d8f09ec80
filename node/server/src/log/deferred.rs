//! Defers log lines while `orbit dev` starts, so that its addresses appear first. No line is dropped.

use std::io::{self, Write};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Deferral ends after this time.
const DELAY_MAX: Duration = Duration::from_secs(10);
/// Deferral also ends once this many bytes have been logged.
const BYTES_MAX: usize = 1 << 20;

/// The deferred lines. `None` while lines go straight to stderr.
static DEFERRED: Mutex<Option<Vec<u8>>> = Mutex::new(None);

fn deferred() -> MutexGuard<'static, Option<Vec<u8>>> {
    DEFERRED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Defers everything written to [`Writer`] until [`release`] is called. Does nothing unless stdout and stderr go to the
/// same terminal, pipe or file, because only then is their relative order visible.
#[allow(clippy::disallowed_methods, reason = "it sleeps on a thread of its own, before there is a runtime")]
pub fn start() {
    let identity = |stream: BorrowedFd<'_>| rustix::fs::fstat(stream).ok().map(|file| (file.st_dev, file.st_ino));
    if identity(io::stdout().as_fd()) != identity(io::stderr().as_fd()) {
        return;
    }
    *deferred() = Some(Vec::new());
    let timer = std::thread::Builder::new().spawn(|| {
        std::thread::sleep(DELAY_MAX);
        release();
    });
    if timer.is_err() {
        release();
    }
}

/// Prints the deferred lines, if there are any, and stops deferring.
pub fn release() {
    // Hold the lock while printing, so that later lines cannot overtake these.
    let mut deferred = deferred();
    if let Some(lines) = deferred.take() {
        // Ignore a write error, because there is nowhere to report that stderr is closed.
        let _ = io::stderr().write_all(&lines);
    }
}

/// Writes to stderr, or to the buffer while lines are deferred. Each write must consist of whole lines.
#[derive(Debug)]
pub struct Writer;

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(lines) = deferred().as_mut().filter(|lines| lines.len() < BYTES_MAX) {
            lines.extend_from_slice(bytes);
            return Ok(bytes.len());
        }
        release();
        io::stderr().write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

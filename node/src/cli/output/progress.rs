//! The progress of a long command, on stderr.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use orbit_server::internal::escape;
use tokio::time::Instant;

/// Interval between lines when stderr is not a terminal.
const INTERVAL: Duration = Duration::from_secs(5);

/// A line that is rewritten in place on a terminal, and repeated at intervals elsewhere. Write errors are ignored,
/// because stderr may be closed.
pub(crate) struct Progress {
    printed_at: Instant,
    /// Width of the terminal's unfinished line.
    width: usize,
}

impl Progress {
    pub(crate) fn new() -> Self {
        Self { printed_at: Instant::now(), width: 0 }
    }

    /// Ends the progress, and removes its line from a terminal.
    pub(crate) fn erase(mut self) {
        let width = std::mem::take(&mut self.width);
        if width > 0 {
            let _ = write!(io::stderr(), "\r{:width$}\r", "");
        }
    }

    pub(crate) fn update(&mut self, text: &str) {
        let text = escape(text);
        if io::stderr().is_terminal() {
            self.width = self.width.max(text.chars().count());
            let _ = write!(io::stderr(), "\r{text:0$}", self.width);
        } else if self.printed_at.elapsed() >= INTERVAL {
            let _ = writeln!(io::stderr(), "{text}");
            self.printed_at = Instant::now();
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.width > 0 {
            let _ = writeln!(io::stderr());
        }
    }
}

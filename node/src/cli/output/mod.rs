//! Everything that is printed: results to stdout, errors to stderr.
//!
//! Text for people is always escaped. Data for programs is escaped only on a terminal.
//!
//! If the reader closes the pipe (`| head -1`), the remaining output is dropped and the exit code is unaffected.

pub(crate) mod annotation;
pub(crate) mod confirm;
pub(crate) mod event;
pub(crate) mod event_details;
pub(crate) mod json;
pub(crate) mod permit;
pub(crate) mod progress;
pub(crate) mod table;
pub(crate) mod time;
pub(crate) mod wording;

use std::fmt::Display;
use std::io::{self, BufWriter, ErrorKind, IsTerminal, StdoutLock, Write};

use clap::ValueEnum;
use orbit_server::internal::{escape, escape_keeping_layout};
use serde::Serialize;

/// Output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    /// Human-readable text.
    #[value(alias = "wide")]
    Table,
    /// One JSON value.
    Json,
    /// The same value as YAML.
    Yaml,
}

/// Buffered stdout. After a write error, further output is dropped.
pub(crate) struct Output {
    out: BufWriter<StdoutLock<'static>>,
    is_terminal: bool,
    result: io::Result<()>,
}

impl Output {
    pub(crate) fn new() -> Self {
        Self { out: BufWriter::new(io::stdout().lock()), is_terminal: io::stdout().is_terminal(), result: Ok(()) }
    }

    /// Prints exactly one line of text.
    pub(crate) fn line(&mut self, text: impl Display) {
        self.write(&escape(&text.to_string()));
    }

    /// Prints one line per value, with the label on the first.
    pub(crate) fn field(&mut self, label: &str, values: impl IntoIterator<Item = String>) {
        for (index, value) in values.into_iter().enumerate() {
            self.line(format_args!("{:<10}{value}", if index == 0 { label } else { "" }));
        }
    }

    /// Prints a label and a JSON value, which stays valid and keeps its own line breaks.
    pub(crate) fn labelled_json(&mut self, label: impl Display, json: &str) {
        self.write(&format!("{} {}", escape(&label.to_string()), escape_keeping_layout(json)));
    }

    /// Prints JSON, YAML or other text for programs. A pipe or file gets it byte for byte.
    pub(crate) fn data(&mut self, text: &str) {
        if self.is_terminal { self.write(&escape_keeping_layout(text)) } else { self.write(text) }
    }

    fn write(&mut self, text: &str) {
        if self.result.is_ok() {
            self.result = writeln!(self.out, "{text}");
        }
    }

    pub(crate) fn flush(&mut self) {
        if self.result.is_ok() {
            self.result = self.out.flush();
        }
    }

    /// True if stdout is closed or has failed.
    pub(crate) fn is_closed(&self) -> bool {
        self.result.is_err()
    }

    /// Prints a value as JSON or YAML.
    pub(crate) fn value(&mut self, format: OutputFormat, value: &impl Serialize) {
        let text = match format {
            OutputFormat::Yaml => serde_saphyr::to_string(value).map_err(io::Error::other),
            OutputFormat::Json | OutputFormat::Table => serde_json::to_string_pretty(value).map_err(io::Error::other),
        };
        match text {
            Ok(text) => self.data(text.trim_end()),
            Err(error) if self.result.is_ok() => self.result = Err(error),
            Err(_) => {}
        }
    }

    /// Prints an error to stderr, after flushing stdout.
    pub(crate) fn error(&mut self, error: &impl Display) {
        self.note(format_args!("error: {error}"));
    }

    /// Prints warnings about the resource `name` to stderr.
    pub(crate) fn warnings(&mut self, name: &str, warnings: &[String]) {
        for warning in warnings {
            self.note(format_args!("warning: {name}: {warning}"));
        }
    }

    /// Prints the `warnings` of a response, if it has any.
    pub(crate) fn warnings_of(&mut self, response: &orbit_client::Response) {
        #[derive(Default, serde::Deserialize)]
        struct Body {
            warnings: Vec<String>,
        }
        for warning in response.read::<Body>().unwrap_or_default().warnings {
            self.note(format_args!("warning: {warning}"));
        }
    }

    /// Warns that a given option is ignored, because the option that it needs is missing. The argument parser does not
    /// report that if the missing option conflicts with another given one.
    pub(crate) fn warn_if_ignored(&mut self, (option, is_given): (&str, bool), (needed, is_met): (&str, bool)) {
        if is_given && !is_met {
            self.note(format_args!("warning: {option} has no effect without {needed}"));
        }
    }

    /// Prints a tip or progress to stderr, so that it does not mix with the result.
    pub(crate) fn note(&mut self, text: impl Display) {
        self.flush();
        // Ignore a write error, because stderr may be closed.
        let _ = writeln!(io::stderr(), "{}", escape(&text.to_string()));
    }

    /// Flushes stdout.
    ///
    /// # Errors
    ///
    /// Fails if writing failed for any reason other than a closed pipe.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        let flushed = self.out.flush();
        match self.result.and(flushed) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            result => result,
        }
    }
}

/// A count with its noun: `1 fault`, `2 faults`.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

//! `orbit watch ID`: prints the events of an execution until it finishes.
//!
//! The live stream announces events and carries heartbeat details. The events themselves come from the history, which
//! also has the annotations and the exact text of payloads. Without a stream, the history is polled.

use std::io::{self, IsTerminal};
use std::time::Duration;

use orbit_client::Client;
use orbit_client::migration::Annotation;
use orbit_client::responses::State;
use serde_json::value::RawValue;
use tokio::time::{Instant, sleep};
use workflow::case;

use super::{follow, history};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::event::{End, Line};
use crate::cli::output::{Output, OutputFormat, annotation, table};

/// Duration of polling after a stream has failed.
const STREAM_RETRY: Duration = Duration::from_secs(5);
/// The polling interval after new events have arrived. The interval doubles after each poll that finds no events.
const PAUSE_FIRST: Duration = Duration::from_millis(100);
/// The maximum polling interval. It does not delay the exit, because a separate long poll reports the end of the
/// execution.
const PAUSE_LONGEST: Duration = Duration::from_secs(1);
/// Maximum length of the details that are shown beside an event.
const DETAILS_MAX: usize = 300;

/// Follow the events of an execution until it finishes; exits with code 1 if it does not complete.
#[derive(Debug, clap::Args)]
pub(crate) struct Watch {
    /// Execution id.
    #[arg(value_parser = values::execution_id)]
    pub(crate) id: String,
    /// First run to show; defaults to the latest.
    #[arg(long)]
    pub(crate) run: Option<u32>,
    /// Print heartbeat details on stderr even if it is not a terminal.
    #[arg(long)]
    pub(crate) heartbeats: bool,
    #[command(flatten)]
    pub(crate) remote: Remote,
}

/// Position of a watcher in the history.
struct Cursor {
    run: Option<u32>,
    next: u64,
    began_ms: Option<u64>,
    /// Number of the run's annotations that were printed.
    annotations: usize,
}

impl RemoteCommand for Watch {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let mut cursor = Cursor { run: self.run, next: 1, began_ms: None, annotations: 0 };
        let mut has_finished = self.poll(client, &mut cursor, output).await?;
        let mut needs_note = self.heartbeats;
        while !has_finished {
            // Stop if the program that reads stdout has closed the pipe.
            if output.is_closed() {
                return Ok(());
            }
            if self.follow_stream(client, &mut cursor, output).await? {
                break;
            }
            if !output.is_closed() && std::mem::take(&mut needs_note) {
                output.note("warning: the node offers no stream now; heartbeats are not shown while polling");
            }
            has_finished = self.follow_history(client, &mut cursor, output).await?;
        }
        let state: State = follow::wait(client, &self.id).await?.read()?;
        if self.remote.output == OutputFormat::Table {
            follow::print_end(&state, output);
        }
        follow::require_completed(&state)
    }
}

impl Watch {
    /// Prints updates while the stream lasts. Returns true once the execution has finished.
    async fn follow_stream(&self, client: &Client, cursor: &mut Cursor, output: &mut Output) -> Result<bool, Error> {
        let Some(mut updates) = client.stream(&self.id, cursor.run, cursor.next).await else { return Ok(false) };
        let is_table = self.remote.output == OutputFormat::Table;
        let shows_heartbeats = self.heartbeats || (is_table && io::stderr().is_terminal());
        while !output.is_closed()
            && let Some(update) = updates.next().await
        {
            match update.kind.as_str() {
                "end" => return Ok(true),
                "event" if (Some(update.run), update.seq) < (cursor.run, cursor.next) => {}
                "heartbeat" if !shows_heartbeats => {}
                "heartbeat" => {
                    let details = table::cut(update.details.as_deref().map_or("null", RawValue::get), DETAILS_MAX);
                    output.note(format_args!("{:12}  (heartbeat) {}  {details}", "", update.unit.unwrap_or_default()));
                }
                // Read the history after a keepalive too, because an annotation can appear without an event.
                _ if self.poll(client, cursor, output).await? => return Ok(true),
                _ => {}
            }
        }
        Ok(false)
    }

    /// Polls until it is time to try the stream again. Returns true once the execution has finished.
    async fn follow_history(&self, client: &Client, cursor: &mut Cursor, output: &mut Output) -> Result<bool, Error> {
        let (until, mut pause) = (Instant::now() + STREAM_RETRY, PAUSE_FIRST);
        let mut waiting = Box::pin(follow::wait_once(client, &self.id));
        loop {
            let before = (cursor.run, cursor.next);
            let has_finished = self.poll(client, cursor, output).await?;
            if has_finished || output.is_closed() || Instant::now() >= until {
                return Ok(has_finished);
            }
            pause = if (cursor.run, cursor.next) == before { (pause * 2).min(PAUSE_LONGEST) } else { PAUSE_FIRST };
            tokio::select! {
                () = sleep(pause) => {}
                state = &mut waiting => {
                    // The execution finished or the long poll timed out; the next poll of the history shows which. The
                    // pause avoids a busy loop while the history lacks the last event.
                    state?;
                    sleep(PAUSE_FIRST).await;
                    waiting.set(follow::wait_once(client, &self.id));
                }
            }
        }
    }

    /// Prints new events. Returns true once the execution has finished.
    async fn poll(&self, client: &Client, cursor: &mut Cursor, output: &mut Output) -> Result<bool, Error> {
        loop {
            let page = history::page(client, &self.id, cursor.run, cursor.next).await?;
            cursor.run = Some(page.run);
            let annotations = annotation::read(&page.annotations)?;
            self.print_annotations(&annotations, cursor, output);
            let mut end = None;
            for event in &page.events {
                let line = Line::read(event)?;
                cursor.next = line.seq + 1;
                end = line.end;
                self.print(&line, event.get(), cursor, output);
                self.print_annotations(&annotations, cursor, output);
            }
            output.flush();
            match end {
                Some(End::Finished) => return Ok(true),
                Some(End::Continued(run)) => (cursor.run, cursor.next, cursor.annotations) = (Some(run), 1, 0),
                None if page.next.is_some() => {}
                None => return Ok(false),
            }
        }
    }

    /// Prints the new annotations that precede the next event. JSON and YAML output has only events.
    fn print_annotations(&self, annotations: &[Annotation], cursor: &mut Cursor, output: &mut Output) {
        while let Some(annotation) = annotations.get(cursor.annotations).filter(|one| one.seq < cursor.next) {
            cursor.annotations += 1;
            if self.remote.output == OutputFormat::Table
                && let Some((label, details)) = annotation::describe(annotation)
            {
                let Annotation { seq, timestamp_ms, .. } = *annotation;
                let line = Line { seq, timestamp_ms, text: format!("({label})"), details, end: None };
                self.print(&line, "", cursor, output);
            }
        }
    }

    fn print(&self, line: &Line, event: &str, cursor: &mut Cursor, output: &mut Output) {
        match self.remote.output {
            OutputFormat::Table => {
                let began_ms = *cursor.began_ms.get_or_insert(line.timestamp_ms);
                let after = case::duration(line.timestamp_ms.saturating_sub(began_ms));
                let gap = if line.details.is_empty() { "" } else { "  " };
                let details = table::cut(&line.details, DETAILS_MAX);
                output.line(format_args!("{:>12}  {}{gap}{details}", format!("+{after}"), line.text));
            }
            OutputFormat::Json => output.data(event),
            OutputFormat::Yaml => {
                output.line("---");
                self.remote.show_text(OutputFormat::Yaml, event, output);
            }
        }
    }
}

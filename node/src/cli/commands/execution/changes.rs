//! `orbit changes`: prints the change feed.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use orbit_actors::internal::matches_pattern;
use orbit_client::responses::WorkflowSummary;
use orbit_client::{Backoff, Call, Client};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, OutputFormat};

/// Duration of one long poll.
const WAIT: Duration = Duration::from_secs(30);
/// The node's maximum.
const PAGE_SIZE: u32 = 1_000;

const EXAMPLES: &str = "\
Examples:
  orbit changes --status failed                 # the failures of the last days
  orbit changes --workflow 'order*' --follow    # from now on
  orbit changes --follow --cursor-file cursor   # continues where it has stopped";

/// Print the changes of all executions, as one JSON object per line.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Changes {
    /// Only this workflow; `*` stands for any characters. Repeat it, or use commas, to match any of several.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    workflow: Vec<String>,
    /// Omit this workflow; `*` stands for any characters. Repeat it, or use commas, to omit several.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    exclude_workflow: Vec<String>,
    /// Only changes to this status. Repeat it, or use commas, to match any of several.
    #[arg(long, value_delimiter = ',')]
    status: Vec<String>,
    /// Only these kinds: status, attention, version, open_items or deleted.
    #[arg(long, value_delimiter = ',')]
    kind: Vec<String>,
    /// Only changes after which the execution has a suspended step.
    #[arg(long)]
    attention: bool,
    /// Keep waiting for new changes.
    #[arg(short, long)]
    follow: bool,
    /// The position to read from without a cursor. The default is `now` with --follow, and otherwise `oldest`.
    #[arg(long, value_parser = ["now", "oldest"])]
    start: Option<String>,
    /// Continue after the cursor in this file, and save the new one after each page. The file need not exist.
    #[arg(long, value_name = "FILE")]
    cursor_file: Option<PathBuf>,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Workflows {
    workflows: Vec<WorkflowSummary>,
}

#[derive(Deserialize)]
struct Page {
    changes: Vec<Box<RawValue>>,
    cursor: String,
    has_more: bool,
    unavailable_shards: Vec<u32>,
}

impl RemoteCommand for Changes {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let mut cursor = self.cursor_file.as_deref().map(load_cursor).transpose()?.flatten();
        // The first request does not wait, so that a repeat of it cannot skip changes.
        let mut page: Page = client.send(&self.call(cursor.as_deref(), Duration::ZERO)).await?.read()?;
        self.warn_of_unknown_workflows(client, output).await;
        let mut reported = String::new();
        loop {
            self.print(&page, output);
            if output.is_closed() {
                return Ok(());
            }
            if let Some(path) = self.cursor_file.as_deref().filter(|_| cursor.as_ref() != Some(&page.cursor)) {
                save_cursor(path, &page.cursor).map_err(|error| file_error("write", path, &error))?;
            }
            let unavailable = Vec::from_iter(page.unavailable_shards.iter().map(u32::to_string)).join(", ");
            if !self.follow && !page.has_more {
                return if unavailable.is_empty() { Ok(()) } else { Err(Error::PartialReport(unavailable)) };
            }
            if !unavailable.is_empty() && unavailable != reported {
                output
                    .note(format_args!("warning: the changes of these unavailable shards follow later: {unavailable}"));
            }
            reported = unavailable;
            page = self.next_page(client, cursor.insert(page.cursor), output).await?;
        }
    }
}

impl Changes {
    fn call(&self, cursor: Option<&str>, wait: Duration) -> Call {
        let body = json!({
            "cursor": cursor,
            "start": self.start.as_deref().unwrap_or(if self.follow { "now" } else { "oldest" }),
            "workflows": self.workflow,
            "exclude_workflows": self.exclude_workflow,
            "statuses": self.status,
            "kinds": self.kind,
            "attention": self.attention,
            "limit": PAGE_SIZE,
            "wait_ms": wait.as_millis(),
        });
        Call::read_only_post(["v1", "changes:read"]).json(&body).within(wait + WAIT)
    }

    /// A workflow may be deployed later, so this is no error. Neither is a caller that may not list workflows.
    async fn warn_of_unknown_workflows(&self, client: &Client, output: &mut Output) {
        if self.workflow.is_empty() && self.exclude_workflow.is_empty() {
            return;
        }
        let response = client.send(&Call::get(["v1", "workflows"])).await;
        let Ok(Workflows { workflows }) = response.and_then(|response| response.read()) else { return };
        for pattern in self.workflow.iter().chain(&self.exclude_workflow) {
            if !workflows.iter().any(|workflow| matches_pattern(pattern, &workflow.name)) {
                output.note(format_args!("warning: no workflow matches `{pattern}`"));
            }
        }
    }

    /// With `--follow`, this outlasts an outage of the cluster.
    async fn next_page(&self, client: &Client, cursor: &str, output: &mut Output) -> Result<Page, Error> {
        let call = self.call(Some(cursor), if self.follow { WAIT } else { Duration::ZERO });
        let mut backoff = Backoff::without_deadline();
        loop {
            match client.send(&call).await {
                Err(error) if self.follow && error.is_transient() => {
                    output.note(format_args!("warning: {error}; retrying"));
                    backoff.wait(None).await;
                }
                response => return Ok(response?.read()?),
            }
        }
    }

    fn print(&self, page: &Page, output: &mut Output) {
        for change in &page.changes {
            if self.remote.output == OutputFormat::Yaml {
                output.line("---");
            }
            self.remote.show_text(self.remote.output, change.get(), output);
        }
        output.flush();
    }
}

fn file_error(verb: &str, path: &Path, error: &io::Error) -> Error {
    Error::System(format!("cannot {verb} the cursor file {}: {error}", path.display()))
}

/// `None` if there is no file. An empty one is an error, because beginning anew could skip changes.
fn load_cursor(path: &Path) -> Result<Option<String>, Error> {
    let bytes = match std::fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes.map_err(|error| file_error("read", path, &error))?,
    };
    let unusable = |cause| Error::Usage(format!("the cursor file {} {cause}; delete it to begin anew", path.display()));
    match str::from_utf8(&bytes).map_err(|_| unusable("is not UTF-8"))?.trim_start_matches('\u{feff}').trim() {
        "" => Err(unusable("is empty")),
        cursor => Ok(Some(cursor.to_owned())),
    }
}

/// Replaces the file atomically.
fn save_cursor(path: &Path, cursor: &str) -> io::Result<()> {
    let temporary = path.with_added_extension("tmp");
    let mut file = std::fs::File::create(&temporary)?;
    writeln!(file, "{cursor}")?;
    file.sync_all()?;
    std::fs::rename(temporary, path)
}

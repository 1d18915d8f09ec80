//! `orbit export`: writes the history of each finished run to a file.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use orbit_client::{self as client, Call, Client};
use orbit_server::internal::create_private_dir;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use workflow::internal::time_mistake;

use super::export::{DefinitionCache, HistoryExport};
use super::{history, list};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::progress::Progress;
use crate::cli::output::{Output, OutputFormat, counted};

const PAGE_SIZE: u32 = 1_000;
/// Maximum characters of an id in a file name.
const ID_CHARS_MAX: usize = 100;

/// Write the history of each finished run to a file that `replay` and `backtest` read.
#[derive(Debug, clap::Args)]
pub(crate) struct Export {
    /// Directory for the files, named `ID.RUN.CREATED-ENDED.json`. Runs that it already has are skipped.
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// Filter by workflow name.
    #[arg(long, value_name = "NAME")]
    workflow: Option<String>,
    /// Only runs that ended at or after this time: RFC 3339, milliseconds since 1970, or an age (`25h`).
    #[arg(long, value_name = "TIME", value_parser = values::moment_ms)]
    finished_since: Option<u64>,
    /// Filter by attribute, as in `list`.
    #[arg(long = "attr", value_name = "NAME=VALUE", value_parser = list::attribute)]
    attributes: Vec<(String, String)>,
    /// Leave out inputs, outputs and the payloads of signals. The files end in `.no-payloads.json`, and cannot be
    /// replayed.
    #[arg(long)]
    omit_payloads: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Executions {
    executions: Vec<Execution>,
    next_cursor: Option<String>,
}

#[derive(Deserialize)]
struct Execution {
    #[serde(rename = "execution_id")]
    id: String,
    #[serde(flatten)]
    newest: Run,
}

#[derive(Deserialize)]
struct Runs {
    runs: Vec<Run>,
    next: Option<u32>,
}

#[derive(Deserialize)]
struct Run {
    #[serde(rename = "run")]
    number: u32,
    created_at_ms: u64,
    finished_at_ms: Option<u64>,
}

#[derive(Deserialize)]
struct EventTime {
    timestamp_ms: u64,
}

#[derive(Default, Serialize)]
struct Report {
    exported: usize,
    existing: usize,
    /// Runs that were deleted or redriven while they were read.
    changed: usize,
}

struct Exporter<'a> {
    options: &'a Export,
    client: &'a Client,
    without_payloads: bool,
    definitions: DefinitionCache,
    report: Report,
}

impl RemoteCommand for Export {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        // Fail before the first file if the node is too old.
        if let Some(mistake) = self.finished_since.and_then(|ms| time_mistake("--finished-since", ms)) {
            output.note(format_args!("warning: {mistake}"));
        }
        let probe = Call::get(["v1", "executions"]).query("finished_since", Some(0)).query("limit", Some(1));
        client.send(&probe).await.map_err(|error| Error::from(error).with_upgrade_hint("finished_since"))?;
        let without_payloads = self.omit_payloads || client.has_hidden_payloads().await;
        create_private_dir(&self.to).map_err(|error| unwritable(&self.to, &error))?;
        let mut exporter = Exporter {
            options: self,
            client,
            without_payloads,
            definitions: DefinitionCache::new(),
            report: Report::default(),
        };
        // Open executions can have finished runs. They come first, so that one that ends meanwhile is not missed.
        exporter.export_matches("statuses", "RUNNING,PAUSED,CONTINUED").await?;
        exporter.export_matches("finished_since", &self.finished_since.unwrap_or(0).to_string()).await?;
        File::open(&self.to)
            .and_then(|directory| directory.sync_all())
            .map_err(|error| unwritable(&self.to, &error))?;
        let Report { exported, existing, changed } = exporter.report;
        match self.remote.output {
            OutputFormat::Table => {
                let (runs, directory) = (counted(exported, "run"), self.to.display());
                output.line(format_args!("Exported {runs} to {directory}, which already had {existing}."));
                output.line(format_args!("The files are named ID.RUN.CREATED-ENDED.{}.", exporter.extension()));
            }
            format => output.value(format, &exporter.report),
        }
        if changed > 0 {
            output.note(format_args!("warning: skipped {}, deleted or redriven meanwhile", counted(changed, "run")));
        }
        Ok(())
    }
}

impl Exporter<'_> {
    fn extension(&self) -> &'static str {
        if self.without_payloads { "no-payloads.json" } else { "json" }
    }

    async fn export_matches(&mut self, filter: &'static str, value: &str) -> Result<(), Error> {
        let (mut cursor, mut progress) = (None, Progress::new());
        loop {
            let mut call = Call::get(["v1", "executions"]).query(filter, Some(value)).query("limit", Some(PAGE_SIZE));
            for (name, value) in super::list::attribute_filters(&self.options.attributes) {
                call = call.query(format!("attr.{name}"), Some(value));
            }
            let call = call.query("workflow", self.options.workflow.as_ref()).query("cursor", cursor);
            let page: Executions = self.client.send(&call).await?.read()?;
            for Execution { id, newest } in page.executions {
                let outcome =
                    if newest.number == 1 { self.export_run(&id, &newest).await } else { self.export_runs(&id).await };
                self.tolerate_deletion(outcome)?;
            }
            cursor = page.next_cursor;
            if cursor.is_none() {
                return Ok(());
            }
            progress.update(&format!("exported {}", counted(self.report.exported, "run")));
        }
    }

    async fn export_runs(&mut self, id: &str) -> Result<(), Error> {
        let mut from = Some(1);
        while from.is_some() {
            let call = Call::get(["v1", "executions", id, "runs"]).query("from", from);
            let page: Runs = self.client.send(&call).await?.read()?;
            for run in &page.runs {
                let outcome = self.export_run(id, run).await;
                self.tolerate_deletion(outcome)?;
            }
            from = page.next;
        }
        Ok(())
    }

    fn tolerate_deletion(&mut self, outcome: Result<(), Error>) -> Result<(), Error> {
        if matches!(&outcome, Err(Error::Client(client::Error::Refused(refusal))) if refusal.code == "NOT_FOUND") {
            self.report.changed += 1;
            return Ok(());
        }
        outcome
    }

    async fn export_run(&mut self, id: &str, run: &Run) -> Result<(), Error> {
        let Export { to, finished_since, omit_payloads, .. } = self.options;
        let Some(end_ms) = run.finished_at_ms.filter(|ms| *ms >= finished_since.unwrap_or(0)) else { return Ok(()) };
        let extension = self.extension();
        let path = to.join(format!("{}.{}.{}-{end_ms}.{extension}", escaped(id), run.number, run.created_at_ms));
        if path.exists() {
            self.report.existing += 1;
            return Ok(());
        }
        let parameters = |call: Call| call.query("omit_payloads", omit_payloads.then_some(true));
        let mut history = history::all_with(self.client, id, Some(run.number), 1, parameters).await?;
        if *omit_payloads {
            history.events.iter_mut().for_each(remove_excerpt);
        }
        let last = history.events.last().and_then(|event| serde_json::from_str::<EventTime>(event.get()).ok());
        if last.is_none_or(|last| last.timestamp_ms != end_ms) {
            self.report.changed += 1;
            return Ok(());
        }
        let mut export = HistoryExport::fetch_cached(self.client, history, &mut self.definitions).await?;
        export.without_payloads = self.without_payloads;
        write_atomically(&path, &export).map_err(|error| unwritable(&path, &error))?;
        self.report.exported += 1;
        Ok(())
    }
}

/// The spec of a function's step has an excerpt and a digest of its input.
fn remove_excerpt(event: &mut Box<RawValue>) {
    let mut json: serde_json::Value = serde_json::from_str(event.get()).unwrap_or_default();
    if let Some(spec) = json.get_mut("spec").and_then(serde_json::Value::as_object_mut) {
        spec.retain(|field, _| !["excerpt", "digest", "label"].contains(&field.as_str()));
        *event = serde_json::value::to_raw_value(&json).unwrap_or_default();
    }
}

/// A name that is safe in a shell, and unique even on a file system that ignores case.
fn escaped(id: &str) -> String {
    let is_safe = |at, c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || (at > 0 && "-.".contains(c));
    let safe = |(at, c)| if is_safe(at, c) { c } else { '_' };
    let name: String = id.to_ascii_lowercase().char_indices().take(ID_CHARS_MAX).map(safe).collect();
    if name == id { name } else { format!("{name}+{}", hex::encode(&digest(&SHA256, id.as_bytes()).as_ref()[..8])) }
}

fn write_atomically(path: &Path, export: &HistoryExport) -> io::Result<()> {
    let partial = path.with_extension(format!("{}.partial", uuid::Uuid::now_v7()));
    let mut file = File::options().write(true).create_new(true).mode(0o640).open(&partial)?;
    let written = file.write_all(&serde_json::to_vec(export)?).and_then(|()| file.sync_all());
    written.and_then(|()| fs::rename(&partial, path)).inspect_err(|_| drop(fs::remove_file(&partial)))
}

fn unwritable(path: &Path, error: &io::Error) -> Error {
    Error::System(format!("cannot write {}: {error}", path.display()))
}

//! `orbit replay ID|FILE`: replays a recorded history and reports the first event that differs.

use std::path::Path;

use orbit_client::Client;
use serde::Serialize;
use workflow::internal::working::{Event, EventDifference, ReplayError, replay_migrated};
use workflow::replay::Replayed;

use super::export::HistoryExport;
use super::history;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, block_on};
use crate::cli::args::{source, values};
use crate::cli::output::{Output, OutputFormat, counted, wording};

/// Replay a recorded history and report the first difference.
#[derive(Debug, clap::Args)]
pub(crate) struct Replay {
    /// Execution id, or a file written by `orbit history ID --output json`; a file is replayed offline.
    #[arg(value_name = "ID|FILE")]
    what: String,
    /// Run number; defaults to the latest.
    #[arg(long)]
    run: Option<u32>,
    #[command(flatten)]
    remote: Remote,
}

/// The JSON output.
#[derive(Serialize)]
struct Report<'a> {
    execution_id: &'a str,
    run: u32,
    same: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    events: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    decided: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seq: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expected: Option<&'a Event>,
    #[serde(skip_serializing_if = "Option::is_none")]
    recorded: Option<&'a Event>,
}

impl Replay {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let replayed = if Path::new(&self.what).is_file() {
            self.read().and_then(|export| self.replay(&export, output))
        } else {
            values::execution_id(&self.what)
                .map_err(|_| Error::Source(source::Error::Missing(self.what.clone().into())))
                .and_then(|_| Ok(self.remote.client()?))
                .and_then(|client| block_on(self.fetch(&client)).and_then(|fetched| fetched))
                .and_then(|export| self.replay(&export, output))
        };
        replayed.err().into_iter().collect()
    }

    async fn fetch(&self, client: &Client) -> Result<HistoryExport, Error> {
        let pages = history::all(client, &self.what, self.run, 1).await?;
        HistoryExport::fetch(client, pages).await
    }

    fn no_history(&self, why: impl ToString) -> Error {
        Error::NoHistory { file: self.what.clone(), why: why.to_string() }
    }

    fn read(&self) -> Result<HistoryExport, Error> {
        let export = HistoryExport::read(self.what.as_ref())?;
        match self.run {
            Some(run) if run != export.run => Err(Error::Usage(format!(
                "{} contains run {}, not run {run}; pass the file of that run",
                self.what, export.run
            ))),
            _ => Ok(export),
        }
    }

    fn replay(&self, export: &HistoryExport, output: &mut Output) -> Result<(), Error> {
        export.require_payloads()?;
        let (definition, migrations) = export.definitions().map_err(|why| self.no_history(why))?;
        let events = export.events().map_err(|why| self.no_history(why))?;
        match replay_migrated(&definition, &migrations, &export.execution_id, &events) {
            Ok(replayed) => {
                self.same(export, replayed, output);
                Ok(())
            }
            Err(ReplayError::Difference(difference)) => {
                self.different(export, &difference, output);
                Err(Error::Different { id: export.execution_id.clone(), seq: difference.seq })
            }
            Err(error) => Err(Error::NotReplayed(error)),
        }
    }

    fn same(&self, export: &HistoryExport, Replayed { events, decided }: Replayed, output: &mut Output) {
        let HistoryExport { execution_id, run, .. } = export;
        match self.remote.output {
            OutputFormat::Table => output.line(format_args!(
                "{execution_id} run {run}: {}",
                wording::replay_same(counted(events as usize, "event"), decided)
            )),
            format => {
                let report = Report { events: Some(events), decided: Some(decided), ..report(export, true) };
                self.remote.show_text(format, &to_json(&report), output);
            }
        }
    }

    fn different(&self, export: &HistoryExport, difference: &EventDifference, output: &mut Output) {
        let EventDifference { seq, expected, recorded } = difference;
        if self.remote.output != OutputFormat::Table {
            let sides = (expected.as_ref(), recorded.as_ref());
            let report = Report { seq: Some(*seq), expected: sides.0, recorded: sides.1, ..report(export, false) };
            return self.remote.show_text(self.remote.output, &to_json(&report), output);
        }
        output.line(format_args!("{} run {}: {}", export.execution_id, export.run, wording::replay_differs(seq)));
        let side = |event: &Option<Event>, none: &str| event.as_ref().map_or_else(|| none.to_owned(), to_json);
        output.labelled_json("  expected", &side(expected, &wording::none_expected()));
        output.labelled_json("  recorded", &side(recorded, &wording::none_recorded()));
    }
}

fn report(export: &HistoryExport, same: bool) -> Report<'_> {
    let HistoryExport { execution_id, run, .. } = export;
    Report { execution_id, run: *run, same, events: None, decided: None, seq: None, expected: None, recorded: None }
}

/// The complete JSON of an event or a report.
fn to_json(what: &impl Serialize) -> String {
    // Serializing cannot fail: every key is a string and every payload is valid JSON.
    serde_json::to_string(what).unwrap_or_default()
}

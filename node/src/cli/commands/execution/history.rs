//! `orbit history ID`: the events of an execution.

use orbit_client::responses::HistoryPage;
use orbit_client::{Call, Client};

use super::export::HistoryExport;
use super::watch::Watch;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::event::{Line, values};
use crate::cli::output::{Output, OutputFormat, annotation, table, time, wording};

/// Show the event history of an execution.
#[derive(Debug, clap::Args)]
pub(crate) struct History {
    /// Execution id.
    #[arg(value_parser = values::execution_id)]
    id: String,
    /// Run number; defaults to the latest.
    #[arg(long)]
    run: Option<u32>,
    /// Sequence number of the first event to show.
    #[arg(long, default_value_t = 1, value_name = "SEQ", value_parser = clap::value_parser!(u64).range(1..))]
    from: u64,
    /// Show only the events of the unit with this key.
    #[arg(long, value_name = "KEY")]
    unit: Option<String>,
    /// Also show inputs and outputs; long values are truncated.
    #[arg(short, long)]
    verbose: bool,
    /// Follow the events until the execution finishes, like `orbit watch`.
    #[arg(short, long, conflicts_with_all = ["from", "verbose", "unit"])]
    follow: bool,
    #[command(flatten)]
    remote: Remote,
}

/// Longest value that is shown below an event.
const VALUE_MAX: usize = 2_000;

/// One page of a history.
pub(crate) async fn page(client: &Client, id: &str, run: Option<u32>, from: u64) -> Result<HistoryPage, Error> {
    Ok(client.send(&page_call(id, run, from)).await?.read()?)
}

fn page_call(id: &str, run: Option<u32>, from: u64) -> Call {
    Call::get(["v1", "executions", id, "history"]).query("run", run).query("from", Some(from))
}

/// Fetches all pages of a history, starting at the event `from`.
pub(crate) async fn all(client: &Client, id: &str, run: Option<u32>, from: u64) -> Result<HistoryPage, Error> {
    all_with(client, id, run, from, |call| call).await
}

/// Like [`all`], with further parameters for each page.
pub(super) async fn all_with(
    client: &Client,
    id: &str,
    run: Option<u32>,
    from: u64,
    parameters: impl Fn(Call) -> Call,
) -> Result<HistoryPage, Error> {
    let page = async |run, from| client.send(&parameters(page_call(id, run, from))).await?.read::<HistoryPage>();
    let mut history = page(run, from).await?;
    while let Some(next) = history.next {
        // Request the same run as the first page, because a new run may have started meanwhile.
        let more = page(Some(history.run), next).await?;
        history.events.extend(more.events);
        (history.next, history.annotations) = (more.next, more.annotations);
    }
    Ok(history)
}

impl RemoteCommand for History {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if self.follow {
            let watch = Watch { id: self.id.clone(), run: self.run, heartbeats: false, remote: self.remote.clone() };
            return watch.execute(client, output).await;
        }
        let history =
            all_with(client, &self.id, self.run, self.from, |call| call.query("unit", self.unit.as_ref())).await?;
        if self.remote.output == OutputFormat::Table {
            return self.print(&history, output);
        }
        let exported = HistoryExport::fetch(client, history).await?;
        let text = serde_json::to_string(&exported).map_err(|error| Error::System(error.to_string()))?;
        self.remote.show_text(self.remote.output, &text, output);
        Ok(())
    }
}

impl History {
    fn print(&self, history: &HistoryPage, output: &mut Output) -> Result<(), Error> {
        let mut rows = Vec::new();
        for event in &history.events {
            let Line { seq, timestamp_ms, text, details, .. } = Line::read(event)?;
            rows.push((seq, vec![seq.to_string(), time::milliseconds(timestamp_ms), text, details], Some(event)));
        }
        if !rows.is_empty() {
            for annotation in annotation::read(&history.annotations)?.iter().filter(|one| one.seq >= self.from - 1) {
                let Some((label, details)) = annotation::describe(annotation) else { continue };
                let row =
                    vec!["-".to_owned(), time::milliseconds(annotation.timestamp_ms), format!("({label})"), details];
                rows.push((annotation.seq, row, None));
            }
        }
        // The sort is stable, so an annotation stays behind the event that it follows.
        rows.sort_by_key(|(seq, ..)| *seq);
        let (rows, events): (Vec<_>, Vec<_>) = rows.into_iter().map(|(_, row, event)| (row, event)).unzip();
        let lines = table::lines(&["SEQ", "TIME", "EVENT", &wording::details_heading()], rows);
        let Some((heading, lines)) = lines.split_first() else {
            match &self.unit {
                Some(unit) => {
                    output.line(format_args!("No events of {unit}. `orbit units {}` lists the keys.", self.id))
                }
                None => output.line(wording::no_events()),
            }
            return Ok(());
        };
        output.line(heading);
        for (line, event) in lines.iter().zip(events) {
            output.line(line);
            if let Some(event) = event.filter(|_| self.verbose) {
                for (name, value) in values(event)? {
                    output.line(format_args!("       {name} {}", table::cut(&value, VALUE_MAX)));
                }
            }
        }
        Ok(())
    }
}

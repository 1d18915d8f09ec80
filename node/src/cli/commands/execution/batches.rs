//! `orbit batches`: lists batches.

use orbit_client::responses::Batch;
use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::partial::PartialOption;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, table, time};

/// List batches (actions on many executions), newest first.
#[derive(Debug, clap::Args)]
pub(crate) struct Batches {
    /// Page size.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Cursor returned with the previous page.
    #[arg(long)]
    cursor: Option<String>,
    #[command(flatten)]
    partial: PartialOption,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Page {
    batches: Vec<Entry>,
    next_cursor: Option<String>,
}

#[derive(Deserialize)]
struct Entry {
    batch_id: String,
    created_at_ms: u64,
    #[serde(flatten)]
    batch: Batch,
}

impl RemoteCommand for Batches {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "batches"]).query("limit", self.limit).query("cursor", self.cursor.as_ref());
        let report = self.partial.report(client, &self.remote);
        self.remote.show(&report.send(&call).await?, output, print)?;
        report.finish()
    }
}

fn print(output: &mut Output, page: Page) {
    let headings = ["ID", "ACTION", "STATUS", "DONE", "FAILED", "TOTAL", "CREATED", "NOTE"];
    table::print(output, &headings, page.batches.into_iter().map(row).collect(), "no batches");
    if let Some(cursor) = page.next_cursor {
        output.note(format_args!("there are more batches; repeat with --cursor {cursor}"));
    }
}

fn row(Entry { batch_id, created_at_ms, batch }: Entry) -> Vec<String> {
    vec![
        batch_id,
        batch.action,
        if batch.stopped { "STOPPED".to_owned() } else { batch.status },
        batch.done.to_string(),
        batch.failed.to_string(),
        format!("{}{}", batch.total, if batch.at_least { "+" } else { "" }),
        time::seconds(created_at_ms),
        batch.note.unwrap_or_default(),
    ]
}

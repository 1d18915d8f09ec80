//! `orbit schedule list`.

use orbit_client::responses::{Schedule, SchedulePage};
use orbit_client::{Call, Client, Response};
use serde_json::value::RawValue;

use super::summary;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, table};

/// Page size for `--all`: the node's maximum.
const PAGE_SIZE_MAX: u32 = 1_000;

/// List schedules, ordered by id.
#[derive(Debug, clap::Args)]
pub(crate) struct List {
    /// Filter by workflow name.
    #[arg(long, value_name = "NAME")]
    workflow: Option<String>,
    /// Page size.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Cursor returned with the previous page.
    #[arg(long)]
    cursor: Option<String>,
    /// Fetch all pages.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for List {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let mut page = self.page(client, self.cursor.as_deref()).await?;
        while self.all && page.next_cursor.is_some() {
            let next = self.page(client, page.next_cursor.as_deref()).await?;
            page.schedules.extend(next.schedules);
            page.next_cursor = next.next_cursor;
        }
        let text = serde_json::to_string(&page).map_err(|error| Error::System(error.to_string()))?;
        self.remote.show(&Response::ok(text), output, print)
    }
}

impl List {
    async fn page(&self, client: &Client, cursor: Option<&str>) -> Result<SchedulePage<Box<RawValue>>, Error> {
        let call = Call::get(["v1", "schedules"])
            .query("workflow", self.workflow.as_ref())
            .query("limit", self.limit.or(self.all.then_some(PAGE_SIZE_MAX)))
            .query("cursor", cursor);
        Ok(client.send(&call).await?.read()?)
    }
}

fn print(output: &mut Output, page: SchedulePage<Schedule>) {
    let headings = ["ID", "WORKFLOW", "STATUS", "WHEN", "NEXT", "LAST OUTCOME"];
    let rows = page.schedules.iter().map(row).collect();
    table::print(output, &headings, rows, "No schedules match. `orbit schedule create` makes one.");
    if let Some(cursor) = page.next_cursor {
        output.note(format_args!("there are more schedules; repeat with --cursor {cursor} or --all"));
    }
}

fn row(schedule: &Schedule) -> Vec<String> {
    let zone = summary::zone(schedule.timezone.as_deref());
    vec![
        schedule.schedule_id.clone(),
        schedule.workflow.clone(),
        summary::status(schedule).to_owned(),
        summary::timing(schedule),
        schedule.next_at_ms.first().map(|at_ms| zone.display(*at_ms)).unwrap_or_default(),
        schedule.recent.first().map(summary::outcome).unwrap_or_default(),
    ]
}

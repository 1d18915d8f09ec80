//! `orbit workflows`: lists the deployed workflows.

use orbit_client::responses::WorkflowSummary;
use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, table, time, wording};

/// List deployed workflows and the tasks they use.
#[derive(Debug, clap::Args)]
pub(crate) struct Workflows {
    /// Page size; without it, all versions are listed.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Cursor returned with the previous page.
    #[arg(long)]
    cursor: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Response {
    workflows: Vec<WorkflowSummary>,
    next_cursor: Option<String>,
}

impl RemoteCommand for Workflows {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "workflows"]).query("limit", self.limit).query("cursor", self.cursor.as_ref());
        let response = client.send(&call).await?;
        self.remote.show(&response, output, print)
    }
}

fn print(output: &mut Output, response: Response) {
    let row = |workflow: WorkflowSummary| {
        let WorkflowSummary { name, version, description, tasks, withdrawn_at_ms, .. } = workflow;
        let withdrawn = withdrawn_at_ms.map(time::seconds).unwrap_or_default();
        vec![name, version, withdrawn, description.unwrap_or_default(), tasks.join(" ")]
    };
    let rows = response.workflows.into_iter().map(row).collect();
    let headings = ["WORKFLOW", "VERSION", "WITHDRAWN", "DESCRIPTION", "TASKS"];
    table::print(output, &headings, rows, &wording::no_workflows());
    if let Some(cursor) = response.next_cursor {
        output.note(format_args!("there are more versions; repeat with --cursor {cursor}"));
    }
}

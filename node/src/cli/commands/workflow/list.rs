//! `orbit workflows`: lists the deployed workflows.

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, table, time, wording};
use crate::client::responses::{WorkflowSummary, Workflows as Response};
use crate::client::{Call, Client};

/// List deployed workflows and the tasks they use.
#[derive(Debug, clap::Args)]
pub(crate) struct Workflows {
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Workflows {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = client.send(&Call::get(["v1", "workflows"])).await?;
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
}

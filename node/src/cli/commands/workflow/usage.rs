//! `orbit usage`.

use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::commands::backup::size;
use crate::cli::output::{Output, table};

/// Show each workflow's stored bytes, executions and queued tasks.
#[derive(Debug, clap::Args)]
pub(crate) struct Usage {
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Report {
    workflows: Vec<Share>,
    at_least: bool,
    node_log_bytes: Option<u64>,
    node_state_bytes: Option<u64>,
}

#[derive(Deserialize)]
struct Share {
    workflow: String,
    executions: u64,
    open: u64,
    queued_tasks: u64,
    stored_bytes: u64,
    estimated: bool,
}

impl RemoteCommand for Usage {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        self.remote.show(&client.send(&Call::get(["v1", "usage"])).await?, output, |output, report: Report| {
            let headings = ["WORKFLOW", "STORED", "EXECUTIONS", "OPEN", "QUEUED TASKS"];
            table::print(output, &headings, report.workflows.into_iter().map(row).collect(), "no executions");
            if let Some((log, state)) = report.node_log_bytes.zip(report.node_state_bytes) {
                output.note(format_args!(
                    "this node's disk holds {} of state and {} of Raft logs",
                    size(state),
                    size(log)
                ));
            }
            if report.at_least {
                output.note("the scan stopped early, so these numbers are lower bounds");
            }
        })
    }
}

fn row(share: Share) -> Vec<String> {
    let stored = format!("{}{}", if share.estimated { "~" } else { "" }, size(share.stored_bytes));
    vec![share.workflow, stored, share.executions.to_string(), share.open.to_string(), share.queued_tasks.to_string()]
}

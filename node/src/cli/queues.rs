//! `orbit queues`.

use orbit_actors::api::{self, QueueSummary};

use super::print::Output;
use super::remote::{Remote, RemoteCommand};
use super::{Error, table};
use crate::client::{Call, Client};

/// Show each task's backlog, workers and free slots across the cluster.
#[derive(Debug, clap::Args)]
pub(super) struct Queues {
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Queues {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        self.remote.show(&client.send(&Call::get(["v1", "queues"])).await?, output, print)
    }
}

fn print(output: &mut Output, response: api::Queues) {
    let headings = ["TASK", "VERSION", "LANGUAGE", "BACKLOG", "OLDEST", "WORKERS", "FREE SLOTS"];
    table::print(output, &headings, response.queues.into_iter().map(row).collect(), "no queued tasks and no workers");
    for node in response.unreachable_nodes {
        output.note(format!("node {node} did not respond, so its workers are not counted"));
    }
}

fn row(queue: QueueSummary) -> Vec<String> {
    vec![
        queue.task_name,
        queue.contract_version.unwrap_or_else(|| "-".to_owned()),
        queue.language.unwrap_or_else(|| "any".to_owned()),
        format!("{}{}", queue.backlog, if queue.at_least { "+" } else { "" }),
        if queue.backlog == 0 { "-".to_owned() } else { format!("{}s", queue.oldest_age_ms / 1_000) },
        queue.workers.to_string(),
        queue.free_slots.to_string(),
    ]
}

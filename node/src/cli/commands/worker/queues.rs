//! `orbit queues`. Also prints the note that tells a user when an execution waits for a task that no worker serves.

use std::time::Duration;

use orbit_actors::api::{self, QueueSummary};
use orbit_client::responses::{State, Workflows};
use orbit_client::{Call, Client};

use crate::cli::Error;
use crate::cli::args::partial::PartialOption;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, table, wording};

/// Timeout of the requests for the note about tasks without a worker.
const NOTE_TIMEOUT: Duration = Duration::from_secs(2);

/// Show each task's backlog, workers and free slots across the cluster.
#[derive(Debug, clap::Args)]
pub(crate) struct Queues {
    #[command(flatten)]
    partial: PartialOption,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Queues {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let report = self.partial.report(client, &self.remote);
        self.remote.show(&report.send(&Call::get(["v1", "queues"])).await?, output, print)?;
        report.finish()
    }
}

/// If the execution is waiting for a worker, prints a tip for each queued task that no worker serves. It considers all
/// versions of the tasks that the execution's workflow uses.
///
/// Errors are ignored, because the tip is optional. The caller may lack permission to list queues, or a node may be
/// slow.
pub(crate) async fn note_missing_workers(client: &Client, state: &State, output: &mut Output) {
    if state.status != "RUNNING" || !state.units.values().any(|unit| unit.status == "SCHEDULED") {
        return;
    }
    output.flush();
    let Ok(Some(tasks)) = tokio::time::timeout(NOTE_TIMEOUT, tasks_without_workers(client, state)).await else {
        return;
    };
    for task in tasks {
        output.note(format_args!("tip: no worker is connected for the task {task}; `orbit queues` shows its backlog"));
    }
}

async fn tasks_without_workers(client: &Client, state: &State) -> Option<Vec<String>> {
    let api::Queues { mut queues, unreachable_nodes, .. } =
        client.once(&Call::get(["v1", "queues"])).await.ok()?.read().ok()?;
    queues.retain(|queue| queue.backlog > 0 && queue.workers == 0 && queue.contract_version.is_some());
    // Print no note if a node is unreachable, because its workers are missing from the counts.
    if queues.is_empty() || !unreachable_nodes.is_empty() {
        return None;
    }
    let Workflows { workflows } = client.once(&Call::get(["v1", "workflows"])).await.ok()?.read().ok()?;
    let workflow = workflows.iter().find(|known| known.name == state.workflow && known.version == state.version)?;
    queues.retain(|queue| workflow.tasks.contains(&queue.task_name));
    let describe = |queue: QueueSummary| format!("{} {}", queue.task_name, queue.contract_version.unwrap_or_default());
    Some(queues.into_iter().map(describe).collect())
}

fn print(output: &mut Output, mut response: api::Queues) {
    // A pipe gets the rows and columns of earlier releases.
    response.queues.retain(|queue| {
        wording::is_for_terminal() || queue.backlog > 0 || queue.workers > 0 && queue.language.is_none()
    });
    let headings = ["TASK", "VERSION", "LANGUAGE", "BACKLOG", "OLDEST", "RUNNING", "LIMITED", "WORKERS", "FREE SLOTS"];
    table::print(output, &headings, response.queues.into_iter().map(row).collect(), "no queued tasks and no workers");
    for node in response.unreachable_nodes {
        output.note(format!("node {node} did not respond, so its workers are not counted"));
    }
}

fn row(queue: QueueSummary) -> Vec<String> {
    let on_terminal = |count: u64| if wording::is_for_terminal() { count.to_string() } else { String::new() };
    vec![
        queue.task_name,
        queue.contract_version.unwrap_or_else(|| "-".to_owned()),
        queue.language.unwrap_or_else(|| "any".to_owned()),
        format!("{}{}", queue.backlog, if queue.at_least { "+" } else { "" }),
        if queue.backlog == 0 { "-".to_owned() } else { format!("{}s", queue.oldest_age_ms / 1_000) },
        on_terminal(queue.running),
        on_terminal(queue.limited),
        queue.workers.to_string(),
        queue.free_slots.to_string(),
    ]
}

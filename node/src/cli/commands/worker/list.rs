//! `orbit workers`: lists workers and their tasks.

use std::collections::BTreeMap;

use orbit_client::responses::{TaskVersion, Worker, Workers as Response};
use orbit_client::{Call, Client};

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, table, time, wording};

/// List workers and the tasks they serve.
#[derive(Debug, clap::Args)]
pub(crate) struct Workers {
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Workers {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = client.send(&Call::get(["v1", "workers"])).await?;
        self.remote.show(&response, output, print)
    }
}

fn print(output: &mut Output, response: Response) {
    let drained = response.workers.iter().filter(|worker| worker.drained);
    let drained: Vec<_> = drained.map(|worker| worker.summary.worker_id.clone()).collect();
    let row = |Worker { summary: worker, recent_results, recent_failures, slots, .. }| {
        // An empty column is omitted, so a pipe gets the columns of earlier releases.
        let failed = (recent_failures * 100).checked_div(recent_results).filter(|_| wording::is_for_terminal());
        vec![
            worker.worker_id,
            worker.runtime,
            if worker.online { "yes" } else { "no" }.to_owned(),
            worker.sessions.to_string(),
            slots.filter(|_| wording::is_for_terminal()).map(|slots| slots.to_string()).unwrap_or_default(),
            worker.in_flight.to_string(),
            failed.map_or_else(String::new, |percent| format!("{percent}% of {recent_results}")),
            if worker.last_seen_ms == 0 && !worker.online && worker.in_flight == 0 {
                "-".to_owned()
            } else {
                time::seconds(worker.last_seen_ms)
            },
            tasks(worker.contracts),
        ]
    };
    let rows = response.workers.into_iter().map(row).collect();
    let headings = ["WORKER", "RUNTIME", "ONLINE", "SESSIONS", "SLOTS", "IN FLIGHT", "FAILED", "LAST SEEN", "TASKS"];
    table::print(output, &headings, rows, &wording::no_workers());
    for id in drained {
        output.note(format_args!("{id} is drained; `orbit worker drain {id} --undo` gives it tasks again"));
    }
}

/// Formats tasks as `a.do@1.0.0,1.1.0 b.do@1.0.0`.
fn tasks(contracts: Vec<TaskVersion>) -> String {
    let mut versions: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for TaskVersion { task_name, contract_version } in contracts {
        versions.entry(task_name).or_default().push(contract_version);
    }
    let each = versions.into_iter().map(|(name, versions)| format!("{name}@{}", versions.join(",")));
    each.collect::<Vec<_>>().join(" ")
}

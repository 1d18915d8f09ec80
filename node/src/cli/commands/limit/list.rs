//! `orbit limit list`.

use orbit_client::limits::{Limit, Limits};
use orbit_client::{Call, Client};

use super::summary;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, counted, table};

/// List the limits, with their numbers of holders and waiters.
#[derive(Debug, clap::Args)]
pub(crate) struct List {
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for List {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        self.remote.show(&client.send(&Call::get(["v1", "limits"])).await?, output, |output, Limits { limits }| {
            let headings =
                ["NAME", "TASK", "WORKFLOW", "KEY", "ALLOWS", "WHEN FULL", "HELD", "WAITING", "WITHIN", "LOCKED"];
            let rows = limits.iter().map(row).collect();
            table::print(output, &headings, rows, "There are no limits. `orbit limit set` makes one.");
            summary::print_usage_warnings(output, &limits);
        })
    }
}

fn row(Limit { name, settings, usage, .. }: &Limit) -> Vec<String> {
    let allows = match (summary::capacity(&settings.capacity), settings.overrides.len()) {
        (capacity, 0) => capacity,
        (capacity, count) => format!("{capacity} ({})", counted(count, "override")),
    };
    vec![
        name.clone(),
        settings.task.clone().unwrap_or_default(),
        settings.workflow.clone().unwrap_or_default(),
        settings.key.clone().unwrap_or_default(),
        allows,
        settings.when_full.clone().unwrap_or_default(),
        usage.as_ref().map(|usage| usage.held.to_string()).unwrap_or_default(),
        usage.as_ref().map(|usage| usage.waiting.to_string()).unwrap_or_default(),
        // Empty columns are omitted, so the limits of earlier releases are listed as before.
        settings.within.clone().unwrap_or_default(),
        if settings.locked == Some(true) { "yes" } else { "" }.to_owned(),
    ]
}

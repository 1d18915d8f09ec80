//! `orbit webhook list`.

use orbit_client::webhooks::{Webhook, Webhooks};
use orbit_client::{Call, Client};

use super::summary;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, table};

/// List the webhooks.
#[derive(Debug, clap::Args)]
pub(crate) struct List {
    /// List only the webhooks of this workflow.
    #[arg(long, value_name = "NAME", value_parser = values::name)]
    workflow: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for List {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = client.send(&Call::get(["v1", "webhooks"]).query("workflow", self.workflow.as_ref())).await?;
        self.remote.show(&response, output, |output, Webhooks { webhooks }| {
            let headings = ["NAME", "WORKFLOW", "ACTION", "SCHEME", "URL"];
            let rows = webhooks.iter().map(|webhook| row(client, webhook)).collect();
            table::print(output, &headings, rows, "There are no webhooks. `orbit webhook create` makes one.");
        })
    }
}

fn row(client: &Client, webhook: &Webhook) -> Vec<String> {
    vec![
        webhook.name.clone(),
        webhook.setting("workflow").unwrap_or_default(),
        summary::action(webhook),
        summary::scheme(webhook),
        summary::url(client, webhook),
    ]
}

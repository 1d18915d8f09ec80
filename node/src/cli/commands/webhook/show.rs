//! `orbit webhook show NAME`.

use orbit_client::{Call, Client};

use super::summary;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::Output;

/// Show the URL and the settings of a webhook.
#[derive(Debug, clap::Args)]
pub(crate) struct Show {
    /// Webhook name.
    #[arg(value_name = "WEBHOOK", value_parser = values::webhook_name)]
    name: String,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Show {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = client.send(&Call::get(["v1", "webhooks", &self.name])).await?;
        self.remote.show(&response, output, |output, webhook| summary::print(output, client, &webhook, ""))
    }
}

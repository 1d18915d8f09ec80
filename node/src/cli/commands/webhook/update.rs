//! `orbit webhook update NAME`: reads the settings, and writes them back with the changes if the revision is the same.

use orbit_client::webhooks::Webhook;
use orbit_client::{Call, Client};
use serde_json::json;

use super::settings::Options;
use super::{send_change, summary};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::Output;

/// Maximum number of attempts if concurrent changes to the webhook cause revision conflicts.
const ATTEMPTS_MAX: usize = 10;

/// Change some settings of a webhook; an empty value ('') restores a default.
#[derive(Debug, clap::Args)]
pub(crate) struct Update {
    /// Webhook name.
    #[arg(value_name = "WEBHOOK", value_parser = values::webhook_name)]
    name: String,
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Update {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if self.options == Options::default() {
            return Err(Error::Usage("specify a setting to change, such as --filter".to_owned()));
        }
        let (path, mut attempt) = (["v1", "webhooks", &self.name], 1);
        let response = loop {
            let Webhook { settings, revision, .. } = client.send(&Call::get(path)).await?.read()?;
            let request = json!({"settings": self.options.apply(settings), "revision": revision});
            match send_change(client, &self.name, &Call::put(path).json(&request)).await {
                Err(Error::Client(error)) if error.code() == Some("WEBHOOK_CONFLICT") && attempt < ATTEMPTS_MAX => {
                    attempt += 1;
                }
                result => break result?,
            }
        };
        self.remote.show(&response, output, |output, webhook| summary::print(output, client, &webhook, " updated"))
    }
}

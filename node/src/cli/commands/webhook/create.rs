//! `orbit webhook create NAME`.

use std::path::PathBuf;

use orbit_client::webhooks::Settings;
use orbit_client::{Call, Client, Idempotency};
use serde_json::json;

use super::settings::Options;
use super::{send_change, summary};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{secret, values};
use crate::cli::output::Output;

/// Create a webhook, and print its URL.
#[derive(Debug, clap::Args)]
#[command(mut_arg("workflow", |workflow| workflow.required(true)))]
pub(crate) struct Create {
    /// Webhook name.
    #[arg(value_name = "WEBHOOK", value_parser = values::webhook_name)]
    name: String,
    #[command(flatten)]
    options: Options,
    /// File with the signing secret, or - for stdin; by default, a secret is generated and printed once.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Create {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let secret = self.secret_file.as_deref().map(secret::read).transpose()?;
        let request = json!({"name": self.name, "settings": self.options.apply(Settings::new()), "secret": secret});
        // Do not retry, because a retry could not return the secret that the first attempt generated.
        let call = Call::post(["v1", "webhooks"], Idempotency::NotIdempotent).json(&request);
        let response = send_change(client, &self.name, &call).await?;
        self.remote.show(&response, output, |output, webhook| summary::print(output, client, &webhook, " created"))
    }
}

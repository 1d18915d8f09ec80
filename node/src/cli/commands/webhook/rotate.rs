//! `orbit webhook rotate NAME`.

use std::path::PathBuf;
use std::time::Duration;

use orbit_client::{Call, Client, Idempotency};
use serde_json::json;

use super::{send_change, summary};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{secret, values};
use crate::cli::output::Output;

/// Replace the secret of a webhook.
#[derive(Debug, clap::Args)]
pub(crate) struct Rotate {
    /// Webhook name.
    #[arg(value_name = "WEBHOOK", value_parser = values::webhook_name)]
    name: String,
    /// File with the signing secret, or - for stdin; by default, a secret is generated and printed once.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Time for which the previous secret stays valid; defaults to 24h, and 0 revokes it.
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    grace: Option<Duration>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Rotate {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let secret = self.secret_file.as_deref().map(secret::read).transpose()?;
        let request = json!({"secret": secret, "grace_ms": self.grace.map(|grace| grace.as_millis() as u64)});
        // Do not retry, because a second rotation would revoke the secret that the sender still uses.
        let call = Call::post(["v1", "webhooks", &self.name, "rotate"], Idempotency::NotIdempotent).json(&request);
        let response = send_change(client, &self.name, &call).await?;
        self.remote.show(&response, output, |output, webhook| summary::print(output, client, &webhook, " rotated"))
    }
}

//! `orbit drain`: shuts a node down gracefully.

use orbit_client::{Call, Client, Idempotency};
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, wording};

/// Shut down the target node gracefully: transfer leadership, finish in-flight work and exit.
#[derive(Debug, clap::Args)]
pub(crate) struct Drain {
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Drain {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "cluster", "drain"], Idempotency::Idempotent).json(&json!({}));
        let response = client.first_node_only().send(&call).await?;
        self.remote.show(&response, output, |output, _: serde_json::Value| {
            output.line(wording::draining());
        })
    }
}

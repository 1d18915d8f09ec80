//! `orbit admin log-level`.

use orbit_client::{Call, Client, Idempotency};
use serde::Deserialize;
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::Output;

/// Show the log level of one node, or change it until the node restarts.
#[derive(Debug, clap::Args)]
pub(crate) struct LogLevel {
    /// New level: error, warn, info, debug or trace, or a filter such as info,orbit_raft=debug.
    level: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Response {
    level: String,
}

impl RemoteCommand for LogLevel {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call =
            Call::post(["v1", "admin", "log-level"], Idempotency::Idempotent).json(&json!({ "level": self.level }));
        let response = client.first_node_only().send(&call).await?;
        self.remote.show(&response, output, |output, Response { level }| output.line(level))
    }
}

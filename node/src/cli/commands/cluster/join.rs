//! `orbit join`: tells an empty node to join a cluster.

use orbit_client::{Call, Client, Idempotency};
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, wording};

/// Tell an empty node to join a cluster through the given seed nodes.
#[derive(Debug, clap::Args)]
pub(crate) struct Join {
    /// Advertised peer address (host:port) of a node in the cluster.
    #[arg(long = "seed", required = true)]
    seeds: Vec<String>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Join {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "cluster", "join"], Idempotency::Idempotent).json(&json!({ "seeds": self.seeds }));
        let response = client.first_node_only().send(&call).await?;
        self.remote.show(&response, output, |output, _: serde_json::Value| {
            output.line(wording::joining(self.seeds.join(", ")));
        })
    }
}

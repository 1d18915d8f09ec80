//! `orbit init`: bootstraps a cluster.

use orbit_client::{Call, Client, Idempotency};
use serde::Deserialize;
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, wording};

/// Create a cluster on the target node, unless it already belongs to one.
#[derive(Debug, clap::Args)]
pub(crate) struct Init {
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Deserialize)]
struct InitResponse {
    cluster: String,
    node_id: u64,
    #[serde(default)]
    silent_seeds: Vec<String>,
}

impl RemoteCommand for Init {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "cluster", "init"], Idempotency::Idempotent).json(&json!({}));
        let response = client.first_node_only().send(&call).await?;
        self.remote.show(&response, output, |output, created: InitResponse| {
            output.line(wording::initialized(created.node_id, created.cluster));
            for seed in created.silent_seeds {
                output.note(format!(
                    "{seed} did not respond; if it already belongs to a cluster, the two clusters will stay separate"
                ));
            }
        })
    }
}

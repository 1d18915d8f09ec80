//! `orbit version`.

use std::time::Duration;

use orbit_client::{self as client, Call};
use serde::{Deserialize, Serialize};

use crate::cli::Error;
use crate::cli::args::remote::{Remote, block_on};
use crate::cli::output::{Output, OutputFormat};

/// Time that each node has to respond.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Show the version of this program, and of the node if one responds.
#[derive(Debug, clap::Args)]
pub(crate) struct Version {
    /// Do not contact a node.
    #[arg(long)]
    client: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Serialize)]
struct Versions {
    client: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<String>,
}

#[derive(Deserialize)]
struct Health {
    runtime_version: String,
}

impl Version {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let node = (!self.client).then(|| block_on(self.node_version()).and_then(|version| Ok(version?)));
        let (node, failure) = node.transpose().map_or_else(|error| (None, Some(error)), |node| (node, None));
        let versions = Versions { client: env!("ORBIT_VERSION"), node };
        if self.remote.output == OutputFormat::Table {
            output.line(format_args!("orbit {}", versions.client));
            versions.node.iter().for_each(|node| output.line(format_args!("node {node}")));
        } else {
            output.value(self.remote.output, &versions);
        }
        // Print a note but do not fail if the node's version is unavailable. People run this command to check an
        // installation before they start a node.
        match failure {
            Some(Error::Client(client::Error::Unreachable { address, .. })) => output
                .note(format_args!("note: no node is reachable at {address}, so only this program's version is shown")),
            Some(error) => output.note(format_args!("note: could not get the node's version: {error}")),
            None => {}
        }
        Vec::new()
    }

    async fn node_version(&self) -> Result<String, client::Error> {
        let call = Call::get(["v1", "health"]).within(TIMEOUT);
        let health: Health = self.remote.client_without_retries()?.send(&call).await?.read()?;
        Ok(health.runtime_version)
    }
}

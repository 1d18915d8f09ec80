//! `orbit kubernetes-zone`: finds a pod's zone where Kubernetes does not copy it from the machine to the pod.

use orbit_client::{self as client, Call, Client};
use serde_json::Value;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, OutputFormat};

/// Print the zone of a Kubernetes machine. The address and credentials are those of the Kubernetes API.
#[derive(Debug, clap::Args)]
pub(crate) struct KubernetesZone {
    /// Name of the Node object.
    machine: String,
    /// Label that holds the zone.
    #[arg(long, default_value = "topology.kubernetes.io/zone")]
    label: String,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for KubernetesZone {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let no_zone = |why: String| Error::NoZone { machine: self.machine.clone(), why };
        let response = client.send(&Call::get(["api", "v1", "nodes", self.machine.as_str()])).await;
        let machine: Value = response.map_err(|error| no_zone(explain(error)))?.read()?;
        let zone = machine["metadata"]["labels"][&self.label].as_str().filter(|zone| !zone.is_empty());
        let zone = zone.ok_or_else(|| no_zone(format!("it has no label {}; add it with kubectl", self.label)))?;
        match self.remote.output {
            OutputFormat::Table => output.line(zone),
            format => output.value(format, &zone),
        }
        Ok(())
    }
}

/// Replaces the client's advice, which assumes that the server is an Orbit node.
fn explain(error: client::Error) -> String {
    match error {
        client::Error::NotANode { status: 403, .. } => {
            "access is denied; bind the service account to a ClusterRole that may get nodes".to_owned()
        }
        client::Error::NotANode { address, status } => format!("{address} returned status {status}"),
        client::Error::Unreachable { address, why } => format!("cannot reach {address}: {why}; check egress policies"),
        other => other.to_string(),
    }
}

//! `orbit backup restore`: creates a cluster from a backup.

use std::time::Duration;

use jiff::SignedDuration;
use orbit_actors::internal::Catalog;
use orbit_client::{Call, Client, Idempotency, Response};
use orbit_server::internal::Target;
use orbit_wire::api as pb;
use serde::Deserialize;
use serde_json::json;

use super::progress::follow;
use super::restore_offline::{self, NewNode};
use super::source::{Source, response};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values::{moment, moment_ms};
use crate::cli::output::{Output, time};

/// The timeout of the request that selects the restore point. It exceeds the node's retries of a failing target.
const TIMEOUT: Duration = Duration::from_secs(900);

/// Create a paused cluster from a backup, on a node without data. Use it in place of `orbit init`: other empty nodes
/// then join as usual. Without ID and --at, it restores the last restore point.
#[derive(Debug, clap::Args)]
pub(crate) struct Restore {
    /// The backup to restore. Without --at, the cluster is restored to the time of that backup.
    id: Option<String>,
    /// Restore the last restore point up to this time, such as 2026-01-31T12:00:00Z, or an age such as 10m.
    #[arg(long, value_parser = moment, value_name = "TIME")]
    at: Option<String>,
    /// Id of the backed-up cluster, if the target has backups of several.
    #[arg(long, value_name = "UUID")]
    cluster: Option<String>,
    /// With --from: the node.name, peer address and empty data directory of a stopped node. Repeat it to divide the
    /// shards among several nodes.
    #[arg(long, value_name = "NAME,ADDRESS,DIR", requires = "from", conflicts_with = "target")]
    into: Vec<NewNode>,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Deserialize)]
struct RestorePoint {
    backup_id: String,
    time_ms: u64,
}

impl RemoteCommand for Restore {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = match self.source.direct(output)? {
            Some(target) => self.restore_offline(&target, output).await?,
            None => self.restore_on_node(client, output).await?,
        };
        self.remote.show(&response, output, |output, point: RestorePoint| {
            output.line(format_args!("Restored the cluster to {}. It is paused.", time::milliseconds(point.time_ms)));
            output.note("once `orbit cluster` shows all nodes, run `orbit admin check`");
            output.note("repeat the fixes and requests since the restore point, then run `orbit cluster resume`");
        })
    }
}

impl Restore {
    /// Prints the selected restore point, and its distance from the requested time.
    fn announce(&self, backup: &str, time_ms: u64, output: &mut Output) {
        output.note(format_args!("restoring backup {backup} to {}", time::milliseconds(time_ms)));
        let at_ms = self.at.as_deref().and_then(|at| moment_ms(at).ok()).unwrap_or(time_ms);
        let gap = SignedDuration::from_secs((at_ms.saturating_sub(time_ms) / 1_000).cast_signed());
        if !gap.is_zero() {
            output.note(format_args!("warning: this restore point is {gap:#} older than the requested time"));
        }
        if self.id.is_some() && self.at.is_none() {
            output.note("warning: with a backup id and no --at, any later restore points are left out");
        }
    }

    async fn restore_on_node(&self, client: &Client, output: &mut Output) -> Result<Response, Error> {
        let (client, path) = (client.first_node_only(), ["v1", "cluster", "restore"]);
        let target = &self.source.target;
        let body = json!({ "backup_id": self.id, "at": self.at, "cluster": self.cluster, "target": target });
        let started = client.send(&Call::post(path, Idempotency::Idempotent).json(&body).within(TIMEOUT)).await;
        let started = started.map_err(|error| Error::from(error).with_next_step(|| "repeat the command".to_owned()))?;
        let RestorePoint { backup_id, time_ms } = started.read()?;
        self.announce(&backup_id, time_ms, output);
        let (response, progress) = follow(&client, &Call::get(path), output).await?;
        if matches!(progress.status.as_str(), "NONE" | "FAILED") {
            return Err(Error::NotRestored(progress.error.unwrap_or_else(|| "the node was restarted".to_owned())));
        }
        Ok(response)
    }

    async fn restore_offline(&self, target: &Target, output: &mut Output) -> Result<Response, Error> {
        if self.into.is_empty() {
            return Err(Error::Usage("--from needs at least one --into".to_owned()));
        }
        let at_ms = self.at.as_deref().map(moment_ms).transpose().map_err(Error::Usage)?;
        let selection = Catalog(target).select(self.id.as_deref(), self.cluster.as_deref(), at_ms).await;
        let selection = selection.map_err(orbit_server::internal::error::Error::from)?;
        let time_ms = selection.point.time_ms;
        self.announce(&selection.backup, time_ms, output);
        restore_offline::run(target, &selection, &self.into, output).await?;
        output.note("start each node on its directory, with the name and address given here");
        response(Ok(pb::Restore {
            status: "PAUSED".to_owned(),
            backup_id: Some(selection.backup),
            source_cluster: Some(selection.cluster),
            time_ms: Some(time_ms),
            ..Default::default()
        }))
    }
}

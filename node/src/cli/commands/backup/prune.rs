//! `orbit backup prune`: deletes old backups.

use std::time::Duration;

use orbit_client::{Call, Client, Idempotency, Response};
use serde::Deserialize;
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values::duration;
use crate::cli::output::{Output, confirm, counted};

/// The request timeout. It is long, because the node answers only after it has deleted every file.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// Delete this cluster's backups that the retention period does not need. The newest backup is always kept.
#[derive(Debug, clap::Args)]
pub(crate) struct Prune {
    /// Keep what is needed to restore any time within this period; defaults to the node's backup.retention.
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    retention: Option<Duration>,
    /// Name of one of the node's backup.targets; defaults to its backup.target.
    #[arg(long, value_name = "NAME")]
    target: Option<String>,
    /// Only list the backups that would be deleted.
    #[arg(long)]
    dry_run: bool,
    /// Do not prompt for confirmation.
    #[arg(long, short, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Deserialize)]
struct Pruned {
    deleted: Vec<String>,
}

impl Prune {
    async fn send(&self, client: &Client, dry_run: bool) -> Result<Response, Error> {
        let retention_ms = self.retention.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
        let body = json!({ "target": self.target, "retention_ms": retention_ms, "dry_run": dry_run });
        let call = Call::post(["v1", "backups", "prune"], Idempotency::Idempotent).json(&body).within(TIMEOUT);
        client.send(&call).await.map_err(|error| Error::from(error).with_next_step(|| "repeat the command".to_owned()))
    }
}

impl RemoteCommand for Prune {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if !self.dry_run && !self.yes {
            let Pruned { deleted } = self.send(client, true).await?.read()?;
            if !deleted.is_empty() {
                confirm::ask(format!("Delete {} ({})?", counted(deleted.len(), "backup"), deleted.join(", ")))?;
            }
        }
        self.remote.show(&self.send(client, self.dry_run).await?, output, |output, Pruned { deleted }| {
            let verb = if self.dry_run { "Would delete" } else { "Deleted" };
            deleted.iter().for_each(|id| output.line(format_args!("{verb} {id}")));
            if deleted.is_empty() {
                output.line("No backup has expired.");
            }
        })
    }
}

//! `orbit backup create`: starts a backup and waits for it.

use orbit_client::{Call, Client, Idempotency};
use serde_json::json;

use super::list::{Backup, print_one};
use super::progress::follow;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::Output;

/// Back up the running cluster. If a backup is already running, wait for that one.
#[derive(Debug, clap::Args)]
pub(crate) struct Create {
    /// Name of one of the node's backup.targets; defaults to its backup.target.
    #[arg(long, value_name = "NAME")]
    target: Option<String>,
    /// Return as soon as the backup has started.
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Create {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "backups"], Idempotency::Idempotent).json(&json!({ "target": self.target }));
        let unknown = || "check with `orbit backup list`".to_owned();
        let started = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(unknown))?;
        if self.no_wait {
            return self.remote.show(&started, output, print_one);
        }
        let id = started.read::<Backup>()?.id;
        output.note(format_args!("backup {id} is running; it continues if you interrupt this command"));
        let call = Call::get(["v1", "backups", &id]).query("target", self.target.as_ref());
        let (response, progress) = follow(client, &call, output).await?;
        self.remote.show(&response, output, print_one)?;
        match progress.status.as_str() {
            "COMPLETE" => Ok(()),
            _ => Err(Error::Backup(progress.error.unwrap_or_else(|| format!("backup {id} is incomplete")))),
        }
    }
}

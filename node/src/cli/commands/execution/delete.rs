//! `orbit delete ID…`: removes finished executions.

use orbit_client::{Call, Client};

use super::bulk::BulkAction;
use super::targets::Targets;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, OutputFormat};

/// Delete a finished execution with all its runs and histories.
#[derive(Debug, clap::Args)]
pub(crate) struct Delete {
    /// Also delete its children and their descendants, which are otherwise kept.
    #[arg(long)]
    with_children: bool,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    targets: Targets,
}

impl RemoteCommand for Delete {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let action = BulkAction { action: "delete", with_children: self.with_children, ..BulkAction::default() };
        let one = async |id: &str, output: &mut Output| self.delete(client, id, output).await;
        self.targets.act(&self.remote, client, output, &action, one).await
    }
}

impl Delete {
    async fn delete(&self, client: &Client, id: &str, output: &mut Output) -> Result<(), Error> {
        let next = || format!("check with `orbit show {id}` whether it still exists");
        let call = Call::delete(["v1", "executions", id]).query("with_children", self.with_children.then_some(true));
        let deleted = client.send(&call).await;
        deleted.map_err(|error| Error::from(error).with_next_step(next))?;
        if self.remote.output == OutputFormat::Table {
            output.line(format_args!("{id} deleted"));
        }
        Ok(())
    }
}

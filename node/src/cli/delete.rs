//! `orbit delete ID`: removes an execution that is over.

use super::Error;
use super::bulk::{BulkAction, BulkOptions};
use super::print::{Output, OutputFormat};
use super::remote::{self, Remote, RemoteCommand};
use crate::client::{Call, Client};

/// Delete a finished execution with all its runs and histories; child executions are kept.
#[derive(Debug, clap::Args)]
pub(crate) struct Delete {
    /// Execution id.
    #[arg(value_parser = remote::execution_id, required_unless_present = "filter")]
    id: Option<String>,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    bulk: BulkOptions,
}

impl RemoteCommand for Delete {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let Some(id) = self.bulk.single_id(self.id.as_ref())? else {
            let action = BulkAction { action: "delete", ..BulkAction::default() };
            return self.bulk.act(&self.remote, client, output, &action).await;
        };
        let next = || format!("check with `orbit show {id}` whether it still exists");
        let deleted = client.send(&Call::delete(["v1", "executions", id])).await;
        deleted.map_err(|error| Error::from(error).with_next_step(next))?;
        if self.remote.output == OutputFormat::Table {
            output.line(format_args!("{id} deleted"));
        }
        Ok(())
    }
}

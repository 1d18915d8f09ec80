//! `orbit schedule delete ID`.

use orbit_client::{Call, Client};

use super::send_change;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, OutputFormat};

/// Delete a schedule; its executions continue.
#[derive(Debug, clap::Args)]
pub(crate) struct Delete {
    /// Schedule id.
    #[arg(value_name = "ID", value_parser = values::schedule_id)]
    schedule: String,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Delete {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        send_change(client, &self.schedule, &Call::delete(["v1", "schedules", &self.schedule])).await?;
        if self.remote.output == OutputFormat::Table {
            output.line(format_args!("{} deleted", self.schedule));
        }
        Ok(())
    }
}

//! `orbit limit delete NAME`.

use orbit_client::{Call, Client};
use serde::de::IgnoredAny;

use super::send_change;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::Output;

/// Delete a limit; all work that waits for it continues at once.
#[derive(Debug, clap::Args)]
pub(crate) struct Delete {
    /// Limit name.
    #[arg(value_name = "LIMIT", value_parser = values::limit_name)]
    name: String,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Delete {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = send_change(client, &self.name, &Call::delete(["v1", "limits", &self.name])).await?;
        self.remote.show(&response, output, |output, IgnoredAny| output.line(format_args!("{} deleted", self.name)))
    }
}

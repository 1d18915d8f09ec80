//! `orbit task complete TOKEN [JSON]`.

use orbit_client::Client;

use super::callback::Callback;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::Output;

/// Complete a deferred task.
#[derive(Debug, clap::Args)]
pub(crate) struct Complete {
    #[command(flatten)]
    callback: Callback,
    /// Task output: JSON, @FILE, or @- for stdin; defaults to null.
    #[arg(value_name = "JSON", allow_negative_numbers = true)]
    result: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Complete {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let result = self.callback.payload(self.result.as_deref())?;
        self.callback.send("complete", &result, &self.remote, client, output).await
    }
}

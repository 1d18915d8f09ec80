//! `orbit batch ID`: shows or stops a batch.

use orbit_client::responses::Batch as State;
use orbit_client::{Call, Client, Idempotency};

use super::bulk;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::Output;

/// Show the progress of a batch (an action on many executions), or stop it.
#[derive(Debug, clap::Args)]
pub(crate) struct Batch {
    /// Batch id.
    #[arg(value_parser = values::execution_id)]
    id: String,
    /// Stop the batch; actions already applied are not reverted.
    #[arg(long)]
    stop: bool,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Batch {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = match self.stop {
            true => Call::post(["v1", "batches", &self.id, "stop"], Idempotency::Idempotent),
            false => Call::get(["v1", "batches", &self.id]),
        };
        let next = || format!("check with `orbit batch {}`; retrying is safe", self.id);
        let response = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))?;
        self.remote.show(&response, output, |output, state: State| bulk::print(output, &state))
    }
}

//! `orbit batch ID`: how far an action on many executions is.

use super::Error;
use super::many;
use super::print::Output;
use super::remote::{self, Asks, Remote};
use crate::client::responses::Batch as State;
use crate::client::{Call, Client, Idempotency};

/// Show the progress of a batch (an action on many executions), or stop it.
#[derive(Debug, clap::Args)]
pub(crate) struct Batch {
    /// Batch id.
    #[arg(value_parser = remote::execution_id)]
    id: String,
    /// Stop the batch; actions already applied are not reverted.
    #[arg(long)]
    stop: bool,
    #[command(flatten)]
    remote: Remote,
}

impl Asks for Batch {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn ask(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = match self.stop {
            true => Call::post(["v1", "batches", &self.id, "stop"], Idempotency::Idempotent),
            false => Call::get(["v1", "batches", &self.id]),
        };
        let next = || format!("check with `orbit batch {}`; retrying is safe", self.id);
        let answer = client.send(&call).await.map_err(|error| Error::from(error).doubted(next))?;
        self.remote.show(&answer, output, |output, state: State| many::print(output, &state))
    }
}

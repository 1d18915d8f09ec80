//! `orbit pause ID…`.

use orbit_client::responses::State;
use orbit_client::{Call, Client, Idempotency, Response};

use super::bulk::BulkAction;
use super::targets::Targets;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, wording};

/// Pause an execution: it makes no progress and dispatches no tasks until it is resumed.
#[derive(Debug, clap::Args)]
pub(crate) struct Pause {
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    targets: Targets,
}

impl RemoteCommand for Pause {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let action = BulkAction { action: "pause", ..BulkAction::default() };
        let one = async |id: &str, output: &mut Output| {
            let response = send(client, id, "pause").await?;
            self.remote.show(&response, output, |output, State { execution_id, status, .. }: State| {
                output.line(wording::paused(execution_id, status));
            })
        };
        self.targets.act(&self.remote, client, output, &action, one).await
    }
}

/// Sends `pause` or `resume`. Both are idempotent.
pub(super) async fn send(client: &Client, id: &str, what: &str) -> Result<Response, Error> {
    let call = Call::post(["v1", "executions", id, what], Idempotency::Idempotent);
    let next = || format!("check with `orbit show {id}`; retrying is safe");
    client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))
}

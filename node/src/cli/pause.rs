//! `orbit pause ID` and `orbit resume ID`: halt an execution, and let it go on.

use super::Error;
use super::bulk::{BulkAction, BulkOptions};
use super::print::Output;
use super::remote::{self, Remote, RemoteCommand};
use crate::client::responses::State;
use crate::client::{Call, Client, Idempotency, Response};

/// Pause an execution: it makes no progress and dispatches no tasks until it is resumed.
#[derive(Debug, clap::Args)]
pub(crate) struct Pause {
    /// Execution id.
    #[arg(value_parser = remote::execution_id, required_unless_present = "filter")]
    id: Option<String>,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    bulk: BulkOptions,
}

/// Resume a paused execution.
#[derive(Debug, clap::Args)]
pub(crate) struct Resume {
    /// Execution id.
    #[arg(value_parser = remote::execution_id, required_unless_present = "filter")]
    id: Option<String>,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    bulk: BulkOptions,
}

impl RemoteCommand for Pause {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let Some(id) = self.bulk.single_id(self.id.as_ref())? else {
            let action = BulkAction { action: "pause", ..BulkAction::default() };
            return self.bulk.act(&self.remote, client, output, &action).await;
        };
        let answer = send(client, id, "pause").await?;
        self.remote.show(&answer, output, |output, State { execution_id, status, .. }: State| {
            output.line(format_args!("{execution_id} {status}; `orbit resume {execution_id}` lets it go on"));
        })
    }
}

impl RemoteCommand for Resume {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let Some(id) = self.bulk.single_id(self.id.as_ref())? else {
            let action = BulkAction { action: "resume", ..BulkAction::default() };
            return self.bulk.act(&self.remote, client, output, &action).await;
        };
        let answer = send(client, id, "resume").await?;
        self.remote.show(&answer, output, |output, State { execution_id, status, .. }: State| {
            output.line(format_args!("{execution_id} {status}"));
        })
    }
}

/// Twice is the same as once.
async fn send(client: &Client, id: &str, what: &str) -> Result<Response, Error> {
    let call = Call::post(["v1", "executions", id, what], Idempotency::Idempotent);
    let next = || format!("check with `orbit show {id}`; retrying is safe");
    client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))
}

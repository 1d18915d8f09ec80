//! `orbit cancel ID…`: stops executions and runs their compensations.

use orbit_client::responses::State;
use orbit_client::{Call, Client, Idempotency};
use serde::Serialize;

use super::bulk::BulkAction;
use super::preview;
use super::redrive::note_suspended;
use super::targets::Targets;
use crate::cli::Error;
use crate::cli::args::help;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, wording};

/// Cancel an execution and run its compensations.
#[derive(Debug, clap::Args)]
#[command(after_help = help::CANCEL)]
pub(crate) struct Cancel {
    /// Human-readable reason.
    #[arg(long)]
    reason: Option<String>,
    /// Stop immediately, without running compensations.
    #[arg(long)]
    force: bool,
    /// Only show what would follow, such as the compensations.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    targets: Targets,
}

#[derive(Serialize)]
struct Request<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    force: bool,
}

impl RemoteCommand for Cancel {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let (reason, force) = (self.reason.as_deref(), self.force);
        let action = BulkAction { action: "cancel", reason, force, ..BulkAction::default() };
        if self.dry_run {
            if let Some(bulk) = self.targets.bulk("cancel")? {
                return preview::matching(bulk, &self.remote, client, output, &action).await;
            }
            let one =
                async |id: &str, output: &mut Output| preview::one(id, &self.remote, client, output, &action).await;
            return self.targets.each(&self.remote, output, one).await;
        }
        let one = async |id: &str, output: &mut Output| self.cancel(client, id, output).await;
        self.targets.act(&self.remote, client, output, &action, one).await
    }
}

impl Cancel {
    async fn cancel(&self, client: &Client, id: &str, output: &mut Output) -> Result<(), Error> {
        let request = Request { reason: self.reason.as_deref(), force: self.force };
        let call = Call::post(["v1", "executions", id, "cancel"], Idempotency::Idempotent).json(&request);
        let next = || format!("check with `orbit show {id}`; retrying is safe");
        let response = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))?;
        self.remote.show(&response, output, |output, state: State| {
            let State { execution_id, status, .. } = &state;
            if state.is_finished() {
                output.line(format_args!("{execution_id} {status}"));
            } else {
                output.line(wording::cancelling(execution_id, status));
                note_suspended(output, &state);
            }
        })
    }
}

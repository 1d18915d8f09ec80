//! `orbit resume ID…`.

use orbit_client::Client;
use orbit_client::responses::State;

use super::bulk::BulkAction;
use super::pause::send;
use super::redrive::note_suspended;
use super::targets::Targets;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, wording};

/// Resume a paused execution.
#[derive(Debug, clap::Args)]
pub(crate) struct Resume {
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    targets: Targets,
}

impl RemoteCommand for Resume {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let action = BulkAction { action: "resume", ..BulkAction::default() };
        let one = async |id: &str, output: &mut Output| {
            let response = send(client, id, "resume").await?;
            self.remote.show(&response, output, |output, state: State| {
                output.line(wording::resumed(&state.execution_id, &state.status));
                note_suspended(output, &state);
            })
        };
        self.targets.act(&self.remote, client, output, &action, one).await
    }
}

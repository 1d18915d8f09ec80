//! `orbit schedule trigger ID`.

use orbit_client::{Call, Client, Idempotency};
use serde::Deserialize;

use super::send_change;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::Output;

/// Start an execution of a schedule now, even if the schedule is paused or has one running.
#[derive(Debug, clap::Args)]
pub(crate) struct Trigger {
    /// Schedule id.
    #[arg(value_name = "ID", value_parser = values::schedule_id)]
    schedule: String,
    /// Print the execution id and nothing else.
    #[arg(short, long, conflicts_with = "output")]
    quiet: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct TriggerResponse {
    execution_id: String,
}

impl RemoteCommand for Trigger {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "schedules", &self.schedule, "trigger"], Idempotency::NotIdempotent);
        let response = send_change(client, &self.schedule, &call).await?;
        self.remote.show(&response, output, |output, TriggerResponse { execution_id }| {
            output.line(format_args!("{execution_id}{}", if self.quiet { "" } else { " started" }));
        })
    }
}

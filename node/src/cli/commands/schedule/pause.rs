//! `orbit schedule pause ID` and `orbit schedule resume ID`.

use orbit_client::responses::Schedule;
use orbit_client::{Call, Client, Idempotency};

use super::{send_change, summary};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::Output;

/// Pause a schedule, and discard its waiting occurrences and backfills; running executions continue.
#[derive(Debug, clap::Args)]
pub(crate) struct Pause {
    /// Schedule id.
    #[arg(value_name = "ID", value_parser = values::schedule_id)]
    schedule: String,
    #[command(flatten)]
    remote: Remote,
}

/// Resume a schedule; occurrences during the pause are skipped.
#[derive(Debug, clap::Args)]
pub(crate) struct Resume {
    /// Schedule id.
    #[arg(value_name = "ID", value_parser = values::schedule_id)]
    schedule: String,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Pause {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "schedules", &self.schedule, "pause"], Idempotency::Idempotent);
        let response = send_change(client, &self.schedule, &call).await?;
        self.remote
            .show(&response, output, |output, schedule: Schedule| summary::print_change(output, &schedule, "paused"))
    }
}

impl RemoteCommand for Resume {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "schedules", &self.schedule, "resume"], Idempotency::Idempotent);
        let response = send_change(client, &self.schedule, &call).await?;
        self.remote
            .show(&response, output, |output, schedule: Schedule| summary::print_change(output, &schedule, "resumed"))
    }
}

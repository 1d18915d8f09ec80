//! `orbit schedule update ID`.

use orbit_client::responses::Schedule;
use orbit_client::{Call, Client, Idempotency};

use super::settings::{Options, Settings};
use super::{send_change, summary};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::Output;

const EXAMPLES: &str = "\
Examples:
  orbit schedule update nightly --cron '0 3 * * *'
  orbit schedule update nightly --jitter ''

An empty value restores the default of --version, --timezone, --catch-up-window, --jitter and --fairness-key.";

/// Change some settings of a schedule; the others keep their values.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Update {
    /// Schedule id.
    #[arg(value_name = "ID", value_parser = values::schedule_id)]
    schedule: String,
    /// Workflow name.
    #[arg(long, value_name = "NAME", value_parser = values::name)]
    workflow: Option<String>,
    #[command(flatten)]
    options: Options,
    /// Fail unless the schedule still has this revision.
    #[arg(long)]
    revision: Option<u64>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Update {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let mut settings = Settings { workflow: self.workflow.clone(), ..self.options.settings()? };
        if settings == Settings::default() {
            return Err(Error::Usage("specify a setting to change, such as --cron".to_owned()));
        }
        settings.revision = self.revision;
        // Do not retry if a revision is given, because the retry would conflict with its own first attempt.
        let idempotency = if self.revision.is_some() { Idempotency::NotIdempotent } else { Idempotency::Idempotent };
        let call = Call::patch(["v1", "schedules", &self.schedule], idempotency).json(&settings);
        let response = send_change(client, &self.schedule, &call).await?;
        summary::print_warnings(output, &response.read::<Schedule>()?);
        self.remote
            .show(&response, output, |output, schedule: Schedule| summary::print_change(output, &schedule, "updated"))
    }
}

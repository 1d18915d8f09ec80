//! `orbit schedule create ID`.

use orbit_client::responses::Schedule;
use orbit_client::{Call, Client, Idempotency};

use super::settings::{Options, Settings, Timing};
use super::{send_change, summary};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::commands::execution::start::explain;
use crate::cli::output::Output;

const EXAMPLES: &str = "\
Examples:
  orbit schedule create nightly --workflow report \\
    --cron '0 2 * * *' --timezone Europe/Berlin
  orbit schedule create monthly --workflow bill --cron '0 9 L * *'
  orbit schedule create poll --workflow sync --interval 15m

L is the last day of the month. `orbit schedule preview` tries an expression without creating anything.";

/// Create a schedule, and print its next five times.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES, group = Timing::required())]
pub(crate) struct Create {
    /// Schedule id; repeating the command with the same id and settings changes nothing.
    #[arg(value_parser = values::schedule_id)]
    id: String,
    /// Workflow name.
    #[arg(long, value_name = "NAME", value_parser = values::name)]
    workflow: String,
    #[command(flatten)]
    options: Options,
    /// Create the schedule paused.
    #[arg(long)]
    paused: bool,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Create {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let settings = Settings {
            schedule_id: self.id.clone(),
            workflow: Some(self.workflow.clone()),
            paused: self.paused.then_some(true),
            ..self.options.settings()?
        };
        let call = Call::post(["v1", "schedules"], Idempotency::Idempotent).json(&settings);
        let response = match send_change(client, &self.id, &call).await {
            Err(Error::Client(error)) => {
                let error = Error::from(explain(error, &self.workflow, client).await)
                    .with_hint("SCHEDULE_CONFLICT", &format!("`orbit schedule update {}` changes it", self.id));
                let hint = "pass the input with --input JSON or --input @FILE";
                return Err(if settings.input.is_none() { error.with_hint("INVALID_INPUT", hint) } else { error });
            }
            result => result?,
        };
        summary::print_warnings(output, &response.read::<Schedule>()?);
        self.remote
            .show(&response, output, |output, schedule: Schedule| summary::print_change(output, &schedule, "created"))
    }
}

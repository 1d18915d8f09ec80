//! Commands for schedules.

use orbit_client::{Call, Client, Response};

mod apply;
mod backfill;
mod create;
mod delete;
mod list;
mod pause;
mod preview;
mod settings;
mod show;
mod summary;
mod trigger;
mod update;

use super::subcommands;
use crate::cli::Error;
use crate::cli::args::remote::RemoteCommand as _;
use crate::cli::output::Output;

const EXAMPLES: &str = "\
Examples:
  orbit schedule create nightly --workflow report --cron '0 2 * * *'
  orbit schedule trigger nightly  # run it now
  orbit schedule show nightly     # see next times, outcomes and skips
  orbit list --schedule nightly   # find its executions

For a single execution at a later time, use `orbit start --at TIME`.";

/// Start executions on a cron schedule or at an interval.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Schedule {
    #[command(subcommand)]
    command: Command,
}

subcommands! {
    Create(create::Create),
    #[command(alias = "ls")]
    List(list::List),
    #[command(alias = "describe", alias = "get")]
    Show(show::Show),
    Update(update::Update),
    Delete(delete::Delete),
    Pause(pause::Pause),
    Resume(pause::Resume),
    Trigger(trigger::Trigger),
    Backfill(backfill::Backfill),
    Preview(preview::Preview),
    Apply(apply::Apply),
}

impl Schedule {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        self.command.run(output)
    }
}

/// Sends a request that changes the schedule `id`.
async fn send_change(client: &Client, id: &str, call: &Call) -> Result<Response, Error> {
    let next = || format!("check with `orbit schedule show {id}` before retrying");
    client.send(call).await.map_err(|error| Error::from(error).with_next_step(next))
}

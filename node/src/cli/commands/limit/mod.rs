//! Commands for concurrency and rate limits.

mod apply;
mod changes;
mod delete;
mod list;
mod set;
mod show;
mod summary;

use orbit_client::{Call, Client, Response};
use serde::Serialize;

use super::subcommands;
use crate::cli::Error;
use crate::cli::args::remote::RemoteCommand as _;
use crate::cli::output::Output;

const EXAMPLES: &str = "\
Examples:
  orbit limit set bank --task 'payments.*' --concurrency 20 --rate 50/s
  orbit limit set sync --workflow sync --key input.customer --concurrency 1
  orbit limit show sync                 # see who holds it and who waits
  orbit limit set bank --concurrency 0  # dispatch no more of its tasks";

const DRY_RUN_NOTE: &str = "dry run: nothing was changed";

/// Limit the concurrency or rate of tasks and workflows.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Limit {
    #[command(subcommand)]
    command: Command,
}

subcommands! {
    #[command(alias = "create", alias = "update")]
    Set(set::Set),
    #[command(alias = "ls")]
    List(list::List),
    #[command(alias = "describe", alias = "get")]
    Show(show::Show),
    Delete(delete::Delete),
    Apply(apply::Apply),
}

impl Limit {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        self.command.run(output)
    }
}

/// A request that replaces all settings of a limit.
#[derive(Serialize)]
struct SetRequest<'a, S> {
    #[serde(flatten)]
    settings: &'a S,
    revision: Option<u64>,
    dry_run: bool,
}

impl<S: Serialize> SetRequest<'_, S> {
    fn call(&self, name: &str) -> Call {
        let call = Call::put(["v1", "limits", name]).json(self);
        if self.dry_run { call.read_only() } else { call }
    }
}

/// Sends a request that changes the limit `name`.
async fn send_change(client: &Client, name: &str, call: &Call) -> Result<Response, Error> {
    let next = || format!("check with `orbit limit show {name}`");
    client.send(call).await.map_err(|error| Error::from(error).with_next_step(next))
}

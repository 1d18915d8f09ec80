//! Commands for webhooks.

use orbit_client::{Call, Client, Response};

mod apply;
mod create;
mod delete;
mod deliveries;
mod list;
mod rotate;
mod settings;
mod show;
mod summary;
mod update;

use super::subcommands;
use crate::cli::Error;
use crate::cli::args::remote::RemoteCommand as _;
use crate::cli::output::Output;

const EXAMPLES: &str = "\
Examples:
  orbit webhook create push --workflow build --scheme github
  orbit webhook create paid --workflow order --signal paid --key body.order_id
  orbit webhook deliveries paid";

/// Start or signal workflows from signed HTTP requests.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Webhook {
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
    Apply(apply::Apply),
    Rotate(rotate::Rotate),
    Delete(delete::Delete),
    Deliveries(deliveries::Deliveries),
}

impl Webhook {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        self.command.run(output)
    }
}

/// Sends a request that changes the webhook `name`.
async fn send_change(client: &Client, name: &str, call: &Call) -> Result<Response, Error> {
    let next = || format!("check with `orbit webhook show {name}`");
    client.send(call).await.map_err(|error| Error::from(error).with_next_step(next))
}

//! `orbit settle ID…`: closes open items that an operator has dealt with.

use orbit_client::{Call, Client, Idempotency};
use serde::{Deserialize, Serialize};

use super::targets;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{help, values};
use crate::cli::output::Output;

/// Close open items that you have dealt with, or acknowledge a failure. No task runs.
#[derive(Debug, clap::Args)]
#[command(after_help = help::SETTLE)]
pub(crate) struct Settle {
    /// Execution ids.
    #[arg(value_name = "ID", value_parser = values::execution_id, required = true)]
    ids: Vec<String>,
    /// Id of an item, as `orbit effects` shows it; may be repeated. Defaults to all open items of the execution, and
    /// none of its children.
    #[arg(long = "item", value_name = "ITEM")]
    items: Vec<String>,
    /// How the items were dealt with. The ledger keeps this text.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Serialize)]
struct Request<'a> {
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    item_ids: &'a [String],
    reason: &'a str,
}

#[derive(Deserialize)]
struct Response {
    item_ids: Vec<String>,
}

impl RemoteCommand for Settle {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        // A repeated request for all items could settle one that has opened since the first.
        let idempotency = if self.items.is_empty() { Idempotency::NotIdempotent } else { Idempotency::Idempotent };
        let one = async |id: &str, output: &mut Output| {
            let call = Call::post(["v1", "executions", id, "settle"], idempotency);
            let call = call.json(&Request { item_ids: &self.items, reason: &self.reason });
            let next = || format!("check with `orbit effects {id}`");
            let response = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))?;
            self.remote.show(&response, output, |output, Response { item_ids }| {
                if item_ids.is_empty() {
                    output.line(format_args!("{id} has nothing to settle."));
                }
                item_ids.iter().for_each(|item| output.line(format_args!("Settled {item} of {id}.")));
            })
        };
        targets::each(&self.ids, &self.remote, output, one).await
    }
}

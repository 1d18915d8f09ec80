//! `orbit cluster transfer`: moves a leadership to another node.

use orbit_actors::api::Transferred;
use orbit_client::{self as client, Call, Client, Idempotency};
use serde_json::json;
use workflow::case;

use super::plan::shard_label;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values::duration;
use crate::cli::output::Output;

/// Transfer the leadership of a shard to one of its voters.
#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("what").required(true).args(["shard", "above"])))]
pub(crate) struct Transfer {
    /// Shard number.
    #[arg(long, value_name = "S")]
    shard: Option<u16>,
    /// Instead of a shard, transfer the metadata group, which stores workflows and cluster membership.
    #[arg(long)]
    above: bool,
    /// Id of the new leader, as shown by `orbit cluster`.
    #[arg(long, value_name = "N")]
    to: u64,
    /// Time to keep the leadership there, at most a week; ends early if the node stops or becomes unhealthy.
    #[arg(long, default_value = "1h", value_parser = duration, value_name = "DURATION")]
    hold: std::time::Duration,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Transfer {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let hold_ms = u64::try_from(self.hold.as_millis()).unwrap_or(u64::MAX);
        let mut body = json!({ "to": self.to, "hold_ms": hold_ms });
        if let Some(shard) = self.shard {
            body["shard"] = shard.into();
        }
        let call = Call::post(["v1", "cluster", "transfer"], Idempotency::Idempotent).json(&body);
        let next = || "check with `orbit cluster plan`; retrying is safe".to_owned();
        let response =
            client.send(&call).await.map_err(|error: client::Error| Error::from(error).with_next_step(next))?;
        self.remote.show(&response, output, |output, given: Transferred| {
            let (what, time) = (shard_label(given.shard), case::duration(given.hold_ms));
            let from = if given.from == given.to { String::new() } else { format!(" (before: node {})", given.from) };
            output.line(format_args!("node {} leads {what}{from}, and keeps it for {time}", given.to));
        })
    }
}

//! `orbit cluster replicas`: shows the placement, and sets the number of replicas per shard.

use std::time::Duration;

use orbit_client::{Call, Client, Response};
use orbit_server::internal::{parse_count, redundancy_loss};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::placement::{self, Placement};
use super::plan::{self, PlanResponse};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values::duration;
use crate::cli::output::progress::Progress;
use crate::cli::output::{Output, confirm, counted};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Show which nodes store the shards, or set the number of replicas per shard.
#[derive(Debug, clap::Args)]
pub(crate) struct Replicas {
    /// New number of replicas per shard: 1, 3 or 5.
    #[arg(value_parser = parse_count)]
    count: Option<u32>,
    /// Lower the number without prompting for confirmation.
    #[arg(long, short, requires = "count")]
    yes: bool,
    /// List the shards instead of the nodes.
    #[arg(long)]
    shards: bool,
    /// Wait until no move is left.
    #[arg(long)]
    wait: bool,
    /// Maximum time to wait.
    #[arg(long, default_value = "1h", value_parser = duration, value_name = "DURATION", requires = "wait")]
    timeout: Duration,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Replicas {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let hint = "this node's version stores every shard on every node, so upgrade it first";
        let mut response =
            client.send(&placement::call()).await.map_err(|error| Error::from(error).with_hint("NOT_FOUND", hint))?;
        if let Some(count) = self.count {
            response = self.set(client, response.read::<Placement>()?.replicas, count).await?;
        }
        if self.wait {
            response = self.wait_until_settled(client, response).await?;
        }
        self.remote.show(&response, output, |output, placement: Placement| {
            output.line(placement.summary());
            for line in if self.shards { placement.shard_table() } else { placement.node_table() } {
                output.line(line);
            }
            placement.warn(output);
            if placement.replicas.is_none() {
                output.note("`orbit cluster replicas 3` keeps three copies of each shard, spread over nodes and zones");
            }
            if !placement.settled {
                output.note("moves are pending; `orbit cluster plan` shows them and what blocks them");
            }
        })
    }
}

impl Replicas {
    async fn set(&self, client: &Client, current: Option<u32>, count: u32) -> Result<Response, Error> {
        let loss = redundancy_loss(current, count);
        if let Some(loss) = loss.filter(|_| !self.yes) {
            confirm::ask(format!("This deletes replicas: {loss}. Continue?"))?;
        }
        let body = json!({ "replicas": count, "allow_fewer": self.yes || loss.is_some() });
        let result = client.send(&Call::put(["v1", "cluster", "replicas"]).json(&body)).await;
        result.map_err(|error| Error::from(error).with_next_step(|| "repeating the command is safe".to_owned()))
    }

    async fn wait_until_settled(&self, client: &Client, mut response: Response) -> Result<Response, Error> {
        let (started, mut progress) = (Instant::now(), Progress::new());
        while !response.read::<Placement>()?.settled {
            let PlanResponse { moves, .. } = client.send(&plan::call(None, false)).await?.read()?;
            let next = moves.iter().find(|one| one.waits_for.is_some()).or(moves.first());
            let status = next.map_or_else(
                || "the placement is still changing".to_owned(),
                |next| format!("{} left; {}", counted(moves.len(), "move"), next.describe()),
            );
            if started.elapsed() >= self.timeout {
                return Err(Error::NotSettled(status));
            }
            progress.update(&status);
            sleep(POLL_INTERVAL).await;
            response = client.send(&placement::call()).await?;
        }
        Ok(response)
    }
}

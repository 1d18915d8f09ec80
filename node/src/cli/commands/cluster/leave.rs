//! `orbit leave`: removes a node permanently and reports the progress.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use orbit_client::{Call, Client, Idempotency};
use orbit_server::internal::escape;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::placement::Placement;
use super::{list, plan};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values::duration;
use crate::cli::output::{Output, counted, wording};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Permanently remove a node from the cluster; you must stop its process yourself.
#[derive(Debug, clap::Args)]
pub(crate) struct Leave {
    /// Node id, as shown by `orbit cluster`.
    #[arg(long)]
    node: u64,
    /// The node is permanently lost: remove it even if it is unreachable.
    #[arg(long)]
    lost: bool,
    /// Only show what would be done, or why it would be refused.
    #[arg(long)]
    dry_run: bool,
    /// Time to wait until no shard depends on the node; it is checked about every 20 s.
    #[arg(long, default_value = "1h", value_parser = duration, value_name = "DURATION")]
    timeout: Duration,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Leave {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if self.dry_run {
            return plan::preview_leave(&self.remote, client, self.node, self.lost, output).await;
        }
        let body = json!({ "node_id": self.node, "lost": self.lost });
        let call = Call::post(["v1", "cluster", "leave"], Idempotency::Idempotent).json(&body);
        let until = Instant::now() + self.timeout;
        let mut progress = Progress { node: self.node, in_place: io::stderr().is_terminal(), last_line: String::new() };
        loop {
            // Repeat the request while the removal is in progress: the node waits for a limited time, and then returns
            // OVERLOADED to ask for a retry.
            let result = {
                let mut request = std::pin::pin!(client.send(&call));
                loop {
                    tokio::select! {
                        response = &mut request => break response,
                        () = sleep(POLL_INTERVAL) => progress.update(client, output).await,
                    }
                }
            };
            match result {
                Err(error) if error.code() == Some("OVERLOADED") && Instant::now() < until => {
                    progress.update(client, output).await;
                }
                result => {
                    progress.end();
                    self.remote.show(&result?, output, list::print)?;
                    // Do not advise stopping a lost node: its replacement may run with the same name and
                    // directory.
                    let advice = if self.lost {
                        "it cannot rejoin with its old data"
                    } else {
                        "stop it now, and delete its data before it is started again"
                    };
                    output.note(format!("node {} has been removed; {advice}", self.node));
                    // Print the placement warnings, because too few nodes or zones may now be left for the replicas.
                    if let Some(placement) = Placement::if_available(client).await {
                        placement.warn(output);
                    }
                    return Ok(());
                }
            }
        }
    }
}

/// Prints the progress to stderr.
struct Progress {
    node: u64,
    in_place: bool,
    last_line: String,
}

impl Progress {
    async fn update(&mut self, client: &Client, output: &mut Output) {
        // Ignore errors, because the progress display is optional and the next poll tries again.
        let Ok(response) = client.once(&plan::call(None, false)).await else { return };
        let Ok(planned) = response.read::<plan::PlanResponse>() else { return };
        let Some(last_line) = describe(self.node, &planned) else { return };
        if last_line == self.last_line {
            return;
        }
        if self.in_place {
            // Ignore a write error, because stderr may be closed.
            let _ = write!(io::stderr(), "\r{}\x1b[K", escape(&last_line));
        } else {
            output.note(&last_line);
        }
        self.last_line = last_line;
    }

    fn end(&self) {
        if self.in_place && !self.last_line.is_empty() {
            let _ = writeln!(io::stderr());
        }
    }
}

/// Describes the progress of a leave: how many Raft groups the node still belongs to, and the first reason why a move
/// is blocked. Returns `None` if the node belongs to no group.
fn describe(node: u64, planned: &plan::PlanResponse) -> Option<String> {
    let removes_node =
        |one: &&plan::Move| ["remove", "stop_voting"].contains(&one.kind.as_str()) && one.nodes == [node];
    let groups: BTreeSet<_> = planned.moves.iter().filter(removes_node).map(|one| one.shard).collect();
    let shards = groups.iter().flatten().count();
    let members = match (shards, groups.contains(&None)) {
        (0, false) => return None,
        (0, true) => "the metadata group".to_owned(),
        (_, false) => counted(shards, "shard"),
        (_, true) => format!("{} and the metadata group", counted(shards, "shard")),
    };
    let blocked = planned.moves.iter().filter(|one| groups.contains(&one.shard)).find_map(|one| {
        let group = one.shard.map_or_else(|| "the metadata group".to_owned(), |shard| format!("shard {shard}"));
        Some(format!("; {group} is blocked: {}", wording::plain_from_node(one.waits_for.as_ref()?)))
    });
    Some(format!("node {node} is leaving, but is still a member of {members}{}", blocked.unwrap_or_default()))
}

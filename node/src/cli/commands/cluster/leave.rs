//! `orbit leave`: a node goes for good, and how far that is.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{list, plan};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values::duration;
use crate::cli::output::{Output, counted, wording};
use crate::client::{Call, Client, Idempotency};
use crate::escape::escape;

/// How often it is looked how far it is.
const LOOK: Duration = Duration::from_secs(1);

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
    /// Maximum time to wait until no shard depends on the node.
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
            let answer = client.send(&plan::call(Some(self.node), self.lost)).await?;
            return plan::show(&self.remote, &answer, output);
        }
        let body = json!({ "node_id": self.node, "lost": self.lost });
        let call = Call::post(["v1", "cluster", "leave"], Idempotency::Idempotent).json(&body);
        let until = Instant::now() + self.timeout;
        let mut progress = Progress { node: self.node, in_place: io::stderr().is_terminal(), told: String::new() };
        loop {
            // The node that is asked waits, and then asks to be called again.
            let answered = {
                let mut asked = std::pin::pin!(client.send(&call));
                loop {
                    tokio::select! {
                        answer = &mut asked => break answer,
                        () = sleep(LOOK) => progress.update(client, output).await,
                    }
                }
            };
            match answered {
                Err(error) if error.code() == Some("OVERLOADED") && Instant::now() < until => {
                    progress.update(client, output).await;
                }
                answered => {
                    progress.end();
                    self.remote.show(&answered?, output, list::print)?;
                    // Another node may run in its place by now, with the same name and directory.
                    let then = if self.lost {
                        "it cannot rejoin with its old data"
                    } else {
                        "stop it now, and delete its data before it is started again"
                    };
                    output.note(format!("node {} has been removed; {then}", self.node));
                    return Ok(());
                }
            }
        }
    }
}

/// How far it is, on stderr.
struct Progress {
    node: u64,
    in_place: bool,
    told: String,
}

impl Progress {
    async fn update(&mut self, client: &Client, output: &mut Output) {
        // What cannot be seen now is seen a second later, or never: it is told beside what is done.
        let Ok(answer) = client.once(&plan::call(None, false)).await else { return };
        let Ok(planned) = answer.read::<plan::PlanResponse>() else { return };
        let Some(told) = describe(self.node, &planned) else { return };
        if told == self.told {
            return;
        }
        if self.in_place {
            // When stderr is closed there is nobody to tell.
            let _ = write!(io::stderr(), "\r{}\x1b[K", escape(&told));
        } else {
            output.note(&told);
        }
        self.told = told;
    }

    fn end(&self) {
        if self.in_place && !self.told.is_empty() {
            let _ = writeln!(io::stderr());
        }
    }
}

/// `node 2 is leaving: 3 shards still count on it`, if any does, and what they wait for.
fn describe(node: u64, planned: &plan::PlanResponse) -> Option<String> {
    let about = |one: &&plan::Move| ["remove", "stop_voting"].contains(&one.kind.as_str()) && one.nodes == [node];
    let groups: BTreeSet<_> = planned.moves.iter().filter(about).map(|one| one.shard).collect();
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

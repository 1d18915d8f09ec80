//! `orbit admin erase`.

use std::time::Duration;

use orbit_client::{Call, Client, Idempotency, Response};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::progress::Progress;
use crate::cli::output::{Output, table, time};

const PATH: [&str; 3] = ["v1", "admin", "erasure"];
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Remove deleted data from the files of all nodes; this rewrites each node's store, one node at a time.
#[derive(Debug, clap::Args)]
pub(crate) struct Erase {
    /// Only show the time of each node's last erasure.
    #[arg(long)]
    status: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Erasure {
    running: bool,
    requested_at_ms: Option<u64>,
    nodes: Vec<Node>,
}

#[derive(Deserialize)]
struct Node {
    name: String,
    running: bool,
    erased_before_ms: Option<u64>,
    error: Option<String>,
}

impl RemoteCommand for Erase {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let mut requested_ms = None;
        if !self.status {
            let started = client.send(&Call::post(PATH, Idempotency::Idempotent).json(&json!({}))).await?;
            requested_ms = started.read::<Erasure>()?.requested_at_ms;
            output.note("the erasure continues if you stop this command; --status shows its progress");
            output.note("it first waits for running backups, and for the next restore point if logs are archived");
            follow(client, requested_ms).await?;
        }
        let response = client.send(&Call::get(PATH)).await?;
        self.remote.show(&response, output, print)?;
        let Erasure { nodes, .. } = response.read()?;
        if let Some(Node { name, error, .. }) = nodes.into_iter().find(|node| node.erased_before_ms < requested_ms) {
            let error = error.as_deref().unwrap_or("its erasure was interrupted; check that all nodes are up");
            return Err(Error::ErasureFailed(format!("node {name}: {error}")));
        }
        // Listing fails if the cluster has no backup target.
        if let Some(oldest_ms) = client.once(&Call::get(["v1", "backups"])).await.ok().as_ref().and_then(oldest_backup)
        {
            output
                .note(format_args!("backups still hold the data that was deleted since {}", time::seconds(oldest_ms)));
            output.note("a bucket with versioning keeps pruned backups too, until its noncurrent versions expire");
        }
        Ok(())
    }
}

async fn follow(client: &Client, requested_ms: Option<u64>) -> Result<(), Error> {
    let mut progress = Progress::new();
    loop {
        let Erasure { running, nodes, .. } = client.send(&Call::get(PATH)).await?.read()?;
        let done = nodes.iter().filter(|node| node.erased_before_ms >= requested_ms).count();
        progress.update(&format!("erased {done} of {} nodes", nodes.len()));
        if !running || done == nodes.len() {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn oldest_backup(list: &Response) -> Option<u64> {
    list.read::<Value>().ok()?["backups"].as_array()?.iter().filter_map(|one| one["restore_from_ms"].as_u64()).min()
}

fn print(output: &mut Output, erasure: Erasure) {
    let row = |node: Node| {
        let state = if node.running { "running".to_owned() } else { node.error.unwrap_or_default() };
        vec![node.name, node.erased_before_ms.map_or_else(|| "-".to_owned(), time::seconds), state]
    };
    table::print(output, &["NODE", "ERASED BEFORE", "STATE"], erasure.nodes.into_iter().map(row).collect(), "");
}

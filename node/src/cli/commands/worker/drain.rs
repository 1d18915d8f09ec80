//! `orbit worker drain ID`.

use orbit_client::{Call, Client, Idempotency};
use serde::Deserialize;
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, counted};

/// Stop giving new tasks to a worker; it finishes those that it has.
#[derive(Debug, clap::Args)]
pub(crate) struct Drain {
    /// Worker id, as `orbit workers` lists it.
    worker: String,
    /// Give it tasks again.
    #[arg(long)]
    undo: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Response {
    worker_id: String,
    drained: bool,
    in_flight: usize,
    warnings: Vec<String>,
}

impl RemoteCommand for Drain {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let body = json!({"worker_id": self.worker, "undo": self.undo});
        let response =
            client.send(&Call::post(["v1", "workers", "drain"], Idempotency::Idempotent).json(&body)).await?;
        self.remote.show(&response, output, |output, Response { worker_id, drained, in_flight, warnings }| {
            output.line(match drained {
                true => format!("{worker_id} gets no new tasks. It still holds {}.", counted(in_flight, "task")),
                false => format!("{worker_id} gets tasks again."),
            });
            output.warnings(&worker_id, &warnings);
        })
    }
}

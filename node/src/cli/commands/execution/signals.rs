//! `orbit signals WORKFLOW`: signals that were sent by key, and the waits for them.

use orbit_client::correlation::{DeletedSignals, KeyedSignal, KeyedSignals, KeyedWait};
use orbit_client::{Call, Client};

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, counted, permit, table, time};

/// List or delete a workflow's undelivered keyed signals.
#[derive(Debug, clap::Args)]
pub(crate) struct Signals {
    /// Workflow name.
    #[arg(value_parser = values::name)]
    workflow: String,
    /// Show one correlation key, with its delivered signals and its open waits.
    #[arg(long, allow_hyphen_values = true, value_parser = values::correlation_key)]
    key: Option<String>,
    /// Maximum number of signals and of waits, up to 1,000; defaults to 100.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Delete the payloads of the key's undelivered signals, so that no wait gets them.
    #[arg(long, requires = "key", conflicts_with = "limit")]
    delete: bool,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Signals {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if self.delete {
            let call = Call::delete(["v1", "signals", &self.workflow]).query("key", self.key.as_ref());
            return self.remote.show(&client.send(&call).await?, output, print_deleted);
        }
        let call = Call::get(["v1", "signals", &self.workflow]).query("key", self.key.as_ref());
        let response = client.send(&call.query("limit", self.limit)).await?;
        self.remote.show(&response, output, |output, KeyedSignals { signals, waits, truncated }| {
            let none = if self.key.is_some() { "No signal has this key." } else { "There are no undelivered signals." };
            let rows = signals.into_iter().map(|signal| self.signal_row(signal)).collect();
            table::print(output, &["RECEIVED", "SIGNAL", "STATE", "EXPIRES", "EXECUTION", "ERROR", "KEY"], rows, none);
            if self.key.is_some() {
                output.line("");
                let (headings, rows) = (["WAITS SINCE", "FOR", "UNIT", "EXECUTION"], waits.into_iter().map(wait_row));
                table::print(output, &headings, rows.collect(), "Nothing waits for this key.");
            }
            if truncated {
                output.note("there are more; --limit shows up to 1,000");
            }
        })
    }
}

impl Signals {
    fn signal_row(&self, signal: KeyedSignal) -> Vec<String> {
        let expires = if signal.execution_id.is_none() { time::seconds(signal.expires_at_ms) } else { String::new() };
        vec![
            time::seconds(signal.received_at_ms),
            signal.signal,
            signal.state,
            expires,
            signal.execution_id.unwrap_or_default(),
            signal.error.unwrap_or_default(),
            if self.key.is_none() { permit::quoted(&signal.key) } else { String::new() },
        ]
    }
}

fn wait_row(wait: KeyedWait) -> Vec<String> {
    vec![time::seconds(wait.since_ms), wait.signals.join(", "), wait.unit, wait.execution_id]
}

fn print_deleted(output: &mut Output, DeletedSignals { deleted, delivering_to }: DeletedSignals) {
    output.line(format_args!("{} deleted", counted(deleted, "signal")));
    if let Some(id) = delivering_to {
        output.note(format_args!("one signal is being delivered to {id}, and was kept; run the command again"));
    }
}

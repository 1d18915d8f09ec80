//! `orbit query ID NAME`: evaluates a query on an execution.

use std::time::Duration;

use orbit_client::responses::QueryResponse;
use orbit_client::{Call, Client, Response};
use serde::Deserialize;
use tokio::time::Instant;
use workflow::case;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, OutputFormat};

/// Timeout of one long poll.
pub(super) const WAIT: Duration = Duration::from_secs(60);

/// Pause between two polls. A node that is shutting down responds without waiting.
pub(super) const PAUSE: Duration = Duration::from_millis(50);

/// Evaluate a query on an execution.
#[derive(Debug, clap::Args)]
pub(crate) struct Query {
    /// Execution id.
    #[arg(value_parser = values::execution_id)]
    id: String,
    /// Query name.
    #[arg(value_parser = values::name)]
    name: String,
    /// Wait up to this long for a non-null result; exit with code 1 if it is still null.
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    wait: Option<Duration>,
    /// Print the value again whenever it changes, until the execution finishes.
    #[arg(long, conflicts_with = "wait")]
    follow: bool,
    #[command(flatten)]
    remote: Remote,
}

/// The fields that `changed_from` adds to a response.
#[derive(Deserialize)]
struct Change {
    digest: String,
    finished: bool,
}

impl Query {
    fn call(&self, wait: Option<Duration>) -> Call {
        Call::get(["v1", "executions", &self.id, "queries", &self.name])
            .query("wait_ms", wait.map(|wait| wait.as_millis()))
            .within(wait.unwrap_or_default() + Duration::from_secs(15))
    }

    fn print(&self, response: &Response, output: &mut Output) -> Result<(), Error> {
        self.remote.show(response, output, |output, response: QueryResponse| {
            if let Some(value) = response.value {
                output.data(value.get());
            }
        })?;
        if response.read::<QueryResponse>()?.value.is_none() {
            return Err(Error::TooLarge { query: self.name.clone(), id: self.id.clone() });
        }
        Ok(())
    }

    async fn print_changes(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let mut printed = String::new();
        loop {
            let response = client.send(&self.call(Some(WAIT)).query("changed_from", Some(&printed))).await?;
            let Change { digest, finished } = response.read()?;
            if digest != printed {
                if matches!(self.remote.output, OutputFormat::Yaml) {
                    output.data("---");
                }
                self.print(&response, output)?;
                output.flush();
                printed = digest;
            }
            if finished || output.is_closed() {
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

impl RemoteCommand for Query {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if self.follow {
            return self.print_changes(client, output).await;
        }
        let until = Instant::now() + self.wait.unwrap_or_default();
        loop {
            let left = until.saturating_duration_since(Instant::now()).min(WAIT);
            let response = client.send(&self.call(self.wait.map(|_| left))).await?;
            let value = response.read::<QueryResponse>()?.value;
            let is_null = value.as_ref().is_some_and(|value| value.get() == "null");
            // Poll again if time remains, because a node that is shutting down responds before the wait has elapsed.
            if is_null && Instant::now() < until {
                tokio::time::sleep(PAUSE).await;
                continue;
            }
            self.print(&response, output)?;
            return match self.wait {
                Some(wait) if is_null => {
                    let waited = case::duration(u64::try_from(wait.as_millis()).unwrap_or(u64::MAX));
                    Err(Error::StillNull { query: self.name.clone(), id: self.id.clone(), waited })
                }
                _ => Ok(()),
            };
        }
    }
}

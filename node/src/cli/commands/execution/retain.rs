//! `orbit retain ID… --for DURATION`: keeps executions past their retention.

use std::time::Duration;

use orbit_client::{Call, Client, Idempotency};
use serde::Deserialize;
use serde_json::json;

use super::bulk::BulkAction;
use super::targets::Targets;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, time};

/// Keep an execution past its retention, and refuse its deletion meanwhile. Its children are not included.
#[derive(Debug, clap::Args)]
pub(crate) struct Retain {
    /// Time from now for which it is kept at least, such as 400d. This never shortens an earlier request.
    #[arg(long = "for", value_name = "DURATION", value_parser = hold, required_unless_present = "release")]
    duration: Option<Duration>,
    /// Let its retention and deletions apply again.
    #[arg(long, conflicts_with = "duration")]
    release: bool,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    targets: Targets,
}

/// The node takes 0 for a release.
fn hold(text: &str) -> Result<Duration, String> {
    let duration = values::duration(text)?;
    if duration.as_millis() == 0 { Err("it must be above 0; use --release to end a hold".into()) } else { Ok(duration) }
}

#[derive(Deserialize)]
struct Response {
    retained_until_ms: Option<u64>,
}

impl RemoteCommand for Retain {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let for_ms = u64::try_from(self.duration.unwrap_or_default().as_millis()).unwrap_or(u64::MAX);
        let action = BulkAction { action: "retain", for_ms: Some(for_ms), ..BulkAction::default() };
        let one = async |id: &str, output: &mut Output| {
            let call = Call::post(["v1", "executions", id, "retain"], Idempotency::Idempotent);
            let response = client.send(&call.json(&json!({"for_ms": for_ms}))).await?;
            self.remote.show(&response, output, |output, Response { retained_until_ms }| match retained_until_ms {
                Some(until_ms) => output.line(format_args!("{id} retained until {}", time::seconds(until_ms))),
                None => output.line(format_args!("{id} released")),
            })
        };
        self.targets.act(&self.remote, client, output, &action, one).await
    }
}

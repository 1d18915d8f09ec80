//! Reports that leave out unavailable shards. They are printed, but the command still fails.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use orbit_client::{self as client, Call, Client, Response};
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use super::remote::Remote;
use crate::cli::Error;
use crate::cli::output::OutputFormat;

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The option of the commands that read all shards.
#[derive(Debug, clap::Args)]
pub(crate) struct PartialOption {
    /// Print JSON or YAML even if some shards are unavailable, as a table always does. The command then still fails.
    #[arg(long)]
    partial: bool,
}

/// Sends the requests of one report, and collects the shards that their responses omit.
pub(crate) struct Report<'a> {
    client: &'a Client,
    remote: &'a Remote,
    may_be_partial: bool,
    omitted: RefCell<BTreeSet<u32>>,
}

#[derive(Default, Deserialize)]
struct Omissions {
    unavailable_shards: BTreeSet<u32>,
}

impl PartialOption {
    pub(crate) fn report<'a>(&self, client: &'a Client, remote: &'a Remote) -> Report<'a> {
        let may_be_partial = self.partial || remote.output == OutputFormat::Table;
        Report { client, remote, may_be_partial, omitted: RefCell::default() }
    }
}

impl Report<'_> {
    /// Repeats a partial response while `--retry-for` leaves time for another attempt.
    pub(crate) async fn send(&self, call: &Call) -> Result<Response, client::Error> {
        if !self.may_be_partial {
            return self.client.send(call).await;
        }
        let partial = call.clone().query("partial", Some(true));
        let first = Instant::now();
        loop {
            let attempt = Instant::now();
            let response = match self.client.send(&partial).await {
                // An older node refuses the parameter.
                Err(client::Error::Refused(refusal)) if refusal.message.contains("`partial`") => {
                    return self.client.send(call).await;
                }
                response => response?,
            };
            let shards = response.read::<Omissions>().unwrap_or_default().unavailable_shards;
            let is_known = self.omitted.borrow().is_superset(&shards);
            if is_known || first.elapsed() + attempt.elapsed() + RETRY_DELAY > self.remote.retry_for {
                self.omitted.borrow_mut().extend(shards);
                return Ok(response);
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// The shards that any response so far has omitted.
    pub(crate) fn omitted(&self) -> Vec<u32> {
        self.omitted.borrow().iter().copied().collect()
    }

    /// Fails if the report is partial, so that no monitor reads it as healthy.
    pub(crate) fn finish(&self) -> Result<(), Error> {
        let shards: Vec<_> = self.omitted().iter().map(u32::to_string).collect();
        if shards.is_empty() { Ok(()) } else { Err(Error::PartialReport(shards.join(", "))) }
    }
}

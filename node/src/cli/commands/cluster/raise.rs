//! `orbit cluster raise`: upgrades the cluster format.

use orbit_client::{Call, Client, Idempotency};
use serde::Deserialize;
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, wording};

/// Upgrade the cluster format to the newest that the target node supports. Older versions can no longer open the data
/// afterwards.
#[derive(Debug, clap::Args)]
pub(crate) struct Raise {
    /// Check whether the upgrade is possible, without applying it.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Deserialize)]
struct FormatUpgrade {
    from: u32,
    to: u32,
    raised: bool,
}

impl RemoteCommand for Raise {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let body = json!({ "dry_run": self.dry_run });
        let call = Call::post(["v1", "cluster", "raise"], Idempotency::Idempotent).json(&body);
        let response = client.send(&call).await?;
        self.remote.show(&response, output, |output, FormatUpgrade { from, to, raised }: FormatUpgrade| {
            output.line(match (from == to, raised) {
                (true, _) => wording::format_current(to),
                (false, true) => wording::format_raised(from, to),
                (false, false) => wording::format_can_be_raised(from, to),
            });
        })
    }
}

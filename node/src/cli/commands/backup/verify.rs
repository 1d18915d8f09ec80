//! `orbit backup verify`: checks the files of a backup.

use std::time::Duration;

use orbit_actors::internal::Catalog;
use orbit_client::{Call, Client, Idempotency};
use orbit_server::internal::error::{self, Code};
use serde::Deserialize;
use serde_json::json;

use super::size;
use super::source::{Source, response};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, counted, time};

/// The request timeout. It is long, because the node answers only after it has read the whole backup.
const TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// Read every file of a backup and its log archive, and report the missing and damaged ones.
#[derive(Debug, clap::Args)]
pub(crate) struct Verify {
    /// Backup id.
    #[arg(value_parser = values::name)]
    id: String,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Deserialize)]
struct Report {
    id: String,
    files: usize,
    bytes: u64,
    restore_until_ms: u64,
    problems: Vec<String>,
    problems_total: usize,
}

impl RemoteCommand for Verify {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "backups", &self.id, "verify"], Idempotency::Idempotent);
        let response = match self.source.direct(output)? {
            Some(target) => response(Catalog(&target).verify(&self.id).await)?,
            None => client.send(&call.json(&json!({ "target": self.source.target })).within(TIMEOUT)).await?,
        };
        self.remote.show(&response, output, print)?;
        match response.read::<Report>()? {
            Report { problems_total: 0, .. } => Ok(()),
            Report { id, problems_total, .. } => {
                let message = format!("backup {id} has {}; create a new backup", counted(problems_total, "problem"));
                Err(error::Error::new(Code::BackupDamaged, message).into())
            }
        }
    }
}

fn print(output: &mut Output, report: Report) {
    report.problems.iter().for_each(|problem| output.line(problem));
    if report.problems_total == 0 {
        let (files, until) = (counted(report.files, "file"), time::seconds(report.restore_until_ms));
        output.line(format_args!("Backup {} is intact up to {until}: {files}, {}.", report.id, size(report.bytes)));
    }
}

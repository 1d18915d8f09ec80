//! `orbit backup list` and `orbit backup show`.

use orbit_actors::internal::Catalog;
use orbit_client::{Call, Client};
use orbit_wire::api as pb;
use serde::Deserialize;

use super::size;
use super::source::{Source, response};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, table, time};

/// List the backups in a target, with the times that each can restore.
#[derive(Debug, clap::Args)]
pub(crate) struct List {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    remote: Remote,
}

/// Show one backup.
#[derive(Debug, clap::Args)]
pub(crate) struct Show {
    /// Backup id.
    #[arg(value_parser = values::name)]
    id: String,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Deserialize)]
pub(super) struct Backup {
    pub(super) id: String,
    cluster: String,
    status: String,
    restore_from_ms: Option<u64>,
    restore_until_ms: Option<u64>,
    restore_points: u64,
    groups: u32,
    groups_done: u32,
    bytes: u64,
    version: Option<String>,
    error: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Backups {
    backups: Vec<Backup>,
    error: Option<String>,
}

impl RemoteCommand for List {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let message = |backups| pb::ListBackupsResponse { backups, ..Default::default() };
        let response = match self.source.direct(output)? {
            Some(target) => response(Catalog(&target).list().await.map(message))?,
            None => client.send(&Call::get(["v1", "backups"]).query("target", self.source.target.as_ref())).await?,
        };
        self.remote.show(&response, output, print_all)
    }
}

impl RemoteCommand for Show {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "backups", &self.id]).query("target", self.source.target.as_ref());
        let response = match self.source.direct(output)? {
            Some(target) => response(Catalog(&target).show(&self.id).await)?,
            None => client.send(&call).await?,
        };
        self.remote.show(&response, output, print_one)
    }
}

fn print_all(output: &mut Output, Backups { backups, error }: Backups) {
    let row = |backup: Backup| {
        let times = [backup.restore_from_ms, backup.restore_until_ms];
        let [from, until] = times.map(|ms| ms.map(time::seconds).unwrap_or_default());
        vec![
            backup.id,
            backup.status,
            from,
            until,
            size(backup.bytes),
            backup.cluster,
            backup.error.unwrap_or_default(),
        ]
    };
    let head = ["BACKUP", "STATUS", "RESTORES FROM", "UNTIL", "SIZE", "CLUSTER", "ERROR"];
    table::print(output, &head, backups.into_iter().map(row).collect(), "No backups. `orbit backup create` makes one.");
    if let Some(error) = error {
        output.note(format_args!("warning: {error}"));
    }
}

pub(super) fn print_one(output: &mut Output, backup: Backup) {
    let points = |(from, until)| match backup.restore_points {
        1 => time::milliseconds(from),
        count => format!("{} to {} ({count} restore points)", time::milliseconds(from), time::milliseconds(until)),
    };
    let fields = [
        ("Backup:", Some(backup.id)),
        ("Status:", Some(backup.status)),
        ("Cluster:", Some(backup.cluster)),
        ("Restores:", backup.restore_from_ms.zip(backup.restore_until_ms).map(points)),
        ("Size:", Some(format!("{} in {} of {} Raft groups", size(backup.bytes), backup.groups_done, backup.groups))),
        ("Version:", backup.version),
        ("Error:", backup.error),
    ];
    for (label, value) in fields.into_iter().filter_map(|(label, value)| Some((label, value?))) {
        output.line(format_args!("{label:<10}{value}"));
    }
}

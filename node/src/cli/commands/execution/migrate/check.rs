//! Finds out which of the executions that match a filter can be migrated.

use orbit_client::migration::{FindingGroup, merge_groups};
use orbit_client::{Call, Client};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::MigrationTarget;
use crate::cli::Error;
use crate::cli::commands::execution::preview::examples;
use crate::cli::output::counted;
use crate::cli::output::progress::Progress;

#[derive(Serialize)]
struct Request<'a> {
    filter: &'a Value,
    #[serde(flatten)]
    target: MigrationTarget<'a>,
    cursor: Option<&'a str>,
}

/// One page of a check, or the sum of its pages.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Report {
    pub(super) version: String,
    pub(super) movable: u64,
    pub(super) unchanged: u64,
    refused: u64,
    obstacles: Vec<FindingGroup>,
    warnings: Vec<FindingGroup>,
    #[serde(skip_serializing)]
    next_cursor: Option<String>,
}

/// Checks all pages. `latest` is resolved on the first page, and the later pages use that version.
pub(super) async fn run(client: &Client, filter: &Value, target: MigrationTarget<'_>) -> Result<Report, Error> {
    let mut report = Report { version: target.version.to_owned(), ..Report::default() };
    let mut progress = Progress::new();
    loop {
        let target = MigrationTarget { version: &report.version, ..target };
        let request = Request { filter, target, cursor: report.next_cursor.as_deref() };
        let call = Call::read_only_post(["v1", "migrations", "check"]).json(&request);
        report.add(client.send(&call).await?.read()?);
        progress.update(&format!("checked {}", counted(report.total() as usize, "execution")));
        if report.next_cursor.is_none() {
            return Ok(report);
        }
    }
}

impl Report {
    fn add(&mut self, page: Self) {
        (self.version, self.next_cursor) = (page.version, page.next_cursor);
        self.movable += page.movable;
        self.unchanged += page.unchanged;
        self.refused += page.refused;
        merge_groups(&mut self.obstacles, page.obstacles);
        merge_groups(&mut self.warnings, page.warnings);
    }

    fn total(&self) -> u64 {
        self.movable + self.unchanged + self.refused
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let Self { version, movable, unchanged, refused, .. } = self;
        if self.total() == 0 {
            return vec!["No open executions match.".to_owned()];
        }
        let mut counts = vec![format!("{movable} can move to {version}")];
        counts.extend((*refused > 0).then(|| format!("{refused} cannot")));
        let need = if *unchanged == 1 { "needs" } else { "need" };
        counts.extend((*unchanged > 0).then(|| format!("{unchanged} {need} no change")));
        let mut lines = vec![counts.join("; ") + "."];
        for (label, groups) in [("cannot, because", &self.obstacles), ("with a warning:", &self.warnings)] {
            for group in groups {
                lines.extend([format!("  {} {label} {}", group.count, group.message), examples(group)]);
            }
        }
        lines
    }

    pub(super) fn require_no_refusals(self) -> Result<(), Error> {
        match self.refused as usize {
            0 => Ok(()),
            count => Err(Error::NotMigratable { subject: counted(count, "execution"), version: self.version }),
        }
    }
}

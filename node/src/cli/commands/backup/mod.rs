//! Commands for backups.

mod create;
mod list;
mod progress;
mod prune;
mod restore;
mod restore_offline;
mod source;
mod verify;

use super::subcommands;
use crate::cli::Error;
use crate::cli::args::remote::RemoteCommand as _;
use crate::cli::output::Output;

const EXAMPLES: &str = "\
Examples:
  orbit server --backup-target /mnt/backups  # on every node
  orbit backup create                        # back up now
  orbit backup list                          # see the restore points
  orbit backup restore --at 10m              # on a node without data

A restored cluster is paused until `orbit cluster resume`.";

/// Back up the cluster, or restore one.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Backup {
    #[command(subcommand)]
    command: Command,
}

subcommands! {
    Create(create::Create),
    #[command(alias = "ls")]
    List(list::List),
    Show(list::Show),
    Verify(verify::Verify),
    Prune(prune::Prune),
    Restore(restore::Restore),
}

impl Backup {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        self.command.run(output)
    }
}

/// Formats a size in bytes with a binary unit.
pub(super) fn size(bytes: u64) -> String {
    match [(30, "GiB"), (20, "MiB"), (10, "KiB")].into_iter().find(|(shift, _)| bytes >> shift > 0) {
        Some((shift, unit)) => format!("{:.1} {unit}", bytes as f64 / f64::from(1 << shift)),
        None => format!("{bytes} B"),
    }
}

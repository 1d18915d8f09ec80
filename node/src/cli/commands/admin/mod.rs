//! `orbit admin` and its subcommands.

mod check;
mod erase;
mod log_level;

use super::subcommands;
use crate::cli::Error;
use crate::cli::args::remote::RemoteCommand as _;
use crate::cli::output::Output;

/// Check stored data, erase deleted data, or change the log level.
#[derive(Debug, clap::Args)]
pub(crate) struct Admin {
    #[command(subcommand)]
    command: Command,
}

subcommands! {
    Check(check::Check),
    Erase(erase::Erase),
    LogLevel(log_level::LogLevel),
}

impl Admin {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        self.command.run(output)
    }
}

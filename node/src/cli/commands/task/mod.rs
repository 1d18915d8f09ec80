//! Commands that report the result of a deferred task.

mod callback;
mod complete;
mod fail;

use super::subcommands;
use crate::cli::Error;
use crate::cli::args::remote::RemoteCommand as _;
use crate::cli::output::Output;

const EXAMPLES: &str = "\
Examples:
  orbit task complete @token.txt @output.json
  orbit task fail @token.txt --code CARD_REFUSED --fatal";

/// Complete or fail a deferred task.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Task {
    #[command(subcommand)]
    command: Command,
}

subcommands! {
    Complete(complete::Complete),
    Fail(fail::Fail),
}

impl Task {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        self.command.run(output)
    }
}

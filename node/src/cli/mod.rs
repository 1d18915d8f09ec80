//! The command line.
//!
//! - `commands`: one file per command, as `<resource>/<verb>.rs`. Its `mod.rs` lists them all.
//! - `args`: options and value parsers that commands share, and the rewriting of a line before it is parsed
//! - `output`: stdout and stderr, tables, and the wording for terminals and pipes
//! - `error`: errors and exit codes
//! - `tree`: describes all commands for the reference

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser};

mod args;
mod commands;
mod error;
mod output;
mod tree;

use args::{help, syntax};
use commands::Command;
use commands::tool::completion;
use error::{Error, ExitStatus};
use output::Output;

/// Durable workflows that must finish, whatever fails.
#[derive(Debug, Parser)]
#[command(name = "orbit", version = env!("ORBIT_VERSION"), subcommand_required = true, arg_required_else_help = true)]
#[command(after_help = help::OVERVIEW)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

/// The complete definition of the command line.
fn definition() -> clap::Command {
    Arguments::command().args(syntax::global_options())
}

fn parse(words: &[OsString]) -> Result<Arguments, clap::Error> {
    let mut definition = help::with_overview(definition(), commands::listed_groups());
    let line = syntax::normalize(words);
    let matches = definition.try_get_matches_from_mut(&line).map_err(|error| help::with_tip(error, &line))?;
    Arguments::from_arg_matches(&matches).map_err(|error| error.format(&mut definition))
}

/// Runs the command that the arguments name.
pub fn run() -> ExitCode {
    let words: Vec<_> = std::env::args_os().collect();
    if let [_, command, request @ ..] = &words[..]
        && command == completion::CALLBACK
    {
        completion::respond(request);
        return ExitCode::SUCCESS;
    }
    if matches!(&words[..], [_, request] if request == tree::REQUEST) {
        let written = serde_json::to_writer(std::io::stdout().lock(), &tree::describe(definition()));
        return if written.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    let arguments = match parse(&words) {
        Ok(arguments) => arguments,
        Err(error) => {
            // Print the error, or the help or version text, which clap also returns as an error but with exit code 0.
            // Ignore a write error, because the pipe may be closed.
            let _ = error.print();
            return ExitCode::from(if error.use_stderr() {
                ExitStatus::WrongUsage as u8
            } else {
                ExitStatus::Done as u8
            });
        }
    };
    output::wording::select();
    let mut output = Output::new();
    let errors = arguments.command.run(&mut output);
    let mut status = errors.iter().map(Error::exit_status).max().unwrap_or(ExitStatus::Done);
    for error in &errors {
        output.error(error);
    }
    if let Err(error) = output.finish() {
        Output::new().error(&Error::Output { file: "the output".to_owned(), error: error.to_string() });
        status = status.max(ExitStatus::Failed);
    }
    if !errors.is_empty() && matches!(arguments.command, Command::Dev(_) | Command::Server(_)) {
        // End the process immediately. Threads of a failed node may still be using its store, so a normal exit could
        // abort.
        orbit_raft::disk::end_process(i32::from(status as u8), || {});
    }
    ExitCode::from(status as u8)
}

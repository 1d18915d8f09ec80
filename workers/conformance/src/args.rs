//! The command line.

use std::ffi::OsString;

use crate::situations::{Number, SITUATIONS, numbered};

/// Arguments of `orbit conformance`.
#[derive(Debug, Clone, clap::Args)]
#[non_exhaustive]
pub struct Args {
    /// Run only these situations: numbers or names, separated by commas.
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = situation_number)]
    pub(crate) only: Vec<Number>,
    /// Check the function protocol instead of the worker protocol.
    #[arg(long)]
    pub(crate) functions: bool,
    /// Number of situations that run concurrently.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..))]
    pub(crate) jobs: u8,
    /// Multiply all time limits by this factor.
    #[arg(long, value_name = "X", default_value_t = 1.0, value_parser = time_scale)]
    pub(crate) time_scale: f64,
    /// Print the messages and the worker's output for passed situations too.
    #[arg(long)]
    pub(crate) verbose: bool,
    /// List the situations and exit.
    #[arg(long)]
    pub(crate) list: bool,
    /// The command that starts the worker, with its arguments.
    #[arg(last = true, value_name = "COMMAND", required_unless_present = "list")]
    pub(crate) command: Vec<OsString>,
}

fn situation_number(text: &str) -> Result<Number, String> {
    let wanted =
        text.strip_prefix('F').map_or_else(|| text.parse().map(Number::Worker), |it| it.parse().map(Number::Function));
    numbered()
        .find(|(number, situation)| situation.name == text || wanted == Ok(*number))
        .map(|(number, _)| number)
        .ok_or_else(|| format!("expected a number from 1 to {} or a name from --list", SITUATIONS.len()))
}

fn time_scale(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|scale| (0.01..=1000.0).contains(scale)).ok_or("expected a number from 0.01 to 1000")
}

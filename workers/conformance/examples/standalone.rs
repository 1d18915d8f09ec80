//! Runs `orbit conformance` without the node crate, so that it builds quickly:
//! `cargo run -p orbit-conformance --example standalone -- -- COMMAND…`.

use std::process::ExitCode;

use clap::Parser;

/// Checks a worker against the worker protocol.
#[derive(Parser)]
struct Cli {
    #[command(flatten)]
    args: orbit_conformance::Args,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match orbit_conformance::run(Cli::parse().args, &mut std::io::stdout()).await {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
    }
}

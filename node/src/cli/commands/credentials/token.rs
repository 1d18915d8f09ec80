//! `orbit token`: creates and hashes bearer tokens.

use std::io::Read;

use clap::Subcommand;
use orbit_server::internal::{parse_secrets, random_bytes, token_digest};

use crate::cli::Error;
use crate::cli::output::Output;

const INPUT_BYTES_MAX: u64 = 16 << 10;

/// Create or hash a bearer token.
#[derive(Debug, clap::Args)]
pub(crate) struct Token {
    #[command(subcommand)]
    command: TokenCommand,
}

#[derive(Debug, Subcommand)]
enum TokenCommand {
    /// Print a new random token, which also serves as a cluster secret.
    New,
    /// Read a token from stdin and print its `token_sha256` for the callers file.
    Hash,
}

impl Token {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let line = match self.command {
            TokenCommand::New => random_bytes()
                .map(|bytes| format!("orbit_{}", hex::encode(bytes)))
                .map_err(|e| Error::System(e.to_string())),
            TokenCommand::Hash => hash().map_err(|why| Error::Usage(format!("stdin: {why}"))),
        };
        line.map(|line| output.line(line)).err().into_iter().collect()
    }
}

fn hash() -> Result<String, String> {
    let mut text = String::new();
    let length = std::io::stdin().take(INPUT_BYTES_MAX).read_to_string(&mut text).map_err(|error| error.to_string())?;
    match &parse_secrets(&text)?[..] {
        [token] if (length as u64) < INPUT_BYTES_MAX => Ok(token_digest(token)),
        _ => Err(format!("expected one token of less than {INPUT_BYTES_MAX} bytes")),
    }
}

//! `orbit conformance`.

use std::io::{self, Write};

use orbit_server::internal::escape_keeping_layout;

use crate::cli::Error;
use crate::cli::args::remote::block_on;
use crate::cli::output::Output;

#[derive(Debug, clap::Args)]
pub(crate) struct Conformance {
    #[command(flatten)]
    args: orbit_conformance::Args,
}

impl Conformance {
    pub(crate) fn run(&self, _output: &mut Output) -> Vec<Error> {
        match block_on(orbit_conformance::run(self.args.clone(), &mut EscapedStdout)) {
            Ok(Ok(true)) => Vec::new(),
            Ok(Ok(false)) => vec![Error::NotConformant],
            Ok(Err(error)) => vec![Error::Usage(error.to_string())],
            Err(error) => vec![error],
        }
    }
}

/// A stdout writer that escapes control characters. The conformance report needs it, because it quotes the worker's
/// messages and log.
struct EscapedStdout;

impl Write for EscapedStdout {
    /// Writes the bytes with escaping. Each call can be decoded on its own, because formatting never splits a character
    /// between writes.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        io::stdout().write_all(escape_keeping_layout(&String::from_utf8_lossy(bytes)).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stdout().flush()
    }
}

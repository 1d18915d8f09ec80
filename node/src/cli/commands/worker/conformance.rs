//! `orbit conformance`.

use std::io::{self, Write};

use crate::cli::Error;
use crate::cli::args::remote::block_on;
use crate::escape::escape_keeping_layout;

/// Escapes the report, which quotes the worker's messages and log.
struct EscapedStdout;

impl Write for EscapedStdout {
    /// Formatting writes whole characters.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        io::stdout().write_all(escape_keeping_layout(&String::from_utf8_lossy(bytes)).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stdout().flush()
    }
}

pub(crate) fn run(args: &orbit_conformance::Args) -> Result<(), Error> {
    match block_on(orbit_conformance::run(args.clone(), &mut EscapedStdout))? {
        Ok(true) => Ok(()),
        Ok(false) => Err(Error::NotConformant),
        Err(error) => Err(Error::Usage(error.to_string())),
    }
}
